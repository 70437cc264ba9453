//! Several hosts on one machine: network namespaces joined by a bridge, each with its own `ctl` processes and
//! containerd. Tests inject faults into them. Each process has a log, which is printed if the test fails.

mod disk;
mod faults;
mod host;
mod inside;
mod logs;
mod network;

use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use roadstead_client::join::{self, Applicant, Token};
use roadstead_client::{Credentials, DEFAULT_PORT, Endpoint};

pub use self::faults::FaultyDisk;
pub use self::host::Host;
use self::network::Network;
use crate::client::Client;
use crate::cluster::Role;
use crate::{binaries, eventually, leftovers, sample};

const START_DEADLINE: Duration = Duration::from_secs(60);
const CLUSTER: &str = "default";
/// The name prefix for hosts and their resources. The test's PID follows, padded so that no name contains another
/// test's name.
const PREFIX: &str = "rh";

/// The hosts of one test.
#[derive(Debug)]
pub struct Hosts {
    hosts: Vec<Host>,
    directory: PathBuf,
    credentials: Option<Credentials>,
    name: String,
    finished: bool,
    // Dropped last, because the processes run in its namespaces.
    _network: Network,
}

impl Hosts {
    /// Creates `count` hosts with nothing running on them.
    ///
    /// # Errors
    /// Fails if the network cannot be created.
    pub fn new(count: u8) -> anyhow::Result<Self> {
        binaries::require_isolation();
        let name = format!("{PREFIX}{:07}", std::process::id());
        let directory = leftovers::parent_directory().join(&name);
        fs::create_dir(&directory)
            .with_context(|| format!("cannot create {}", directory.display()))?;
        let network = Network::new(&name)?;
        let mut hosts = Vec::new();
        for number in 1..=count {
            let (namespace, address) = network.add_host(number)?;
            hosts.push(Host::new(namespace, address, &directory)?);
        }
        Ok(Self {
            hosts,
            directory,
            credentials: None,
            name,
            finished: false,
            _network: network,
        })
    }

    /// Starts servers on hosts 0 to 2, agents with the sample images on hosts 3 and 4, and a load balancer on host 0.
    ///
    /// # Errors
    /// Fails if a role does not start.
    pub async fn five() -> anyhow::Result<Self> {
        Self::new(5)?.start_five().await
    }

    /// Starts the roles of [`Self::five`] on these hosts.
    ///
    /// # Errors
    /// Fails if a role does not start.
    pub async fn start_five(mut self) -> anyhow::Result<Self> {
        self.start_control_plane(&[0, 1, 2]).await?;
        for host in [3, 4] {
            self.start_agent(host).await?;
        }
        self.start_load_balancer(0).await?;
        Ok(self)
    }

    /// Makes the servers wait longer for a leader and for agents. A test needs this if it assumes that neither fails, because a stall of
    /// a busy machine exceeds the default timeouts.
    #[must_use]
    pub fn tolerating_stalls(mut self) -> Self {
        for host in &mut self.hosts {
            let flags = ["--election-timeout", "2s", "--agent-timeout", "10s"];
            host.server_flags.extend(flags);
        }
        self
    }

    /// Returns a host by index.
    ///
    /// # Panics
    /// Panics if `number` is out of range.
    pub fn host(&mut self, number: usize) -> &mut Host {
        &mut self.hosts[number]
    }

    /// Removes the hosts, so that threads can use them separately. Return them with [`Self::take_back`].
    pub fn lend(&mut self) -> Vec<Host> {
        std::mem::take(&mut self.hosts)
    }

    pub fn take_back(&mut self, hosts: Vec<Host>) {
        self.hosts = hosts;
    }

