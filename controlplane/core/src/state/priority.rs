//! The three priorities, which decide who yields when a task has no room.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::ClusterState;
use super::document::project::{self, Project};
use super::service::{CapacityProvider, LaunchType, Service};
use super::task::Task;
use super::task_definition::NewTaskDefinition;
use crate::id::ClusterName;
use crate::{Rejection, Timestamp};

/// The container label that sets a priority. Unlike an extension, every AWS client can send it, and unlike a tag, it cannot change after
/// the permission check.
pub const LABEL: &str = "roadstead.priority";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Priority {
    Low,
    #[default]
    Normal,
    Critical,
}

/// The reason for a low priority that no label sets. It is stored at creation, so work from earlier versions stays normal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LowPriority {
    Spot,
    /// Overrides the label, which the preview shares with production.
    Preview,
}

impl Priority {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        [Self::Low, Self::Normal, Self::Critical]
            .into_iter()
            .find(|priority| priority.name().eq_ignore_ascii_case(text.trim()))
    }
}

impl NewTaskDefinition {
    /// Returns the highest priority in its containers' labels.
    #[must_use]
    pub fn declared_priority(&self) -> Option<Priority> {
        self.priority_labels().filter_map(Priority::parse).max()
    }

    #[must_use]
    pub fn priority(&self, low: Option<LowPriority>) -> Priority {
        match low {
            Some(LowPriority::Preview) => Priority::Low,
            Some(LowPriority::Spot) => self.declared_priority().unwrap_or(Priority::Low),
            None => self.declared_priority().unwrap_or_default(),
        }
    }

    pub(super) fn check_priority(&self) -> Result<(), Rejection> {
        match self
            .priority_labels()
            .find(|text| Priority::parse(text).is_none())
        {
            Some(text) => Err(Rejection::client(format!(
                "The label {LABEL} must be low, normal or critical, not '{text:.40}'."
            ))),
            None => Ok(()),
        }
    }

    fn priority_labels(&self) -> impl Iterator<Item = &str> {
        self.containers
            .iter()
            .filter_map(|container| Some(container.docker_labels.get(LABEL)?.as_str()))
    }
}

/// Returns whether a capacity provider strategy puts every task on `FARGATE_SPOT`.
#[must_use]
pub fn is_spot(strategy: &[CapacityProvider]) -> bool {
    let is_spot = |provider: &CapacityProvider| provider.name == "FARGATE_SPOT";
    let is_unused =
        |provider: &CapacityProvider| provider.weight.max(provider.base).unwrap_or(0) == 0;
    strategy.iter().any(is_spot)
        && strategy
            .iter()
            .all(|provider| is_spot(provider) || is_unused(provider))
}

impl ClusterState {
    /// Returns a request's capacity provider strategy, or the cluster's default if that applies.
    #[must_use]
    pub fn effective_strategy<'a>(
        &'a self,
        cluster: &ClusterName,
        launch_type: Option<LaunchType>,
        strategy: &'a [CapacityProvider],
    ) -> &'a [CapacityProvider] {
        if !strategy.is_empty() || launch_type.is_some() {
            return strategy;
        }
        self.clusters
            .get(cluster)
            .map_or(&[], |cluster| cluster.default_strategy.as_slice())
    }

    /// Returns why new work of this strategy and project has low priority.
    #[must_use]
    pub fn low_priority_for(
        &self,
        cluster: &ClusterName,
        strategy: &[CapacityProvider],
        project: Option<&str>,
    ) -> Option<LowPriority> {
        // An unreadable record leaves the priority normal, which stops nothing.
        let project = project.and_then(|name| {
            super::document::find::<Project>(self, &project::key(cluster, name)).ok()?
        });

        if project.is_some_and(|project| project.preview_of.is_some()) {
            Some(LowPriority::Preview)
        } else {
            is_spot(strategy).then_some(LowPriority::Spot)
        }
    }

    /// A service's newest revision decides for all of its tasks.
    #[must_use]
    pub fn service_priority(&self, service: &Service) -> Priority {
        let definition = self.task_definitions.get(&service.spec.task_definition);
        definition.map_or(Priority::Normal, |definition| {
            definition
                .content
                .priority(service.spec.settings.low_priority)
        })
    }

    #[must_use]
    pub fn task_priority(&self, task: &Task) -> Priority {
        if let Some(service) = self.service_of(task) {
            return self.service_priority(service);
        }
        let definition = self.task_definitions.get(&task.task_definition);
        definition.map_or(Priority::Normal, |definition| {
            definition.content.priority(task.settings.low_priority)
        })
    }

    /// Returns whether a task of a higher priority may displace this one.
    #[must_use]
    pub fn may_yield(&self, task: &Task, now: Timestamp) -> bool {
        let (low, is_exempt) = match self.service_of(task).map(|service| &service.spec.settings) {
            Some(settings) => (settings.low_priority, settings.is_daemon()),
            // Nothing would start it again.
            None => (
                task.settings.low_priority,
                self.task_priority(task) != Priority::Low,
            ),
        };
        let definition = self.task_definitions.get(&task.task_definition);
        let writes_data =
            definition.is_none_or(|definition| !definition.content.written_data().is_empty());

        !is_exempt
            && task.protection(now).is_none()
            && (!writes_data || low == Some(LowPriority::Preview))
    }
}
