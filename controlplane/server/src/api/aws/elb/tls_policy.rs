//! Keeps a listener's security policy and trusted proxies from being ignored.
//!
//! A load balancer of version 0.3.0 cannot enforce a policy. It keeps serving the listeners that already have one, because an upgrade
//! must not interrupt their traffic. It is reported instead, and no strict policy can be set while it is connected.

use roadstead_core::state::load_balancer::{
    Listener, ListenerAttribute, ListenerProtocol, TlsPolicy,
};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::lb::NodeReport;

use super::report;
use crate::api::Api;

/// Checks a policy that the listener does not have yet.
pub(super) async fn check(
    api: &Api,
    name: &str,
    protocol: &ListenerProtocol,
) -> Result<(), Rejection> {
    if !TlsPolicy::from_request(name, protocol)?.is_some_and(TlsPolicy::is_strict) {
        return Ok(());
    }
    require_upgrade(api, &format!("sslPolicy {name}")).await
}

/// A node that ignored trusted proxies would let blocked clients through the proxy.
pub(super) async fn check_attributes(
    api: &Api,
    attributes: &[ListenerAttribute],
) -> Result<(), Rejection> {
    let trusts = |attribute: &ListenerAttribute| matches!(attribute, ListenerAttribute::TrustedProxies(ranges) if !ranges.is_empty());
    if attributes.iter().any(trusts) {
        require_upgrade(api, "A list of trusted proxies").await?;
    }
    Ok(())
}

async fn require_upgrade(api: &Api, setting: &str) -> Result<(), Rejection> {
    let reports = report::newest(&api.node, &api.services.leader_terms).await;
    if api.node.has_member_before_format(13)
        || reports.iter().any(|report| !report.enforces_tls_policies)
    {
        return Err(Rejection::validation(format!(
            "{setting} needs version 0.4.0 on every server and load balancer; run `ctl upgrade` first"
        )));
    }
    Ok(())
}

/// Reports the nodes that ignore a restriction. This is not a node's `trouble`, which would stop `ctl upgrade`.
pub(in crate::api) fn problems(state: &ClusterState, reports: &[NodeReport]) -> Vec<String> {
    let is_restricted = |listener: &Listener| {
        let balancer = state.load_balancers.get(&listener.id.load_balancer);
        listener.tls_policy().is_some_and(TlsPolicy::is_strict)
            || !listener.attributes.trusted_proxies.is_empty()
            || balancer.is_some_and(|balancer| balancer.settings.drops_invalid_headers())
    };
    if reports.iter().all(|report| report.enforces_tls_policies) {
        return Vec::new();
    }
    let Some(listener) = state
        .listeners
        .values()
        .find(|listener| is_restricted(listener))
    else {
        return Vec::new();
    };
    let outdated = reports
        .iter()
        .filter(|report| !report.enforces_tls_policies);
    let problem = |report: &NodeReport| {
        format!(
            "Load balancer {:.8} is older than 0.4.0, so it ignores security policies, trusted proxies and drop_invalid_header_fields, for example on listener {}:{}. Run `ctl upgrade`.",
            report.node_id, listener.id.load_balancer, listener.port
        )
    };
    outdated.map(problem).collect()
}
