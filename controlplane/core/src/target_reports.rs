//! Combines load balancer reports to decide whether a target is healthy or has drained.
//!
//! A target becomes healthy when every load balancer reports it healthy, and unhealthy when every load balancer that
//! knows it reports it unhealthy. Otherwise the verdict is unchanged. Unresponsive load balancers are ignored, because
//! they may have failed along with the target's host.
//!
//! A target has drained when every registered load balancer, even an unresponsive one, reports it drained. After the
//! deregistration delay, it is enough for a load balancer to have persisted that the target is draining. Where
//! [`targets::signals_early`], TCP connections and endless streams do not hold the drain up.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::id::{NodeId, TargetGroupName, TaskId};
use crate::network::names;
use crate::state::service::Service;
use crate::state::task::{TargetHealth, Task};
use crate::{ClusterState, Command, Timestamp, stopping, targets};

/// Time for load balancers to report that they cut the remaining requests at the drain deadline. A load balancer that
/// has not yet learned the deadline, after an election longer than the deregistration delay, has not cut any.
const DRAIN_REPORT_GRACE: Duration = Duration::from_secs(2);

/// How long streams may end by themselves, because not all of them are endless.
const STREAM_WAIT: Duration = Duration::from_secs(10);

/// One target as one load balancer sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TargetView {
    Serving(TargetHealth),
    /// Draining, but the routing table is not yet on disk. A load balancer that crashes now would resume sending
    /// requests to the target.
    Saving,
    Draining,
    /// Draining, with only upgraded connections and event streams left.
    Streaming,
    /// This load balancer has no requests in flight to the target and will send no more.
    Drained,
}

/// Everything that one load balancer reported last.
pub type NodeView = BTreeMap<(TargetGroupName, TaskId), TargetView>;

/// The latest load balancer reports.
#[derive(Debug, Default)]
pub struct Reports {
    pub views: BTreeMap<NodeId, Arc<NodeView>>,
    /// Nodes that have not reported recently.
    pub silent: BTreeSet<NodeId>,
    /// No DNS answer that a client may still have cached is older than this.
    pub names_in_force: Timestamp,
}

/// Returns the changes of verdict that the reports call for.
#[must_use]
pub fn judge(state: &ClusterState, reports: &Reports, now: Timestamp) -> Vec<Command> {
    let mut commands = Vec::new();
    for service in state
        .services_with_tasks()
        .filter(|service| !service.spec.load_balancers.is_empty() || service.deployments.len() > 1)
    {
        for task in state
            .live_tasks_of(&service.id)
            .filter(|task| !service.balancers_of(task).is_empty())
        {
            let mut groups = service.target_groups_of(task);
            if task.draining_until.is_some() {
                if names::has_left(state, task, reports.names_in_force, now)
                    && groups.all(|group| drained(state, reports, service, group, task, now))
                {
                    commands.push(Command::FinishDrain {
                        task: task.id.clone(),
                    });
                }
            } else if task.is_running() {
                let changed = |group| health(state, reports, group, task, now);
                commands.extend(groups.filter_map(changed));
            }
        }
    }
    commands
}

fn drained(
    state: &ClusterState,
    reports: &Reports,
    service: &Service,
    group: &TargetGroupName,
    task: &Task,
    now: Timestamp,
) -> bool {
    let until = task.draining_until.unwrap_or(now);
    let began = task.stopping_at.unwrap_or(until);
    let overdue = now.distance(began) > until.since(began) + DRAIN_REPORT_GRACE;

    // Load balancers cannot report on a target that is in no routing table.
    let is_listed = || {
        state.target_groups.contains_key(group)
            && targets::targets_of(state, service, group).any(|target| target.task == task.id)
    };
    if (overdue && !is_listed()) || targets::serves_while_stopping(state, service, group) {
        return true;
    }

    // Only the agent can tell whether a TCP connection has a request. Without an agent that does, connections get as long as streams.
    let signals_early = targets::signals_early(state, service, group);
    let streams_are_overdue = signals_early && now.distance(began) >= STREAM_WAIT;
    let agent_drains = signals_early && stopping::agent_drains(state, task, now);
    let is_left_to_agent = !state.is_http_group(group) && (agent_drains || streams_are_overdue);

    let key = (group.clone(), task.id.clone());
    state.load_balancer_nodes.keys().all(|node| {
        let view = reports.views.get(node).and_then(|view| view.get(&key));
        let_go(view, overdue || is_left_to_agent)
            || (streams_are_overdue && view == Some(&TargetView::Streaming))
    })
}

