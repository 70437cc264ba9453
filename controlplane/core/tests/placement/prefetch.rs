//! Hosts pull the new images before the first old task stops.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::deployment::{PassInputs as _, prefetch};
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::service::{
    CircuitBreaker, DeploymentChange, PrefetchChange, ServiceUpdate,
};
use roadstead_core::state::task::{HealthStatus, LastStatus};

use crate::fleet::{Fleet, service};

/// Returns two hosts with a new deployment of a service that stops its tasks before it starts any.
fn deploying() -> Fleet {
    let mut fleet = Fleet::new(&["a", "b"]);
    fleet.create("db", 2, |_| {});
    for command in fleet.decide() {
        fleet.apply(command);
    }
    for task in fleet.state.tasks.clone().values() {
        fleet.report(&task.id, LastStatus::Running, HealthStatus::Healthy);
        let host = Arc::make_mut(&mut fleet.state.container_instances[&task.container_instance]);
        host.attributes
            .insert("roadstead.capability.prefetch".to_owned(), String::new());
    }
    let update = ServiceUpdate {
        force_new_deployment: true,
        minimum_healthy_percent: Some(0),
        maximum_percent: Some(100),
        circuit_breaker: Some(CircuitBreaker {
            enable: true,
            ..CircuitBreaker::default()
        }),
        ..ServiceUpdate::default()
    };
    let deployment = fleet.ids.deployment_id();
    fleet.apply(Command::UpdateService {
        id: service("db"),
        update,
        deployment,
        at: fleet.now,
    });
    fleet.apply(
        prefetch::begin(
            &fleet.state,
            &fleet.state.services[&service("db")],
            fleet.now,
        )
        .expect("its hosts can fetch"),
    );
    assert!(fleet.decide().is_empty());
    fleet
}

fn report(fleet: &mut Fleet, host: &str, error: Option<&str>) -> Vec<Command> {
    let change = DeploymentChange::Prefetch(PrefetchChange::Report {
        host: ContainerInstanceId::new(host),
        error: error.map(str::to_owned),
    });
    let deployment = fleet.state.services[&service("db")].primary().id;
    fleet.apply(Command::ChangeDeployment {
        service: service("db"),
        deployment,
        change,
        at: fleet.now,
    });
    fleet.decide()
}

#[test]
fn old_tasks_go_when_the_last_host_has_answered() {
    for error in [None, Some("the disk is full")] {
        let mut fleet = deploying();
        assert!(report(&mut fleet, "a", None).is_empty());
        assert!(matches!(
            report(&mut fleet, "b", error)[..],
            [Command::StopTasks { .. }]
        ));
    }
}

#[test]
fn an_image_that_no_host_gets_opens_the_circuit_breaker_and_stops_no_task() {
    let mut fleet = deploying();
    for host in ["a", "b", "a"] {
        assert!(report(&mut fleet, host, Some("no such tag")).is_empty());
    }
    assert!(matches!(
        report(&mut fleet, "b", Some("no such tag"))[..],
        [Command::FailDeployment { .. }]
    ));
}

#[test]
fn a_host_that_never_answers_is_awaited_for_ten_minutes() {
    let mut fleet = deploying();
    fleet.now = fleet.now.after(Duration::from_mins(10));
    assert!(matches!(fleet.decide()[..], [Command::StopTasks { .. }]));
}
