//! Lists a command's operations and affected resources for the audit log. Uses only names, because content may hold
//! secrets.

use std::fmt::Display;

use crate::Command;
use crate::id::{ClusterName, ListenerRef, VolumeId};
use crate::state::author::Automation;
use crate::state::document::{DocumentId, DocumentKind};
use crate::state::registry::RegistryChange;
use crate::state::release::{ReleaseChange, ReleaseId};
use crate::state::schedule::ScheduleId;
use crate::state::tagged::TaggedResource;
use crate::state::task::NewTask;
use crate::state::trust::TrustChange;
use crate::state::volume::VolumeChange;
use crate::wording::name_of;

/// The resource of a change that concerns everything.
pub const CONTROL_PLANE: &str = "control-plane";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// Such as `DeleteService`.
    pub action: String,
    /// Such as `service/prod/web`.
    pub resource: String,
}

/// Returns one change for each resource of a command.
#[must_use]
pub fn of(command: &Command) -> Vec<Change> {
    if let Command::Atomic(parts) = command {
        return parts.iter().flat_map(of).collect();
    }
    let action = action(command.unwrapped());
    let change = |resource| Change {
        action: action.clone(),
        resource,
    };
    resources(command).into_iter().map(change).collect()
}

fn action(command: &Command) -> String {
    if let Command::ChangeDocument { id, before, after } = command {
        let verb = match (before, after) {
            (None, _) => "Create",
            (Some(_), Some(_)) => "Update",
            (Some(_), None) => "Delete",
        };
        format!("{verb}{}", name_of(&id.kind))
    } else if let Command::ChangeVolumes { change, .. } = command {
        if let VolumeChange::StartJob(job) = change {
            format!("{}Volume", name_of(&job.kind))
        } else if let VolumeChange::Delete(_) = change {
            "RemoveVolume".to_owned()
        } else if let VolumeChange::Purge(..) = change {
            "PurgeVolume".to_owned()
        } else {
            name_of(change)
        }
    } else if let Command::ChangeRegistry { change, .. } = command {
        if let RegistryChange::Repository(_, change) = change {
            name_of(change)
        } else {
            name_of(change)
        }
    } else if let Command::ChangeReleases { change, .. } = command {
        name_of(change)
    } else if let Command::ChangeTrust { change, .. } = command {
        name_of(change)
    } else if let Command::ChangeRole { change, .. } = command {
        name_of(change)
    } else if let Command::ChangeDeployment { change, .. } = command {
        name_of(change)
    } else {
        command.name()
    }
}

fn one(kind: &str, name: impl Display) -> Vec<String> {
    vec![format!("{kind}/{name}")]
}

fn each(kind: &str, names: impl IntoIterator<Item: Display>) -> Vec<String> {
    names
        .into_iter()
        .map(|name| format!("{kind}/{name}"))
        .collect()
}

