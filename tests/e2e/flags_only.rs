//! One-off tasks, schedules and hosts are handled with flags alone.

use anyhow::ensure;
use roadstead_tests::Cluster;

use crate::manual::run;

#[tokio::test]
#[ignore = "needs root: `make test`"]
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
