//! Reads instance attributes from the EC2 metadata service and restricts tasks' access to it.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};

use crate::config::{Config, MetadataAccess};

/// Other clouds serve their metadata and user data here too. Google Cloud also serves DNS, so other ports stay open.
const WELL_KNOWN_ADDRESS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(169, 254, 169, 254), 80);

pub(crate) const HOST_NETWORK_DENIED: &str = "a task in the host network mode could use this host's IAM role; use the bridge or \
    awsvpc mode, or set the agent's `metadata_access` to `host`";

/// Adds the instance's attributes. Those that the operator has set take precedence.
pub(crate) async fn add_attributes(config: &mut Config) -> Result<(), roadstead_aws::Error> {
    let Some(metadata) = config.aws.metadata else {
        return Ok(());
    };
    let identity = metadata.identity().await?;
    for (name, value) in [
        ("ec2.instance-id", identity.instance_id),
        ("ecs.ami-id", identity.image_id),
        ("ecs.availability-zone", identity.availability_zone),
        ("ecs.instance-type", identity.instance_type),
    ] {
        config.attributes.entry(name.to_owned()).or_insert(value);
    }
    Ok(())
}

/// Returns the nftables script that rejects connections from these interfaces to the metadata service.
pub(crate) fn firewall_rules(config: &Config, table: &str, interfaces: [&str; 2]) -> String {
    let mut blocked = BTreeSet::new();
    if config.metadata_access != MetadataAccess::All {
        blocked.insert(WELL_KNOWN_ADDRESS);
        // Tasks have no IPv6 route.
        if let Some(roadstead_aws::Metadata(SocketAddr::V4(address))) = config.aws.metadata {
            blocked.insert(address);
        }
    }
    let mut lines = Vec::new();
    // Some hosts run a proxy for the service on a local address.
    for hook in ["forward", "input"] {
        let chain = format!("ip {table} metadata_{hook}");
        lines.push(format!("add chain {chain} {{ type filter hook {hook} priority filter - 2; }}\nflush chain {chain}\n"));
        for address in &blocked {
            let destination = format!("ip daddr {} tcp dport {}", address.ip(), address.port());
            lines.extend(interfaces.map(|name| {
                format!("add rule {chain} iifname \"{name}\" {destination} reject with tcp reset\n")
            }));
        }
    }
    lines.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_well_known_address_is_blocked_unless_all_tasks_have_access() {
        let mut config = Config::new(
            "default".into(),
            "/data".into(),
            Ipv4Addr::LOCALHOST.into(),
            "/ctl".into(),
        );
        for (access, rules) in [("none", 4), ("Host", 4), ("all", 0)] {
            config.metadata_access = access.parse().unwrap();
            let script = firewall_rules(&config, "agent", ["bridge", "task*"]);
            assert_eq!(
                script
                    .matches("169.254.169.254 tcp dport 80 reject")
                    .count(),
                rules,
                "{script}"
            );
            assert_eq!(script.matches("flush chain").count(), 2, "{script}");
        }
    }
}
