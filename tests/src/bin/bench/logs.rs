//! Four containers on one host write logs to three servers. The searches run after that host is powered off.

mod corpus;

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use roadstead_tests::cluster::Role;
use roadstead_tests::web::{WEB, Web};
use roadstead_tests::{Hosts, binaries, debian, eventually};
use serde_json::{Value, json};

use self::corpus::{FORMATS, RARE_WORD};
use crate::samples::{Samples, heading};

const SERVERS: [usize; 3] = [0, 1, 2];
const WRITER: usize = 3;
const ROUNDS: usize = 5;
const DEADLINE: Duration = Duration::from_mins(20);
const LAST_LINE: &str = "EndOfTheBenchmark";
/// Every block has its literal parts, so the index skips nothing.
const REGEX: &str =
    "(in|duration:) 10[0-9]{2}[. ]| 503 [0-9]{3} .* [89][0-9]{2}ms|ERROR.*:9[0-9]{2}[^0-9]";
const PACED_CAT: &str = "
import sys, time
file, rate, start = open(sys.argv[1], 'rb'), float(sys.argv[2]), time.monotonic()
while sys.stdout.buffer.write(file.read(1 << 16)):
    time.sleep(max(0, start + file.tell() / rate - time.monotonic()))
print(sys.argv[3])
";

/// Less than the 500 MiB that a log can have waiting on its host, so that no line is dropped.
const MAX_BURST_MEGABYTES: u32 = 400;

async fn start(ctl: &Path) -> anyhow::Result<Hosts> {
    let mut hosts = crate::baseline::hosts(ctl, 4)?;
    hosts.start_control_plane(&SERVERS).await?;
    hosts.start_agent(WRITER).await?;
    Ok(hosts)
}

/// Returns the megabytes per second that the servers store while lines are waiting on the host.
pub(crate) async fn sustainable_rate(ctl: &Path, megabytes: u32) -> anyhow::Result<f64> {
    let (hosts, megabytes) = (start(ctl).await?, megabytes.min(MAX_BURST_MEGABYTES));
    let files = hosts[WRITER].data_directory("corpus");
    let rate = ingest(&hosts, &files, megabytes, megabytes.into()).await?;
    hosts.finish().await.map(|()| rate)
}

pub(crate) async fn measure(megabytes: u32, rate: Option<u32>) -> anyhow::Result<()> {
    let rate = match rate {
        Some(rate) => rate.into(),
        None => 0.8 * sustainable_rate(&binaries::ctl(), megabytes).await?,
    };
    for megabytes in [megabytes / 10, megabytes] {
        println!("\n### Logs: {megabytes} MB\n");
        let mut hosts = start(&binaries::ctl()).await?;
        let files = hosts[WRITER].data_directory("corpus");
        ingest(&hosts, &files, megabytes, rate).await?;
        hosts.host(WRITER).power_off().await?;
        wait_until_gone(&hosts).await?;
        size(&hosts, &files)?;
        searches(&mut hosts, &files)?;
        rollouts(&mut hosts).await?;
        hosts.host(WRITER).power_on()?;
        hosts.finish().await?;
    }
    Ok(())
}

/// Until the host's connection times out, each search waits two seconds for its newest lines, and prints a note.
async fn wait_until_gone(hosts: &Hosts) -> anyhow::Result<()> {
    hosts[0].ctl(
        &[
            "instance",
            "deregister",
            "--force",
            &hosts[WRITER].container_instance_id()?,
        ],
        "",
    )?;
    let socket = hosts[0].data_directory("controlplane/server.sock");
    let notes = format!(
        "ROADSTEAD_ENDPOINT=unix:{} {} logs mixed --limit 1 2>&1 >/dev/null",
        socket.display(),
        hosts[0].program.display()
    );
    eventually(DEADLINE, "a search without notes", async || {
        Ok(hosts[0].shell(&notes)?.is_empty().then_some(()))
    })
    .await
}

fn search(hosts: &Hosts, flag: &str, value: &str) -> anyhow::Result<String> {
    hosts[0].ctl(&["logs", "mixed", flag, value], "")
}

