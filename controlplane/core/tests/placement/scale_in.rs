//! Which hosts a capacity provider removes, and which it must leave alone.

use roadstead_core::id::{ContainerInstanceId, VolumeId};
use roadstead_core::state::container_instance::InstanceStatus::{Active, Draining, Inactive};
use roadstead_core::state::volume::Volume;
use roadstead_core::{Command, Timestamp};

use crate::cloud::Cloud;
use crate::fleet::{cluster, service};

fn add_volume(cloud: &mut Cloud, host: &str) {
    let volume = Volume {
        protection: Default::default(),
        container_instance: ContainerInstanceId::new(host),
        generation: 1,
        created_at: Timestamp(0),
    };
    cloud.fleet.state.volumes.insert(
        VolumeId {
            cluster: cluster(),
            name: "data".to_owned(),
        },
        volume,
    );
}

fn protect(cloud: &mut Cloud, host: &str) {
    let tasks = cloud
        .fleet
        .state
        .live_tasks_on(&ContainerInstanceId::new(host))
        .map(|task| task.id.clone())
        .collect();
    cloud.fleet.apply(Command::ProtectTasks {
        tasks,
        until: Some(Timestamp(86_400_000)),
        at: None,
    });
}

#[test]
fn hosts_are_removed_after_the_delay_while_their_tasks_fit_elsewhere() {
    for (min_hosts, left) in [(0, 2), (3, 3)] {
        let mut cloud = Cloud::new(&["p1", "p2", "p3", "p4"]);
        cloud.policy.min_hosts = min_hosts;
        cloud.serve(4, 400);
        cloud.run(4);
        assert!(cloud.removed.is_empty());
        cloud.run(30);
        assert_eq!((cloud.listed.len(), cloud.added.len()), (left, 0));
        assert_eq!(cloud.fleet.state.live_tasks_of(&service("web")).count(), 4);
    }
}

#[test]
fn servers_volumes_protected_tasks_and_unknown_machines_stay() {
    let mut cloud = Cloud::new(&["p1", "p2", "p3", "p4"]);
    cloud.serve(4, 10);
    cloud.servers = None;
    cloud.run(30);
    assert!(cloud.removed.is_empty());
    cloud.servers = Some(["10.0.0.1".to_owned()].into());
    add_volume(&mut cloud, "p2");
    protect(&mut cloud, "p3");
    cloud.list("mail");
    cloud.fleet.join("a1");
    cloud.run(60);
    assert_eq!(cloud.removed, ["p4"]);
    cloud.assert_explains("lists host mail");
}

#[test]
fn a_drain_that_would_interrupt_a_service_does_not_begin() {
    let mut cloud = Cloud::new(&["p1"]);
    cloud.fleet.create("web", 1, |spec| {
        spec.deployment_configuration.minimum_healthy_percent = 0;
        spec.deployment_configuration.maximum_percent = 100;
    });
    cloud.run(1);
    cloud.fleet.join("a1");
    cloud.run(30);
    assert_eq!(cloud.status("p1"), Active);
}

#[test]
fn a_drain_is_cancelled_when_the_load_returns() {
    let mut cloud = Cloud::new(&["p1"]);
    assert!((0..50).any(|_| {
        cloud.pass();
        cloud.status("p1") == Draining
    }));
    cloud.serve(1, 10);
    cloud.run(2);
    assert_eq!((cloud.status("p1"), cloud.added.len()), (Active, 0));
}

#[test]
fn only_a_disconnected_host_missing_from_a_good_list_is_deregistered() {
    let hosts = ["p1", "p2", "p3", "p4"];
    let mut cloud = Cloud::new(&hosts);
    add_volume(&mut cloud, "p4");
    for id in ["p3", "p4"].map(ContainerInstanceId::new) {
        cloud.fleet.apply(Command::SetAgentConnected {
            id,
            connected: false,
            at: cloud.fleet.now,
        });
    }
    cloud.list_error = Some("unauthorized".to_owned());
    cloud.run(30);
    cloud.assert_explains("Cannot list its hosts: unauthorized.");
    (cloud.list_error, cloud.listed) = (None, Vec::new());
    cloud.run(30);
    assert_eq!(hosts.map(|host| cloud.status(host)), [Active; 4]);
    cloud.list("p1");
    cloud.run(2);
    assert_eq!(
        hosts.map(|host| cloud.status(host)),
        [Active, Active, Inactive, Active]
    );
    assert!(cloud.removed.is_empty());
}

#[test]
fn a_terminating_host_is_replaced_before_it_is_released() {
    let mut cloud = Cloud::new(&["p1"]);
    cloud.policy.max_hosts = 2;
    cloud.serve(2, 400);
    cloud.listed[0].terminating = true;
    cloud.run(3);
    assert_eq!(cloud.removed, ["p1"]);
    assert_eq!(
        cloud
            .fleet
            .state
            .count_live_tasks_on(&ContainerInstanceId::new(&cloud.added[0])),
        2
    );
}
