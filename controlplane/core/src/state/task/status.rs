//! An agent's report of a task's status.

use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use super::ports::PortReport;
use super::{
    Container, DesiredStatus, HealthStatus, LastStatus, StopCode, Task, TaskTimes, UncleanStop,
};
use crate::Timestamp;
use crate::id::{ContainerInstanceId, TaskId};

/// One task as its agent observed it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskStateChange {
    pub task: TaskId,
    /// The reporting instance. The report is rejected if the task is on a different instance.
    pub container_instance: ContainerInstanceId,
    pub last_status: LastStatus,
    pub containers: Vec<Container>,
    pub health: HealthStatus,
    pub times: TaskTimes,
    /// Why it stopped, unless it was asked to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop_code: Option<StopCode>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped_reason: Option<String>,
    /// Its own address, in network mode `awsvpc`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<Ipv4Addr>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ports: Option<Box<PortReport>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unclean_stop: Option<Box<UncleanStop>>,
}

impl Task {
    /// Returns whether `change` contains new information. A status never moves backwards.
    #[must_use]
    pub fn changed_by(&self, change: &TaskStateChange) -> bool {
        !self.stopped()
            && (change.last_status > self.last_status
                || change.health != self.health
                || change.containers != self.containers
                || (change.address.is_some() && change.address != self.address)
                || change.ports != self.ports
                || change.times != self.times)
    }

    /// Returns the stop reason, including each container's exit code and reason.
    #[must_use]
    pub fn detailed_stop_reason(&self) -> String {
        let reason = self.stopped_reason.as_deref().unwrap_or("Task stopped");
        let left = |container: &Container| {
            let code = container.exit_code.map(|code| format!("exit code {code}"));
            let own = container
                .reason
                .clone()
                .filter(|own| !reason.contains(own.as_str()));
            let parts: Vec<String> = code.into_iter().chain(own).collect();
            (!parts.is_empty()).then(|| format!("{}: {}", container.name, parts.join(", ")))
        };
        let containers: Vec<String> = self.containers.iter().filter_map(left).collect();
        if containers.is_empty() {
            return reason.to_owned();
        }
        format!("{reason} ({})", containers.join("; "))
    }

    /// Rewords its stop reason, or [`Self::detailed_stop_reason`], for `ctl` and the console.
    #[must_use]
    pub fn reworded(&self, reason: &str) -> String {
        let deployment = self.service.as_ref().map(|of| of.deployment.to_string());
        crate::wording::stop_reason(reason, deployment.as_deref())
    }

    pub(crate) fn observe(&mut self, change: TaskStateChange, at: Timestamp) {
        self.last_status = self.last_status.max(change.last_status);
        self.health = change.health;
        self.containers = change.containers;
        self.times = change.times;
        self.ports = change.ports;
        self.address = change.address.or(self.address);
        if self.last_status >= LastStatus::Running {
            self.running_since.get_or_insert(at);
        }
        self.version += 1;
        if self.last_status == LastStatus::Stopped {
            self.desired_status = DesiredStatus::Stopped;
            self.draining_until = None;
            self.unclean_stop = change.unclean_stop;
            self.stopping_at.get_or_insert(at);
            self.times.stopped.get_or_insert(at);
            // A requested stop remains the cause, regardless of how the containers exited.
            self.stop_code = self.stop_code.or(change.stop_code);
            self.stopped_reason = self.stopped_reason.take().or(change.stopped_reason);
        }
    }
}
