//! Rebalances a steady service's tasks to match its spread strategies, for example after a host joins.
//!
//! A move starts a new task that refers to the one it replaces. The old task stops once the new one is healthy, and
//! keeps running if the new one fails. A move therefore needs room under the ceiling, and never affects the floor.

use std::collections::BTreeMap;
use std::time::Duration;

use super::pass::{Member, Pass};
use super::resting::next_sweep;
use super::{PassInputs, Rest, Step, new_task};
use crate::fitness::Fitness;
use crate::id::{ContainerInstanceId, TaskId};
use crate::scheduler::{Demand, Scratch};
use crate::state::placement::{SpreadField, Strategy};
use crate::state::service::RolloutState;
use crate::state::task::{NewTask, Task};
use crate::state::task_definition::TaskDefinition;
use crate::{ClusterState, Command, Rejection, Timestamp};

/// How long an agent must be connected before tasks move to its instance. This excludes flapping instances.
const SETTLING: Duration = Duration::from_secs(10);
/// How long rebalancing pauses after a task failure. An instance may be empty precisely because tasks fail there.
const AFTER_FAILURE: Duration = Duration::from_secs(5 * 60);
/// A quarter of a service's tasks moves at once, but no more than this.
const MAX_CONCURRENT_MOVES: usize = 20;

