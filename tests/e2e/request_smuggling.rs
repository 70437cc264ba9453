//! Request smuggling: third-party servers must parse each forwarded request the same way as the load balancer.

mod attempt;
mod corpus;
mod http2;
mod origins;

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use roadstead_tests::web::free_port;
use roadstead_tests::{eventually, front};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use attempt::Outcome;
use corpus::CORPUS;
use origins::NAMES;

const DEADLINE: Duration = Duration::from_secs(30);

/// Sends bytes, and reads the response until `enough` returns true or the connection closes.
async fn send(
    port: u16,
    bytes: &[u8],
    and_no_more: bool,
    enough: impl Fn(&str) -> bool,
) -> anyhow::Result<String> {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await?;
    // The peer may reject the request and close without reading all of it.
    drop(stream.write_all(bytes).await);
    if and_no_more {
        drop(stream.shutdown().await);
    }
    let mut answer = Vec::new();
    loop {
        let text = String::from_utf8_lossy(&answer).into_owned();
        if enough(&text) {
            return Ok(text);
        }
        let read = timeout(DEADLINE, stream.read_buf(&mut answer)).await;
        match read.context("the connection does not end")? {
            Ok(0) | Err(_) => return Ok(text),
            Ok(_) => {}
        }
    }
}

/// Sends an ordinary request and checks that the response belongs to it.
async fn ask(port: u16, path: &str) -> anyhow::Result<()> {
    let request = format!("GET {path} HTTP/1.1\r\nHost: shop.example\r\n\r\n");
    let answer = send(port, request.as_bytes(), false, is_whole).await?;
    let head = answer.to_ascii_lowercase();
    ensure!(answer.starts_with("HTTP/1.1 200 "), "{path}: {answer}");
    let line = head.lines().find(|line| line.starts_with("x-path:"));
    ensure!(
        line.is_some_and(|line| line.split_whitespace().any(|word| word == path)),
        "{path} has the answer of another request: {answer}"
    );
    Ok(())
}

/// Sends enough requests to use every pooled connection that an attempt may have left behind.
async fn ask_as_others(port: u16, path: &str, attempt: &str) -> anyhow::Result<()> {
    for other in 0..3 {
        let response = ask(port, &format!("{path}/{other}")).await;
        response.with_context(|| format!("after {attempt}"))?;
    }
    Ok(())
}

/// Each of the servers answers `ok`.
fn is_whole(answer: &str) -> bool {
    answer.ends_with("\r\n\r\nok")
}

/// Returns the forwarded requests according to the load balancer's access log.
fn passed_on(log: &Path) -> anyhow::Result<Vec<String>> {
    let text = fs::read_to_string(log)?;
    let mut passed_on = Vec::new();
    for line in text.lines() {
        let line: serde_json::Value = serde_json::from_str(line)?;
        if !line["target"].is_null() {
            let (method, path) = (&line["method"], line["path"].as_str().unwrap_or_default());
            // Strip the scheme and host from an absolute-form target.
            let path = path.strip_prefix("http://a.example").unwrap_or(path);
            passed_on.push(format!("{} {path}", method.as_str().unwrap_or_default()));
        }
    }
    Ok(passed_on)
}

/// Sorts the requests and drops the aborted ones, which only some servers log.
fn whole(mut requests: Vec<String>) -> Vec<String> {
    requests.retain(|request| !request.ends_with("/broken"));
    requests.sort();
    requests
}

async fn nothing_hides_from(name: &'static str) -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let origin = origins::start(name, folder.path(), free_port()?).await?;
    let (port, log) = (free_port()?, folder.path().join("access.log"));
    let flags = ["--workers", "1", "--access-log", &log.display().to_string()];
    let table = front::table(port, origin.port);
    let mut front = front::start(folder.path(), port, &table, &flags).await?;
    for (number, attempt) in CORPUS.iter().enumerate() {
        let accepted = attempt.outcome == Outcome::Accepted;
        let cut_short = attempt.outcome == Outcome::CutShort;
        let enough = |answer: &str| accepted && is_whole(answer);
        let answer = send(port, &attempt.bytes(), cut_short, enough).await;
        let answer = answer.with_context(|| attempt.name)?;
        let answers = answer.matches("HTTP/1.1 ").count();
        let named = attempt.name;
        match attempt.outcome {
            Outcome::Accepted => {
                let first = answer.trim_start_matches("HTTP/1.1 100 Continue\r\n\r\n");
                ensure!(first.starts_with("HTTP/1.1 200 "), "{named}: {answer}");
            }
            // The client has disconnected, so no response is required. Some origins respond before reading the whole
            // request.
            Outcome::CutShort => ensure!(answers <= 1, "{named}: {answer}"),
            Outcome::Refused | Outcome::BrokenOff => {
                let refused = ["400", "501"].map(|code| format!("HTTP/1.1 {code} "));
                let refused = refused.iter().any(|code| answer.starts_with(code));
                ensure!(answers <= 1, "{named} has several answers: {answer}");
                ensure!(refused, "{named}: {answer}");
            }
        }
        ask_as_others(port, &format!("/other/{number}"), named).await?;
    }
    for (number, attempt) in http2::CORPUS.iter().enumerate() {
        attempt.send(port).await?;
        ask_as_others(port, &format!("/other/2/{number}"), attempt.name).await?;
    }
    front.terminate().await?;
    let expected = whole(passed_on(&log)?);
    ensure!(
        !expected.iter().any(|request| request.contains("smuggled")),
        "{expected:?}"
    );
    let outcomes = CORPUS.iter().map(|attempt| attempt.outcome);
    let outcomes = outcomes.chain(http2::CORPUS.iter().map(|attempt| attempt.outcome));
    let accepted = outcomes.filter(|outcome| *outcome == Outcome::Accepted);
    let attempts = expected
        .iter()
        .filter(|request| request.ends_with("/attempt"));
    ensure!(
        attempts.clone().count() == accepted.count(),
        "what is refused was passed on: {:?}",
        attempts.collect::<Vec<_>>()
    );
    let but = |all: &[String], others: &[String]| -> Vec<String> {
        let unknown = all.iter().filter(|request| !others.contains(request));
        unknown.cloned().collect()
    };
    // Some origins write their log with a delay.
    let whole_log = format!("{name} logs what it was asked");
    eventually(DEADLINE, &whole_log, async || {
        let known = whole(origin.requests()?);
        ensure!(
            known == expected,
            "{name} was asked for {} requests, {} were passed on; only it knows of {:?}, and not of {:?}",
            known.len(),
            expected.len(),
            but(&known, &expected),
            but(&expected, &known)
        );
        Ok(Some(()))
    })
    .await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn no_request_is_smuggled_to_nginx() -> anyhow::Result<()> {
    nothing_hides_from(NAMES[0]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn no_request_is_smuggled_to_apache() -> anyhow::Result<()> {
    nothing_hides_from(NAMES[1]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn no_request_is_smuggled_to_gunicorn() -> anyhow::Result<()> {
    nothing_hides_from(NAMES[2]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn no_request_is_smuggled_to_node() -> anyhow::Result<()> {
    nothing_hides_from(NAMES[3]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn no_request_is_smuggled_to_haproxy() -> anyhow::Result<()> {
    nothing_hides_from(NAMES[4]).await
}
