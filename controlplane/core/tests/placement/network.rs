//! Subnets, addresses, links and names.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;

use roadstead_core::id::{ContainerInstanceId, DeploymentId, NodeId, TaskId};
use roadstead_core::network::links::{LinkEvaluator, ReceivedProbes, Report};
use roadstead_core::network::{names, nodes, problems};
use roadstead_core::state::network::{HostFacts, Link, NetworkChange, NetworkSettings, Transport};
use roadstead_core::state::node::{LoadBalancerNode, Location};
use roadstead_core::state::service::{
    DeploymentChange, Failure, NetworkConfiguration, ServiceUpdate,
};
use roadstead_core::state::task::{
    DesiredStatus, HealthStatus, LastStatus, NewTask, StopCode, TaskSettings,
};
use roadstead_core::state::task_definition::NetworkMode;
use roadstead_core::{Command, Rejection};

use crate::fleet::{Fleet, cluster, service};

fn id(name: &str) -> ContainerInstanceId {
    ContainerInstanceId::new(name)
}

impl Fleet {
    /// Returns hosts that each have a route to one network.
    fn networked(hosts: &[(&str, &str)]) -> Self {
        let mut fleet = Self::new(&[]);
        for (name, network) in hosts {
            fleet.join(name);
            let networks = vec![network.parse().expect("it is a network")];
            let facts = Some(HostFacts {
                networks,
                mtu: 1500,
                ..HostFacts::default()
            });
            fleet.apply(Command::ChangeNetwork(NetworkChange::ReportHost {
                id: id(name),
                facts,
            }));
        }
        fleet
    }

    pub(crate) fn of_two() -> Self {
        Self::networked(&[("a", "10.0.0.0/24"), ("b", "10.0.0.0/24")])
    }

    fn subnets(&self) -> Vec<String> {
        self.state
            .members()
            .map(|member| member.subnet.to_string())
            .collect()
    }

    fn problems(&self) -> String {
        problems::of_hosts(&self.state, |_| true).join("\n")
    }

    /// Simulates `seconds` seconds in which hosts a and b receive these probes from each other.
    fn probe(
        &mut self,
        seconds: u32,
        at_a: &[(Transport, u32)],
        at_b: &[(Transport, u32)],
    ) -> Option<Link> {
        let received = |from, sizes: &[(Transport, u32)]| -> ReceivedProbes {
            sizes
                .iter()
                .map(|(by, size)| ((id(from), *by), *size))
                .collect()
        };
        let (mut judge, mut reports) = (LinkEvaluator::default(), BTreeMap::new());
        for _ in 0..seconds {
            let heartbeats = [("a", received("b", at_a)), ("b", received("a", at_b))];
            self.pass_a_second(&mut judge, &mut reports, &heartbeats);
        }
        self.state.network.link(&id("a"), &id("b")).cloned()
    }

    fn pass_a_second(
        &mut self,
        judge: &mut LinkEvaluator,
        reports: &mut BTreeMap<ContainerInstanceId, Report>,
        heartbeats: &[(&str, ReceivedProbes)],
    ) {
        self.now = self.now.after(Duration::from_secs(1));
        for (host, received) in heartbeats {
            let report = reports.entry(id(host)).or_default();
            report.update(Some(received.clone()), self.now);
        }
        for command in judge.decide(&self.state, reports, self.now) {
            self.apply(command);
        }
    }

    fn named(&self) -> Vec<TaskId> {
        let tasks = names::named_tasks(&self.state, &self.state.services[&service("db")]);
        tasks.map(|task| task.id.clone()).collect()
    }
}

