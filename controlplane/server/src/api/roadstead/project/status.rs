//! The rows of `ctl ps`.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::ClusterState;
use roadstead_core::fitness::passes_checks;
use roadstead_core::health::{self, Health, RECENT, Traffic, running_tasks};
use roadstead_core::id::{ClusterName, ServiceId};
use roadstead_core::network::names;
use roadstead_core::state::document::project::{self, Project, ResourceKind};
use roadstead_core::state::release::ProjectId;
use roadstead_core::state::schedule::outcome::{RunStatus, run_reports};
use roadstead_core::state::schedule::{Schedule, ScheduleId};
use roadstead_core::state::service::{RolloutState, Service, ServiceStatus};
use roadstead_core::state::task::Task;
use roadstead_proto::console::{ProjectSummary, ProjectWorkload};

use crate::convert::count;
use crate::convert::service::url::urls;

const MAX_HOST_PORT_URLS: usize = 5;

type TrafficByService = BTreeMap<ServiceId, Traffic>;

pub(super) fn workloads(
    state: &ClusterState,
    cluster: &ClusterName,
    name: &str,
    record: Option<&Project>,
    traffic: &TrafficByService,
) -> Vec<ProjectWorkload> {
    let services = project::services(state, cluster, name);
    let mut rows = Vec::from_iter(services.map(|service| service_row(state, service, traffic)));
    rows.extend(
        record
            .into_iter()
            .flat_map(|record| job_rows(state, cluster, record)),
    );
    for name in record
        .iter()
        .flat_map(|record| record.names(ResourceKind::Schedule))
    {
        let schedule = state.schedules.get(&ScheduleId {
            cluster: cluster.clone(),
            name: name.to_owned(),
        });
        rows.extend(
            schedule.map(|schedule| row("schedule", name, &schedule_status(state, schedule))),
        );
    }
    rows
}

/// Returns the rows of `ctl ps --all`, in the order of `projects`.
pub(super) fn summaries(
    state: &ClusterState,
    cluster: &ClusterName,
    projects: &[Project],
    traffic: &TrafficByService,
) -> Vec<ProjectSummary> {
    let mut by_project = BTreeMap::<_, Vec<_>>::new();
    let active = state.active_services();
    for service in active.filter(|service| service.id.cluster == *cluster) {
        if let Some(name) = project::owner(service) {
            let rows = by_project.entry(name).or_default();
            rows.push(service_row(state, service, traffic));
        }
    }

    let summary = |project: &Project| {
        let rows = by_project.remove(project.name.as_str()).unwrap_or_default();
        let release = state.current_release(cluster, &project.name);
        let is_active = release.is_some_and(|release| release.status.is_active());
        let has_failed = !is_active && state.unfinished_release(cluster, &project.name).is_some();
        let health = if rows.iter().any(|row| row.outage.is_some()) {
            "down"
        } else if has_failed || rows.iter().any(|row| row.problem.is_some()) {
            "degraded"
        } else if is_active || rows.iter().any(|row| row.status().starts_with("deploying")) {
            "deploying"
        } else if rows.iter().all(|row| row.status() == "stopped") {
            "stopped"
        } else {
            "healthy"
        };

        let urls = main_url_first(&rows);
        let configuration = state.configuration(&ProjectId::new(cluster, &project.name));
        ProjectSummary {
            name: Some(project.name.clone()),
            health: Some(health.to_owned()),
            services: rows.into_iter().filter_map(|row| row.name).collect(),
            urls,
            release: release.map(|release| release.id.number),
            source: configuration.and_then(|configuration| {
                super::release::describe_source(configuration.source.as_ref()?)
            }),
        }
    };
    projects.iter().map(summary).collect()
}

/// Prefers HTTPS, then a service's first host name to its aliases, and then the shortest URL.
fn main_url_first(rows: &[ProjectWorkload]) -> Vec<String> {
    let scheme_rank = |url: &str| (!url.starts_with("https"), !url.starts_with("http"));
    let mut ranked = Vec::new();
    for row in rows {
        let mut urls = row.urls.clone();
        urls.sort_by_key(|url| scheme_rank(url));
        ranked.extend(urls.into_iter().enumerate());
    }

    ranked.sort_by_key(|(position, url)| (scheme_rank(url), *position, url.len()));
    ranked.into_iter().map(|(_, url)| url).collect()
}

fn row(kind: &str, name: &str, status: &str) -> ProjectWorkload {
    ProjectWorkload {
        name: Some(name.to_owned()),
        kind: Some(kind.to_owned()),
        status: Some(status.to_owned()),
        ..Default::default()
    }
}

