//! The WireGuard interface. Uses the kernel implementation and falls back to `wireguard-go`. Both outlive the agent and
//! are configured with `wg`. The private key is generated on this host and never leaves the agent's data directory.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::{fs, io};

use nix::errno::Errno;
use roadstead_client::durable;
use rtnetlink::LinkWireguard;
use tokio::process::Command;
use tokio::time::timeout;

use super::topology::Topology;
use crate::network::link::{Links, failed, has_errno};
use crate::network::{NetworkError, program};

const IN_USER_SPACE: &str = "wireguard-go";

#[derive(Debug)]
pub(super) struct WireGuard {
    private_key_file: PathBuf,
    public_key_file: PathBuf,
    public_key: String,
    /// The last configured interface and its settings. Reapplying them would reset the learned endpoints of peers
    /// behind NAT.
    configured: Option<(u32, String)>,
}

impl WireGuard {
    pub(super) fn new(data_dir: &Path) -> Self {
        let public_key_file = data_dir.join("wireguard.pub");
        Self {
            // The first report must include the key, or peers would drop this host on every restart. `keep` derives it
            // again.
            public_key: fs::read_to_string(&public_key_file).unwrap_or_default(),
            private_key_file: data_dir.join("wireguard.key"),
            public_key_file,
            configured: None,
        }
    }

    /// Empty until WireGuard is first used.
    pub(super) fn public_key(&self) -> &str {
        self.public_key.trim()
    }

    /// Ensures that the interface exists with exactly these peers, and returns its index.
    pub(super) async fn keep(
        &mut self,
        links: &Links,
        name: &str,
        topology: &Topology,
    ) -> Result<u32, NetworkError> {
        if links.index(name).await?.is_none() {
            match links
                .handle
                .link()
                .add(LinkWireguard::new(name).build())
                .execute()
                .await
            {
                Err(error) if has_errno(&error, Errno::EOPNOTSUPP) => {
                    start_in_user_space(name).await?;
                }
                other => other.map_err(failed("create the WireGuard interface"))?,
            }
        }
        let index = links.existing(name).await?;
        let wanted = (index, settings(topology));
        if self.configured.as_ref() != Some(&wanted) {
            let text = format!(
                "[Interface]\nPrivateKey = {}\n{}",
                self.private_key().await?.trim(),
                wanted.1
            );
            wg(&["syncconf", name, "/dev/stdin"], &text).await?;
            self.configured = Some(wanted);
        }
        Ok(index)
    }

    async fn private_key(&mut self) -> Result<String, NetworkError> {
        let failed =
            |cause| NetworkError::System("save the WireGuard key in the data directory", cause);
        let key = match fs::read_to_string(&self.private_key_file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let key = wg(&["genkey"], "").await?;
                durable::replace(&self.private_key_file, key.as_bytes()).map_err(failed)?;
                key
            }
            other => other.map_err(failed)?,
        };
        let public_key = wg(&["pubkey"], &key).await?;
        if public_key != self.public_key {
            durable::replace(&self.public_key_file, public_key.as_bytes()).map_err(failed)?;
            self.public_key = public_key;
        }
        Ok(key)
    }
}

/// Returns the `wg` configuration that follows the private key. The keepalive maintains NAT mappings while the agent
/// sends no probes.
fn settings(topology: &Topology) -> String {
    let port = topology.tunnel_port;
    let peers = topology
        .peers
        .iter()
        .filter(|peer| !peer.wireguard_key.is_empty());
    let peers = peers.map(|peer| {
        format!(
            "[Peer]\nPublicKey = {}\nAllowedIPs = {}\nEndpoint = {}:{port}\nPersistentKeepalive = 25\n",
            peer.wireguard_key, peer.host.subnet, peer.address
        )
    });
    format!("ListenPort = {port}\n") + &peers.collect::<String>()
}

async fn wg(arguments: &[&str], input: &str) -> Result<String, NetworkError> {
    Ok(String::from_utf8_lossy(&program::run("wg", arguments, input).await?).into_owned())
}

/// Starts `wireguard-go`, which daemonizes once its interface exists and exits when the interface is deleted.
async fn start_in_user_space(name: &str) -> Result<(), NetworkError> {
    let mut command = Command::new(IN_USER_SPACE);
    command.arg(name).process_group(0).stdin(Stdio::null());
    let ended = timeout(program::DEADLINE, command.status()).await;
    match ended.map_err(|_| NetworkError::Silent(IN_USER_SPACE))? {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(NetworkError::Refused(
            IN_USER_SPACE,
            format!("{status}; see the agent's log for the reason"),
        )),
        Err(cause) => Err(NetworkError::Run(IN_USER_SPACE, cause)),
    }
}