/// Returns whether a load balancer has released the target. A node that never reports is eventually deregistered, which
/// ends the wait.
fn let_go(view: Option<&TargetView>, overdue: bool) -> bool {
    match view {
        Some(TargetView::Drained) => true,
        Some(TargetView::Draining | TargetView::Streaming) => overdue,
        Some(TargetView::Serving(_) | TargetView::Saving) | None => false,
    }
}

fn health(
    state: &ClusterState,
    reports: &Reports,
    group: &TargetGroupName,
    task: &Task,
    at: Timestamp,
) -> Option<Command> {
    let key = (group.clone(), task.id.clone());
    let seen: Vec<Option<&TargetHealth>> = state
        .load_balancer_nodes
        .keys()
        .filter(|node| !reports.silent.contains(node))
        .map(|node| match reports.views.get(node)?.get(&key)? {
            TargetView::Serving(health) => Some(health),
            TargetView::Saving
            | TargetView::Draining
            | TargetView::Streaming
            | TargetView::Drained => None,
        })
        .collect();
    let known = task.target_health.get(group);
    let verdict = verdict(&seen, known)?;
    (known != Some(&verdict)).then(|| Command::SetTargetHealth {
        task: task.id.clone(),
        target_group: group.clone(),
        health: verdict,
        at,
    })
}

fn verdict(seen: &[Option<&TargetHealth>], known: Option<&TargetHealth>) -> Option<TargetHealth> {
    let mut results = seen.iter().flatten();
    if !seen.is_empty()
        && seen
            .iter()
            .all(|health| *health == Some(&TargetHealth::Healthy))
    {
        return Some(TargetHealth::Healthy);
    }
    let unhealthy = |health: &&&TargetHealth| matches!(health, TargetHealth::Unhealthy { .. });
    if results.clone().count() > 0 && results.clone().all(|health| unhealthy(&health)) {
        return results.next().map(|health| (*health).clone());
    }
    // A newly started load balancer has no results yet, so keep the previous verdict.
    match known {
        Some(TargetHealth::Healthy | TargetHealth::Unhealthy { .. }) => None,
        Some(TargetHealth::Initial { .. }) | None => results
            .find(|health| matches!(health, TargetHealth::Initial { .. }))
            .map(|health| (*health).clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unhealthy() -> TargetHealth {
        TargetHealth::Unhealthy {
            reason: "Target.Timeout".into(),
            description: "Request timed out".into(),
        }
    }

    fn initial() -> TargetHealth {
        TargetHealth::Initial {
            reason: "Elb.InitialHealthChecking".into(),
            description: String::new(),
        }
    }

    #[test]
    fn a_target_is_healthy_when_every_load_balancer_says_so() {
        let healthy = TargetHealth::Healthy;
        assert_eq!(
            verdict(&[Some(&healthy), Some(&healthy)], None),
            Some(TargetHealth::Healthy)
        );
        assert_eq!(verdict(&[Some(&healthy), None], None), None);
        assert_eq!(
            verdict(&[Some(&healthy), Some(&initial())], None),
            Some(initial())
        );
        assert_eq!(verdict(&[], None), None);
    }

    #[test]
    fn a_drain_ends_by_its_deadline_only_where_the_deadline_is_known() {
        let serving = TargetView::Serving(TargetHealth::Healthy);
        assert!(let_go(Some(&TargetView::Drained), false));
        assert!(!let_go(Some(&TargetView::Draining), false));
        assert!(let_go(Some(&TargetView::Draining), true));
        assert!(!let_go(Some(&TargetView::Saving), true));
        assert!(!let_go(Some(&serving), true));
        assert!(!let_go(None, true));
    }

    #[test]
    fn a_load_balancer_that_has_just_started_changes_no_verdict() {
        assert_eq!(
            verdict(&[Some(&initial())], Some(&TargetHealth::Healthy)),
            None
        );
        assert_eq!(verdict(&[Some(&initial())], Some(&unhealthy())), None);
    }

    #[test]
    fn one_of_two_load_balancers_alone_does_not_condemn_a_target() {
        let healthy = TargetHealth::Healthy;
        assert_eq!(
            verdict(&[Some(&healthy), Some(&unhealthy())], Some(&healthy)),
            None
        );
        assert_eq!(
            verdict(&[None, Some(&unhealthy())], Some(&healthy)),
            Some(unhealthy())
        );
    }
}
