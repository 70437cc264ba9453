//! Scheduled backups, which the leader writes to a directory or a bucket, and their retention.

use std::error::Error;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use roadstead_backup::{Key, Writer};
use roadstead_client::{durable, with_causes};
use roadstead_core::id::VolumeId;
use roadstead_core::state::document::backup_schedule::{Destination, Schedule, ScheduleKey};
use roadstead_core::{ClusterState, bucket_url};
use roadstead_proto::console as wire;
use roadstead_store::blobs::Bucket;
use tracing::{info, warn};

use super::{Sources, volumes};
use crate::convert::seconds;
use crate::error::ApiError;
use crate::jobs::{Job, JobError};
use crate::store::document;
use crate::{clock, disk};

/// Document name of the user's schedule.
pub(crate) const NAME: &str = "backup-schedule";
const SCHEDULE_POLL_INTERVAL: Duration = Duration::from_secs(1);
pub(super) const EXTENSION: &str = ".tar.age";
const DRAFT: &str = ".tar.new";

pub(super) type Failure = Box<dyn Error + Send + Sync>;

/// Returns the schedule with this document name, if there is one.
pub(crate) fn described(state: &ClusterState, name: &str) -> Option<wire::BackupSchedule> {
    let schedule: Schedule = document::find(state, name).ok()??;
    // The outcome of a backup by version 0.3.0 repeats the bucket's URL.
    let public = |text: &str| match &schedule.destination {
        Destination::Folder(_) => text.to_owned(),
        Destination::Bucket { url, .. } => text.replace(url.as_str(), &bucket_url::public(url)),
    };
    Some(wire::BackupSchedule {
        every_seconds: Some(schedule.every.as_secs()),
        destination: Some(match &schedule.destination {
            Destination::Folder(folder) => folder.display().to_string(),
            Destination::Bucket { url, .. } => bucket_url::public(url),
        }),
        keep: Some(schedule.keep),
        last_backup_at: schedule.last.as_ref().map(|(at, _)| seconds(*at)),
        last_backup: schedule.last.as_ref().map(|(_, name)| public(name)),
        trouble: schedule.failure.as_ref().map(|(_, why)| public(why)),
        not_covered: None,
    })
}

pub(crate) fn job<'a>(sources: Sources) -> Job<'a> {
    let job = Job::every("backup", SCHEDULE_POLL_INTERVAL, move || {
        Box::pin(write_if_due(sources.clone()))
    });
    Job {
        outlives_term: true,
        stuck_after: Duration::from_hours(12),
        ..job
    }
}

async fn write_if_due(sources: Sources) -> Result<(), JobError> {
    let (state, at) = (sources.store.newest(), clock::now());
    let schedule = document::find::<Schedule>(&state, NAME).ok().flatten();
    let Some(mut schedule) = schedule else {
        return Ok(());
    };
    // The directory may have been on that server's own disk.
    let node = &sources.store.node;
    let is_member = |id| node.members().iter().any(|member| member.id == id);
    schedule
        .last
        .take_if(|_| !schedule.server.is_none_or(is_member));
    if !schedule.is_due(at) {
        return Ok(());
    }

    let left_out = left_out(&sources, &state, &schedule);
    let written = Box::pin(write(&sources, &state, &schedule, &left_out))
        .await
        .map_err(|error| with_causes(&*error));
    match &written {
        Ok(backup) => info!(backup, "a backup is written"),
        Err(reason) => warn!(reason, "the scheduled backup failed"),
    }

    let noted = document::change(&sources.store, NAME, |_, known: Option<Schedule>| {
        Ok(known.map(|known| match &written {
            _ if known.destination != schedule.destination => known,
            Ok(backup) => Schedule {
                last: Some((at, backup.clone())),
                failure: lack(&left_out).map(|lack| (at, lack)),
                server: matches!(known.destination, Destination::Folder(_)).then(|| node.id()),
                ..known
            },
            Err(reason) => Schedule {
                failure: Some((clock::now(), format!("{reason:.1000}"))),
                ..known
            },
        }))
    });
    Ok(noted.await.map(drop)?)
}

/// Returns the volumes to skip because their hosts are disconnected. They are skipped only after a failed attempt,
/// since a host may return soon.
fn left_out(sources: &Sources, state: &ClusterState, schedule: &Schedule) -> Vec<VolumeId> {
    let leader_term = sources.leader_terms.current().ok();
    let Some(leader_term) = leader_term.filter(|_| schedule.volumes && schedule.failure.is_some())
    else {
        return Vec::new();
    };
    let away = state.volumes.iter().filter(|(_, volume)| {
        leader_term
            .presence
            .agent(&volume.container_instance)
            .is_none()
    });
    away.map(|(id, _)| id.clone()).collect()
}

fn lack(left_out: &[VolumeId]) -> Option<String> {
    let names = Vec::from_iter(left_out.iter().map(volumes::name)).join(", ");
    (!left_out.is_empty()).then(|| {
        format!(
            "the last backup lacks the volumes whose hosts are away, so no older one is removed: {names:.800}"
        )
    })
}