#[test]
fn a_link_stays_up_while_an_agent_stalls_or_keeps_restarting() {
    let mut fleet = Fleet::of_two();
    let routes = [(Transport::Routes, 1500)];
    let up = fleet.probe(1, &routes, &routes);
    assert!(matches!(up, Some(Link::Up { .. })));
    let link = |fleet: &Fleet| fleet.state.network.link(&id("a"), &id("b")).cloned();
    let (mut judge, mut reports) = (LinkEvaluator::default(), BTreeMap::new());
    let no_probes = [("a", ReceivedProbes::new()), ("b", ReceivedProbes::new())];

    // The agent of b stalls for 8 s, and its first probes take 3 s to be reported.
    for (seconds, agents) in [(1, 2), (8, 1), (3, 2)] {
        for _ in 0..seconds {
            fleet.pass_a_second(&mut judge, &mut reports, &no_probes[..agents]);
            assert_eq!(link(&fleet), up);
        }
    }
    for _ in 0..20 {
        // Each session starts with a new report.
        reports.remove(&id("b"));
        fleet.pass_a_second(&mut judge, &mut reports, &no_probes);
        assert_eq!(link(&fleet), up);
    }
    for _ in 0..4 {
        fleet.pass_a_second(&mut judge, &mut reports, &no_probes);
    }
    assert_eq!(link(&fleet), Some(Link::Down { dropped_at: None }));
}

#[test]
fn subnets_come_from_a_range_that_no_host_has_a_route_to() {
    assert_eq!(
        Fleet::of_two().subnets(),
        ["10.208.0.0/22", "10.208.4.0/22"]
    );
    let fleet = Fleet::networked(&[("a", "10.0.0.0/8"), ("b", "192.168.0.0/24")]);
    assert_eq!(fleet.subnets(), ["100.80.0.0/22", "100.80.4.0/22"]);
}

#[test]
fn a_later_host_whose_network_overlaps_a_subnet_is_named_and_not_linked() {
    let mut fleet = Fleet::networked(&[("a", "10.0.0.0/24"), ("b", "10.208.1.0/24")]);
    assert_eq!(fleet.subnets(), ["10.208.0.0/22", "10.204.0.0/22"]);
    assert!(
        fleet
            .problems()
            .starts_with("Host b (10.0.0.2) has a route to 10.208.1.0/24, which overlaps")
    );
    assert_eq!(fleet.probe(9, &[], &[]), None);
}

#[test]
fn a_host_without_a_free_range_gets_its_subnet_when_the_operator_names_one() {
    let mut fleet = Fleet::networked(&[("a", "10.0.0.0/8"), ("b", "100.64.0.0/10")]);
    assert!(fleet.problems().contains("Host b (10.0.0.2) has no subnet"));
    let before = NetworkSettings::default();
    let range = |text: &str| {
        let after = NetworkSettings {
            range: text.parse().ok(),
            ..before
        };
        Command::ChangeNetwork(NetworkChange::Configure { before, after })
    };
    for wrong in ["10.9.0.0/24", "10.9.0.1/16", "127.0.0.0/8", "0.0.0.0/0"] {
        assert!(fleet.state.apply(range(wrong)).is_err(), "{wrong}");
    }
    fleet.apply(range("10.0.0.0/16"));
    // The hosts themselves are in the first subnet of that range.
    assert_eq!(fleet.subnets(), ["100.80.0.0/22", "10.0.4.0/22"]);
}

#[test]
fn a_better_link_counts_at_once_and_a_worse_one_when_it_lasts() {
    use Transport::{Routes, Vxlan};
    let up = |transport, mtu| Some(Link::Up { transport, mtu });
    let all = [(Routes, 1500), (Vxlan, 1450)];
    let mut fleet = Fleet::of_two();
    assert_eq!(fleet.probe(1, &all, &all), up(Routes, 1500));
    assert_eq!(fleet.probe(4, &[], &[]), up(Routes, 1500));
    assert_eq!(fleet.probe(5, &all, &[(Vxlan, 1350)]), up(Vxlan, 1350));
    assert_eq!(fleet.problems(), "");
    fleet.probe(5, &all, &[]);
    assert!(
        fleet
            .problems()
            .starts_with("Host b (10.0.0.2) drops UDP 8472 from host a (10.0.0.1).")
    );
    assert_eq!(fleet.probe(1, &all, &all), up(Routes, 1500));

    fleet.apply(Command::SetAgentConnected {
        id: id("b"),
        connected: false,
        at: fleet.now,
    });
    assert_eq!(fleet.probe(60, &[], &[]), up(Routes, 1500));
}

