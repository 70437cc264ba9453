//! `ctl host patch` on three hosts that each run all roles.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::id::{ContainerInstanceId, NodeId};
use roadstead_core::network::nodes::Nodes;
use roadstead_core::network::withdrawal::Withdrawal;
use roadstead_core::network::zones;
use roadstead_core::patching::{self, Progress, RoleStatus};
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::document::host_patch::{HostPatch, Phase};
use roadstead_core::state::document::replacement;
use roadstead_core::state::document::zone::{Record, Zone};
use roadstead_core::state::join::Role;
use roadstead_core::state::network::{HostFacts, NetworkChange};
use roadstead_core::state::node::Location;
use roadstead_core::state::task::LastStatus;

use crate::fleet::Fleet;
use crate::volume_incidents::observe;

const HOSTS: [&str; 3] = ["a", "b", "c"];

struct Patching {
    fleet: Fleet,
    roles: Vec<RoleStatus>,
    command: Progress,
}

impl Patching {
    fn start(mut fleet: Fleet) -> Self {
        fleet.run_healthy_for(60);
        let roles = HOSTS.map(|host| {
            [
                (Role::Agent, ""),
                (Role::Server, "server-"),
                (Role::LoadBalancer, "lb-"),
            ]
            .map(|(role, prefix)| RoleStatus {
                role,
                id: format!("{prefix}{host}"),
                machine: host.to_owned(),
                has_commands: true,
                trouble: None,
            })
        });
        let run = patching::start(
            "1".to_owned(),
            HOSTS.map(ContainerInstanceId::new).to_vec(),
            600,
            fleet.now,
        );
        let mut patching = Self {
            fleet,
            roles: roles.concat(),
            command: Progress::Done,
        };
        patching.store(&run);
        patching
    }

    fn with_web() -> Self {
        let mut fleet = Fleet::of_peers(&HOSTS);
        fleet.create("web", 3, |_| {});
        Self::start(fleet)
    }

    /// The load balancers of `a` and `b` share a name. Those of a name server and of one host have long TTLs that must not matter.
    fn with_dns(ttl: u32) -> Self {
        let mut fleet = Fleet::of_peers(&HOSTS);
        let mut records = Vec::new();
        for (host, address) in [("a", "192.0.2.1"), ("b", "192.0.2.2")] {
            let id = NodeId::new(format!("lb-{host}"));
            fleet.apply(Command::RegisterLoadBalancerNode {
                node: id.clone(),
                network_namespace: String::new(),
                at: fleet.now,
            });
            let location = Location {
                addresses: vec![address.parse().expect("it is an address")],
                zone: host.to_owned(),
                ..Location::default()
            };
            fleet.apply(Command::ChangeNetwork(NetworkChange::LocateNode {
                id,
                location,
            }));
            records.extend(
                [("www", ttl), ("ns", 86_400), (host, 86_400)].map(|(name, ttl)| Record {
                    name: format!("{name}.example"),
                    r#type: "A".to_owned(),
                    value: address.to_owned(),
                    ttl: Some(ttl),
                    ..Record::default()
                }),
            );
        }
        let zone = Zone {
            name: "example".to_owned(),
            name_servers: vec!["ns.example".to_owned()],
            records,
            route53: None,
        };
        fleet.apply(replacement(&fleet.state, &zone.key(), &zone).expect("it serializes"));
        Self::start(fleet)
    }

    fn published(&self) -> Vec<String> {
        let records = zones::public(&self.fleet.state)
            .expect("the zone is readable")
            .remove(0)
            .records
            .into_iter();
        records
            .filter(|record| record.name == "www.example" && record.weight != Some(0))
            .map(|record| record.value)
            .collect()
    }

    fn forget(&mut self, node: &str) {
        self.fleet.apply(Command::ForgetLoadBalancerNode {
            node: NodeId::new(node),
        });
    }

    fn store(&mut self, run: &HostPatch) {
        self.fleet
            .apply(replacement(&self.fleet.state, HostPatch::NAME, run).expect("it serializes"));
    }

    fn run(&self) -> HostPatch {
        HostPatch::newest(&self.fleet.state).expect("a run has started")
    }

    fn step(&mut self) {
        let next = patching::advance(
            &self.fleet.state,
            &self.run(),
            &self.roles,
            self.command.clone(),
            self.fleet.now,
        );
        if let Some(command) = next.expect("it serializes") {
            self.fleet.apply(command);
        }
        self.fleet.run_jobs_for(1);
    }

    fn until(&mut self, phase: Phase) {
        while self.run().phase != phase {
            assert!(self.run().current().is_some(), "{:?}", self.run());
            self.step();
        }
    }

