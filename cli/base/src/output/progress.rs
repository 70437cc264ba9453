//! Terminal progress indicator for long transfers.

use std::borrow::BorrowMut;
use std::io::{self, IsTerminal as _, Read};
use std::time::{Duration, Instant};

use super::terminal::write_status;

const PAUSE: Duration = Duration::from_millis(250);
const MIB: u64 = 1 << 20;

/// A byte counter on standard error, cleared on drop.
#[derive(Debug)]
pub struct Progress {
    what: &'static str,
    bytes: u64,
    /// Time of the last redraw, or `None` if standard error is not a terminal.
    shown: Option<Instant>,
    visible: bool,
}

impl Progress {
    pub fn new(what: &'static str) -> Self {
        Self {
            what,
            bytes: 0,
            shown: io::stderr().is_terminal().then(Instant::now),
            visible: false,
        }
    }

    /// Wraps `source` to count the bytes read from it.
    pub fn count<R: Read>(&mut self, source: R) -> Counted<&mut Self, R> {
        Counted {
            progress: self,
            source,
        }
    }

    /// Like `count`, but the returned reader owns the indicator.
    pub fn into_count<R: Read>(self, source: R) -> Counted<Self, R> {
        Counted {
            progress: self,
            source,
        }
    }

    pub fn add(&mut self, bytes: usize) {
        self.bytes += bytes as u64;
        if self.shown.is_some_and(|shown| shown.elapsed() >= PAUSE) {
            self.shown = Some(Instant::now());
            self.visible = true;
            write_status(&format!("{} MiB {}", self.bytes / MIB, self.what));
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.visible {
            write_status("");
        }
    }
}

/// A reader whose bytes are counted.
#[derive(Debug)]
pub struct Counted<P, R> {
    progress: P,
    source: R,
}

impl<P: BorrowMut<Progress>, R: Read> Read for Counted<P, R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let read = self.source.read(to)?;
        self.progress.borrow_mut().add(read);
        Ok(read)
    }
}