#[test]
fn no_task_gets_an_address_within_two_minutes_of_its_last_use() {
    let mut fleet = Fleet::of_two();
    let definition = fleet.register("job", |definition| {
        definition.network_mode = NetworkMode::Awsvpc;
    });
    let run = |fleet: &mut Fleet, number: u32| -> Result<Option<Ipv4Addr>, Rejection> {
        let task = TaskId::new(number.to_string());
        let tasks = vec![NewTask {
            id: task.clone(),
            cluster: cluster(),
            task_definition: definition.clone(),
            container_instance: id("a"),
            service: None,
            group: None,
            started_by: None,
            overrides: Vec::new(),
            settings: TaskSettings::default(),
        }];
        fleet.state.apply(Command::StartTasks {
            tasks,
            at: fleet.now,
        })?;
        // The first task keeps running.
        if number > 0 {
            fleet.report(&task, LastStatus::Stopped, HealthStatus::Unknown);
        }
        Ok(fleet.state.tasks[&task].assigned_address)
    };
    let given: BTreeSet<_> = (0..1007)
        .flat_map(|number| run(&mut fleet, number).unwrap())
        .collect();
    assert_eq!(given.len(), 1007);

    fleet.now = fleet.now.after(Duration::from_secs(119));
    let before = fleet.state.clone();
    assert!(
        run(&mut fleet, 2000)
            .unwrap_err()
            .message
            .contains("held back")
    );
    assert!(fleet.state == before);
    fleet.now = fleet.now.after(Duration::from_secs(1));
    assert_eq!(
        run(&mut fleet, 2000).unwrap(),
        Some(Ipv4Addr::new(10, 208, 0, 17))
    );
}

#[test]
fn a_task_is_named_while_it_is_healthy_and_leaves_the_names_before_it_stops() {
    let mut fleet = Fleet::of_two();
    let definition = fleet.register("own", |definition| {
        definition.network_mode = NetworkMode::Awsvpc;
    });
    fleet.create("db", 1, |spec| spec.task_definition = definition);
    for command in fleet.decide() {
        fleet.apply(command);
    }
    let task = fleet.state.tasks.values().next().unwrap().clone();
    for (health, named) in [
        (HealthStatus::Unknown, 0),
        (HealthStatus::Unhealthy, 0),
        (HealthStatus::Healthy, 1),
    ] {
        fleet.report(&task.id, LastStatus::Running, health);
        assert_eq!(fleet.named().len(), named, "{health:?}");
    }
    let at = fleet.now;
    fleet.apply(Command::StopTasks {
        tasks: vec![task.id.clone()],
        code: StopCode::UserInitiated,
        reason: String::new(),
        at,
    });
    assert_eq!(fleet.named(), []);
    assert_eq!(
        fleet.state.tasks[&task.id].instruction(),
        DesiredStatus::Running
    );
    let after = |seconds| at.after(Duration::from_secs(seconds));
    for (in_force, now, stops) in [(0, 1, 0), (1, 2, 1), (0, 9, 0), (0, 10, 1)] {
        assert_eq!(
            names::finish_drains(&fleet.state, after(in_force), after(now)).len(),
            stops,
            "{in_force} {now}"
        );
    }
    let margin_end = at.after(Duration::from_millis(500));
    assert_eq!(names::next_margin_end(&fleet.state, at), Some(margin_end));
    assert_eq!(names::next_margin_end(&fleet.state, margin_end), None);
    assert_eq!(
        names::finish_drains(&fleet.state, margin_end, margin_end).len(),
        1
    );

    let set_back = roadstead_core::Timestamp(at.0 - 3_600_000);
    assert_eq!(
        names::finish_drains(&fleet.state, set_back, set_back).len(),
        1
    );
}

