//! Host inspection for `ctl doctor` and fault injection for `ctl drill`. Both work while an agent is running.

use std::error::Error;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use nix::sys::signal::Signal;
use roadstead_client::proto::console::{AgentFacts, HostTask};
use roadstead_client::proto::maintenance::HostTaskDetails;
use serde_json::Value;

use crate::Config;
use crate::engine::report::observed_task;
use crate::network::{Network, program};
use crate::records::Records;
use crate::runtime::Runtime as _;
use crate::runtime::containerd::Containerd;
use crate::task::Task;

type Failure = Box<dyn Error + Send + Sync>;

/// Returns the tasks that have not stopped, according to their records.
///
/// # Errors
/// Fails if the records cannot be listed.
pub fn tasks(config: &Config) -> Result<Vec<HostTask>, Failure> {
    let to_host_task = |task: Task| HostTask {
        id: Some(task.definition.id.to_string()),
        task_definition: Some(format!(
            "{}:{}",
            task.definition.family, task.definition.revision
        )),
    };
    Ok(live(config)?.into_iter().map(to_host_task).collect())
}

/// Describes the tasks that are meant to keep running, for a restored control plane.
///
/// # Errors
/// Fails if the records cannot be listed.
pub fn task_details(config: &Config) -> Result<Vec<HostTaskDetails>, Failure> {
    let details = |task: Task| HostTaskDetails {
        observed: Some(observed_task(&task)),
        task_definition: format!("{}:{}", task.definition.family, task.definition.revision),
        cluster: task.definition.cluster,
        group: task.definition.group,
        assigned_address: task.definition.assigned_address.map(u32::from),
        volume_generations: task.definition.volume_generations,
    };
    let tasks = live(config)?.into_iter().filter(|task| !task.is_ending());
    Ok(tasks.map(details).collect())
}

fn live(config: &Config) -> Result<Vec<Task>, Failure> {
    let mut tasks = Records::open(config.tasks_dir())?.peek()?;
    tasks.retain(|task| !task.has_stopped());
    Ok(tasks)
}

fn has_openat2() -> bool {
    use nix::fcntl::{AT_FDCWD, OFlag, OpenHow, openat2};
    openat2(
        AT_FDCWD,
        "/",
        OpenHow::new().flags(OFlag::O_PATH | OFlag::O_CLOEXEC),
    )
    .is_ok()
}

/// Checks the kernel features and firewall settings that containers need. Leaves `tasks` empty.
pub async fn inspect(config: &Config) -> AgentFacts {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let listing = program::run("nft", &["--terse", "--json", "list", "ruleset"], "").await;
    let ruleset: Option<Value> = listing
        .ok()
        .and_then(|listing| serde_json::from_slice(&listing).ok());
    // The module is loaded with the first container.
    let has_overlay = read("/proc/filesystems").contains("overlay")
        || program::run("modprobe", &["--dry-run", "overlay"], "")
            .await
            .is_ok();
    let controllers = read("/sys/fs/cgroup/cgroup.controllers");
    let has = |name: &str| {
        controllers
            .split_whitespace()
            .any(|controller| controller == name)
            || fs::exists(format!("/sys/fs/cgroup/{name}")).unwrap_or(false)
    };
    let features = [
        (has_openat2(), "openat2, which every container start needs"),
        (has_overlay, "overlayfs"),
        (ruleset.is_some(), "nftables"),
        (has("memory"), "the memory controller of control groups"),
        (has("cpu"), "the cpu controller of control groups"),
    ];
    // Listing the table would create it if it did not exist.
    let legacy = if read("/proc/net/ip_tables_names").contains("filter") {
        program::run("iptables-legacy", &["-S", "FORWARD"], "")
            .await
            .unwrap_or_default()
    } else {
        Vec::new()
    };
    let legacy = String::from_utf8_lossy(&legacy);
    AgentFacts {
        is_patchable: None,
        tasks: Vec::new(),
        missing_kernel_features: features
            .iter()
            .filter(|(has, _)| !has)
            .map(|(_, name)| (*name).to_owned())
            .collect(),
        forwards_packets: Some(read("/proc/sys/net/ipv4/ip_forward").trim() == "1"),
        closed_chains: ruleset.as_ref().map(closed_chains).unwrap_or_default(),
        legacy_firewall_drops: Some(legacy.contains("-P FORWARD DROP") && !legacy.contains("rs+")),
        dynamic_ports: Some(format!(
            "{}-{}",
            config.dynamic_ports.start(),
            config.dynamic_ports.end()
        )),
    }
}

/// Returns the chains that drop inbound traffic, in tables where no rule mentions the VXLAN or WireGuard port.
fn closed_chains(ruleset: &Value) -> Vec<String> {
    let objects = ruleset["nftables"]
        .as_array()
        .map_or(&[][..], Vec::as_slice);
    let names_link = |table: &Value| {
        let mut rules = objects
            .iter()
            .map(|object| &object["rule"])
            .filter(|rule| rule["table"] == *table);
        rules.any(|rule| {
            ["8472", "51820"]
                .iter()
                .any(|port| rule["expr"].to_string().contains(port))
        })
    };
    let chains = objects.iter().map(|object| &object["chain"]);
    let closed = chains.filter(|chain| {
        chain["hook"] == "input" && chain["policy"] == "drop" && !names_link(&chain["table"])
    });
    let name = |chain: &Value| {
        ["family", "table", "name"]
            .map(|key| chain[key].as_str().unwrap_or_default())
            .join(" ")
    };
    closed.map(name).collect()
}

/// Sends SIGKILL to every container of a task, without notifying the agent or the control plane.
///
/// # Errors
/// Fails if the task is not running on this host or containerd returns an error.
pub async fn kill_task(config: &Config, id: &str) -> Result<(), Failure> {
    let task = live(config)?
        .into_iter()
        .find(|task| task.definition.id.as_str() == id);
    let task = task.ok_or("that task is not running on this host")?;
    let runtime = Containerd::connect(config, Arc::new(Network::new(config)?), None).await?;
    for container in 0..task.containers.len() {
        runtime
            .signal(&task.container_id(container), Signal::SIGKILL as i32)
            .await?;
    }
    Ok(())
}

/// Drops all of this host's non-loopback traffic for `time`. The kernel enforces the timeout, so connectivity returns
/// even if this process dies.
///
/// # Errors
/// Fails if `nft` fails.
pub async fn cut_network(time: Duration) -> Result<(), Failure> {
    let seconds = time.as_secs().max(1);
    let script = format!(
        "table inet roadstead-drill
        delete table inet roadstead-drill
        table inet roadstead-drill {{
            set cut {{ type nf_proto; flags timeout; elements = {{ ipv4 timeout {seconds}s, ipv6 timeout {seconds}s }} }}
            chain in {{ type filter hook prerouting priority -400; iifname != lo meta nfproto @cut drop; }}
            chain out {{ type filter hook postrouting priority 400; oifname != lo meta nfproto @cut drop; }}
        }}\n"
    );
    program::run("nft", &["--file", "-"], &script).await?;
    tokio::time::sleep(time).await;
    program::run("nft", &["delete", "table", "inet", "roadstead-drill"], "").await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_chain_that_drops_is_closed_unless_its_table_names_a_link() {
        let chain = |table| json!({"chain": {"family": "inet", "table": table, "name": "input", "hook": "input", "policy": "drop"}});
        let rule = json!({"rule": {"table": "open", "expr": [{"match": {"right": 8472}}]}});
        assert_eq!(
            closed_chains(&json!({"nftables": [chain("open"), chain("shut"), rule]})),
            ["inet shut input"]
        );
    }
}
