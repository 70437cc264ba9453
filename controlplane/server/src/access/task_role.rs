//! The identity of a task: the IAM role that it may assume, and the secret URLs at which its containers reach the metadata endpoint.

use ring::hmac;
use roadstead_core::id::{RoleName, TaskId};
use roadstead_core::policy::{Context, Decision, Policy, RequestPrincipal};
use roadstead_core::state::role::Role;
use roadstead_core::state::service::LaunchType;
use roadstead_core::state::task::Task;
use roadstead_core::state::task_definition::{ContainerDefinition, NetworkMode, TaskDefinition};
use roadstead_core::{ClusterState, arn};

use crate::convert::service::settings::launch_type_name;

const ADDRESS: &str = "http://169.254.170.2";

/// Used in place of a container name to identify the whole task.
pub(crate) const WHOLE_TASK: &str = "";

const TASKS: &str = "ecs-tasks.amazonaws.com";

/// Some SDKs read only the first name, and others only the second.
const REGION_VARIABLES: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];

/// Builds the environment variables that point an instance's containers to their metadata and credentials.
pub(crate) struct Variables<'a> {
    state: &'a ClusterState,
    key: hmac::Key,
}

impl<'a> Variables<'a> {
    /// Returns `None` until the control plane has the key that signs the endpoints.
    pub(crate) fn new(state: &'a ClusterState) -> Option<Self> {
        let key = key(state)?;
        Some(Self { state, key })
    }

    pub(crate) fn of(
        &self,
        task: &Task,
        definition: &TaskDefinition,
        container: &ContainerDefinition,
    ) -> Vec<(&'static str, String)> {
        let is_alone = definition.content.network_mode == NetworkMode::None
            || container.advanced.disable_networking == Some(true);
        let launch_type = launch_type_name(task.launch_type());
        let mut variables = vec![("AWS_EXECUTION_ENV", format!("AWS_ECS_{launch_type}"))];
        if is_alone {
            return variables;
        }
        let own = endpoint_id(&self.key, &task.id, &container.name);
        let address = |version| [ADDRESS, version, &own].concat();
        variables.extend([
            ("ECS_CONTAINER_METADATA_URI", address("/v3/")),
            ("ECS_CONTAINER_METADATA_URI_V4", address("/v4/")),
            ("ECS_AGENT_URI", address("/api/")),
        ]);
        let region_or = |default: &str| own_region(task, container).unwrap_or(default).to_owned();
        let is_in_aws = aws_role_of(self.state, task, definition).is_some();
        if is_in_aws || role_of(self.state, task, definition).is_some() {
            let whole = endpoint_id(&self.key, &task.id, WHOLE_TASK);
            let path = format!("/v2/credentials/{whole}");
            variables.push(("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", path));
            if is_in_aws {
                variables.extend(
                    REGION_VARIABLES.map(|name| (name, self.state.aws_region().to_owned())),
                );
            } else {
                variables.push(("AWS_ENDPOINT_URL", ADDRESS.to_owned()));
                variables.push(("AWS_REGION", self.state.identity.region.clone()));
                variables.push(("AWS_DEFAULT_REGION", region_or(&self.state.identity.region)));
            }
        } else if task.launch_type() == LaunchType::Fargate {
            // Other tasks without a role get no region, because it would override the one in their image or profile.
            variables
                .extend(REGION_VARIABLES.map(|name| (name, region_or(self.state.aws_region()))));
        }
        variables
    }
}

/// Returns the region that the user has set for a container, under either name.
fn own_region<'a>(task: &'a Task, container: &'a ContainerDefinition) -> Option<&'a str> {
    let overrides = task
        .overrides
        .iter()
        .filter(|other| other.name == container.name);
    let mut all = overrides
        .flat_map(|changes| &changes.environment)
        .chain(&container.environment);
    let (_, region) = all.find(|(name, _)| REGION_VARIABLES.contains(&name.as_str()))?;
    Some(region)
}

pub(crate) fn role_of<'a>(
    state: &'a ClusterState,
    task: &Task,
    definition: &TaskDefinition,
) -> Option<&'a Role> {
    role(state, requested_task_role(task, definition)?)
}

/// Returns the ARN of the task's role if the role is in real AWS.
pub(crate) fn aws_role_of<'a>(
    state: &ClusterState,
    task: &'a Task,
    definition: &'a TaskDefinition,
) -> Option<&'a str> {
    requested_task_role(task, definition).filter(|role| state.is_aws_role(role))
}

fn requested_task_role<'a>(task: &'a Task, definition: &'a TaskDefinition) -> Option<&'a str> {
    let own = task.settings.task_role_arn.as_deref();
    own.or(definition.content.task_role_arn.as_deref())
}

/// Expands a role's short name to an ARN. An ARN is returned unchanged.
pub(crate) fn role_arn(state: &ClusterState, wanted: &str) -> String {
    if wanted.starts_with("arn:") {
        return wanted.to_owned();
    }
    match state.role(&RoleName::new(wanted)) {
        Ok(role) => state.arns().role(&role.path, &role.name),
        Err(_) => state.arns().role("/", &RoleName::new(wanted)),
    }
}

/// Returns the local role with this name or ARN, if tasks may assume it.
pub(crate) fn role<'a>(state: &'a ClusterState, wanted: &str) -> Option<&'a Role> {
    let role = state.role(&RoleName::new(arn::short_name(wanted))).ok()?;
    let is_meant = state.arns().role(&role.path, &role.name) == role_arn(state, wanted);
    let trust: Policy = serde_json::from_str(&state.localise_policy(&role.trust_policy)).ok()?;
    let names = [TASKS.to_owned()];
    let tasks = RequestPrincipal {
        kind: "Service",
        names: &names,
    };
    // AWS recommends these condition keys in trust policies.
    let context = Context::from([
        (
            "aws:SourceAccount".to_owned(),
            vec![state.identity.account.clone()],
        ),
        (
            "aws:SourceArn".to_owned(),
            vec![state.arns().of("ecs", "*")],
        ),
    ]);
    let trusts = trust.trusts(tasks, "sts:AssumeRole", &context) == Decision::Allowed;
    (is_meant && trusts).then_some(role)
}

/// Returns an unguessable ID for a container or a whole task. All containers share the same endpoint address.
pub(crate) fn endpoint_id(key: &hmac::Key, task: &TaskId, container: &str) -> String {
    let task = task.as_str();
    let tag = hmac::sign(key, [task, "/", container].concat().as_bytes());
    let (halves, _) = tag.as_ref().as_chunks();
    let [high, low] = [halves[0], halves[1]].map(u128::from_be_bytes);
    format!("{task}-{high:032x}{low:032x}")
}

pub(crate) fn key(state: &ClusterState) -> Option<hmac::Key> {
    let authority = state.identity.authority.as_ref()?;
    let name = format!("task endpoint {}", authority.key);
    Some(hmac::Key::new(hmac::HMAC_SHA256, name.as_bytes()))
}
