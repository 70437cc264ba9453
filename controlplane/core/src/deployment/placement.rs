//! Turns the evaluation of a replica service into commands that start and stop its tasks.

use super::incumbent::Start;
use super::pass::Pass;
use super::room::{self, Moves};
use super::{PassInputs, new_task, provisioning, replicas, stop};
use crate::Command;
use crate::scheduler::{Demand, Scratch};
use crate::state::service::Service;
use crate::state::task::NewTask;
use crate::volumes::writers;

/// Decides the starts and stops of one side of a service.
pub(super) fn start_and_stop(
    scratch: &mut Scratch<'_>,
    service: &Service,
    pass: &Pass<'_>,
    outside: &mut impl PassInputs,
    moves: &mut Moves,
) {
    if pass.is_numbered {
        return replicas::start_and_stop(scratch, pass, outside, moves);
    }

    let (mut started, mut unplaced, mut waiting) = (0, 0, None);
    for start in pass.may_start() {
        let (mut tasks, trouble) = place(scratch, service, pass, start, outside, moves);
        if trouble.is_some() && start.deployment.id == pass.service.primary().id {
            unplaced += start.count - tasks.len();
        }
        moves.report(trouble);
        if !tasks.is_empty() {
            started += tasks.len();
            let waiting = waiting.get_or_insert_with(|| pass.state.provisioning_tasks());
            provisioning::adopt(waiting, start.deployment.id, &mut tasks);
            moves.commands.push(Command::StartTasks {
                tasks,
                at: pass.now,
            });
        }
    }
    moves.replace_lost(scratch, pass);

    let mut stops = pass.may_stop(unplaced);
    let replaced = moves.replace(scratch, pass, started);
    if !replaced.is_empty() {
        stops
            .entry(pass.scaling_reason())
            .or_default()
            .extend(replaced);
    }
    moves.commands.extend(
        stops
            .into_iter()
            .map(|(reason, tasks)| stop(reason, tasks, pass.now)),
    );
    moves.report(pass.stuck());
}

/// Places as many tasks as fit, and makes room for the rest. Also returns why that is not possible.
fn place(
    scratch: &mut Scratch<'_>,
    service: &Service,
    pass: &Pass<'_>,
    start: Start<'_>,
    outside: &mut impl PassInputs,
    moves: &mut Moves,
) -> (Vec<NewTask>, Option<String>) {
    let (state, Start { deployment, count }) = (pass.state, start);
    let Some(definition) = state.task_definitions.get(&deployment.task_definition) else {
        return (Vec::new(), None);
    };
    let demand = Demand::of_service(state, service, deployment.id, definition);
    if let Some(dispute) = demand.volumes.iter().find_map(|id| state.dispute(id)) {
        return (
            Vec::new(),
            Some(format!("is unable to start a task. {dispute}")),
        );
    }
    // An older revision with numbered replicas cannot stand in for one without.
    if state.locked_volume(&demand.volumes).is_some() || definition.content.has_replica_volumes() {
        return (Vec::new(), None);
    }

    let mut places = scratch.places(&demand);
    let mut tasks = Vec::new();
    for placed in 0..count {
        let host = match places.take() {
            Ok(host) => host,
            Err(_)
                if moves.make_room(
                    &mut places,
                    &demand,
                    pass,
                    room::urgent(pass, placed).min(count - placed),
                ) =>
            {
                break;
            }
            Err(nowhere) => return (tasks, Some(nowhere.to_string())),
        };
        if let Some(conflict) = writers::conflict(state, service, definition, &host) {
            return (tasks, conflict.problem());
        }
        tasks.push(new_task(
            outside.task_id(),
            service,
            deployment,
            definition,
            host,
        ));
    }
    (tasks, None)
}
