//! Tasks wait in PROVISIONING, and capacity providers add hosts for them.

use roadstead_core::id::{ContainerInstanceId, TaskId};
use roadstead_core::plan::Change;
use roadstead_core::state::container_instance::InstanceCondition;
use roadstead_core::state::document::capacity_provider::CapacityProvider;
use roadstead_core::state::placement::Constraint;
use roadstead_core::state::restore::Restore;
use roadstead_core::state::service::ServiceUpdate;
use roadstead_core::state::task::{LastStatus, NewTask, Placement, StopCode, TaskSettings};
use roadstead_core::{Command, health, host_scaling};
use serde_json::{Value, json};

use crate::cloud::Cloud;
use crate::fleet::{cluster, member_of, service};

fn set_scaling(cloud: &mut Cloud, scaling: &Value) {
    let provider = json!({"name": "p", "tags": [], "group": {"managedScaling": scaling}});
    cloud.store(
        "p",
        &serde_json::from_value::<CapacityProvider>(provider).expect("it is a provider"),
    );
}

#[test]
fn waiting_tasks_get_exactly_the_hosts_that_they_need() {
    for hosts in [&[][..], &["p1"]] {
        let mut cloud = Cloud::new(hosts);
        cloud.serve(7, 400);
        cloud.pass();
        let state = &cloud.fleet.state;
        assert_eq!(state.provisioning_tasks().len(), 7 - 2 * hosts.len());
        let mut reloaded = state.clone();
        reloaded.rebuild_indices();
        assert_eq!(reloaded, *state);
        cloud.run(30);
        assert_eq!((cloud.listed.len(), cloud.removed.len()), (4, 0));
        let statuses = cloud
            .fleet
            .state
            .tasks
            .values()
            .map(|task| task.last_status);
        assert_eq!(Vec::from_iter(statuses), [LastStatus::Running; 7]);
    }
}

#[test]
fn constraints_count_and_max_hosts_is_reported() {
    let mut cloud = Cloud::new(&["p1"]);
    cloud.fleet.create("web", 12, |spec| {
        spec.settings.placement_constraints = vec![Constraint::DistinctInstance];
    });
    cloud.run(3);
    assert_eq!(cloud.added.len(), 9);
    cloud.assert_explains("Raise max_hosts");
    let update = ServiceUpdate {
        desired_count: Some(10),
        ..ServiceUpdate::default()
    };
    cloud.fleet.play(Change {
        update: Some((service("web"), update)),
        ..Change::default()
    });
    cloud.pass();
    assert!(cloud.fleet.state.provisioning_tasks().is_empty());
    assert!(cloud.group().problems.is_empty());
}

#[test]
fn a_task_that_fits_on_no_host_buys_only_one() {
    let mut cloud = Cloud::new(&[]);
    cloud.serve(3, 2000);
    cloud.run(60);
    assert_eq!(cloud.added.len(), 1);
    cloud.assert_explains("would not fit on a new host");
}

#[test]
fn a_host_is_requested_once_and_removed_if_it_does_not_join() {
    for driver_assigns_ids in [false, true] {
        let mut cloud = Cloud::new(&["p1"]);
        (cloud.delivers, cloud.policy.driver_assigns_ids) = (false, driver_assigns_ids);
        cloud.serve(3, 400);
        cloud.run(4);
        let id = if driver_assigns_ids {
            "i-1".to_owned()
        } else {
            cloud.added[0].clone()
        };
        cloud.list(&id);
        cloud.run(7);
        assert_eq!((cloud.added.len(), &cloud.removed), (1, &vec![id]));
        cloud.assert_explains("did not join within 600 s");
        cloud.run(1);
        assert_eq!(cloud.added.len(), 2);
    }
}

#[test]
fn a_host_that_may_have_joined_under_another_name_is_not_removed() {
    let mut cloud = Cloud::new(&[]);
    (cloud.delivers, cloud.policy.min_hosts) = (false, 1);
    cloud.pass();
    cloud.list(&cloud.added[0].clone());
    cloud.fleet.join("plain");
    cloud.run(15);
    assert_eq!((cloud.added.len(), cloud.removed.len()), (2, 0));
    cloud.assert_explains("unless it is plain");
}

#[test]
fn the_join_timeout_spares_a_rebooting_host_and_a_host_from_a_backup() {
    for is_restored in [false, true] {
        let mut cloud = Cloud::new(&[]);
        (cloud.delivers, cloud.policy.min_hosts) = (false, 1);
        cloud.pass();
        let id = cloud.added[0].clone();
        cloud.list(&id);
        cloud.pass();
        let at = cloud.fleet.now;
        if is_restored {
            cloud.fleet.state.restore = Some(Restore {
                at,
                grace: Default::default(),
                load_balancers: Vec::new(),
                finished: true,
            });
        } else {
            cloud.fleet.join(&id);
            cloud.fleet.apply(Command::SetAgentConnected {
                id: ContainerInstanceId::new(&id),
                connected: false,
                at,
            });
        }
        cloud.run(30);
        assert!(!cloud.removed.contains(&id));
    }
}

