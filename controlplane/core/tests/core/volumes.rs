//! Tests for persistent volumes and volume restores.

use roadstead_core::id::{ContainerInstanceId, TaskId, VolumeId};
use roadstead_core::state::limits::MAX_VOLUMES;
use roadstead_core::state::volume::VolumeFiles;
use roadstead_core::{ClusterState, Command, Rejection, Timestamp};

use crate::world::{World, cluster};

/// A generation that the log never assigns.
const RESTORED: u64 = 1 << 63;

fn restore(state: &mut ClusterState, on: &ContainerInstanceId) -> Result<(), Rejection> {
    let restored = Command::RestoreVolume {
        id: data(),
        container_instance: on.clone(),
        generation: RESTORED,
        at: Timestamp(2_000_000),
    };
    state.apply(restored).map(drop)
}

fn data() -> VolumeId {
    VolumeId {
        cluster: cluster(),
        name: "data".into(),
    }
}

fn removed(state: &ClusterState) -> Vec<(&ContainerInstanceId, u64)> {
    let removed = state.removed_volumes.keys();
    removed
        .map(|volume| (&volume.container_instance, volume.generation))
        .collect()
}

#[test]
fn restored_files_do_not_take_the_place_of_those_that_a_task_has() {
    let mut world = World::new(50, 200);
    world.keep_a_volume();
    let (mut state, _) = world.into_parts();
    let before = state.volumes[&data()].clone();
    let refused = restore(&mut state, &before.container_instance).unwrap_err();
    assert!(refused.message.contains("in use by task db-1"), "{refused}");
    assert_eq!(state.volumes[&data()], before);
    assert!(removed(&state).is_empty());
}

#[test]
fn restored_files_may_be_on_another_host() {
    let mut world = World::new(50, 200);
    world.keep_a_volume();
    world.end_task(&TaskId::new("db-1"));
    let (mut state, _) = world.into_parts();
    let before = state.volumes[&data()].clone();
    let mut instances = state.container_instances.keys();
    let other = instances.find(|id| **id != before.container_instance);
    let other = other.expect("the world has several").clone();
    restore(&mut state, &other).unwrap();
    let after = &state.volumes[&data()];
    assert_eq!(
        (&after.container_instance, after.generation),
        (&other, RESTORED)
    );
    let old = (&before.container_instance, before.generation);
    assert_eq!(removed(&state), [old]);

    let nowhere = restore(&mut state, &ContainerInstanceId::new("gone")).unwrap_err();
    assert!(nowhere.message.contains("has left cluster"), "{nowhere}");
}

#[test]
fn a_host_hears_of_files_that_became_no_volume() {
    let mut world = World::new(50, 200);
    world.keep_a_volume();
    let (mut state, _) = world.into_parts();
    let files = |generation| VolumeFiles {
        container_instance: state.volumes[&data()].container_instance.clone(),
        name: "data".into(),
        generation,
    };
    let (volume, half) = (files(state.volumes[&data()].generation), files(RESTORED));
    let host = half.container_instance.clone();
    let mut discard = |volume| {
        let at = Timestamp(0);
        state.apply(Command::DiscardVolume { volume, at }).unwrap();
        let is_notified = state.container_instances[&host].desired_version == state.version;
        (is_notified, removed(&state).len())
    };
    assert_eq!(discard(half), (true, 1));
    assert_eq!(discard(volume).1, 1, "a volume stays");
}

#[test]
fn a_task_reserves_the_size_that_it_was_started_with() {
    let mut world = World::new(50, 200);
    world.keep_a_volume();
    let (state, _) = world.into_parts();
    let reserved = &state.tasks[&TaskId::new("db-1")].reserved;
    assert_eq!((reserved.memory_mib, reserved.cpu_units), (200, 64));
}

#[test]
fn at_the_limit_a_restore_replaces_a_volume_but_creates_none() {
    let mut world = World::new(50, 200);
    world.keep_a_volume();
    world.end_task(&TaskId::new("db-1"));
    let (mut state, _) = world.into_parts();
    let volume = state.volumes[&data()].clone();
    for number in 0..MAX_VOLUMES {
        let name = number.to_string();
        state
            .volumes
            .insert(VolumeId { name, ..data() }, volume.clone());
    }
    let mut before_activation = state.clone();
    before_activation.volumes.remove(&data());
    restore(&mut before_activation, &volume.container_instance).unwrap();

    for activation in state.activations() {
        state.apply(activation).unwrap();
    }
    restore(&mut state, &volume.container_instance).unwrap();
    state.volumes.remove(&data());
    let rejection = restore(&mut state, &volume.container_instance).unwrap_err();
    assert!(
        rejection.message.contains("limit of 10000 volumes"),
        "{rejection}"
    );
}
