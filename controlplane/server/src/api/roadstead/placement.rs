//! Placement operations that `ctl` needs beyond Amazon ECS's: plans, attributes, default strategies and the host pool.

use std::time::{Duration, Instant};

use roadstead_core::id::{ClusterName, ContainerInstanceId};
use roadstead_core::plan::{self, Change, Move, Plan};
use roadstead_core::state::task::{DesiredStatus, StopCode};
use roadstead_core::{ClusterState, Command, Rejection, deployment};
use roadstead_proto::ecs as wire;

use crate::api::aws::ecs::{capacity_provider, cluster, service, task, task_definition};
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::{self, count, name, within};
use crate::error::ApiError;

operations! {
    [grpc(ecs::placement_rpc)] {
        ChangeAttributes: change_attributes, write(InCluster(Operator)).on(&[on::clusters]);
        SetDefaultStrategy: capacity_provider::set_default_strategy, write(InCluster(Admin)).on(&[on::clusters]);
        SetBorrowsHosts: cluster::set_borrows_hosts, write(Global(Admin)).on(&[on::clusters]);
        MoveTask: move_task, write(InCluster(Operator)).on(&[on::clusters]);
        MoveContainerInstance: move_instance, write(Global(Admin)).on(&[on::clusters]);
    }
    [grpc(ecs::placement_rpc), console] {
        Plan: foresee, read(InCluster(Viewer)).on(&[on::clusters]).or_in_console(alias::describe_clusters);
    }
}

/// Well below `ctl`'s timeout.
const PLANNING_TIMEOUT: Duration = Duration::from_secs(8);
const MAX_MOVES: usize = 1000;
const MAX_INSTANCES: usize = 1000;

pub(crate) async fn foresee(
    api: &Api,
    request: wire::PlanRequest,
) -> Result<wire::PlanResponse, ApiError> {
    let mut state = ClusterState::clone(&*api.read().await?);
    let cluster = name::cluster(request.cluster.as_deref());
    let change = read_change(&mut state, &cluster, request)?;
    let (now, began) = (clock::now(), Instant::now());
    // A large plan takes seconds and must not block heartbeats.
    let planned = roadstead_client::spawn_blocking(move || {
        let plan = plan::foresee(&state, &cluster, change.clone(), now, || {
            began.elapsed() < PLANNING_TIMEOUT
        });
        plan.map(|plan| describe(&state, &change, &plan))
    });
    let planned = planned
        .await
        .map_err(|error| Rejection::client(format!("The plan could not be made: {error}.")))?;
    Ok(planned?)
}

/// Parses the proposed change, and registers its new revision in `copy`.
fn read_change(
    copy: &mut ClusterState,
    cluster: &ClusterName,
    request: wire::PlanRequest,
) -> Result<Change, Rejection> {
    let instances = |given: &[String], field| -> Result<Vec<_>, Rejection> {
        within(given.len(), MAX_INSTANCES, field)?;
        given
            .iter()
            .map(|reference| instance(copy, cluster, Some(reference)))
            .collect()
    };
    let mut change = Change {
        update: None,
        drained: instances(&request.drained_instances, "drainedInstances")?,
        lost: instances(&request.lost_instances, "lostInstances")?,
    };
    let Some(mut update) = request.update else {
        return Ok(change);
    };
    if let Some(new) = request.new_task_definition {
        let mut definition = task_definition::checked(new)?;
        definition.resolve_file_systems(copy)?;
        update.task_definition = Some(definition.family.to_string());
        copy.apply(Command::RegisterTaskDefinition {
            definition,
            at: clock::now(),
        })?;
    }
    let id = service::reference(Some(cluster.as_str()), update.service.as_deref())?;
    let named = update.task_definition.as_deref();
    let definition = named
        .map(|text| crate::launch::resolve(copy, Some(text)))
        .transpose()?;
    change.update = Some((
        id,
        convert::service::update_from_request(&update, definition)?,
    ));
    Ok(change)
}

