//! Data for the service, task and container instance pages. Each view is sent in full, initially and after every
//! change.
//!
//! Views use this server's local state, so they work without a quorum. Only the counts of a running deployment need the
//! leader.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::health::{self, Kind};
use roadstead_core::id::{ClusterName, ContainerInstanceId, ServiceId, ServiceName, TaskId};
use roadstead_core::state::service::Service;
use roadstead_core::state::service::rollback::Rollback;
use roadstead_core::state::task::Task;
use roadstead_core::{ClusterState, arn};
use roadstead_proto::console::WatchServiceRequest;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};

use super::monitor::rest;
use super::overview::{may_see, require};
use super::tab_call::{ConsoleCall, Outcome, Tab, to_json};
use crate::blocking::blocking;
use crate::clock;
use crate::convert::service::history::{Entry, entries};
use crate::convert::{self, name, seconds};

/// Maximum tasks per view. Running tasks come first, starting with the unhealthy ones.
const MAX_TASKS: usize = 500;
const MAX_DEPLOYMENTS: usize = 100;
/// Some health states change over time without a state change.
const REFRESH: Duration = Duration::from_secs(5);

#[derive(Default, Deserialize)]
#[serde(default)]
struct ViewTarget {
    cluster: Option<String>,
    name: String,
    /// The number of a deployment to include regardless of its age.
    deployment: Option<String>,
}

impl ViewTarget {
    fn cluster(&self) -> ClusterName {
        name::cluster(self.cluster.as_deref())
    }
}

pub(super) async fn service(call: &ConsoleCall) -> Outcome {
    watch(call, Kind::Service, |tab, state, named| {
        let id = ServiceId::new(&named.cluster(), ServiceName::new(&named.name));
        let service = state.services.get(&id)?;
        let own = state.tasks.values().filter(|task| {
            task.service
                .as_ref()
                .is_some_and(|of| of.name == id.service)
                && task.cluster == id.cluster
        });
        let deployments = entries(state, service, clock::now()).enumerate();
        let deployments = deployments.filter(|(age, entry)| {
            *age < MAX_DEPLOYMENTS || named.deployment == Some(entry.deployment.id.0.to_string())
        });
        let mut described = convert::service::to_proto(state, service);
        described.events.clear();
        Some(json!({
            "service": described,
            "tasks": tasks(tab, state, own),
            "deployments": Value::from_iter(deployments.map(|(_, entry)| deployment(entry))),
            "rollback": rollback(state, service),
            "listeners": listeners(state, service),
            "urls": convert::service::urls(state, service),
        }))
    })
    .await
}

pub(super) async fn task(call: &ConsoleCall) -> Outcome {
    watch(call, Kind::Task, |_, state, named| {
        let task = state.tasks.get(&TaskId::new(&named.name)).filter(|task| task.cluster == named.cluster())?;
        Some(json!({"task": convert::task::to_proto(state, task), "row": health::task(state, task, clock::now())}))
    })
    .await
}

pub(super) async fn instance(call: &ConsoleCall) -> Outcome {
    watch(call, Kind::Instance, |tab, state, named| {
        let id = ContainerInstanceId::new(&named.name);
        let host = state
            .container_instances
            .get(&id)
            .filter(|host| host.cluster == named.cluster())?;
        Some(json!({
            "instance": convert::container_instance::to_proto(state, host),
            "hostName": host.host_name,
            "address": host.address,
            "tasks": tasks(tab, state, state.live_tasks_on(&id)),
        }))
    })
    .await
}

/// Streams a service's newest deployments, with the leader's current counts.
pub(super) async fn deployments(call: &ConsoleCall) -> Outcome {
    let named: ViewTarget = call.read()?;
    require(
        &call.tab,
        Kind::Service,
        Some(&named.cluster()),
        &named.name,
    )?;
    let request = WatchServiceRequest {
        cluster: named.cluster,
        service: Some(arn::short_name(&named.name).to_owned()),
        ..WatchServiceRequest::default()
    };
    let mut views = call
        .tab
        .monitor
        .client()
        .await?
        .watch_service(request)
        .await?
        .into_inner();
    while let Some(view) = views.message().await? {
        call.answer(view.service_deployments).await?;
    }
    Ok(())
}

