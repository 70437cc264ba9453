//! Control plane status for `ctl status`. Any server can respond, even without a leader.

use roadstead_proto::console::{
    AwsEndpoint, ControlPlaneMember, DescribeControlPlaneRequest, DescribeControlPlaneResponse,
    LoadBalancerNode,
};
use roadstead_proto::lb::NodeReport;
use tonic::Status;

use super::drill;
use crate::api::aws::elb::report;
use crate::api::{Api, operations};
use crate::backup::{recovery_key, schedule};
use crate::raft::Member;

operations! {
    [grpc(console::console_rpc), console, servers] {
        DescribeControlPlane: describe, read(InAnyCluster(Viewer));
    }
}

pub(super) async fn describe(
    api: &Api,
    _request: DescribeControlPlaneRequest,
) -> Result<DescribeControlPlaneResponse, Status> {
    let (term, _) = api.node.progress();
    let state = api.node.newest();
    let members = api.node.survey().await.into_iter();
    // Only the leader receives load balancer reports.
    let reports = report::newest(&api.node, &api.services.leader_terms).await;
    let load_balancers = reports.iter().map(describe_node).collect();
    let recovery = recovery_key::status(&state, &api.services.config, members.len());
    Ok(DescribeControlPlaneResponse {
        members: members.map(describe_member).collect(),
        term: i64::try_from(term).ok(),
        network_problems: api
            .services
            .reports
            .network_problems(api.node.newest())
            .await,
        registry_problems: api.services.registry.problems().await?,
        load_balancer_nodes: state
            .load_balancer_nodes
            .keys()
            .map(ToString::to_string)
            .collect(),
        load_balancers,
        drills: drill::newest(&state),
        backup_schedule: schedule::described(&state, schedule::NAME),
        recovery: Some(recovery),
        restore: api.services.resumption.status(&state, &api.services.config),
        aws: Some(AwsEndpoint {
            url: api.services.registry.listening.get().map(|address| {
                let host = match address.ip() {
                    ip if !ip.is_unspecified() => address.to_string(),
                    _ => format!("127.0.0.1:{}", address.port()),
                };
                format!("http://{host}")
            }),
            port: api.services.registry.listening.get().and_then(|address| {
                let port = i32::from(address.port());
                (!address.ip().is_loopback()).then_some(port)
            }),
            authority: state.trusted_authorities(),
            region: Some(state.identity.region.clone()),
            control_plane_id: Some(state.identity.control_plane_id.clone()),
        }),
    })
}

fn describe_node(report: &NodeReport) -> LoadBalancerNode {
    let trouble = &report.trouble;
    LoadBalancerNode {
        id: Some(report.node_id.clone()),
        table_revision: i64::try_from(report.table_revision).ok(),
        uptime_seconds: i64::try_from(report.uptime_milliseconds / 1000).ok(),
        trouble: (!trouble.is_empty()).then(|| trouble.clone()),
        warning: report.warning.clone(),
    }
}

fn describe_member((member, progress): (Member, Result<u64, String>)) -> ControlPlaneMember {
    ControlPlaneMember {
        id: i64::try_from(member.id).ok(),
        endpoint: Some(member.endpoint),
        // This server's view may be stale, so never report an unreachable member as the leader.
        leader: Some(member.leads && progress.is_ok()),
        voter: Some(member.votes),
        applied_index: progress
            .as_ref()
            .ok()
            .and_then(|index| i64::try_from(*index).ok()),
        trouble: progress.err(),
    }
}