    /// Initializes the control plane on the first of these hosts, and joins the others to it.
    ///
    /// # Errors
    /// Fails if a server does not become a member.
    pub async fn start_control_plane(&mut self, hosts: &[usize]) -> anyhow::Result<()> {
        let [first, others @ ..] = hosts else {
            return Ok(());
        };
        self.hosts[*first].start_first_server()?;
        self.create_cluster(*first).await?;
        let token = self.hosts[*first].token("operator")?;
        let endpoint = self.hosts[*first].endpoint();
        let applicant = Applicant::Operator("test".to_owned());
        let joined = Box::pin(join::join(&endpoint, &token, applicant)).await?;
        self.credentials = Some(joined.credentials);
        self.add_servers(*first, others).await
    }

    /// Joins these hosts as servers, one at a time, through the server on `first`.
    ///
    /// # Errors
    /// Fails if a server does not become a member.
    pub async fn add_servers(&mut self, first: usize, others: &[usize]) -> anyhow::Result<()> {
        self.add_servers_within(START_DEADLINE, first, others).await
    }

    /// Like `add_servers`, with a custom timeout per server because a large state takes longer to copy.
    ///
    /// # Errors
    /// Fails if a server does not become a member.
    pub async fn add_servers_within(
        &mut self,
        deadline: Duration,
        first: usize,
        others: &[usize],
    ) -> anyhow::Result<()> {
        let endpoint = self.hosts[first].endpoint();
        for host in others {
            let token = self.hosts[first].token("server")?;
            self.hosts[*host].join_as_server(&endpoint, &token)?;
            let expected = self.servers().len();
            let client = self.client()?;
            eventually(deadline, "the new member", async || {
                let members = client.members().await?.into_iter();
                let voters = members.filter(|member| member.voter == Some(true));
                Ok((voters.count() == expected).then_some(()))
            })
            .await?;
        }
        Ok(())
    }

    /// Joins a host as an agent, imports the sample images, and waits until its container instance is connected.
    ///
    /// # Errors
    /// Fails if the agent does not start.
    pub async fn start_agent(&mut self, host: usize) -> anyhow::Result<()> {
        self.start_agent_with(host, &[]).await
    }

    /// Like `start_agent`, with extra flags.
    ///
    /// # Errors
    /// Fails if the agent does not start.
    pub async fn start_agent_with(&mut self, host: usize, flags: &[&str]) -> anyhow::Result<()> {
        let (token, endpoint) = self.invitation("agent")?;
        self.hosts[host].join_as_agent(&endpoint, &token, flags)?;
        for version in ["v1", "v2"] {
            let archive = sample::archive(version)?;
            // It fails until the agent has started its containerd.
            eventually(START_DEADLINE, "the import of an image", async || {
                self.hosts[host].import_archive(&archive).map(Some)
            })
            .await?;
        }
        let client = self.client()?;
        eventually(START_DEADLINE, "the container instance", async || {
            // The agent writes the file after it has started.
            let Ok(id) = self.hosts[host].container_instance_id() else {
                return Ok(None);
            };
            let instances = client.container_instances().await?;
            let ours = instances.into_iter().find(|instance| {
                let arn = instance.container_instance_arn.as_deref();
                arn.is_some_and(|arn| arn.ends_with(&id))
            });
            Ok(ours
                .filter(|instance| instance.agent_connected == Some(true))
                .map(|_| ()))
        })
        .await
    }

    /// Joins a host as a load balancer, and waits until it has registered.
    ///
    /// # Errors
    /// Fails if the load balancer does not start.
    pub async fn start_load_balancer(&mut self, host: usize) -> anyhow::Result<()> {
        self.start_load_balancer_with(host, &[]).await
    }

    /// Like `start_load_balancer`, with more flags.
    ///
    /// # Errors
    /// Fails if it does not connect.
    pub async fn start_load_balancer_with(
        &mut self,
        host: usize,
        flags: &[&str],
    ) -> anyhow::Result<()> {
        let client = self.client()?;
        let before = client.load_balancer_nodes().await?;
        let (token, endpoint) = self.invitation("load-balancer")?;
        self.hosts[host].join_as_load_balancer(&endpoint, &token, flags)?;
        eventually(START_DEADLINE, "the load balancer", async || {
            // A count would not grow if the leader removes a lost load balancer in the meantime.
            let nodes = client.load_balancer_nodes().await?;
            Ok(nodes.iter().any(|id| !before.contains(id)).then_some(()))
        })
        .await
    }

