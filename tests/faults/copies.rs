//! Snapshots of a server's machine: one is booted as a clone, or the server is rolled back to it.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use nix::sys::signal::Signal;
use roadstead_tests::Process;

use crate::client::Failure;
use crate::history::seconds;
use crate::inject::record;
use crate::schedule::{BALANCERS, Kind, SERVERS};
use crate::testbed::{Claim, Part, Testbed, retry};

/// Runs a clone on another host. If `is_hidden`, the original is paused while the clone looks for it.
pub(crate) fn clone_server(
    testbed: &Testbed,
    host: usize,
    is_hidden: bool,
    duration: Duration,
) -> anyhow::Result<bool> {
    let directory = tempfile::tempdir()?;
    let (data, log) = (directory.path().join("data"), directory.path().join("log"));
    let namespace = format!(
        "--net=/run/netns/{}",
        testbed.host(BALANCERS.start).namespace()
    );
    let program = testbed.host(host).program.display().to_string();

    record(
        testbed,
        Kind::CloneServer,
        &[host],
        &format!("(hidden: {is_hidden})"),
        || {
            if !snapshot(testbed, host, &data)? {
                return Ok(false);
            }

            let arguments = [
                &namespace,
                &program,
                "server",
                "run",
                "--data-dir",
                &data.display().to_string(),
            ];
            let is_paused = is_hidden && testbed.signal(host, Signal::SIGSTOP);
            let _clone = Process::start("clone", Path::new("nsenter"), arguments, log)?;
            if is_paused {
                testbed.time_is_up.pace(seconds(4));
                testbed.signal(host, Signal::SIGCONT);
            }

            testbed.time_is_up.pace(duration);
            Ok(true)
        },
    )
}

/// A rollback loses one copy of the newest writes, so the claim must keep other faults away from all servers.
pub(crate) fn roll_back_server(
    testbed: &Testbed,
    host: usize,
    claim: &mut Claim<'_>,
    age: Duration,
) -> anyhow::Result<bool> {
    let directory = tempfile::tempdir()?;
    let (copy, data) = (
        directory.path().join("data"),
        testbed.host(host).data_directory("controlplane"),
    );

    record(testbed, Kind::RollBackServer, &[host], "", || {
        if !all_are_healthy(testbed) || !snapshot(testbed, host, &copy)? {
            return Ok(false);
        }
        testbed.time_is_up.pace(age);

        testbed
            .host(host)
            .processes()
            .for_each(Process::kill_if_running);
        fs::remove_dir_all(&data)?;
        copy_directory(&copy, &data)?;
        rustix::fs::syncfs(fs::File::open(&data)?)?;

        claim.release(Part::Process(host));
        Ok(all_are_healthy(testbed))
    })
}

fn all_are_healthy(testbed: &Testbed) -> bool {
    let check = || {
        let healthy = testbed
            .members()?
            .iter()
            .filter(|member| member.is_healthy_voter)
            .count();
        (healthy == SERVERS.len())
            .then_some(())
            .ok_or_else(|| Failure::unknown("a server is down"))
    };
    retry(seconds(15), check).is_ok()
}

/// Copies the data of a running server at one moment. Returns whether the server runs.
fn snapshot(testbed: &Testbed, host: usize, to: &Path) -> anyhow::Result<bool> {
    if !testbed.signal(host, Signal::SIGSTOP) {
        return Ok(false);
    }
    let data = testbed.host(host).data_directory("controlplane");
    copy_directory(&data, to)?;
    Ok(testbed.signal(host, Signal::SIGCONT))
}

fn copy_directory(from: &Path, to: &Path) -> anyhow::Result<()> {
    let status = Command::new("cp")
        .arg("--archive")
        .args([from, to])
        .status()?;
    ensure!(status.success(), "cannot copy {}", from.display());
    Ok(())
}
