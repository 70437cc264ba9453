//! Open streams continue in the predecessor until the handover timeout.

use std::fs;
use std::path::Path;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use roadstead_tests::leftovers::{processes, runs};
use roadstead_tests::{eventually, http};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::alone::{Alone, DEADLINE, TAKEN_OVER};
use super::conversations::LongLivedStreams;

/// The message that a worker logs when it closes connections with requests in flight.
const CUT: &str = "closing connections that still have requests in flight";
/// How long a predecessor may take to exit with a `stop_timeout` of one second.
const STOPPED: Duration = Duration::from_secs(11);

/// Sends one request and returns the open connection.
async fn connect_and_send_one_request(alone: &Alone) -> anyhow::Result<TcpStream> {
    let mut stream = TcpStream::connect(alone.url.authority()).await?;
    stream
        .write_all(b"GET / HTTP/1.1\r\nHost: lb\r\n\r\n")
        .await?;
    let mut answer = Vec::new();
    while !answer.ends_with(b"hello") {
        assert!(stream.read_buf(&mut answer).await? > 0);
    }
    Ok(stream)
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn long_lived_streams_outlast_stop_timeout_and_close_cleanly() -> anyhow::Result<()> {
    let settings = "stop_timeout = \"1s\"\nhandover_timeout = \"60s\"";
    let (mut alone, mut lasting) = LongLivedStreams::start("rs-handover-lasts", settings).await?;
    let mut unused = connect_and_send_one_request(&alone).await?;
    let old = alone.balancer.pid()?;
    alone.balancer.begin_handover()?;
    alone.wait_for_log(TAKEN_OVER, 1).await?;
    lasting.go_on().await?;
    assert_eq!(http::get(&alone.url, DEADLINE).await?.text(), "hello");
    // The predecessor closes idle connections after five seconds, which is after `stop_timeout` has elapsed.
    assert_eq!(timeout(DEADLINE, unused.read(&mut [0])).await??, 0);
    lasting.go_on().await?;
    assert!(runs(old));
    lasting.end().await?;
    alone.balancer.end_handover().await?;
    assert!(!fs::read_to_string(alone.balancer.log())?.contains(CUT));
    alone.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn long_lived_streams_are_closed_at_handover_timeout() -> anyhow::Result<()> {
    let settings = "handover_timeout = \"1s\"";
    let (mut alone, lasting) = LongLivedStreams::start("rs-handover-cut", settings).await?;
    alone.balancer.begin_handover()?;
    lasting.are_cut().await?;
    alone.balancer.end_handover().await?;
    alone.wait_for_log(CUT, 1).await?;
    assert_eq!(http::get(&alone.url, DEADLINE).await?.text(), "hello");
    alone.finish().await
}

/// Hands over with streams open, then sends SIGTERM to the successor, and also to the predecessor if `both`. Both
/// processes must exit promptly.
async fn stops(name: &str, both: bool) -> anyhow::Result<()> {
    let settings = "stop_timeout = \"1s\"\nhandover_timeout = \"60s\"";
    let (mut alone, lasting) = LongLivedStreams::start(name, settings).await?;
    alone.balancer.begin_handover()?;
    alone.wait_for_log(TAKEN_OVER, 1).await?;
    let successor = alone.successor()?;
    kill(successor, Signal::SIGTERM)?;
    if both {
        alone.balancer.signal(Signal::SIGTERM)?;
    }
    assert!(alone.balancer.ended(STOPPED).await?.success());
    lasting.are_cut().await?;
    let line = alone.line();
    eventually(DEADLINE, "the end of both", async || {
        Ok(processes(&line)?.is_empty().then_some(()))
    })
    .await?;
    Ok(fs::remove_dir_all(&alone.directory)?)
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn stopping_both_processes_takes_at_most_stop_timeout() -> anyhow::Result<()> {
    stops("rs-handover-both", true).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_predecessor_does_not_outlast_a_successor_that_is_stopped() -> anyhow::Result<()> {
    stops("rs-handover-alone", false).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_log_that_is_moved_away_is_opened_anew_by_both() -> anyhow::Result<()> {
    let settings = |log: &Path| format!("access_log = \"{}\"", log.display());
    let folder = tempfile::tempdir()?;
    let [log, away] = ["access.log", "access.log.1"].map(|name| folder.path().join(name));
    let web = "health_check = false";
    let mut alone = Alone::start_with("rs-handover-log", &settings(&log), web).await?;
    let slow = alone.url.path("/slow");
    let slow = tokio::spawn(async move { http::get(&slow, DEADLINE).await });
    alone.arrivals.wait_for(|arrived| *arrived == 1).await?;
    alone.balancer.begin_handover()?;
    alone.wait_for_log(TAKEN_OVER, 1).await?;
    fs::rename(&log, &away)?;
    // systemd signals all processes in a unit.
    kill(alone.successor()?, Signal::SIGHUP)?;
    alone.balancer.signal(Signal::SIGHUP)?;
    alone.wait_for_log("the access log is open", 2).await?;
    alone.release.send_replace(true);
    assert_eq!(slow.await??.text(), "hello");
    alone.balancer.end_handover().await?;
    http::get(&alone.url.path("/next"), DEADLINE).await?;
    for path in ["/slow", "/next"] {
        eventually(DEADLINE, path, async || {
            Ok(fs::read_to_string(&log)?.contains(path).then_some(()))
        })
        .await?;
        assert!(!fs::read_to_string(&away)?.contains(path), "{path}");
    }
    alone.finish().await
}
