//! The backups that the recovery key opens. The leader writes them to its own disk, and sends them to the agents of other hosts.
//!
//! The cluster has only the public half of the key. The schedule is a second document beside the user's, so that neither replaces
//! the other, and a server of format 14 ignores it.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::{IpAddr, UdpSocket};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use parking_lot::Mutex;
use roadstead_client::with_causes;
use roadstead_core::state::container_instance::ContainerInstance;
use roadstead_core::state::document::backup_schedule::{Destination, Schedule, ScheduleKey};
use roadstead_core::state::join::Role;
use roadstead_core::{ClusterState, recovery};
use roadstead_proto::console::RecoveryStatus;
use roadstead_proto::maintenance::StoreBackup;
use roadstead_proto::maintenance::order::Kind;
use tokio::io::AsyncReadExt as _;
use tokio::time::Instant;

use super::schedule::{self, EXTENSION, Failure};
use super::{PIECE, Sources};
use crate::hosts::Hosts;
use crate::jobs::{Job, JobError};
use crate::store::document;
use crate::{Config, clock, disk};

pub(crate) const NAME: &str = "recovery-key";
/// The destination by which a request selects this schedule.
pub(crate) const DESTINATION: &str = "hosts";
/// `ctl server init` leaves the public key in this file of the data directory, until the first leader stores it.
pub const RECIPIENT_FILE: &str = "recovery-key.pub";
/// In the data directory of each role that stores backups.
const FOLDER: &str = "recovery";

const EVERY: Duration = Duration::from_hours(1);
pub(crate) const KEEP: u32 = 24;
const POLL_INTERVAL: Duration = Duration::from_secs(5);
const PART_DEADLINE: Duration = Duration::from_secs(30);
/// After a backup, a change waits this many times as long as the backup took, so that a large state does not keep the leader busy.
const REST_FACTOR: u32 = 10;

/// The last backup of this term that reached all its hosts.
#[derive(Debug, Clone, Copy)]
struct LastBackup {
    fingerprint: u64,
    rests_until: Instant,
}

pub(crate) fn new_schedule(recipient: String) -> Schedule {
    Schedule {
        every: EVERY,
        destination: Destination::Folder(FOLDER.into()),
        keep: KEEP,
        logs: false,
        registry: false,
        volumes: false,
        key: ScheduleKey::Recipient(recipient),
        last: None,
        failure: None,
        hosts: Vec::new(),
        server: None,
    }
}

pub(crate) fn status(state: &ClusterState, config: &Config, servers: usize) -> RecoveryStatus {
    let find = |name| document::find::<Schedule>(state, name).ok().flatten();
    let own = find(NAME);
    // No other host can join `ctl dev`.
    let lacks_key =
        own.is_none() && config.remote.is_some() && !config.data_dir.join(RECIPIENT_FILE).exists();

    let is_on_other_host = own.as_ref().is_some_and(|own| !own.hosts.is_empty());
    let is_in_bucket = find(schedule::NAME).is_some_and(|other| {
        other.last.is_some() && matches!(other.destination, Destination::Bucket { .. })
    });
    let is_alone =
        servers == 1 && state.container_instances.len() <= 1 && state.storage.bucket.is_none();
    let risk = if is_alone {
        "Nothing has left this machine, so losing it loses the cluster's state and volumes."
    } else {
        "The newest backup is neither on another host nor in a bucket."
    };

    let mut described = schedule::described(state, NAME);
    if let Some(described) = &mut described {
        described.destination = Some(DESTINATION.to_owned());
    }
    RecoveryStatus {
        schedule: described,
        recipient: own.and_then(|own| match own.key {
            ScheduleKey::Recipient(recipient) => Some(recipient),
            ScheduleKey::Passphrase(_) => None,
        }),
        lacks_key: Some(lacks_key),
        risk: (!lacks_key && !is_on_other_host && !is_in_bucket).then(|| risk.to_owned()),
    }
}

