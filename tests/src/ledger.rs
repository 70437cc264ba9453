//! A tiny database for the fault test. It appends numbered entries to a file, and reports each synced entry to a socket outside the
//! cluster. No partition or loss of power affects that socket, so the test sees every writer.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::{Instant, sleep};

/// The socket's name in the directory that is mounted at `/witness`.
pub const SOCKET: &str = "socket";
const INTERVAL: Duration = Duration::from_millis(200);
/// A database also writes while it shuts down.
const SHUTDOWN: Duration = Duration::from_millis(2500);
const ENTRY_BYTES: usize = 8;

/// One process.
pub type WriterId = u32;

#[derive(Debug, Serialize, Deserialize)]
pub struct Report {
    pub ledger: String,
    pub writer: WriterId,
    pub event: Event,
}

/// Times are from [`monotonic`].
#[derive(Debug, Serialize, Deserialize)]
pub enum Event {
    Opened {
        at: Duration,
        contents: BTreeMap<WriterId, Entries>,
    },
    Synced {
        number: u32,
        began: Duration,
        ended: Duration,
    },
}

/// One writer's entries in a file. They are numbered from 1, so the fields differ only if the file is damaged.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entries {
    pub count: u32,
    pub last: u32,
}

/// Reads the clock that all hosts and containers of a test share.
#[must_use]
pub fn monotonic() -> Duration {
    clock_gettime(ClockId::Monotonic)
        .try_into()
        .unwrap_or_default()
}

/// Writes to `/data/NAME` until shortly after SIGTERM, and logs each entry.
///
/// # Errors
/// Fails if the file cannot be written.
pub async fn run(name: &str) -> anyhow::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let (socket, writer) = (UnixDatagram::unbound()?, rand::random::<WriterId>());
    let report = |event| {
        let report = Report {
            ledger: name.to_owned(),
            writer,
            event,
        };
        socket.send_to(
            &serde_json::to_vec(&report)?,
            Path::new("/witness").join(SOCKET),
        )?;
        anyhow::Ok(())
    };
    let mut file = File::options()
        .read(true)
        .append(true)
        .create(true)
        .open(Path::new("/data").join(name))?;
    File::open("/data")?.sync_all()?;
    let (at, mut bytes) = (monotonic(), Vec::new());
    file.read_to_end(&mut bytes)?;
    report(Event::Opened {
        at,
        contents: contents(&bytes),
    })?;
    let mut stop_at = None;
    for number in 1_u32.. {
        let began = monotonic();
        file.write_all(&[writer.to_le_bytes(), number.to_le_bytes()].concat())?;
        file.sync_data()?;
        report(Event::Synced {
            number,
            began,
            ended: monotonic(),
        })?;
        println!("entry {writer} {number}");
        tokio::select! {
            () = sleep(INTERVAL) => {}
            _ = terminate.recv() => stop_at = stop_at.or(Some(Instant::now() + SHUTDOWN)),
        }
        if stop_at.is_some_and(|at| at <= Instant::now()) {
            break;
        }
    }
    Ok(())
}

fn contents(bytes: &[u8]) -> BTreeMap<WriterId, Entries> {
    let mut contents = BTreeMap::<WriterId, Entries>::new();
    // A crash can leave zeros where an entry was not synced.
    for [a, b, c, d, number @ ..] in bytes
        .as_chunks::<ENTRY_BYTES>()
        .0
        .iter()
        .filter(|entry| **entry != [0; ENTRY_BYTES])
    {
        let entries = contents
            .entry(u32::from_le_bytes([*a, *b, *c, *d]))
            .or_default();
        entries.count += 1;
        entries.last = entries.last.max(u32::from_le_bytes(*number));
    }
    contents
}
