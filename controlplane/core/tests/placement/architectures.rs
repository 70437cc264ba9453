//! Tasks find the CPU architecture that their image supports.

use roadstead_core::Command;
use roadstead_core::id::{ContainerInstanceId, TaskId};
use roadstead_core::plan::architecture::correction;
use roadstead_core::state::service::{ManagedDaemon, Scheduling, ServiceUpdate};
use roadstead_core::state::task::{NewTask, TaskSettings, TaskStateChange};
use roadstead_core::state::task_definition::{DockerVolume, MountPoint, Volume, VolumeSource};

use crate::fleet::{Fleet, MEMORY_MIB, cluster, member_of, service};

/// Each host is named after its architecture. The scheduler tries `arm64` first.
fn mixed() -> Fleet {
    let mut fleet = Fleet::new(&[]);
    for name in ["arm64", "x86_64"] {
        fleet.join_with(name, &["roadstead.capability.advanced-parameters"]);
        fleet.rejoin(name, |host| {
            host.attributes
                .insert("ecs.cpu-architecture".into(), name.into());
        });
    }
    fleet
}

/// Reports a mismatch for every task on a host, and handles it as the agent's session does.
fn reject_on(fleet: &mut Fleet, host: &str) {
    let host = ContainerInstanceId::new(host);
    let tasks = Vec::from_iter(fleet.state.live_tasks_on(&host).map(|task| task.id.clone()));
    assert!(!tasks.is_empty());
    let reason = "CannotPullContainerError: image has no manifest for linux/any";
    for task in tasks {
        let change: TaskStateChange = serde_json::from_value(serde_json::json!({
            "task": task, "container_instance": host, "last_status": "Stopped", "health": "Unknown", "times": {},
            "stop_code": "TaskFailedToStart", "stopped_reason": reason,
            "containers": [{"name": "app", "last_status": "Stopped", "health": "Unknown", "port_bindings": [], "reason": reason}],
        }))
        .expect("it is a report");
        if let Some(command) = correction(&fleet.state, &change, &["app".to_owned()], fleet.now) {
            fleet.apply(command);
        }
        if fleet.state.tasks[&task].container_instance == host {
            fleet.apply(Command::SubmitTaskStateChanges {
                changes: vec![change],
                at: fleet.now,
            });
        }
    }
}

fn failures(fleet: &Fleet) -> u32 {
    fleet.state.services[&service("web")].primary().failed_tasks
}

fn redeploy(fleet: &mut Fleet) {
    fleet.begin_update(
        "web",
        ServiceUpdate {
            force_new_deployment: true,
            ..ServiceUpdate::default()
        },
    );
}

#[test]
fn each_deployment_finds_its_architecture_without_a_failure() {
    let mut fleet = mixed();
    fleet.create("web", 4, |_| {});
    for (unsupported, supported) in [("arm64", "x86_64"), ("x86_64", "arm64")] {
        fleet.run_for(1);
        reject_on(&mut fleet, unsupported);
        assert_eq!(failures(&fleet), 0);
        fleet.run_healthy_for(300);
        assert_eq!(fleet.hosts("web"), [supported; 4].join(" "));
        redeploy(&mut fleet);
    }
}

#[test]
fn an_image_for_neither_architecture_counts_as_a_failure() {
    let mut fleet = mixed();
    fleet.create("web", 1, |_| {});
    for host in ["arm64", "x86_64"] {
        fleet.run_for(1);
        reject_on(&mut fleet, host);
    }
    assert_eq!(failures(&fleet), 1);
}

#[test]
fn a_task_fails_if_a_constraint_excludes_the_other_architecture() {
    let mut fleet = mixed();
    fleet.create("web", 1, |spec| {
        spec.settings.placement_constraints = vec![member_of("ec2InstanceId == arm64")];
    });
    fleet.run_for(1);
    reject_on(&mut fleet, "arm64");
    assert_eq!(failures(&fleet), 1);
}

#[test]
fn a_service_waits_for_room_on_the_other_architecture() {
    let mut fleet = mixed();
    let large = fleet.register("web", |definition| definition.memory_mib = Some(MEMORY_MIB));
    fleet.create("web", 2, |spec| spec.task_definition = large);
    fleet.run_for(1);
    reject_on(&mut fleet, "arm64");
    fleet.run_healthy_for(5);
    assert_eq!(fleet.hosts("web"), "x86_64");
    assert!(fleet.problem("web").contains("insufficient memory"));
}

