//! Permissions beyond an operation's own action. Table entries name these functions in `also(..)`.
//!
//! A caller who starts a task must be allowed to pass its roles, to read its secrets, and to use the host if the task does.

pub(crate) mod kms;

use roadstead_core::document::file_system::EXPORT_TAG;
use roadstead_core::document::user::OperatorRole::{Admin, Operator};
use roadstead_core::id::{SecretName, ServiceId, TaskDefinitionId, TaskId};
use roadstead_core::principal::Session;
use roadstead_core::state::secret::{Missing, Source};
use roadstead_core::state::task_definition::{
    ContainerDefinition, IpcMode, NewTaskDefinition, PidMode, VolumeSource,
};
use roadstead_core::{ClusterState, arn};
use roadstead_proto::ecs::TaskOverride;
use roadstead_wire::protocol::Service;
use roadstead_wire::request;

use super::on::ecs::registered;
use super::on::{Members, Subject};
use crate::access::grant::MinimumRole::{self, Global, InAnyCluster};
use crate::access::permission::Permission;
use crate::access::task_role::{role, role_arn};
use crate::api::aws::code_deploy::app_spec::Revision;
use crate::api::aws::code_deploy::settings::EcsService;
use crate::api::aws::daemon;
use crate::convert::{self, name};

const GET_SECRET: &str = "secretsmanager:GetSecretValue";

#[derive(Debug)]
pub(crate) struct Need {
    pub(super) action: &'static str,
    pub(super) resource: String,
    pub(super) role: MinimumRole,
    /// Ends the error message when the permission is missing.
    pub(super) hint: &'static str,
    /// The service that uses a KMS key on the caller's behalf.
    via: Option<Service>,
    execution_role: Option<Session>,
}

impl Need {
    fn new(action: &'static str, resource: String, role: MinimumRole) -> Self {
        Self {
            action,
            resource,
            role,
            hint: "",
            via: None,
            execution_role: None,
        }
    }

    pub(super) fn to_permission(&self, cluster: Option<String>) -> Permission {
        Permission {
            action: self.action.to_owned(),
            resource: self.resource.clone(),
            role: self.role,
            hint: self.hint,
            via: self.via,
            execution_role: self.execution_role.clone(),
            cluster,
        }
    }
}

/// A request that cannot be parsed needs nothing more: the handler rejects it.
pub(crate) fn to_register(subject: &Subject<'_>) -> Vec<Need> {
    let request = request::read(subject.input).ok();
    let content = request.and_then(|request| convert::task_definition::from_request(request).ok());
    content.map_or_else(Vec::new, |content| of(subject.state, &content))
}

pub(crate) fn to_register_daemon(subject: &Subject<'_>) -> Vec<Need> {
    let request = request::read(subject.input).ok();
    let content = request.and_then(|request| daemon::definition::content(request).ok());
    content.map_or_else(Vec::new, |content| of(subject.state, &content))
}

/// The definition is checked again, because overrides can run other commands in it.
pub(crate) fn to_run(subject: &Subject<'_>) -> Vec<Need> {
    let Subject { state, members, .. } = subject;
    let overrides = members.get("overrides").map(request::read::<TaskOverride>);
    let overrides = overrides.and_then(Result::ok).unwrap_or_default();
    let named = members.text(&["taskDefinition"]);
    let Some(definition) = named.and_then(|name| registered(state, name)) else {
        let roles = [overrides.task_role_arn, overrides.execution_role_arn];
        let roles = roles.into_iter().flatten();
        return roles.map(|role| pass_role(state, &role)).collect();
    };
    let mut content = definition.content.clone();
    // An empty override leaves the definition's role in effect.
    let given = |role: Option<String>| role.filter(|role| !role.is_empty());
    content.task_role_arn = given(overrides.task_role_arn).or(content.task_role_arn);
    content.execution_role_arn = given(overrides.execution_role_arn).or(content.execution_role_arn);
    of(state, &content)
}

