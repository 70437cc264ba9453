//! Starts and stops the tasks of a service whose replicas have their own volumes.
//!
//! Replicas are numbered from 0, and a number has at most one task that has not stopped. A rollout replaces one replica at a time, from
//! the highest number down with the primary last, and only while all others are healthy.
//! A replica on a silent host is not replaced, because its data is there.

use std::collections::BTreeSet;

use super::pass::{Member, Pass};
use super::room::{Moves, successor};
use super::{PassInputs, new_task, stop};
use crate::Command;
use crate::fitness::Fitness;
use crate::scheduler::{Demand, Scratch};
use crate::state::service::Deployment;
use crate::state::task::Task;
use crate::volumes::writers;

pub(super) fn start_and_stop(
    scratch: &mut Scratch<'_>,
    pass: &Pass<'_>,
    outside: &mut impl PassInputs,
    moves: &mut Moves,
) {
    let (state, service) = (pass.state, pass.service);
    let (stops, mut problem) = stops(pass);
    for (member, reason) in stops {
        if secures_room(scratch, pass, member, moves) {
            moves
                .commands
                .push(stop(reason, vec![member.task.id.clone()], pass.now));
        }
    }

    for replica in missing(pass) {
        let Some(deployment) = revision(pass, replica) else {
            continue;
        };
        let Some(definition) = state.task_definitions.get(&deployment.task_definition) else {
            continue;
        };
        let demand = Demand {
            volumes: definition.shared_volumes(&service.id.cluster, Some(replica)),
            ..Demand::of_service(state, service, deployment.id, definition)
        };
        if pass.members.len() >= pass.ceiling || state.locked_volume(&demand.volumes).is_some() {
            continue;
        }
        if let Some(dispute) = demand.volumes.iter().find_map(|id| state.dispute(id)) {
            problem = problem.or(Some(format!(
                "is unable to start replica {replica}. {dispute}"
            )));
            continue;
        }
        let common = definition.shared_volumes(&service.id.cluster, None);
        if let Some(in_use) = demand
            .volumes
            .iter()
            .filter(|id| !common.contains(id))
            .find_map(|id| state.unused(id).err())
        {
            problem = problem.or(Some(format!(
                "is unable to start replica {replica}. {}",
                in_use.message
            )));
            continue;
        }
        let mut places = scratch.places(&demand);
        match places.take() {
            Ok(host) => {
                if let Some(conflict) = writers::conflict(state, service, definition, &host) {
                    problem = problem.or(conflict.problem());
                    continue;
                }
                let mut task = new_task(outside.task_id(), service, deployment, definition, host);
                task.settings.replica = Some(replica);
                let mut tasks = vec![task];
                super::provisioning::adopt(
                    &mut state.provisioning_tasks(),
                    deployment.id,
                    &mut tasks,
                );
                moves.commands.push(Command::StartTasks {
                    tasks,
                    at: pass.now,
                });
                // The placement strategy counts only tasks that are in the state, so the next replica waits for the next pass.
                break;
            }
            Err(_) if moves.make_room(&mut places, &demand, pass, 1) => {}
            Err(nowhere) => problem = problem.or(Some(nowhere.to_string())),
        }
    }
    moves.report(problem);
}

/// A healthy replica stops only if its successor has room beside its volumes.
fn secures_room(
    scratch: &mut Scratch<'_>,
    pass: &Pass<'_>,
    member: &Member<'_>,
    moves: &mut Moves,
) -> bool {
    let returns = member
        .task
        .settings
        .replica
        .is_some_and(|replica| (replica as usize) < pass.desired);
    successor(pass)
        .filter(|_| returns && member.healthy())
        .is_none_or(|demand| {
            let demand = Demand {
                volumes: pass.state.volumes_of(member.task),
                ..demand
            };
            moves.secure(&mut scratch.claims(&demand), &demand, pass, member)
        })
}

/// Returns the numbers that have no task.
pub(super) fn missing(pass: &Pass<'_>) -> impl Iterator<Item = u32> + use<> {
    let taken = BTreeSet::from_iter(
        pass.state
            .live_tasks_of(&pass.service.id)
            .filter_map(|task| task.settings.replica),
    );
    (0..pass.service.spec.desired_count).filter(move |replica| !taken.contains(replica))
}

