//! A pseudoterminal driven by a test.

use std::fs::{File, OpenOptions};
use std::io::{Read as _, Write as _};
use std::process::{Child, Command};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use anyhow::bail;
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{Winsize, tcgetattr, tcsetwinsize};

#[derive(Debug)]
pub(super) struct Terminal {
    keys: File,
    /// The side of the PTY that is given to child processes.
    program: File,
    shown: Receiver<Vec<u8>>,
    /// Output that has not been consumed yet.
    rest: String,
}

impl Terminal {
    pub(super) fn open(rows: u16, columns: u16) -> anyhow::Result<Self> {
        let keys = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
        grantpt(&keys)?;
        unlockpt(&keys)?;
        let path = ptsname(&keys, Vec::new())?.into_string()?;
        let program = OpenOptions::new().read(true).write(true).open(path)?;
        let keys = File::from(keys);
        let (send, shown) = channel();
        let mut screen = keys.try_clone()?;
        std::thread::spawn(move || {
            let mut chunk = vec![0; 4096];
            while let Ok(read @ 1..) = screen.read(&mut chunk) {
                if send.send(chunk[..read].to_vec()).is_err() {
                    return;
                }
            }
        });
        let terminal = Self {
            keys,
            program,
            shown,
            rest: String::new(),
        };
        terminal.resize(rows, columns)?;
        Ok(terminal)
    }

    pub(super) fn resize(&self, rows: u16, columns: u16) -> anyhow::Result<()> {
        let size = Winsize {
            ws_row: rows,
            ws_col: columns,
            ws_xpixel: 0,
            ws_ypixel: 0,
        };
        Ok(tcsetwinsize(&self.keys, size)?)
    }

    /// Returns the terminal's termios modes.
    pub(super) fn settings(&self) -> anyhow::Result<String> {
        let settings = tcgetattr(&self.program)?;
        Ok(format!(
            "{:?}",
            (
                settings.local_modes,
                settings.input_modes,
                settings.output_modes
            )
        ))
    }

    /// Starts a program with this as its controlling terminal.
    pub(super) fn run(&self, program: &Command) -> anyhow::Result<Child> {
        let mut command = Command::new("setsid");
        command
            .args(["--ctty", "--wait"])
            .arg(program.get_program())
            .args(program.get_args());
        for (name, value) in program.get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        let ends = [
            self.program.try_clone()?,
            self.program.try_clone()?,
            self.program.try_clone()?,
        ];
        let [input, output, errors] = ends;
        Ok(command.stdin(input).stdout(output).stderr(errors).spawn()?)
    }

    pub(super) fn types(&mut self, text: &str) -> anyhow::Result<()> {
        Ok(self.keys.write_all(text.as_bytes())?)
    }

    /// Waits for `text`, and returns the output up to and including it.
    pub(super) fn until(&mut self, text: &str, deadline: Duration) -> anyhow::Result<String> {
        let until = Instant::now() + deadline;
        loop {
            if let Some(at) = self.rest.find(text) {
                let rest = self.rest.split_off(at + text.len());
                return Ok(std::mem::replace(&mut self.rest, rest));
            }
            let left = until.saturating_duration_since(Instant::now());
            match self.shown.recv_timeout(left) {
                Ok(more) => self.rest.push_str(&String::from_utf8_lossy(&more)),
                Err(_) => bail!("{text:?} was not shown, but {:?}", self.rest),
            }
        }
    }
}