/// Lists the newest deployments of all services of a cluster.
pub(super) fn deployments_in(state: &ClusterState, cluster: &ClusterName) -> Value {
    let services = state
        .services
        .values()
        .filter(|service| service.id.cluster == *cluster);
    let mut all: Vec<_> = services
        .flat_map(|service| entries(state, service, clock::now()).take(MAX_DEPLOYMENTS))
        .collect();
    all.sort_by_key(|entry| Reverse(entry.deployment.created_at));
    all.into_iter()
        .take(MAX_DEPLOYMENTS)
        .map(deployment)
        .collect()
}

/// Sends a view whenever it changes. The view is `null` while the resource does not exist.
async fn watch(
    call: &ConsoleCall,
    kind: Kind,
    view: fn(&Tab, &ClusterState, &ViewTarget) -> Option<Value>,
) -> Outcome {
    let named = Arc::new(call.read::<ViewTarget>()?);
    require(&call.tab, kind, Some(&named.cluster()), &named.name)?;
    let (mut states, mut sent) = (call.api().node.watch(), String::new());
    loop {
        let (state, began) = (Arc::clone(&states.borrow_and_update()), Instant::now());
        let (tab, named) = (Arc::clone(&call.tab), Arc::clone(&named));
        let new = blocking(move || to_json(&view(&tab, &state, &named))).await;
        if new != sent {
            sent = new;
            call.answer_json(&sent).await;
        }
        rest(began).await;
        if let Ok(Err(_)) = timeout(REFRESH, states.changed()).await {
            return Ok(());
        }
    }
}

fn tasks<'a>(tab: &Tab, state: &ClusterState, tasks: impl Iterator<Item = &'a Arc<Task>>) -> Value {
    let now = clock::now();
    let mut all: Vec<_> = tasks
        .map(|task| (task, health::task(state, task, now)))
        .collect();
    all.sort_by_key(|(task, row)| (task.stopped(), row.health, Reverse(task.created_at)));
    let shown = all
        .iter()
        .take(MAX_TASKS)
        .filter(|(_, row)| may_see(tab, row));
    let shown: Vec<_> = shown
        .map(|(task, row)| {
            let mut row = json!(row);
            row["stopped"] = task.stopped().into();
            row["createdAt"] = seconds(task.created_at).into();
            row["service"] = json!(task.service.as_ref().map(|of| &of.name));
            row["deployment"] = json!(task.service.as_ref().map(|of| of.deployment.0.to_string()));
            row
        })
        .collect();
    json!({"omitted": all.len() - shown.len(), "rows": shown})
}

fn deployment(entry: Entry<'_>) -> Value {
    let (deployment, progress) = (entry.deployment, &entry.deployment.progress);
    let source = entry
        .service
        .all_deployments(deployment.created_at)
        .find(|(candidate, _)| Some(candidate.id) == deployment.source);
    let mut described = json!(entry.reported(None, None));
    described["steps"] = (0..progress.steps.len())
        .map(|step| progress.describe_step(step))
        .collect();
    // The configuration contains hook URLs and details, and no page shows it.
    described["deploymentConfiguration"] = Value::Null;
    described["stepsDone"] = progress.step.into();
    described["stepEndsAt"] = progress.deadline().map(seconds).into();
    described["rollsBack"] = deployment.rolls_back.into();
    described["newestFailure"] = deployment.newest_failure.as_deref().into();
    described["sourceDefinition"] = source
        .map(|(source, _)| source.task_definition.to_string())
        .into();
    described
}

fn listeners(state: &ClusterState, service: &Service) -> Value {
    let own = service
        .spec
        .target_groups()
        .flat_map(|group| state.listeners_to(group));
    let own = BTreeMap::from_iter(own.map(|listener| (&listener.id, listener)));
    own.into_values()
        .map(|listener| {
            json!({
                "loadBalancer": listener.id.load_balancer,
                "protocol": listener.protocol.name(),
                "port": listener.port,
                "host": state.listener_host(listener),
            })
        })
        .collect()
}

/// Names the revision that a rollback returns to, and the deployment that it stops, if any.
fn rollback(state: &ClusterState, service: &Service) -> Option<Value> {
    Some(match service.rollback()? {
        Rollback::StopDeployment { deployment, to } => json!({
            "to": to.to_string(),
            "serviceDeploymentArn": state.arns().service_deployment(&service.id, deployment.id),
        }),
        Rollback::Redeploy(to) => json!({"to": to.to_string()}),
    })
}
