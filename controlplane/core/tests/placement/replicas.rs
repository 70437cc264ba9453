//! Services whose replicas have numbers and their own volumes.

use std::collections::BTreeMap;

use roadstead_core::id::{TaskDefinitionId, TaskId};
use roadstead_core::network::names::primary_task;
use roadstead_core::state::service::ServiceUpdate;
use roadstead_core::state::task::{DesiredStatus, HealthStatus, LastStatus};

use crate::fleet::{Fleet, service};
use crate::volume_fleet::volume;

const LABELS: &[(&str, &str)] = &[("per-replica", "true")];

fn three_replicas(minimum_healthy_percent: u32) -> Fleet {
    let mut fleet = Fleet::of_peers(&["a", "b", "c"]);
    fleet.create_writer("db", &["data"], LABELS, |spec| {
        spec.desired_count = 3;
        spec.deployment_configuration.minimum_healthy_percent = minimum_healthy_percent;
        spec.deployment_configuration.maximum_percent = 200;
    });
    fleet.run_healthy_for(30);
    assert_eq!(hosts(&fleet), ["a", "b", "c"]);
    fleet
}

/// Returns the tasks that have not stopped, by replica number.
fn tasks(fleet: &Fleet) -> Vec<TaskId> {
    let mut tasks = BTreeMap::new();
    for task in fleet.state.live_tasks_of(&service("db")) {
        let other = tasks.insert(task.settings.replica, task.id.clone());
        assert_eq!(other, None, "a replica has two tasks");
    }
    tasks.into_values().collect()
}

fn hosts(fleet: &Fleet) -> Vec<String> {
    tasks(fleet)
        .iter()
        .map(|id| fleet.state.tasks[id].container_instance.to_string())
        .collect()
}

fn deploy(fleet: &mut Fleet, revision: &TaskDefinitionId) {
    fleet.begin_update(
        "db",
        ServiceUpdate {
            task_definition: Some(revision.clone()),
            ..ServiceUpdate::default()
        },
    );
}

#[test]
fn a_rollout_replaces_one_replica_at_a_time_from_the_highest_number() {
    for minimum in [0, 100] {
        let mut fleet = three_replicas(minimum);
        let revision = fleet.register_writer("db", &["data"], LABELS);
        deploy(&mut fleet, &revision);
        let mut order = Vec::new();
        for _ in 0..60 {
            fleet.run_healthy_for(1);
            assert!(tasks(&fleet).len() >= 2);
            for task in fleet.wanted("db") {
                if task.task_definition == revision && !order.contains(&task.settings.replica) {
                    order.push(task.settings.replica);
                }
            }
        }
        assert_eq!(order, [Some(2), Some(1), Some(0)]);
        assert_eq!(hosts(&fleet), ["a", "b", "c"]);
    }
}

/// Makes a task pass its primary check until its next report.
fn promote(fleet: &mut Fleet, task: &TaskId, since: u64) {
    let container = serde_json::json!({"name": "app", "last_status": "Running", "health": "Healthy", "port_bindings": [], "primary_since": since});
    let task = std::sync::Arc::make_mut(fleet.state.tasks.get_mut(task).expect("the task exists"));
    task.containers = vec![serde_json::from_value(container).expect("it is a container")];
}

#[test]
fn a_rollout_replaces_the_primary_last() {
    for (primary, expected) in [(0, [2, 1, 0]), (1, [2, 0, 1]), (2, [1, 0, 2])] {
        let mut fleet = three_replicas(0);
        let mut seen = tasks(&fleet);
        let revision = fleet.register_writer("db", &["data"], LABELS);
        deploy(&mut fleet, &revision);
        for _ in 0..60 {
            promote(&mut fleet, &seen[primary], 1);
            fleet.run_healthy_for(1);
            let mut new = tasks(&fleet);
            new.retain(|task| !seen.contains(task));
            seen.extend(new);
        }
        let order = Vec::from_iter(
            seen[3..]
                .iter()
                .filter_map(|id| fleet.state.tasks[id].settings.replica),
        );
        assert_eq!(order, expected);
    }
}

#[test]
fn a_sound_replica_is_not_stopped_while_a_standby_warns() {
    // The primary is replica 0, and replica 2 is the first to stop.
    for (warning, waits) in [
        (&[1][..], true),
        (&[0, 1], true),
        (&[0], false),
        (&[1, 2], false),
    ] {
        let mut fleet = three_replicas(0);
        let before = tasks(&fleet);
        promote(&mut fleet, &before[0], 1);
        let sound = fleet.state.tasks.clone();
        for &replica in warning {
            let mut container = sound[&before[0]].containers[0].clone();
            container.primary_since.take_if(|_| replica != 0);
            container.reason = Some("CheckWarning: no WAL".to_owned());
            std::sync::Arc::make_mut(&mut fleet.state.tasks[&before[replica]]).containers =
                vec![container];
        }
        let revision = fleet.register_writer("db", &["data"], LABELS);
        deploy(&mut fleet, &revision);
        fleet.run_for(20);
        assert_eq!(
            fleet.state.tasks[&before[2]].desired_status == DesiredStatus::Running,
            waits,
            "{warning:?}"
        );
        if waits {
            let problem = fleet.state.services[&service("db")]
                .problem
                .clone()
                .unwrap();
            assert!(problem.contains("standby db-1 has a warning"), "{problem}");
            fleet.state.tasks = sound;
            fleet.run_healthy_for(60);
            assert!(tasks(&fleet).iter().all(|task| !before.contains(task)));
        }
    }
}

