//! Reduces the problem list to its causes. A host's agent and server are one alert, which also stands for the problems that follow.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::causes::Problem;
use super::wording;
use crate::health::{self, Kind, RECENT, Row, Server};
use crate::id::{ContainerInstanceId, ServiceId, ServiceName, VolumeId};
use crate::state::document::host_patch::HostPatch;
use crate::state::document::notification::{Alert, HostImpact, Incident, Phase};
use crate::state::task::{LastStatus, StopCode, Task};
use crate::{ClusterState, Timestamp};

/// A task that failed with its host degrades its service for this long.
const AFTERMATH: Duration = RECENT.saturating_add(Duration::from_mins(1));
/// The parts of the control plane that suffer from the loss of any host.
const SPREAD_PARTS: [&str; 2] = ["task network", "registry"];
/// Keeps an incident within the size of a document.
const MAX_SERVICE_BYTES: usize = 32 << 10;

/// A host that has a problem, or had one a moment ago.
struct Cause<'a> {
    impact: &'a HostImpact,
    severity: Phase,
    began: Timestamp,
    ended: Option<Timestamp>,
}

pub(super) fn from_problems(
    state: &ClusterState,
    problems: Vec<Row>,
    servers: &[Server],
    incidents: &[Incident],
    now: Timestamp,
) -> Vec<Problem> {
    let (mut by_host, mut others) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    // Skip one-off tasks: the user who started one sees it fail.
    for row in problems.into_iter().filter(|row| row.kind != Kind::Task) {
        match host_address(state, servers, &row) {
            Some(address) => by_host.entry(address).or_default().push(row),
            None => others.push(row),
        }
    }
    let troubled = BTreeSet::from_iter(by_host.values().flat_map(|rows| instances(rows)));
    let services = services_on(state, &troubled, now);
    let hosts = Vec::from_iter(
        by_host
            .iter()
            .map(|(address, rows)| wording::host(state, address, rows, impact(rows, &services))),
    );
    let is_open = |alert: &Alert, severity| {
        incidents.iter().any(|open| {
            open.alert.key == alert.key
                && open.resolved_at.is_none()
                && open.alert.severity >= severity
        })
    };
    // An incident about a host's server does not report its agent.
    let is_reported = |alert: &Alert| {
        let open = incidents.iter().filter(|open| open.resolved_at.is_none());
        open.map(|open| &open.alert).any(|open| {
            *open.follows.as_ref().unwrap_or(&open.key) == alert.key
                && open.severity >= alert.severity
                && (has_agents(open) || alert.kind != Kind::Instance.name())
        })
    };
    let unreported = hosts
        .iter()
        .filter(|alert| !is_reported(alert))
        .map(|alert| (alert, now, None));
    let reported = incidents
        .iter()
        .map(|incident| (&incident.alert, incident.opened_at, incident.resolved_at));
    let causes = Vec::from_iter(
        unreported
            .chain(reported)
            .filter_map(|(alert, began, ended)| {
                Some(Cause {
                    impact: alert.host.as_ref()?,
                    severity: alert.severity,
                    began,
                    ended,
                })
            }),
    );

    let patch = HostPatch::newest(state);
    let mut problems = Vec::new();
    for mut row in others {
        let alert = wording::with_task(state, &row);
        if causes.iter().any(|cause| cause.explains(state, &row, now))
            || patch
                .as_ref()
                .is_some_and(|run| is_effect_of_patching(state, run, &row))
        {
            // Only the application knows the reason for its warning, so no host explains that.
            row.causes
                .retain(|(cause, _)| matches!(cause, health::Cause::Warning(_)));
            // A problem that was reported before the host's must not look resolved.
            if row.causes.is_empty() && !is_open(&alert, Phase::Degraded) {
                continue;
            }
        }
        problems.push(Problem {
            alert,
            causes: row.causes,
        });
    }

    // A planned reboot explains other problems too, but opens no incident unless it times out.
    let is_planned = |alert: &Alert| {
        let rebooting = patch.as_ref().and_then(HostPatch::rebooting);
        alert
            .host
            .as_ref()
            .zip(rebooting)
            .is_some_and(|(impact, host)| impact.instances.contains(host))
    };
    for (alert, rows) in hosts.into_iter().zip(by_host.into_values()) {
        if !is_planned(&alert) || is_open(&alert, Phase::Degraded) {
            let causes = rows.into_iter().flat_map(|row| row.causes).collect();
            problems.push(Problem { alert, causes });
        }
    }
    problems
}

