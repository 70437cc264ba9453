//! Converts the agent protocol's messages about how a task starts and stops serving.

use roadstead_core::resources::Protocol;
use roadstead_core::state::task::ports::{MAX_PORTS, PortReport, Ports};
use roadstead_core::state::task::{LastStatus, Task};
use roadstead_core::{ClusterState, fitness};
use roadstead_proto::agent;

pub(super) fn expected_ports(state: &ClusterState, task: &Task) -> Option<agent::ExpectedPorts> {
    if task.last_status != LastStatus::Pending {
        return None;
    }
    let expected = fitness::ports::expected(state, task)?;
    let convert = |(protocol, number): (Protocol, u16)| agent::Port {
        number: number.into(),
        udp: protocol == Protocol::Udp,
    };
    Some(agent::ExpectedPorts {
        served: expected.served.into_iter().map(convert).collect(),
        declared: expected.declared.into_iter().map(convert).collect(),
        is_strict: expected.is_strict,
    })
}

pub(super) fn port_report(report: &agent::PortReport) -> PortReport {
    PortReport {
        open: ports(&report.open),
        awaited: ports(&report.awaited),
    }
}

fn ports(reported: &[agent::Port]) -> Ports {
    let valid = reported.iter().filter_map(|port| {
        let protocol = if port.udp {
            Protocol::Udp
        } else {
            Protocol::Tcp
        };
        Some((protocol, u16::try_from(port.number).ok()?))
    });
    valid.take(MAX_PORTS).collect()
}
