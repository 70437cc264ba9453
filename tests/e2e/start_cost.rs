//! Counts the expensive steps of a task's start. Unlike its duration, they do not depend on the machine's speed.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

use roadstead_tests::cluster::Role;
use roadstead_tests::web::{WEB, Web};
use roadstead_tests::{Cluster, Process, eventually};

const DEADLINE: Duration = Duration::from_secs(60);
const RECORD_SYNCS: &str = "syncs of the task's record";
/// The programs that run before the container's own. Lower a number when a change saves a step.
const BUDGET: [(&str, usize); 4] = [
    ("containerd-shim-runc-v2", 2),
    ("crun", 1),
    ("roadstead-logger", 1),
    (RECORD_SYNCS, 4),
];
/// A trace can include the agent's background work, so one of these starts must match.
const STARTS: i32 = 8;

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_start_keeps_its_budget_of_processes_and_syncs() -> anyhow::Result<()> {
    let mut cluster = Cluster::start().await?;
    // The first task also sets up the host.
    Web::start(&cluster.client, 1).await?;
    let mut costs = Vec::new();
    for number in 0..STARTS {
        let trace = trace_start(&mut cluster, number).await?;
        if count(&trace) == BTreeMap::from(BUDGET) {
            return cluster.finish().await;
        }
        costs.push(format!("{:?}", count(&trace)));
    }
    anyhow::bail!(
        "the budget is {BUDGET:?}, but the starts took:\n{}",
        costs.join("\n")
    )
}

/// Returns the system calls of the agent, containerd and their children, up to the OCI runtime's `start`.
async fn trace_start(cluster: &mut Cluster, number: i32) -> anyhow::Result<String> {
    let (agent, containerd) = (cluster.role(Role::Agent)?.pid()?, cluster.containerd()?[0]);
    let file = cluster.directory().join(format!("trace-{number}"));
    let arguments = format!(
        "-f -y -e trace=execve,fsync,fdatasync -o {} -p {agent} -p {containerd}",
        file.display()
    );
    let mut strace = Process::start(
        "strace",
        Path::new("strace"),
        arguments.split(' '),
        file.with_extension("log"),
    )?;
    eventually(DEADLINE, "strace", async || {
        let log = fs::read_to_string(strace.log())?;
        Ok(log
            .contains(&format!("{containerd} attached"))
            .then_some(()))
    })
    .await?;
    // The port of a service's task stays closed to other hosts, so an earlier start leaves no firewall change to be made.
    cluster.client.scale(WEB, number + 2).await?;
    let trace = eventually(DEADLINE, "the container's program", async || {
        Ok(Some(fs::read_to_string(&file)?)
            .filter(|trace| trace.contains("execve(\"/sample-service")))
    })
    .await?;
    strace.kill()?;
    let is_start = |line: &str| program(line) == Some("crun") && line.contains("\"start\"");
    Ok(trace
        .split_inclusive('\n')
        .take_while(|line| !is_start(line))
        .collect())
}

/// Returns the name of the program that a line executes. How often crun executes itself depends on its version, and is left out.
fn program(line: &str) -> Option<&str> {
    let (path, _) = line.split_once("execve(\"")?.1.split_once('"')?;
    // A search of PATH also tries directories that lack the program.
    let is_counted = !path.starts_with("/proc/") && Path::new(path).is_file();
    path.rsplit('/').next().filter(|_| is_counted)
}

fn count(trace: &str) -> BTreeMap<&str, usize> {
    let mut counts = BTreeMap::new();
    for line in trace.lines() {
        let is_record = line.contains("sync(") && line.contains("/agent/tasks/");
        if let Some(step) = program(line).or(is_record.then_some(RECORD_SYNCS)) {
            *counts.entry(step).or_default() += 1;
        }
    }
    counts
}