/// Returns whether a service or volume only waits for the host that is being patched. If that takes too long, the run fails and is reported.
fn is_effect_of_patching(state: &ClusterState, run: &HostPatch, row: &Row) -> bool {
    let Some((host, cluster)) = run.current().zip(row.cluster.clone()) else {
        return false;
    };
    if row.kind != Kind::Volume {
        let id = ServiceId::new(&cluster, ServiceName::new(&row.id));
        return run.services.contains(&id)
            && wording::severity(row) == Phase::Degraded
            && matches!(row.causes[..], [(health::Cause::Placement, _)]);
    }

    let id = VolumeId::new(&cluster, &row.id);
    let is_there = state
        .volumes
        .get(&id)
        .is_some_and(|volume| volume.container_instance == *host);
    let has_snapshots_there = state
        .repositories_of(&id)
        .any(|repository| repository.store.host() == Some(host));

    let is_expected = |cause: &health::Cause| {
        *cause == health::Cause::Drain && is_there
            || *cause == health::Cause::Snapshots && (is_there || has_snapshots_there)
    };
    match row.topic {
        Some(topic) => topic == health::Topic::FailedFailover && is_there,
        None => !row.causes.is_empty() && row.causes.iter().all(|(cause, _)| is_expected(cause)),
    }
}

fn has_agents(alert: &Alert) -> bool {
    alert
        .host
        .as_ref()
        .is_some_and(|impact| !impact.instances.is_empty())
}

fn instances(rows: &[Row]) -> impl Iterator<Item = ContainerInstanceId> {
    rows.iter()
        .filter(|row| row.kind == Kind::Instance)
        .map(|row| ContainerInstanceId::new(&row.id))
}

fn host_address(state: &ClusterState, servers: &[Server], row: &Row) -> Option<String> {
    if row.kind == Kind::Instance {
        return Some(
            state
                .container_instances
                .get(&ContainerInstanceId::new(&row.id))?
                .address
                .clone(),
        );
    }
    let server = servers
        .iter()
        .find(|server| row.kind == Kind::Server && server.name() == row.id)?;
    let agent = match &server.host {
        Some(host) => state.agents_at(host).next(),
        // A server without an address has only local agents.
        None => state.registered_hosts().next(),
    };
    Some(
        agent
            .map(|agent| &agent.address)
            .or(server.host.as_ref())
            .unwrap_or(&row.id)
            .clone(),
    )
}

type Services = BTreeMap<ContainerInstanceId, BTreeMap<ServiceId, Phase>>;

/// Returns the services that have or just had tasks on each of these instances. One that runs nowhere else is down.
fn services_on(
    state: &ClusterState,
    instances: &BTreeSet<ContainerInstanceId>,
    now: Timestamp,
) -> Services {
    let mut services = Services::new();
    let tasks = state
        .tasks
        .values()
        .take_while(|_| !instances.is_empty())
        .filter(|task| instances.contains(&task.container_instance));
    for task in tasks.filter(|task| is_affected(state, task, now)) {
        let Some(id) = task.service_id() else {
            continue;
        };
        services
            .entry(task.container_instance.clone())
            .or_default()
            .entry(id)
            .or_insert_with_key(|id| {
                let runs_elsewhere = state.live_tasks_of(id).any(|task| {
                    task.last_status == LastStatus::Running
                        && !instances.contains(&task.container_instance)
                });
                if runs_elsewhere {
                    Phase::Degraded
                } else {
                    Phase::Down
                }
            });
    }
    services
}