fn describe(before: &ClusterState, change: &Change, plan: &Plan) -> wire::PlanResponse {
    let services = plan
        .services
        .iter()
        .map(|(id, outcome)| wire::PlannedService {
            service: Some(id.service.to_string()),
            desired_count: plan
                .state
                .services
                .get(id)
                .map(|service| count(service.spec.desired_count)),
            running_before: Some(count(outcome.before)),
            fewest_running: Some(count(outcome.fewest)),
            most_running: Some(count(outcome.most)),
            running_after: Some(count(outcome.after)),
            unfinished: outcome.unfinished.clone(),
        });
    let hosts = change.drained.iter().chain(&change.lost);
    let left = hosts.flat_map(|id| plan.state.live_tasks_on(id));
    let milestones = plan.milestones.iter().map(|milestone| wire::PlannedMove {
        step: Some(count(milestone.step)),
        after_seconds: Some(count(milestone.after.as_secs())),
        action: Some(milestone.activity.clone()),
        service: Some(milestone.service.service.to_string()),
        ..Default::default()
    });
    let moves = plan.moves.iter().take(MAX_MOVES);
    let mut moves: Vec<_> = moves
        .map(|planned_move| describe_move(before, &plan.state, planned_move))
        .chain(milestones)
        .collect();
    moves.sort_by_key(|planned_move| planned_move.step);
    moves.truncate(MAX_MOVES);
    wire::PlanResponse {
        omitted_moves: Some(count(
            plan.moves.len() + plan.milestones.len() - moves.len(),
        )),
        moves,
        services: services.collect(),
        standalone_tasks: left
            .filter(|task| task.service.is_none())
            .map(|task| task.id.to_string())
            .collect(),
        cut_short: Some(plan.cut_short),
    }
}

fn describe_move(before: &ClusterState, after: &ClusterState, planned: &Move) -> wire::PlannedMove {
    let task = &after.tasks[&planned.task];
    let action = match planned.to {
        DesiredStatus::Running => "START",
        DesiredStatus::Stopped => "STOP",
    };
    let instance = after.container_instances.get(&task.container_instance);
    wire::PlannedMove {
        step: Some(count(planned.step)),
        after_seconds: Some(count(planned.after.as_secs())),
        action: Some(action.to_owned()),
        service: task.service.as_ref().map(|of| of.name.to_string()),
        task_definition: Some(task.task_definition.to_string()),
        task: before
            .tasks
            .contains_key(&task.id)
            .then(|| task.id.to_string()),
        container_instance: Some(task.container_instance.to_string()),
        host_name: instance.map(|instance| instance.host_name.clone()),
        displaced: (planned.to == DesiredStatus::Stopped
            && task.stop_code == Some(StopCode::Displaced))
        .then_some(true),
    }
}

async fn change_attributes(
    api: &Api,
    request: wire::ChangeAttributesRequest,
) -> Result<wire::ChangeAttributesResponse, ApiError> {
    let cluster = name::cluster(request.cluster.as_deref());
    let id = instance(
        &*api.read().await?,
        &cluster,
        request.container_instance.as_deref(),
    )?;
    let pair =
        |attribute: &wire::Attribute| (attribute.name().to_owned(), attribute.value().to_owned());
    let command = Command::ChangeAttributes {
        container_instance: id.clone(),
        added: request.added.iter().map(pair).collect(),
        removed: request.removed,
    };
    let state = api.write(command).await?;
    let changed = state.container_instances.get(&id);
    Ok(wire::ChangeAttributesResponse {
        container_instance: changed
            .map(|instance| convert::container_instance::to_proto(&state, instance)),
    })
}

async fn move_task(
    api: &Api,
    request: wire::MoveTaskRequest,
) -> Result<wire::MoveTaskResponse, ApiError> {
    let (state, id, at) = (api.read().await?, crate::id::task(), clock::now());
    let task = task::find(&state, request.cluster.as_deref(), request.task.as_deref())?;
    let tasks = vec![deployment::move_task(&state, task, id.clone(), at)?];

    let state = api.write(Command::StartTasks { tasks, at }).await?;
    Ok(wire::MoveTaskResponse {
        replacement: state
            .tasks
            .get(&id)
            .map(|task| convert::task::to_proto(&state, task)),
    })
}

async fn move_instance(
    api: &Api,
    request: wire::MoveContainerInstanceRequest,
) -> Result<wire::MoveContainerInstanceResponse, ApiError> {
    let from = name::cluster(request.cluster.as_deref());
    let id = instance(
        &*api.read().await?,
        &from,
        request.container_instance.as_deref(),
    )?;
    let to = convert::given(request.to_cluster.as_deref(), "toCluster")?;
    let command = Command::MoveContainerInstance {
        id: id.clone(),
        to: name::cluster(Some(to)),
    };
    let state = api.write(command).await?;
    let moved = state.container_instances.get(&id);
    Ok(wire::MoveContainerInstanceResponse {
        container_instance: moved
            .map(|instance| convert::container_instance::to_proto(&state, instance)),
    })
}

fn instance(
    state: &ClusterState,
    cluster: &ClusterName,
    reference: Option<&str>,
) -> Result<ContainerInstanceId, Rejection> {
    state.active_cluster(cluster)?;
    let id = name::container_instance(reference)?;
    if state
        .container_instances
        .get(&id)
        .is_some_and(|instance| instance.cluster == *cluster)
    {
        return Ok(id);
    }
    Err(Rejection::invalid(format!(
        "There is no container instance {id} in cluster {cluster}; see `ctl instance list`."
    )))
}
