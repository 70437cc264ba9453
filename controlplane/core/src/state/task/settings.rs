//! Task settings that come from the request rather than the task definition.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{NewTask, Placement, Size, Task};
use crate::id::{ClusterName, ContainerInstanceId, TaskId};
use crate::state::ClusterState;
use crate::state::priority::LowPriority;
use crate::state::release::ReleaseChange;
use crate::state::service::LaunchType;
use crate::{Command, Rejection, Timestamp};

/// How long a client token stays valid, as in ECS. It expires earlier if its tasks are removed from the state.
const TOKEN_LIFETIME: Duration = Duration::from_secs(24 * 60 * 60);

/// An idempotency token for starting tasks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientToken {
    pub token: String,
    /// A fingerprint of the request. Reusing the token with a different request is an error.
    pub request: String,
}

/// Settings stored with a task and returned by describe calls.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct TaskSettings {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub launch_type: Option<LaunchType>,
    pub tags: Vec<(String, String)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_token: Option<ClientToken>,
    pub size: Size,
    /// The size of the volume that is `configuredAtLaunch`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub volume_gib: Option<u32>,
    /// Overrides the task definition's role.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub task_role_arn: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub execution_role_arn: Option<String>,
    /// `enableExecuteCommand` of a standalone task.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub execute_command: bool,
    /// `assignPublicIp`, for describe calls.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub public_ip: bool,
    /// Whether it starts only on an instance that has no other task of its service or group.
    pub distinct_instance: bool,
    /// The task whose place it takes, when rebalancing has started it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replaces: Option<TaskId>,
    /// Its number in a service whose replicas have their own volumes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replica: Option<u32>,
    /// Empty stands for the default group.
    pub security_groups: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub subnets: Vec<String>,
    /// Instances of the other CPU architecture that satisfied the request too. `apply` never reads this hint, so an older
    /// server may drop it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub fallback_instances: Vec<ContainerInstanceId>,
    /// When the task got its host, if it had to wait for one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placed_at: Option<Timestamp>,
    /// Set while a standalone task waits for a host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub placement: Option<Box<Placement>>,
    /// Only for a standalone task.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub low_priority: Option<LowPriority>,
    /// The request that started a standalone task, for logs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
}

impl TaskSettings {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl Command {
    /// Records a request's ID in the releases, deployments and tasks that the command starts.
    pub fn set_request_id(&mut self, id: &str) {
        if let Self::CreateService { request_id, .. } = self {
            *request_id = Some(id.to_owned());
        } else if let Self::UpdateService { update, .. } = self {
            update.request_id = Some(id.to_owned());
        } else if let Self::ChangeReleases {
            change: ReleaseChange::StartRelease { release, .. },
            ..
        } = self
        {
            release.request_id = Some(id.to_owned());
        } else if let Self::Authored { command, .. } = self {
            command.set_request_id(id);
        } else if let Self::Atomic(commands) = self {
            for command in commands {
                command.set_request_id(id);
            }
        }
        for task in self.new_tasks_mut() {
            task.settings.request_id = Some(id.to_owned());
        }
    }

    fn new_tasks_mut(&mut self) -> &mut [NewTask] {
        if let Self::StartTasks { tasks, .. } = self {
            tasks
        } else if let Self::RunSchedule { run, .. } = self {
            run.tasks.as_deref_mut().unwrap_or_default()
        } else {
            &mut []
        }
    }
}

impl ClusterState {
    /// Returns the tasks that a request with this token has started already, and whether it was the same request.
    #[must_use]
    pub fn started_by_token(
        &self,
        cluster: &ClusterName,
        wanted: &ClientToken,
        now: Timestamp,
    ) -> (Vec<TaskId>, bool) {
        let mut same = true;
        let mut tasks = Vec::new();
        for task in self.tasks_with_token(cluster, &wanted.token) {
            let token = task.settings.client_token.as_ref();
            let valid = now < task.created_at.after(TOKEN_LIFETIME);
            if let Some(token) = token.filter(|_| valid) {
                same &= token.request == wanted.request;
                tasks.push(task.id.clone());
            }
        }
        (tasks, same)
    }

    /// Rejects a request that another server has already executed.
    pub(crate) fn check_token(&self, tasks: &[NewTask], at: Timestamp) -> Result<(), Rejection> {
        // A task that has waited for a host passed this check when it was created.
        let first = tasks
            .first()
            .filter(|task| !self.tasks.contains_key(&task.id));
        let Some((task, token)) =
            first.and_then(|task| Some((task, task.settings.client_token.as_ref()?)))
        else {
            return Ok(());
        };
        if self.started_by_token(&task.cluster, token, at).0.is_empty() {
            return Ok(());
        }
        Err(Rejection::stale("the request was carried out already"))
    }
}

impl Task {
    /// The task attribute in which the API returns [`Self::replica_name`].
    pub const REPLICA_NAME_ATTRIBUTE: &str = "roadstead.replica-name";
    /// The task attribute that marks the [primary](crate::network::names::primary_task) of a service.
    pub const PRIMARY_ATTRIBUTE: &str = "roadstead.primary";
    /// The task attribute with the health of a running task that its service does not count as serving. ECS's `healthStatus` covers only
    /// container checks.
    pub const HEALTH_ATTRIBUTE: &str = "roadstead.health";

    /// Returns when its primary check began to pass.
    #[must_use]
    pub fn primary_since(&self) -> Option<crate::Timestamp> {
        self.containers
            .iter()
            .find_map(|container| container.primary_since)
    }

    /// Returns the output of its warning check, while that fails.
    #[must_use]
    pub fn check_warning(&self) -> Option<&str> {
        self.containers
            .iter()
            .find_map(|container| container.reason.as_deref()?.strip_prefix("CheckWarning: "))
    }

    /// Returns the name that a numbered replica shares with its replacements, such as `db-0`.
    #[must_use]
    pub fn replica_name(&self) -> Option<String> {
        let replica = self.settings.replica?;
        Some(format!("{}-{replica}", self.service.as_ref()?.name))
    }

    /// Returns the launch type shown to the user.
    #[must_use]
    pub fn launch_type(&self) -> LaunchType {
        self.settings.launch_type.unwrap_or(LaunchType::Ec2)
    }
}