    #[track_caller]
    fn finish(&mut self, done: usize, drained: &str, failure: &str) {
        while self.run().current().is_some() {
            self.step();
        }
        let run = self.run();
        assert_eq!(
            (run.done, self.drained().as_str(), run.failure.is_none()),
            (done, drained, failure.is_empty()),
            "{run:?}"
        );
        assert!(
            run.failure.iter().all(|text| text.contains(failure)),
            "{run:?}"
        );
    }

    fn drained(&self) -> String {
        let hosts = self.fleet.state.container_instances.values();
        hosts
            .filter(|host| !host.is_in_service())
            .map(|host| host.id.as_str())
            .collect()
    }
}

#[test]
fn one_empty_host_reboots_at_a_time_and_services_keep_their_minimum() {
    let mut fleet = Fleet::of_peers(&HOSTS);
    fleet.create("web", 3, |_| {});
    fleet.create_writer(
        "db",
        &["data"],
        &[("per-replica", "true"), ("move-on-drain", "off")],
        |spec| spec.desired_count = 3,
    );
    let (mut patching, mut rebooted) = (Patching::start(fleet), String::new());
    while let Some(host) = patching.run().current() {
        if patching.run().phase == Phase::Rebooting {
            assert_eq!(patching.fleet.state.live_tasks_on(host).count(), 0);
            rebooted += &patching.drained();
        }
        for (name, minimum) in [("web", 3), ("db", 2)] {
            let tasks = patching.fleet.wanted(name);
            assert!(
                tasks
                    .iter()
                    .filter(|task| task.last_status == LastStatus::Running)
                    .count()
                    >= minimum,
                "{name}"
            );
        }
        patching.step();
    }
    patching.finish(3, "", "");
    assert_eq!(rebooted, "abc");
}

#[test]
fn a_failed_update_is_an_incident_until_the_run_is_resumed() {
    let mut patching = Patching::with_web();
    patching
        .fleet
        .set_host_status("c", InstanceStatus::Draining);
    patching.command = Progress::Failed("exit code 100".to_owned());
    patching.finish(
        0,
        "ac",
        "while updating: exit code 100. The host stays drained.",
    );
    let [incident] = observe(&mut patching.fleet, 600, |fleet| fleet.run_healthy_for(1))
        .try_into()
        .unwrap();
    assert!(incident.contains("exit code 100"), "{incident}");
    patching.store(&patching::resume(
        &patching.fleet.state,
        patching.run(),
        "2".to_owned(),
        600,
        patching.fleet.now,
    ));
    patching.command = Progress::Done;
    patching.finish(3, "c", "");
}

#[test]
fn a_reboot_is_no_incident_until_it_times_out() {
    let mut patching = Patching::with_web();
    patching.until(Phase::Rebooting);
    patching.command = Progress::Waiting(None);
    patching.fleet.set_agent_connected("a", false);
    assert_eq!(
        observe(&mut patching.fleet, 300, |fleet| fleet.run_healthy_for(1)),
        [""; 0]
    );
    patching.finish(0, "a", "while rebooting: after 600 s");
    assert!(
        observe(&mut patching.fleet, 300, |fleet| fleet.run_healthy_for(1))
            .concat()
            .contains("Host a is down")
    );
}

#[test]
fn the_reboot_checks_its_conditions_again() {
    let mut patching = Patching::with_web();
    patching.until(Phase::Rebooting);
    let obstacle = |patching: &Patching| {
        patching::command_obstacle(&patching.fleet.state, &patching.run(), &patching.roles)
            .unwrap_or_default()
    };
    assert_eq!(obstacle(&patching), "");
    patching.fleet.set_host_status("a", InstanceStatus::Active);
    assert!(obstacle(&patching).contains("activated again"));
    for (removed, reason) in [
        (&["lb-b", "lb-c"][..], "only load balancer"),
        (&["server-c"], "quorum"),
    ] {
        patching
            .roles
            .retain(|role| !removed.contains(&role.id.as_str()));
        assert!(obstacle(&patching).contains(reason));
    }
    patching.roles[0].has_commands = false;
    assert!(obstacle(&patching).contains("update_command"));
    patching.roles[4].trouble = Some("server b is down".to_owned());
    assert_eq!(obstacle(&patching), "server b is down");
}

#[test]
fn a_forgotten_load_balancer_must_return() {
    let mut patching = Patching::with_web();
    patching.until(Phase::Rejoining);
    patching.roles.retain(|role| role.id != "lb-a");
    patching.finish(0, "a", "lb-a has not returned");
}

