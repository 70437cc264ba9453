//! Forwards Docker's resolver address to the task's name server. Configuration files for Compose often hard-code that address.

use std::net::Ipv4Addr;
use std::path::Path;

use super::{NetworkError, namespace, program};

pub(crate) async fn forward(path: &Path, resolver: Ipv4Addr) -> Result<(), NetworkError> {
    // `route_localnet` would expose the task's loopback ports to its host, so the last chain closes them again.
    let rules = format!(
        r#"table ip roadstead {{
  chain output {{ type nat hook output priority -100; ip daddr 127.0.0.11 meta l4proto {{ tcp, udp }} th dport 53 dnat to {resolver}; }}
  chain postrouting {{ type nat hook postrouting priority 100; ip saddr 127.0.0.0/8 ip daddr {resolver} masquerade; }}
  chain prerouting {{ type filter hook prerouting priority -300; iif "lo" accept; ip daddr 127.0.0.0/8 drop; ip saddr 127.0.0.0/8 drop; }}
}}
"#
    );
    program::run_in(Some(path), "nft", &["--file", "-"], &rules).await?;
    namespace::open_in(path, || {
        std::fs::write("/proc/sys/net/ipv4/conf/eth0/route_localnet", "1")
    })
    .map_err(|error| NetworkError::System("set route_localnet in the task's network", error))
}
