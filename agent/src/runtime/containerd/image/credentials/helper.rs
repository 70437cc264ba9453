//! Docker's credential helper protocol: `docker-credential-NAME get` reads a server name and prints JSON.

use std::ffi::OsStr;
use std::io;
use std::process::{Output, Stdio};
use std::time::Duration;

use oci_client::secrets::RegistryAuth;
use serde::Deserialize;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;
use tokio::time::timeout;

/// Helpers may call cloud services or hang on a locked keychain.
const DEADLINE: Duration = Duration::from_secs(30);
/// The standard helper output when it has no credentials for a server.
const UNKNOWN: &str = "credentials not found in native keychain";

/// An error from a credential helper.
#[derive(Debug, thiserror::Error)]
pub(super) enum HelperError {
    #[error("cannot run {helper}")]
    Run {
        helper: String,
        #[source]
        cause: io::Error,
    },
    #[error(
        "{helper} gave no answer within {}",
        humantime::format_duration(DEADLINE)
    )]
    Silent { helper: String },
    #[error("{helper} refused: {message}")]
    Refused { helper: String, message: String },
    /// Omits the parse error, which could contain a password.
    #[error("{helper} did not answer with credentials in JSON")]
    Unreadable { helper: String },
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Answer {
    username: String,
    secret: String,
}

/// Returns a helper's credentials for a server, if it has any.
pub(super) async fn ask(
    program: &OsStr,
    server: &str,
) -> Result<Option<RegistryAuth>, HelperError> {
    let helper = program.display().to_string();
    let output = match timeout(DEADLINE, run(program, server)).await {
        Ok(Ok(output)) => output,
        Ok(Err(cause)) => return Err(HelperError::Run { helper, cause }),
        Err(_) => return Err(HelperError::Silent { helper }),
    };
    if !output.status.success() {
        // Most helpers print errors to standard output too.
        let message = [output.stdout, output.stderr].concat();
        let message = String::from_utf8_lossy(&message).trim().to_owned();
        return match message.as_str() {
            UNKNOWN => Ok(None),
            "" => Err(HelperError::Refused {
                helper,
                message: output.status.to_string(),
            }),
            _ => Err(HelperError::Refused { helper, message }),
        };
    }
    let answer: Result<Answer, _> = serde_json::from_slice(&output.stdout);
    let Answer { username, secret } = answer.map_err(|_| HelperError::Unreadable { helper })?;
    let is_empty = username.is_empty() && secret.is_empty();
    Ok((!is_empty).then_some(RegistryAuth::Basic(username, secret)))
}

async fn run(program: &OsStr, server: &str) -> io::Result<Output> {
    let mut helper = Command::new(program)
        .arg("get")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    if let Some(mut stdin) = helper.stdin.take() {
        // A single-server helper may not read its stdin.
        stdin.write_all(server.as_bytes()).await.ok();
    }
    helper.wait_with_output().await
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    /// Queries a helper implemented by a shell script.
    async fn run_helper(script: &str) -> Result<Option<RegistryAuth>, String> {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("docker-credential-test");
        fs::write(&program, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(&program, Permissions::from_mode(0o755)).unwrap();
        let answer = ask(program.as_os_str(), "r.example:5000").await;
        answer.map_err(|error| {
            let folder = format!("{}/", folder.path().display());
            error.to_string().replace(&folder, "")
        })
    }

    #[tokio::test]
    async fn a_helper_receives_the_server_name_and_returns_credentials() {
        let script = r#"[ "$1" = get ] && printf '{"ServerURL":"x","Username":"u","Secret":"of %s"}' "$(cat)""#;
        let expected = RegistryAuth::Basic("u".into(), "of r.example:5000".into());
        assert_eq!(run_helper(script).await, Ok(Some(expected)));
    }

    #[tokio::test]
    async fn a_helper_may_know_nothing() {
        let script = format!("echo {UNKNOWN}; exit 1");
        assert_eq!(run_helper(&script).await, Ok(None));
        let script = r#"echo '{"Username":"","Secret":""}'"#;
        assert_eq!(run_helper(script).await, Ok(None));
    }

    #[tokio::test]
    async fn an_error_includes_the_helpers_name_and_output() {
        for (script, expected) in [
            (
                "echo the keychain is locked; exit 1",
                "docker-credential-test refused: the keychain is locked",
            ),
            (
                "echo no region >&2; exit 1",
                "docker-credential-test refused: no region",
            ),
            ("exit 3", "docker-credential-test refused: exit status: 3"),
            (
                r#"echo '{"Username":"u","Secret":1234}'"#,
                "docker-credential-test did not answer with credentials in JSON",
            ),
        ] {
            assert_eq!(run_helper(script).await, Err(expected.to_owned()));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_helper_is_given_up() {
        let expected = "docker-credential-test gave no answer within 30s";
        assert_eq!(run_helper("exec sleep 600").await, Err(expected.to_owned()));
    }
}