#[test]
fn a_drain_does_not_move_the_primary_while_a_standby_warns() {
    for warns in [false, true] {
        let mut fleet = three_replicas(0);
        let tasks = tasks(&fleet);
        promote(&mut fleet, &tasks[0], 1);
        promote(&mut fleet, &tasks[1], 1);
        let standby =
            &mut std::sync::Arc::make_mut(&mut fleet.state.tasks[&tasks[1]]).containers[0];
        (standby.primary_since, standby.reason) =
            (None, warns.then(|| "CheckWarning: no WAL".to_owned()));
        fleet.set_host_status(
            "a",
            roadstead_core::state::container_instance::InstanceStatus::Draining,
        );
        assert_eq!(fleet.schedule_jobs().contains(&"move"), !warns);
        fleet.run_for(2);
        assert_eq!(fleet.wanted("db").len(), 3);
    }
}

#[test]
fn the_newest_primary_on_a_connected_host_wins() {
    let mut fleet = three_replicas(0);
    let primary = |fleet: &Fleet| {
        primary_task(&fleet.state, &fleet.state.services[&service("db")])?
            .settings
            .replica
    };
    assert_eq!(primary(&fleet), None);
    let tasks = tasks(&fleet);
    promote(&mut fleet, &tasks[0], 20);
    promote(&mut fleet, &tasks[1], 10);
    assert_eq!(primary(&fleet), Some(0));
    fleet.set_agent_connected("a", false);
    assert_eq!(primary(&fleet), Some(1));
    fleet.set_agent_connected("b", false);
    assert_eq!(primary(&fleet), Some(0));
}

#[test]
fn a_bad_revision_affects_one_replica_and_can_be_rolled_back() {
    let mut fleet = three_replicas(0);
    let (before, good) = (tasks(&fleet), fleet.wanted("db").remove(0).task_definition);
    let bad = fleet.register_writer("db", &["data"], LABELS);
    deploy(&mut fleet, &bad);
    for _ in 0..60 {
        fleet.run_for(1);
        for id in tasks(&fleet) {
            let task = &fleet.state.tasks[&id];
            if task.desired_status == DesiredStatus::Stopped {
                fleet.report(&id, LastStatus::Stopped, HealthStatus::Unhealthy);
            } else if task.task_definition == bad {
                fleet.report(&id, LastStatus::Running, HealthStatus::Unhealthy);
            }
        }
        assert_eq!(tasks(&fleet)[..2], before[..2]);
    }
    assert!(fleet.state.tasks[&before[2]].stopped());
    deploy(&mut fleet, &good);
    for _ in 0..60 {
        fleet.run_healthy_for(1);
        assert!(tasks(&fleet).len() >= 2);
    }
    assert_eq!(hosts(&fleet), ["a", "b", "c"]);
    assert!(
        fleet
            .wanted("db")
            .iter()
            .all(|task| task.task_definition == good)
    );
}

#[test]
fn scaling_in_stops_the_highest_numbers_and_keeps_their_volumes() {
    let mut fleet = three_replicas(100);
    let files = fleet.state.files_of(&volume("data-2")).unwrap();
    for count in [1, 0, 3_u32] {
        fleet.begin_update(
            "db",
            ServiceUpdate {
                desired_count: Some(count),
                ..ServiceUpdate::default()
            },
        );
        fleet.run_healthy_for(15);
        assert_eq!(hosts(&fleet), ["a", "b", "c"][..count as usize]);
        assert_eq!(fleet.state.files_of(&volume("data-2")).unwrap(), files);
    }
}

#[test]
fn a_replica_on_a_lost_host_is_replaced_only_after_a_failover() {
    let mut fleet = three_replicas(100);
    fleet.run_jobs_for(60);
    let before = tasks(&fleet);
    fleet.join_peer("d");
    fleet.set_agent_connected("c", false);
    fleet.run_jobs_for(60);
    assert_eq!(tasks(&fleet), before);
    fleet.start_job(fleet.planner().failover(&volume("data-2"), None, None));
    fleet.run_jobs_for(10);
    assert_eq!(hosts(&fleet), ["a", "b", "d"]);
    assert_eq!(tasks(&fleet)[..2], before[..2]);
}
