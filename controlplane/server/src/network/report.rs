//! Parses network reports from agents and load balancers. Other hosts act on this data, so every field is bounded and
//! validated.

use std::net::Ipv4Addr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ipnet::Ipv4Net;
use roadstead_core::id::{ContainerInstanceId, NodeId};
use roadstead_core::network::links::ReceivedProbes;
use roadstead_core::state::network::{HostFacts, NetworkChange, Transport};
use roadstead_core::state::node::Location;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::agent::{self, Cidr, NetworkReport};
use roadstead_proto::lb::NodeReport;

const MAX_NETWORKS: usize = 256;
/// Enough to probe each of the 16,384 hosts of the largest range in two ways.
const MAX_PROBES: usize = 2 << 14;
const MAX_ADDRESSES: usize = 16;
const MAX_TEXT_LENGTH: usize = 512;
const KEY_BYTES: usize = 32;

/// Returns a command that records the changes in an agent's report. An agent without a report is not in the task
/// network.
pub(crate) fn of_host(
    state: &ClusterState,
    id: &ContainerInstanceId,
    report: Option<&NetworkReport>,
) -> Option<Command> {
    let facts = report.map(|report| HostFacts {
        networks: report
            .networks
            .iter()
            .take(MAX_NETWORKS)
            .filter_map(|cidr| network(*cidr))
            .collect(),
        mtu: report.mtu.min(u16::MAX.into()),
        wireguard_key: Some(report.wireguard_key.clone())
            .filter(|key| STANDARD.decode(key).is_ok_and(|key| key.len() == KEY_BYTES)),
        trouble: Some(text(&report.trouble)).filter(|text| !text.is_empty()),
    });
    let known = state
        .network
        .hosts
        .get(id)
        .and_then(|host| host.facts.as_ref());
    (known != facts.as_ref()).then(|| {
        Command::ChangeNetwork(NetworkChange::ReportHost {
            id: id.clone(),
            facts,
        })
    })
}

/// Returns a command that records the changes in a load balancer's report.
pub(crate) fn node_report_command(
    state: &ClusterState,
    id: &NodeId,
    report: &NodeReport,
) -> Option<Command> {
    let addresses = report.host_addresses.iter().take(MAX_ADDRESSES);
    let location = Location {
        addresses: addresses
            .filter_map(|address| address.parse().ok())
            .collect(),
        bind: report
            .bind
            .parse()
            .ok()
            .filter(|bind: &Ipv4Addr| !bind.is_unspecified()),
        zone: text(&report.availability_zone),
    };
    let known = state.load_balancer_nodes.get(id)?;
    (known.location != location).then(|| {
        Command::ChangeNetwork(NetworkChange::LocateNode {
            id: id.clone(),
            location,
        })
    })
}

pub(super) fn received(report: &NetworkReport) -> ReceivedProbes {
    let probes = report.probes.iter().take(MAX_PROBES).filter_map(|probe| {
        let transport = match probe.transport() {
            agent::Transport::None => return None,
            agent::Transport::Routes => Transport::Routes,
            agent::Transport::Vxlan => Transport::Vxlan,
            agent::Transport::Wireguard => Transport::WireGuard,
        };
        Some((
            (
                ContainerInstanceId::new(text(&probe.container_instance_id)),
                transport,
            ),
            probe.size,
        ))
    });
    probes.collect()
}

pub(super) fn network(cidr: Cidr) -> Option<Ipv4Net> {
    Ipv4Net::new(cidr.address.into(), cidr.prefix_length.try_into().ok()?).ok()
}

fn text(reported_text: &str) -> String {
    reported_text
        .chars()
        .take(MAX_TEXT_LENGTH)
        .map(|character| {
            if character.is_control() {
                ' '
            } else {
                character
            }
        })
        .collect()
}
