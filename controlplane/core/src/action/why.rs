//! Logic for `ctl why`: resolves a name, summarizes the resource's state, and selects the actions that explain it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Action, Kind, status, task};
use crate::display::{self, plain_problem};
use crate::fitness::{healthy_by_time, probation};
use crate::health::{running_tasks, unready_cause};
use crate::id::subject::Subject;
use crate::id::{ClusterName, DeploymentId, ServiceId, ServiceName};
use crate::state::priority::Priority;
use crate::state::service::Service;
use crate::{ClusterState, Timestamp, arn, wording};

/// Minimum length of an ID prefix.
const MIN_ID_PREFIX: usize = 4;

fn service_summary(state: &ClusterState, id: &ServiceId) -> Option<String> {
    let service = state.services.get(id)?;
    let (running, unreachable) = running_tasks(state, service);
    let cause = state
        .live_tasks_of(id)
        .find_map(|task| unready_cause(state, task));
    let mut text = cause
        .map(|cause| format!("A task is not ready{} ", task::because(Some(&cause))))
        .unwrap_or_default();
    text += &format!(
        "Service {} is {} with {}: {running} running, {} desired.",
        id.service,
        status(&service.status),
        service.spec.task_definition,
        service.spec.desired_count
    );
    let priority = state.service_priority(service);
    if priority != Priority::Normal {
        text.push_str(&format!(" It has {} priority.", priority.name()));
    }
    if unreachable > 0 {
        text.push_str(&format!(
            " Tasks on hosts whose agent is not connected: {unreachable}."
        ));
    }
    match service
        .deployment_in_progress()
        .map(|deployment| &deployment.progress)
    {
        Some(progress) if progress.paused => text.push_str(" Its deployment is paused."),
        Some(progress) if progress.activity().is_some() => {
            text.push_str(&format!(" Its deployment {}.", progress.describe()));
        }
        Some(_) if is_unchecked(state, service) => text.push_str(&format!(
            " Its tasks have no health check, so each counts as healthy after {} s.",
            probation(state, service).as_secs()
        )),
        Some(_) | None => {}
    }
    if let Some(problem) = &service.problem {
        text.push_str(&format!(" It {}", plain_problem(state, problem)));
    }
    if let Some(failure) = service
        .primary()
        .newest_failure
        .as_deref()
        .filter(|_| !service.steady)
    {
        text.push_str(&format!(
            " Its last failure{}",
            task::because(Some(&wording::event(failure)))
        ));
    }
    Some(text)
}

fn is_unchecked(state: &ClusterState, service: &Service) -> bool {
    let primary = service.primary().id;
    state.live_tasks_of(&service.id).any(|task| {
        task.deployment() == Some(primary) && healthy_by_time(state, service, task).is_some()
    })
}

/// A user-supplied resource reference: a name, an ID or ID prefix, `task/ID`, or an ARN.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Name {
    resource: Option<String>,
    text: String,
}

impl Name {
    #[must_use]
    pub fn new(typed: &str) -> Self {
        let parts = arn::resource(typed).unwrap_or_else(|| typed.split('/').collect());
        let (resource, text) = match parts[..] {
            [resource, .., text] => (Some(resource.trim_start_matches("container-")), text),
            [] | [_] => (None, typed),
        };
        Self {
            resource: resource.map(str::to_owned),
            text: text.to_owned(),
        }
    }

    /// Returns all matching resources in a cluster.
    #[must_use]
    pub fn in_state(&self, state: &ClusterState, cluster: &ClusterName) -> BTreeSet<Subject> {
        let id = ServiceId::new(cluster, ServiceName::new(&self.text));
        let services = state
            .services
            .contains_key(&id)
            .then_some(Subject::Service(id.service))
            .into_iter();
        let tasks = state.tasks.values().filter(|task| task.cluster == *cluster);
        let tasks = tasks.map(|task| Subject::Task(task.id.clone()));
        let mut found: BTreeSet<_> = services
            .chain(tasks)
            .filter(|subject| self.means(subject))
            .collect();
        for instance in state
            .container_instances
            .values()
            .filter(|instance| instance.cluster == *cluster)
        {
            let subject = Subject::Instance(instance.id.clone());
            if self.means(&subject) || (self.allows(&subject) && instance.host_name == self.text) {
                found.insert(subject);
            }
        }
        found
    }

    /// Returns all matching resources that an action refers to.
    pub fn in_action(&self, action: &Action) -> impl Iterator<Item = Subject> {
        let subjects = [
            action.service.clone().map(Subject::Service),
            action.task.clone().map(Subject::Task),
            action.instance.clone().map(Subject::Instance),
        ];
        subjects
            .into_iter()
            .flatten()
            .filter(|subject| self.means(subject))
    }

    fn allows(&self, subject: &Subject) -> bool {
        self.resource
            .as_ref()
            .is_none_or(|resource| resource == subject.resource())
    }

    fn means(&self, subject: &Subject) -> bool {
        self.allows(subject)
            && match subject {
                Subject::Service(name) => name.as_str() == self.text,
                Subject::Task(_) | Subject::Instance(_) => {
                    self.text.len() >= MIN_ID_PREFIX && subject.id().starts_with(&self.text)
                }
            }
    }
}

