//! Runs the external network tools, `nft` and `wg`.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::time::timeout;

use super::NetworkError;

pub(super) const DEADLINE: Duration = Duration::from_secs(10);

/// Runs a program and returns its stdout.
pub(crate) async fn run(
    program: &'static str,
    arguments: &[&str],
    input: &str,
) -> Result<Vec<u8>, NetworkError> {
    run_in(None, program, arguments, input).await
}

/// Runs a program in a network namespace. The default is the agent's own.
pub(super) async fn run_in(
    namespace: Option<&Path>,
    program: &'static str,
    arguments: &[&str],
    input: &str,
) -> Result<Vec<u8>, NetworkError> {
    let failed = |cause| NetworkError::Run(program, cause);
    let mut command = Command::new(program);
    command
        .args(arguments)
        // Errors are identified by their text.
        .env("LC_ALL", "C")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    let runtime = tokio::runtime::Handle::current();
    let child = match namespace {
        Some(path) => super::namespace::open_in(path, || {
            let _context = runtime.enter();
            command.spawn()
        }),
        None => command.spawn(),
    };
    let mut child = child.map_err(failed)?;
    let run = async {
        if let Some(mut stdin) = child.stdin.take() {
            stdin.write_all(input.as_bytes()).await?;
        }
        child.wait_with_output().await
    };
    let output = timeout(DEADLINE, run)
        .await
        .map_err(|_| NetworkError::Silent(program))?
        .map_err(failed)?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    let text = String::from_utf8_lossy(&output.stderr);
    Err(NetworkError::Refused(program, refusal(&text).to_owned()))
}

/// Extracts the first error line. `nft` may print warnings about `iptables`-managed tables before it.
fn refusal(text: &str) -> &str {
    let error = text.lines().find(|line| line.contains("Error: "));
    error.or_else(|| text.lines().next()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_of_nft_is_found_after_its_warnings() {
        let text = "# Warning: table ip nat is managed by iptables-nft, do not touch!
/dev/stdin:1:19-19: Error: No such file or directory
delete element ip x tcp_ports { 80 }
";
        assert!(refusal(text).ends_with("No such file or directory"));
    }
}