/// The job driver retries a failure, and reports one that lasts.
pub(crate) fn job<'a>(sources: Sources, hosts: Arc<Hosts>) -> Job<'a> {
    let last = Arc::new(Mutex::new(None));
    Job::every("recovery backup", POLL_INTERVAL, move || {
        let (sources, hosts, last) = (sources.clone(), Arc::clone(&hosts), Arc::clone(&last));
        Box::pin(async move { write_if_due(&sources, &hosts, &last).await })
    })
}

async fn write_if_due(
    sources: &Sources,
    hosts: &Hosts,
    last: &Mutex<Option<LastBackup>>,
) -> Result<(), JobError> {
    adopt_first_key(sources).await?;
    let state = sources.store.newest();
    let Some(schedule) = document::find::<Schedule>(&state, NAME).ok().flatten() else {
        return Ok(());
    };

    let targets = recovery::hosts(&state, &|host| is_local(&host.address));
    let fingerprint = recovery::fingerprint(&state, &targets);
    let started = Instant::now();
    let has_changed = last
        .lock()
        .is_none_or(|last| last.fingerprint != fingerprint && last.rests_until <= started);
    if !has_changed && !schedule.is_due(clock::now()) {
        return Ok(());
    }

    *last.lock() = None;
    Box::pin(write(sources, hosts, &state, &schedule, &targets)).await?;
    *last.lock() = Some(LastBackup {
        fingerprint,
        rests_until: Instant::now() + started.elapsed() * REST_FACTOR,
    });
    Ok(())
}

async fn adopt_first_key(sources: &Sources) -> Result<(), JobError> {
    let path = sources.config.data_dir.join(RECIPIENT_FILE);
    let recipient = match fs::read_to_string(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        read => read.map_err(JobError::new)?,
    };

    document::change(&sources.store, NAME, |_, known: Option<Schedule>| {
        Ok(known.or_else(|| Some(new_schedule(recipient.clone()))))
    })
    .await?;
    fs::remove_file(path).map_err(JobError::new)
}

/// Returns whether an address belongs to this host, which then uses it as the source too. No packet is sent.
fn is_local(address: &str) -> bool {
    let source = |address: IpAddr| {
        let socket = UdpSocket::bind("0.0.0.0:0")?;
        socket.connect((address, 9))?;
        socket.local_addr()
    };
    address.parse().is_ok_and(|address: IpAddr| {
        address.is_loopback() || source(address).is_ok_and(|source| source.ip() == address)
    })
}

/// Writes a backup, sends it to the hosts, and records which of them have it.
async fn write(
    sources: &Sources,
    hosts: &Hosts,
    state: &ClusterState,
    schedule: &Schedule,
    targets: &[&ContainerInstance],
) -> Result<(), JobError> {
    // Backups within one interval replace each other, so that a burst of changes does not expire the older ones.
    let at = clock::now();
    let seconds = at.0.unsigned_abs() / 1000;
    let interval_start = Duration::from_secs(seconds - seconds % schedule.every.as_secs().max(1));
    let name = schedule::file_name(state, UNIX_EPOCH + interval_start);

    let folder = sources.config.data_dir.join(FOLDER);
    let path = folder.join(&name);
    schedule::write_file(sources, schedule, &[], path.clone())
        .await
        .map_err(|error| JobError::new(with_causes(&*error)))?;
    schedule::prune(&folder, &schedule::prefix(state), schedule.keep).map_err(JobError::new)?;

    let mut stored = Vec::new();
    let mut failure = None;
    for host in targets {
        match send(hosts, host, &path, &name, schedule.keep).await {
            Ok(()) => stored.push(host.host_name.clone()),
            Err(error) => failure = Some(format!("host {}: {error}", host.host_name)),
        }
    }

    let mut places = vec![format!("server {}", sources.store.node.id())];
    places.extend(stored.iter().map(|host| format!("host {host}")));
    let location = format!("{FOLDER}/{name} on {}", places.join(", "));
    document::update(&sources.store, NAME, |known: &mut Schedule| {
        // A key that was replaced meanwhile still needs its first backup.
        if known.key == schedule.key {
            known.last = Some((at, location.clone()));
            known.hosts.clone_from(&stored);
        }
    })
    .await?;
    failure.map_or(Ok(()), |failure| Err(JobError::new(failure)))
}

