//! Measures how much Docker's daemon, shims and port proxies grow with each idle container.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use roadstead_tests::leftovers::processes;
use roadstead_tests::{Process, binaries, eventually};

use crate::memory::{ADDED_TASKS, REST};
use crate::process::{mebibytes, proportional};

const DEADLINE: Duration = Duration::from_secs(60);
const HELPERS: [&str; 3] = ["dockerd", "containerd-shim-runc-v2", "docker-proxy"];

/// Prints the PSS of each container, without and with a published port.
pub(crate) async fn measure() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let host = format!("unix://{}/docker.sock", directory.path().display());
    // Nothing of the daemon outlives its namespaces.
    let script = format!(
        "mkdir -p /etc/docker && mount -t tmpfs tmpfs /etc/docker && mount -t tmpfs tmpfs /run && \
         dockerd --host {host} --data-root /run/docker-data --storage-driver vfs --iptables=false"
    );
    let arguments = [
        "--net",
        "--pid",
        "--mount-proc",
        "--kill-child",
        "sh",
        "-c",
        &script,
    ];
    let mut daemon = Process::start(
        "dockerd",
        Path::new("unshare"),
        arguments,
        directory.path().join("log"),
    )?;
    let shell = |line: &str| {
        let output = Command::new("sh")
            .args(["-c", line])
            .env("DOCKER_HOST", &host)
            .output()?;
        ensure!(
            output.status.success(),
            "{line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(())
    };
    eventually(DEADLINE, "Docker", async || shell("docker info").map(Some)).await?;
    let binaries = binaries::sample_service().with_file_name("");
    shell(&format!(
        "tar -C '{}' -c sample-service | docker import - sample",
        binaries.display()
    ))?;
    let total_after = async |count, flags: &str| {
        (0..count).try_for_each(|_| {
            shell(&format!(
                "docker run --detach {flags} sample /sample-service"
            ))
        })?;
        tokio::time::sleep(REST).await;
        let mut helpers = processes("docker")?;
        helpers.retain(|process| HELPERS.iter().any(|name| process.runs(name)));
        let sizes = helpers.iter().map(|process| proportional(process.pid));
        sizes.sum::<anyhow::Result<u64>>().map(mebibytes)
    };
    let mut before = total_after(1, "--publish 8080").await?;
    println!("\n| Docker, for each idle container | PSS MiB |\n|---|---|");
    for (name, flags) in [
        ("without a port", ""),
        ("with a published port", "--publish 0.0.0.0::8080"),
    ] {
        let after = total_after(ADDED_TASKS, flags).await?;
        println!(
            "| {name} | {:.1} |",
            (after - before) / f64::from(ADDED_TASKS)
        );
        before = after;
    }
    shell("docker rm --force $(docker ps --quiet)")?;
    daemon.kill()
}