/// For each move in progress, decides which of its two tasks to stop.
pub(super) fn mark_moves(members: &mut [Member<'_>]) {
    for new in 0..members.len() {
        let replaced = members[new].task.settings.replaces.as_ref();
        // Members are sorted by ID.
        let old = replaced.and_then(|id| {
            members
                .binary_search_by(|member| member.task.id.cmp(id))
                .ok()
        });
        let Some(old) = old.filter(|old| members[new].at_home && members[*old].at_home) else {
            continue;
        };
        match members[new].fitness {
            Fitness::Healthy => members[old].at_home = false,
            Fitness::Pending => (members[old].at_home, members[old].protected) = (false, true),
            Fitness::Unhealthy(_) | Fitness::Lost(_) => members[new].at_home = false,
        }
    }
}

/// Returns the task whose start moves `task` to another host.
///
/// # Errors
/// Fails if the task must stay, or if no other host fits it.
pub fn move_task(
    state: &ClusterState,
    task: &Task,
    id: TaskId,
    now: Timestamp,
) -> Result<NewTask, Rejection> {
    let reject =
        |reason: &str| Rejection::client(format!("Task {} cannot move: {reason}.", task.id));
    let (service, definition) = state
        .service_of(task)
        .zip(state.task_definitions.get(&task.task_definition))
        .ok_or_else(|| reject("it belongs to no service"))?;
    let pass = Pass::new(state, service, now);
    let obstacles = [
        (task.stopped(), "it has stopped"),
        (service.spec.settings.is_daemon(), "it belongs to a daemon"),
        (
            definition.content.keeps_files_on_host(),
            "it has files on its host; use `ctl volume move`",
        ),
        (task.protection(now).is_some(), "it is protected"),
        (
            !pass.settled() || service.deployment_in_progress().is_some(),
            "its service is not in a steady state",
        ),
        (
            pass.room() == 0,
            "its service's maximumPercent allows no additional task",
        ),
    ];
    if let Some((_, reason)) = obstacles.into_iter().find(|(applies, _)| *applies) {
        return Err(reject(reason));
    }

    let demand = Demand::of_service(state, service, service.primary().id, definition);
    let mut scratch = Scratch::new(state);
    let mut places = scratch.places(&demand);
    places.retain(|host| host.id != task.container_instance);
    let host = places
        .take()
        .map_err(|_| reject("it fits on no other host"))?;

    let mut replacement = new_task(id, service, service.primary(), definition, host);
    replacement.settings.replaces = Some(task.id.clone());
    Ok(replacement)
}

/// Starts moves for a service that has no other work. `rest` applies if there are none.
pub(super) fn advance(
    scratch: &mut Scratch<'_>,
    pass: &Pass<'_>,
    rest: Rest,
    outside: &mut impl PassInputs,
) -> Step {
    let Pass {
        state,
        service,
        now,
        ..
    } = *pass;
    let idle = |until| Step {
        commands: Vec::new(),
        rest: rest.at_most_until(until),
    };
    let Some(definition) = uneven(scratch, pass) else {
        return idle(None);
    };
    let primary = service.primary();
    let calm_at = primary.failed_at.map(|at| at.after(AFTER_FAILURE));
    if calm_at.is_some_and(|at| now < at) {
        return idle(calm_at);
    }
    let mut movable: BTreeMap<&ContainerInstanceId, Vec<_>> = BTreeMap::new();
    for member in pass.members.iter().filter(|member| !member.protected) {
        movable
            .entry(&member.task.container_instance)
            .or_default()
            .push(&member.task.id);
    }
    let demand = Demand::of_service(state, service, primary.id, definition);
    let mut places = scratch.places(&demand);
    let mut settling = Vec::new();
    places.retain(|instance| {
        let settled_at = instance.connection_changed_at.after(SETTLING);
        settling.extend((now < settled_at).then_some(settled_at));
        settled_at <= now
    });
    let next = || {
        let (from, to) =
            places.take_better(|id| movable.get(id).is_some_and(|tasks| !tasks.is_empty()))?;
        let mut task = new_task(outside.task_id(), service, primary, definition, to.clone());
        task.settings.replaces = movable.get_mut(from)?.pop().cloned();
        Some(task)
    };
    let max = pass
        .room()
        .min(pass.desired.div_ceil(4))
        .min(MAX_CONCURRENT_MOVES);
    let tasks: Vec<_> = std::iter::from_fn(next).take(max).collect();
    if tasks.is_empty() {
        // Wake at the service's own sweep offset, so that services do not all wake at once when an instance settles.
        let first = settling.into_iter().min();
        return idle(first.map(|at| next_sweep(&service.id, at)));
    }
    let message = format!(
        "is not balanced over its zones and instances. Rebalancing in progress: moving {} tasks.",
        tasks.len()
    );
    let tell = Command::ReportProblem {
        service: service.id.clone(),
        message,
        at: now,
    };
    Step {
        commands: vec![tell, Command::StartTasks { tasks, at: now }],
        rest: Rest::No,
    }
}

/// Returns the service's task definition if moving tasks is allowed and might help. Examines only the service's own
/// tasks, so most services avoid a scan of all instances.
fn uneven<'a>(scratch: &mut Scratch<'_>, pass: &Pass<'a>) -> Option<&'a TaskDefinition> {
    let (spec, primary) = (&pass.service.spec, pass.service.primary());
    let may_move = spec.settings.availability_zone_rebalancing == Some(true)
        && primary.rollout_state == RolloutState::Completed
        && pass.settled()
        && pass.room() > 0;
    let mut fields = spec
        .placement_strategy
        .iter()
        .map_while(|strategy| match strategy {
            Strategy::Spread(field) => Some(field),
            Strategy::Binpack(_) | Strategy::Random => None,
        });
    let definition = pass.state.task_definitions.get(&primary.task_definition)?;
    let stays = !may_move
        || definition.content.keeps_files_on_host()
        || fields.all(|field| is_even(scratch, pass, definition, field));
    (!stays).then_some(definition)
}

fn is_even(
    scratch: &mut Scratch<'_>,
    pass: &Pass<'_>,
    definition: &TaskDefinition,
    field: &SpreadField,
) -> bool {
    let mut counts: BTreeMap<_, usize> = BTreeMap::new();
    for member in &pass.members {
        let instance = pass
            .state
            .container_instances
            .get(&member.task.container_instance);
        *counts
            .entry(instance.and_then(|instance| field.of(instance)))
            .or_default() += 1;
    }
    let (Some(fewest), Some(max @ 2..)) = (
        counts.values().copied().min(),
        counts.values().copied().max(),
    ) else {
        return true;
    };
    let constraints =
        definition.constraints_with(&pass.service.spec.settings.placement_constraints);
    max <= fewest + 1
        && counts.len() >= scratch.breadth(&pass.service.id.cluster, field, &constraints)
}
