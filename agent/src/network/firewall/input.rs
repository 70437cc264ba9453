//! Lets containers reach the task endpoint and the host's name server through input chains that drop by default, such as ufw's.
//!
//! Each rule admits one port of one address from the agent's own interfaces. Its comment identifies it.

use std::net::Ipv4Addr;

use super::ruleset::InputChain;
use super::script::deletion;
use crate::network::{NetworkError, program};

const IPTABLES: &str = "iptables-nft";

/// One port of the host that containers need.
#[derive(Debug)]
pub(super) struct Opening {
    interface: String,
    address: Ipv4Addr,
    protocol: &'static str,
    port: u16,
}

pub(super) fn openings(
    bridge: &str,
    tasks: &str,
    gateway: Ipv4Addr,
    name_server: Option<Ipv4Addr>,
) -> Vec<Opening> {
    let opening = |interface: &str, address, protocol, port| Opening {
        interface: interface.to_owned(),
        address,
        protocol,
        port,
    };
    let endpoint = [bridge, tasks]
        .map(|name| opening(name, gateway, "tcp", crate::network::TASK_ENDPOINT_PORT));
    let mut openings = Vec::from(endpoint);
    if let Some(address) = name_server {
        openings.extend(["udp", "tcp"].map(|protocol| opening(bridge, address, protocol, 53)));
    }
    openings
}

impl Opening {
    fn comment(&self, owner: &str) -> String {
        format!(
            "{owner}:{}:{}:{}/{}",
            self.interface, self.address, self.port, self.protocol
        )
    }
}

/// Makes `owner`'s rules in a chain match `openings`.
pub(super) async fn reconcile(
    owner: &str,
    input: &InputChain,
    openings: &[Opening],
) -> Result<(), NetworkError> {
    // Not every version of iptables can read a port match that nft wrote, and ufw depends on reading this chain.
    if input.chain.to_string() == "ip filter INPUT"
        && let Ok(listing) = program::run(IPTABLES, &["-S", "INPUT"], "").await
    {
        let commands = iptables_commands(owner, &String::from_utf8_lossy(&listing), openings);
        for command in commands {
            let arguments: Vec<&str> = command.split(' ').collect();
            program::run(IPTABLES, &arguments, "").await?;
        }
        return Ok(());
    }
    let script = nft_script(owner, input, openings);
    if !script.is_empty() {
        program::run("nft", &["--file", "-"], &script).await?;
    }
    Ok(())
}

fn is_stale(comment: &str, owner: &str, openings: &[Opening]) -> bool {
    let mut desired = openings.iter().map(|opening| opening.comment(owner));
    comment.starts_with(&format!("{owner}:")) && !desired.any(|desired| desired == comment)
}

fn iptables_commands(owner: &str, listing: &str, openings: &[Opening]) -> Vec<String> {
    let listing = listing.replace('"', "");
    let rules = listing.lines().filter_map(|line| line.strip_prefix("-A "));
    let stale = rules.filter(|rule| rule.split(' ').any(|word| is_stale(word, owner, openings)));
    let mut commands: Vec<String> = stale.map(|rule| format!("-D {rule}")).collect();
    for opening in openings {
        let comment = opening.comment(owner);
        if !listing.split(' ').any(|word| word == comment) {
            commands.push(format!(
                "-I INPUT -i {} -d {} -p {} --dport {} -m comment --comment {comment} -j ACCEPT",
                opening.interface.replace('*', "+"),
                opening.address,
                opening.protocol,
                opening.port
            ));
        }
    }
    commands
}

fn nft_script(owner: &str, input: &InputChain, openings: &[Opening]) -> String {
    let rules = input.rules.iter();
    let stale = rules.filter(|rule| is_stale(&rule.comment, owner, openings));
    let mut lines: Vec<String> = stale.map(deletion).collect();
    for opening in openings {
        let comment = opening.comment(owner);
        if !input.rules.iter().any(|rule| rule.comment == comment) {
            lines.push(format!(
                "insert rule {} iifname \"{}\" ip daddr {} {} dport {} accept comment \"{comment}\"\n",
                input.chain, opening.interface, opening.address, opening.protocol, opening.port
            ));
        }
    }
    lines.concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_missing_rules_are_added_and_only_own_stale_rules_are_deleted() {
        let listing = r#"-P INPUT DROP
-A INPUT -i dev0 -m comment --comment "dev:dev0:10.1.0.1:51679/tcp" -j ACCEPT
-A INPUT -i dev0 -m comment --comment "dev:dev0:127.0.0.53:53/udp" -j ACCEPT
-A INPUT -i dev0 -m comment --comment "dev:dev0:127.0.0.1:53/udp" -j ACCEPT
-A INPUT -i dev20 -m comment --comment "dev2:dev20:10.2.0.1:51679/tcp" -j ACCEPT
-A INPUT -j ufw-before-input
"#;
        let name_server = Some(Ipv4Addr::new(127, 0, 0, 53));
        let openings = openings("dev0", "rs1t*", Ipv4Addr::new(10, 1, 0, 1), name_server);
        assert_eq!(
            iptables_commands("dev", listing, &openings),
            [
                "-D INPUT -i dev0 -m comment --comment dev:dev0:127.0.0.1:53/udp -j ACCEPT",
                "-I INPUT -i rs1t+ -d 10.1.0.1 -p tcp --dport 51679 -m comment --comment dev:rs1t*:10.1.0.1:51679/tcp -j ACCEPT",
                "-I INPUT -i dev0 -d 127.0.0.53 -p tcp --dport 53 -m comment --comment dev:dev0:127.0.0.53:53/tcp -j ACCEPT",
            ]
        );
    }
}
