//! A load balancer logs every request, even during log rotation, and reports listeners that it cannot serve.

use std::fs;
use std::net::TcpListener;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use nix::sys::signal::Signal;
use roadstead_tests::http::{self, Url};
use roadstead_tests::load::{Load, Options};
use roadstead_tests::web::free_port;
use roadstead_tests::{Cluster, Process, binaries, eventually, front};
use serde_json::Value;

const DEADLINE: Duration = Duration::from_secs(30);

/// Starts the sample service on this port.
async fn sample(folder: &Path, port: u16) -> anyhow::Result<Process> {
    let (program, log) = (binaries::sample_service(), folder.join("sample.log"));
    let port_flag = ["--port".to_owned(), port.to_string()];
    let mut sample = Process::start("sample", &program, port_flag, log)?;
    front::listening(&mut sample, port).await?;
    Ok(sample)
}

/// Counts the JSON lines in a file. Fails if the last line is incomplete.
fn lines(file: &Path) -> anyhow::Result<u64> {
    let text = fs::read_to_string(file)?;
    let number = text.lines().map(serde_json::from_str::<Value>);
    let number = number.collect::<Result<Vec<_>, _>>()?.len();
    Ok(u64::try_from(number)?)
}

/// Waits until a file has lines.
async fn gets_lines(file: &Path) -> anyhow::Result<()> {
    eventually(DEADLINE, "lines in the log", async || {
        Ok((lines(file)? > 0).then_some(()))
    })
    .await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_log_that_is_moved_away_under_load_lacks_no_line() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let (port, target) = (free_port()?, free_port()?);
    let mut sample = sample(folder.path(), target).await?;
    let log = folder.path().join("access.log");
    let table = front::table(port, target);
    let flags = ["--access-log", &log.display().to_string()];
    let mut front = front::start(folder.path(), port, &table, &flags).await?;
    let kept = Options::new(Url::local(port, "/"));
    let anew = Options {
        keep_alive: false,
        connections: NonZeroUsize::new(8).context("8 is not zero")?,
        ..kept.clone()
    };
    let loads = [Load::start(kept)?, Load::start(anew)?];
    let mut moved: Vec<PathBuf> = Vec::new();
    for signal in [Signal::SIGHUP, Signal::SIGUSR1] {
        for load in &loads {
            load.wait_for_answers(300).await?;
        }
        let away = folder.path().join(format!("access.log.{signal}"));
        fs::rename(&log, &away)?;
        front.signal(signal)?;
        gets_lines(&log).await?;
        moved.push(away);
    }
    let mut answered = 0;
    for load in loads {
        let report = load.stop();
        ensure!(report.failed == 0, "{report}");
        answered += report.ok;
    }
    ensure!(front.terminate().await?.success());
    moved.push(log);
    let written = moved
        .iter()
        .map(|file| lines(file))
        .sum::<anyhow::Result<u64>>()?;
    ensure!(
        written == answered,
        "{written} lines of {answered} requests"
    );
    ensure!(sample.terminate().await?.success());
    Ok(())
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn requests_are_served_while_the_access_log_cannot_be_opened() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let (port, target) = (free_port()?, free_port()?);
    let mut sample = sample(folder.path(), target).await?;
    let logs = folder.path().join("later");
    let log = logs.join("access.log");
    let table = front::table(port, target);
    let flags = ["--access-log", &log.display().to_string()];
    let mut front = front::start(folder.path(), port, &table, &flags).await?;
    let url = Url::local(port, "/");
    ensure!(http::get(&url, DEADLINE).await?.status == 200);
    fs::create_dir(&logs)?;
    eventually(DEADLINE, "a line", async || {
        ensure!(http::get(&url, DEADLINE).await?.status == 200);
        Ok((lines(&log)? > 0).then_some(()))
    })
    .await?;
    ensure!(front.terminate().await?.success());
    ensure!(sample.terminate().await?.success());
    Ok(())
}

