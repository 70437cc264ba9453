//! Moves, drains and failovers of volumes.

use roadstead_core::health::{self, Health};
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::document::project::host_pin;
use roadstead_core::state::placement::Constraint;
use roadstead_core::state::volume::VolumeChange::{AdvanceJob, StartJob};
use roadstead_core::state::volume::{Cause, Phase};
use roadstead_core::{Command, notify};

use crate::fleet::{Fleet, member_of};
use crate::volume_fleet::{assert_rejected, data, volume};

#[test]
fn a_move_switches_files_only_after_the_task_has_stopped() {
    let mut fleet = Fleet::with_database(&[]);
    let (old, tasks) = (fleet.state.files_of(&data()).unwrap(), fleet.wanted("db"));
    let job = fleet.start_job(fleet.planner().relocate(&data(), None));
    fleet.assert_data_health(Health::Changing, "A move is in progress");
    let snapshot = fleet.planner().snapshot(&data()).unwrap();
    assert_rejected(
        fleet.change_volumes(StartJob(Box::new(snapshot))),
        "another job",
    );
    for phase in [Phase::Ready, Phase::Stopping] {
        assert_eq!(fleet.wanted("db"), tasks);
        fleet.change_volumes(AdvanceJob(job.id, phase)).unwrap();
        assert_rejected(
            fleet.change_volumes(AdvanceJob(job.id, Phase::Finishing)),
            "another phase",
        );
        assert_rejected(
            fleet.change_volumes(fleet.job_success(&job)),
            "have not stopped",
        );
    }
    fleet.run_healthy_for(10);
    assert!(fleet.wanted("db").is_empty(), "the volume is locked");
    assert!(fleet.state.removed_volumes.is_empty());
    fleet.run_jobs_for(5);
    assert_eq!(fleet.task_hosts("db"), ["b"]);
    assert!(fleet.state.removed_volumes.contains_key(&old));
    assert_rejected(fleet.change_volumes(fleet.job_success(&job)), "has ended");
}

#[test]
fn a_move_that_loses_its_destination_in_any_phase_leaves_the_volume_in_place() {
    for count in 0..=3 {
        let mut fleet = Fleet::with_database(&[]);
        let old = fleet.state.files_of(&data());
        let job = fleet.start_job(fleet.planner().relocate(&data(), None));
        for phase in [Phase::Ready, Phase::Stopping, Phase::Finishing]
            .into_iter()
            .take(count)
        {
            fleet.change_volumes(AdvanceJob(job.id, phase)).unwrap();
            fleet.run_healthy_for(2);
        }
        fleet.set_agent_connected("b", false);
        fleet.skip_seconds(10);
        fleet.run_jobs_for(5);
        assert_eq!(fleet.state.files_of(&data()), old);
        assert_eq!(fleet.task_hosts("db"), ["a"]);
        let removed = fleet
            .state
            .removed_volumes
            .keys()
            .map(|files| files.generation);
        assert_eq!(Vec::from_iter(removed), [job.id]);
    }
}

#[test]
fn an_unusable_destination_is_rejected_with_the_reason() {
    let mut fleet = Fleet::with_database(&[]);
    fleet.set_agent_connected("b", false);
    fleet.set_host_status("c", InstanceStatus::Draining);
    for (host, reason) in [
        ("a", "already on host a"),
        ("b", "is disconnected"),
        ("c", "is draining"),
        ("d", "another host of its cluster"),
    ] {
        assert_rejected(
            fleet
                .planner()
                .relocate(&data(), Some(&ContainerInstanceId::new(host))),
            reason,
        );
    }
}

#[test]
fn volumes_that_tasks_share_move_together() {
    let mut fleet = Fleet::with_database(&[]);
    fleet.create_writer("archiver", &["data", "wal"], &[], |_| {});
    fleet.create_writer("shipper", &["wal", "queue"], &[], |_| {});
    let job = fleet.start_job(fleet.planner().relocate(&data(), None));
    assert!(job.concerns(&volume("queue")));
    fleet.run_jobs_for(10);
    for name in ["db", "archiver", "shipper"] {
        assert_eq!(fleet.task_hosts(name), ["b"]);
    }
}

#[test]
fn pins_follow_a_volume_but_other_constraints_prevent_its_move() {
    let constrained = |constraint: Constraint| {
        let mut fleet = Fleet::of_peers(&["a", "b"]);
        fleet.create_writer("db", &["data"], &[], |spec| {
            spec.settings.placement_constraints.push(constraint);
        });
        fleet
    };
    for pin in [Constraint::SameInstance, member_of(&host_pin("a"))] {
        let mut fleet = constrained(pin);
        for host in ["b", "a"] {
            fleet.start_job(fleet.planner().relocate(&data(), None));
            fleet.run_jobs_for(10);
            assert_eq!(fleet.task_hosts("db"), [host]);
        }
    }
    let fleet = constrained(member_of("attribute:ecs.availability-zone == a"));
    assert_rejected(fleet.planner().relocate(&data(), None), "(service db)");
}

