//! A restored control plane does not return a volume to older data by itself.

use std::time::Duration;

use roadstead_core::health::{self, Health, HealthObservations};
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::task::{HealthStatus, LastStatus};
use roadstead_core::state::volume::{HostCopy, VolumeChange, VolumeFiles};
use roadstead_core::{ClusterState, Command};

use crate::fleet::{Fleet, service};
use crate::volume_fleet::{assert_rejected, data};

/// The volume copies that each host has recorded.
struct Records(Vec<(ContainerInstanceId, Vec<HostCopy>)>);

impl Fleet {
    /// Restores a backup while every host knows the newest state.
    fn restore(&mut self, backup: ClusterState) -> Records {
        let state = &self.state;
        let records = state.container_instances.keys().map(|host| {
            let copies = state
                .confirmed_copies_on(host)
                .map(|(id, generation, is_current)| HostCopy {
                    name: id.name.clone(),
                    generation,
                    cluster: Some(id.cluster.clone()),
                    is_current,
                    version: state.version,
                });
            (host.clone(), copies.collect())
        });
        let records = Records(records.collect());
        self.state = backup;
        self.apply(Command::BeginRestore {
            lost_servers: Vec::new(),
            grace: Duration::ZERO,
            checks_copies: true,
            at: self.now,
        });
        self.apply(Command::FinishRestore);
        records
    }

    fn report_copies(&mut self, records: &Records, hosts: &[&str]) {
        for (host, copies) in records
            .0
            .iter()
            .filter(|(host, _)| hosts.contains(&host.as_str()))
        {
            self.apply(VolumeChange::CheckCopies(host.clone(), copies.clone()).at(self.now));
        }
    }

    fn choose_copy(&mut self, files: &VolumeFiles) {
        self.apply(Command::UseVolumeCopy {
            id: data(),
            container_instance: files.container_instance.clone(),
            generation: files.generation,
            at: self.now,
        });
    }

    fn files(&self) -> VolumeFiles {
        self.state.files_of(&data()).expect("the volume exists")
    }

    fn reasons(&self) -> Vec<String> {
        let rows = health::problems(health::rows(
            &self.state,
            &HealthObservations::default(),
            self.now,
        ));
        rows.into_iter().filter_map(|row| row.reason).collect()
    }
}

/// Returns a fleet that was restored from before a failover from `a` to `c`, and the files on `c`.
fn restored_after_failover() -> (Fleet, Records, VolumeFiles) {
    let mut fleet = Fleet::with_database(&[("snapshot-every", "10s")]);
    fleet.run_jobs_for(15);
    let backup = fleet.state.clone();
    fleet.set_agent_connected("a", false);
    fleet.start_job(fleet.planner().failover(&data(), None, None));
    fleet.run_jobs_for(5);
    let newer = fleet.files();
    let records = fleet.restore(backup);
    (fleet, records, newer)
}

const ALL: [&str; 3] = ["a", "b", "c"];

#[test]
fn a_task_that_was_stopped_after_the_backup_has_not_failed() {
    let (mut fleet, ..) = restored_after_failover();
    let task = fleet
        .state
        .tasks_with_volume(&data())
        .next()
        .unwrap()
        .clone();
    fleet.report(&task, LastStatus::Stopped, HealthStatus::Unknown);
    assert_eq!(
        fleet.state.services[&service("db")].deployments[0].newest_failure,
        None
    );
    assert!(
        fleet.state.tasks[&task]
            .detailed_stop_reason()
            .contains("restored backup")
    );
}

#[test]
fn nothing_uses_the_older_copy_until_the_operator_chooses() {
    let (mut fleet, records, newer) = restored_after_failover();
    let older = fleet.files();
    assert_rejected(fleet.planner().snapshot(&data()), "reported their copies");
    fleet.report_copies(&records, &ALL);
    fleet.run_healthy_for(120);
    assert_eq!(fleet.wanted("db"), []);
    assert!(!fleet.schedule_jobs().contains(&"snapshot"));
    let advice = format!("ctl volume use data {}", newer.generation);
    fleet.assert_data_health(Health::Down, &advice);
    assert!(
        fleet.state.services[&service("db")]
            .problem
            .clone()
            .unwrap()
            .contains(&advice)
    );
    assert_rejected(fleet.planner().relocate(&data(), None), &advice);

    fleet.choose_copy(&newer);
    fleet.run_healthy_for(60);
    assert_eq!(fleet.task_hosts("db"), ["c"]);
    assert_eq!(
        Vec::from_iter(&fleet.state.volumes[&data()].protection.kept_copies),
        [&older]
    );
    assert_eq!(fleet.state.disputed_copies().count(), 0);
}

