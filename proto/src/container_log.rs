//! The format in which agents store container log lines and send them to the servers: `MILLISECONDS STREAM TEXT`.
//!
//! STREAM is `stdout`, `stderr`, or `dropped` for a notice of lost lines. A line that starts with `#` is a file's
//! header.

/// A container's output stream.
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

/// The maximum number of unacknowledged bytes per log between an agent and a server.
///
/// All logs that an agent sends concurrently fit in its connection's window, so a slow reader of one log cannot block
/// other logs or heartbeats.
pub const WINDOW: u32 = 32 << 10;
/// A server sends an acknowledgement after consuming this many bytes.
pub const ACK_THRESHOLD: u32 = WINDOW / 2;

/// Returns how many bytes of the window an in-flight line uses. Agents and servers use the same calculation.
///
/// The size is capped so that a line always fits in the space that remains before the server's next acknowledgement is
/// due.
#[must_use]
pub fn in_flight_size(text: &str) -> u32 {
    const PER_LINE_OVERHEAD: usize = 64;
    let size = u32::try_from(text.len() + PER_LINE_OVERHEAD);
    size.unwrap_or(ACK_THRESHOLD).min(ACK_THRESHOLD)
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
    /// Parses a stored line. Returns `None` if it is malformed.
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
