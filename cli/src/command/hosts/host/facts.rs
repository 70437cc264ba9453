//! The state of a host before installation, as `inspect` in `packaging/remote.sh` reports it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::ensure;
use roadstead_base::output::terminal::plain;
use roadstead_client::Endpoint;

use super::Role;
use super::ssh::{Ssh, parse_report};

/// The certificate authorities that a role or user trusts. They identify a control plane.
#[derive(Debug, Default, Clone)]
pub(super) struct Authorities(BTreeSet<String>);

impl Authorities {
    pub(super) fn from_pem(pem: &str) -> Self {
        let bodies = pem.split("-----").skip(2).step_by(4);
        Self(
            bodies
                .map(|body| body.split_whitespace().collect::<String>())
                .collect(),
        )
    }

    /// One common authority is enough, because the sets differ during a rotation.
    pub(super) fn matches(&self, other: &Self) -> bool {
        !self.0.is_disjoint(&other.0)
    }
}

#[derive(Debug, Default, Clone)]
pub(super) struct Facts {
    /// The difference from this machine's clock, in either direction.
    pub(super) clock_offset_seconds: u64,
    pub(super) architecture: String,
    pub(super) kernel: String,
    pub(super) has_systemd: bool,
    pub(super) missing_commands: Vec<String>,
    /// Commands that an agent needs, and that no package manager can install.
    pub(super) missing_agent_commands: Vec<String>,
    pub(super) addresses: Vec<Ipv4Addr>,
    /// The host's end of the SSH connection.
    pub(super) ssh_address: Option<Ipv4Addr>,
    pub(super) data_free_kib: Option<u64>,
    pub(super) binary_free_kib: Option<u64>,
    /// Such as `7443/tcp`.
    pub(super) used_ports: BTreeSet<String>,
    pub(super) is_packaged: bool,
    pub(super) has_installer: bool,
    pub(super) installed_version: Option<String>,
    pub(super) foreign_binary: Option<String>,
    pub(super) joined: BTreeMap<Role, Authorities>,
    pub(super) agent_address: Option<Ipv4Addr>,
    pub(super) server_endpoint: Option<Endpoint>,
    /// The servers of the control plane to which this host's server belongs.
    pub(super) members: BTreeSet<Endpoint>,
}

impl Facts {
    pub(super) async fn inspect(ssh: &Ssh) -> anyhow::Result<Self> {
        let mut facts = Self::default();
        ssh.run(&["inspect".to_owned()], &[], &mut |line| {
            if let Some((key, value)) = parse_report(line) {
                facts.record(key, plain(value), SystemTime::now());
            }
        })
        .await?;
        ensure!(
            !facts.architecture.is_empty(),
            "the host did not run the checks; connect as a user who has a shell"
        );
        Ok(facts)
    }

    fn record(&mut self, key: &str, value: String, now: SystemTime) {
        match key {
            "time" => {
                let now = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
                self.clock_offset_seconds = now.abs_diff(value.parse().unwrap_or(0));
            }
            "architecture" => self.architecture = value,
            "kernel" => self.kernel = value,
            "systemd" => self.has_systemd = true,
            "missing" => self.missing_commands.push(value),
            "missing-for-agent" => self.missing_agent_commands.push(value),
            "address" => self.addresses.extend(value.parse::<Ipv4Addr>()),
            "ssh-address" => self.ssh_address = value.parse().ok(),
            "data-free" => self.data_free_kib = value.parse().ok(),
            "binary-free" => self.binary_free_kib = value.parse().ok(),
            "port" => self.used_ports.extend([value]),
            "packaged" => self.is_packaged = true,
            "installer" => self.has_installer = true,
            "version" => self.installed_version = Some(value),
            "foreign-binary" => self.foreign_binary = Some(value),
            "joined" => {
                let (name, pem) = value.split_once(' ').unwrap_or((&value, ""));
                let role = <Role as clap::ValueEnum>::from_str(name, false);
                self.joined
                    .extend(role.map(|role| (role, Authorities::from_pem(pem))));
            }
            "agent-address" => self.agent_address = value.parse().ok(),
            "server-endpoint" => self.server_endpoint = value.parse().ok(),
            "member" => self.members.extend(value.parse::<Endpoint>()),
            _ => {}
        }
    }

    /// A binary that belongs to a package or runs a role is never replaced: that is the job of `ctl upgrade`.
    pub(super) fn needs_binary(&self) -> bool {
        !self.is_packaged && (self.joined.is_empty() || self.installed_version.is_none())
    }

    pub(super) fn server_address(&self) -> Option<Ipv4Addr> {
        self.server_endpoint.as_ref()?.host()?.parse().ok()
    }

    /// Prefers the address that the host's roles already use, then the one that SSH connected to.
    pub(super) fn default_address(&self) -> Option<Ipv4Addr> {
        let only = self
            .addresses
            .first()
            .copied()
            .filter(|_| self.addresses.len() == 1);
        let candidates = [
            self.server_address(),
            self.agent_address,
            self.ssh_address,
            only,
        ];
        candidates
            .into_iter()
            .flatten()
            .find(|address| self.addresses.contains(address))
    }
}
