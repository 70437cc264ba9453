//! The permissions that launching a task, or running a command in a container, needs.
//!
//! Direct calls, writes and automations all use these functions, so no path can need less than another.

use roadstead_core::id::{ClusterName, RoleName, SecretName, TaskId};
use roadstead_core::state::document::kms::key_arn;
use roadstead_core::state::document::user::OperatorRole::{Admin, Operator, Viewer};
use roadstead_core::state::principal::Session;
use roadstead_core::state::priority::Priority;
use roadstead_core::state::sealed::Sealed;
use roadstead_core::state::secret::{Source, ValueSourceError, secret_behind_parameter};
use roadstead_core::state::task::{NewTask, Task};
use roadstead_core::state::task_definition::{
    ContainerDefinition, HostAccess, NewTaskDefinition, Reach, TaskDefinition,
};
use roadstead_core::{ClusterState, Rejection, arn, delegation};
use roadstead_project::variables::sealed::PRIVATE_LABEL;
use roadstead_proto::ecs::{EnvironmentFile, TaskOverride};
use roadstead_wire::protocol::Service;

use super::grant::MinimumRole::{Global, InCluster, Owner, WhereUsed};
use super::permission::{self, Denial, Permission};
use super::task_role::{role, role_arn};
use crate::convert::task::is_execute_enabled;

pub(crate) const USE_HOST: &str = "roadstead:UseHost";
pub(crate) const USE_CRITICAL_PRIORITY: &str = "roadstead:UseCriticalPriority";
pub(crate) const JOIN_SECURITY_GROUP: &str = "roadstead:JoinSecurityGroup";
pub(crate) const PASS_ROLE: &str = "iam:PassRole";
pub(crate) const PULL_IMAGE: &str = "ecr:BatchGetImage";
pub(crate) const GET_SECRET: &str = "secretsmanager:GetSecretValue";

/// The roles and environment files that a request puts in place of the task definition's.
#[derive(Debug, Default)]
pub(crate) struct Overrides<'a> {
    task: Option<&'a str>,
    execution: Option<&'a str>,
    files: Vec<&'a str>,
}

impl<'a> Overrides<'a> {
    /// An empty override leaves the definition's role in effect.
    pub(crate) fn from_request(overrides: Option<&'a TaskOverride>) -> Self {
        let Some(overrides) = overrides else {
            return Self::default();
        };
        let given = |role: &'a str| Some(role).filter(|role| !role.is_empty());
        let containers = overrides.container_overrides.iter();
        let files = containers.flat_map(|container| &container.environment_files);
        Self {
            task: given(overrides.task_role_arn()),
            execution: given(overrides.execution_role_arn()),
            files: files.map(EnvironmentFile::value).collect(),
        }
    }

    pub(crate) fn from_task(task: &'a NewTask) -> Self {
        let containers = task.overrides.iter();
        let files = containers.flat_map(|container| &container.environment_files);
        Self {
            task: task.settings.task_role_arn.as_deref(),
            execution: task.settings.execution_role_arn.as_deref(),
            files: files.map(String::as_str).collect(),
        }
    }

    fn or_those_of(self, content: &'a NewTaskDefinition) -> Self {
        Self {
            task: self.task.or(content.task_role_arn.as_deref()),
            execution: self.execution.or(content.execution_role_arn.as_deref()),
            files: self.files,
        }
    }

    pub(crate) fn to_pass(&self, state: &ClusterState) -> Vec<Permission> {
        let roles = self.task.into_iter().chain(self.execution);
        roles.map(|role| to_pass(state, role)).collect()
    }
}

/// A role can have any permission, so only an admin may pass it, unless it is delegated to a cluster.
fn to_pass(state: &ClusterState, name: &str) -> Permission {
    let local = role(state, name).filter(|_| !state.is_aws_role(name));
    let owner = local.and_then(|role| delegation::in_tags(&role.tags));
    let minimum = match owner {
        Some(_) => Owner(Operator),
        None => Global(Admin),
    };
    Permission {
        owner,
        ..Permission::new(PASS_ROLE, role_arn(state, name), minimum).because(&format!(
            "an admin can allow it in a policy, or tag the role with {}=CLUSTER",
            delegation::TAG
        ))
    }
}

/// Returns the permissions needed to register, run or deploy a task definition, in addition to the operation's own
/// action.
pub(crate) fn to_launch(
    state: &ClusterState,
    content: &NewTaskDefinition,
    overrides: Overrides<'_>,
) -> Vec<Permission> {
    let overrides = overrides.or_those_of(content);
    let execution = overrides.execution.and_then(|arn| role(state, arn));
    let reads = content.containers.iter().flat_map(|container| {
        values(state, container)
            .into_iter()
            .chain(to_pull(state, container))
    });
    let reads = reads.chain(overrides.files.iter().copied().map(environment_file));
    // As in AWS, the execution role performs these reads if it is allowed to.
    let reads = reads.map(|permission| Permission {
        execution_role: execution.map(|role| Session::new(role, "task".to_owned())),
        ..permission
    });
    let passes = overrides.to_pass(state).into_iter();
    passes
        .chain(reads)
        .chain(to_reach_host(state, content))
        .chain(to_use_priority(content))
        .collect()
}

