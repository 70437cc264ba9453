//! Helpers shared by the scenarios.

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

/// Runs `ctl` with `line` split on spaces.
pub(crate) fn ctl(host: &Host, line: &str) -> anyhow::Result<String> {
    host.ctl(&Vec::from_iter(line.split(' ')), "")
}

pub(crate) fn json(host: &Host, line: &str) -> anyhow::Result<Value> {
    Ok(serde_json::from_str(&ctl(
        host,
        &format!("{line} -o json"),
    )?)?)
}

/// Runs a command that must fail, and returns its error message.
pub(crate) fn refused(host: &Host, line: &str) -> anyhow::Result<String> {
    match ctl(host, line) {
        Ok(output) => bail!("`ctl {line}` was not refused: {output}"),
        Err(error) => Ok(error.to_string()),
    }
}

/// Starts a service with four tasks, and generates load through the load balancer on host 0.
pub(crate) async fn under_load(hosts: &Hosts) -> anyhow::Result<Load> {
    let web = Web::start(&hosts.client()?, 4).await?;
    Ok(Load::start(Options::new(web.url_at(hosts[0].address())))?)
}

pub(crate) fn assert_none_failed(load: Load) {
    let report = load.stop();
    assert!(report.ok > 0 && report.failed == 0, "{report:?}");
}

/// Returns the IDs of the service's tasks whose desired status is RUNNING.
pub(crate) fn tasks(host: &Host) -> anyhow::Result<BTreeSet<String>> {
    let listed = json(host, &format!("task list --service {WEB}"))?;
    let arns = listed["taskArns"].as_array().context("no tasks")?.iter();
    Ok(arns
        .filter_map(|arn| Some(arn.as_str()?.rsplit('/').next()?.to_owned()))
        .collect())
}

/// Waits until `ctl doctor` reports exactly `roles` roles, all healthy, and returns their entries.
pub(crate) async fn until_healthy(host: &Host, roles: usize) -> anyhow::Result<Vec<Value>> {
    eventually(DEADLINE, "all roles", async || {
        // `ctl doctor` may exit with code 1 because of an unrelated problem with this machine's disk.
        let socket = host.data_directory("controlplane").join("server.sock");
        let line = format!(
            "{} doctor -o json --endpoint unix:{} || true",
            host.program.display(),
            socket.display()
        );
        let report: Value = serde_json::from_str(&host.shell(&line)?)?;
        let all = report["roles"].as_array().context("no roles")?;
        let is_well = |role: &Value| role["trouble"].is_null() && role["facts"].is_object();
        anyhow::ensure!(
            all.len() == roles && all.iter().all(is_well),
            "{}",
            report["findings"]
        );
        Ok(Some(all.clone()))
    })
    .await
}
