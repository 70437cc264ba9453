//! Runs the functions of `packaging/remote.sh` on a host, through the user's own `ssh`.
//!
//! The remote command line is constant. Arguments and tokens travel on standard input, so neither the user's login shell nor the
//! process list sees them.

use std::collections::VecDeque;
use std::ffi::OsString;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};
use roadstead_base::output::terminal::plain;
use tokio::io::{
    AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, BufReader,
};
use tokio::process::Command;
use tokio::time::timeout;

const SCRIPT: &str = include_str!("../../../../../packaging/remote.sh");
const AS_ROOT: &str =
    r#"sh -c '[ "$(id -u)" = 0 ] || set -- sudo -n; exec "$@" bash -s -- $SSH_CONNECTION'"#;
const NO_SSH: &str = "cannot run `ssh`; install the OpenSSH client";
/// The exit code with which `ssh` reports its own errors.
const SSH_FAILED: i32 = 255;
const STEP_TIMEOUT: Duration = Duration::from_hours(1);
const MAX_OUTPUT_BYTES: u64 = 16 << 20;
const MAX_ERROR_LINES: usize = 25;

#[derive(Debug, Default)]
pub(super) struct Ssh {
    pub(super) destination: String,
    /// The name or address that the user's configuration gives the destination.
    pub(super) host_name: String,
    options: Vec<OsString>,
}

/// Validates a destination. `ssh` substitutes it into the user's `ProxyCommand`, so it must not contain shell syntax.
pub(super) fn destination(text: &str) -> Result<String, String> {
    let allowed =
        |character: char| character.is_ascii_alphanumeric() || "@.-_:/[]".contains(character);
    let is_name = |part: &str| !part.is_empty() && !part.starts_with('-');
    if text.len() > 255 || !text.chars().all(allowed) || !text.split('@').all(is_name) {
        return Err("expected HOST, USER@HOST or ssh://USER@HOST:PORT".to_owned());
    }
    Ok(text.to_owned())
}

impl Ssh {
    /// Reads the user's configuration for a destination, without connecting.
    pub(super) async fn new(destination: &str, config: Option<&Path>) -> anyhow::Result<Self> {
        let mut options: Vec<OsString> = Vec::new();
        if let Some(config) = config {
            options.extend(["-F".into(), config.into()]);
        }
        let mut command = Command::new("ssh");
        command.args(&options).args(["-T", "-G", "--", destination]);
        let output = command.output().await.context(NO_SSH)?;
        if !output.status.success() {
            bail!(
                "ssh failed: {}",
                plain(String::from_utf8_lossy(&output.stderr).trim())
            );
        }
        let settings = String::from_utf8_lossy(&output.stdout);
        // Add timeouts only where the user has set none.
        for (unset, option) in [
            ("connecttimeout none", "-oConnectTimeout=20"),
            ("serveraliveinterval 0", "-oServerAliveInterval=15"),
        ] {
            if settings.lines().any(|line| line == unset) {
                options.push(option.into());
            }
        }
        let host_name = settings
            .lines()
            .find_map(|line| line.strip_prefix("hostname "));
        Ok(Self {
            destination: destination.to_owned(),
            host_name: host_name
                .context("`ssh -G` printed no host name")?
                .to_owned(),
            options,
        })
    }

    /// Calls a function, and returns the values that it reports under `key`.
    pub(super) async fn query(&self, call: &[String], key: &str) -> anyhow::Result<Vec<String>> {
        let mut values = Vec::new();
        self.run(call, &[], &mut |line| {
            let result = parse_report(line).filter(|(name, _)| *name == key);
            values.extend(result.map(|(_, value)| value.to_owned()));
        })
        .await?;
        Ok(values)
    }

    /// Calls a function with `input`, and passes each line of its output to `on_line` as it arrives.
    pub(super) async fn run(
        &self,
        call: &[String],
        input: &[&[u8]],
        on_line: &mut dyn FnMut(&str),
    ) -> anyhow::Result<()> {
        let mut child = Command::new("ssh")
            .args(&self.options)
            .args(["-T", "-oRemoteCommand=none", "-oClearAllForwardings=yes"])
            .args(["--", self.destination.as_str(), AS_ROOT])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .context(NO_SSH)?;
        let mut stdin = child.stdin.take().expect("stdin is piped");
        let stdout = child.stdout.take().expect("stdout is piped");
        let stderr = child.stderr.take().expect("stderr is piped");
        let write = async move {
            stdin.write_all(script(call).as_bytes()).await?;
            for part in input {
                stdin.write_all(part).await?;
            }
            std::io::Result::Ok(())
        };
        let mut errors = VecDeque::new();
        let mut on_error = |line: &str| {
            if errors.len() == MAX_ERROR_LINES {
                errors.pop_front();
            }
            errors.push_back(plain(line));
        };
        let finished = Box::pin(async {
            // If the write fails, the exit status explains why.
            let (_written, (), ()) = tokio::join!(
                write,
                read_lines(stdout, on_line),
                read_lines(stderr, &mut on_error)
            );
            child.wait().await
        });
        let status = timeout(STEP_TIMEOUT, finished)
            .await
            .context("the step did not finish within an hour")??;
        if status.success() {
            return Ok(());
        }
        let errors = Vec::from(errors).join("\n    ");
        let summary = match status.code() {
            Some(SSH_FAILED) => format!("the SSH connection failed; check that `ssh {}` works", self.destination),
            _ if is_sudo_error(&errors) => "cannot become root; connect as root, or allow this user to run sudo without a password".to_owned(),
            _ => format!("a command failed ({status})"),
        };
        Err(anyhow!("{summary}\n    {errors}"))
    }
}

/// Looks only at the last line, because sudo also prints warnings before a command that it does run.
fn is_sudo_error(errors: &str) -> bool {
    errors
        .lines()
        .last()
        .is_some_and(|line| line.contains("sudo"))
}

/// Returns the key and value of a line that the script's `report` printed.
pub(super) fn parse_report(line: &str) -> Option<(&str, &str)> {
    let report = line.strip_prefix("roadstead: ")?;
    Some(report.split_once(' ').unwrap_or((report, "")))
}

async fn read_lines(stream: impl AsyncRead + Unpin, on_line: &mut dyn FnMut(&str)) {
    let mut lines = BufReader::new(stream.take(MAX_OUTPUT_BYTES)).split(b'\n');
    while let Ok(Some(line)) = lines.next_segment().await {
        on_line(String::from_utf8_lossy(&line).trim_end());
    }
}

/// The braces prevent bash from running a truncated call, and `exit` from running input that the function left unread.
fn script(call: &[String]) -> String {
    let words = call
        .iter()
        .map(|word| format!("'{}'", word.replace('\'', r"'\''")));
    format!(
        "{SCRIPT}\n{{ {}; exit; }}\n",
        Vec::from_iter(words).join(" ")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_destination_cannot_be_an_option_or_contain_shell_syntax() {
        for valid in ["web-1", "admin@10.0.0.1", "ssh://admin@[fd00::1]:2222"] {
            assert_eq!(destination(valid).unwrap(), valid);
        }
        for invalid in [
            "", "-v", "admin@-v", "admin@", "a b", "a;b", "$HOME", "a\nb",
        ] {
            assert!(destination(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn arguments_and_unread_input_are_not_interpreted() {
        let text = "it's $(echo a) `echo b` \\ \"c\" *\n; echo d";
        let script = script(&["printf", "%s", text].map(str::to_owned)) + "echo input\n";
        let output = std::process::Command::new("bash")
            .args(["-c", &script])
            .output()
            .unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), text);
    }
}
