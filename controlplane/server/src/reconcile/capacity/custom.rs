//! The driver that calls the operator's program or URL. Both receive the same JSON request.

use std::io;
use std::path::Path;
use std::process::Stdio;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use reqwest::Url;
use roadstead_core::host_scaling::{ListedHost, Policy};
use serde::Deserialize;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, Command};

use crate::webhook;

const MAX_OUTPUT_BYTES: u64 = 64 * 1024;

#[derive(Clone, Copy)]
pub(super) enum Custom<'a> {
    Program(&'a Path),
    Url(&'a Url),
}

/// The field is required, so that the empty output of a broken script is an error and not an empty list.
#[derive(Deserialize)]
struct ListResponse {
    hosts: Vec<String>,
}

impl Custom<'_> {
    pub(super) async fn list(self, policy: &Policy) -> Result<Vec<ListedHost>, String> {
        let output = self.call(policy, "list", serde_json::json!({})).await?;
        let response: ListResponse = serde_json::from_slice(&output).map_err(|error| {
            format!(r#"expected {{"hosts": ["ID", ...]}} from the driver: {error}"#)
        })?;
        Ok(response
            .hosts
            .into_iter()
            .map(|id| ListedHost {
                id,
                terminating: false,
            })
            .collect())
    }

    pub(super) async fn call(
        self,
        policy: &Policy,
        operation: &str,
        mut request: Value,
    ) -> Result<Vec<u8>, String> {
        request["operation"] = operation.into();
        request["provider"] = policy.provider.as_str().into();
        request["cluster"] = policy.cluster.as_str().into();
        match self {
            Self::Program(path) => run(path, operation, &request)
                .await
                .map_err(|error| format!("{}: {error}", path.display())),
            Self::Url(url) => webhook::exchange(url.clone(), &request).await,
        }
    }
}

/// Kills the program and its children if the call is abandoned.
struct ProcessGroup(Child);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        // A child has an id only until it is reaped, so the id cannot have been reused.
        if let Some(id) = self.0.id() {
            let _ = killpg(Pid::from_raw(id.cast_signed()), Signal::SIGKILL);
        }
    }
}

async fn run(path: &Path, operation: &str, request: &Value) -> io::Result<Vec<u8>> {
    let mut command = Command::new(path);
    command
        .arg(operation)
        .args(request["id"].as_str())
        .process_group(0);
    let mut group = ProcessGroup(
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?,
    );
    let child = &mut group.0;
    if let Some(mut input) = child.stdin.take() {
        // The program need not read the request.
        let _ = input.write_all(format!("{request}\n").as_bytes()).await;
    }
    let (output, errors) = tokio::try_join!(read(child.stdout.take()), read(child.stderr.take()))?;
    let status = child.wait().await?;
    if status.success() {
        return Ok(output);
    }
    let errors = String::from_utf8_lossy(&errors);
    Err(io::Error::other(format!(
        "{} ({status})",
        errors.trim().lines().last().unwrap_or("failed")
    )))
}

/// Reads to the end, and returns only the beginning.
async fn read(pipe: Option<impl AsyncRead + Unpin>) -> io::Result<Vec<u8>> {
    let (mut pipe, mut bytes) = (pipe.expect("the output is piped"), Vec::new());
    (&mut pipe)
        .take(MAX_OUTPUT_BYTES)
        .read_to_end(&mut bytes)
        .await?;
    tokio::io::copy(&mut pipe, &mut tokio::io::sink()).await?;
    Ok(bytes)
}