#[test]
fn a_service_at_its_maximum_gets_a_new_host_when_its_own_falls_silent() {
    let mut cloud = Cloud::new(&["p1"]);
    cloud.fleet.create("web", 2, |spec| {
        spec.deployment_configuration.minimum_healthy_percent = 50;
        spec.deployment_configuration.maximum_percent = 100;
    });
    cloud.run(1);
    let hosts = |cloud: &Cloud| {
        let tasks = cloud.fleet.wanted("web");
        let placed = tasks.iter().filter(|task| !task.is_provisioning());
        Vec::from_iter(placed.map(|task| task.container_instance.to_string()))
    };
    cloud.fleet.apply(Command::SetAgentConnected {
        id: ContainerInstanceId::new("p1"),
        connected: false,
        at: cloud.fleet.now,
    });
    cloud.delivers = false;
    cloud.run(3);
    assert_eq!(cloud.added.len(), 1);
    assert_eq!(hosts(&cloud), ["p1", "p1"], "they may still be serving");

    let new = cloud.added[0].clone();
    cloud.list(&new);
    cloud.fleet.join(&new);
    cloud.run(2);
    assert_eq!(hosts(&cloud), [new.clone(), new]);
    assert!(cloud.fleet.state.provisioning_tasks().is_empty());
}

#[test]
fn a_second_provider_grows_only_when_the_first_one_fails() {
    let mut cloud = Cloud::new(&[]);
    let mut first = cloud.group();
    first.provider = "a".to_owned();
    cloud.store(&first.key(), &first);
    cloud.serve(1, 400);
    cloud.run(2);
    assert!(cloud.added.is_empty());
    first.list_failing_since = Some(cloud.fleet.now);
    cloud.store(&first.key(), &first);
    cloud.run(2);
    assert_eq!(cloud.added.len(), 1);
}

#[test]
fn a_broken_new_host_stops_further_purchases() {
    let mut cloud = Cloud::new(&["p1"]);
    cloud.serve(3, 400);
    cloud.pass();
    let id = ContainerInstanceId::new(&cloud.added[0]);
    cloud.fleet.apply(Command::ReportInstanceCondition {
        id,
        condition: InstanceCondition::DiskPressure(true),
    });
    cloud.run(4);
    assert_eq!(cloud.added.len(), 1);
    cloud.assert_explains("cannot run tasks");
}

#[test]
fn a_failed_add_is_a_health_problem_until_a_retry_succeeds() {
    let problems = |cloud: &Cloud| {
        health::problems(health::rows(
            &cloud.fleet.state,
            &health::HealthObservations::default(),
            cloud.fleet.now,
        ))
    };
    let mut cloud = Cloud::new(&[]);
    (cloud.delivers, cloud.policy.min_hosts) = (false, 1);
    cloud.pass();
    let mut group = cloud.group();
    host_scaling::record_failure(
        &mut group,
        &cloud.added[0],
        "quota exceeded",
        cloud.fleet.now,
    );
    cloud.store(&group.key(), &group);
    cloud.delivers = true;
    cloud.pass();
    assert_eq!(cloud.added.len(), 1);
    assert_eq!(
        problems(&cloud)[0].reason.as_deref(),
        Some("Cannot add a host: quota exceeded.")
    );
    cloud.run(2);
    assert_eq!((cloud.added.len(), problems(&cloud).len()), (2, 0));
}

#[test]
fn managed_scaling_sets_the_spare_capacity_and_the_step() {
    let mut cloud = Cloud::new(&["p1"]);
    set_scaling(&mut cloud, &json!({"status": "DISABLED"}));
    cloud.serve(20, 100);
    cloud.run(1);
    assert!(cloud.added.is_empty() && cloud.fleet.state.provisioning_tasks().is_empty());
    set_scaling(
        &mut cloud,
        &json!({"targetCapacity": 30, "maximumScalingStepSize": 2}),
    );
    cloud.pass();
    assert_eq!(cloud.added.len(), 2);
    cloud.run(30);
    assert_eq!((cloud.listed.len(), cloud.removed.len()), (7, 0));
}

#[test]
fn a_standalone_task_keeps_its_constraints_while_it_waits() {
    let mut cloud = Cloud::new(&[]);
    let definition = cloud.fleet.register("job", |_| {});
    let task = |id: &str, constraints| NewTask {
        id: TaskId::new(id),
        cluster: cluster(),
        task_definition: definition.clone(),
        container_instance: ContainerInstanceId::unplaced(),
        service: None,
        group: None,
        started_by: None,
        overrides: Vec::new(),
        settings: TaskSettings {
            placement: Some(Box::new(Placement {
                constraints,
                ..Placement::default()
            })),
            ..TaskSettings::default()
        },
    };
    let tasks = vec![
        task("easy", Vec::new()),
        task("hard", vec![member_of("attribute:rare exists")]),
    ];
    cloud.fleet.apply(Command::StartTasks {
        tasks,
        at: cloud.fleet.now,
    });
    cloud.fleet.join("a1");
    cloud.run(45);
    let tasks = &cloud.fleet.state.tasks;
    assert_eq!(tasks[&TaskId::new("easy")].last_status, LastStatus::Running);
    assert_eq!(
        tasks[&TaskId::new("hard")].stop_code,
        Some(StopCode::TaskFailedToStart)
    );
    assert_eq!((cloud.added.len(), cloud.removed.len()), (1, 1));
}

#[test]
fn the_target_capacity_counts_gpus() {
    let mut cloud = Cloud::new(&[]);
    cloud.list("p1");
    cloud
        .fleet
        .join_with("p1", &["roadstead.capability.advanced-parameters"]);
    cloud.fleet.rejoin("p1", |host| {
        host.registered.gpus = 1;
        host.registered.gpu_ids.insert("x".to_owned());
    });
    set_scaling(&mut cloud, &json!({"targetCapacity": 50}));
    let definition = cloud.fleet.register("llm", |definition| {
        definition.containers[0].advanced.gpus = Some(1);
    });
    cloud
        .fleet
        .create("llm", 1, |spec| spec.task_definition = definition);
    cloud.run(3);
    assert_eq!(cloud.added.len(), 1);
}
