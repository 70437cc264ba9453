//! Secures room for a service's tasks: before it stops one that has no replacement yet, and when a new one does not fit.

use std::time::Duration;

use super::pass::{Member, Pass};
use crate::Command;
use crate::fitness::Fitness;
use crate::id::TaskId;
use crate::scheduler::capacity::expects_host;
use crate::scheduler::{Demand, Places, Scratch};
use crate::state::task::MAX_PROVISIONING;

/// Each claim may visit every host. The other tasks get their turn in later passes.
const MAX_CLAIMS: usize = 100;

/// The decisions of a pass about one side of a service.
#[derive(Debug, Default)]
pub(super) struct Moves {
    pub(super) commands: Vec<Command>,
    /// The first obstacle.
    pub(super) problem: Option<String>,
    /// Whether a stop waits for room that other services may free.
    pub(super) awaits_room: bool,
}

impl Moves {
    pub(super) fn report(&mut self, problem: Option<String>) {
        self.problem = self.problem.take().or(problem);
    }

    /// Displaces other tasks for `count` tasks that do not fit. Returns whether they will all have room.
    pub(super) fn make_room(
        &mut self,
        places: &mut Places<'_, '_>,
        demand: &Demand<'_>,
        pass: &Pass<'_>,
        count: usize,
    ) -> bool {
        // The service's own stopping tasks may free enough.
        let may_stop = pass.leaving == 0 && !expects_host(pass.state, demand, || waited(pass));
        count > 0
            && (0..count.min(MAX_CLAIMS)).all(|_| {
                places
                    .displace(may_stop, pass.now)
                    .map(|stops| self.commands.extend(stops))
                    .is_some()
            })
    }

    /// Returns whether a task may stop before its successor starts, and if not, works towards that.
    pub(super) fn secure(
        &mut self,
        places: &mut Places<'_, '_>,
        demand: &Demand<'_>,
        pass: &Pass<'_>,
        member: &Member<'_>,
    ) -> bool {
        if has_room(places, pass, member) {
            return true;
        }

        self.awaits_room = true;
        if !self.make_room(places, demand, pass, 1) && self.problem.is_none() && pass.leaving == 0 {
            self.problem = Some(places.nowhere().to_string());
        }
        false
    }

    /// Returns the healthy tasks that stop now for a rollout or a drain. `started` tasks begin in this pass.
    pub(super) fn replace(
        &mut self,
        scratch: &mut Scratch<'_>,
        pass: &Pass<'_>,
        started: usize,
    ) -> Vec<TaskId> {
        let outgoing = pass.outgoing();
        if outgoing.iter().all(|(_, spare)| *spare == 0) {
            return Vec::new();
        }
        let viable = pass
            .members
            .iter()
            .filter(|member| member.healthy() || member.stays())
            .count();
        let already_replaced = (viable + started).saturating_sub(pass.desired);
        let demand = successor(pass);
        let mut claims = demand
            .as_ref()
            .map(|demand| (scratch.claims(demand), demand));

        let (mut stops, mut kept) = (Vec::new(), Vec::new());
        for (member, spare) in outgoing {
            if stops.len() >= spare || kept.len() >= MAX_CLAIMS {
                continue;
            }
            let has_room = stops.len() < already_replaced
                || claims
                    .as_mut()
                    .is_none_or(|(places, _)| has_room(places, pass, member));
            if has_room {
                stops.push(member.task.id.clone());
            } else {
                kept.push(member);
            }
        }

        if stops.is_empty()
            && let Some(((places, demand), member)) = claims.as_mut().zip(kept.first())
        {
            self.secure(places, demand, pass, member);
        }
        stops
    }

    /// Claims room for the successors of lost tasks, which cannot start until the ceiling allows it.
    pub(super) fn replace_lost(&mut self, scratch: &mut Scratch<'_>, pass: &Pass<'_>) {
        let lost = pass
            .members
            .iter()
            .filter(|member| member.fitness != Fitness::Healthy && pass.is_on_silent_host(member));
        let blocked = lost
            .count()
            .min(pass.missing().saturating_sub(pass.room()))
            .min(MAX_CLAIMS);
        if blocked > 0
            && let Some(demand) = successor(pass)
        {
            let mut places = scratch.claims(&demand);
            let placed = (0..blocked).take_while(|_| places.claim_free()).count();
            self.make_room(&mut places, &demand, pass, blocked - placed);
            self.awaits_room = true;
        }
    }
}

/// Claims room for a task's successor. A task whose only place is its draining host stops anyway, and returns with that host.
fn has_room(places: &mut Places<'_, '_>, pass: &Pass<'_>, member: &Member<'_>) -> bool {
    places.succeed(&member.task.id);
    places.claim_free()
        || (member.drains && (places.is_tied() || (pass.floor > 0 && places.is_one_per_host())))
}

/// Returns for how many more tasks a service displaces others. A rollout needs only one spare place, which each old task passes on.
pub(super) fn urgent(pass: &Pass<'_>, placed: usize) -> usize {
    let viable = pass
        .members
        .iter()
        .filter(|member| !member.drains && (member.healthy() || member.stays()))
        .count();
    let is_advancing = placed > 0
        || pass.on_trial
        || pass
            .members
            .iter()
            .any(|member| member.stays() && !member.healthy())
        || pass.outgoing().iter().any(|(_, spare)| *spare > 0);
    pass.desired
        .saturating_sub(viable + placed)
        .max(usize::from(!is_advancing))
}

/// Returns the requirements of the task that would replace one that stops now.
pub(super) fn successor<'a>(pass: &Pass<'a>) -> Option<Demand<'a>> {
    let deployment = pass.next_deployment()?;
    let definition = pass
        .state
        .task_definitions
        .get(&deployment.task_definition)?;
    Some(Demand::of_service(
        pass.state,
        pass.service,
        deployment.id,
        definition,
    ))
}

/// Returns how long the service has been waiting for a new host.
fn waited(pass: &Pass<'_>) -> Duration {
    let mut waiting = pass.state.provisioning_tasks().into_iter();
    let cannot_wait = waiting.len() >= MAX_PROVISIONING;
    match waiting.find(|task| task.service_id().as_ref() == Some(&pass.service.id)) {
        Some(oldest) => pass.now.since(oldest.created_at),
        None if cannot_wait => Duration::MAX,
        None => Duration::ZERO,
    }
}
