//! Explains why a task was started, and why other instances were ruled out.
//!
//! Reruns the scheduler's filter on the state just before the command. Tasks started together share one explanation, so
//! it costs as much as the placement did.

use std::collections::BTreeMap;

use crate::display::{self, short};
use crate::fitness::{Fitness, fitness};
use crate::id::TaskDefinitionId;
use crate::scheduler::{Demand, Ineligible, NoPlacement, Scratch};
use crate::state::container_instance::InstanceStatus;
use crate::state::service::Service;
use crate::state::task::{DesiredStatus, Task};
use crate::{ClusterState, wording};

/// Explains the placements of one command.
pub(super) struct Placements<'a> {
    before: &'a ClusterState,
    /// Cached explanations, keyed by task group and task definition.
    reasons: BTreeMap<(&'a str, &'a TaskDefinitionId), String>,
}

impl<'a> Placements<'a> {
    pub(super) fn new(before: &'a ClusterState) -> Self {
        Self {
            before,
            reasons: BTreeMap::new(),
        }
    }

    /// Explains a new task's placement. The caller supplies the subject of the first sentence.
    pub(super) fn explain(&mut self, task: &'a Task) -> String {
        if task.is_provisioning() {
            return format!("of {} waits for room on a host.", task.task_definition);
        }
        let state = self.before;
        let reasons = self.reasons.entry((&task.group, &task.task_definition));
        let reasons = reasons.or_insert_with(|| {
            let need = match state.service_of(task) {
                Some(service) if service.spec.settings.is_daemon() => {
                    return format!(
                        "Daemon {} runs on each matching instance.",
                        service.id.service
                    );
                }
                Some(service) => Some(need(state, service, task)),
                None => task
                    .started_by
                    .as_ref()
                    .map(|by| format!("It was started by {by}.")),
            };
            let sentences: Vec<String> = need.into_iter().chain(choice(state, task)).collect();
            sentences.join(" ")
        });
        let on = display::instance_name_by_id(state, &task.container_instance);
        let replaces = task.settings.replaces.as_ref();
        let purpose = replaces.map_or_else(String::new, |old| {
            format!(" to rebalance, in place of task {}", short(old.as_str()))
        });
        format!(
            "of {} was placed on {on}{purpose}. {reasons}",
            task.task_definition
        )
    }
}

/// Summarizes the service's existing tasks at the time it started this one.
fn need(state: &ClusterState, service: &Service, new: &Task) -> String {
    let mut had: BTreeMap<&str, usize> = BTreeMap::new();
    for task in state.live_tasks_of(&service.id) {
        let on = state.container_instances.get(&task.container_instance);
        let condition = if task.desired_status == DesiredStatus::Stopped {
            "stopping"
        } else if task.deployment() != new.deployment() {
            "of another deployment"
        } else if on.is_some_and(|on| on.status == InstanceStatus::Draining) {
            "on a draining instance"
        } else if on.is_none_or(|on| !on.agent_connected) {
            "on an instance without its agent"
        } else if matches!(
            fitness(state, service, task, new.created_at),
            Fitness::Unhealthy(_)
        ) {
            "unhealthy"
        } else {
            "running or starting"
        };
        *had.entry(condition).or_default() += 1;
    }
    let had: Vec<String> = had
        .iter()
        .map(|(condition, count)| format!("{count} {condition}"))
        .collect();
    let had = if had.is_empty() {
        "none".to_owned()
    } else {
        had.join(", ")
    };
    format!(
        "Service {} wanted {} and had {had}.",
        service.id.service, service.spec.desired_count
    )
}

/// Reports how many instances had room, and groups the rejected ones by reason.
fn choice(state: &ClusterState, task: &Task) -> Option<String> {
    let NoPlacement(ineligible) = ineligible(state, task)?;
    let all = state.hosts_of(state.host_cluster(&task.cluster)).count();
    if all == 1 {
        return Some("The cluster had no other instance.".to_owned());
    }
    // A user may choose an instance that the scheduler would not.
    let ineligible: Vec<_> = ineligible
        .iter()
        .filter(|(id, _)| *id != task.container_instance)
        .collect();
    let fit = all.saturating_sub(ineligible.len());
    let mut text = format!("{fit} of {all} instances had room");
    if fit > 1 && task.service.is_some() {
        text.push_str(", and the placement strategy chose among them");
    }
    let mut by_reason = BTreeMap::new();
    for (id, reason) in ineligible {
        by_reason
            .entry(reason)
            .and_modify(|(_, more)| *more += 1)
            .or_insert((id, 0));
    }
    for (reason, (first, more)) in by_reason {
        // ECS has only a code for this reason, and no message.
        let reason = if *reason == Ineligible::AgentDisconnected {
            wording::NO_AGENT.to_owned()
        } else {
            reason.to_string()
        };
        text.push_str(&format!(
            "; {} {reason}",
            display::instance_name_by_id(state, first)
        ));
        if more > 0 {
            text.push_str(&format!(", like {more} more"));
        }
    }
    Some(text + ".")
}

fn ineligible(state: &ClusterState, task: &Task) -> Option<NoPlacement> {
    let demand = Demand::of_task(state, task)?;
    Some(Scratch::without_holds(state).ineligible(&demand))
}
