//! Exit policies, scaling to zero and maximum run times.

use roadstead_core::max_runtime;
use roadstead_core::scaling::idle::{Activity, IdleTimers};
use roadstead_core::state::service::{ServiceLoadBalancer, ServiceUpdate};
use serde_json::{Value, from_value, json};

use crate::fleet::{Fleet, service};

pub(crate) const EXITED: &str = "Essential container in task exited";

fn deploy(fleet: &mut Fleet, extensions: Value, load_balancers: Vec<ServiceLoadBalancer>) {
    let revision = fleet.register("extended", |definition| {
        definition.extensions = from_value(extensions).expect("the fixture is valid");
        definition.containers[0].port_mappings =
            from_value(json!([{"container_port": 80, "host_port": 0, "protocol": "Tcp"}]))
                .expect("the fixture is valid");
    });
    fleet.create("web", 1, |spec| {
        (spec.task_definition, spec.load_balancers) = (revision, load_balancers);
    });
    fleet.run_healthy_for(20);
}

fn running(extensions: Value) -> Fleet {
    let mut fleet = Fleet::new(&["a"]);
    deploy(&mut fleet, extensions, Vec::new());
    fleet
}

/// Ends the newest task.
fn exit(fleet: &mut Fleet, code: i32, reason: &str) {
    let task = fleet
        .wanted("web")
        .into_iter()
        .max_by_key(|task| task.created_at)
        .expect("the fixture is valid");
    fleet.report_exit(&task.id, code, reason);
    fleet.run_healthy_for(20);
}

fn dormancy(fleet: &Fleet) -> Option<&'static str> {
    fleet.state.services[&service("web")].dormancy.reason()
}

fn redeploy(fleet: &mut Fleet) {
    fleet.begin_update(
        "web",
        ServiceUpdate {
            force_new_deployment: true,
            ..ServiceUpdate::default()
        },
    );
    fleet.run_for(1);
}

#[test]
fn an_exit_policy_decides_which_tasks_are_replaced_until_the_next_deployment() {
    for (policy, exits, expected) in [
        (
            json!({}),
            &[(1, EXITED), (0, EXITED)][..],
            Some("completed"),
        ),
        (
            json!({"maxRestarts": 1}),
            &[(1, EXITED), (1, EXITED)],
            Some("failed"),
        ),
        (
            json!({"maxRestarts": 0}),
            &[(0, "The host was shut down")],
            None,
        ),
        (json!({"completionWindowSeconds": 5}), &[(0, EXITED)], None),
    ] {
        let mut fleet = running(json!({"exitPolicy": policy}));
        for (code, reason) in exits {
            exit(&mut fleet, *code, reason);
        }
        assert_eq!(
            (dormancy(&fleet), fleet.wanted("web").is_empty()),
            (expected, expected.is_some()),
            "{policy}"
        );
        redeploy(&mut fleet);
        assert!(
            dormancy(&fleet).is_none() && !fleet.wanted("web").is_empty(),
            "{policy}"
        );
    }
}

#[test]
fn a_release_that_exits_does_not_complete_a_running_service() {
    let mut fleet = running(json!({"exitPolicy": {}}));
    redeploy(&mut fleet);
    exit(&mut fleet, 0, EXITED);
    assert_eq!(dormancy(&fleet), None);
}

#[test]
fn a_service_sleeps_only_when_every_load_balancer_reports_no_request() {
    let mut fleet = Fleet::new(&["a"]);
    let check = json!({"path": "/", "interval": 5, "timeout": 2, "healthy_threshold": 2, "unhealthy_threshold": 2, "success_codes": [[200, 200]]});
    fleet.apply(from_value(json!({"CreateTargetGroup": {"name": "web", "spec": {"health_check": check, "deregistration_delay": 0}}})).unwrap());
    let targets =
        from_value(json!([{"target_group": "web", "container_name": "app", "container_port": 80}]))
            .unwrap();
    deploy(
        &mut fleet,
        json!({"idleTimeoutSeconds": 10, "optionalPorts": [80]}),
        targets,
    );

    let mut timers = IdleTimers::default();
    let idle = Activity::default();
    for (seconds, activity, expected) in [
        (
            30,
            Activity {
                in_flight: 1,
                ..idle
            },
            None,
        ),
        (
            30,
            Activity {
                is_incomplete: true,
                ..idle
            },
            None,
        ),
        (8, idle, None),
        (
            8,
            Activity {
                responses: 1,
                ..idle
            },
            None,
        ),
        (
            8,
            Activity {
                responses: 1,
                ..idle
            },
            Some("sleeping"),
        ),
        (1, Activity { waiting: 1, ..idle }, None),
    ] {
        for _ in 0..seconds {
            for command in timers.decide(
                &fleet.state,
                fleet.now,
                &Vec::from_iter(fleet.state.target_groups.keys().cloned()),
                |_| activity,
            ) {
                fleet.apply(command);
            }
            fleet.run_healthy_for(1);
        }
        assert_eq!(
            (dormancy(&fleet), fleet.wanted("web").is_empty()),
            (expected, expected.is_some()),
            "{activity:?}"
        );
    }
}

#[test]
fn a_task_is_stopped_once_after_its_maximum_run_time() {
    let mut fleet = running(json!({"maxRuntimeSeconds": 30}));
    assert!(max_runtime::stop_overdue(&fleet.state, fleet.now).is_empty());
    fleet.run_healthy_for(20);
    fleet.apply(max_runtime::stop_overdue(&fleet.state, fleet.now).remove(0));
    assert!(
        fleet.wanted("web").is_empty()
            && max_runtime::stop_overdue(&fleet.state, fleet.now).is_empty()
    );
}
