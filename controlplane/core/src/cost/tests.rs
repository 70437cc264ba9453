use std::sync::Arc;

use serde_json::{Value, json};

use super::*;
use crate::id::ServiceName;
use crate::state::placement::Constraint;
use crate::state::service::{Scheduling, ServiceSettings};

fn apply(state: &mut ClusterState, command: Value) {
    state
        .apply(serde_json::from_value(command).unwrap())
        .unwrap();
}

fn default() -> ClusterName {
    ClusterName::new("default")
}

/// Builds a cluster from each host's price and number of `web` tasks. Hosts have 1024 CPU units and 1024 MiB, and tasks
/// reserve 128 units and 256 MiB.
fn cluster(hosts: &[(&str, usize)]) -> ClusterState {
    let mut state = ClusterState::default();
    apply(&mut state, json!({"CreateCluster": {"cluster": "default"}}));
    let container = json!({
        "name": "web", "image": "web", "cpu_units": 128, "memory_mib": 256, "essential": true,
        "port_mappings": [], "environment": [], "command": [], "entry_point": [],
    });
    let definition = json!({"family": "web", "network_mode": "Bridge", "containers": [container], "requires_compatibilities": []});
    apply(
        &mut state,
        json!({"RegisterTaskDefinition": {"definition": definition, "at": 0}}),
    );
    let revision = json!({"family": "web", "revision": 1});
    let spec = json!({
        "task_definition": revision, "desired_count": 100, "load_balancers": [], "placement_strategy": [],
        "deployment_configuration": {"minimum_healthy_percent": 100, "maximum_percent": 200},
        "health_check_grace_period_seconds": 0,
    });
    apply(
        &mut state,
        json!({"CreateService": {"id": web(), "spec": spec, "deployment": 1, "at": 0}}),
    );
    for (host, (price, tasks)) in ('a'..).zip(hosts) {
        let instance = json!({
            "id": host, "cluster": "default", "host_name": host, "address": "10.0.0.1", "agent_version": "1",
            "registered": {"cpu_units": 1024, "memory_mib": 1024, "ports": []}, "attributes": {PRICE: price},
        });
        apply(
            &mut state,
            json!({"RegisterContainerInstance": {"instance": instance, "at": 0}}),
        );
        for task in 0..*tasks {
            let task = json!({
                "id": format!("{host}{task}"), "cluster": "default", "task_definition": revision,
                "container_instance": host, "service": {"name": "web", "deployment": 1}, "overrides": [],
            });
            apply(
                &mut state,
                json!({"StartTasks": {"tasks": [task], "at": 0}}),
            );
        }
    }
    state
}

fn web() -> ServiceId {
    ServiceId {
        cluster: default(),
        service: ServiceName::new("web"),
    }
}

fn amount(cpu_units: f64, memory_mib: f64) -> Amount {
    Amount {
        cpu_units,
        memory_mib,
    }
}

#[test]
fn tasks_pay_for_their_shares_of_their_hosts() {
    let state = cluster(&[("32", 2), ("64", 1), ("$5", 1)]);
    let used = MeasuredUsage {
        is_throttled: false,
        mean: amount(200.0, 64.0),
        peak: Some(amount(85.0, 100.0)),
    };
    let bill = bill(&state, &default(), &[(web(), used)].into());
    assert_eq!(
        (bill.total, bill.unpriced[0].host_name.as_str()),
        (96.0, "c")
    );
    let web = &bill.groups[0];
    assert_eq!(
        (web.cost, web.unused, web.proposal.as_ref().unwrap().1),
        (24.0, Some(12.0), 8.0)
    );
}

#[test]
fn a_host_can_go_only_if_the_rest_outlives_another_loss() {
    let spare = |hosts: &[_]| {
        spare(&cluster(hosts), &default())
            .map_or_else(|why| why.to_string(), |host| host.host_name.clone())
    };
    assert_eq!(spare(&[("10", 1), ("30", 2), ("10", 1)]), "b");
    assert_eq!(spare(&[("10", 2), ("10", 2), ("10", 0)]), "c");
    assert_eq!(
        spare(&[("10", 2), ("30", 2), ("10", 1)]),
        "without b, the loss of a would leave no place for service:web"
    );
    assert_eq!(spare(&[("10", 0), ("10", 0)]), NoSpare::TooFew.to_string());
}

#[test]
fn constraints_keep_a_host_and_daemons_do_not() {
    let mut state = cluster(&[("10", 1); 3]);
    let mut can_go = |change: fn(&mut ServiceSettings)| {
        change(
            &mut Arc::make_mut(state.services.get_mut(&web()).unwrap())
                .spec
                .settings,
        );
        spare(&state, &default()).is_ok()
    };
    assert!(can_go(|_| {}));
    assert!(!can_go(|settings| settings
        .placement_constraints
        .push(Constraint::DistinctInstance)));
    assert!(can_go(|settings| settings.scheduling = Scheduling::Daemon));
}

fn definition() -> TaskDefinition {
    TaskDefinition::clone(cluster(&[]).task_definitions.values().next().unwrap())
}

#[test]
fn a_proposal_never_lowers_the_memory_limit_of_a_container() {
    let proposed = |cpu, memory| {
        let web = size::propose(&definition(), amount(cpu, memory), false)?
            .content
            .containers
            .remove(0);
        Some((web.cpu_units, web.memory_reservation_mib?, web.memory_mib?))
    };
    assert_eq!(proposed(20.0, 50.0), Some((32, 64, 256)));
    assert_eq!(proposed(300.0, 250.0), Some((464, 320, 320)));
    assert_eq!(proposed(80.0, 190.0), None);
}

#[test]
fn a_definition_for_fargate_gets_one_of_its_sizes() {
    let mut definition = definition();
    let content = &mut definition.content;
    content.network_mode = crate::state::task_definition::NetworkMode::Awsvpc;
    content.requires_compatibilities = vec!["FARGATE".to_owned()];
    (content.cpu_units, content.memory_mib) = (Some(4096), Some(8192));
    let sized = size::propose(&definition, amount(10.0, 2000.0), false).unwrap();
    assert_eq!(Amount::from(&sized.reservation()), amount(512.0, 3072.0));
}

#[test]
fn a_throttled_service_keeps_its_cpu() {
    let sized = size::propose(&definition(), amount(20.0, 50.0), true)
        .unwrap()
        .reservation();

    assert_eq!(
        (sized.cpu_units, sized.memory_mib),
        (definition().reservation().cpu_units, 64)
    );
}

#[test]
fn fargate_charges_for_the_next_size_that_covers_reservation_and_use() {
    let state = cluster(&[("40", 2)]);
    let size = |mean| {
        let uses = [(
            web(),
            MeasuredUsage {
                is_throttled: false,
                mean,
                peak: None,
            },
        )]
        .into();
        bill(&state, &default(), &uses).groups[0].on_fargate
    };
    assert_eq!(size(amount(1.0, 1.0)), Some(amount(512.0, 1024.0)));
    assert_eq!(size(amount(1.0, 2100.0)), Some(amount(1024.0, 6144.0)));
    assert_eq!(size(amount(20_000.0, 1.0)), None);
    let price = FargatePrices::LIST.monthly(amount(512.0, 1024.0));
    assert_eq!(format!("{price:.2}"), "18.02");
}
