//! Services that depend on one host, and hosts that must get no tasks.

use roadstead_core::health::{self, Health, HealthObservations};
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::container_instance::{InstanceCondition, RejectedClone};
use roadstead_core::state::placement::Constraint;
use roadstead_core::state::service::{ServiceSpec, ServiceUpdate, SettingsUpdate};
use roadstead_core::state::task_definition::{MountPoint, Volume, VolumeSource};
use roadstead_core::{Command, wording};

use crate::fleet::{Fleet, member_of, service};

fn stop_first(spec: &mut ServiceSpec, constraints: Vec<Constraint>) {
    spec.deployment_configuration.minimum_healthy_percent = 0;
    spec.deployment_configuration.maximum_percent = 100;
    spec.settings.placement_constraints = constraints;
}

fn database(constraints: Vec<Constraint>) -> Fleet {
    let mut fleet = Fleet::new(&["a", "b"]);
    fleet.create("db", 1, |spec| stop_first(spec, constraints));
    fleet.run_healthy_for(5);
    assert_eq!(hosts(&fleet), ["a"]);
    fleet
}

fn hosts(fleet: &Fleet) -> Vec<String> {
    fleet
        .wanted("db")
        .iter()
        .map(|task| task.container_instance.to_string())
        .collect()
}

fn connect(fleet: &mut Fleet, host: &str, connected: bool) {
    let (id, at) = (ContainerInstanceId::new(host), fleet.now);
    fleet.apply(Command::SetAgentConnected { id, connected, at });
}

fn problems(fleet: &Fleet) -> Vec<(String, Health, String)> {
    let rows = health::problems(health::rows(
        &fleet.state,
        &HealthObservations::default(),
        fleet.now,
    ));
    rows.into_iter()
        .map(|row| {
            (
                row.name,
                row.health,
                row.reason.expect("a problem has a reason"),
            )
        })
        .collect()
}

#[test]
fn a_task_that_cannot_run_elsewhere_outlives_the_silence_of_its_agent() {
    for constraint in [
        Constraint::SameInstance,
        member_of("attribute:ecs.availability-zone == a"),
    ] {
        let mut fleet = database(vec![constraint]);
        let before = fleet.wanted("db");
        connect(&mut fleet, "a", false);
        fleet.run_healthy_for(60);

        let db = &fleet.state.services[&service("db")];
        assert_eq!(health::running_tasks(&fleet.state, db), (0, 1));
        let (_, health, reason) = problems(&fleet)
            .into_iter()
            .find(|(name, ..)| name == "db")
            .unwrap();
        assert_eq!(health, Health::Down);
        assert!(
            reason.contains("0 running, 1 desired")
                && reason.contains("is on a, whose agent is not connected"),
            "{reason}"
        );

        connect(&mut fleet, "a", true);
        fleet.run_healthy_for(5);
        assert_eq!(fleet.wanted("db"), before);
        assert_eq!(problems(&fleet), []);
    }
}

#[test]
fn a_task_that_can_run_elsewhere_is_still_replaced() {
    let mut fleet = database(Vec::new());
    connect(&mut fleet, "a", false);
    fleet.run_healthy_for(10);
    assert_eq!(hosts(&fleet), ["b"]);
}

#[test]
fn a_pinned_service_waits_for_its_lost_host_until_the_constraint_is_removed() {
    let mut fleet = database(vec![Constraint::SameInstance]);
    let (id, at) = (ContainerInstanceId::new("a"), fleet.now);
    fleet.apply(Command::DeregisterContainerInstance {
        id,
        force: true,
        at,
    });
    fleet.run_healthy_for(30);
    assert_eq!(hosts(&fleet), [""; 0]);
    let (.., reason) = problems(&fleet).remove(0);
    assert!(reason.contains("sameInstance"), "{reason}");

    let settings = SettingsUpdate {
        placement_constraints: Some(Vec::new()),
        ..SettingsUpdate::default()
    };
    fleet.begin_update(
        "db",
        ServiceUpdate {
            settings,
            ..ServiceUpdate::default()
        },
    );
    fleet.run_healthy_for(5);
    assert_eq!(hosts(&fleet), ["b"]);
}

#[test]
fn all_tasks_of_a_pinned_service_share_one_host() {
    let mut fleet = Fleet::new(&["a", "b"]);
    fleet.create("db", 3, |spec| {
        stop_first(spec, vec![Constraint::SameInstance]);
    });
    fleet.run_healthy_for(30);
    assert_eq!(hosts(&fleet), ["a"; 3]);
}