fn resources(command: &Command) -> Vec<String> {
    use Command as C;
    match command {
        C::Atomic(parts) => parts.iter().flat_map(resources).collect(),
        C::RequireDocumentNames { .. } | C::RequireNextRevision(_) => Vec::new(),
        C::Authored { command, .. } => resources(command),
        C::SetAuthor { automations, .. } => automations.iter().map(Automation::to_string).collect(),
        C::ChangeReleases { change, .. } => match change {
            ReleaseChange::StartRelease { release, .. } => {
                let ReleaseId {
                    cluster,
                    project,
                    number,
                } = &release.id;
                one("release", format!("{cluster}/{project}/{number}"))
            }
            ReleaseChange::DeleteReleases { cluster, project } => {
                one("release", format!("{cluster}/{project}"))
            }
            ReleaseChange::ChangeRemoval {
                project,
                before: None,
                ..
            } => one("project", project.key()),
            ReleaseChange::RetireRevisions(ids) => ids
                .iter()
                .flat_map(|id| one("task-definition", id.to_string()))
                .collect(),
            // The commands of the step name the resources.
            ReleaseChange::AdvanceRelease { .. }
            | ReleaseChange::Declare { .. }
            | ReleaseChange::ForgetDeclarations(_)
            | ReleaseChange::ChangeRemoval { .. }
            | ReleaseChange::MarkCrashLoop { .. } => Vec::new(),
        },
        C::NameControlPlane(_)
        | C::NameSealingKey { .. }
        | C::BeginRestore { .. }
        | C::FinishRestore
        | C::Forget { .. }
        | C::SubmitTaskStateChanges { .. } => vec![CONTROL_PLANE.to_owned()],
        C::ChangeSetting(change) => one("setting", hyphenated(&name_of(change))),
        C::RotateSealingKey(_) => vec!["sealing-key".to_owned()],
        C::ChangeNetwork(_) => vec!["task-network".to_owned()],
        C::CreateJoinToken { token, .. } => one("token", &token.id),
        C::DeleteJoinToken { id } => one("token", id),
        C::AdmitServer { server, .. } => one("server", &server.endpoint),
        C::DismissServer { id } => one("server", id),
        C::ChangeTrust { change, .. } => match change {
            TrustChange::Revoke { holder } => one("holder", holder),
            TrustChange::Rotate { number, .. } | TrustChange::Retire { number } => {
                one("authority", number)
            }
            TrustChange::Readmit { .. } => vec![CONTROL_PLANE.to_owned()],
        },
        C::CreateCluster { cluster }
        | C::UpdateCluster { cluster, .. }
        | C::PutClusterCapacityProviders { cluster, .. }
        | C::SetDefaultNamespace { cluster, .. }
        | C::SetBorrowsHosts { cluster, .. }
        | C::DeleteCluster { cluster } => one("cluster", cluster),
        C::RegisterContainerInstance { instance, .. } => one("container-instance", &instance.id),
        C::SetAgentConnected { id, .. }
        | C::ReportInstanceCondition { id, .. }
        | C::MoveContainerInstance { id, .. }
        | C::SetContainerInstanceStatus { id, .. }
        | C::DeregisterContainerInstance { id, .. }
        | C::ChangeAttributes {
            container_instance: id,
            ..
        } => one("container-instance", id),
        C::RegisterTaskDefinition { definition, .. }
        | C::RegisterForClusters { definition, .. } => one("task-definition", &definition.family),
        C::DeregisterTaskDefinition { id, .. } | C::DeleteTaskDefinition { id, .. } => {
            one("task-definition", id)
        }
        C::CreateService { id: service, .. }
        | C::UpdateService { id: service, .. }
        | C::PauseService { id: service, .. }
        | C::DeleteService { id: service, .. }
        | C::EndDaemonDrain { service, .. }
        | C::ReportSteadyState { service, .. }
        | C::SetDaemonCount { service, .. }
        | C::ReportProblem { service, .. }
        | C::CompleteDeployment { service, .. }
        | C::FailDeployment { service, .. }
        | C::ChangeDeployment { service, .. }
        | C::RecordReceipt { service, .. }
        | C::FinishServiceDeletion { service, .. }
        | C::ScaleService { service, .. }
        | C::SetSleeping { service, .. }
        | C::EndScalingActivity { service, .. } => one("service", service),
        C::StartTasks { tasks, .. } => started(tasks),
        C::AdoptTask { task, .. } => started(std::slice::from_ref(task)),
        C::ProtectTasks { tasks, .. } | C::StopTasks { tasks, .. } => each("task", tasks),
        C::AvoidArchitecture { task, .. }
        | C::SetTargetHealth { task, .. }
        | C::FinishDrain { task } => one("task", task),
        C::SetAlarmState { name, change } => {
            [one("alarm", name), each("service", &change.rolls_back)].concat()
        }
        C::FinishAlarmCall { name, .. } | C::ForgetAlarm { name } => one("alarm", name),
        C::PutSchedule { id, .. } | C::DeleteSchedule { id } => schedule(id),
        C::RunSchedule { id, run } => [
            schedule(id),
            started(run.tasks.as_deref().unwrap_or_default()),
        ]
        .concat(),
        C::ChangeVolumes { change, .. } => of_volumes(change),
        C::RestoreVolume { id, .. } | C::UseVolumeCopy { id, .. } | C::RemoveVolume { id, .. } => {
            volume(id)
        }
        C::DiscardVolume { volume, .. } => one("volume-copy", &volume.name),
        C::CreateLoadBalancer { name, .. }
        | C::ModifyLoadBalancer { name, .. }
        | C::DeleteLoadBalancer { name, .. } => one("loadbalancer", name),
        C::RegisterLoadBalancerNode { node, .. } | C::ForgetLoadBalancerNode { node } => {
            one("loadbalancer-node", node)
        }
        C::CreateTargetGroup { name, .. }
        | C::ModifyTargetGroup { name, .. }
        | C::DeleteTargetGroup { name } => one("targetgroup", name),
        C::CreateListener { id, .. }
        | C::ModifyListener { id, .. }
        | C::AddListenerCertificates { id, .. }
        | C::RemoveListenerCertificates { id, .. }
        | C::DeleteListener { id, .. } => one("listener", listener_name(id)),
        C::CreateRule { listener, id, .. }
        | C::ModifyRule { listener, id, .. }
        | C::DeleteRule { listener, id, .. } => rule(listener, id),
        C::SetRulePriorities { priorities } => priorities
            .iter()
            .flat_map(|(listener, id, _)| rule(listener, id))
            .collect(),
        C::ImportCertificate { certificate, .. } => one("certificate", &certificate.id),
        C::DeleteCertificate { id } => one("certificate", id),
        C::CreateSecret { name, .. }
        | C::DescribeSecret { name, .. }
        | C::ProtectSecret { name, .. }
        | C::PutSecretValue { name, .. }
        | C::UpdateSecretVersionStage { name, .. }
        | C::ScheduleSecretDeletion { name, .. }
        | C::DeleteSecret { name, .. } => one("secret", name),
        C::PutParameter { name, .. } | C::DeleteParameter { name } => one("parameter", name),
        C::PutEnvironmentFile { object, .. } | C::DeleteEnvironmentFile { object } => {
            one("environment-file", object)
        }
        C::ChangeRegistry { change, .. } => {
            if let RegistryChange::Repository(name, _) = change {
                one("repository", name)
            } else {
                vec!["registry".to_owned()]
            }
        }
        C::CreateLogGroup { group, .. }
        | C::PutRetentionPolicy { group, .. }
        | C::ConfigureLogGroup { group, .. }
        | C::DeleteLogGroup { group, .. } => one("log-group", group),
        C::CreateAccessKey { id, user, .. } => [one("access-key", id), one("user", user)].concat(),
        C::SwitchAccessKey { id, .. } | C::DeleteAccessKey { id } => one("access-key", id),
        C::CreateRole { role } => one("role", &role.name),
        C::ChangeRole { name, .. } | C::DeleteRole { name } => one("role", name),
        C::Tag { resource, .. } => tagged(resource),
        C::ChangeDocument { id, .. } => document(id),
    }
}

