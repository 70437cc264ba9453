//! Clusters that borrow hosts, and hosts that move between clusters.

use roadstead_core::deployment::PassInputs as _;
use roadstead_core::id::{ClusterName, ContainerInstanceId, ServiceId};
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::service::ServiceUpdate;
use roadstead_core::state::settings::SettingChange;
use roadstead_core::state::task::DesiredStatus;
use roadstead_core::state::task_definition::{DockerVolume, Volume, VolumeSource};
use roadstead_core::{Command, Rejection};

use crate::fleet::{Fleet, service};

const CAPABILITIES: [&str; 1] = ["roadstead.capability.advanced-parameters"];

fn prod() -> ClusterName {
    ClusterName::new("prod")
}

fn in_prod(name: &str) -> ServiceId {
    ServiceId {
        cluster: prod(),
        ..service(name)
    }
}

/// The cluster `default` has the hosts, and `prod` may borrow them.
fn with_hosts(hosts: &[&str]) -> Fleet {
    let mut fleet = Fleet::new(&[]);
    for host in hosts {
        fleet.join_with(host, &CAPABILITIES);
    }
    fleet.apply(Command::CreateCluster { cluster: prod() });
    fleet.apply(Command::SetBorrowsHosts {
        cluster: prod(),
        borrows: true,
    });
    fleet
}

fn create_in_prod(fleet: &mut Fleet, name: &str, volumes: Vec<Volume>) {
    fleet.create(name, 0, |_| {});
    let mut spec = fleet.state.services[&service(name)].spec.clone();
    spec.task_definition = fleet.register(name, |definition| definition.volumes = volumes);
    spec.desired_count = 1;
    let (deployment, at) = (fleet.ids.deployment_id(), fleet.now);
    fleet.apply(Command::CreateService {
        request_id: None,
        id: in_prod(name),
        spec,
        deployment,
        at,
    });
    fleet.run_healthy_for(3);
}

fn redeploy(fleet: &mut Fleet, name: &str) {
    let update = ServiceUpdate {
        force_new_deployment: true,
        ..ServiceUpdate::default()
    };
    let (deployment, at) = (fleet.ids.deployment_id(), fleet.now);
    fleet.apply(Command::UpdateService {
        id: in_prod(name),
        update,
        deployment,
        at,
    });
    fleet.run_healthy_for(10);
}

fn hosts_of(fleet: &Fleet, name: &str) -> Vec<String> {
    let id = in_prod(name);
    let tasks = fleet.state.live_tasks_of(&id);
    let wanted = tasks.filter(|task| task.desired_status == DesiredStatus::Running);
    wanted
        .map(|task| task.container_instance.to_string())
        .collect()
}

fn move_to_prod(fleet: &mut Fleet, host: &str) -> Result<(), Rejection> {
    let id = ContainerInstanceId::new(host);
    fleet
        .state
        .apply(Command::MoveContainerInstance { id, to: prod() })
        .map(drop)
}

#[test]
fn a_cluster_borrows_hosts_until_it_has_one_and_its_data_stays_usable() {
    let mut fleet = with_hosts(&["a"]);
    let data = Volume {
        name: "data".to_owned(),
        source: VolumeSource::Docker(DockerVolume {
            shared: Some(true),
            autoprovision: Some(true),
            ..DockerVolume::default()
        }),
    };
    create_in_prod(&mut fleet, "web", Vec::new());
    create_in_prod(&mut fleet, "db", vec![data]);
    let counts = [prod(), crate::fleet::cluster()].map(|name| fleet.state.cluster_counts(&name));
    assert_eq!(
        counts.map(|counts| (counts.container_instances, counts.running_tasks)),
        [(0, 2), (1, 0)]
    );

    fleet.join_with("b", &CAPABILITIES);
    move_to_prod(&mut fleet, "b").expect("the host is empty");
    for (name, host) in [("web", "b"), ("db", "a")] {
        redeploy(&mut fleet, name);
        assert_eq!(hosts_of(&fleet, name), [host], "{name}");
        assert_eq!(fleet.state.services[&in_prod(name)].deployments.len(), 1);
    }
}

#[test]
fn nothing_is_borrowed_without_a_pool() {
    let mut fleet = with_hosts(&[]);
    create_in_prod(&mut fleet, "web", Vec::new());

    fleet.apply(Command::ChangeSetting(SettingChange::HostPool(None)));
    fleet.join_with("a", &CAPABILITIES);
    fleet.run_healthy_for(3);
    assert_eq!(hosts_of(&fleet, "web"), [""; 0]);

    let pool = Some(crate::fleet::cluster());
    fleet.apply(Command::ChangeSetting(SettingChange::HostPool(pool)));
    fleet.run_healthy_for(15);
    assert_eq!(hosts_of(&fleet, "web"), ["a"]);
}

#[test]
fn a_host_moves_once_it_is_drained_and_stays_there_when_its_agent_reconnects() {
    let mut fleet = with_hosts(&["a"]);
    fleet.create("web", 1, |_| {});
    fleet.run_healthy_for(3);
    let message = move_to_prod(&mut fleet, "a")
        .expect_err("it runs a task")
        .message;
    assert!(message.contains("`ctl instance drain a`"), "{message}");

    fleet.join("b");
    let id = ContainerInstanceId::new("a");
    fleet.apply(Command::SetContainerInstanceStatus {
        id: id.clone(),
        status: InstanceStatus::Draining,
    });
    fleet.run_healthy_for(10);
    move_to_prod(&mut fleet, "a").expect("it is drained");
    fleet.join("a");
    assert_eq!(fleet.state.container_instances[&id].cluster, prod());
}
