//! Decides which volumes, host paths and images a backup does not cover.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::ClusterState;
use roadstead_core::id::VolumeId;
use roadstead_core::state::registry::{Blob, Digest};
use roadstead_core::state::task_definition::may_hold_data;
use roadstead_proto::console::{BackupGaps, OffHostSnapshot, UncoveredHostPath, UncoveredVolume};

use super::{NamedImage, named_images, volumes};
use crate::convert::seconds;

/// Returns the data that a backup of `state` cannot restore, given the volumes and blobs that it contains.
pub(super) fn gaps(
    state: &ClusterState,
    has_volume: impl Fn(&VolumeId) -> bool,
    has_blob: impl Fn(&Digest, &Blob) -> bool,
) -> BackupGaps {
    // A bucket outlives the servers.
    let survives = |digest: &Digest| {
        let blob = state.registry.blobs.get(digest);
        blob.is_some_and(|blob| blob.is_in_bucket() || has_blob(digest, blob))
    };
    let mut images = named_images(&state.registry);
    images.retain(|image| !image.blobs().all(survives));
    let missing = state.volumes.keys().filter(|id| !has_volume(id));
    BackupGaps {
        volumes: missing.map(|id| uncovered_volume(state, id)).collect(),
        host_paths: host_paths(state),
        images: images.iter().map(NamedImage::name).collect(),
    }
}

fn uncovered_volume(state: &ClusterState, id: &VolumeId) -> UncoveredVolume {
    let newest = state.newest_off_host_snapshot(id);
    UncoveredVolume {
        name: Some(volumes::name(id)),
        newest_snapshot: newest.map(|(repository, snapshot)| OffHostSnapshot {
            taken_at: Some(seconds(snapshot.taken_at)),
            location: Some(state.store_name(&repository.store)),
        }),
    }
}

/// Includes each family's newest active revision, because a scheduled job has no task between its runs.
fn host_paths(state: &ClusterState) -> Vec<UncoveredHostPath> {
    let mut newest = BTreeMap::new();
    for (id, definition) in &state.task_definitions {
        if definition.deregistered_at.is_none() {
            newest.insert(&id.family, id);
        }
    }
    let mut in_use = BTreeSet::from_iter(newest.into_values());
    let services = state.active_services();
    in_use.extend(services.map(|service| &service.spec.task_definition));
    let tasks = state.tasks.values().filter(|task| !task.stopped());
    in_use.extend(tasks.map(|task| &task.task_definition));

    let mut writers: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for definition in in_use
        .into_iter()
        .filter_map(|id| state.task_definitions.get(id))
    {
        for path in definition
            .content
            .writable_host_paths()
            .filter(|path| may_hold_data(path))
        {
            writers
                .entry(path)
                .or_default()
                .insert(definition.id.family.to_string());
        }
    }
    let paths = writers
        .into_iter()
        .map(|(path, families)| UncoveredHostPath {
            path: Some(path.to_owned()),
            families: Vec::from_iter(families),
        });
    paths.collect()
}

#[cfg(test)]
mod tests {
    use roadstead_core::Timestamp;
    use roadstead_core::state::registry::Location;

    use super::*;
    use crate::backup::images::tests::{digest, registry};

    #[test]
    fn a_missing_layer_uncovers_its_index_unless_a_bucket_has_it() {
        for (location, expected) in [
            (Location::Server(1), vec!["web:1"]),
            (Location::Bucket, Vec::new()),
        ] {
            let mut state = ClusterState::default();
            state.registry.repositories = registry().repositories;
            for number in 1..=4 {
                let blob = Blob {
                    size: 1,
                    generation: 1,
                    copies: vec![location],
                    references: 1,
                    needed_at: Timestamp(0),
                };
                state.registry.blobs.insert(digest(number), blob);
            }
            assert_eq!(gaps(&state, |_| true, |_, _| true), BackupGaps::default());
            let partial = gaps(&state, |_| true, |blob, _| *blob != digest(4));
            assert_eq!(partial.images, expected);
        }
    }
}
