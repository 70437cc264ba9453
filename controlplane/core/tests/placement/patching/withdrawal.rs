//! How clients leave the load balancer of a host that is patched, and return to it.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::id::{ContainerInstanceId, NodeId};
use roadstead_core::network::nodes::Nodes;
use roadstead_core::network::withdrawal::Withdrawal;
use roadstead_core::network::zones;
use roadstead_core::state::document::host_patch::Phase;
use roadstead_core::state::document::replacement;
use roadstead_core::state::document::zone::{Record, Zone};
use roadstead_core::state::network::{HostFacts, NetworkChange};
use roadstead_core::state::node::Location;

use super::{HOSTS, Patching};
use crate::fleet::Fleet;

impl Patching {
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