/// A filter for actions. Selects the newest `most` matches, or the oldest if `after` is set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Query {
    pub cluster: ClusterName,
    pub most: usize,
    pub name: Option<Name>,
    pub kind: Option<Kind>,
    pub deployment: Option<DeploymentId>,
    pub since: Timestamp,
    /// `after` and `before` are exclusive bounds on the position.
    pub after: Option<u64>,
    pub before: Option<u64>,
}

impl Query {
    #[must_use]
    pub fn new(cluster: ClusterName, most: usize) -> Self {
        Self {
            cluster,
            most,
            name: None,
            kind: None,
            deployment: None,
            since: Timestamp::default(),
            after: None,
            before: None,
        }
    }

    #[must_use]
    pub fn about(self, subject: &Subject) -> Self {
        Self {
            name: Some(Name::new(&subject.to_string())),
            ..self
        }
    }

    /// Returns a substring of every matching action, so that readers can skip the others without parsing them.
    #[must_use]
    pub fn text(&self) -> &str {
        self.name.as_ref().map_or("", |name| &name.text)
    }

    #[must_use]
    pub fn matches(&self, action: &Action) -> bool {
        action
            .cluster
            .as_ref()
            .is_none_or(|cluster| *cluster == self.cluster)
            && self.kind.is_none_or(|kind| kind == action.kind)
            && self
                .deployment
                .is_none_or(|id| Some(id) == action.deployment)
            && self.since <= action.at
            && self.after.is_none_or(|after| after < action.position)
            && self.before.is_none_or(|before| action.position < before)
            && self
                .name
                .as_ref()
                .is_none_or(|name| name.in_action(action).next().is_some())
    }
}

/// Returns queries for the causes of a subject's `own` actions. In each result, only the newest command's actions are
/// relevant.
#[must_use]
pub fn causes(
    state: &ClusterState,
    subject: &Subject,
    cluster: &ClusterName,
    own: &[Action],
) -> Vec<Query> {
    /// Upper bound on the actions of one kind that a command produces for one subject.
    const MAX_ACTIONS_PER_COMMAND: usize = 8;
    let (Some(first), Some(last)) = (own.first(), own.last()) else {
        return Vec::new();
    };
    let newest = |kind, subject: &Subject| Query {
        kind: Some(kind),
        ..Query::new(cluster.clone(), MAX_ACTIONS_PER_COMMAND).about(subject)
    };
    match subject {
        Subject::Service(_) => vec![
            newest(Kind::Deployment, subject),
            newest(Kind::Scaling, subject),
        ],
        Subject::Instance(_) => vec![newest(Kind::Instance, subject)],
        Subject::Task(_) => {
            let mut queries = Vec::new();
            let stop = own.iter().find(|action| action.kind == Kind::Stop);
            let in_its_life = |query| Query {
                since: first.at,
                before: stop.map(|_| last.position),
                ..query
            };
            if let Some(service) = first.service.clone().map(Subject::Service) {
                for kind in [Kind::Deployment, Kind::Scaling] {
                    queries.push(Query {
                        deployment: first.deployment,
                        before: Some(first.position),
                        ..newest(kind, &service)
                    });
                    queries.extend(stop.map(|_| in_its_life(newest(kind, &service))));
                }
            }
            if let Some(id) = &first.instance {
                // A borrowed host's actions are recorded in its own cluster.
                let host = state.container_instances.get(id);
                queries.push(Query {
                    cluster: host.map_or(cluster, |host| &host.cluster).clone(),
                    ..in_its_life(newest(Kind::Instance, &Subject::Instance(id.clone())))
                });
            }
            queries
        }
    }
}

impl Subject {
    /// Summarizes the resource's current state.
    #[must_use]
    pub fn summary(&self, state: &ClusterState, cluster: &ClusterName) -> String {
        let known = match self {
            Self::Task(id) => state.tasks.get(id).map(|task| {
                let on = display::instance_name_by_id(state, &task.container_instance);
                let why = match unready_cause(state, task) {
                    Some(cause) => format!(", but not ready{}", task::because(Some(&cause))),
                    None => task::because_stopped(task),
                };
                if task.container_instance.is_unplaced() {
                    let status = if task.stopped() {
                        "STOPPED"
                    } else {
                        "PROVISIONING"
                    };
                    return format!(
                        "Task {id} of {} is {status} without a host{why}",
                        task.task_definition
                    );
                }
                format!(
                    "Task {id} of {} is {} on {on}{why}",
                    task.task_definition,
                    status(&task.last_status)
                )
            }),
            Self::Service(name) => service_summary(state, &ServiceId::new(cluster, name.clone())),
            Self::Instance(id) => state.container_instances.get(id).map(|instance| {
                let agent = if instance.agent_connected {
                    "connected"
                } else {
                    "not connected"
                };
                let name = display::instance_name(instance);
                let tasks = state.live_tasks_on(id).count();
                format!(
                    "Instance {name} is {}, and its agent is {agent}. Tasks on it: {tasks}.",
                    status(&instance.status)
                )
            }),
        };
        known.unwrap_or_else(|| {
            format!(
                "The {} {} is gone; only the action log knows it.",
                self.resource(),
                self.id()
            )
        })
    }
}
