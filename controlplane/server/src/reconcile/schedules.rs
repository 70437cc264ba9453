//! Starts the tasks of schedules that are due.

use roadstead_core::state::author::Automation;
use roadstead_core::{ClusterState, Command};
use tracing::warn;

use crate::clock;
use crate::effects::automation;
use crate::launch::scheduled;

pub(super) fn decide(state: &ClusterState) -> Vec<Command> {
    let now = clock::now();
    // Many schedules are due on the hour. Use a scratch state so that each placement accounts for the earlier ones.
    let mut scratch = state.clone();
    let mut commands = Vec::new();
    for (id, schedule) in &state.schedules {
        let mut refusal = None;
        let place = || {
            refusal = automation::authorize(state, &Automation::Schedule(id.clone())).err();
            if refusal.is_some() {
                return Ok(Vec::new());
            }
            scheduled::place(&scratch, &schedule.request).map_err(|rejection| rejection.message)
        };
        let Some(mut run) = schedule.decide(state, now, place) else {
            continue;
        };
        // An unauthorized run fails, while a run that lacks capacity waits.
        run.tasks = refusal.map_or(run.tasks, Err);
        if let Err(why) = &run.tasks {
            warn!(cluster = %id.cluster, schedule = id.name, why, "a schedule was due but started no task");
        }
        let command = Command::RunSchedule {
            id: id.clone(),
            run,
        };
        match scratch.apply(command.clone()) {
            Ok(_) => commands.push(command),
            Err(rejection) => {
                warn!(schedule = id.name, %rejection, "the tasks of a schedule are refused");
            }
        }
    }
    commands
}
