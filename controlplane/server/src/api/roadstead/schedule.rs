//! Schedules of tasks, for `ctl schedule` and the console.

use roadstead_core::id::TaskId;
use roadstead_core::state::author::Automation;
use roadstead_core::state::schedule::{Run, STARTED_BY, Schedule, ScheduleId, outcome};
use roadstead_core::{ClusterState, Command, Rejection, Timestamp};
use roadstead_proto::console as wire;
use roadstead_wire::json::Value;
use serde::Deserialize;

use crate::api::table::prelude::{InCluster, Operator, on, write};
use crate::api::table::{Check, Request, Requirement, Spec, fields};
use crate::api::{Api, operations};
use crate::convert::{given, name, seconds};
use crate::error::ApiError;
use crate::launch::scheduled;
use crate::{clock, effects};

operations! {
    [grpc(console::schedules_rpc)] {
        PutSchedule: put, by_request(put_requirement);
    }
    [grpc(console::schedules_rpc), console] {
        PauseSchedule: pause, write(InCluster(Operator)).on(&[on::clusters]);
        RunSchedule: run_now, write(InCluster(Operator)).on(&[on::clusters]);
        GetSchedule: get, read(InCluster(Viewer)).on(&[on::clusters]);
        DeleteSchedule: delete, write(InCluster(Operator)).on(&[on::clusters]);
        ListSchedules: list, read(InCluster(Viewer)).on(&[on::clusters]);
    }
    [console] {
        ListScheduleRuns: list_runs, same_as("roadstead:GetSchedule");
        AcknowledgeRuns: acknowledge, write(InCluster(Operator)).on(&[on::clusters]);
    }
}

fn id(cluster: Option<&str>, name: Option<&str>) -> Result<ScheduleId, Rejection> {
    Ok(ScheduleId {
        cluster: name::cluster(cluster),
        name: given(name, "name")?.to_owned(),
    })
}

/// Creating a schedule also needs the permissions to run its tasks.
fn put_requirement(request: &Request<'_>) -> Requirement {
    const PUT: Spec = write(InCluster(Operator)).on(&[on::clusters]);
    let run = request
        .input
        .member("runTask")
        .cloned()
        .unwrap_or_else(|| fields([]));
    let cluster = run
        .member("cluster")
        .and_then(Value::text)
        .unwrap_or_default();
    let own = Check::own(
        "PutSchedule",
        PUT,
        fields([("cluster", cluster.to_owned())]),
    );
    Requirement::from(own).and(Check::like("ecs:RunTask", run))
}

async fn put(api: &Api, request: wire::PutScheduleRequest) -> Result<wire::Schedule, ApiError> {
    let mut run_task = request.run_task.unwrap_or_default();
    let id = id(run_task.cluster.as_deref(), request.name.as_deref())?;
    let expression = given(request.schedule_expression.as_deref(), "scheduleExpression")?;
    run_task.started_by = Some(format!("{STARTED_BY}{:.64}", id.name));
    run_task.enable_execute_command.get_or_insert(true);
    let put = api.change(|state| {
        let known = state.schedules.get(&id);
        let mut schedule = known
            .map(|existing| Schedule::clone(existing))
            .unwrap_or_default();
        schedule.request = scheduled::write(state, &run_task)?;
        schedule.skip_if_running = request.skip_if_running == Some(true);
        // Reapplying the same schedule must not postpone the next run.
        if schedule.expression != expression || schedule.timezone != request.timezone {
            schedule.expression = expression.to_owned();
            schedule.timezone = request.timezone.clone();
            schedule.origin = clock::now();
            let next = schedule
                .calendar()
                .map_err(Rejection::invalid)?
                .next_after(schedule.origin);
            if next.is_none() {
                return Err(Rejection::invalid(format!(
                    "{expression} names no time in the future."
                )));
            }
            schedule.next = next.filter(|_| !schedule.paused);
        }
        let put = Command::PutSchedule {
            id: id.clone(),
            schedule,
            before: known.map(|existing| existing.version),
        };
        // Saving a schedule unchanged takes it over.
        let automations = vec![Automation::Schedule(id.clone())];
        Ok(effects::authored(
            api.context.to_author(state),
            automations,
            put,
        ))
    });
    described(&*put.await?, &id)
}

async fn pause(api: &Api, request: wire::PauseScheduleRequest) -> Result<wire::Schedule, ApiError> {
    let id = id(request.cluster.as_deref(), request.name.as_deref())?;
    let put = api.change(|state| {
        let mut schedule = Schedule::clone(state.schedule(&id)?);
        if request.paused() {
            schedule.next = None;
        } else if schedule.paused {
            schedule.next = schedule
                .next_after(clock::now())
                .map_err(Rejection::invalid)?;
        }
        schedule.paused = request.paused();
        Ok(Command::PutSchedule {
            id: id.clone(),
            before: Some(schedule.version),
            schedule,
        })
    });
    described(&*put.await?, &id)
}

