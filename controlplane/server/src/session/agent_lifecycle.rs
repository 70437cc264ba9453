//! Converts the agent protocol's messages about how a task starts and stops serving.

use roadstead_core::network::nodes;
use roadstead_core::resources::Protocol;
use roadstead_core::state::document::project::JOB_STARTED_BY;
use roadstead_core::state::task::ports::{MAX_PORTS, PortReport, Ports};
use roadstead_core::state::task::{DesiredStatus, LastStatus, Task, UncleanStop};
use roadstead_core::{ClusterState, fitness, stopping};
use roadstead_proto::agent;

use crate::clock;

const MAX_FAILURE_LENGTH: usize = 300;

pub(super) fn request_id<'a>(state: &'a ClusterState, task: &'a Task) -> Option<&'a str> {
    match &task.service {
        _ if task.last_status != LastStatus::Pending => None,
        Some(owner) => state
            .services
            .get(&task.service_id()?)?
            .request_id_of(owner.deployment),
        None => task.settings.request_id.as_deref(),
    }
}

/// A restart or a rollback is not new: it must start whatever has happened to its files.
pub(super) fn is_new_revision(state: &ClusterState, task: &Task) -> bool {
    let is_new = match task.service_id().and_then(|id| state.services.get(&id)) {
        Some(service) => {
            task.task_definition == service.spec.task_definition
                && !service.primary().rolls_back
                && !service.completed.contains(&task.task_definition)
        }
        None => task.started_by.as_deref() == Some(JOB_STARTED_BY),
    };
    is_new && task.last_status == LastStatus::Pending
}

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

pub(super) fn drain(state: &ClusterState, task: &Task) -> Option<agent::Drain> {
    if task.instruction() == DesiredStatus::Running {
        return None;
    }
    let remaining = stopping::remaining_drain(state, task, clock::now())?;
    let balancers = state.service_of(task)?.balancers_of(task).iter();
    let http = balancers.filter(|balancer| state.is_http_group(&balancer.target_group));

    Some(agent::Drain {
        milliseconds: u64::try_from(remaining.as_millis()).ok()?,
        load_balancers: nodes::sources(state).into_iter().map(u32::from).collect(),
        http_ports: http
            .map(|balancer| balancer.container_port.into())
            .collect(),
    })
}

pub(super) fn unclean_stop(stop: agent::UncleanStop) -> UncleanStop {
    let one_line = |text: String| {
        Vec::from_iter(text.split_whitespace())
            .join(" ")
            .chars()
            .take(MAX_FAILURE_LENGTH)
            .collect()
    };
    UncleanStop {
        killed: stop.killed,
        busy_connections: stop.busy_connections,
        pre_stop_failure: stop.pre_stop_failure.map(one_line),
    }
}
