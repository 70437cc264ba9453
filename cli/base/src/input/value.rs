//! Reads a secret from a file, standard input or a prompt without echo. This keeps it off the command line, which every
//! process on the host can read. Only `secret_argument` also accepts a literal argument.

use std::io::{self, BufRead as _, IsTerminal as _, Write as _};
use std::os::fd::AsFd;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::termios::{LocalFlags, SetArg, Termios, tcgetattr, tcsetattr};
use roadstead_wire::text;

use super::{InputError, MAX_INPUT_BYTES, read_bytes};

/// Linux's terminals discard the rest of a line after this many bytes.
const MAX_TYPED: usize = 4095;
/// How long to wait for the next line of a paste.
const PASTE_TIMEOUT_MS: u8 = 50;

/// Reads a secret's value. A file and binary input are unchanged. Piped or typed text loses one trailing newline, and piped text
/// its byte order mark.
///
/// # Errors
/// Fails when it cannot be read, or is far too large.
pub fn read_value(name: &str, file: Option<&str>) -> Result<Vec<u8>, InputError> {
    if let Some(file) = file {
        return read_bytes(file, MAX_INPUT_BYTES);
    }
    if io::stdin().is_terminal() {
        return typed(name).map_err(InputError::Typed);
    }
    let mut value = read_bytes("-", MAX_INPUT_BYTES)?;
    if let Some(warning) = trim_piped(&mut value) {
        eprintln!("warning: {warning}");
    }
    Ok(value)
}

/// Returns an argument, or reads it from standard input if it is `-`.
pub fn secret_argument(name: &str, argument: String) -> Result<String, InputError> {
    let text = match argument.as_str() {
        "-" if io::stdin().is_terminal() => {
            String::from_utf8_lossy(&read_value(name, None)?).into_owned()
        }
        "-" => super::read_text("-")?,
        _ => argument,
    };
    Ok(text.trim().to_owned())
}

/// Removes the newline that `echo` and most other commands add to text, and the byte order mark that PowerShell adds. Returns a warning
/// if the newline may have been part of the value.
fn trim_piped(value: &mut Vec<u8>) -> Option<&'static str> {
    // A binary key can start with the mark of UTF-16, so only UTF-8 counts as text.
    std::str::from_utf8(value).ok()?;
    *value = text::decode(value).ok()?.into_bytes();
    if !value.ends_with(b"\n") {
        return None;
    }
    drop_line_end(value);
    value.contains(&b'\n').then_some(
        "removed the value's trailing newline; `ctl secret set NAME --file -` would keep it",
    )
}

fn typed(name: &str) -> io::Result<Vec<u8>> {
    let stdin = io::stdin();
    eprint!("Value of {name}: ");
    io::stderr().flush()?;
    let mut line = Vec::new();
    let has_more = {
        let _silent = NoEchoGuard::make(&stdin)?;
        stdin.lock().read_until(b'\n', &mut line)?;
        // Restoring the terminal discards unread input.
        let mut input = [PollFd::new(stdin.as_fd(), PollFlags::POLLIN)];
        poll(&mut input, PollTimeout::from(PASTE_TIMEOUT_MS))? > 0
    };
    eprintln!();
    drop_line_end(&mut line);
    if has_more || line.len() >= MAX_TYPED {
        return Err(io::Error::other(format!(
            "the prompt accepts one line of fewer than {MAX_TYPED} bytes; use --file for this value"
        )));
    }
    Ok(line)
}

fn drop_line_end(value: &mut Vec<u8>) {
    if value.pop_if(|last| *last == b'\n').is_some() {
        value.pop_if(|last| *last == b'\r');
    }
}

/// A guard that disables terminal echo until dropped.
struct NoEchoGuard<'a, T: AsFd> {
    terminal: &'a T,
    before: Termios,
}

impl<'a, T: AsFd> NoEchoGuard<'a, T> {
    fn make(terminal: &'a T) -> io::Result<Self> {
        let before = tcgetattr(terminal)?;
        let mut silent = before.clone();
        silent.local_flags.remove(LocalFlags::ECHO);
        tcsetattr(terminal, SetArg::TCSAFLUSH, &silent)?;
        Ok(Self { terminal, before })
    }
}

impl<T: AsFd> Drop for NoEchoGuard<'_, T> {
    fn drop(&mut self) {
        // Nothing can be done about a terminal that is gone.
        let _ = tcsetattr(self.terminal, SetArg::TCSAFLUSH, &self.before);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_end_is_left_out_and_no_more() {
        for (given, expected) in [
            ("hunter2\n", "hunter2"),
            ("hunter2\r\n", "hunter2"),
            ("two\nlines\n\n", "two\nlines\n"),
            ("as it is", "as it is"),
        ] {
            let mut value = given.as_bytes().to_vec();
            drop_line_end(&mut value);
            assert_eq!(value, expected.as_bytes());
        }
    }

    #[test]
    fn a_file_is_taken_as_it_is() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key.pem");
        std::fs::write(&path, "key\n").unwrap();
        assert_eq!(read_value("key", path.to_str()).unwrap(), b"key\n");
    }

    #[test]
    fn piped_text_loses_its_byte_order_mark() {
        for given in ["\u{feff}hunter2", "\u{feff}hunter2\r\n"] {
            let mut value = given.as_bytes().to_vec();
            assert_eq!(trim_piped(&mut value), None);
            assert_eq!(value, b"hunter2");
        }
    }

    #[test]
    fn piped_binary_data_is_unchanged() {
        for given in [&b"\xff\r\n"[..], b"a\0\n", b"\xff\xfea\0"] {
            let mut value = given.to_vec();
            assert_eq!(trim_piped(&mut value), None);
            assert_eq!(value, given);
        }
    }

    #[test]
    fn trimming_text_of_several_lines_prints_a_warning() {
        assert_eq!(trim_piped(&mut b"hunter2\n".to_vec()), None);
        assert_eq!(trim_piped(&mut b"two\nlines".to_vec()), None);
        let warning = trim_piped(&mut b"two\nlines\n".to_vec()).unwrap();
        assert!(warning.contains("--file -`"));
    }
}
