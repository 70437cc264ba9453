//! Messages from a draining predecessor to its successor.
//!
//! The first confirms that the successor is now systemd's main process. Later ones list the targets that still have
//! requests in flight, so that drains of other targets can finish.

use std::collections::BTreeSet;

use roadstead_lb::TargetName;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, BufReader};
use tokio::sync::mpsc;

/// The maximum line length, enough for the names of all of a host's targets.
const MAX_BYTES: u64 = 16 * 1024 * 1024;

/// One JSON line on the link. Older and newer versions read it, so new fields need a default and unknown fields are
/// ignored.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BusyReport {
    /// Targets with requests in flight. `None` while new requests may still go to any target.
    #[serde(default)]
    pub(super) busy: Option<BTreeSet<TargetName>>,
}

impl BusyReport {
    /// Encodes the message as a JSON line.
    pub(super) fn line(&self) -> serde_json::Result<Vec<u8>> {
        let mut line = serde_json::to_vec(self)?;
        line.push(b'\n');
        Ok(line)
    }
}

/// Reads and forwards messages until the link closes. An unparsable line means that any target may be busy.
pub(super) async fn hear(link: impl AsyncRead + Unpin, heard: mpsc::Sender<BusyReport>) {
    let mut link = BufReader::new(link);
    let mut line = Vec::new();
    loop {
        line.clear();
        let read = (&mut link)
            .take(MAX_BYTES)
            .read_until(b'\n', &mut line)
            .await;
        if matches!(read, Ok(0) | Err(_)) {
            return;
        }
        let word = serde_json::from_slice(&line).unwrap_or_default();
        if heard.send(word).await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn read_reports(input: &[u8]) -> Vec<BusyReport> {
        let (sender, mut words) = mpsc::channel(16);
        hear(input, sender).await;
        let mut heard = Vec::new();
        words.recv_many(&mut heard, 16).await;
        heard
    }

    #[tokio::test]
    async fn every_report_is_read_until_the_stream_ends() {
        let busy = |ids: &[&str]| BusyReport {
            busy: Some(
                ids.iter()
                    .map(|id| ("web".to_owned(), (*id).to_owned()))
                    .collect(),
            ),
        };
        let words = [BusyReport::default(), busy(&["a", "b"]), busy(&[])];
        let input: Vec<u8> = words.iter().flat_map(|word| word.line().unwrap()).collect();
        assert_eq!(read_reports(&input).await, words);
    }

    #[tokio::test]
    async fn unknown_fields_are_ignored_and_an_invalid_report_means_unknown() {
        let input = b"{\"busy\": [], \"weather\": 1}\n{\"busy\": 7}\n";
        let nothing = BusyReport {
            busy: Some(BTreeSet::new()),
        };
        assert_eq!(read_reports(input).await, [nothing, BusyReport::default()]);
    }
}
