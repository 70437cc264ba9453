//! How tasks start and stop serving: ports, old addresses, and crashes after a task was ready.

use std::time::Duration;

use roadstead_core::deployment::evidence::Evidence;
use roadstead_core::deployment::waits::{self, Wait};
use roadstead_core::fitness::ports;
use roadstead_core::health::{self, Traffic};
use roadstead_core::network::forwards;
use roadstead_core::resources::Protocol;
use roadstead_core::state::service::comparison::Comparison;
use roadstead_core::state::service::{Deployment, RolloutState, ServiceUpdate, TrafficAnalysis};
use roadstead_core::state::task::ports::{PortReport, Ports};
use roadstead_core::state::task::{HealthStatus, LastStatus, Task};
use roadstead_core::state::task_definition::NetworkMode;
use roadstead_core::verdict::{BalancerReports, monitor};
use serde_json::{from_value, json};

use crate::dormancy::EXITED;
use crate::fleet::{Fleet, Ids};
use crate::releases::{of_revision, release, web, with_safe_defaults};

impl BalancerReports for Ids {
    fn compare(&self, _: &Deployment, _: TrafficAnalysis) -> Option<Comparison> {
        None
    }

    fn is_routed(&self, _: u64) -> bool {
        true
    }
}

fn tcp(numbers: &[u16]) -> Ports {
    numbers
        .iter()
        .map(|number| (Protocol::Tcp, *number))
        .collect()
}

/// Starts a revision without a health check, and returns its task.
fn release_unchecked(fleet: &mut Fleet, exposed: &[u16]) -> Task {
    let revision = fleet.register("web", |definition| {
        definition.containers[0].health_check = None;
        definition.extensions =
            from_value(json!({"exposedPorts": exposed})).expect("the fixture is valid");
    });
    let number = revision.revision.get();
    fleet.begin_update(
        "web",
        ServiceUpdate {
            task_definition: Some(revision),
            desired_count: Some(1),
            ..ServiceUpdate::default()
        },
    );
    fleet.run_for(1);
    of_revision(fleet, number).remove(0)
}

fn report_ports(fleet: &mut Fleet, task: &Task, open: &[u16], awaited: &[u16]) {
    let ports = Box::new(PortReport {
        open: tcp(open),
        awaited: tcp(awaited),
    });
    fleet.report_with(&task.id, LastStatus::Running, |change| {
        change.ports = Some(ports);
    });
    fleet.run_for(60);
}

fn crash_all(fleet: &mut Fleet, revision: u32) {
    for task in of_revision(fleet, revision) {
        fleet.report_exit(&task.id, 1, EXITED);
    }
}

#[test]
fn an_old_task_runs_until_its_successor_serves_the_same_ports() {
    let mut fleet = with_safe_defaults();
    let old = release_unchecked(&mut fleet, &[80, 81, 9229]);
    report_ports(&mut fleet, &old, &[80, 81, 9000], &[]);

    // Port 81 is dropped on purpose, and 9229 has never been open.
    let new = release_unchecked(&mut fleet, &[80, 82, 9229]);
    let expected = ports::expected(&fleet.state, &new).unwrap();
    assert_eq!(
        (expected.served, expected.declared),
        (tcp(&[80, 9000]), tcp(&[80, 82]))
    );

    report_ports(&mut fleet, &new, &[80], &[9000]);
    assert_eq!(fleet.wanted("web").len(), 2);
    report_ports(&mut fleet, &new, &[80, 9000], &[]);
    assert_eq!(of_revision(&fleet, 2), []);
}

#[test]
fn a_stopped_tasks_address_leads_to_its_successor() {
    let mut fleet = Fleet::of_two();
    let revision = fleet.register("own", |definition| {
        definition.network_mode = NetworkMode::Awsvpc;
    });
    fleet.create("web", 1, |spec| spec.task_definition = revision);
    fleet.run_healthy_for(5);
    assert_eq!(forwards::of_service(&fleet.state, web(&fleet)), None);

    let old = fleet.wanted("web").remove(0);
    fleet.report(&old.id, LastStatus::Stopped, HealthStatus::Healthy);
    fleet.run_healthy_for(60);
    let forward = forwards::of_service(&fleet.state, web(&fleet)).unwrap();
    assert_eq!(forward.addresses, old.assigned_address.as_slice());
    assert_eq!(
        forward.targets,
        fleet.wanted("web")[0].assigned_address.as_slice()
    );
}

