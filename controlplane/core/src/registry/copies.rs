//! Blob replica placement, and detection of extra or missing copies on a disk or in a bucket.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use crate::state::registry::{Blob, BlobId, Digest, Location, Registry, RegistryChange};

/// Number of servers that store each blob.
pub const COPIES: usize = 2;

/// Ranks servers for storing a blob. The order differs per blob, so disks fill evenly.
#[must_use]
pub fn ranked(digest: &Digest, servers: impl IntoIterator<Item = u64>) -> Vec<u64> {
    let mut servers: Vec<_> = servers.into_iter().collect();
    servers.sort_by_key(|server| {
        BuildHasherDefault::<DefaultHasher>::default().hash_one((digest, server))
    });
    servers
}

/// Returns the files in a location that will never be read again. A stale state is safe: it only finds a subset.
#[must_use]
pub fn superfluous<'a>(
    registry: &Registry,
    location: Location,
    files: &'a BTreeMap<BlobId, u64>,
) -> Vec<&'a BlobId> {
    let is_superfluous = |file: &&BlobId| match registry
        .blobs
        .get(&file.digest)
        .filter(|blob| blob.generation == file.generation)
    {
        Some(blob) => has_moved(blob, location),
        None => file.generation <= registry.generation,
    };
    files.keys().filter(is_superfluous).collect()
}

/// Returns the changes that make the state match a location's actual files. `files` must be listed after reading the
/// state.
#[must_use]
pub fn corrections(
    registry: &Registry,
    location: Location,
    files: &BTreeMap<BlobId, u64>,
) -> Vec<RegistryChange> {
    let correction = |(digest, blob): (&Digest, &Blob)| {
        let id = blob.id(digest);
        let is_stored = files.get(&id) == Some(&blob.size) && !has_moved(blob, location);
        match (blob.copies.contains(&location), is_stored) {
            (true, false) => Some(RegistryChange::RemoveCopy { blob: id, location }),
            (false, true) if blob.references > 0 => Some(RegistryChange::AddCopies {
                blob: id,
                locations: vec![location],
            }),
            (true, true) | (false, _) => None,
        }
    };
    registry.blobs.iter().filter_map(correction).collect()
}

/// Returns the changes that forget copies on servers that are no longer members.
#[must_use]
pub fn of_former_members(registry: &Registry, members: &BTreeSet<u64>) -> Vec<RegistryChange> {
    let locations: BTreeSet<_> = registry
        .blobs
        .values()
        .flat_map(|blob| &blob.copies)
        .collect();
    let former = locations
        .into_iter()
        .filter(|location| matches!(location, Location::Server(id) if !members.contains(id)));
    former
        .flat_map(|location| corrections(registry, *location, &BTreeMap::new()))
        .collect()
}

/// Returns the blobs that `server` must copy, to the bucket if there is one and otherwise to its own disk. Of the
/// `present` servers, only those in `room` receive a copy.
#[must_use]
pub fn wanted(
    registry: &Registry,
    server: u64,
    present: &BTreeSet<u64>,
    room: &BTreeSet<u64>,
) -> Vec<BlobId> {
    let is_wanted = |(digest, blob): &(&Digest, &Blob)| {
        let holders = holders(blob, present);
        let candidates = match registry.settings.bucket {
            Some(_) => holders,
            None if (1..COPIES).contains(&holders.len()) => room - &holders,
            None => return false,
        };
        ranked(digest, candidates).first() == Some(&server)
    };
    on_servers(registry)
        .filter(is_wanted)
        .map(|(digest, blob)| blob.id(digest))
        .collect()
}

/// Counts the blobs that no other reachable server has.
#[must_use]
pub fn only_on(registry: &Registry, server: u64, present: &BTreeSet<u64>) -> usize {
    on_servers(registry)
        .filter(|(_, blob)| holders(blob, present) == [server].into())
        .count()
}

/// Reports blobs that have too few copies on reachable servers.
#[must_use]
pub fn problems(registry: &Registry, members: usize, present: &BTreeSet<u64>) -> Vec<String> {
    let with = |copies| {
        on_servers(registry).filter(move |(_, blob)| holders(blob, present).len() == copies)
    };
    let mut problems = Vec::new();
    let missing: BTreeSet<_> = with(0).map(|(digest, _)| digest).collect();
    if !missing.is_empty() {
        let hit = registry.repositories.iter().filter(|(_, repository)| {
            repository
                .links
                .keys()
                .chain(repository.images.keys())
                .any(|digest| missing.contains(digest))
        });
        let names: String = hit
            .take(5)
            .map(|(name, _)| format!(", of {name}"))
            .collect();
        problems.push(format!("{} blob(s) have no copy that can be read{names}. Start the servers that had them, or push the images again.", missing.len()));
    }
    let single = with(1).count();
    if single > 0 && members > 1 {
        let after = humantime::format_duration(registry.settings.repair_after);
        problems.push(format!("{single} blob(s) have one copy only. A server with free space will make another, after {after} if their server is only unreachable."));
    }
    problems
}

fn on_servers(registry: &Registry) -> impl Iterator<Item = (&Digest, &Blob)> {
    registry
        .blobs
        .iter()
        .filter(|(_, blob)| blob.references > 0 && !blob.copies.contains(&Location::Bucket))
}

fn holders(blob: &Blob, present: &BTreeSet<u64>) -> BTreeSet<u64> {
    present
        .iter()
        .copied()
        .filter(|server| blob.copies.contains(&Location::Server(*server)))
        .collect()
}

fn has_moved(blob: &Blob, from: Location) -> bool {
    from != Location::Bucket && blob.copies.contains(&Location::Bucket)
}
