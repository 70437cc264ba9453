//! Runs periodic health checks against one target.
//!
//! Each probe uses a new, short-lived connection, to verify that the target still accepts connections. It usually needs
//! one read, which keeps a thousand targets cheap. Over HTTP/1.1 it reads only the status line, because a health
//! endpoint may be a shell script that prints nothing else, which hyper rejects. `http2` uses hyper.

mod http2;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout, timeout_at};
use tracing::debug;

use self::http2::Duplex;
use crate::counts::Counts;
use crate::health::{HealthCheck, Outcome, ProbeKind};
use crate::protocol::{Protocol, Transport};
use crate::proxy_protocol::ProxyProtocol;
use crate::target::Target;
use crate::tls::Connector;

pub(crate) const USER_AGENT: &str = "roadstead-health-check";
/// For a whole group, so the load does not grow with the number of targets.
const WATCH_INTERVAL: Duration = Duration::from_millis(250);

/// Probes `target` immediately, then periodically until cancelled.
pub(crate) async fn keep_probing(target: &Target, check: &HealthCheck) {
    let connector = connector(check);
    let mut address = target.address();
    address.set_port(check.port.unwrap_or(address.port()));
    loop {
        let begun = Instant::now();
        let outcome = probe(address, target.proxy_protocol(), check, connector.as_ref()).await;
        let now = Instant::now();
        let pause = target.observe(outcome, now - begun, now, check);
        sleep(pause).await;
    }
}

/// Checks the healthy targets of a group in turn, and only counts the results. They show whether a site without visitors still works.
pub(crate) async fn watch(targets: Vec<Arc<Target>>, check: HealthCheck, counts: Arc<Counts>) {
    let connector = connector(&check);
    for target in targets.iter().cycle() {
        sleep(WATCH_INTERVAL).await;
        if target.is_draining() || !target.is_healthy() {
            continue;
        }

        let outcome = probe(
            target.address(),
            target.proxy_protocol(),
            &check,
            connector.as_ref(),
        )
        .await;
        // Any other outcome concerns the target itself, or a check that uses another port.
        if let Outcome::Success(code) | Outcome::Mismatch(code) = outcome {
            // A probe reads no headers, so any 503 may be a maintenance page.
            counts.trial.count_probe(code >= 500 && code != 503);
        }
    }
}

pub(crate) fn connector(check: &HealthCheck) -> Option<Connector> {
    (check.transport == Transport::Tls).then(|| Connector::new(protocol(check)))
}

fn protocol(check: &HealthCheck) -> Protocol {
    match check.question {
        ProbeKind::Connection | ProbeKind::Http1 => Protocol::Http1,
        ProbeKind::Http2 | ProbeKind::Grpc => Protocol::Http2,
    }
}

pub(crate) async fn probe(
    address: SocketAddr,
    proxy_protocol: Option<ProxyProtocol>,
    check: &HealthCheck,
    connector: Option<&Connector>,
) -> Outcome {
    let deadline = Instant::now() + check.timeout;
    let connected = timeout(check.connect_timeout(), TcpStream::connect(address)).await;
    let stream = match connected {
        Ok(Ok(stream)) => stream,
        Err(_elapsed) if !check.suspect => return Outcome::Timeout,
        Ok(Err(_)) | Err(_) => return Outcome::Unreachable,
    };
    let answer = async {
        let stream = introduced(stream, proxy_protocol, check).await?;
        ask(stream, address, check, connector).await
    };
    match timeout_at(deadline.into(), answer).await {
        Err(_elapsed) => Outcome::Timeout,
        Ok(Err(error)) => {
            debug!(target = %address, error = &error as &dyn std::error::Error, "no answer to a probe");
            Outcome::Failed
        }
        Ok(Ok(Answer::Nothing)) => Outcome::Failed,
        Ok(Ok(Answer::NoHandshake)) => Outcome::NoHandshake,
        Ok(Ok(Answer::Connection)) => Outcome::Connected,
        Ok(Ok(Answer::Code(code))) => {
            let mut ranges = check.success_codes.iter();
            if ranges.any(|range| range.contains(&code)) {
                Outcome::Success(code)
            } else {
                Outcome::Mismatch(code)
            }
        }
    }
}