#[test]
fn a_volume_moves_and_never_fails_over() {
    for (moves, done, failure) in [
        ("on", 3, ""),
        ("off", 0, "could fail over to an older snapshot"),
    ] {
        Patching::start(Fleet::with_database(&[
            ("failover-after", "30s"),
            ("move-on-drain", moves),
        ]))
        .finish(done, "", failure);
    }
}

#[test]
fn a_cancelled_run_finishes_a_host_whose_update_may_have_started() {
    for (phase, done) in [
        (Phase::Draining, 0),
        (Phase::Withdrawing, 0),
        (Phase::Updating, 1),
    ] {
        let mut patching = Patching::with_web();
        patching.until(phase);
        patching
            .fleet
            .apply(patching::cancel(&patching.fleet.state, patching.run()).unwrap());
        patching.finish(done, "", "");
    }
}

#[test]
fn a_deregistered_host_is_left_out() {
    let mut patching = Patching::start(Fleet::of_peers(&HOSTS));
    patching.fleet.apply(Command::DeregisterContainerInstance {
        id: ContainerInstanceId::new("b"),
        force: false,
        at: patching.fleet.now,
    });
    patching.finish(2, "b", "");
}

#[test]
fn a_service_does_not_leave_its_host_path_behind() {
    Patching::start(crate::stateful::with_host_path(|_| {})).finish(
        0,
        "",
        "would move without its files",
    );
}

#[test]
fn a_load_balancer_leaves_dns_a_ttl_before_the_update_and_returns_after_the_reboot() {
    let mut patching = Patching::with_dns(60);
    patching.until(Phase::Draining);
    let routing_version = patching.fleet.state.routing_version;
    patching.until(Phase::Withdrawing);
    assert!(patching.fleet.state.routing_version > routing_version);
    assert_eq!(patching.published(), ["192.0.2.2"]);
    let since = patching.run().since;
    patching.until(Phase::Updating);
    assert_eq!(patching.run().since.since(since).as_secs(), 90);
    patching.until(Phase::Rejoining);
    patching.forget("lb-a");
    assert_eq!(patching.published(), ["192.0.2.2"]);
    patching.until(Phase::Recovering);
    assert_eq!(patching.published(), ["192.0.2.1", "192.0.2.2"]);
}

#[test]
fn health_checks_see_a_load_balancer_return_before_the_next_one_leaves() {
    let mut patching = Patching::with_dns(60);
    patching.until(Phase::Recovering);
    let returned = patching.run().since;
    patching.until(Phase::Withdrawing);
    assert!(patching.run().since.since(returned).as_secs() >= 30);
    patching.finish(3, "", "");
}

#[test]
fn the_last_load_balancer_is_not_withdrawn() {
    let mut patching = Patching::with_dns(60);
    patching.until(Phase::Withdrawing);
    let is_withdrawn = |patching: &Patching| {
        Withdrawal::current(&patching.fleet.state).contains(&NodeId::new("lb-a"))
    };
    assert!(is_withdrawn(&patching));
    patching.forget("lb-b");
    assert!(!is_withdrawn(&patching));
}

#[test]
fn a_ttl_beyond_the_timeout_stops_the_run_and_restores_the_host() {
    let mut patching = Patching::with_dns(3600);
    patching.finish(0, "", "need 3630 s; raise --timeout");
    assert_eq!(patching.published().len(), 2);
}

#[test]
fn tasks_avoid_a_withdrawn_load_balancer_in_their_zone() {
    let mut patching = Patching::with_dns(60);
    patching
        .fleet
        .apply(Command::ChangeNetwork(NetworkChange::ReportHost {
            id: ContainerInstanceId::new("a"),
            facts: Some(HostFacts {
                mtu: 1500,
                ..HostFacts::default()
            }),
        }));
    for (phase, address) in [
        (Phase::Draining, "192.0.2.1"),
        (Phase::Withdrawing, "192.0.2.2"),
        (Phase::Recovering, "192.0.2.1"),
    ] {
        patching.until(phase);
        let state = &patching.fleet.state;
        let host = state.members().next().unwrap();
        let nearest = Nodes::from_state(state, &BTreeSet::new()).nearest(&host);
        assert_eq!(nearest.unwrap().to_string(), address, "{phase:?}");
    }
}

#[test]
fn a_restore_stops_the_run_and_ends_the_withdrawal() {
    for (phase, drained) in [(Phase::Withdrawing, ""), (Phase::Rebooting, "a")] {
        let mut patching = Patching::with_dns(60);
        patching.until(phase);
        patching.fleet.apply(Command::BeginRestore {
            lost_servers: Vec::new(),
            grace: Duration::ZERO,
            checks_copies: false,
            at: patching.fleet.now,
        });
        patching.finish(0, drained, "the control plane was restored");
        assert_eq!(patching.published().len(), 2);
    }
}