async fn send(
    hosts: &Hosts,
    host: &ContainerInstance,
    path: &Path,
    name: &str,
    keep: u32,
) -> Result<(), Failure> {
    let mut file = tokio::fs::File::open(path).await?;
    let mut offset = 0;
    loop {
        let mut data = Vec::new();
        let length = (&mut file)
            .take(PIECE as u64)
            .read_to_end(&mut data)
            .await?;
        let part = Kind::StoreBackup(StoreBackup {
            name: name.to_owned(),
            offset,
            data,
            keep,
        });
        hosts
            .ask(Role::Agent.name(), host.id.as_str(), part, PART_DEADLINE)
            .await
            .map_err(|status| status.message().to_owned())?;

        if length == 0 {
            return Ok(());
        }
        offset += length as u64;
    }
}

/// Stores a part of a backup on the host that receives it. The file gets its name only when it is complete.
///
/// # Errors
/// Fails if the name is not a backup's, a part is missing, or the disk is nearly full.
pub fn store_part(data_dir: &Path, part: &StoreBackup) -> io::Result<()> {
    let is_valid = part.name.ends_with(EXTENSION) && !part.name.contains('/') && part.keep > 0;
    let Some(prefix_end) = part.name.rfind('-').filter(|_| is_valid) else {
        return Err(io::Error::other("the backup has an invalid name"));
    };

    let folder = data_dir.join(FOLDER);
    let draft = folder.join("draft");
    fs::create_dir_all(&folder)?;
    let mut file = File::options()
        .create(true)
        .append(true)
        .mode(0o600)
        .open(&draft)?;
    if part.offset == 0 {
        file.set_len(0)?;
    }
    if file.metadata()?.len() != part.offset {
        return Err(io::Error::other("a part of the backup is missing"));
    }
    if !disk::has_room_for_backups(&folder) {
        fs::remove_file(draft)?;
        return Err(io::Error::other("its disk is nearly full"));
    }
    if !part.data.is_empty() {
        return file.write_all(&part.data);
    }

    file.sync_all()?;
    fs::rename(draft, folder.join(&part.name))?;
    File::open(&folder)?.sync_all()?;
    schedule::prune(&folder, &part.name[..=prefix_end], part.keep)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn store(directory: &Path, name: &str, offset: u64, data: &str) -> io::Result<()> {
        let part = StoreBackup {
            name: name.to_owned(),
            offset,
            data: data.into(),
            keep: 1,
        };
        store_part(directory, &part)
    }

    #[test]
    fn only_a_complete_backup_replaces_an_older_one() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path();
        let read = |name: &str| fs::read_to_string(data.join(FOLDER).join(name)).ok();
        for name in ["other-1.tar.age", "own-1.tar.age"] {
            store(data, name, 0, "old").unwrap();
            store(data, name, 3, "").unwrap();
        }

        store(data, "own-2.tar.age", 0, "interrupted").unwrap();
        store(data, "own-2.tar.age", 0, "new").unwrap();
        store(data, "own-2.tar.age", 7, "").unwrap_err();
        assert_eq!(read("own-1.tar.age").as_deref(), Some("old"));
        assert_eq!(read("own-2.tar.age"), None);

        store(data, "own-2.tar.age", 3, "").unwrap();
        assert_eq!(read("own-1.tar.age"), None);
        assert_eq!(read("own-2.tar.age").as_deref(), Some("new"));
        assert_eq!(read("other-1.tar.age").as_deref(), Some("old"));
    }

    #[test]
    fn a_name_cannot_leave_the_folder() {
        let directory = tempfile::tempdir().unwrap();
        for name in ["../own-1.tar.age", "own-1.toml", ""] {
            store(directory.path(), name, 0, "").unwrap_err();
        }
    }
}