#[test]
fn the_advice_names_the_last_of_several_newer_copies() {
    for last in [1001, 1002, 1003] {
        let (mut fleet, mut records, newer) = restored_after_failover();
        let (_, copies) = records
            .0
            .iter_mut()
            .find(|(host, _)| *host == newer.container_instance)
            .unwrap();
        let template = copies.remove(0);
        copies.extend((1001..=1003).map(|generation| HostCopy {
            generation,
            is_current: generation == last,
            ..template.clone()
        }));
        fleet.report_copies(&records, &ALL);
        let advice = format!("Then run `ctl volume use data {last} --cluster default`");
        fleet.assert_data_health(Health::Down, &advice);

        // A backup from the time of the dispute gives the same advice.
        fleet.restore(fleet.state.clone());
        fleet.report_copies(&records, &ALL);
        fleet.assert_data_health(Health::Down, &advice);
    }
}

#[test]
fn after_the_choice_a_late_host_disputes_only_a_copy_that_it_knows_as_current() {
    for is_current in [false, true] {
        let (mut fleet, records, newer) = restored_after_failover();
        fleet.report_copies(&records, &ALL);
        fleet.choose_copy(&newer);
        let late = HostCopy {
            generation: 1001,
            is_current,
            ..records.0[2].1[0].clone()
        };
        fleet.report_copies(&Records(vec![(records.0[1].0.clone(), vec![late])]), &["b"]);
        let kept = &fleet.state.volumes[&data()].protection.kept_copies;
        assert_eq!(
            kept.iter().any(|files| files.generation == 1001),
            !is_current
        );
        assert_eq!(fleet.state.dispute(&data()).is_some(), is_current);
    }
}

#[test]
fn the_older_copy_cannot_be_deleted_before_the_operator_chooses() {
    let (mut fleet, records, newer) = restored_after_failover();
    fleet.report_copies(&records, &ALL);
    let rejection = fleet
        .change_volumes(VolumeChange::Delete(data()))
        .unwrap_err();
    assert!(
        rejection
            .message
            .contains(&format!("ctl volume use data {}", newer.generation)),
        "{rejection}"
    );
}

#[test]
fn the_operator_can_keep_the_older_copy_and_the_newer_one_stays() {
    let (mut fleet, records, newer) = restored_after_failover();
    fleet.report_copies(&records, &ALL);
    fleet
        .change_volumes(VolumeChange::KeepCurrentCopy(data()))
        .unwrap();
    fleet.run_healthy_for(60);
    assert_eq!(fleet.task_hosts("db"), ["a"]);
    assert!(
        fleet.state.volumes[&data()]
            .protection
            .kept_copies
            .contains(&newer)
    );
    assert!(fleet.state.removed_volumes.is_empty());
}

#[test]
fn the_old_host_alone_shows_that_its_copy_was_replaced() {
    let (mut fleet, records, _) = restored_after_failover();
    fleet.report_copies(&records, &["a", "b"]);
    fleet.set_agent_connected("c", false);
    fleet.assert_data_health(Health::Down, "a host that has not reported: c.");
    fleet.report_copies(&Records(vec![(records.0[2].0.clone(), Vec::new())]), &["c"]);
    fleet.assert_data_health(
        Health::Down,
        "was replaced or deleted after the restored backup",
    );
}

#[test]
fn a_replaced_copy_is_not_recommended_while_its_successor_may_be_on_a_silent_host() {
    let (mut fleet, mut records, newer) = restored_after_failover();
    let intermediate = HostCopy {
        generation: 1001,
        is_current: false,
        ..records.0[2].1[0].clone()
    };
    records.0[1].1.push(intermediate);
    fleet.report_copies(&records, &["a", "b"]);
    fleet.set_agent_connected("c", false);
    let advice = fleet.state.dispute(&data()).unwrap();
    assert!(
        advice.contains("has not reported: c.") && !advice.contains("1001"),
        "{advice}"
    );

    fleet.set_agent_connected("c", true);
    fleet.report_copies(&records, &["c"]);
    fleet.assert_data_health(
        Health::Down,
        &format!(
            "Then run `ctl volume use data {} --cluster default`",
            newer.generation
        ),
    );
}