pub(crate) fn to_deploy(subject: &Subject<'_>) -> Vec<Need> {
    let Subject { state, members, .. } = subject;
    let named = members.texts(&["taskDefinition", "daemonTaskDefinitionArn"]);
    let definitions = named.into_iter().filter_map(|name| registered(state, name));
    definitions
        .flat_map(|definition| of(state, &definition.content))
        .collect()
}

pub(crate) fn to_update_service(subject: &Subject<'_>) -> Vec<Need> {
    let Subject { state, members, .. } = subject;
    let named = members.texts(&["taskDefinition"]).into_iter();
    let definitions = named.filter_map(|name| registered(state, name));
    let new = definitions.filter(|definition| !has_run(state, members, &definition.id));
    new.flat_map(|definition| of(state, &definition.content))
        .collect()
}

/// A deployment group lets others deploy its service. In AWS the group's role limits that; here its creator's permissions do.
pub(crate) fn to_control_services(subject: &Subject<'_>) -> Vec<Need> {
    let services = subject
        .members
        .get("ecsServices")
        .and_then(|services| request::read::<Vec<EcsService>>(services).ok());
    let ids = services
        .iter()
        .flatten()
        .filter_map(|service| service.id().ok());
    ids.map(|id| {
        Need::new(
            "ecs:UpdateService",
            subject.state.arns().service(&id),
            Global(Operator),
        )
    })
    .collect()
}

pub(crate) fn to_deploy_app_spec(subject: &Subject<'_>) -> Vec<Need> {
    let revision = subject
        .members
        .get("revision")
        .and_then(|revision| request::read::<Revision>(revision).ok());
    let target = revision.and_then(|revision| revision.target().ok());
    let definition = target.and_then(|target| registered(subject.state, &target.task_definition));
    definition.map_or_else(Vec::new, |definition| {
        of(subject.state, &definition.content)
    })
}

pub(crate) fn to_execute(subject: &Subject<'_>) -> Vec<Need> {
    let state = subject.state;
    let named = subject.members.text(&["task"]).map(arn::short_name);
    let task = named.and_then(|id| state.tasks.get(&TaskId::new(id)));
    let definition = task.and_then(|task| state.task_definitions.get(&task.task_definition));
    let uses_host = definition.is_some_and(|definition| uses_host(&definition.content));
    uses_host.then(use_host).into_iter().collect()
}

/// Hosts mount the tag's export as root, and it may contain other file systems.
pub(crate) fn to_create_file_system(subject: &Subject<'_>) -> Vec<Need> {
    let tags = subject.members.tags();
    Vec::from_iter(tags.iter().any(|(key, _)| key == EXPORT_TAG).then(use_host))
}

/// A pull-through cache sends the secret to a host that the caller names.
pub(crate) fn to_send_credential(subject: &Subject<'_>) -> Vec<Need> {
    secrets(subject, "credentialArn")
}

/// A caller who may not read one of the secrets reads none.
pub(crate) fn to_read_secrets(subject: &Subject<'_>) -> Vec<Need> {
    secrets(subject, "SecretIdList")
}

fn secrets(subject: &Subject<'_>, field: &str) -> Vec<Need> {
    let named = subject.members.texts(&[field]).into_iter();
    let known = named.filter_map(|name| subject.state.find_secret(name));
    let arns = known.map(|secret| subject.state.arns().secret(&secret.name));
    arns.map(|arn| Need::new(GET_SECRET, arn, Global(Operator)))
        .chain(kms::to_read_secret(subject))
        .collect()
}

/// AWS has no such action: its hosts are in the caller's own account, while ours may run the control plane.
fn use_host() -> Need {
    Need::new("roadstead:UseHost", "*".to_owned(), Global(Admin))
}

fn pass_role(state: &ClusterState, role: &str) -> Need {
    Need::new(
        "iam:PassRole",
        role_arn(state, role),
        InAnyCluster(Operator),
    )
}

