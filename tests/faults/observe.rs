//! Receives the ledgers' reports and the notifications, outside the cluster.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

use roadstead_tests::ledger::{Event, Report};
use serde_json::Value;

use crate::client::text;
use crate::history::{Notification, seconds};
use crate::testbed::Testbed;

pub(crate) fn ledgers(testbed: &Testbed, socket: &UnixDatagram) -> anyhow::Result<()> {
    socket.set_read_timeout(Some(Duration::from_millis(200)))?;
    let mut buffer = vec![0; 1 << 20];
    while !testbed.is_finished.is_set() {
        let Ok(length) = socket.recv(&mut buffer) else {
            continue;
        };
        let report: Report = serde_json::from_slice(&buffer[..length])?;
        let mut history = testbed.history();
        let writer = history.writers.entry(report.writer).or_default();
        match report.event {
            Event::Opened { at, contents } => {
                (writer.ledger, writer.opened_at, writer.contents) =
                    (report.ledger, testbed.time_of(at), contents);
            }
            Event::Synced {
                number,
                began,
                ended,
            } => {
                writer
                    .writes
                    .push(testbed.time_of(began)..testbed.time_of(ended));
                anyhow::ensure!(
                    u32::try_from(writer.writes.len()) == Ok(number),
                    "a report of writer {} is missing",
                    report.writer
                );
                history.count("volume: synced write", true);
            }
        }
    }
    Ok(())
}

pub(crate) fn notifications(testbed: &Testbed, listener: &TcpListener) -> anyhow::Result<()> {
    listener.set_nonblocking(true)?;
    std::thread::scope(|scope| {
        while testbed.is_finished.pace(Duration::from_millis(100)) {
            if let Ok((stream, _)) = listener.accept() {
                // The sender may die in the middle of a request.
                scope.spawn(move || receive(testbed, &stream).ok());
            }
        }
    });
    Ok(())
}

fn receive(testbed: &Testbed, mut stream: &TcpStream) -> anyhow::Result<()> {
    stream.set_read_timeout(Some(seconds(10)))?;
    let mut reader = BufReader::new(stream);
    let head: Vec<String> = reader
        .by_ref()
        .lines()
        .take_while(|line| !matches!(line.as_deref(), Ok("")))
        .collect::<io::Result<_>>()?;
    let header = |name: &str| {
        head.iter()
            .find_map(|line| line.strip_prefix(name))
            .unwrap_or_default()
            .trim()
    };
    let message: Value = serde_json::from_reader(reader.take(header("content-length:").parse()?))?;
    let field = |name: &str| text(&message[name]).to_owned();
    let notification = Notification {
        at: testbed.now(),
        id: header("webhook-id:").to_owned(),
        incident: field("incident"),
        status: field("status"),
        kind: field("kind"),
        text: format!(
            "[{}] {}: {}",
            field("status"),
            field("title"),
            field("cause")
        ),
        next_step: field("nextStep"),
    };
    testbed.history().notifications.push(notification);
    testbed
        .history()
        .count("on call: receive a notification", true);
    Ok(stream.write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")?)
}
