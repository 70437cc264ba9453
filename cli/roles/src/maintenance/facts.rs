//! Collects facts about a role and its host for `ctl doctor` to evaluate.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, anyhow};
use futures_util::future::join_all;
use nix::sys::statvfs::statvfs;
use roadstead_client::Endpoint;
use roadstead_client::proto::console::{AgentFacts, RoleFacts};
use roadstead_client::proto::maintenance::Inspect;
use rustix::net::sockopt::{ip_mtu, ipv6_mtu};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{Maintenance, Role};
use crate::program::Programs;

const CONNECT_DEADLINE: Duration = Duration::from_secs(2);
/// More servers than any control plane has.
const MAX_SERVERS: usize = 32;

impl Maintenance {
    pub(super) async fn facts(&self, inspect: &Inspect) -> anyhow::Result<RoleFacts> {
        let program_digest = match &self.programs {
            Some(_) if inspect.program => Some(
                self.with_programs(|programs| Ok(programs.digest()?))
                    .await?,
            ),
            Some(_) | None => None,
        };
        let servers = inspect.servers.iter().take(MAX_SERVERS);
        let tried =
            join_all(servers.map(async |server| (server.clone(), reach(server).await))).await;
        let disk = statvfs(&self.data_dir)
            .with_context(|| format!("cannot read {}", self.data_dir.display()))?;
        let system = rustix::system::uname();
        let seconds = |time: SystemTime| {
            Some(
                time.duration_since(UNIX_EPOCH)
                    .unwrap_or_default()
                    .as_secs_f64(),
            )
        };
        let on_disk = roadstead_client::Credentials::load(
            &roadstead_client::Credentials::directory(&self.data_dir),
        )?;
        let problem = self.address_problem.lock().clone();
        let (address_problem, address_advice) = problem
            .map(|problem| (problem.found, problem.advice))
            .unzip();
        Ok(RoleFacts {
            address_problem,
            address_advice,
            agent: self.of_agent(inspect).await?,
            host_name: Some(system.nodename().to_string_lossy().into_owned()),
            network_namespace: Some(roadstead_client::network_namespace()),
            kernel: Some(system.release().to_string_lossy().into_owned()),
            version: Some(env!("CARGO_PKG_VERSION").to_owned()),
            format: Some(roadstead_server::FORMAT),
            architecture: Some(std::env::consts::ARCH.to_owned()),
            program_digest,
            on_trial: Some(self.programs.as_ref().and_then(Programs::trial).is_some()),
            restarts: Some(self.programs.is_some()),
            data_directory: Some(self.data_dir.display().to_string()),
            disk_free_bytes: Some(disk.blocks_available() * disk.fragment_size()),
            disk_total_bytes: Some(disk.blocks() * disk.fragment_size()),
            certificate: on_disk.map(|credentials| credentials.certificate),
            mtu: tried.iter().filter_map(|(_, reached)| (*reached)?).min(),
            unreachable_servers: tried
                .into_iter()
                .filter(|(_, reached)| reached.is_none())
                .map(|(server, _)| server)
                .collect(),
            started_at: seconds(self.started_at),
            // Read the clock last, to minimize the delay before it is compared with the leader's.
            now: seconds(SystemTime::now()),
        })
    }

    async fn of_agent(&self, inspect: &Inspect) -> anyhow::Result<Option<AgentFacts>> {
        let Role::Agent(config) = &self.role else {
            return Ok(None);
        };
        let mut facts = AgentFacts::default();
        if !inspect.servers.is_empty() {
            facts = Box::pin(roadstead_agent::diagnostics::inspect(config)).await;
        }
        facts.is_patchable = Some(config.reboot_command.is_some());
        let config = config.clone();
        let tasks =
            roadstead_client::spawn_blocking(move || roadstead_agent::diagnostics::tasks(&config))
                .await?;
        Ok(Some(AgentFacts {
            tasks: tasks.map_err(|error| anyhow!(error))?,
            ..facts
        }))
    }
}

/// Probes a server. Returns `None` if it is unreachable, `Some(None)` if it is on this host, and otherwise the path
/// MTU.
async fn reach(server: &str) -> Option<Option<u32>> {
    let endpoint: Endpoint = server.parse().ok()?;
    let (Endpoint::Tls { port, .. }, Some(host)) = (&endpoint, endpoint.host()) else {
        return Some(None);
    };
    let stream = timeout(CONNECT_DEADLINE, TcpStream::connect((host, *port)))
        .await
        .ok()?
        .ok()?;
    let (own, other) = (
        stream.local_addr().ok()?.ip(),
        stream.peer_addr().ok()?.ip(),
    );
    let mtu = if own.is_ipv4() {
        ip_mtu(&stream)
    } else {
        ipv6_mtu(&stream)
    };
    Some(mtu.ok().filter(|_| own != other && !other.is_loopback()))
}
