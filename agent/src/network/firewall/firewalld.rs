//! Admits the forwarded traffic of containers with a firewalld policy.
//!
//! firewalld 2.2 and later owns its nftables table, so the agent cannot insert rules there. The policy is permanent, and so survives a
//! reload even while the agent is stopped. It matches subnets, and the containers' interfaces stay in the default zone, which therefore
//! decides which of the host's own ports a container can reach. The agent's tables check source addresses and security groups first.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

use ipnet::Ipv4Net;
use roadstead_client::durable;
use tracing::info;

use crate::file::failed;
use crate::network::{NetworkError, program};
use crate::subnet::Subnet;

/// The name of firewalld's nftables table.
pub(super) const TABLE: &str = "firewalld";
/// Zones whose interfaces another daemon adds again after a reload.
const MANAGED_ZONES: [&str; 3] = ["docker", "libvirt", "nm-shared"];
const SOURCE: &str = "source";
const DESTINATION: &str = "destination";

/// Why the policy is not in force.
#[derive(Debug, thiserror::Error)]
pub(super) enum PolicyError {
    #[error(
        "its runtime and permanent settings differ, so the agent does not reload it. \
         Run `firewall-cmd --reload` on that host, after `firewall-cmd --runtime-to-permanent` if you need the runtime settings"
    )]
    UnsavedSettings,
    #[error(transparent)]
    Command(#[from] NetworkError),
}

/// The subnets of this host's containers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Subnets {
    pub(super) bridge: Vec<Subnet>,
    /// Unknown until the agent has a view of the task network.
    pub(super) tasks: Option<Ipv4Net>,
}

/// Accepts packets whose source or destination is in a subnet.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RichRule {
    side: &'static str,
    subnet: Ipv4Net,
}

impl RichRule {
    fn parse(line: &str) -> Option<Self> {
        let subnet = line.split('"').nth(3)?.parse().ok()?;
        let candidates = [SOURCE, DESTINATION].map(|side| Self { side, subnet });
        candidates.into_iter().find(|rule| rule.text() == line)
    }

