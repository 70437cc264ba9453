//! Tests for volume snapshot scheduling, retention and health reporting.

use std::time::Duration;

use roadstead_core::health::Health;
use roadstead_core::state::sealed::Sealed;
use roadstead_core::state::sealed::rotation::RotationStep;
use roadstead_core::state::volume::{Cause, VolumeChange};
use roadstead_core::{Command, recovery};

use crate::fleet::Fleet;
use crate::volume_fleet::{MOUNTS, assert_rejected, data};

/// Returns where each snapshot is, newest first.
fn stores(fleet: &Fleet) -> Vec<String> {
    let snapshots = fleet.state.snapshots_of(&data()).into_iter();
    snapshots
        .map(|(repository, _)| fleet.state.store_name(&repository.store))
        .collect()
}

#[test]
fn a_new_volume_is_snapshotted_to_another_host_after_a_minute_and_then_hourly() {
    let mut fleet = Fleet::with_database(&[]);
    for (seconds, count) in [(50, 0), (10, 1), (3590, 1), (10, 2)] {
        fleet.skip_seconds(seconds);
        fleet.run_jobs_for(1);
        assert_eq!(stores(&fleet), vec!["host b"; count]);
    }
    fleet.assert_data_health(Health::Healthy, "on host a");
    fleet.skip_seconds(3 * 3600);
    fleet.assert_data_health(Health::Degraded, "one is due every 1h");
}

#[test]
fn a_single_host_keeps_local_snapshots_until_a_second_host_joins() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.create_writer("db", &["data"], &[], |_| {});
    fleet.skip_seconds(3600);
    fleet.run_jobs_for(1);
    assert_eq!(stores(&fleet), ["host a"]);
    fleet.assert_data_health(Health::Healthy, "Add a host");
    assert!(fleet.planner().snapshot(&data()).unwrap().warnings[0].contains("own host"));

    fleet.join_peer("b");
    fleet.skip_seconds(60);
    fleet.run_jobs_for(1);
    assert_eq!(stores(&fleet), ["host b", "host a"]);
}

#[test]
fn the_state_is_backed_up_to_other_hosts_after_a_first_snapshot_but_not_after_later_ones() {
    let mut fleet = Fleet::with_database(&[]);
    let hosts = recovery::hosts(&fleet.state, &|host| host.host_name == "a");
    assert_eq!(
        Vec::from_iter(hosts.iter().map(|host| host.host_name.as_str())),
        ["b", "c"]
    );

    let mut fingerprints = vec![recovery::fingerprint(&fleet.state, &[])];
    for count in [1, 2] {
        fleet.skip_seconds(3600);
        fleet.run_jobs_for(1);
        assert_eq!(stores(&fleet).len(), count);
        fingerprints.push(recovery::fingerprint(&fleet.state, &[]));
    }
    assert_ne!(fingerprints[0], fingerprints[1]);
    assert_eq!(fingerprints[1], fingerprints[2]);
}

#[test]
fn a_volume_from_an_older_agent_has_no_snapshots_until_it_is_configured() {
    let mut fleet = Fleet::new(&[]);
    fleet.join_with("a", &[MOUNTS]);
    fleet.create_writer("db", &["data"], &[], |_| {});
    fleet.join_peer("b");
    assert_rejected(fleet.planner().snapshot(&data()), "does not support");
    assert_rejected(fleet.planner().relocate(&data(), None), "does not support");
    fleet.join_peer("a");
    fleet.skip_seconds(7200);
    assert!(fleet.schedule_jobs().is_empty());
    fleet.assert_data_health(Health::Healthy, "no scheduled snapshots");
    fleet.configure_data("snapshot-keep", Some("3")).unwrap();
    fleet.run_jobs_for(61);
    assert_eq!(stores(&fleet), ["host b"]);
}

#[test]
fn failed_snapshots_back_off_and_then_try_another_host() {
    let mut fleet = Fleet::with_database(&[]);
    fleet.skip_seconds(60);
    for backoff in [30, 60, 120] {
        assert_eq!(fleet.schedule_jobs(), ["snapshot"]);
        fleet.fail_job(Cause::UnreachablePeer);
        fleet.assert_data_health(
            Health::Degraded,
            "no space left. To retry now, run `ctl volume snapshot data --cluster default`.",
        );
        fleet.skip_seconds(backoff - 1);
        assert!(fleet.schedule_jobs().is_empty());
        fleet.skip_seconds(1);
    }
    fleet.run_jobs_for(1);
    assert_eq!(stores(&fleet), ["host c"]);
    fleet.assert_data_health(Health::Healthy, "on host a");
}