/// Offers `rate` megabytes per second, and returns the rate at which they were stored.
async fn ingest(hosts: &Hosts, files: &Path, megabytes: u32, rate: f64) -> anyhow::Result<f64> {
    let [image, agent] = [
        debian::archive("python")?,
        hosts[WRITER].data_directory("agent"),
    ]
    .map(|path| path.display().to_string());
    hosts[WRITER].ctl(&["image", "import", &image, "--data-dir", &agent], "")?;
    fs::create_dir(files)?;
    let mut lines = FORMATS.len();
    for (format, percent) in FORMATS {
        eprintln!("generating the {format} log");
        lines += corpus::write(
            &files.join(format!("{format}.log")),
            format,
            u64::from(megabytes * percent) * 10_000,
        )?;
    }
    hosts[0].shell("sync")?;
    let writing = Duration::try_from_secs_f64(f64::from(megabytes) / rate)?;
    eprintln!("writing for {writing:.0?}");
    let start = Instant::now();
    for (format, percent) in FORMATS {
        let definition = json!({
            "family": "mixed",
            "volumes": [{"name": "corpus", "host": {"sourcePath": files}}],
            "containerDefinitions": [{
                "name": format, "image": "python:3", "memory": 256,
                "mountPoints": [{"sourceVolume": "corpus", "containerPath": "/corpus"}],
                "command": ["python3", "-c", PACED_CAT, format!("/corpus/{format}.log"), (rate * f64::from(percent) * 1e4).to_string(), LAST_LINE],
            }],
        });
        hosts[0].ctl(
            &["task-definition", "register", "-"],
            &definition.to_string(),
        )?;
        hosts[0].ctl(&["task", "run", "mixed"], "")?;
    }
    // Searching earlier would only take CPU time from the intake.
    tokio::time::sleep_until((start + writing).into()).await;
    eventually(DEADLINE, "the last lines", async || {
        Ok((search(hosts, "--filter", LAST_LINE)?.lines().count() == FORMATS.len()).then_some(()))
    })
    .await?;
    let reached = f64::from(megabytes) / start.elapsed().as_secs_f64();
    let stored = search(hosts, "--query", "stats count(*)")?;
    ensure!(
        stored.split_whitespace().last() == Some(&lines.to_string()),
        "{lines} lines were written, and the servers have {stored}"
    );
    println!(
        "Intake: {reached:.1} MB/s of {rate:.1} offered, and all {lines} lines are stored once."
    );
    Ok(reached)
}

fn size(hosts: &Hosts, files: &Path) -> anyhow::Result<()> {
    let peer: f64 = hosts[0]
        .shell(&format!(
            "cd {} && zstd -q -3 *.log && cat *.zst | wc -c",
            files.display()
        ))?
        .parse()?;
    let stores = SERVERS.map(|host| {
        hosts[host]
            .data_directory("controlplane/logs")
            .display()
            .to_string()
    });
    let stores = Vec::from_iter(stores.into_iter().filter(|store| Path::new(store).exists()));
    let copies: f64 = hosts[0]
        .shell(&format!(
            "sync; du -csB1 {} | tail -1 | cut -f1",
            stores.join(" ")
        ))?
        .parse()?;
    println!(
        "Size: {:.0} MB for each of two copies, {:.2} times zstd -3.",
        copies / 2e6,
        copies / 2.0 / peer
    );
    Ok(())
}

fn timed(
    samples: &mut Samples,
    run: impl FnOnce() -> anyhow::Result<String>,
) -> anyhow::Result<usize> {
    let start = Instant::now();
    let output = run()?;
    samples.push(start.elapsed());
    Ok(output.lines().count())
}

fn searches(hosts: &mut Hosts, files: &Path) -> anyhow::Result<()> {
    let shell = |command: &str| hosts[0].shell(&format!("cd {} && {command}", files.display()));
    let event: Value = serde_json::from_str(&shell("sed -n '1000{p;q}' json.log")?)?;
    let id = event["trace_id"].as_str().context("no trace ID")?;
    for (name, flag, text, peer, command) in [
        (
            "A rare word",
            "--filter",
            RARE_WORD,
            "rg",
            format!("rg -F {RARE_WORD} *.log"),
        ),
        (
            "A trace ID",
            "--filter",
            id,
            "rg",
            format!("rg -F {id} *.log"),
        ),
        (
            "A regular expression",
            "--regex",
            REGEX,
            "zstd and rg",
            format!("zstd -dc *.zst | rg '{REGEX}'"),
        ),
    ] {
        let (mut ours, mut theirs) = (Samples::default(), Samples::default());
        for _ in 0..ROUNDS {
            let (found, expected) = (
                timed(&mut ours, || search(hosts, flag, text))?,
                timed(&mut theirs, || shell(&command))?,
            );
            ensure!(
                found == expected,
                "{name}: {found} matches instead of {expected}"
            );
        }
        heading(name, peer);
        println!(
            "{}\n{}",
            theirs.row(peer, &theirs),
            ours.row("ctl logs", &theirs)
        );
    }
    for host in SERVERS {
        let status = fs::read_to_string(format!(
            "/proc/{}/status",
            hosts.host(host).role(Role::Server)?.pid()?
        ))?;
        let peak = status
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:"))
            .context("no VmHWM")?;
        println!(
            "Peak resident memory of server {}: {}",
            host + 1,
            peak.trim()
        );
    }
    Ok(())
}

async fn rollouts(hosts: &mut Hosts) -> anyhow::Result<()> {
    hosts.start_agent(1).await?;
    hosts.start_load_balancer(0).await?;
    Web::start(&hosts.client()?, 10).await?;
    let (hosts, term) = (&*hosts, hosts.client()?.term().await?);
    let roll = || hosts[0].ctl(&["service", "update", WEB, "--force-new-deployment"], "");
    let (mut idle, mut busy) = (Samples::default(), Samples::default());
    for _ in 0..ROUNDS {
        timed(&mut idle, roll)?;
        std::thread::scope(|scope| {
            let rollout = scope.spawn(|| timed(&mut busy, roll));
            while !rollout.is_finished() {
                search(hosts, "--regex", REGEX)?;
            }
            rollout.join().ok().context("the rollout panicked")?
        })?;
    }
    ensure!(
        hosts.client()?.term().await? == term,
        "the searches caused an election"
    );
    heading("A rollout", "idle");
    println!(
        "{}\n{}",
        idle.row("idle", &idle),
        busy.row("during searches", &idle)
    );
    Ok(())
}
