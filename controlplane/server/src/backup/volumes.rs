//! Volume backups. The server reads volumes from their hosts through its own socket, as `ctl volume backup` does.

use std::path::Path;

use futures_util::{StreamExt as _, stream};
use roadstead_core::id::VolumeId;
use roadstead_proto::stream::purpose::Purpose as Wanted;
use roadstead_proto::stream::to_client::Message;
use roadstead_proto::stream::{Open, Purpose, ReadVolume, ToAgent, to_agent};
use tonic::Status;

use super::{PIECE, Parts};

/// An agent sends one line per kind of warning, which stays below this limit.
const MAX_WARNINGS: usize = 20;

/// Returns `CLUSTER/NAME`.
pub(super) fn name(volume: &VolumeId) -> String {
    format!("{}/{}", volume.cluster, volume.name)
}

/// Sends a volume's files. If tasks are using it, its host reads them from a temporary snapshot.
pub(super) async fn send(socket: &Path, volume: &VolumeId, to: &Parts) -> Result<(), Status> {
    copy(socket, volume, to).await.map_err(|status| {
        Status::failed_precondition(format!(
            "volume {} cannot be read: {}",
            name(volume),
            status.message()
        ))
    })
}

async fn copy(socket: &Path, volume: &VolumeId, to: &Parts) -> Result<(), Status> {
    let read = ReadVolume {
        name: volume.name.clone(),
        in_use: true,
        ..ReadVolume::default()
    };
    let open = Open {
        cluster: volume.cluster.to_string(),
        purpose: Some(Purpose {
            purpose: Some(Wanted::ReadVolume(read)),
        }),
        ..Open::default()
    };
    let message = Some(to_agent::Message::Open(open));
    // Keep the request stream open: the agent stops when it closes.
    let sent = stream::iter([ToAgent { message }]).chain(stream::pending());
    let mut console = crate::own_socket::console(socket).await?;
    let opened = console.open_stream(sent).await?;

    let (mut answers, mut piece) = (opened.into_inner(), Vec::new());
    let part = format!("volumes/{}", name(volume));
    let mut warnings = Vec::new();
    while let Some(answer) = answers.message().await? {
        match answer.message {
            Some(Message::Data(data)) => piece.extend(data),
            Some(Message::ErrorData(line)) if warnings.len() < MAX_WARNINGS => {
                let line = String::from_utf8_lossy(&line);
                warnings.push(format!("volume {}: {line}", name(volume)));
            }
            Some(Message::End(end)) => {
                if let Some(failure) = end.failure {
                    return Err(Status::aborted(failure));
                }
                to.send(&part, &piece).await?;
                return to.warn(&part, warnings).await;
            }
            _ => {}
        }
        if piece.len() >= PIECE {
            to.send(&part, &std::mem::take(&mut piece)).await?;
        }
    }
    Err(Status::unavailable("its host has broken off"))
}
