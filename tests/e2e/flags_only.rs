//! One-off tasks, schedules and hosts are handled with flags alone.

use anyhow::ensure;
use roadstead_tests::Cluster;

use crate::manual::run;

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_image_runs_once_and_on_a_schedule_that_is_started_by_hand() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let folder = tempfile::tempdir()?;
    let shell = |line: &str| run(&cluster, folder.path(), line);
    let prints = |line: &str, expected: &str| {
        let printed = shell(line)?;
        ensure!(printed.contains(expected), "`{line}` printed:\n{printed}");
        anyhow::Ok(printed)
    };
    let exits = "--env 'AT_START=/exit?code=7'";
    prints(
        &format!("ctl task run --image sample:v1 {exits} --wait; echo code $?"),
        "code 7",
    )?;

    // The same image reuses its revision, and another image leaves the family that was named unchanged.
    prints("ctl task run --image sample:v1", " run-sample:1 ")?;
    prints(
        "ctl task run run-sample --image sample:v2",
        " run-run-sample:1 ",
    )?;
    prints("ctl task run run-sample", " run-sample:1 ")?;

    let set =
        format!("ctl schedule set job run-sample --when '0 3 1 1 *' --skip-if-running {exits}");
    let before = prints(&set, "cron(0 3 1 1 ? *)")?;
    prints("ctl schedule run job --wait; echo code $?", "code 7")?;
    prints("ctl schedule describe job", before.trim_end())?;

    shell(
        "ctl schedule set busy run-sample --when @daily --skip-if-running && ctl schedule pause busy",
    )?;
    let after = prints("ctl schedule run busy", " started")?;
    ensure!(after.contains("paused"), "{after}");
    prints(
        "! ctl schedule run busy 2>&1",
        "of an earlier run has not stopped",
    )?;

    let listed = shell("ctl instance list | tail -n 1")?;
    let mut columns = listed.split_whitespace().rev();
    let (address, host) = (columns.next().unwrap(), columns.next().unwrap());
    address.parse::<std::net::IpAddr>()?;
    prints(&format!("ctl instance drain {host}"), "DRAINING")?;
    cluster.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_rejected_command_with_several_writes_changes_nothing() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let folder = tempfile::tempdir()?;
    let shell = |line: &str| run(&cluster, folder.path(), line);
    shell("ctl service create web --image sample:v1 --port 8080 --desired-count 0")?;

    let lists = "for kind in task-definition service target-group load-balancer certificate scaling; do ctl $kind list -o json || exit; done";
    let before = shell(lists)?;
    for (line, expected) in [
        (
            "service update web --image sample:v2 --desired-count 9999",
            "desiredCount",
        ),
        (
            "service create api --image sample:v2 --desired-count 9999",
            "desiredCount",
        ),
        (
            "task run --image sample:v2 --container absent --env A=1",
            "absent",
        ),
        ("task run --image sample:v2 --memory 9999999", "memory"),
        (
            "service expose web --host shop.example --http-port 443",
            "must differ",
        ),
        (
            "service expose web --host shop.example --load-balancer not_a_name",
            "name",
        ),
    ] {
        let error = shell(&format!("! ctl {line} 2>&1"))?;
        ensure!(
            error.to_lowercase().contains(&expected.to_lowercase()),
            "`{line}` printed:\n{error}"
        );
        ensure!(shell(lists)? == before, "`{line}` has changed something");
    }
    cluster.finish().await
}