#[test]
fn a_grace_period_is_progress_until_it_has_passed() {
    let mut fleet = with_safe_defaults();
    fleet.run_healthy_for(15);
    release(&mut fleet);
    fleet.run_healthy_for(5);
    for expected in [Some(Wait::Stopping), None] {
        fleet.run_for(100);
        assert_eq!(
            waits::current(&fleet.state, web(&fleet), &Evidence::default(), fleet.now),
            expected
        );
    }
}

#[test]
fn the_progress_of_a_large_service_is_counted_less_often() {
    for (tasks, expected) in [(2, [0, 1, 9, 10, 11]), (5_000, [0, 0, 0, 10, 10])] {
        let mut fleet = Fleet::of_two();
        fleet.create("web", tasks, |_| {});

        let mut evidence = Evidence::default();
        let stalls = [0, 1, 9, 10, 11].map(|second| {
            let elapsed = Duration::from_secs(second);
            evidence.observe_progress(&fleet.state, web(&fleet), fleet.now, elapsed);
            evidence.stalled_for.as_secs()
        });
        assert_eq!(stalls, expected);
    }
}

#[test]
fn a_service_returns_within_a_minute_of_its_dependency() {
    let mut fleet = with_safe_defaults();
    fleet.run_healthy_for(15);
    for _ in 0..40 {
        crash_all(&mut fleet, 1);
        let waited = (0..1000).find(|_| {
            fleet.run_for(1);
            !fleet.wanted("web").is_empty()
        });
        assert!(waited.is_some_and(|seconds| seconds <= 40), "{waited:?}");
    }
}

/// Revision 2 completes its deployment, and then crashes twice.
fn with_late_crashes(quiet_seconds: u32) -> Fleet {
    let mut fleet = with_safe_defaults();
    fleet.run_healthy_for(15);
    release(&mut fleet);
    fleet.run_healthy_for(quiet_seconds);
    for _ in 0..2 {
        fleet.run_healthy_for(30);
        crash_all(&mut fleet, 2);
    }
    fleet.run_healthy_for(5);
    fleet
}

#[test]
fn a_crash_loop_is_blamed_on_a_deployment_for_ten_minutes() {
    for (quiet_seconds, is_blamed) in [(0, true), (500, true), (700, false)] {
        let fleet = with_late_crashes(quiet_seconds);
        let reason = health::service(&fleet.state, web(&fleet), Traffic::default(), fleet.now)
            .unwrap()
            .reason
            .unwrap_or_default();
        assert_eq!(
            reason.contains("`ctl service rollback web"),
            is_blamed,
            "{quiet_seconds}: {reason}"
        );
    }
}

#[test]
fn after_a_crash_loop_the_next_revision_must_outlive_the_crashed_tasks() {
    for is_fixed in [true, false] {
        let mut fleet = with_late_crashes(0);
        fleet.state.settings.has_safe_defaults = true;
        release(&mut fleet);
        fleet.run_healthy_for(30);
        assert_eq!(
            web(&fleet).primary().rollout_state,
            RolloutState::InProgress
        );

        for _ in 0..2 {
            if !is_fixed {
                crash_all(&mut fleet, 3);
            }
            fleet.run_healthy_for(30);
        }
        let service = web(&fleet).clone();
        for command in monitor(&fleet.state, &service, fleet.now, &mut fleet.ids) {
            fleet.apply(command);
        }

        let (deployment, _) = web(&fleet)
            .all_deployments(fleet.now)
            .find(|(deployment, _)| deployment.task_definition.revision.get() == 3)
            .unwrap();
        assert_eq!(
            deployment.rollout_state,
            if is_fixed {
                RolloutState::Completed
            } else {
                RolloutState::Failed
            }
        );
    }
}