/// Clusters can share hosts, so a critical task can displace those of any cluster.
fn to_use_priority(content: &NewTaskDefinition) -> Option<Permission> {
    let permission = Permission::new(USE_CRITICAL_PRIORITY, "*".to_owned(), Global(Admin));
    (content.declared_priority() == Some(Priority::Critical))
        .then(|| permission.because("a critical task can displace the tasks of other services"))
}

/// Like [`to_launch`], for a registered revision in a cluster.
pub(crate) fn to_launch_in(
    state: &ClusterState,
    cluster: &ClusterName,
    definition: &TaskDefinition,
    overrides: Overrides<'_>,
) -> Vec<Permission> {
    let content = &definition.content;
    // A pre-stop command needs the same permission as any other command in a running task.
    let pre_stop = content
        .has_pre_stop()
        .then(|| to_execute_in_any_task(state, cluster));

    let needs = to_launch(state, content, overrides).into_iter();
    needs
        .chain([to_read(state, definition)])
        .map(|need| need.in_cluster(state, cluster))
        .chain(pre_stop)
        .collect()
}

/// A task shows its revision's values to whoever starts it.
fn to_read(state: &ClusterState, definition: &TaskDefinition) -> Permission {
    let arn = state.arns().task_definition(&definition.id);
    let mut containers = definition.content.containers.iter();
    let is_private =
        containers.any(|container| container.docker_labels.contains_key(PRIVATE_LABEL));
    let role = WhereUsed(if is_private { Operator } else { Viewer });
    let permission = Permission::new("ecs:DescribeTaskDefinition", arn, role);
    permission.at_cluster_boundary().because(&format!(
        "none of your clusters uses this revision, and an admin can give it to one with the tag {}=CLUSTER",
        delegation::TAG
    ))
}

/// A member of a security group passes every rule that names the group, also in other clusters.
pub(crate) fn to_join_groups(
    state: &ClusterState,
    cluster: &ClusterName,
    groups: &[String],
) -> Vec<Permission> {
    let foreign = groups
        .iter()
        .filter(|id| !delegation::has_security_group(state, cluster, id));
    let to_join = |id: &String| {
        let arn = state.arns().of("ec2", &format!("security-group/{id}"));
        let permission = Permission::new(JOIN_SECURITY_GROUP, arn, Global(Operator));
        let reason = format!(
            "no service of cluster {cluster} is in this group, and a global operator can tag it with {}={cluster}",
            delegation::TAG
        );
        permission
            .at_cluster_boundary()
            .in_cluster(state, cluster)
            .because(&reason)
    };
    foreign.map(to_join).collect()
}

pub(crate) fn to_execute_in_any_task(state: &ClusterState, cluster: &ClusterName) -> Permission {
    let any_task = state.arns().task(cluster, &TaskId::new("*"));
    Permission::new("ecs:ExecuteCommand", any_task, InCluster(Operator)).in_cluster(state, cluster)
}

/// Returns everything that a command, a file copy or a forwarded port in a task needs.
pub(crate) fn to_execute(state: &ClusterState, task: &Task) -> Vec<Permission> {
    let arn = state.arns().task(&task.cluster, &task.id);
    let own = Permission::new("ecs:ExecuteCommand", arn, InCluster(Operator));
    let definition = state.task_definitions.get(&task.task_definition);
    let host = definition
        .into_iter()
        .flat_map(|definition| to_reach_host(state, &definition.content));
    let all = [own].into_iter().chain(host);
    all.map(|permission| permission.in_cluster(state, &task.cluster))
        .collect()
}

/// `enableExecuteCommand` applies to every caller, as it does in ECS.
pub(crate) fn check_execute_is_enabled(state: &ClusterState, task: &Task) -> Result<(), Rejection> {
    if is_execute_enabled(state, task) {
        return Ok(());
    }
    let advice = match state.service_of(task).map(|service| &service.id.service) {
        Some(name) => format!("Run `ctl service update {name} --enable-execute-command`"),
        None => "Start it with `ctl task run --enable-execute-command`".to_owned(),
    };
    Err(Rejection::invalid(format!(
        "The execute command failed because execute command was not enabled for task {}. {advice}.",
        task.id
    )))
}

/// Fails if a policy denies one of a starting task's values to its execution role, whoever registered or started the task.
pub(crate) fn check_execution_role(state: &ClusterState, task: &Task) -> Result<(), Denial> {
    let Some(definition) = state.task_definitions.get(&task.task_definition) else {
        return Ok(());
    };
    let definition = task.sized(definition);
    let execution = task.settings.execution_role_arn.as_deref();
    let execution = execution.or(definition.content.execution_role_arn.as_deref());
    let local = execution.filter(|arn| !state.is_aws_role(arn));
    let Some(role) = local.and_then(|arn| state.role(&RoleName::new(arn::short_name(arn))).ok())
    else {
        return Ok(());
    };
    let containers = definition.content.containers.iter();
    containers
        .flat_map(|container| values(state, container))
        .try_for_each(|permission| {
            let permission = Permission {
                execution_role: Some(Session::new(role, "task".to_owned())),
                hint: String::new(),
                ..permission
            };
            permission::is_allowed_to_execution_role(state, &permission).map(drop)
        })
}

