//! A deleted volume can be recovered for a week.

use roadstead_core::Command;
use roadstead_core::health::{self, HealthObservations};
use roadstead_core::state::container_instance::InstanceCondition;
use roadstead_core::state::volume::{VolumeChange, VolumeFiles};

use crate::fleet::{Fleet, service};
use crate::volume_fleet::{assert_rejected, data};

const DAY: u64 = 24 * 3600;

impl Fleet {
    /// Returns a fleet in which `data` was deleted after one snapshot, and the volume's files.
    fn with_deleted_database() -> (Self, VolumeFiles) {
        let mut fleet = Self::with_database(&[("snapshot-keep", "3")]);
        fleet.skip_seconds(60);
        fleet.run_jobs_for(1);
        assert_eq!(fleet.state.snapshots_of(&data()).len(), 1);
        let files = fleet.state.files_of(&data()).expect("the fleet allows it");
        assert_rejected(fleet.change_volumes(VolumeChange::Delete(data())), "in use");
        fleet.stop_service("db");
        fleet
            .change_volumes(VolumeChange::Delete(data()))
            .expect("the fleet allows it");
        (fleet, files)
    }

    fn stop_service(&mut self, name: &str) {
        let (id, at) = (service(name), self.now);
        self.apply(Command::DeleteService {
            id,
            force: true,
            at,
        });
        self.run_healthy_for(5);
    }

    fn use_copy(&mut self, files: &VolumeFiles) {
        self.apply(Command::UseVolumeCopy {
            id: data(),
            container_instance: files.container_instance.clone(),
            generation: files.generation,
            at: self.now,
        });
    }
}

#[test]
fn files_and_snapshots_are_destroyed_only_after_a_week() {
    let (mut fleet, files) = Fleet::with_deleted_database();
    assert!(fleet.state.volumes.is_empty() && fleet.state.snapshots_of(&data()).is_empty());
    fleet.apply(Command::DiscardVolume {
        volume: files.clone(),
        at: fleet.now,
    });
    fleet.skip_seconds(7 * DAY - 1);
    assert_eq!(fleet.state.purge_expired_volumes(fleet.now), []);
    assert!(fleet.schedule_jobs().is_empty() && fleet.state.removed_volumes.is_empty());

    fleet.skip_seconds(1);
    for command in fleet.state.purge_expired_volumes(fleet.now) {
        fleet.apply(command);
    }
    assert!(fleet.state.removed_volumes.contains_key(&files));
    assert_eq!(fleet.schedule_jobs(), ["prune"]);
}

#[test]
fn a_recovered_volume_has_its_settings_and_snapshots_even_without_its_host() {
    let (mut fleet, files) = Fleet::with_deleted_database();
    let (id, at) = (files.container_instance.clone(), fleet.now);
    fleet.apply(Command::DeregisterContainerInstance {
        id,
        force: true,
        at,
    });
    fleet.use_copy(&files);
    assert_eq!(fleet.state.volumes[&data()].protection.policy().keep, 3);
    assert!(fleet.planner().failover(&data(), None, None).is_ok());

    // The leader may have decided to purge it just before.
    assert_rejected(
        fleet.change_volumes(VolumeChange::Purge(data(), files)),
        "no deleted copy",
    );
    assert_eq!(fleet.state.snapshots_of(&data()).len(), 1);
}

#[test]
fn a_new_volume_of_the_same_name_is_independent_until_the_old_one_is_recovered() {
    let (mut fleet, old) = Fleet::with_deleted_database();
    fleet.create_writer("second", &["data"], &[], |_| {});
    let new = fleet.state.files_of(&data()).unwrap();
    assert_ne!(new, old);
    assert!(fleet.state.snapshots_of(&data()).is_empty());

    fleet.stop_service("second");
    fleet.use_copy(&old);
    assert_eq!(fleet.state.files_of(&data()), Some(old));
    assert!(
        fleet.state.volumes[&data()]
            .protection
            .kept_copies
            .contains(&new)
    );
    assert_eq!(fleet.state.snapshots_of(&data()).len(), 1);
    assert_eq!(fleet.state.deleted_volumes().count(), 0);
}

#[test]
fn a_full_disk_names_the_deleted_volumes_on_it() {
    let (mut fleet, files) = Fleet::with_deleted_database();
    fleet.apply(Command::ReportInstanceCondition {
        id: files.container_instance,
        condition: InstanceCondition::DiskPressure(true),
    });
    let rows = health::rows(&fleet.state, &HealthObservations::default(), fleet.now);
    assert!(
        format!("{rows:?}").contains("deleted volumes: data."),
        "{rows:?}"
    );
}
