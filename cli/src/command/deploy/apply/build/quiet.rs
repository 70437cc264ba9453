//! Runs a builder without its output, which is shown only if it fails.

use std::collections::VecDeque;
use std::io::{self, BufRead as _, BufReader, IsTerminal as _, Read as _, Write as _};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use roadstead_base::output::terminal;

const MAX_LINES: usize = 2000;
const MAX_LINE_BYTES: u64 = 4096;
/// How often a script sees the newest line.
const LOG_INTERVAL: Duration = Duration::from_secs(20);
const REDRAW_INTERVAL: Duration = Duration::from_millis(100);

/// Of concurrent builds, the one that holds this shows its progress, until it ends.
static PROGRESS_LINE: Mutex<()> = Mutex::new(());

pub(super) fn run(command: &mut Command, name: &str) -> io::Result<ExitStatus> {
    let (reader, writer) = io::pipe()?;
    let mut child = command.stdout(writer.try_clone()?).stderr(writer).spawn()?;
    // The command holds the pipe's other end, which must close for the reader to end.
    command.stdout(Stdio::null()).stderr(Stdio::null());

    let (sender, receiver) = mpsc::sync_channel(MAX_LINES);
    std::thread::spawn(move || {
        let (mut reader, mut line) = (BufReader::new(reader), Vec::new());
        while reader
            .by_ref()
            .take(MAX_LINE_BYTES)
            .read_until(b'\n', &mut line)
            .is_ok_and(|count| count > 0)
        {
            drop(sender.send(String::from_utf8_lossy(&line).trim_end().to_owned()));
            line.clear();
        }
    });

    let is_terminal = io::stderr().is_terminal();
    let interval = if is_terminal {
        REDRAW_INTERVAL
    } else {
        LOG_INTERVAL
    };
    let (mut lines, began, mut shown) = (VecDeque::<String>::new(), Instant::now(), Instant::now());
    let mut progress_line = None;
    loop {
        match receiver.recv_timeout(REDRAW_INTERVAL) {
            Ok(line) if line.is_empty() => {}
            Ok(line) => lines.push_back(line),
            // A process that the builder has left behind may keep the pipe open.
            Err(RecvTimeoutError::Timeout) if child.try_wait()?.is_none() => {}
            Err(_) => break,
        }
        lines.drain(..lines.len().saturating_sub(MAX_LINES));

        progress_line = progress_line.or_else(|| PROGRESS_LINE.try_lock().ok());
        if progress_line.is_some() && shown.elapsed() >= interval {
            shown = Instant::now();
            // Docker's classic builder colours what a step writes to standard error.
            let newest = console::strip_ansi_codes(lines.back().map_or("", String::as_str));
            let newest = terminal::line(&newest);
            let text = format!("  {name}, {} s: {newest:.100}", began.elapsed().as_secs());
            match is_terminal {
                true => write!(io::stderr(), "\r\x1b[K\x1b[?7l{text}\x1b[?7h")?,
                false => eprintln!("{text}"),
            }
        }
    }

    let status = child.wait()?;
    // The lock keeps the output of other builds out of this one's.
    let mut stderr = io::stderr().lock();
    if is_terminal {
        write!(stderr, "\r\x1b[K")?;
    }
    if !status.success() {
        writeln!(stderr, "the build of {name} failed:")?;
        for line in &lines {
            writeln!(stderr, "{line}")?;
        }
    }
    Ok(status)
}