#[test]
fn a_host_that_returns_late_stops_the_task_on_the_older_copy() {
    let (mut fleet, mut records, _) = restored_after_failover();
    // The old host never learned of the failover.
    records.0[0].1[0].is_current = true;
    fleet.report_copies(&records, &["a", "b"]);
    fleet.set_agent_connected("c", false);
    fleet.run_healthy_for(60);
    let [task] = fleet.wanted("db").try_into().unwrap();

    fleet.set_agent_connected("c", true);
    fleet.report_copies(&records, &["c"]);
    fleet.run_healthy_for(60);
    assert_eq!(fleet.wanted("db"), []);
    assert!(fleet.state.storage.fences.contains_key(&task.id));
}

#[test]
fn a_volume_that_was_created_after_the_backup_does_not_start_empty() {
    let mut fleet = Fleet::of_peers(&ALL);
    let backup = fleet.state.clone();
    fleet.create_writer("db", &["data"], &[], |_| {});
    let files = fleet.files();
    let records = fleet.restore(backup);
    fleet.create_writer("db", &["data"], &[], |_| {});
    assert_eq!(fleet.wanted("db"), [], "the hosts have not reported yet");
    fleet.report_copies(&records, &ALL);
    fleet.run_healthy_for(60);
    assert_eq!(fleet.wanted("db"), []);
    assert!(fleet.reasons().iter().any(|reason| {
        reason.starts_with("Host a has data of volume data, which is not in the restored backup")
    }));

    fleet.choose_copy(&files);
    fleet.run_healthy_for(60);
    assert_eq!(
        (fleet.task_hosts("db"), fleet.files()),
        (vec!["a".to_owned()], files)
    );
}

#[test]
fn a_volume_that_was_recovered_after_the_backup_is_not_purged() {
    let mut fleet = Fleet::with_database(&[]);
    let files = fleet.files();
    let (id, at) = (service("db"), fleet.now);
    fleet.apply(Command::DeleteService {
        id,
        force: true,
        at,
    });
    fleet.run_healthy_for(10);
    fleet.change_volumes(VolumeChange::Delete(data())).unwrap();
    let backup = fleet.state.clone();
    fleet.choose_copy(&files);
    fleet.skip_seconds(30 * 24 * 3600);
    let records = fleet.restore(backup);
    assert_eq!(fleet.state.purge_expired_volumes(fleet.now), []);
    fleet.report_copies(&records, &ALL);
    assert_eq!(fleet.state.purge_expired_volumes(fleet.now), []);
    fleet.choose_copy(&files);
    assert_eq!((fleet.files(), fleet.state.dispute(&data())), (files, None));
}

#[test]
fn an_unchanged_volume_is_not_disputed() {
    let mut fleet = Fleet::with_database(&[]);
    let backup = fleet.state.clone();
    fleet.run_jobs_for(90);
    let records = fleet.restore(backup);
    fleet.report_copies(&records, &ALL);
    assert_eq!(
        (fleet.state.restore_obstacle(&data()), fleet.reasons()),
        (None, Vec::new())
    );
    assert_eq!(fleet.task_hosts("db"), ["a"]);
}

#[test]
fn no_automatic_failover_leaves_a_host_that_has_not_reported_since_the_restore() {
    let mut fleet = Fleet::with_database(&[("failover-after", "30s")]);
    fleet.run_jobs_for(60);
    let records = fleet.restore(fleet.state.clone());
    fleet.report_copies(&records, &["b", "c"]);
    fleet.set_agent_connected("a", false);
    fleet.run_jobs_for(60);
    assert_eq!(fleet.files().container_instance.as_str(), "a");
    fleet.assert_data_health(
        Health::Down,
        "has not connected since the control plane was restored",
    );
    fleet.planner().failover(&data(), None, None).unwrap();

    fleet.report_copies(&records, &["a"]);
    fleet.run_jobs_for(5);
    assert_ne!(fleet.files().container_instance.as_str(), "a");
}

#[test]
fn hosts_keep_their_records_until_the_operator_chooses() {
    let (mut fleet, records, newer) = restored_after_failover();
    let old_host = fleet.files().container_instance;
    let roles = |fleet: &Fleet| {
        let copies = fleet.state.confirmed_copies_on(&old_host);
        Vec::from_iter(copies.map(|(.., is_current)| is_current))
    };
    assert!(roles(&fleet).is_empty());
    fleet.report_copies(&records, &ALL);
    assert!(roles(&fleet).is_empty());
    fleet.choose_copy(&newer);
    assert_eq!(roles(&fleet), [false]);
}