    fn text(&self) -> String {
        let Self { side, subnet } = self;
        format!(r#"rule family="ipv4" {side} address="{subnet}" accept"#)
    }

    fn xml(&self) -> String {
        let Self { side, subnet } = self;
        format!("  <rule family=\"ipv4\"><{side} address=\"{subnet}\"/><accept/></rule>\n")
    }
}

/// Creates or updates the policy, in both the permanent and the runtime configuration.
pub(super) async fn admit(policy: &str, subnets: &Subnets) -> Result<(), PolicyError> {
    let active = active_rules(policy).await?;
    let desired = desired_rules(subnets, active.as_ref());
    let (path, xml) = (path(policy), policy_xml(&desired));
    if !fs::read_to_string(&path).is_ok_and(|stored| stored == xml) {
        let written = durable::replace(&path, xml.as_bytes());
        written
            .map_err(failed("write", &path))
            .map_err(NetworkError::File)?;
    }
    let Some(active) = active else {
        // Only a reload can add a policy.
        if reload_changes_settings(policy).await? {
            return Err(PolicyError::UnsavedSettings);
        }
        info!(policy, "reloading firewalld to add a policy for containers");
        firewall_cmd(&["--reload"]).await?;
        return Ok(());
    };
    for rule in desired.difference(&active) {
        firewall_cmd(&["--policy", policy, "--add-rich-rule", &rule.text()]).await?;
    }
    for rule in active.difference(&desired) {
        remove_rule(policy, rule).await?;
    }
    Ok(())
}

/// Adds interfaces to the default zone, unless they are in a zone. firewalld applies no policy between two interfaces without one.
pub(super) async fn bind(interfaces: [&str; 2]) -> Result<(), NetworkError> {
    change_interfaces("--add-interface", interfaces, "ZONE_CONFLICT").await
}

/// Changes both the runtime and the permanent configuration, and ignores the error `tolerated`.
async fn change_interfaces(
    option: &str,
    interfaces: [&str; 2],
    tolerated: &str,
) -> Result<(), NetworkError> {
    for interface in interfaces {
        let name = interface.replace('*', "+");
        let permanent = ["--permanent", option, name.as_str()];
        for arguments in [&permanent[1..], &permanent[..]] {
            match firewall_cmd(arguments).await {
                Ok(_) => {}
                Err(NetworkError::Refused(_, text)) if text.contains(tolerated) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// Deletes the policy, if there is one, and undoes `bind`. An empty runtime policy stays until the next reload.
pub(super) async fn remove(policy: &str, interfaces: [&str; 2]) -> Result<(), NetworkError> {
    let path = path(policy);
    if !path.exists() {
        return Ok(());
    }
    fs::remove_file(&path).map_err(failed("remove", &path))?;
    for rule in active_rules(policy).await?.unwrap_or_default() {
        remove_rule(policy, &rule).await?;
    }
    change_interfaces("--remove-interface", interfaces, "UNKNOWN_INTERFACE").await
}

/// The bridge needs no destination rule, because firewalld accepts translated connections and replies.
fn desired_rules(subnets: &Subnets, active: Option<&BTreeSet<RichRule>>) -> BTreeSet<RichRule> {
    // A restarted agent must not cut off running tasks while it waits for its view.
    let tasks = subnets.tasks.or_else(|| {
        let rule = active?.iter().find(|rule| rule.side == DESTINATION)?;
        Some(rule.subnet)
    });
    let bridge = subnets.bridge.iter().copied().map(Ipv4Net::from);
    let sources = bridge.chain(tasks).map(|subnet| (SOURCE, subnet));
    sources
        .chain(tasks.map(|subnet| (DESTINATION, subnet)))
        .map(|(side, subnet)| RichRule { side, subnet })
        .collect()
}

/// The zone `ANY` excludes the host itself, so the policy applies only to forwarded packets.
fn policy_xml(rules: &BTreeSet<RichRule>) -> String {
    let rules: String = rules.iter().map(RichRule::xml).collect();
    format!(
        r#"<?xml version="1.0" encoding="utf-8"?>
<policy target="CONTINUE">
  <description>Forwards the traffic of containers. The Roadstead agent overwrites this file.</description>
  <ingress-zone name="ANY"/>
  <egress-zone name="ANY"/>
{rules}</policy>
"#
    )
}

/// Returns whether a reload would change the operator's zones, policies, direct rules or IP sets.
async fn reload_changes_settings(policy: &str) -> Result<bool, NetworkError> {
    let ip_sets = firewall_cmd(&["--get-ipsets"]).await?;
    let mut queries = vec![
        vec!["--list-all-zones"],
        vec!["--list-all-policies"],
        vec!["--direct", "--get-all-rules"],
    ];
    for name in ip_sets.split_whitespace() {
        queries.push(vec!["--info-ipset", name]);
    }
    for mut query in queries {
        let runtime = firewall_cmd(&query).await?;
        query.push("--permanent");
        let permanent = firewall_cmd(&query).await?;
        if settings(&runtime, policy) != settings(&permanent, policy) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the words of each line of a listing, with its heading. Omits the agent's policy, and interfaces that keep their zone.
fn settings<'a>(listing: &'a str, policy: &str) -> BTreeSet<(&'a str, BTreeSet<&'a str>)> {
    let mut settings = BTreeSet::new();
    let mut heading = "";
    let mut is_default = false;
    for mut line in listing.lines().filter(|line| !line.trim().is_empty()) {
        if !line.starts_with(char::is_whitespace) {
            // As in "public (default, active)".
            is_default = line.contains("(default");
            line = line.split_once(" (").map_or(line, |(name, _)| name);
            heading = line;
        }
        let survives = line.trim_start().starts_with("interfaces:")
            && (is_default || MANAGED_ZONES.contains(&heading));
        if heading != policy && !survives {
            settings.insert((heading, line.split_whitespace().collect()));
        }
    }
    settings
}

/// Returns `None` if the runtime configuration has no such policy.
async fn active_rules(policy: &str) -> Result<Option<BTreeSet<RichRule>>, NetworkError> {
    match firewall_cmd(&["--policy", policy, "--list-rich-rules"]).await {
        Ok(listing) => Ok(Some(listing.lines().filter_map(RichRule::parse).collect())),
        Err(NetworkError::Refused(_, text)) if text.contains("INVALID_POLICY") => Ok(None),
        Err(error) => Err(error),
    }
}

async fn remove_rule(policy: &str, rule: &RichRule) -> Result<(), NetworkError> {
    firewall_cmd(&["--policy", policy, "--remove-rich-rule", &rule.text()]).await?;
    Ok(())
}

async fn firewall_cmd(arguments: &[&str]) -> Result<String, NetworkError> {
    let output = program::run("firewall-cmd", arguments, "").await?;
    Ok(String::from_utf8_lossy(&output).into_owned())
}

fn path(policy: &str) -> PathBuf {
    format!("/etc/firewalld/policies/{policy}.xml").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LISTING: &str = r#"rule family="ipv4" source address="10.213.0.0/16" accept
rule family="ipv4" source address="10.64.1.0/24" accept
rule family="ipv4" destination address="10.64.1.0/24" accept
rule family="ipv4" source address="10.9.0.0/16" drop
"#;

    #[test]
    fn only_settings_that_a_reload_would_change_are_compared() {
        let permanent =
            "public (default)\n  interfaces: \n  ports: 80/tcp 22/tcp\n\ndev0\n  priority: -1\n";
        let runtime = "public (default, active)\n  interfaces: eth0\n  ports: 22/tcp 80/tcp\n";
        assert_eq!(settings(runtime, "dev0"), settings(permanent, "dev0"));
        assert_ne!(
            settings("trusted (active)\n  interfaces: eth1\n", "dev0"),
            settings("trusted\n  interfaces: \n", "dev0")
        );
        let unsaved = runtime.replace("80/tcp", "80/tcp 7443/tcp");
        assert_ne!(settings(&unsaved, "dev0"), settings(permanent, "dev0"));
    }

    #[test]
    fn the_task_subnet_stays_in_the_policy_until_another_is_known() {
        let subnets = |tasks: Option<&str>| Subnets {
            bridge: vec!["10.213.0.0/16".parse().unwrap()],
            tasks: tasks.map(|subnet| subnet.parse().unwrap()),
        };
        let active: BTreeSet<_> = LISTING.lines().filter_map(RichRule::parse).collect();
        assert_eq!(desired_rules(&subnets(Some("10.64.1.0/24")), None), active);
        assert_eq!(desired_rules(&subnets(None), Some(&active)), active);
        let moved = desired_rules(&subnets(Some("10.64.2.0/24")), Some(&active));
        let xml = policy_xml(&moved);
        assert!(xml.contains(r#"<destination address="10.64.2.0/24"/>"#));
        assert!(!xml.contains("10.64.1.0"), "{xml}");
    }
}
