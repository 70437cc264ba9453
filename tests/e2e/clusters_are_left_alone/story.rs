//! What the stories have in common.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, bail};
use roadstead_tests::load::{Load, Options};
use roadstead_tests::web::{WEB, Web};
use roadstead_tests::{Host, Hosts, eventually};
use serde_json::Value;

pub(crate) const DEADLINE: Duration = Duration::from_secs(60);
pub(crate) const SERVERS: [usize; 3] = [0, 1, 2];
pub(crate) const AGENTS: [usize; 2] = [3, 4];

/// Runs a line of `ctl` whose words have no spaces.
pub(crate) fn ctl(host: &Host, line: &str) -> anyhow::Result<String> {
    host.ctl(&Vec::from_iter(line.split(' ')), "")
}

pub(crate) fn json(host: &Host, line: &str) -> anyhow::Result<Value> {
    Ok(serde_json::from_str(&ctl(
        host,
        &format!("{line} -o json"),
    )?)?)
}

/// Returns what a command says that must fail.
pub(crate) fn refused(host: &Host, line: &str) -> anyhow::Result<String> {
    match ctl(host, line) {
        Ok(said) => bail!("`ctl {line}` was not refused: {said}"),
        Err(error) => Ok(error.to_string()),
    }
}

/// Starts a service of four tasks, and a load on the load balancer of host 0.
pub(crate) async fn under_load(hosts: &Hosts) -> anyhow::Result<Load> {
    let web = Web::start(&hosts.client()?, 4).await?;
    Ok(Load::start(Options::new(web.url_at(hosts[0].address())))?)
}

pub(crate) fn assert_none_failed(load: Load) {
    let report = load.stop();
    assert!(report.ok > 0 && report.failed == 0, "{report:?}");
}

/// Returns the ids of the service's tasks that are to run.
pub(crate) fn tasks(host: &Host) -> anyhow::Result<BTreeSet<String>> {
    let listed = json(host, &format!("task list --service {WEB}"))?;
    let arns = listed["taskArns"].as_array().context("no tasks")?.iter();
    Ok(arns
        .filter_map(|arn| Some(arn.as_str()?.rsplit('/').next()?.to_owned()))
        .collect())
}

/// Waits until so many roles are known and all are well, and returns what `ctl doctor` says of them.
pub(crate) async fn until_well(host: &Host, roles: usize) -> anyhow::Result<Vec<Value>> {
    eventually(DEADLINE, "all roles", async || {
        // The disk of this machine may be a problem of its own, which ends `ctl doctor` with 1.
        let socket = host.data_directory("controlplane").join("server.sock");
        let line = format!(
            "{} doctor -o json --endpoint unix:{} || true",
            host.program.display(),
            socket.display()
        );
        let told: Value = serde_json::from_str(&host.shell(&line)?)?;
        let all = told["roles"].as_array().context("no roles")?;
        let is_well = |role: &Value| role["trouble"].is_null() && role["facts"].is_object();
        anyhow::ensure!(
            all.len() == roles && all.iter().all(is_well),
            "{}",
            told["findings"]
        );
        Ok(Some(all.clone()))
    })
    .await
}