fn started(tasks: &[NewTask]) -> Vec<String> {
    let definition = tasks.first().map(|task| &task.task_definition);
    let ids = tasks.iter().map(|task| &task.id);
    [each("task-definition", definition), each("task", ids)].concat()
}

fn in_cluster(kind: &str, cluster: &ClusterName, name: &str) -> Vec<String> {
    one(kind, format_args!("{cluster}/{name}"))
}

fn schedule(id: &ScheduleId) -> Vec<String> {
    in_cluster("schedule", &id.cluster, &id.name)
}

fn volume(id: &VolumeId) -> Vec<String> {
    in_cluster("volume", &id.cluster, &id.name)
}

fn listener_name(id: &ListenerRef) -> String {
    format!("{}/{}", id.load_balancer, id.listener)
}

fn rule(listener: &ListenerRef, id: impl Display) -> Vec<String> {
    one(
        "listener-rule",
        format_args!("{}/{id}", listener_name(listener)),
    )
}

fn of_volumes(change: &VolumeChange) -> Vec<String> {
    match change {
        VolumeChange::Configure(id, _)
        | VolumeChange::Delete(id)
        | VolumeChange::Purge(id, _)
        | VolumeChange::AcknowledgeLosses(id)
        | VolumeChange::KeepCurrentCopy(id) => volume(id),
        VolumeChange::DeleteSnapshot(id, snapshot) => {
            [volume(id), one("snapshot", snapshot)].concat()
        }
        VolumeChange::StartJob(job) => job
            .parts
            .iter()
            .flat_map(|part| volume(&part.volume))
            .collect(),
        VolumeChange::AdvanceJob(job, _) | VolumeChange::EndJob(job, _) => one("volume-job", job),
        VolumeChange::CheckCopies(host, _) => one("container-instance", host),
        VolumeChange::KeepSecret(.., name) => one("secret", name),
        VolumeChange::LiftFence(task) => one("task", task),
        VolumeChange::SetBucket(_) => one("setting", "snapshot-bucket"),
    }
}

fn tagged(resource: &TaggedResource) -> Vec<String> {
    match resource {
        TaggedResource::Cluster(name) => one("cluster", name),
        TaggedResource::Service(id) => one("service", id),
        TaggedResource::TaskDefinition(id) => one("task-definition", id),
        TaggedResource::Task(_, id) => one("task", id),
        TaggedResource::ContainerInstance(_, id) => one("container-instance", id),
        TaggedResource::LogGroup(name) => one("log-group", name),
        TaggedResource::LoadBalancer(name) => one("loadbalancer", name),
        TaggedResource::TargetGroup(name) => one("targetgroup", name),
        TaggedResource::Listener(id) => one("listener", listener_name(id)),
        TaggedResource::Rule(listener, id) => rule(listener, id),
        TaggedResource::Secret(name) => one("secret", name),
        TaggedResource::Parameter(name) => one("parameter", name),
        TaggedResource::Certificate(id) => one("certificate", id),
    }
}

fn document(id: &DocumentId) -> Vec<String> {
    let kind = hyphenated(&name_of(&id.kind));
    // A session's name is part of its cookie.
    if id.kind == DocumentKind::ConsoleSession {
        return vec![kind];
    }
    one(&kind, &id.name)
}

/// Turns `SecurityGroup` into `security-group`.
fn hyphenated(name: &str) -> String {
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !words.is_empty() {
            words.push('-');
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}