/// Writes a backup and returns its location.
async fn write(
    sources: &Sources,
    state: &ClusterState,
    schedule: &Schedule,
    left_out: &[VolumeId],
) -> Result<String, Failure> {
    // An older backup may have the last copy of a volume.
    let keep = if left_out.is_empty() {
        schedule.keep
    } else {
        u32::MAX
    };
    let prefix = prefix(state);
    let name = file_name(state, clock::system_time());
    match &schedule.destination {
        Destination::Folder(folder) => {
            write_file(sources, schedule, left_out, folder.join(&name)).await?;
            prune(folder, &prefix, keep)?;
            Ok(format!(
                "{} on server {}",
                folder.join(name).display(),
                sources.store.node.id()
            ))
        }
        Destination::Bucket {
            url,
            region,
            secret,
        } => {
            let bucket = bucket(sources, state, url, region, secret)
                .await
                .map_err(ApiError::into_message)?;
            let draft = sources.config.data_dir.join("backup.draft");
            write_file(sources, schedule, left_out, draft.clone()).await?;
            let file = tokio::fs::File::open(&draft).await?;
            fs::remove_file(draft)?;
            Box::pin(bucket.write_file(&name, &file)).await?;
            let names = bucket.list().await?.into_iter().map(|(name, _)| name);
            for old in surplus(names.collect(), &prefix, keep) {
                bucket.remove(&old).await?;
            }
            Ok(format!(
                "{}/roadstead/backups/{name}",
                bucket_url::public(url)
            ))
        }
    }
}

/// Control planes that share a destination must not delete each other's backups.
pub(super) fn prefix(state: &ClusterState) -> String {
    format!("roadstead-{:.8}-", state.identity.control_plane_id)
}

pub(super) fn file_name(state: &ClusterState, time: SystemTime) -> String {
    let time = humantime::format_rfc3339_seconds(time)
        .to_string()
        .replace(['-', ':'], "");
    format!("{}{time}{EXTENSION}", prefix(state))
}

/// Deletes all but the newest `keep` backups whose names start with `prefix`.
pub(super) fn prune(folder: &Path, prefix: &str, keep: u32) -> io::Result<()> {
    let names = fs::read_dir(folder)?
        .flatten()
        .filter_map(|entry| entry.file_name().into_string().ok());
    surplus(names.collect(), prefix, keep)
        .iter()
        .try_for_each(|old| fs::remove_file(folder.join(old)))
}

pub(crate) async fn bucket(
    sources: &Sources,
    state: &ClusterState,
    url: &str,
    region: &str,
    secret: &str,
) -> Result<Bucket, ApiError> {
    let key = sources.registry.bucket_key(state, secret).await?;
    let bucket = sources
        .config
        .bucket(url, region, key.as_ref(), "roadstead/backups".to_owned());
    Ok(bucket.map_err(|error| {
        let url = bucket_url::public(url);
        roadstead_core::Rejection::invalid(format!("Bucket {url:.200} cannot be used: {error}."))
    })?)
}

pub(super) async fn write_file(
    sources: &Sources,
    schedule: &Schedule,
    left_out: &[VolumeId],
    path: PathBuf,
) -> Result<(), Failure> {
    let key = match &schedule.key {
        ScheduleKey::Recipient(text) => Key::recipient(text).ok_or("its recipient is no key")?,
        ScheduleKey::Passphrase(sealed) => Key::passphrase(&String::from_utf8(
            sources.sealing.open(NAME, sealed).await?,
        )?),
    };
    let wanted = wire::CreateBackupRequest {
        logs: Some(schedule.logs),
        registry: Some(schedule.registry),
        volumes: Some(schedule.volumes),
    };
    let mut parts = super::parts(sources, wanted, left_out.to_vec()).await?;
    let folder = path.parent().unwrap_or(Path::new("/")).to_owned();
    let write = move |file: &mut File| {
        let mut writer = Writer::new(file, &key)?;
        while let Some(part) = parts.blocking_recv() {
            let part = part.map_err(|status| io::Error::other(status.message().to_owned()))?;
            if !disk::has_room_for_backups(&folder) {
                return Err(io::Error::other("its disk is nearly full"));
            }
            for warning in &part.warnings {
                warn!(warning, "the backup is not an exact copy");
            }
            writer.add(part.name(), part.data())?;
        }
        writer.finish().map(drop)
    };
    let written = roadstead_client::spawn_blocking(move || {
        durable::replace_with(&path, write).map_err(|error| failed(&path, &error))
    });
    Ok(written.await??)
}

fn failed(path: &Path, error: &io::Error) -> String {
    format!("cannot write {}: {error}", path.display())
}

/// Returns the backups older than the newest `keep`, and partial files left by a crash.
fn surplus(names: Vec<String>, prefix: &str, keep: u32) -> Vec<String> {
    let own = names.into_iter().filter(|name| name.starts_with(prefix));
    let (drafts, mut backups): (Vec<_>, Vec<_>) = own.partition(|name| name.ends_with(DRAFT));
    backups.retain(|name| name.ends_with(EXTENSION));
    backups.sort();
    backups.truncate(backups.len().saturating_sub(keep as usize));
    [backups, drafts].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_oldest_backups_of_this_control_plane_go() {
        let names = [
            "a-3.tar.age",
            "a-1.tar.age",
            "b-0.tar.age",
            "a-0.txt",
            "a-4.tar.new",
            "a-2.tar.age",
        ];
        assert_eq!(
            surplus(names.map(str::to_owned).into(), "a-", 2),
            ["a-1.tar.age", "a-4.tar.new"]
        );
    }
}
