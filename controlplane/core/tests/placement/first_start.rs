//! A database fails its health check while it imports its dump.

use roadstead_core::state::task::{DesiredStatus, HealthStatus, LastStatus};

use crate::fleet::Fleet;

/// Returns whether the first task of a service still runs after it has failed its check for this long.
fn survives(volumes: &[&str], grace: u32, earlier: HealthStatus, hours: u64) -> bool {
    let mut fleet = Fleet::of_peers(&["a"]);
    let revision = fleet.register_writer("db", volumes, &[]);
    fleet.create("db", 1, |spec| {
        (spec.task_definition, spec.health_check_grace_period_seconds) = (revision, grace);
        spec.deployment_configuration.minimum_healthy_percent = 0;
        spec.deployment_configuration.maximum_percent = 100;
    });
    fleet.run_for(1);

    let task = fleet.wanted("db")[0].id.clone();
    for health in [earlier, HealthStatus::Unhealthy] {
        fleet.report(&task, LastStatus::Running, health);
        fleet.run_for(1);
    }
    fleet.skip_seconds(hours * 3600);
    fleet.run_for(5);
    fleet.state.tasks[&task].desired_status == DesiredStatus::Running
}

#[test]
fn a_first_import_has_a_day() {
    assert!(survives(&["data"], 0, HealthStatus::Unknown, 23));
    assert!(!survives(&["data"], 0, HealthStatus::Unknown, 25));
}

#[test]
fn other_unhealthy_tasks_are_replaced() {
    assert!(!survives(&[], 0, HealthStatus::Unknown, 1), "no data");
    assert!(
        !survives(&["data"], 60, HealthStatus::Unknown, 1),
        "explicit grace"
    );
    assert!(
        !survives(&["data"], 0, HealthStatus::Healthy, 1),
        "initialized"
    );
}
