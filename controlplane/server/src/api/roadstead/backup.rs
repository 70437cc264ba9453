//! Operations to schedule backups and to finish a restore.

use std::path::{Path, PathBuf};
use std::time::Duration;

use roadstead_backup::Key;
use roadstead_client::with_causes;
use roadstead_core::state::document::backup_schedule::{Destination, Schedule, ScheduleKey};
use roadstead_core::{Command, Rejection};
use roadstead_proto::console as wire;
use roadstead_proto::rpc::Messages;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::api::{Api, operations};
use crate::backup::schedule::{self, NAME};
use crate::backup::{expected_gaps, recovery_key, server_locations};
use crate::convert::given;
use crate::error::ApiError;
use crate::store::document;

operations! {
    [grpc(console::backups_rpc)] {
        FinishRestore: finish_restore, write(Global(Admin));
    }
    [grpc(console::backup_files_rpc)] {
        CreateBackup: create, write(Global(Admin)).direct(OtherEffects);
    }
    [grpc(console::backups_rpc), console] {
        PutBackupSchedule: put_schedule, write(Global(Admin));
    }
}

const DEFAULT_KEEP: u32 = 14;
const MAX_KEPT: u32 = 10_000;

async fn put_schedule(
    api: &Api,
    request: wire::PutBackupScheduleRequest,
) -> Result<wire::BackupSchedule, ApiError> {
    if request.destination() == recovery_key::DESTINATION {
        return set_recovery_key(api, &request).await;
    }

    let wanted = match request.every_seconds {
        Some(seconds) => Some(checked(api, Duration::from_secs(seconds), &request).await?),
        None => None,
    };
    let state = document::change(api, NAME, |_, _| Ok(wanted.clone())).await?;
    let Some(mut described) = schedule::described(&state, NAME) else {
        return Ok(wire::BackupSchedule::default());
    };
    let servers = server_locations(&api.backup_sources());
    let content = request.content.unwrap_or_default();
    described.not_covered = Some(expected_gaps(state, servers, content, Vec::new()).await?);
    Ok(described)
}

async fn set_recovery_key(
    api: &Api,
    request: &wire::PutBackupScheduleRequest,
) -> Result<wire::BackupSchedule, ApiError> {
    let content = request.content.unwrap_or_default();
    let has_content = content.logs() || content.registry() || content.volumes();
    let has_bucket = request.bucket_region.is_some() || request.bucket_secret.is_some();
    if has_content || has_bucket || Key::recipient(request.recipient()).is_none() {
        return Err(Rejection::invalid(
            "Backups to hosts contain only the cluster's state, use no bucket, and need a recipient that begins with age1.",
        )
        .into());
    }

    let every = Duration::from_secs(request.every_seconds());
    let keep = request.keep.unwrap_or(recovery_key::KEEP);
    check_retention(every, keep)?;
    let wanted = Schedule {
        every,
        keep,
        ..recovery_key::new_schedule(request.recipient().to_owned())
    };
    let state = document::change(api, recovery_key::NAME, |_, _| Ok(Some(wanted.clone()))).await?;
    let status = recovery_key::status(&state, &api.services.config, api.node.members().len());
    Ok(status.schedule.unwrap_or_default())
}

fn check_retention(every: Duration, keep: u32) -> Result<(), Rejection> {
    if every.is_zero() || !(1..=MAX_KEPT).contains(&keep) {
        return Err(Rejection::invalid(format!(
            "The backup interval must be at least 1 second, and the number of backups to keep must be 1 to {MAX_KEPT}."
        )));
    }
    Ok(())
}

async fn checked(
    api: &Api,
    every: Duration,
    request: &wire::PutBackupScheduleRequest,
) -> Result<Schedule, ApiError> {
    let keep = request.keep.unwrap_or(DEFAULT_KEEP);
    check_retention(every, keep)?;
    let key = match (&request.recipient, &request.passphrase) {
        (Some(text), _) if Key::recipient(text).is_some() => ScheduleKey::Recipient(text.clone()),
        (None, Some(text)) if !text.is_empty() => {
            ScheduleKey::Passphrase(api.services.sealing.seal(NAME, text.as_bytes()).await?)
        }
        _ => {
            return Err(Rejection::invalid(
                "A backup needs a passphrase, or a recipient that begins with age1.",
            )
            .into());
        }
    };
    let content = request.content.unwrap_or_default();
    Ok(Schedule {
        every,
        destination: destination(api, request).await?,
        keep,
        logs: content.logs(),
        registry: content.registry(),
        volumes: content.volumes(),
        key,
        last: None,
        failure: None,
        hosts: Vec::new(),
        server: None,
    })
}

/// Tests the destination immediately, so that the caller sees any error.
async fn destination(
    api: &Api,
    request: &wire::PutBackupScheduleRequest,
) -> Result<Destination, ApiError> {
    let place = given(request.destination.as_deref(), "destination")?;
    if Path::new(place).is_absolute() {
        let probe = Path::new(place).join(".roadstead-probe");
        let written = roadstead_client::durable::replace(&probe, b"")
            .and_then(|()| std::fs::remove_file(probe));
        written.map_err(|error| {
            Rejection::client(format!(
                "Server {} cannot write to {place:.200}: {error}. The directory must be writable by the user roadstead-server. Outside the data directory, the server's unit also needs ReadWritePaths=.",
                api.node.id()
            ))
        })?;
        return Ok(Destination::Folder(PathBuf::from(place)));
    }
    if !place.starts_with("http") {
        return Err(Rejection::invalid(
            "The backup destination must be an absolute path on the servers, or https://HOST/BUCKET.",
        )
        .into());
    }
    let secret = request.bucket_secret();
    api.services
        .registry
        .check_bucket_credentials(place, secret)
        .await?;
    let region = request.bucket_region.as_deref().unwrap_or("us-east-1");
    let listed = schedule::bucket(
        &api.backup_sources(),
        &*api.read().await?,
        place,
        region,
        secret,
    )
    .await?
    .list()
    .await;
    listed.map_err(|error| {
        Rejection::client(format!(
            "Bucket {place:.200} cannot be used: {}",
            with_causes(&error)
        ))
    })?;
    Ok(Destination::Bucket {
        url: place.to_owned(),
        region: region.to_owned(),
        secret: secret.to_owned(),
    })
}

async fn finish_restore(
    api: &Api,
    _: wire::FinishRestoreRequest,
) -> Result<wire::FinishRestoreResponse, ApiError> {
    if api.services.config.is_rehearsal {
        return Err(Rejection::client(
            "This server is a rehearsal. To replace the original, stop both, and run `ctl restore FILE --address HOST --replace`.",
        ).into());
    }

    api.command(Command::FinishRestore).await?;
    Ok(wire::FinishRestoreResponse {})
}

async fn create(
    api: &Api,
    request: wire::CreateBackupRequest,
) -> Result<Messages<wire::BackupPart>, Status> {
    let parts = crate::backup::parts(&api.backup_sources(), request, Vec::new()).await?;
    Ok(Box::pin(ReceiverStream::new(parts)))
}
