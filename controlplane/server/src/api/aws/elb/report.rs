//! Status reports from load balancer nodes, which only the leader receives.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use roadstead_proto::console::DescribeTrafficRequest;
use roadstead_proto::console::console_client::ConsoleClient;
use roadstead_proto::elb::{TargetDescription, TargetHealth, TargetHealthDescription};
use roadstead_proto::lb::NodeReport;
use tokio::time::{Instant, sleep, timeout};

use crate::api::Api;
use crate::leader::{LeaderTerms, forward};
use crate::raft::Node;

/// Timeout for fetching reports from the leader. After it, the response omits them.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long to wait for a port to open. A healthy load balancer succeeds or fails within milliseconds.
const PORT_OPEN_TIMEOUT: Duration = Duration::from_secs(1);
const REPORT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Returns the latest load balancer reports, or none if the leader does not respond in time.
pub(in crate::api) async fn newest(node: &Node, leader_terms: &LeaderTerms) -> Vec<NodeReport> {
    if let Ok(leader_term) = leader_terms.current() {
        let reports = leader_term.presence.reports();
        return reports
            .iter()
            .map(|report| report.as_ref().clone())
            .collect();
    }
    let call = async {
        let mut console = ConsoleClient::new(forward::channel(node).await?)
            .max_decoding_message_size(forward::MAX_RESPONSE);
        let request = forward::passed_on(DescribeTrafficRequest {});
        console.describe_traffic(request).await.ok()
    };
    let answered = timeout(REPORT_TIMEOUT, call).await.ok().flatten();
    answered.map_or_else(Vec::new, |answer| answer.into_inner().load_balancer_nodes)
}

/// Like [`newest`], but asks no other server.
pub(in crate::api) fn of_this_leader(leader_terms: &LeaderTerms) -> Vec<Arc<NodeReport>> {
    let term = leader_terms.current();
    term.map_or_else(|_| Vec::new(), |term| term.presence.reports())
}

/// Returns why a load balancer cannot open a port.
pub(in crate::api) fn port_error(report: &NodeReport, port: u16) -> Option<String> {
    let begin = format!("port {port} is not open: ");
    let mut troubles = report.trouble.split("; ");
    troubles.find_map(|trouble| Some(trouble.strip_prefix(&begin)?.to_owned()))
}

/// Describes a group's remote targets, using the worst health that any load balancer reports. The cluster state does
/// not track their health.
pub(super) async fn remote_health(
    api: &Api,
    group: &str,
    addresses: &BTreeSet<SocketAddr>,
) -> Vec<TargetHealthDescription> {
    if addresses.is_empty() {
        return Vec::new();
    }
    let reports = newest(&api.node, &api.services.leader_terms).await;
    let described = addresses.iter().map(|address| {
        let id = address.to_string();
        let targets = reports.iter().flat_map(|report| &report.targets);
        let targets =
            targets.filter(|target| target.target_group_arn == group && target.target_id == id);
        let worst = targets.min_by_key(|target| target.state == "healthy");
        let unhealthy = worst.filter(|target| !target.reason.is_empty());
        TargetHealthDescription {
            target: Some(TargetDescription {
                id: Some(address.ip().to_string()),
                port: Some(address.port().into()),
                availability_zone: None,
            }),
            target_health: Some(TargetHealth {
                state: Some(
                    worst
                        .map_or("unavailable", |target| &target.state)
                        .to_owned(),
                ),
                reason: unhealthy.map(|target| target.reason.clone()),
                description: unhealthy.map(|target| target.description.clone()),
            }),
            ..TargetHealthDescription::default()
        }
    });
    described.collect()
}

/// Waits until the load balancers have applied routing table `revision`, and returns the first error opening `port`.
/// Ignores nodes that already reported such an error in `before`, because it concerns an older listener.
pub(super) async fn refusal(
    (node, leader_terms): (&Node, &LeaderTerms),
    port: u16,
    revision: u64,
    before: &[NodeReport],
) -> Option<String> {
    let error_in = |report: &NodeReport| port_error(report, port);
    let before = before.iter().filter(|report| error_in(report).is_some());
    let before: BTreeSet<&str> = before.map(|report| &*report.node_id).collect();
    let until = Instant::now() + PORT_OPEN_TIMEOUT;
    while Instant::now() < until {
        let reports = newest(node, leader_terms).await;
        let mut news = reports
            .iter()
            .filter(|report| !before.contains(&*report.node_id));
        if let Some(refusal) = news.find_map(error_in) {
            return Some(refusal);
        }
        if reports
            .iter()
            .all(|report| report.table_revision >= revision)
        {
            return None;
        }
        sleep(REPORT_POLL_INTERVAL).await;
    }
    None
}