async fn run_now(api: &Api, request: wire::RunScheduleRequest) -> Result<wire::Schedule, ApiError> {
    let id = id(request.cluster.as_deref(), request.name.as_deref())?;
    let started = api.change(|state| {
        let schedule = state.schedule(&id)?;
        let place = || {
            let allowed = effects::automation::authorize(state, &Automation::Schedule(id.clone()));
            allowed.map_err(|reason| {
                Rejection::client(format!("The schedule cannot run: {reason}."))
            })?;
            scheduled::place(state, &schedule.request)
        };
        Ok(Command::RunSchedule {
            id: id.clone(),
            run: schedule.run_now(state, clock::now(), place)?,
        })
    });
    described(&*started.await?, &id)
}

async fn get(api: &Api, request: wire::GetScheduleRequest) -> Result<wire::Schedule, ApiError> {
    let id = id(request.cluster.as_deref(), request.name.as_deref())?;
    described(&*api.read().await?, &id)
}

async fn list_runs(
    api: &Api,
    request: wire::GetScheduleRequest,
) -> Result<Vec<outcome::RunReport>, ApiError> {
    let id = id(request.cluster.as_deref(), request.name.as_deref())?;
    let state = api.read().await?;
    Ok(outcome::run_reports(&state, state.schedule(&id)?))
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct AcknowledgeRunsRequest {
    cluster: Option<String>,
    name: Option<String>,
    /// The due times of the runs that the user has seen, in milliseconds. A run that has failed since stays unacknowledged.
    runs: Vec<i64>,
}

async fn acknowledge(
    api: &Api,
    request: AcknowledgeRunsRequest,
) -> Result<wire::Schedule, ApiError> {
    let id = id(request.cluster.as_deref(), request.name.as_deref())?;
    let seen = Vec::from_iter(request.runs.iter().copied().map(Timestamp));
    let put = api.change(|state| {
        let mut schedule = Schedule::clone(state.schedule(&id)?);
        schedule.acknowledge(state, &seen);
        Ok(Command::PutSchedule {
            id: id.clone(),
            before: Some(schedule.version),
            schedule,
        })
    });
    described(&*put.await?, &id)
}

async fn delete(
    api: &Api,
    request: wire::DeleteScheduleRequest,
) -> Result<wire::Schedule, ApiError> {
    let id = id(request.cluster.as_deref(), request.name.as_deref())?;
    let schedule = described(&*api.read().await?, &id)?;
    api.command(Command::DeleteSchedule { id }).await?;
    Ok(schedule)
}

async fn list(
    api: &Api,
    request: wire::ListSchedulesRequest,
) -> Result<wire::ListSchedulesResponse, ApiError> {
    let cluster = name::cluster(request.cluster.as_deref());
    let state = api.read().await?;
    state.active_cluster(&cluster)?;
    let mut schedules = Vec::new();
    for id in state.schedules.keys().filter(|id| id.cluster == cluster) {
        let mut schedule = described(&state, id)?;
        schedule.runs.truncate(1);
        schedules.push(schedule);
    }
    Ok(wire::ListSchedulesResponse { schedules })
}

fn described(state: &ClusterState, id: &ScheduleId) -> Result<wire::Schedule, ApiError> {
    let (schedule, arns) = (state.schedule(id)?, state.arns());
    let run = |run: &Run| wire::ScheduleRun {
        due_at: Some(seconds(run.due)),
        task_arns: run
            .tasks
            .iter()
            .flatten()
            .map(|task| arns.task(&id.cluster, task))
            .collect(),
        outcome: Some(match &run.tasks {
            Ok(tasks) => Vec::from_iter(tasks.iter().map(|task| fate(state, run, task))).join("; "),
            Err(why) if schedule.next == Some(run.due) => format!("waiting: {why}"),
            Err(why) => format!("not started: {why}"),
        }),
    };
    Ok(wire::Schedule {
        name: Some(id.name.clone()),
        schedule_expression: Some(schedule.expression.clone()),
        timezone: schedule.timezone.clone(),
        run_task: Some(scheduled::read(&schedule.request)?),
        skip_if_running: Some(schedule.skip_if_running),
        paused: Some(schedule.paused),
        next_run_at: schedule.next.map(seconds),
        runs: schedule.runs.iter().map(run).collect(),
    })
}

fn fate(state: &ClusterState, run: &Run, task: &TaskId) -> String {
    run.end_of(state, task)
        .unwrap_or_else(|| "started".to_owned())
}
