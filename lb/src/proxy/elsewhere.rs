//! Selects an alternative target group when the rule's choice has no healthy target, or is outside a region that the
//! request must stay in.
//!
//! A request crosses regions at most once, so two regions may fail over to each other.

use std::sync::Arc;
use std::time::Instant;

use http::HeaderMap;
use http::header::USER_AGENT;

use super::tried::RetryState;
use crate::balance::drawn;
use crate::client::Client;
use crate::probe;
use crate::table::{RoutingTable, Shares, TargetGroup};
use crate::upstream::X_ROADSTEAD_STAY;

/// Returns whether a request must stay in this region. Health checks must, because they test this region.
pub(super) fn must_stay(headers: &HeaderMap) -> bool {
    let agent = headers.get(USER_AGENT);
    headers.contains_key(&X_ROADSTEAD_STAY) || agent.is_some_and(|agent| agent == probe::USER_AGENT)
}

/// Records a rejection by a rate limit, if it has counted another region's load balancer instead of that region's client.
#[cold]
pub(super) fn note_rate_limit(client: &Client, headers: &HeaderMap, now: Instant) {
    if headers.contains_key(&X_ROADSTEAD_STAY) && !client.is_behind_trusted_proxy() {
        let mut limit = client.shared.shared_limit.lock();
        limit.record(client.listener.port, client.address, now);
    }
}

/// Chooses among the groups of this region.
pub(super) fn own_group(shares: Shares<'_>, draw: u32) -> Option<&Arc<TargetGroup>> {
    let own = shares.groups().filter(|(group, _)| !group.remote);
    // Rotate the number, because its current value just selected a remote group.
    drawn(draw.rotate_left(8), own)
}

/// Returns the failover group to use instead of `group`, if any. A paused group queues its requests instead.
pub(super) fn failover<'a>(
    table: &'a RoutingTable,
    group: &TargetGroup,
    tried: &RetryState,
    now: Instant,
) -> Option<&'a Arc<TargetGroup>> {
    let arn = group.failover.as_ref()?;
    let serves = |group: &TargetGroup| {
        let mut targets = group.targets.iter();
        targets
            .any(|target| target.is_healthy() && !target.is_draining() && !tried.excludes(target))
    };
    if serves(group) || group.waiting.paused_until > Some(now) {
        return None;
    }
    let other = table.group(arn)?;
    ((tried.may_leave || !other.remote) && serves(other)).then_some(other)
}
