//! Finds a single move that would give a waiting service room, for `ctl why`.

use crate::advice::Step;
use crate::deployment::move_task;
use crate::display::{instance_name, instance_name_by_id, short};
use crate::scheduler::{Demand, Scratch};
use crate::state::service::Service;
use crate::{ClusterState, Timestamp};

/// Each attempt places a task, which visits every host.
const MAX_ATTEMPTS: usize = 100;

/// Names a task that can move, and whose room is enough for the service. Tasks of other clusters are left out, because the user may have no
/// role there.
#[must_use]
pub fn helpful_move(state: &ClusterState, service: &Service, now: Timestamp) -> Option<String> {
    let definition = state
        .task_definitions
        .get(&service.spec.task_definition)
        .filter(|_| service.lacks_room())?;
    let demand = Demand::of_service(state, service, service.primary().id, definition);
    let mut scratch = Scratch::new(state);
    let mut places = scratch.claims(&demand);
    if service.is_restarting()
        && let Some(old) = state
            .live_tasks_of(&service.id)
            .find(|task| !service.is_primary(task))
    {
        places.succeed(&old.id);
    }

    let neighbours = places.members().flat_map(|host| {
        state
            .live_tasks_on(&host.id)
            .map(move |task| (host, &**task))
    });
    let helpful = neighbours.filter(|(host, task)| {
        task.service_id()
            .is_some_and(|id| id.cluster == service.id.cluster && id != service.id)
            && places
                .must_leave(host, std::iter::once(*task))
                .is_some_and(|leaving| leaving == [*task])
    });
    helpful.take(MAX_ATTEMPTS).find_map(|(host, task)| {
        let destination = move_task(state, task, task.id.clone(), now)
            .ok()?
            .container_instance;
        Some(format!(
            "Moving task {} of service {} from {} to {} would make room: run {}.",
            short(task.id.as_str()),
            task.service.as_ref()?.name,
            instance_name(host),
            instance_name_by_id(state, &destination),
            Step::MoveTask(task.cluster.clone(), task.id.clone())
        ))
    })
}
