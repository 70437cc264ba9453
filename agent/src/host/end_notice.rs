//! Detects that the host is about to be terminated, using a file, a command or EC2 instance metadata.
//!
//! Each heartbeat carries the notice while it is active, and the control plane drains the instance. A failing source
//! retains its last result, so a broken source never drains a host.

mod ec2;

use std::io;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use futures_util::future::join_all;
use roadstead_aws::Metadata;
use roadstead_client::tick;
use roadstead_client::with_causes;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::Command;
use tokio::sync::watch;
use tokio::time::timeout;
use tracing::{info, warn};

use crate::config::TerminationNotice;

const INTERVAL: Duration = Duration::from_secs(2);
const DEADLINE: Duration = Duration::from_secs(5);
/// Notices are truncated to this many bytes.
const MAX_NOTICE_BYTES: u64 = 200;

/// Polls the sources and publishes the first active notice, or an empty string. Returns immediately if there are no
/// sources.
pub(crate) async fn watch(sources: &[TerminationNotice], published: watch::Sender<String>) {
    let mut watched: Vec<_> = sources
        .iter()
        .map(|source| Watched {
            source,
            notice: None,
            is_failing: false,
        })
        .collect();
    while !watched.is_empty() {
        join_all(watched.iter_mut().map(Watched::look)).await;
        let notice = watched.iter().find_map(|source| source.notice.clone());
        let before = published.send_replace(notice.clone().unwrap_or_default());
        match (notice, before.is_empty()) {
            (Some(notice), true) => warn!(
                notice,
                "the host received a termination notice; draining its container instance"
            ),
            (None, false) => {
                info!(
                    "the termination notice was withdrawn; `ctl instance activate` ends the drain"
                );
            }
            (Some(_), false) | (None, true) => {}
        }
        tick::wait(INTERVAL).await;
    }
}

struct Watched<'a> {
    source: &'a TerminationNotice,
    notice: Option<String>,
    is_failing: bool,
}

impl Watched<'_> {
    async fn look(&mut self) {
        let query = async {
            match self.source {
                TerminationNotice::File(path) => read(path).await,
                TerminationNotice::Command(program) => run(program).await,
                TerminationNotice::Spot(address) => ec2::termination(Metadata(*address)).await,
                TerminationNotice::Rebalance(address) => ec2::rebalance(Metadata(*address)).await,
            }
        };
        match timeout(DEADLINE, query)
            .await
            .unwrap_or_else(|elapsed| Err(elapsed.into()))
        {
            Ok(notice) => (self.notice, self.is_failing) = (notice, false),
            Err(error) => {
                if !self.is_failing {
                    warn!(source = ?self.source, error = with_causes(&error), "cannot check for a termination notice");
                }
                self.is_failing = true;
            }
        }
    }
}

async fn read(path: &Path) -> io::Result<Option<String>> {
    let metadata = match tokio::fs::metadata(path).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        metadata => metadata?,
    };
    // Opening a pipe could block a thread forever.
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let text = first_line(tokio::fs::File::open(path).await?).await?;
    Ok(text.or_else(|| Some(format!("{} exists", path.display()))))
}

async fn run(program: &Path) -> io::Result<Option<String>> {
    let mut child = Command::new(program)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    let mut output = child.stdout.take().expect("the output is piped");
    let text = first_line(&mut output).await?;
    tokio::io::copy(&mut output, &mut tokio::io::sink()).await?;
    let status = child.wait().await?;
    if !status.success() {
        return Err(io::Error::other(format!("the program ended with {status}")));
    }
    Ok(text)
}

async fn first_line(source: impl AsyncRead + Unpin) -> io::Result<Option<String>> {
    let mut bytes = Vec::new();
    source
        .take(MAX_NOTICE_BYTES)
        .read_to_end(&mut bytes)
        .await?;
    let text = String::from_utf8_lossy(&bytes);
    Ok(text.trim().lines().next().map(str::to_owned))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[tokio::test]
    async fn a_file_is_a_notice_even_when_it_is_empty() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("end");
        assert_eq!(read(&path).await.unwrap(), None);
        fs::write(&path, "").unwrap();
        assert!(read(&path).await.unwrap().unwrap().ends_with("end exists"));
        fs::write(&path, "x".repeat(1000)).unwrap();
        assert_eq!(read(&path).await.unwrap(), Some("x".repeat(200)));
        assert!(read(directory.path()).await.is_err());
    }

    #[tokio::test]
    async fn a_program_that_fails_neither_gives_a_notice_nor_withdraws_one() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("ask");
        let source = &TerminationNotice::Command(path.clone());
        let mut watched = Watched {
            source,
            notice: None,
            is_failing: false,
        };
        for (script, notice) in [
            ("echo usage; exit 2", None),
            ("echo on battery; seq 100000", Some("on battery")),
            ("exit 1", Some("on battery")),
            ("echo", None),
        ] {
            fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(0o700)).unwrap();
            watched.look().await;
            assert_eq!(watched.notice.as_deref(), notice, "{script}");
        }
    }
}