/// A secret, parameter or environment file that a task reads.
fn value(action: &'static str, resource: String) -> Need {
    Need {
        hint: "; allow it to the execution role of the task",
        ..Need::new(action, resource, Global(Operator))
    }
}

fn task_secret(state: &ClusterState, name: &SecretName) -> Need {
    value(GET_SECRET, state.arns().secret(name))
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

fn of(state: &ClusterState, content: &NewTaskDefinition) -> Vec<Need> {
    let roles = [&content.task_role_arn, &content.execution_role_arn];
    let roles = roles.into_iter().flatten();
    let mut needed: Vec<Need> = roles.map(|role| pass_role(state, role)).collect();
    let execution = content.execution_role_arn.as_deref();
    let execution = execution.and_then(|arn| role(state, arn));
    let values = content.containers.iter().flat_map(|one| values(state, one));
    // As in AWS, it is the execution role that reads them, where it may.
    needed.extend(values.map(|need| Need {
        execution_role: execution.map(|role| Session::new(role, "task".to_owned())),
        ..need
    }));
    if uses_host(content) {
        needed.push(use_host());
    }
    needed
}

/// Returns the rights to everything that a container reads.
fn values(state: &ClusterState, container: &ContainerDefinition) -> Vec<Need> {
    let mut rights = Vec::new();
    for reference in container.secret_references() {
        match state.value_source(reference) {
            Ok(Source::Secret {
                secret, version, ..
            }) => {
                rights.push(task_secret(state, &secret.name));
                rights.extend(kms::decrypt(state, Service::SecretsManager, &version.value));
            }
            Ok(Source::Parameter {
                name,
                value: sealed,
            }) => {
                rights.push(value("ssm:GetParameters", state.arns().parameter(name)));
                rights.extend(kms::decrypt(state, Service::Ssm, sealed));
            }
            // The version may exist by the time the task starts.
            Err(Missing::ParameterVersion { parameter, .. }) => {
                rights.push(value(
                    "ssm:GetParameters",
                    state.arns().parameter(&parameter),
                ));
                rights.extend(kms::decrypt(
                    state,
                    Service::Ssm,
                    &state.parameters[&parameter].value,
                ));
            }
            Err(Missing::Version { secret, .. } | Missing::Deleted(secret)) => {
                rights.push(task_secret(state, &secret));
                rights.extend(
                    state.secrets[&secret]
                        .staged_versions()
                        .filter_map(|version| {
                            kms::decrypt(state, Service::SecretsManager, &version.value)
                        }),
                );
            }
            // Somebody may make it later.
            Err(_) if reference.starts_with("arn:") => {
                rights.push(value(GET_SECRET, reference.to_owned()));
            }
            Err(_) => rights.push(task_secret(state, &SecretName::new(reference))),
        }
    }
    let files = container.advanced.environment_files.iter();
    rights.extend(files.map(|file| value("s3:GetObject", file.clone())));
    rights
}

/// Returns whether a task can reach its host as root does.
fn uses_host(content: &NewTaskDefinition) -> bool {
    let is_host_path = |source: &VolumeSource| match source {
        VolumeSource::Task | VolumeSource::Efs(_) => false,
        VolumeSource::HostPath(_) => true,
        VolumeSource::Docker(docker) => {
            let device = docker.driver_opts.get("device");
            device.is_some_and(|device| device.starts_with('/'))
        }
    };
    let is_strong = |container: &ContainerDefinition| {
        let linux = container.advanced.linux_parameters.as_ref();
        container.advanced.privileged == Some(true)
            || container
                .advanced
                .extensions
                .as_ref()
                .is_some_and(|extensions| extensions.seccomp_unconfined == Some(true))
            || linux.is_some_and(|linux| !linux.add.is_empty() || !linux.devices.is_empty())
    };
    content.pid_mode == Some(PidMode::Host)
        || content.ipc_mode == Some(IpcMode::Host)
        || content.volumes.iter().any(|one| is_host_path(&one.source))
        || content.containers.iter().any(is_strong)
}