#[test]
fn a_drain_keeps_the_task_running_until_its_volume_is_copied() {
    let mut fleet = Fleet::with_database(&[("snapshot-every", "off")]);
    fleet.set_host_status("a", InstanceStatus::Draining);
    assert_eq!(fleet.schedule_jobs(), ["move"]);
    fleet.set_host_status("a", InstanceStatus::Active);
    assert!(fleet.schedule_jobs().is_empty());
    fleet.set_host_status("a", InstanceStatus::Draining);
    assert_eq!(fleet.schedule_jobs(), ["move"]);
    fleet.fail_job(Cause::DiskFull);
    fleet.run_jobs_for(25);
    fleet.assert_data_health(Health::Degraded, "has not moved");
    assert_eq!(fleet.task_hosts("db"), ["a"]);
    fleet.run_jobs_for(15);
    assert_eq!(fleet.task_hosts("db"), ["b"]);
}

#[test]
fn a_failover_fences_the_old_task_and_keeps_its_files() {
    let mut fleet = Fleet::with_database(&[]);
    fleet.run_jobs_for(60);
    let (old, task) = (
        fleet.state.files_of(&data()).unwrap(),
        fleet.wanted("db").remove(0),
    );
    assert_rejected(
        fleet.planner().failover(&data(), None, None),
        "is connected",
    );
    fleet.set_agent_connected("a", false);
    fleet.run_jobs_for(120);
    fleet.assert_data_health(Health::Down, "ctl volume failover data");
    assert_rejected(
        fleet.configure_data("failover-after", Some("30s")),
        "is disconnected",
    );
    fleet.start_job(fleet.planner().failover(&data(), None, None));
    fleet.run_jobs_for(5);
    assert_eq!(fleet.task_hosts("db"), ["c"], "b has the snapshots");
    assert!(fleet.state.storage.fences.contains_key(&task.id));
    assert!(
        fleet.state.volumes[&data()]
            .protection
            .kept_copies
            .contains(&old)
    );
    assert!(fleet.state.removed_volumes.is_empty());
}

#[test]
fn an_automatic_failover_waits_for_its_delay_and_yields_to_a_returning_host() {
    let mut fleet = Fleet::with_database(&[("failover-after", "30s")]);
    fleet.run_jobs_for(60);
    for (returns, host) in [(true, "a"), (false, "c")] {
        fleet.set_agent_connected("a", false);
        fleet.skip_seconds(29);
        assert!(fleet.schedule_jobs().is_empty());
        fleet.skip_seconds(1);
        assert_eq!(fleet.schedule_jobs(), ["failover"]);
        let success = fleet.job_success(fleet.state.job_of(&data()).unwrap());
        if returns {
            fleet.set_agent_connected("a", true);
        }
        fleet.change_volumes(success).unwrap();
        fleet.run_healthy_for(5);
        assert_eq!(fleet.task_hosts("db"), [host]);
    }
}

#[test]
fn a_group_does_not_fail_over_with_an_unprotected_volume() {
    let mut fleet = Fleet::with_database(&[("failover-after", "30s")]);
    fleet.run_jobs_for(60);
    fleet.create_writer("archiver", &["data", "wal"], &[], |_| {});
    fleet.set_agent_connected("a", false);
    fleet.run_jobs_for(40);
    fleet.assert_data_health(Health::Down, "has no automatic failover");
    assert_rejected(
        fleet.planner().failover(&data(), None, None),
        "starts empty",
    );
}

#[test]
fn deregistering_a_lost_host_fences_its_writer_for_a_later_failover() {
    let mut fleet = Fleet::with_database(&[]);
    fleet.run_jobs_for(60);
    let task = fleet.wanted("db").remove(0);
    fleet.set_agent_connected("a", false);
    let (id, at) = (&task.container_instance, fleet.now);
    let deregister = |force| Command::DeregisterContainerInstance {
        id: id.clone(),
        force,
        at,
    };
    assert_rejected(fleet.state.apply(deregister(false)), "ctl volume failover");
    fleet.apply(deregister(true));
    fleet.start_job(fleet.planner().failover(&data(), None, None));
    fleet.run_jobs_for(5);
    assert_eq!(fleet.task_hosts("db"), ["c"]);
    assert!(fleet.state.storage.fences.contains_key(&task.id));
}

#[test]
fn a_failover_does_not_undo_a_restore_silently() {
    let mut fleet = Fleet::with_database(&[]);
    fleet.run_jobs_for(70);
    fleet.start_job(fleet.planner().restore(&data(), None, None, None));
    fleet.run_jobs_for(10);
    fleet.set_agent_connected("a", false);
    assert_rejected(
        fleet.planner().failover(&data(), None, None),
        "can undo that restore",
    );
    assert!(
        fleet
            .planner()
            .failover(&data(), Some("latest"), None)
            .is_ok()
    );
    fleet.set_agent_connected("a", true);
    fleet.run_jobs_for(60);
    fleet.set_agent_connected("a", false);
    assert!(fleet.planner().failover(&data(), None, None).is_ok());
}

#[test]
fn the_notification_of_a_lost_host_advises_a_failover() {
    let (mut fleet, mut tracker) = (Fleet::with_database(&[]), notify::Tracker::default());
    fleet.run_jobs_for(90);
    fleet.set_agent_connected("a", false);
    for _ in 0..12 {
        fleet.skip_seconds(5);
        let rows = health::rows(
            &fleet.state,
            &health::HealthObservations::default(),
            fleet.now,
        );
        for command in tracker.decide(&fleet.state, health::problems(rows), &[], fleet.now) {
            fleet.apply(command);
        }
    }
    let incidents = notify::incidents(&fleet.state);
    let host = incidents
        .iter()
        .find(|incident| incident.alert.host.is_some())
        .unwrap();
    assert!(
        host.alert.next_step.contains("ctl volume failover data"),
        "{host:?}"
    );
}