pub(crate) fn with_host_path(change: impl FnOnce(&mut ServiceSpec)) -> Fleet {
    let mut fleet = Fleet::new(&[]);
    fleet.join_with("a", &["roadstead.capability.advanced-parameters"]);
    let revision = fleet.register("db", |definition| {
        definition.volumes = vec![Volume {
            name: "data".to_owned(),
            source: VolumeSource::HostPath("/srv/db".to_owned()),
        }];
        definition.containers[0].advanced.mount_points = vec![MountPoint {
            source_volume: "data".to_owned(),
            container_path: "/data".to_owned(),
            read_only: None,
        }];
    });
    fleet.create("db", 1, |spec| {
        spec.task_definition = revision;
        change(spec);
    });
    fleet.run_healthy_for(5);
    fleet
}

fn warnings(fleet: &Fleet) -> Vec<&str> {
    let events = fleet.state.services[&service("db")].events.iter();
    events
        .filter_map(|event| wording::warning(&event.message))
        .collect()
}

#[test]
fn a_new_task_waits_until_the_old_writer_of_a_host_path_has_exited() {
    let mut fleet = with_host_path(|spec| stop_first(spec, Vec::new()));
    assert_eq!(hosts(&fleet), ["a"]);
    fleet.begin_update(
        "db",
        ServiceUpdate {
            force_new_deployment: true,
            ..ServiceUpdate::default()
        },
    );
    fleet.run_for(20);
    assert_eq!(hosts(&fleet), [""; 0]);
    fleet.run_healthy_for(5);
    assert_eq!(hosts(&fleet), ["a"]);
    assert_eq!(warnings(&fleet), [""; 0]);
}

#[test]
fn a_service_that_can_have_two_writers_gets_a_warning() {
    let fleet = with_host_path(|_| {});
    assert!(
        matches!(warnings(&fleet)[..], [only] if only.contains("both write to host path /srv/db"))
    );
}

#[test]
fn a_host_under_disk_pressure_gets_no_tasks_and_is_reported() {
    let mut fleet = Fleet::new(&["a"]);
    let pressure = |pressure| Command::ReportInstanceCondition {
        id: ContainerInstanceId::new("a"),
        condition: InstanceCondition::DiskPressure(pressure),
    };
    fleet.apply(pressure(true));
    fleet.create("db", 1, |_| {});
    fleet.run_healthy_for(5);
    let [(.., db), (.., host)] = problems(&fleet).try_into().unwrap();
    assert!(db.contains("is low on disk space"), "{db}");
    assert!(host.contains("Its disk is nearly full"), "{host}");
    fleet.apply(pressure(false));
    fleet.run_healthy_for(5);
    assert_eq!(hosts(&fleet), ["a"]);
}

#[test]
fn another_address_is_a_clone_until_the_old_one_has_been_silent_for_a_while() {
    let mut fleet = Fleet::new(&["a"]);
    let is_clone = |fleet: &Fleet, address| {
        fleet.state.container_instances[&ContainerInstanceId::new("a")]
            .is_cloned_at(address, fleet.now)
    };
    fleet.run_for(60);
    assert!(is_clone(&fleet, "10.0.0.9") && !is_clone(&fleet, "10.0.0.1"));
    connect(&mut fleet, "a", false);
    fleet.run_for(5);
    assert!(is_clone(&fleet, "10.0.0.9"));
    fleet.run_for(10);
    assert!(!is_clone(&fleet, "10.0.0.9"));
}

#[test]
fn a_clone_that_ran_beside_the_original_does_not_take_over_during_a_reboot() {
    let mut fleet = Fleet::new(&["a"]);
    let (id, first_seen_at) = (ContainerInstanceId::new("a"), fleet.now);
    fleet.run_for(60);
    connect(&mut fleet, "a", false);
    fleet.run_for(300);
    let clone = RejectedClone {
        address: "10.0.0.9".to_owned(),
        first_seen_at,
        seen_at: fleet.now,
    };
    let condition = InstanceCondition::Cloned(clone);
    fleet.apply(Command::ReportInstanceCondition {
        id: id.clone(),
        condition,
    });
    let is_rejected =
        |fleet: &Fleet| fleet.state.container_instances[&id].is_cloned_at("10.0.0.9", fleet.now);
    assert!(is_rejected(&fleet));
    fleet.run_for(60);
    assert!(
        !is_rejected(&fleet),
        "stopping the clone for a minute lets it take over"
    );
}

#[test]
fn a_pinned_service_can_be_deployed_on_its_host_under_disk_pressure() {
    let mut fleet = database(vec![Constraint::SameInstance]);
    fleet.apply(Command::ReportInstanceCondition {
        id: ContainerInstanceId::new("a"),
        condition: InstanceCondition::DiskPressure(true),
    });
    let before = fleet.wanted("db");
    fleet.begin_update(
        "db",
        ServiceUpdate {
            force_new_deployment: true,
            ..ServiceUpdate::default()
        },
    );
    fleet.run_healthy_for(5);
    assert_eq!(hosts(&fleet), ["a"]);
    assert_ne!(fleet.wanted("db"), before);
}
