//! Each GPU belongs to at most one task.

use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::service::ServiceUpdate;
use roadstead_core::state::task::{HealthStatus, LastStatus};

use crate::fleet::Fleet;

fn offer(fleet: &mut Fleet, ids: &[&str]) {
    fleet.rejoin("a2", |host| {
        host.registered.gpus = ids.len().try_into().expect("there are few");
        host.registered.gpu_ids = ids.iter().map(ToString::to_string).collect();
    });
}

/// One of two hosts has two GPUs, and each task of the service needs one.
fn fleet(desired_count: u32) -> Fleet {
    let mut fleet = Fleet::new(&[]);
    for host in ["a1", "a2"] {
        fleet.join_with(host, &["roadstead.capability.advanced-parameters"]);
    }
    offer(&mut fleet, &["x", "y"]);
    let definition = fleet.register("llm", |definition| {
        definition.containers[0].advanced.gpus = Some(1);
    });
    fleet.create("llm", desired_count, |spec| {
        spec.task_definition = definition;
    });
    fleet
}

fn assigned(fleet: &Fleet) -> Vec<&str> {
    let tasks = fleet.state.tasks.values().filter(|task| !task.stopped());
    let mut ids = Vec::from_iter(
        tasks
            .flat_map(|task| &task.reserved.gpu_ids)
            .map(String::as_str),
    );
    ids.sort_unstable();
    ids
}

#[test]
fn a_gpu_is_reused_only_after_its_task_has_stopped() {
    let mut fleet = fleet(3);
    fleet.run_healthy_for(5);
    assert_eq!(fleet.hosts("llm"), "a2 a2");
    assert!(fleet.problem("llm").contains("insufficient GPU resource"));
    offer(&mut fleet, &["x", "y"]);
    let task = fleet.task_on("llm", "a2");
    for status in [LastStatus::Stopping, LastStatus::Stopped] {
        fleet.report(&task, status, HealthStatus::Unknown);
        fleet.run_for(30);
        assert_eq!(assigned(&fleet), ["x", "y"]);
    }
}

#[test]
fn a_stale_placement_gets_no_gpu() {
    let mut fleet = fleet(2);
    let start = fleet.decide().remove(0);
    offer(&mut fleet, &["x"]);
    assert!(
        fleet
            .state
            .apply(start)
            .unwrap_err()
            .message
            .contains("lacks GPU")
    );
    assert_eq!(
        fleet.state.container_instances[&ContainerInstanceId::new("a2")]
            .reserved
            .gpus,
        0
    );
}

#[test]
fn a_renamed_gpu_is_not_assigned_twice() {
    let mut fleet = fleet(1);
    fleet.run_healthy_for(5);
    offer(&mut fleet, &["GPU-x", "GPU-y"]);
    fleet.begin_update(
        "llm",
        ServiceUpdate {
            desired_count: Some(2),
            ..ServiceUpdate::default()
        },
    );
    fleet.run_healthy_for(5);
    assert_eq!(assigned(&fleet), ["x"]);
    fleet.report(
        &fleet.task_on("llm", "a2"),
        LastStatus::Stopped,
        HealthStatus::Unknown,
    );
    fleet.run_healthy_for(30);
    assert_eq!(assigned(&fleet), ["GPU-x", "GPU-y"]);
}