/// Shows each job's newest task. Stopped tasks expire, and then the record of the last success remains.
fn job_rows(state: &ClusterState, cluster: &ClusterName, record: &Project) -> Vec<ProjectWorkload> {
    let runs = Vec::from_iter(state.tasks.values().filter(|task| {
        task.cluster == *cluster && task.started_by.as_deref() == Some(project::JOB_STARTED_BY)
    }));
    let families = BTreeSet::from_iter(
        record
            .names(ResourceKind::TaskDefinition)
            .chain(record.completed_jobs.keys().map(String::as_str)),
    );
    let job_row = |family: &str| {
        let newest = runs
            .iter()
            .filter(|task| task.task_definition.family.as_str() == family)
            .max_by_key(|task| task.created_at);
        let completed = record.completed_jobs.get(family);
        let revision = newest
            .map(|task| task.task_definition.to_string())
            .or_else(|| completed.cloned())?;
        let status = match newest {
            _ if completed == Some(&revision) => "completed",
            Some(task) if !task.stopped() => "running",
            _ => "not completed",
        };
        Some(ProjectWorkload {
            task_definition: Some(revision),
            ..row("job", family, status)
        })
    };
    families.into_iter().filter_map(job_row).collect()
}

fn service_row(
    state: &ClusterState,
    service: &Service,
    traffic: &TrafficByService,
) -> ProjectWorkload {
    let traffic = traffic.get(&service.id).copied().unwrap_or_default();
    let tasks = || state.live_tasks_of(&service.id);
    let (running, _) = running_tasks(state, service);
    let healthy = tasks()
        .filter(|task| passes_checks(state, service, task))
        .count()
        .min(running);
    let desired = service.spec.desired_count as usize;
    let failed_recently = service
        .primary()
        .failed_at
        .is_some_and(|at| crate::clock::now().since(at) < RECENT);
    let lacks_primary =
        names::has_primary_check(state, service) && names::primary_task(state, service).is_none();
    let has_warning = tasks().any(|task| task.check_warning().is_some());
    // The requests of the last minute may have failed on the version that a rollback has just replaced, so they are no outage.
    let [health, with_requests] = [Traffic::default(), traffic]
        .map(|traffic| health::service(state, service, traffic, crate::clock::now()));
    let problem = with_requests
        .filter(|row| row.health <= Health::Degraded)
        .and_then(|row| row.reason);

    let status = match service.primary().rollout_state {
        _ if service.status == ServiceStatus::Draining => "stopping",
        _ if desired == 0 || service.dormancy.failed > 0 => {
            service.dormancy.reason().unwrap_or("stopped")
        }
        RolloutState::Failed => "deployment failed",
        RolloutState::InProgress if service.primary().failed_tasks > 0 => {
            "deploying, with failures"
        }
        RolloutState::InProgress => "deploying",
        RolloutState::Completed if healthy < desired => "not ready",
        RolloutState::Completed if lacks_primary => "no primary",
        RolloutState::Completed if has_warning => "running, with warnings",
        RolloutState::Completed if service.primary().rolls_back => "running, rolled back",
        RolloutState::Completed if failed_recently => "running, with recent failures",
        RolloutState::Completed => "running",
    };
    let hosts = tasks()
        .filter_map(|task| state.container_instances.get(&task.container_instance))
        .map(|host| host.host_name.clone());
    let mut urls = urls(state, service);
    urls.extend(
        tasks()
            .flat_map(|task| host_port_urls(state, task))
            .take(MAX_HOST_PORT_URLS),
    );
    ProjectWorkload {
        running_count: Some(count(running)),
        desired_count: Some(count(desired)),
        task_definition: Some(service.spec.task_definition.to_string()),
        hosts: Vec::from_iter(BTreeSet::from_iter(hosts)),
        container_instances: Vec::from_iter(BTreeSet::from_iter(
            tasks().map(|task| task.container_instance.to_string()),
        )),
        urls,
        problem,
        outage: health
            .filter(|row| row.health == Health::Down)
            .and_then(|row| row.reason),
        ..row("service", service.id.service.as_str(), status)
    }
}

fn host_port_urls(state: &ClusterState, task: &Task) -> impl Iterator<Item = String> {
    let ports = state
        .task_definitions
        .get(&task.task_definition)
        .into_iter()
        .flat_map(|definition| definition.content.host_ports());
    ports.filter_map(|port| {
        let binding = task.port_bindings().find(|binding| {
            (binding.protocol, binding.container_port) == (port.protocol(), port.container_port)
                && [0, binding.host_port].contains(&port.host_port)
        })?;
        let host = &state
            .container_instances
            .get(&task.container_instance)?
            .address;
        let address = port
            .address
            .map_or_else(|| host.clone(), |address| address.to_string());
        Some(format!(
            "{}://{address}:{}",
            binding.protocol.name(),
            binding.host_port
        ))
    })
}

fn schedule_status(state: &ClusterState, schedule: &Schedule) -> String {
    match run_reports(state, schedule).first().map(|run| run.status) {
        _ if schedule.paused => "paused",
        Some(RunStatus::Waiting) => "waiting to run",
        Some(RunStatus::Running) => "running",
        Some(RunStatus::Skipped) => "last run skipped",
        Some(RunStatus::Finished) => "last run finished",
        Some(RunStatus::Failed) => "last run failed",
        None => &schedule.expression,
    }
    .to_owned()
}
