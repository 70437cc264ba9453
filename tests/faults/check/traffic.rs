//! Guarantees 5 and 7: a request fails only if its load balancer or a host with tasks has a fault.

use std::time::Duration;

use super::{Guarantee, Violation};
use crate::history::{FailedRequest, Fault, History, seconds};
use crate::schedule::{AGENTS, Kind};

pub(super) fn requests(history: &History) -> Vec<Violation> {
    let is_explained = |request: &FailedRequest| {
        history.faults.iter().any(|fault| {
            let end = recovery(history, fault, request.balancer)
                .map(|time| fault.span.end.saturating_add(time));
            end.is_some_and(|end| fault.span.start <= request.span.end && request.span.start <= end)
        })
    };
    let unexplained = Vec::from_iter(
        history
            .failed_requests
            .iter()
            .filter(|request| !is_explained(request)),
    );
    let bursts = unexplained.chunk_by(|a, b| b.span.start < a.span.end + seconds(10));
    let violation = |burst: &[&FailedRequest]| {
        let (first, last) = (burst[0], burst[burst.len() - 1]);
        let description = format!(
            "{} requests failed until {:.1?}, the first at load balancer {}: {}",
            burst.len(),
            last.span.end,
            first.balancer,
            first.error
        );
        Guarantee::IndependentTraffic.violated(first.span.start, description)
    };
    bursts.map(violation).collect()
}

/// Returns how long after its end a fault can cost requests at a load balancer, or `None` if it must cost none.
fn recovery(history: &History, fault: &Fault, balancer: usize) -> Option<Duration> {
    let is_on_agent = fault.hosts.iter().any(|host| AGENTS.contains(host));
    let time = match fault.kind {
        Kind::ClockStep => return None,
        // Services return to the backup's tasks, which may be gone.
        Kind::RestoreBackup | Kind::Blackout => seconds(60),
        Kind::PowerLoss | Kind::ReplaceHost | Kind::FullDisk if is_on_agent => seconds(30),
        Kind::Isolate | Kind::OneWayPartition | Kind::PacketLoss if is_on_agent => seconds(20),
        _ if fault.hosts.contains(&balancer) => seconds(10),
        _ => return None,
    };
    // Lost tasks are replaced only while the control plane and the agents work, so the recovery waits for the faults that follow.
    let mut end = fault.span.end.saturating_add(time);
    if is_on_agent || fault.kind == Kind::RestoreBackup {
        let delays = history
            .faults
            .iter()
            .filter(|other| other.span.start <= end && other.kind != Kind::ClockStep);
        end = delays
            .map(|other| other.span.end.saturating_add(seconds(15)))
            .fold(end, Duration::max);
    }
    Some(end - fault.span.end)
}

#[test]
fn only_faults_on_the_path_of_a_request_explain_its_failure() {
    use super::fixture::fault;

    let violations = |fault| {
        let failed = FailedRequest {
            span: seconds(100)..seconds(101),
            balancer: 6,
            error: String::new(),
        };
        requests(&History {
            faults: vec![fault],
            failed_requests: vec![failed],
            ..History::default()
        })
        .len()
    };
    for (kind, host) in [
        (Kind::Kill, 0),
        (Kind::PowerLoss, 1),
        (Kind::Pause, 3),
        (Kind::KillContainerd, 3),
        (Kind::PartialPartition, 3),
        (Kind::Kill, 7),
    ] {
        assert_eq!(
            violations(fault(kind, host, 90, 110)),
            1,
            "{kind:?} on {host}"
        );
    }
    assert_eq!(
        [
            fault(Kind::PowerLoss, 3, 90, 95),
            fault(Kind::Kill, 6, 90, 110),
            fault(Kind::PowerLoss, 3, 10, 20)
        ]
        .map(violations),
        [0, 0, 1]
    );
}
