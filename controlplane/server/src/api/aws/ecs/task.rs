//! Operations on tasks, except `RunTask`.

use std::sync::Arc;

use roadstead_core::id::{ContainerInstanceId, Family, ServiceId, TaskId};
use roadstead_core::state::service::LaunchType;
use roadstead_core::state::task::{DesiredStatus, StopCode, Task};
use roadstead_core::{Cause, ClusterState, Command, Exception, Rejection};
use roadstead_proto::ecs::{
    DescribeTasksRequest, DescribeTasksResponse, ListTasksRequest, ListTasksResponse,
    StopTaskRequest, StopTaskResponse,
};

use crate::api::page::{PaginationParams, last_name, sorted_page};
use crate::api::{Api, missing};
use crate::clock;
use crate::convert::service::settings;
use crate::convert::{enum_value, name, task as convert, within};
use crate::error::ApiError;

const MAX_REASON_LENGTH: usize = 255;

pub(super) async fn stop(
    api: &Api,
    request: StopTaskRequest,
) -> Result<StopTaskResponse, ApiError> {
    let reason = request
        .reason
        .unwrap_or_else(|| "Task stopped by user".to_owned());
    if reason.chars().count() > MAX_REASON_LENGTH {
        return Err(Rejection::invalid("reason may have at most 255 characters.").into());
    }
    let state = api.read().await?;
    let id = find(&state, request.cluster.as_deref(), request.task.as_deref())?
        .id
        .clone();
    let (tasks, code) = (vec![id.clone()], StopCode::UserInitiated);
    let state = api
        .write(Command::StopTasks {
            tasks,
            code,
            reason,
            at: clock::now(),
        })
        .await?;
    Ok(StopTaskResponse {
        task: state
            .tasks
            .get(&id)
            .map(|task| convert::to_proto(&state, task)),
    })
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeTasksRequest,
) -> Result<DescribeTasksResponse, ApiError> {
    let cluster = name::cluster(request.cluster.as_deref());
    within(request.tasks.len(), 100, "tasks")?;
    if request.tasks.is_empty() {
        return Err(Rejection::invalid("tasks must name 1 to 100 tasks.").into());
    }
    let state = api.read().await?;
    state.active_cluster(&cluster)?;
    let mut response = DescribeTasksResponse::default();
    for reference in &request.tasks {
        let id = name::task(Some(reference))?;
        match state.tasks.get(&id).filter(|task| task.cluster == cluster) {
            Some(task) => response.tasks.push(convert::to_proto(&state, task)),
            None => response
                .failures
                .push(missing(state.arns().task(&cluster, &id))),
        }
    }
    Ok(response)
}

pub(super) async fn list(
    api: &Api,
    request: ListTasksRequest,
) -> Result<ListTasksResponse, ApiError> {
    let cluster = name::cluster(request.cluster.as_deref());
    let state = api.read().await?;
    state.active_cluster(&cluster)?;
    let filter = Filter::new(&state, &request)?;
    let arns = state.arns();
    let wanted = PaginationParams::hundred(request.next_token.as_deref(), request.max_results);
    let all = state.tasks.range(TaskId::new(last_name(&wanted)?)..);
    let found = all.filter(|(_, task)| task.cluster == cluster && filter.takes(task));
    let (task_arns, next_token) = sorted_page(
        &mut found.map(|(id, _)| arns.task(&cluster, id).into()),
        &wanted,
    )?;
    Ok(ListTasksResponse {
        task_arns,
        next_token,
    })
}

struct Filter {
    desired: DesiredStatus,
    instance: Option<ContainerInstanceId>,
    family: Option<Family>,
    started_by: Option<String>,
    service: Option<ServiceId>,
    launch_type: Option<LaunchType>,
}

impl Filter {
    fn new(state: &ClusterState, request: &ListTasksRequest) -> Result<Self, Rejection> {
        let statuses = [
            ("RUNNING", DesiredStatus::Running),
            ("PENDING", DesiredStatus::Running),
            ("STOPPED", DesiredStatus::Stopped),
        ];
        let desired = enum_value("desiredStatus", statuses, request.desired_status.as_deref())?;
        let others = request.container_instance.is_some()
            || request.family.is_some()
            || request.service_name.is_some();
        if request.started_by.is_some() && others {
            return Err(Rejection::invalid("startedBy must be the only filter."));
        }
        let instance = request.container_instance.as_deref();
        let service = request.service_name.as_deref();
        let service =
            service.map(|text| super::service::reference(request.cluster.as_deref(), Some(text)));
        let service = service.transpose()?;
        if service
            .as_ref()
            .is_some_and(|id| !state.services.contains_key(id))
        {
            return Err(Rejection::new(
                Exception::ServiceNotFoundException,
                "Service not found.",
            ));
        }
        Ok(Self {
            desired: desired.unwrap_or(DesiredStatus::Running),
            instance: instance
                .map(|text| name::container_instance(Some(text)))
                .transpose()?,
            family: request.family.as_deref().map(Family::new),
            started_by: request.started_by.clone(),
            service,
            launch_type: settings::launch_type(request.launch_type.as_deref())?,
        })
    }

    fn takes(&self, task: &Task) -> bool {
        task.desired_status == self.desired
            && fits(self.launch_type, Some(task.launch_type()))
            && fits(self.instance.as_ref(), Some(&task.container_instance))
            && fits(self.family.as_ref(), Some(&task.task_definition.family))
            && fits(self.started_by.as_ref(), task.started_by.as_ref())
            && (self.service.is_none() || self.service == task.service_id())
    }
}

/// Finds a task in a cluster, for single-task operations.
pub(in crate::api) fn find<'a>(
    state: &'a ClusterState,
    cluster: Option<&str>,
    task: Option<&str>,
) -> Result<&'a Arc<Task>, Rejection> {
    let cluster = name::cluster(cluster);
    state.active_cluster(&cluster)?;
    let id: TaskId = name::task(task)?;
    let found = state.tasks.get(&id).filter(|task| task.cluster == cluster);
    found.ok_or_else(|| {
        Rejection::invalid(format!("The referenced task was not found. Task: {id}"))
            .because(Cause::TaskNotFound)
    })
}

fn fits<T: Copy + PartialEq>(filter: Option<T>, value: Option<T>) -> bool {
    filter.is_none() || filter == value
}