#[test]
fn only_a_critical_daemon_stays_on_unsupported_hosts() {
    for (critical, desired_count) in [(false, 1), (true, 2)] {
        let mut fleet = mixed();
        fleet.create("web", 0, |spec| {
            spec.settings.scheduling = Scheduling::Managed(ManagedDaemon {
                critical,
                ..ManagedDaemon::default()
            });
            spec.deployment_configuration.minimum_healthy_percent = 0;
            spec.deployment_configuration.maximum_percent = 100;
        });
        fleet.run_for(1);
        reject_on(&mut fleet, "arm64");
        fleet.run_for(5);
        assert_eq!(
            fleet.state.services[&service("web")].spec.desired_count,
            desired_count
        );
    }
}

#[test]
fn a_volume_follows_its_task_only_if_it_was_never_used() {
    let mut fleet = mixed();
    let definition = fleet.register("web", |definition| {
        let volume = DockerVolume {
            shared: Some(true),
            autoprovision: Some(true),
            ..DockerVolume::default()
        };
        definition.volumes = vec![Volume {
            name: "data".into(),
            source: VolumeSource::Docker(volume),
        }];
        definition.containers[0].advanced.mount_points = vec![MountPoint {
            source_volume: "data".into(),
            container_path: "/data".into(),
            read_only: None,
        }];
    });
    fleet.create("web", 1, |spec| spec.task_definition = definition);
    fleet.run_for(1);
    reject_on(&mut fleet, "arm64");
    fleet.run_healthy_for(30);
    assert_eq!(fleet.hosts("web"), "x86_64");

    let volumes = fleet.state.volumes.clone();
    redeploy(&mut fleet);
    fleet.run_for(1);
    reject_on(&mut fleet, "x86_64");
    assert_eq!(fleet.state.volumes, volumes);
    assert_eq!(failures(&fleet), 1);
}

#[test]
fn a_standalone_task_moves_once_and_keeps_its_id() {
    moves_once(false);
}

#[test]
fn a_standalone_task_also_moves_after_it_has_waited_for_a_host() {
    moves_once(true);
}

fn moves_once(waits: bool) {
    let mut fleet = mixed();
    let [first, second] = ["arm64", "x86_64"].map(ContainerInstanceId::new);
    let id = TaskId::new("job");
    let mut task = NewTask {
        id: id.clone(),
        cluster: cluster(),
        task_definition: fleet.register("job", |_| {}),
        container_instance: first.clone(),
        service: None,
        group: None,
        started_by: None,
        overrides: Vec::new(),
        settings: TaskSettings {
            fallback_instances: vec![second.clone()],
            ..TaskSettings::default()
        },
    };
    if waits {
        task.container_instance = ContainerInstanceId::unplaced();
        task.settings = TaskSettings {
            placement: Some(Box::default()),
            ..TaskSettings::default()
        };
    }
    fleet.apply(Command::StartTasks {
        tasks: vec![task],
        at: fleet.now,
    });
    for command in fleet.decide() {
        fleet.apply(command);
    }
    reject_on(&mut fleet, "arm64");
    assert_eq!(fleet.state.tasks[&id].container_instance, second);
    assert_eq!(
        fleet.state.container_instances[&first].reserved.memory_mib,
        0
    );
    assert_eq!(fleet.state.count_live_tasks_on(&first), 0);
    reject_on(&mut fleet, "x86_64");
    assert!(
        fleet.state.tasks[&id]
            .detailed_stop_reason()
            .contains("no manifest")
    );
}

#[test]
fn a_task_fails_if_the_other_hosts_are_too_small() {
    let mut fleet = mixed();
    fleet.rejoin("x86_64", |host| host.registered.memory_mib = 1);
    fleet.create("web", 1, |_| {});
    fleet.run_for(1);
    reject_on(&mut fleet, "arm64");
    assert_eq!(failures(&fleet), 1);
}

#[test]
fn a_daemon_update_that_drops_an_architecture_fails() {
    let mut fleet = mixed();
    fleet.create("web", 0, |spec| {
        spec.settings.scheduling = Scheduling::Daemon;
        spec.deployment_configuration.minimum_healthy_percent = 0;
        spec.deployment_configuration.maximum_percent = 100;
    });
    fleet.run_healthy_for(30);
    redeploy(&mut fleet);
    fleet.run_healthy_for(1);
    fleet.run_for(1);
    let host = fleet
        .wanted("web")
        .into_iter()
        .max_by_key(|task| task.created_at)
        .unwrap()
        .container_instance;
    reject_on(&mut fleet, host.as_str());
    assert_eq!(failures(&fleet), 1);
}