/// AWS has no such action: its hosts are in the caller's own account, while ours may run the control plane.
pub(crate) fn use_host(setting: &str) -> Permission {
    Permission::new(USE_HOST, "*".to_owned(), Global(Admin))
        .because(&format!("it is needed for {setting}"))
}

fn to_reach_host(state: &ClusterState, content: &NewTaskDefinition) -> Vec<Permission> {
    let to_reach = |access: HostAccess| {
        let permission = use_host(&access.setting);
        // These two have resources of their own, so that a policy can allow them without giving away the whole host.
        let limited_to = |part| Permission {
            resource: state.arns().of("roadstead", part),
            ..permission.clone()
        };
        match access.reach {
            Reach::Network => limited_to("host/network"),
            Reach::Nfs => limited_to("host/nfs"),
            Reach::ProjectFolder(cluster) => Permission {
                role: Owner(Operator),
                owner: Some(cluster),
                ..permission
            },
            Reach::Mount | Reach::Root => permission,
        }
    };
    content.host_access().into_iter().map(to_reach).collect()
}

fn to_pull(state: &ClusterState, container: &ContainerDefinition) -> Option<Permission> {
    let image = state.registry.settings.own_image(&container.image)?;
    let repository = state
        .arns()
        .of("ecr", &format!("repository/{}", image.repository));
    Some(value(PULL_IMAGE, repository))
}

pub(crate) fn use_key(
    state: &ClusterState,
    action: &str,
    via: Service,
    key_id: &str,
) -> Permission {
    Permission {
        via: Some(via),
        ..Permission::new(action, key_arn(state, key_id), Global(Operator))
    }
}

pub(crate) fn decrypt(state: &ClusterState, via: Service, value: &Sealed) -> Option<Permission> {
    Some(use_key(state, "kms:Decrypt", via, value.kms_key.as_ref()?))
}

/// A secret, parameter, environment file or image that a task reads.
fn value(action: &str, resource: String) -> Permission {
    Permission::new(action, resource, Owner(Operator))
        .because("allow it to the execution role of the task")
}

fn environment_file(arn: &str) -> Permission {
    Permission {
        role: Global(Operator),
        ..value("s3:GetObject", arn.to_owned())
    }
}

fn task_secret(state: &ClusterState, name: &SecretName) -> Permission {
    value(GET_SECRET, state.arns().secret(name))
}

fn future_secret(state: &ClusterState, reference: &str) -> Permission {
    let behind_parameter = secret_behind_parameter(reference);
    match behind_parameter.unwrap_or(reference) {
        arn if arn.starts_with("arn:") => value(GET_SECRET, arn.to_owned()),
        name if behind_parameter.is_some() => {
            let without_version = name.split_once(':').map_or(name, |(name, _)| name);
            task_secret(state, &SecretName::new(without_version))
        }
        name => task_secret(state, &SecretName::new(name)),
    }
}

/// Returns the permissions to read a container's secrets, parameters and environment files.
fn values(state: &ClusterState, container: &ContainerDefinition) -> Vec<Permission> {
    let mut rights = Vec::new();
    for reference in container.secret_references() {
        match state.value_source(reference) {
            Ok(Source::Secret {
                secret, version, ..
            }) => {
                rights.push(task_secret(state, &secret.name));
                rights.extend(decrypt(state, Service::SecretsManager, &version.value));
            }
            Ok(Source::Parameter {
                name,
                value: sealed,
            }) => {
                rights.push(value("ssm:GetParameters", state.arns().parameter(name)));
                rights.extend(decrypt(state, Service::Ssm, sealed));
            }
            // The version may exist by the time the task starts.
            Err(ValueSourceError::ParameterVersion { parameter, .. }) => {
                rights.push(value(
                    "ssm:GetParameters",
                    state.arns().parameter(&parameter),
                ));
                rights.extend(decrypt(
                    state,
                    Service::Ssm,
                    &state.parameters[&parameter].value,
                ));
            }
            Err(ValueSourceError::Version { secret, .. } | ValueSourceError::Deleted(secret)) => {
                rights.push(task_secret(state, &secret));
                rights.extend(
                    state.secrets[&secret]
                        .staged_versions()
                        .filter_map(|version| {
                            decrypt(state, Service::SecretsManager, &version.value)
                        }),
                );
            }
            // The secret may be created later.
            Err(_) => rights.push(future_secret(state, reference)),
        }
    }
    let files = container.advanced.environment_files.iter();
    rights.extend(files.map(|file| environment_file(file)));
    rights
}