#[test]
fn retention_keeps_the_newest_the_daily_and_the_manual_snapshots() {
    let mut fleet = Fleet::with_database(&[("snapshot-keep", "2"), ("snapshot-keep-daily", "2")]);
    fleet.start_job(fleet.planner().snapshot(&data()));
    for _ in 0..=60 {
        fleet.run_jobs_for(2);
        fleet.skip_seconds(3600);
    }
    let snapshots = fleet.state.snapshots_of(&data());
    let hours = Vec::from_iter(
        snapshots
            .iter()
            .map(|(_, snapshot)| snapshot.taken_at.0 / 3_600_000),
    );
    assert_eq!(hours, [60, 59, 47, 0]);
    assert!(snapshots[0].0.expired.is_empty(), "the others were pruned");
}

#[test]
fn a_running_snapshot_keeps_its_key_and_the_next_one_uses_the_rotated_key() {
    let mut fleet = Fleet::with_database(&[]);
    fleet.state.sealing_key = Some("old".to_owned());
    let job = fleet.start_job(fleet.planner().snapshot(&data()));
    let old_key = Sealed {
        bytes: vec![0; 40],
        with: "new".to_owned(),
        kms_key: None,
    };
    fleet.apply(Command::RotateSealingKey(RotationStep::Start {
        fingerprint: "new".to_owned(),
        replaces: "old".to_owned(),
        retired_keys: [("old".to_owned(), old_key)].into(),
        at: fleet.now,
    }));
    assert_eq!(fleet.state.volume_job_key(job.id), Some("old"));
    fleet.run_jobs_for(1);
    fleet.start_job(fleet.planner().snapshot(&data()));
    fleet.run_jobs_for(1);
    let snapshots = fleet.state.snapshots_of(&data()).into_iter();
    let keys = Vec::from_iter(snapshots.map(|(repository, _)| repository.sealing_key.as_deref()));
    assert_eq!(keys, [Some("new"), Some("old")]);
}

#[test]
fn a_damaged_snapshot_is_reported_and_not_restored() {
    let mut fleet = Fleet::with_database(&[]);
    fleet.run_jobs_for(60);
    fleet.start_job(fleet.planner().drill(&data(), None));
    fleet.fail_job(Cause::Damage);
    fleet.assert_data_health(Health::Degraded, "on host b is damaged");
    assert_rejected(
        fleet.planner().restore(&data(), None, None, None),
        "no intact snapshot",
    );
}

#[test]
fn settings_override_labels_and_another_family_does_not_clear_them() {
    let mut fleet = Fleet::with_database(&[("snapshot-keep", "2"), ("failover-after", "1m")]);
    fleet.create_writer("migration", &["data"], &[], |_| {});
    for (value, expected) in [(Some("9"), 9), (None, 2)] {
        fleet.configure_data("snapshot-keep", value).unwrap();
        assert_eq!(
            fleet.state.volumes[&data()].protection.policy().keep,
            expected
        );
    }
    assert_rejected(
        fleet.configure_data("snapshot-keep", Some("0")),
        "from 1 to 200",
    );
    assert_rejected(
        fleet.configure_data("snapshot-evry", Some("1h")),
        "is unknown",
    );
    assert_rejected(
        fleet.configure_data("snapshot-every", Some("off")),
        "needs scheduled snapshots",
    );
}

#[test]
fn a_restored_control_plane_lists_the_newer_snapshots_before_a_failover() {
    let mut fleet = Fleet::with_database(&[("snapshot-every", "10s")]);
    fleet.run_jobs_for(10);
    let backup = fleet.state.clone();
    fleet.run_jobs_for(10);
    let newest = fleet.planner().drill(&data(), None).unwrap();
    let VolumeChange::EndJob(_, listing) = fleet.job_success(&newest) else {
        panic!("a success ends the job");
    };
    fleet.state = backup;
    fleet.apply(Command::BeginRestore {
        lost_servers: Vec::new(),
        grace: Duration::ZERO,
        checks_copies: false,
        at: fleet.now,
    });
    fleet.apply(Command::FinishRestore);
    fleet.set_agent_connected("a", false);
    assert_rejected(
        fleet.planner().failover(&data(), None, None),
        "being refreshed",
    );
    assert_eq!(fleet.schedule_jobs(), ["prune"]);
    let prune = fleet.state.volume_jobs().next().unwrap().id;
    fleet
        .change_volumes(VolumeChange::EndJob(prune, listing))
        .unwrap();
    assert_eq!(stores(&fleet), ["host b"; 2]);
    assert_eq!(
        fleet.planner().failover(&data(), None, None).unwrap().parts,
        newest.parts
    );
}
