//! Captures the tail of a health check's output from a named pipe that the container's shim writes to.

use std::convert::Infallible;
use std::fs;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;

/// The number of output bytes retained. Matches Docker.
const MAX_OUTPUT_BYTES: usize = 4096;

/// The output of one health check.
#[derive(Debug)]
pub(super) struct Output {
    path: PathBuf,
    pipe: pipe::Receiver,
    printed: Vec<u8>,
}

impl Output {
    /// Creates a named pipe, and its directory if necessary.
    pub(super) fn open(directory: &Path, name: &str) -> io::Result<Self> {
        fs::create_dir_all(directory)?;
        let path = directory.join(name);
        mkfifo(&path, Mode::S_IRUSR | Mode::S_IWUSR)?;
        let pipe = pipe::OpenOptions::new().open_receiver(&path);
        let pipe = pipe.inspect_err(|_| drop(fs::remove_file(&path)))?;
        Ok(Self {
            path,
            pipe,
            printed: Vec::new(),
        })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Reads until EOF. Cancel-safe: output read so far is retained.
    pub(super) async fn read(&mut self) {
        let mut chunk = [0; MAX_OUTPUT_BYTES];
        // Treat a read error as EOF.
        while let Ok(read @ 1..) = self.pipe.read(&mut chunk).await {
            self.printed.extend_from_slice(&chunk[..read]);
            let older = self.printed.len().saturating_sub(MAX_OUTPUT_BYTES);
            self.printed.drain(..older);
        }
    }

    pub(super) async fn read_for_ever(&mut self) -> Infallible {
        self.read().await;
        std::future::pending().await
    }

    /// Returns the tail of the output.
    pub(super) fn text(&self) -> String {
        text(&self.printed)
    }
}

impl Drop for Output {
    fn drop(&mut self) {
        // Leftover pipes are deleted at the next agent start.
        let _ = fs::remove_file(&self.path);
    }
}

/// Removes the pipes left by a killed agent. Opens each one briefly first, because a shim that is blocked waiting for a
/// reader handles no other requests for its container.
pub(in super::super) fn forget(directory: &Path) {
    for pipe in fs::read_dir(directory).into_iter().flatten().flatten() {
        let mut options = fs::OpenOptions::new();
        let options = options.read(true).custom_flags(OFlag::O_NONBLOCK.bits());
        // Errors are harmless, because pipe names are never reused.
        let reader = options.open(pipe.path());
        let _ = fs::remove_file(pipe.path());
        // If it closed before the removal, a shim that opens the pipe in between would wait for ever.
        drop(reader);
    }
}

/// Sanitises output for display in a terminal. Replaces control characters to disable escape sequences, and turns
/// carriage returns from progress bars into newlines.
fn text(printed: &[u8]) -> String {
    let continues = |byte: &&u8| **byte & 0b1100_0000 == 0b1000_0000;
    // The tail may start in the middle of a UTF-8 character.
    let cut = printed.iter().take(3).take_while(continues).count();
    let text = String::from_utf8_lossy(&printed[cut..]).replace("\r\n", "\n");
    let safe = text.chars().map(|character| match character {
        '\n' | '\t' => character,
        '\r' => '\n',
        control if control.is_control() => char::REPLACEMENT_CHARACTER,
        other => other,
    });
    safe.collect::<String>().trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    #[tokio::test]
    async fn only_the_end_of_much_output_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        let mut output = Output::open(&directory.path().join("probes"), "one").unwrap();
        let mut writer = fs::OpenOptions::new()
            .write(true)
            .open(output.path())
            .unwrap();
        let writing = std::thread::spawn(move || {
            writer.write_all(&b"much ".repeat(100_000)).unwrap();
            writer.write_all(b"and the end\n").unwrap();
        });
        output.read().await;
        writing.join().unwrap();
        let text = output.text();
        assert!(text.len() <= MAX_OUTPUT_BYTES && text.ends_with("much and the end"));
        let path = output.path().to_owned();
        drop(output);
        assert!(!path.exists());
    }

    #[tokio::test]
    async fn a_shim_that_waits_at_the_pipe_of_a_killed_agent_is_let_go() {
        let directory = tempfile::tempdir().unwrap();
        let output = Output::open(directory.path(), "one").unwrap();
        let path = output.path().to_owned();
        // Simulate a killed agent: the pipe exists but has no reader.
        drop(output);
        mkfifo(&path, Mode::S_IRUSR | Mode::S_IWUSR).unwrap();
        let shim = std::thread::spawn(move || fs::OpenOptions::new().write(true).open(path));
        while !shim.is_finished() {
            forget(directory.path());
            tokio::task::yield_now().await;
        }
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }

    #[test]
    fn terminal_control_characters_are_replaced() {
        assert_eq!(text(b"\x1b[31mred\x07\r\n"), "\u{fffd}[31mred\u{fffd}");
        assert_eq!(text(b" 10%\r 20%\r"), "10%\n 20%");
        assert_eq!(text(&"ü!".as_bytes()[1..]), "!");
        assert_eq!(text(b"\xffx"), "\u{fffd}x");
    }
}