/// Returns the deployment that starts a replica now. A replica that exits before its turn in a rollout keeps the old revision.
fn revision<'a>(pass: &Pass<'a>, replica: u32) -> Option<&'a Deployment> {
    let updated_above = pass
        .members
        .iter()
        .filter(|member| {
            (member.newest && member.healthy() || member.task.primary_since().is_some())
                && member.task.settings.replica > Some(replica)
        })
        .count();
    let is_serving = pass
        .members
        .iter()
        .any(|member| !member.newest && member.healthy());
    let is_early = is_serving && replica as usize + 1 + updated_above < pass.desired;
    let is_numbered = |deployment: &&Deployment| {
        pass.state
            .task_definitions
            .get(&deployment.task_definition)
            .is_some_and(|definition| definition.content.has_replica_volumes())
    };
    // If the new revision has proved itself, or the old one keeps failing, there is nothing to protect.
    let is_proven = !pass.on_trial && pass.healthy_home() > 0;
    let old_is_failing = pass.service.older_starts.pause(pass.now);
    match pass.incumbent.filter(is_numbered) {
        Some(old) if pass.failed() || pass.is_held() => (!old_is_failing).then_some(old),
        Some(old) if is_early && !is_proven && !old_is_failing => Some(old),
        _ => (!pass.failed() && !pass.is_held() && !pass.backs_off).then(|| pass.service.primary()),
    }
}

fn reason_to_wait(pass: &Pass<'_>, next: &Task) -> Option<String> {
    let standby = pass.state.doubtful_standby(next)?;
    Some(format!(
        "is waiting to stop replica {}, because the standby {} has a warning. Resolve it, or run {}.",
        next.settings.replica?,
        standby.replica_name()?,
        next.stop_step()
    ))
}

/// Returns the tasks to stop with their reasons, and the problem if a stop has to wait.
fn stops<'p, 'a>(pass: &'p Pass<'a>) -> (Vec<(&'p Member<'a>, String)>, Option<String>) {
    let is_surplus = |member: &Member<'_>| {
        member
            .task
            .settings
            .replica
            .is_some_and(|replica| replica as usize >= pass.desired)
            || pass.desired == 0
    };
    let is_rolling = !pass.failed() && !pass.is_held() && !pass.defers_stops;
    let mut stops = Vec::new();
    let mut outgoing = Vec::new();
    for member in &pass.members {
        let is_incumbent = member.task.deployment() == pass.incumbent.map(|old| old.id);
        match &member.fitness {
            _ if !is_surplus(member)
                && !pass.state.is_connected(&member.task.container_instance) => {}
            Fitness::Unhealthy(reason) | Fitness::Lost(reason) => {
                stops.push((member, reason.clone()));
            }
            Fitness::Healthy | Fitness::Pending if member.protected => {}
            Fitness::Pending
                if is_surplus(member)
                    || member.drains
                    || is_rolling && !member.newest && !is_incumbent =>
            {
                stops.push((member, pass.scaling_reason()));
            }
            Fitness::Healthy | Fitness::Pending
                if is_surplus(member) || member.drains || is_rolling && !member.newest =>
            {
                outgoing.push(member);
            }
            Fitness::Healthy | Fitness::Pending => {}
        }
    }
    let next = outgoing.into_iter().max_by_key(|member| {
        (
            is_surplus(member),
            member.drains,
            member.task.primary_since().is_none(),
            member.task.settings.replica,
        )
    });
    if let Some(next) = next.filter(|_| stops.is_empty() && pass.leaving == 0) {
        let healthy_others = pass
            .members
            .iter()
            .filter(|other| other.healthy() && other.task.id != next.task.id)
            .count();
        let is_its_turn = is_surplus(next)
            || !pass.on_trial
                && (healthy_others + 1 >= pass.desired || healthy_others == 0 && !next.healthy());
        if is_its_turn && pass.floor_kept_without(&BTreeSet::from([&next.task.id])) {
            if let Some(problem) = reason_to_wait(pass, next.task).filter(|_| !is_surplus(next)) {
                return (stops, Some(problem));
            }
            stops.push((next, pass.scaling_reason()));
        }
    }
    (stops, None)
}