/// Sends the PROXY protocol header if the target requires one and the probe sends a request.
async fn introduced(
    mut stream: TcpStream,
    proxy_protocol: Option<ProxyProtocol>,
    check: &HealthCheck,
) -> io::Result<TcpStream> {
    if let Some(protocol) = proxy_protocol
        && !matches!(check.question, ProbeKind::Connection)
    {
        let header = protocol.header(stream.local_addr()?, stream.peer_addr()?);
        stream.write_all(&header).await?;
    }
    Ok(stream)
}

/// The answer of a target.
enum Answer {
    Connection,
    Code(u16),
    NoHandshake,
    /// The target closed the connection or sent an invalid response.
    Nothing,
}

async fn ask(
    stream: TcpStream,
    address: SocketAddr,
    check: &HealthCheck,
    connector: Option<&Connector>,
) -> io::Result<Answer> {
    let Some(connector) = connector else {
        return ask_over(stream, "http", address, check).await;
    };
    match connector.shake_hands(stream, address).await {
        Ok(stream) => ask_over(stream, "https", address, check).await,
        Err(error) => {
            debug!(target = %address, error = &error as &dyn std::error::Error, "no handshake for a probe");
            Ok(Answer::NoHandshake)
        }
    }
}

async fn ask_over(
    stream: impl Duplex,
    scheme: &str,
    address: SocketAddr,
    check: &HealthCheck,
) -> io::Result<Answer> {
    let path = &check.path;
    let host = check.host.clone().unwrap_or_else(|| address.to_string());
    let code = match check.question {
        ProbeKind::Connection => return Ok(Answer::Connection),
        ProbeKind::Http1 => http1(stream, &host, path).await?,
        ProbeKind::Http2 => http2::get(stream, &format!("{scheme}://{host}{path}")).await?,
        ProbeKind::Grpc => http2::call(stream, &format!("{scheme}://{host}{path}")).await?,
    };
    Ok(code.map_or(Answer::Nothing, Answer::Code))
}

async fn http1<S>(mut stream: S, host: &str, path: &str) -> io::Result<Option<u16>>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let request = format!(
        "GET {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: {USER_AGENT}\r\n\
         Accept: */*\r\nConnection: close\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await?;
    stream.flush().await?;
    let mut head = [0; 1024];
    let mut length = 0;
    while length < head.len() && !head[..length].contains(&b'\n') {
        match stream.read(&mut head[length..]).await? {
            0 => break,
            read => length += read,
        }
    }
    // The response has already been read, so ignore shutdown errors.
    drop(stream.shutdown().await);
    Ok(status_code(&head[..length]))
}

/// Returns the code of a status line (RFC 9112 4), or `None` if this is not one.
fn status_code(line: &[u8]) -> Option<u16> {
    let rest = line.strip_prefix(b"HTTP/1.")?;
    let [b'0'..=b'9', b' ', code @ ..] = rest else {
        return None;
    };
    let digits = code.get(..3)?;
    if code.get(3).is_none_or(u8::is_ascii_digit) {
        return None;
    }
    str::from_utf8(digits).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_status_line_has_a_code() {
        assert_eq!(status_code(b"HTTP/1.1 200 OK\r\n"), Some(200));
        assert_eq!(status_code(b"HTTP/1.0 404\r\n"), Some(404));
        for line in [
            "SSH-2.0-OpenSSH\r\n",
            "HTTP/2 200 OK",
            "HTTP/1.1 2000 OK",
            "HTTP/1.1 20",
            "",
        ] {
            assert_eq!(status_code(line.as_bytes()), None, "{line}");
        }
    }
}