#[test]
fn containers_use_a_load_balancer_of_their_zone_unless_it_is_silent() {
    let mut fleet = Fleet::of_two();
    let address = |last| Ipv4Addr::new(10, 0, 0, last);
    for (zone, last) in [("a", 8), ("b", 9)] {
        let node = NodeId::new(zone);
        fleet.apply(Command::RegisterLoadBalancerNode {
            node: node.clone(),
            network_namespace: String::new(),
            at: fleet.now,
        });
        let location = Location {
            addresses: vec![Ipv4Addr::new(172, 17, 0, 1), address(last)],
            bind: None,
            zone: zone.to_owned(),
        };
        fleet.apply(Command::ChangeNetwork(NetworkChange::LocateNode {
            id: node,
            location,
        }));
    }
    let nearest = |silent: &BTreeSet<NodeId>| -> Vec<_> {
        fleet
            .state
            .members()
            .flat_map(|host| nodes::Nodes::from_state(&fleet.state, silent).nearest(&host))
            .collect()
    };
    assert_eq!(nearest(&BTreeSet::new()), [address(8), address(9)]);
    assert_eq!(
        nearest(&BTreeSet::from([NodeId::new("a")])),
        [address(9), address(9)]
    );

    // A node that is only cut off from the control plane must still reach its targets.
    fleet.apply(Command::ForgetLoadBalancerNode {
        node: NodeId::new("a"),
    });
    assert!(nodes::sources(&fleet.state).contains(&address(8)));
    fleet.apply(Command::ChangeNetwork(NetworkChange::ForgetFormerNode(
        NodeId::new("a"),
    )));
    assert!(!nodes::sources(&fleet.state).contains(&address(8)));
}

#[test]
fn a_load_balancer_has_the_address_of_its_host_and_not_of_a_bridge() {
    let mut fleet = Fleet::of_two();
    let instance = fleet.state.container_instances.get_mut(&id("b")).unwrap();
    let instance = std::sync::Arc::make_mut(instance);
    instance.network_namespace = "b".to_owned();
    let address = Ipv4Addr::new(192, 168, 56, 11);
    instance.address = address.to_string();
    let node = LoadBalancerNode {
        id: NodeId::new("lb"),
        registered_at: fleet.now,
        location: Location {
            addresses: vec![Ipv4Addr::new(10, 208, 0, 1), address],
            ..Location::default()
        },
        network_namespace: "b".to_owned(),
    };
    assert_eq!(nodes::client_address(&fleet.state, &node), Some(address));
}

#[test]
fn a_rollback_brings_the_security_groups_back() {
    let within = |group: &str| {
        Some(NetworkConfiguration {
            subnets: Vec::new(),
            security_groups: vec![group.to_owned()],
            assign_public_ip: None,
        })
    };
    let mut fleet = Fleet::of_two();
    fleet.create("db", 0, |spec| {
        spec.settings.network_configuration = within("good");
    });
    for command in fleet.decide() {
        fleet.apply(command);
    }
    let (id, deployment, at) = (service("db"), DeploymentId(1), fleet.now);
    let update = ServiceUpdate {
        network_configuration: within("bad"),
        ..ServiceUpdate::default()
    };
    fleet.apply(Command::UpdateService {
        id: id.clone(),
        update,
        deployment,
        at,
    });
    let change = DeploymentChange::Fail {
        failure: Failure::Stopped,
        rollback: Some(DeploymentId(2)),
    };
    fleet.apply(Command::ChangeDeployment {
        service: id.clone(),
        deployment,
        change,
        at,
    });
    assert_eq!(
        fleet.state.services[&id].spec.settings.security_groups(),
        ["good"]
    );
}

#[test]
fn the_tasks_of_a_silent_host_are_named_only_when_no_other_is_left() {
    let mut fleet = Fleet::of_two();
    fleet.create("db", 2, |_| {});
    for command in fleet.decide() {
        fleet.apply(command);
    }
    for task in fleet.state.tasks.clone().keys() {
        fleet.report(task, LastStatus::Running, HealthStatus::Healthy);
    }
    for (host, named) in [("a", 1), ("b", 2)] {
        fleet.apply(Command::SetAgentConnected {
            id: id(host),
            connected: false,
            at: fleet.now,
        });
        assert_eq!(fleet.named().len(), named);
    }
}

