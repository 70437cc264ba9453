//! Sends a request to another group than its rule has chosen: when that one has no healthy target, or would take the request out
//! of a region in which it must stay. A request changes its region once at most, so two regions may point at each other.

use std::sync::Arc;
use std::time::Instant;

use http::HeaderMap;
use http::header::USER_AGENT;

use super::tried::Tried;
use crate::balance::drawn;
use crate::probe;
use crate::routing::Forward;
use crate::table::{RoutingTable, TargetGroup};
use crate::upstream::X_ROADSTEAD_STAY;

/// A health check stays too: it asks about this region.
pub(super) fn must_stay(headers: &HeaderMap) -> bool {
    let agent = headers.get(USER_AGENT);
    headers.contains_key(&X_ROADSTEAD_STAY) || agent.is_some_and(|agent| agent == probe::USER_AGENT)
}

/// Chooses among the groups of this region.
pub(super) fn own_group(
    forward: &Forward<Arc<TargetGroup>>,
    draw: u32,
) -> Option<&Arc<TargetGroup>> {
    let own = forward.groups.iter().filter(|one| !one.group.remote);
    // Rotated, because the number as it is has just fallen on a remote group.
    drawn(draw.rotate_left(8), own.map(|one| (&one.group, one.weight)))
}

/// Returns the group that takes the request in the place of `group`. The requests of a paused group wait.
pub(super) fn failover<'a>(
    table: &'a RoutingTable,
    group: &TargetGroup,
    tried: &Tried,
    now: Instant,
) -> Option<&'a Arc<TargetGroup>> {
    let arn = group.failover.as_ref()?;
    let serves = |group: &TargetGroup| {
        let mut targets = group.targets.iter();
        targets.any(|one| one.is_healthy() && !one.is_draining() && !tried.excludes(one))
    };
    if serves(group) || group.waiting.paused_until > Some(now) {
        return None;
    }
    let other = table.groups.iter().find(|other| other.arn == *arn)?;
    ((tried.may_leave || !other.remote) && serves(other)).then_some(other)
}
