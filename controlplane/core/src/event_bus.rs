//! Finds the changes between two states that ECS reports to EventBridge. `pattern` selects events, and `input` shapes them for a target.

mod input;
mod pattern;

pub use self::pattern::Pattern;
use crate::state::container_instance::ContainerInstance;
use crate::state::diff;
use crate::state::service::{Deployment, RolloutState, Service};
use crate::state::task::Task;
use crate::{ClusterState, Timestamp};

pub const SOURCE: &str = "aws.ecs";
const DETAIL_TYPES: [&str; 4] = [
    "ECS Task State Change",
    "ECS Container Instance State Change",
    "ECS Deployment State Change",
    "ECS Service Action",
];

#[derive(Debug)]
pub enum Change<'a> {
    Task(&'a Task),
    Instance(&'a ContainerInstance),
    Deployment(&'a Service, &'a Deployment),
    /// The service has become steady, or cannot place a task.
    Service(&'a Service),
}

impl Change<'_> {
    #[must_use]
    pub fn detail_type(&self) -> &'static str {
        DETAIL_TYPES[match self {
            Self::Task(_) => 0,
            Self::Instance(_) => 1,
            Self::Deployment(..) => 2,
            Self::Service(_) => 3,
        }]
    }

    /// Returns a text that is the same on every server, and differs for each change.
    #[must_use]
    pub fn identity(&self) -> String {
        match self {
            Self::Task(task) => format!(
                "{} {:?}",
                task.id,
                (task.last_status, task.desired_status, task.health)
            ),
            Self::Instance(host) => format!(
                "{} {:?}",
                host.id,
                (
                    host.status,
                    host.connection_changed_at,
                    host.desired_version
                )
            ),
            Self::Deployment(_, deployment) => {
                format!("{} {:?}", deployment.id, deployment.rollout_state)
            }
            Self::Service(service) => format!(
                "{} {:?}",
                service.id,
                (
                    service.steady,
                    service.events.iter().map(|event| event.at).max()
                )
            ),
        }
    }
}

#[must_use]
pub fn changes<'a>(
    before: &'a ClusterState,
    after: &'a ClusterState,
    now: Timestamp,
) -> Vec<Change<'a>> {
    let mut changes = Vec::new();
    for (old, new) in diff::updates(&before.tasks, &after.tasks) {
        let status = |task: &Task| (task.last_status, task.desired_status, task.health);
        changes.extend((old.map(status) != Some(status(new))).then_some(Change::Task(new)));
    }
    for (old, new) in diff::updates(&before.container_instances, &after.container_instances) {
        let status = |host: &ContainerInstance| (host.status, host.agent_connected);
        changes.extend((old.map(status) != Some(status(new))).then_some(Change::Instance(new)));
    }
    for (old, new) in diff::updates(&before.services, &after.services) {
        let was = |id| {
            old.and_then(|old| old.all_deployments(now).find(|(known, _)| known.id == id))
                .map(|(known, _)| known.rollout_state)
        };
        let moved = new
            .all_deployments(now)
            .map(|(deployment, _)| deployment)
            .filter(|deployment| was(deployment.id) != Some(deployment.rollout_state));
        // A deployment that a later one replaces has not completed.
        let moved = Vec::from_iter(moved.filter(|deployment| {
            deployment.id == new.primary().id || deployment.rollout_state == RolloutState::Failed
        }));
        changes.extend(
            moved
                .into_iter()
                .rev()
                .map(|deployment| Change::Deployment(new, deployment)),
        );
        let is_news = new.steady && old.is_none_or(|old| !old.steady)
            || new.problem.is_some() && old.is_none_or(|old| old.problem.is_none());
        changes.extend(is_news.then_some(Change::Service(new)));
    }
    changes
}