#[test]
fn the_tunnel_port_is_not_blamed_when_a_host_reports_another_cause() {
    let mut fleet = Fleet::of_two();
    fleet.apply(Command::ChangeNetwork(NetworkChange::ReportHost {
        id: id("b"),
        facts: Some(HostFacts {
            trouble: Some("firewalld blocks containers".to_owned()),
            ..HostFacts::default()
        }),
    }));
    fleet.probe(30, &[], &[]);
    assert_eq!(
        fleet.problems(),
        "Host b (10.0.0.2) cannot set up its part of the task network: firewalld blocks containers."
    );
}

#[test]
fn a_host_that_is_down_is_not_blamed_for_dropping_packets() {
    let mut fleet = Fleet::of_two();
    fleet.probe(30, &[], &[]);
    assert!(fleet.problems().contains("UDP 8472"));
    let (id, at) = (id("b"), fleet.now);
    fleet.apply(Command::SetAgentConnected {
        id,
        connected: false,
        at,
    });
    assert_eq!(fleet.problems(), "");
}

#[test]
fn a_task_with_security_groups_does_not_go_to_a_host_without_a_subnet() {
    let mut fleet = Fleet::networked(&[("a", "10.0.0.0/8"), ("b", "100.64.0.0/10")]);
    let revision = fleet.register("db", |definition| {
        definition.network_mode = NetworkMode::Awsvpc;
    });
    fleet.create("db", 2, |spec| {
        spec.task_definition = revision;
        spec.settings.placement_constraints = vec![crate::fleet::member_of("ec2InstanceId == b")];
    });
    fleet.run_healthy_for(5);
    assert_eq!(fleet.wanted("db"), []);
    let problem = fleet.state.services[&service("db")]
        .problem
        .clone()
        .unwrap();
    assert!(
        problem.contains("cannot enforce security groups"),
        "{problem}"
    );
}

#[test]
fn hosts_beyond_the_mesh_use_the_tunnel_and_probe_only_their_neighbours() {
    let names = Vec::from_iter((0..270).map(|number| format!("host-{number:03}")));
    let hosts = Vec::from_iter(names.iter().map(|name| (name.as_str(), "10.0.0.0/16")));
    let mut fleet = Fleet::networked(&hosts);
    let mesh = fleet.subnets();
    assert_eq!(mesh.len(), 256);
    assert!(fleet.problems().contains("the range is full"));

    let before = fleet.state.network.settings;
    let after = NetworkSettings {
        range: "10.192.0.0/11".parse().ok(),
        ..before
    };
    fleet.apply(Command::ChangeNetwork(NetworkChange::Configure {
        before,
        after,
    }));
    assert_eq!(fleet.subnets(), mesh, "format 12 has the same result");
    for activation in fleet.state.activations() {
        fleet.apply(activation);
    }
    assert_eq!(fleet.subnets()[..256], mesh);
    assert_eq!(BTreeSet::from_iter(fleet.subnets()).len(), 270);

    let link = |fleet: &Fleet, other| {
        let [one, other] = ["host-269", other].map(|name| fleet.state.member(&id(name)).unwrap());
        fleet.state.link(&one, &other)
    };
    let tunnel = Some(Link::Up {
        transport: Transport::Vxlan,
        mtu: 1450,
    });
    assert_eq!(
        [link(&fleet, "host-000"), link(&fleet, "host-268")],
        [tunnel, None]
    );

    // Working routes to a neighbour must not hide a closed tunnel port, which all other hosts need.
    let routes = |from| ReceivedProbes::from([((id(from), Transport::Routes), 1500)]);
    let heartbeats = [
        ("host-000", ReceivedProbes::new()),
        ("host-268", routes("host-269")),
        ("host-269", routes("host-268")),
    ];
    let (mut judge, mut reports) = (LinkEvaluator::default(), BTreeMap::new());
    for _ in 0..70 {
        fleet.pass_a_second(&mut judge, &mut reports, &heartbeats);
    }
    assert_eq!(fleet.state.network.links.len(), 1);
    assert!(
        fleet.problems().starts_with("UDP 8472 does not pass"),
        "{}",
        fleet.problems()
    );
}