/// Returns the table entry for a fixed-response listener.
fn answering(port: u16) -> String {
    format!(
        "[[listener]]\nport = {port}\n[[listener.rule]]\nfixed_response = {{ status = 200, body = \"hello\" }}\n"
    )
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn health_says_which_port_is_taken_until_it_is_free() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let (port, metrics) = (free_port()?, free_port()?);
    let flags = ["--metrics", &format!("127.0.0.1:{metrics}")];
    let mut front = front::start(folder.path(), port, &answering(port), &flags).await?;
    let health = Url::local(metrics, "/healthz");
    let ok = async || {
        let answer = http::get(&health, DEADLINE).await?;
        Ok((answer.status == 200 && answer.text() == "ok\n").then_some(()))
    };
    eventually(DEADLINE, "health", ok).await?;

    let somebody = TcpListener::bind("127.0.0.1:0")?;
    let taken = somebody.local_addr()?.port();
    let table = answering(port) + &answering(taken);
    fs::write(folder.path().join("table.toml"), table)?;
    front.signal(Signal::SIGHUP)?;
    let trouble = eventually(DEADLINE, "no health", async || {
        let answer = http::get(&health, DEADLINE).await?;
        Ok((answer.status == 503).then(|| answer.text()))
    })
    .await?;
    ensure!(
        trouble.contains(&format!("port {taken} is not open")),
        "{trouble}"
    );
    ensure!(http::get(&Url::local(port, "/"), DEADLINE).await?.text() == "hello");
    drop(somebody);
    eventually(DEADLINE, "health once more", ok).await?;
    ensure!(http::get(&Url::local(taken, "/"), DEADLINE).await?.text() == "hello");
    ensure!(front.terminate().await?.success());
    Ok(())
}

fn create_listener(cluster: &Cluster, port: &str) -> anyhow::Result<Output> {
    let listener = ["listener", "create", "--load-balancer", "shop", "--port"];
    let response = [port, "--fixed-response", "200", "--body", "hello"];
    cluster.ctl(&[&listener[..], &response].concat())
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_taken_port_is_refused_and_status_says_which_one_was_taken_later() -> anyhow::Result<()> {
    let mut cluster = Cluster::control_plane_alone().await?;
    let somebody = [
        TcpListener::bind("127.0.0.1:0")?,
        TcpListener::bind("127.0.0.1:0")?,
    ];
    let ports = [somebody[0].local_addr()?, somebody[1].local_addr()?];
    let [taken, other] = ports.map(|address| address.port().to_string());
    let output = cluster.ctl(&["load-balancer", "create", "shop"])?;
    ensure!(output.status.success(), "{output:?}");
    // No load balancer is running yet to report the port conflict.
    let output = create_listener(&cluster, &taken)?;
    ensure!(output.status.success(), "{output:?}");
    cluster.add_load_balancer(&["--bind", "127.0.0.1"]).await?;
    let node = || {
        let output = cluster.ctl(&["status", "--output", "json"])?;
        let mut status: Value = serde_json::from_slice(&output.stdout)?;
        anyhow::Ok(status["loadBalancers"][0].take())
    };
    let warning = format!("port {taken} is not open");
    eventually(DEADLINE, &warning, async || {
        let trouble = node()?["trouble"].take();
        Ok(trouble
            .as_str()
            .is_some_and(|it| it.contains(&warning))
            .then_some(()))
    })
    .await?;
    let refused = create_listener(&cluster, &other)?;
    let why = String::from_utf8_lossy(&refused.stderr);
    ensure!(
        !refused.status.success() && why.contains("Address already in use"),
        "{refused:?}"
    );
    drop(somebody);
    eventually(DEADLINE, "no trouble", async || {
        let node = node()?;
        let in_force = node["tableRevision"].as_u64() > Some(0);
        Ok((in_force && node["trouble"].is_null()).then_some(()))
    })
    .await?;
    cluster.finish().await
}
