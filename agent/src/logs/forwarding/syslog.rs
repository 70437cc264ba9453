//! RFC 5424 messages over TCP or TLS. Each is preceded by its length, so no text can start another message.

use std::io;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, UNIX_EPOCH};

use reqwest::Url;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::{Source, stream};
use crate::logs::line::{Line, Stream};

static TLS: LazyLock<TlsConnector> =
    LazyLock::new(|| Arc::new(roadstead_client::http::host_tls()).into());

pub(super) async fn send(url: &str, source: &Source, lines: &[Line]) -> io::Result<()> {
    let url = Url::parse(url).map_err(io::Error::other)?;
    let (host, uses_tls) = (
        url.host_str().unwrap_or_default().trim_matches(['[', ']']),
        url.scheme() == "syslog+tls",
    );
    let batch = String::from_iter(lines.iter().map(|line| encode(source, line)));
    let connection = TcpStream::connect((
        host,
        url.port().unwrap_or(if uses_tls { 6514 } else { 514 }),
    ))
    .await?;
    if !uses_tls {
        return stream::send(connection, batch.as_bytes()).await;
    }
    let name = host.to_owned().try_into().map_err(io::Error::other)?;
    stream::send(TLS.connect(name, connection).await?, batch.as_bytes()).await
}

fn encode(source: &Source, line: &Line) -> String {
    // As in Docker: the facility daemon, with the severity info or error.
    let priority = match line.stream {
        Stream::Stdout => 30,
        Stream::Stderr => 27,
    };
    let time = humantime::format_rfc3339_millis(
        UNIX_EPOCH + Duration::from_millis(line.timestamp.unsigned_abs()),
    );
    let [host, service] = [&source.host, &source.service]
        .map(|name| name.replace(|character: char| !character.is_ascii_graphic(), "_"));
    let message = format!(
        "<{priority}>1 {time} {host:-<1.255} {service:-<1.48} {} {:.32} - {}",
        source.task, source.container, line.text
    );
    format!("{} {message}", message.len())
}
