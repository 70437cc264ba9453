//! What a task gets, which who starts it must have or be allowed to pass on: roles, secrets, and the host itself.

use roadstead_core::id::{SecretName, ServiceId, TaskDefinitionId, TaskId};
use roadstead_core::policy::{self, Context, Decision, Policy, Request};
use roadstead_core::state::secret::Source;
use roadstead_core::state::task_definition::{
    ContainerDefinition, IpcMode, NewTaskDefinition, PidMode, VolumeSource,
};
use roadstead_core::{ClusterState, arn};
use roadstead_proto::ecs::{RegisterTaskDefinitionRequest, TaskOverride};
use roadstead_wire::protocol::{Call, Service};
use roadstead_wire::request;

use super::resource::{Members, registered};
use super::task_endpoint::{role, role_arn};
use crate::api::convert::{self, name};
use crate::api::{daemon_definition, policies_of_role};

const PASS_ROLE: &str = "iam:PassRole";
/// Not one of AWS's actions: their hosts are the caller's own account, and here the control plane may be on them.
const USE_HOST: &str = "roadstead:UseHost";

/// An action with its resource.
type Right = (&'static str, String);

/// Returns what somebody needs beside the right to the operation itself.
pub(super) fn needed(state: &ClusterState, call: &Call, members: &Members<'_>) -> Vec<Right> {
    match (call.service, call.operation.as_str()) {
        (Service::Ecs, "RegisterTaskDefinition") => {
            // What cannot be read is refused by the operation, in the same way.
            let asked = request::read::<RegisterTaskDefinitionRequest>(&call.input).ok();
            let content =
                asked.and_then(|asked| convert::task_definition::from_request(asked).ok());
            content.map_or_else(Vec::new, |content| of(state, &content))
        }
        (Service::Ecs, "RegisterDaemonTaskDefinition") => {
            let content = request::read(&call.input)
                .ok()
                .and_then(|asked| daemon_definition(asked).ok());
            content.map_or_else(Vec::new, |content| of(state, &content))
        }
        // Other commands may run in it than were registered.
        (Service::Ecs, "RunTask" | "StartTask") => {
            let overrides = members.get("overrides").map(request::read::<TaskOverride>);
            let overrides = overrides.and_then(Result::ok).unwrap_or_default();
            let named = members.text(&["taskDefinition"]);
            let Some(definition) = named.and_then(|name| registered(state, name)) else {
                let roles = [overrides.task_role_arn, overrides.execution_role_arn];
                let roles = roles.into_iter().flatten();
                return roles.map(|role| pass_role(state, &role)).collect();
            };
            let mut content = definition.content.clone();
            content.task_role_arn = overrides.task_role_arn.or(content.task_role_arn);
            let execution_role_arn = overrides.execution_role_arn;
            content.execution_role_arn = execution_role_arn.or(content.execution_role_arn);
            of(state, &content)
        }
        (Service::Ecs, "CreateService" | "UpdateService" | "CreateDaemon" | "UpdateDaemon") => {
            let named = members.texts(&["taskDefinition", "daemonTaskDefinitionArn"]);
            let definitions = named.into_iter().filter_map(|name| registered(state, name));
            let is_update = call.operation == "UpdateService";
            definitions
                .filter(|one| !(is_update && has_run(state, members, &one.id)))
                .flat_map(|one| of(state, &one.content))
                .collect()
        }
        // Its value is sent to a host that the caller names.
        (Service::Ecr, "CreatePullThroughCacheRule" | "UpdatePullThroughCacheRule") => {
            let secret = members
                .text(&["credentialArn"])
                .and_then(|one| state.find_secret(one));
            secret
                .map(|secret| secret_right(state, &secret.name))
                .into_iter()
                .collect()
        }
        // Who may not read one of them reads none.
        (Service::SecretsManager, "BatchGetSecretValue") => {
            let named = members.texts(&["SecretIdList"]).into_iter();
            let known = named.filter_map(|one| state.find_secret(one));
            known
                .map(|secret| secret_right(state, &secret.name))
                .collect()
        }
        (Service::Ecs, "ExecuteCommand") => {
            let named = members.text(&["task"]).map(arn::short_name);
            let task = named.and_then(|id| state.tasks.get(&TaskId::new(id)));
            let definition =
                task.and_then(|task| state.task_definitions.get(&task.task_definition));
            let uses_host = definition.is_some_and(|definition| uses_host(&definition.content));
            uses_host.then(use_host).into_iter().collect()
        }
        _ => Vec::new(),
    }
}

/// Returns whether the service of a request has a revision, or has had it. Who may update the service may go back to it.
fn has_run(state: &ClusterState, members: &Members<'_>, revision: &TaskDefinitionId) -> bool {
    let id = name::service(members.text(&["service"])).map(|service| ServiceId {
        cluster: name::cluster(members.text(&["cluster"])),
        service,
    });
    id.and_then(|id| state.service(&id)).is_ok_and(|service| {
        service.primary().task_definition == *revision || service.completed.contains(revision)
    })
}

fn use_host() -> Right {
    (USE_HOST, "*".to_owned())
}

fn pass_role(state: &ClusterState, role: &str) -> Right {
    (PASS_ROLE, role_arn(state, role))
}

fn of(state: &ClusterState, content: &NewTaskDefinition) -> Vec<Right> {
    let roles = [&content.task_role_arn, &content.execution_role_arn];
    let roles = roles.into_iter().flatten();
    let mut needed: Vec<Right> = roles.map(|role| pass_role(state, role)).collect();
    let execution = content.execution_role_arn.as_deref();
    let execution = execution.and_then(|arn| role(state, arn));
    let execution = execution.map_or_else(Vec::new, |role| policies_of_role(state, role));
    let values = content.containers.iter().flat_map(|one| values(state, one));
    // As in AWS, it is the execution role that reads them, where it may.
    needed.extend(values.filter(|right| !allows(&execution, right)));
    if uses_host(content) {
        needed.push(use_host());
    }
    needed
}

fn allows(policies: &[Policy], (action, resource): &Right) -> bool {
    let request = Request {
        action,
        resource,
        context: &Context::new(),
    };
    policy::evaluate(policies, &request) == Decision::Allowed
}

/// Returns the rights to everything that a container reads.
fn values(state: &ClusterState, container: &ContainerDefinition) -> Vec<Right> {
    let secrets = container.advanced.secrets.iter();
    let secrets = secrets.map(|secret| secret.value_from.as_str());
    let mut rights = Vec::new();
    for reference in secrets.chain(container.advanced.repository_credentials.as_deref()) {
        match state.value_source(reference) {
            Ok(Source::Secret { secret, .. }) => rights.push(secret_right(state, &secret.name)),
            Ok(Source::Parameter { name, .. }) => {
                rights.push(("ssm:GetParameters", state.arns().parameter(name)));
            }
            // Somebody may make it later.
            Err(_) if reference.starts_with("arn:") => {
                rights.push((GET_SECRET, reference.to_owned()));
            }
            Err(_) => rights.push(secret_right(state, &SecretName::new(reference))),
        }
    }
    let files = container.advanced.environment_files.iter();
    rights.extend(files.map(|file| ("s3:GetObject", file.clone())));
    rights
}

const GET_SECRET: &str = "secretsmanager:GetSecretValue";

fn secret_right(state: &ClusterState, name: &SecretName) -> Right {
    (GET_SECRET, state.arns().secret(name))
}

/// Returns whether a task can reach its host as root does.
fn uses_host(content: &NewTaskDefinition) -> bool {
    let is_host_path = |source: &VolumeSource| match source {
        VolumeSource::Task => false,
        VolumeSource::HostPath(_) => true,
        VolumeSource::Docker(docker) => {
            let device = docker.driver_opts.get("device");
            device.is_some_and(|device| device.starts_with('/'))
        }
    };
    let is_strong = |container: &ContainerDefinition| {
        let linux = container.advanced.linux_parameters.as_ref();
        container.advanced.privileged == Some(true)
            || linux.is_some_and(|linux| !linux.add.is_empty() || !linux.devices.is_empty())
    };
    content.pid_mode == Some(PidMode::Host)
        || content.ipc_mode == Some(IpcMode::Host)
        || content.volumes.iter().any(|one| is_host_path(&one.source))
        || content.containers.iter().any(is_strong)
}