/// A task that a deployment, a move or a user stopped before its host was lost says nothing about that loss.
fn is_affected(state: &ClusterState, task: &Task, now: Timestamp) -> bool {
    if !task.stopped() {
        return true;
    }
    let Some(at) = task.times.stopped.or(task.stopping_at) else {
        return false;
    };
    let is_planned = matches!(
        task.stop_code,
        Some(StopCode::UserInitiated | StopCode::ServiceSchedulerInitiated | StopCode::Displaced)
    );
    let host = state.container_instances.get(&task.container_instance);
    let is_earlier =
        host.is_some_and(|host| !host.agent_connected && at < host.connection_changed_at);
    now.since(at) < Duration::from_mins(2) && !(is_planned && is_earlier)
}

fn impact(rows: &[Row], services: &Services) -> HostImpact {
    // A host that is only degraded explains no outage.
    let worst = rows
        .iter()
        .filter(|row| row.kind == Kind::Instance)
        .map(wording::severity)
        .max()
        .unwrap_or_default();
    let own = instances(rows)
        .filter_map(|id| services.get(&id))
        .flatten()
        .map(|(id, health)| (format!("{}/{}", id.cluster, id.service), worst.min(*health)));
    let mut bytes = 0;
    let fitting = own.take_while(|(name, _)| {
        bytes += name.len() + 16;
        bytes <= MAX_SERVICE_BYTES
    });
    HostImpact {
        instances: instances(rows).collect(),
        names: rows.iter().map(|row| row.name.clone()).collect(),
        services: fitting.collect(),
    }
}

impl Cause<'_> {
    fn explains(&self, state: &ClusterState, row: &Row, now: Timestamp) -> bool {
        let is_recent = now.since(self.ended.unwrap_or(self.began)) < AFTERMATH;
        if row.kind == Kind::Service {
            return self.explains_service(state, row, is_recent) == Some(true);
        }
        if row.kind == Kind::Volume {
            return self.ended.is_none() && self.explains_volume(state, row) == Some(true);
        }
        let is_spread = row.kind == Kind::LoadBalancer
            || row.kind == Kind::ControlPlane && SPREAD_PARTS.contains(&row.id.as_str());
        let is_named = || {
            row.reason.iter().any(|reason| {
                self.impact
                    .names
                    .iter()
                    .any(|name| reason.to_lowercase().contains(&name.to_lowercase()))
            })
        };
        is_spread
            && self.severity == Phase::Down
            && self.ended.is_none()
            && (is_recent || is_named())
    }

    fn explains_volume(&self, state: &ClusterState, row: &Row) -> Option<bool> {
        let id = VolumeId::new(row.cluster.as_ref()?, &row.id);
        let host = &state.volumes.get(&id)?.container_instance;
        Some(
            row.topic.is_none()
                && self.severity == Phase::Down
                && self.impact.instances.contains(host)
                && !state.is_connected(host),
        )
    }

    fn explains_service(&self, state: &ClusterState, row: &Row, is_recent: bool) -> Option<bool> {
        let id = ServiceId::new(row.cluster.as_ref()?, ServiceName::new(&row.id));
        let (covered, service) = (
            *self
                .impact
                .services
                .get(&format!("{}/{}", id.cluster, id.service))?,
            state.services.get(&id)?,
        );
        let is_here = |instance| self.impact.instances.contains(instance);
        let failed = row
            .failed_task
            .as_ref()
            .and_then(|task| state.tasks.get(task))
            .filter(|task| {
                task.times
                    .stopped
                    .is_none_or(|at| self.began.since(at) < RECENT)
            });
        // A task that failed elsewhere or later, or a failed deployment, is the service's own problem.
        let has_own_cause = failed
            .is_some_and(|task| !is_here(&task.container_instance) || task.created_at > self.began)
            || service.primary().created_at > self.began
                && (service.primary().rolls_back || service.primary().failure.is_some());
        let lacks_host = service.problem.is_some()
            || state
                .live_tasks_of(&id)
                .any(|task| is_here(&task.container_instance));
        Some(
            !has_own_cause
                && match self.ended {
                    None => {
                        wording::severity(row) <= covered
                            && (is_recent || lacks_host || failed.is_some())
                    }
                    Some(_) => wording::severity(row) == Phase::Degraded && is_recent,
                },
        )
    }
}
