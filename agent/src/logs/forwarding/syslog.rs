//! RFC 5424 messages over TCP or TLS. Each is preceded by its length, so no text can start another message.

use std::io;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, UNIX_EPOCH};

use reqwest::Url;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use super::{Source, stream};
use crate::logs::{Line, Stream};

/// By default, rsyslog cuts a message after 8,096 bytes, and reads the rest as a message of its own.
const MAX_MESSAGE_BYTES: usize = 8000;

static TLS: LazyLock<TlsConnector> =
    LazyLock::new(|| Arc::new(roadstead_client::http::host_tls()).into());

pub(super) async fn send(url: &str, source: &Source, lines: &[Line]) -> io::Result<()> {
    let url = Url::parse(url).map_err(io::Error::other)?;
    let (host, uses_tls) = (
        url.host_str().unwrap_or_default().trim_matches(['[', ']']),
        url.scheme() == "syslog+tls",
    );
    let splits = url.query() != Some("split=false");
    let encode = |line: &Line| frames(&header(source, line), &line.text, splits);
    let batch = String::from_iter(lines.iter().flat_map(encode));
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

fn header(source: &Source, line: &Line) -> String {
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
    format!(
        "<{priority}>1 {time} {host:-<1.255} {service:-<1.48} {} {:.32} - ",
        source.task, source.container
    )
}

fn frames(header: &str, text: &str, splits: bool) -> Vec<String> {
    let frame = |part: &str| format!("{} {header}{part}", header.len() + part.len());
    let (mut frames, mut start, mut size) = (Vec::new(), 0, header.len());
    for (index, character) in text.char_indices() {
        // rsyslog's limit also applies after it has escaped control characters, such as a tab to `#011`.
        let bytes = character.len_utf8() + 3 * usize::from(character.is_ascii_control());
        if splits && size + bytes > MAX_MESSAGE_BYTES {
            frames.push(frame(&text[start..index]));
            (start, size) = (index, header.len());
        }
        size += bytes;
    }
    frames.push(frame(&text[start..]));
    frames
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_part_of_a_long_line_has_the_header_and_fits_into_rsyslog() {
        for (unit, count, parts) in [
            ("", 0, 1),
            ("x", 7995, 1),
            ("x", 7996, 2),
            ("é", 8192, 3),
            ("\t", 2000, 2),
        ] {
            let (text, mut joined) = (unit.repeat(count), String::new());
            assert_eq!(frames("head ", &text, false).len(), 1);
            let split = frames("head ", &text, true);
            for frame in &split {
                let (length, message) = frame.split_once(' ').unwrap();
                assert_eq!(length, message.len().to_string());
                assert!(message.replace('\t', "#011").len() <= MAX_MESSAGE_BYTES);
                joined.push_str(message.strip_prefix("head ").unwrap());
            }
            assert_eq!((split.len(), joined), (parts, text));
        }
    }
}
