//! A line of a container's log, as agents keep it and send it to the servers: `MILLISECONDS STREAM TEXT`.
//!
//! STREAM is `stdout`, `stderr`, or `dropped` for a notice of lost lines. A line that starts with `#` is a file's header.

/// Where a container wrote to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stream {
    Stdout,
    Stderr,
}

impl Stream {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Stdout => "stdout",
            Self::Stderr => "stderr",
        }
    }
}

/// So many bytes of one log may be on their way from its agent to a server. All logs that an agent sends at once fit into the
/// window of its connection, so that none of them, and no heartbeat, waits for a reader of another one.
pub const WINDOW: u32 = 32 << 10;
/// When a server has taken so much, it says so.
pub const TAKEN_AT_ONCE: u32 = WINDOW / 2;

/// Returns how many bytes of the window a line takes while it is on its way. Agents and servers count alike; never more than
/// what is free at least while the server has not said what it has taken.
#[must_use]
pub fn size_on_the_way(text: &str) -> u32 {
    const BESIDE_THE_TEXT: usize = 64;
    let size = u32::try_from(text.len() + BESIDE_THE_TEXT);
    size.unwrap_or(TAKEN_AT_ONCE).min(TAKEN_AT_ONCE)
}

/// One line of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// Milliseconds since the epoch.
    pub timestamp: i64,
    pub stream: Stream,
    pub text: String,
}

impl Line {
    /// Reads a line as it was written; `None` for what is damaged.
    #[must_use]
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let text = String::from_utf8_lossy(bytes);
        let mut parts = text.trim_end_matches('\n').splitn(3, ' ');
        let timestamp = parts.next()?.parse().ok()?;
        let stream = match parts.next()? {
            "stdout" => Stream::Stdout,
            "stderr" | "dropped" => Stream::Stderr,
            _ => return None,
        };
        Some(Self {
            timestamp,
            stream,
            text: parts.next()?.to_owned(),
        })
    }
}
