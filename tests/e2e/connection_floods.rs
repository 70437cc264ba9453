//! A flood of idle connections uses bounded memory and does not affect other clients.

use std::fs;
use std::time::Duration;

use anyhow::{Context, ensure};
use roadstead_tests::http::{self, Url};
use roadstead_tests::web::free_port;
use roadstead_tests::{Process, eventually, front};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

const DEADLINE: Duration = Duration::from_secs(30);
/// Long enough to conclude that no response is coming.
const NO_RESPONSE_WAIT: Duration = Duration::from_millis(500);
/// Large enough to reveal a per-connection buffer, and small enough to open before the first handshake times out.
const FLOOD: usize = 500;
/// The HTTP/2 connection preface with an empty SETTINGS frame (RFC 9113 3.4).
const HTTP2: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
/// The first bytes of a 512-byte TLS record containing a ClientHello (RFC 8446 5.1).
const HALF_A_HANDSHAKE: &[u8] = b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03";

/// A load balancer with fixed responses on one plaintext port and one TLS port.
struct FixedResponseLb {
    _folder: tempfile::TempDir,
    front: Process,
    plain: u16,
    tls: u16,
    metrics: Url,
}

impl FixedResponseLb {
    async fn start(flags: &[&str]) -> anyhow::Result<Self> {
        let folder = tempfile::tempdir()?;
        let (plain, tls, metrics) = (free_port()?, free_port()?, free_port()?);
        let listeners = [
            format!("port = {plain}"),
            format!("port = {tls}\ncertificates = [\"own\"]"),
        ];
        let rule = "[[listener.rule]]\nfixed_response = { status = 200, body = \"hello\" }";
        let listeners = listeners.map(|listener| format!("[[listener]]\n{listener}\n{rule}\n"));
        let table = front::own_certificate(folder.path())? + &listeners.concat();
        let metrics_at = format!("127.0.0.1:{metrics}");
        let flags = [flags, &["--metrics", &metrics_at]].concat();
        let front = front::start(folder.path(), plain, &table, &flags).await?;
        Ok(Self {
            _folder: folder,
            front,
            plain,
            tls,
            metrics: Url::local(metrics, "/metrics"),
        })
    }

    /// Opens `FLOOD` connections that each send `beginning` and then stall.
    async fn flood(&self, port: u16, beginning: &[u8]) -> anyhow::Result<Vec<TcpStream>> {
        let mut flood = Vec::with_capacity(FLOOD);
        for _ in 0..FLOOD {
            let mut stream = TcpStream::connect(("127.0.0.1", port)).await?;
            stream.write_all(beginning).await?;
            flood.push(stream);
        }
        Ok(flood)
    }

    /// Waits until the load balancer has exactly `count` connections.
    async fn has(&self, count: usize) -> anyhow::Result<()> {
        eventually(DEADLINE, &format!("{count} connections"), async || {
            let open = front::connections(&self.metrics).await?;
            ensure!(open == count, "there are {open}");
            Ok(Some(()))
        })
        .await
    }

    /// Returns the load balancer's proportional set size (PSS) in bytes. See proc(5).
    fn memory(&mut self) -> anyhow::Result<usize> {
        let file = format!("/proc/{}/smaps_rollup", self.front.pid()?);
        let text = fs::read_to_string(&file)?;
        let pss = text.lines().find_map(|line| line.strip_prefix("Pss:"));
        let kibibytes = pss.and_then(|rest| rest.trim().strip_suffix("kB"));
        let kibibytes: usize = kibibytes.context(file)?.trim().parse()?;
        Ok(kibibytes * 1024)
    }

    async fn answers_others(&self) -> anyhow::Result<()> {
        let answer = http::get(&Url::local(self.plain, "/"), DEADLINE).await?;
        ensure!(answer.text() == "hello", "{answer:?}");
        Ok(())
    }
}

/// The measured costs were 1.8, 12, 16, 5 and 18 KiB. The bounds are at least twice that, and are meant to catch a leak
/// or an extra buffer.
#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn each_connection_of_a_flood_costs_little_memory() -> anyhow::Result<()> {
    for (kind, is_tls, beginning, most_kibibytes) in [
        ("silent", false, b"".as_slice(), 8),
        ("silent where TLS is spoken", true, b"", 32),
        ("with half a handshake", true, HALF_A_HANDSHAKE, 32),
        ("with half a head", false, b"GET / HTTP/1.1\r\nHost:", 32),
        ("of HTTP/2 without a request", false, HTTP2, 64),
    ] {
        let mut answering = FixedResponseLb::start(&[]).await?;
        answering.answers_others().await?;
        let before = answering.memory()?;
        let port = if is_tls {
            answering.tls
        } else {
            answering.plain
        };
        let flood = answering.flood(port, beginning).await?;
        answering.has(FLOOD).await?;
        answering.answers_others().await?;
        let each = answering.memory()?.saturating_sub(before) / FLOOD;
        ensure!(
            each <= most_kibibytes * 1024,
            "a connection {kind} costs {each} bytes"
        );
        drop(flood);
        answering.has(0).await?;
    }
    Ok(())
}

/// Connections over the limit wait in the kernel's backlog until others close.
#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn no_more_connections_are_open_than_there_may_be() -> anyhow::Result<()> {
    const MAX_CONNECTIONS: usize = 100;
    let answering =
        FixedResponseLb::start(&["--max-connections", &MAX_CONNECTIONS.to_string()]).await?;
    let mut flood = answering.flood(answering.plain, b"").await?;
    answering.has(MAX_CONNECTIONS).await?;
    let request = b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n";
    let mut last = flood.pop().context("there was a flood")?;
    last.write_all(request).await?;
    let mut answer = [0; 12];
    let too_early = timeout(NO_RESPONSE_WAIT, last.read_exact(&mut answer)).await;
    ensure!(too_early.is_err(), "it has its turn already: {answer:?}");
    answering.has(MAX_CONNECTIONS).await?;
    drop(flood);
    timeout(DEADLINE, last.read_exact(&mut answer)).await??;
    ensure!(&answer == b"HTTP/1.1 200", "{answer:?}");
    Ok(())
}
