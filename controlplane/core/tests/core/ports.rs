//! A load balancer shares its host's ports with the tasks on that host.

use roadstead_core::id::{ListenerId, ListenerRef, LoadBalancerName, NodeId, TaskId};
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::load_balancer::{Action, ListenerProtocol};
use roadstead_core::state::task::{NewTask, TaskSettings};
use roadstead_core::{ClusterState, Command, Exception, Rejection};

use crate::world::World;

/// The host port of the family `api`.
const PORT: u16 = 9000;

/// Returns a state whose only load balancer runs on each of the hosts.
fn state() -> ClusterState {
    let (mut state, _log) = World::new(100, 200).into_parts();
    let instances: Vec<_> = state.container_instances.values().cloned().collect();
    let at = instances[0].registered_at;
    for known in instances {
        let known = known.as_ref().clone();
        let instance = InstanceRegistration {
            id: known.id,
            cluster: known.cluster,
            host_name: known.host_name,
            address: known.address,
            agent_version: known.agent_version,
            registered: known.registered,
            attributes: known.attributes,
            network_namespace: "host".into(),
        };
        let register = Command::RegisterContainerInstance { instance, at };
        state.apply(register).expect("it is registered");
    }
    let register = Command::RegisterLoadBalancerNode {
        node: NodeId::new("lb"),
        network_namespace: "host".into(),
        at,
    };
    state.apply(register).expect("it is registered");
    state
}

fn run_api(state: &mut ClusterState) -> Result<(), Rejection> {
    let instance = state
        .container_instances
        .values()
        .next()
        .expect("the world has one")
        .clone();
    let mut definitions = state.task_definitions.keys();
    let api = definitions
        .find(|id| id.family.as_str() == "api")
        .expect("the world has it");
    let task = NewTask {
        id: TaskId::new("a1"),
        cluster: instance.cluster.clone(),
        task_definition: api.clone(),
        container_instance: instance.id.clone(),
        service: None,
        group: None,
        started_by: None,
        overrides: Vec::new(),
        settings: TaskSettings::default(),
    };
    let (tasks, at) = (vec![task], instance.registered_at);
    state.apply(Command::StartTasks { tasks, at }).map(drop)
}

fn listen(state: &mut ClusterState, port: u16) -> Result<(), Rejection> {
    let listener = Command::CreateListener {
        id: ListenerRef {
            load_balancer: LoadBalancerName::new("main"),
            listener: ListenerId::new(port.to_string()),
        },
        port,
        protocol: ListenerProtocol::Http,
        attributes: Vec::new(),
        default: Action::forward_to(
            state
                .target_groups
                .keys()
                .next()
                .expect("the world has one")
                .clone(),
        ),
    };
    state.apply(listener).map(drop)
}

#[test]
fn a_listener_does_not_get_the_port_of_a_task() {
    let mut state = state();
    run_api(&mut state).unwrap();
    let refused = listen(&mut state, PORT).unwrap_err();
    assert_eq!(refused.exception, Exception::ResourceInUse);
    assert!(refused.message.contains("task a1"), "{}", refused.message);
    listen(&mut state, PORT + 1).unwrap();
}

#[test]
fn a_task_does_not_get_the_port_of_a_listener() {
    let mut state = state();
    listen(&mut state, PORT).unwrap();
    let refused = run_api(&mut state).unwrap_err();
    assert!(refused.message.contains("listens on port 9000"));
}