    /// Returns a remote operator's client, which can use any server over TLS.
    ///
    /// # Errors
    /// Fails if the control plane has not been started.
    pub fn client(&self) -> anyhow::Result<Client> {
        let credentials = self.credentials.clone();
        let credentials = credentials.context("there is no control plane yet")?;
        Ok(Client::remote(self.servers(), credentials))
    }

    /// Returns a client for the server on `host` only.
    ///
    /// # Errors
    /// Fails if the control plane has not been started.
    pub fn client_of(&self, host: usize) -> anyhow::Result<Client> {
        let credentials = self.credentials.clone();
        let credentials = credentials.context("there is no control plane yet")?;
        Ok(Client::remote(
            vec![self.hosts[host].endpoint()],
            credentials,
        ))
    }

    /// Returns the index of the leader's host.
    ///
    /// # Errors
    /// Fails if no leader is elected in time.
    pub async fn leader(&self) -> anyhow::Result<usize> {
        let client = self.client()?;
        let endpoint = eventually(START_DEADLINE, "a leader", async || {
            let members = client.members().await?;
            let leader = members
                .into_iter()
                .find(|member| member.leader == Some(true));
            Ok(leader.and_then(|leader| leader.endpoint))
        })
        .await?;
        let mut hosts = self.hosts.iter();
        hosts
            .position(|host| host.endpoint().to_string() == endpoint)
            .context("the leader is on no host")
    }

    /// Stops all roles gracefully, removes everything, and checks that nothing is left.
    ///
    /// # Errors
    /// Fails if a role exits unsuccessfully or something is left on the machine.
    pub async fn finish(mut self) -> anyhow::Result<()> {
        for role in [Role::LoadBalancer, Role::Agent, Role::Server] {
            for host in &mut self.hosts {
                host.end(role).await?;
            }
        }
        for host in &self.hosts {
            host.remove()?;
        }
        fs::remove_dir_all(&self.directory)?;
        self.finished = true;
        let name = self.name.clone();
        drop(self);
        leftovers::wait_for_none(&name).await
    }

    fn servers(&self) -> Vec<Endpoint> {
        let servers = self.hosts.iter().filter(|host| host.has(Role::Server));
        servers.map(Host::endpoint).collect()
    }

    fn invitation(&self, role: &str) -> anyhow::Result<(Token, Endpoint)> {
        let mut servers = self.hosts.iter().filter(|host| host.has(Role::Server));
        let server = servers.next().context("there is no control plane yet")?;
        Ok((server.token(role)?, server.endpoint()))
    }

    async fn create_cluster(&self, host: usize) -> anyhow::Result<()> {
        let host = &self.hosts[host];
        eventually(START_DEADLINE, "the first server", async || {
            host.ctl(&["cluster", "create", CLUSTER], "")?;
            Ok(Some(()))
        })
        .await
    }
}

impl std::ops::Index<usize> for Hosts {
    type Output = Host;

    fn index(&self, number: usize) -> &Host {
        &self.hosts[number]
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        if self.finished {
            return;
        }
        // Print the end of each log in the test report, and save the full logs.
        let kept = logs::directory();
        for host in &mut self.hosts {
            logs::print_last(&host.log_tails());
            if let Err(error) = kept.as_ref().map_or(Ok(()), |to| host.keep_logs(to)) {
                eprintln!("cannot keep a log: {error:#}");
            }
            host.kill_all();
            if let Err(error) = host.remove() {
                eprintln!("cannot clean up: {error:#}");
            }
        }
        // If this fails, `isolate.sh` removes the directory.
        fs::remove_dir_all(&self.directory).ok();
    }
}

/// Returns the TLS endpoint of a server at `address`.
fn endpoint(address: Ipv4Addr) -> Endpoint {
    Endpoint::Tls {
        host: address.to_string(),
        port: DEFAULT_PORT,
    }
}
