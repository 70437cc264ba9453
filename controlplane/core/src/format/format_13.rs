//! The commands and fields that format 13 adds.

use super::first;
use crate::Command;
use crate::state::document::DocumentKind;
use crate::state::load_balancer::{Action, ListenerAttribute};
use crate::state::settings::SettingChange;
use crate::state::tagged::TaggedResource;
use crate::state::target_group::TargetGroupSpec;
use crate::state::task::NewTask;
use crate::state::volume::VolumeChange;
use crate::wording::name_of;

/// Text that appears in a document only if it has a new field or value.
const NEW_DOCUMENT_FIELDS: &[(DocumentKind, &str)] = &[
    (DocumentKind::NatGateway, "\"addresses\":"),
    (DocumentKind::NatGateway, "\"private_ip\":"),
    (DocumentKind::ElasticIp, "\"settings\":"),
    (DocumentKind::VpcEndpoint, "\"settings\":"),
    (DocumentKind::RouteTable, "\"pl-"),
    (DocumentKind::Dashboard, "\"tags\":"),
    (DocumentKind::AutoScalingGroup, "\"prevent-"),
    (DocumentKind::CapacityProvider, "\"managed_instances\":"),
];

/// Names the part of a command that a server of format 12 would misread.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "a test finds the additions that are not listed"
)]
pub(super) fn unknown_before(command: &Command) -> Option<String> {
    const EBS: &str = "EBS volumes";
    const CHECKS: &str = "primary checks and warning checks";
    let feature = match command {
        Command::Atomic(_)
        | Command::RequireDocumentNames { .. }
        | Command::RotateSealingKey(_)
        | Command::Authored { .. }
        | Command::ConfigureLogGroup { .. }
        | Command::SetAuthor { .. }
        | Command::ChangeReleases { .. }
        | Command::RegisterForClusters { .. } => return Some(name_of(command)),
        Command::ChangeSetting(
            change @ (SettingChange::StrictPermissions(_)
            | SettingChange::EncryptedDisks(_)
            | SettingChange::EnforceLimits
            | SettingChange::RestartSources),
        ) => return Some(name_of(change)),
        Command::ChangeDocument { id, .. } if id.kind >= DocumentKind::HostPatch => {
            return Some(name_of(&id.kind));
        }
        Command::ChangeDocument { id, after, .. } => {
            let (text, mut fields) = (after.as_ref()?, NEW_DOCUMENT_FIELDS.iter());
            let is_new = fields.any(|(kind, field)| *kind == id.kind && text.contains(field));
            return is_new.then(|| format!("new fields of {}", name_of(&id.kind)));
        }
        Command::CreateJoinToken { token, .. } => token
            .cluster
            .as_ref()
            .map(|_| "join tokens for one cluster"),
        Command::PutParameter { parameter, .. } => (parameter.changed_by.is_some()
            || parameter.declared.data_type.is_some())
        .then_some("the author and data type of a parameter"),
        Command::Tag {
            resource: TaggedResource::Task(..) | TaggedResource::ContainerInstance(..),
            ..
        } => Some("tags of tasks and container instances"),
        Command::ChangeVolumes { change, .. } => volume_feature(change),
        Command::RegisterTaskDefinition { definition, .. } => first([
            (definition.launch_volume().is_some(), EBS),
            (definition.has_status_checks(), CHECKS),
        ]),
        Command::SubmitTaskStateChanges { changes, .. } => {
            let mut containers = changes.iter().flat_map(|change| &change.containers);
            containers.find_map(|container| container.primary_since.map(|_| CHECKS))
        }
        Command::CreateService { spec, .. } => spec.settings.volumes.first().map(|_| EBS),
        Command::UpdateService { update, .. } => update.settings.volumes.as_ref().map(|_| EBS),
        Command::StartTasks { tasks, .. } => tasks.iter().find_map(task_feature),
        Command::RunSchedule { run, .. } => run.tasks.iter().flatten().find_map(task_feature),
        Command::ProtectTasks { at, .. } => at.map(|_| "the limit on protected tasks"),
        Command::CreateTargetGroup { spec, .. } => target_group_feature(spec),
        Command::ModifyTargetGroup { spec, before, .. } => {
            target_group_feature(spec).or_else(|| target_group_feature(before.as_ref()?))
        }
        Command::CreateListener {
            default,
            attributes,
            ..
        } => routing_feature(Some(default), attributes),
        Command::ModifyListener {
            default,
            attributes,
            ..
        } => routing_feature(default.as_ref(), attributes),
        Command::CreateRule { rule, .. } => routing_feature(Some(&rule.action), &[]),
        Command::ModifyRule { action, .. } => routing_feature(action.as_ref(), &[]),
        _ => None,
    };
    feature.map(str::to_owned)
}

impl Command {
    /// Drops the load balancer values that format 13 stores only to read them back. Format 12 accepted and dropped them.
    pub fn drop_declared_values(&mut self) {
        if let Self::CreateTargetGroup { spec, .. } | Self::ModifyTargetGroup { spec, .. } = self {
            spec.declared.attributes.clear();
        } else if let Self::CreateListener {
            default: action, ..
        }
        | Self::ModifyListener {
            default: Some(action),
            ..
        }
        | Self::ModifyRule {
            action: Some(action),
            ..
        } = self
        {
            action.clear_disabled_stickiness();
        } else if let Self::CreateRule { rule, .. } = self {
            rule.action.clear_disabled_stickiness();
        }
    }
}

fn task_feature(task: &NewTask) -> Option<&'static str> {
    let is_new = task.settings.volume_gib.is_some()
        || task.settings.size.ephemeral_storage_gib.is_some()
        || task.overrides.iter().any(|container| {
            container.size.ephemeral_storage_gib.is_some()
                || !container.environment_files.is_empty()
        });
    is_new.then_some("EBS volumes, and overrides of storage or environment files")
}

fn target_group_feature(spec: &TargetGroupSpec) -> Option<&'static str> {
    (!spec.declared.attributes.is_empty()).then_some("these target group attributes")
}

fn routing_feature(
    action: Option<&Action>,
    attributes: &[ListenerAttribute],
) -> Option<&'static str> {
    let is_new = |attribute| matches!(attribute, &ListenerAttribute::ServerHeader(_));
    let is_trust = |attribute| matches!(attribute, &ListenerAttribute::TrustedProxies(_));
    first([
        (attributes.iter().any(is_trust), "trusted proxies"),
        (
            action.is_some_and(Action::has_disabled_stickiness),
            "a duration for disabled stickiness",
        ),
        (
            attributes.iter().any(is_new),
            "routing.http.response.server.enabled",
        ),
    ])
}

fn volume_feature(change: &VolumeChange) -> Option<&'static str> {
    match change {
        VolumeChange::Delete(_) | VolumeChange::Purge(..) | VolumeChange::KeepSecret(..) => {
            Some("recoverable volume deletion")
        }
        VolumeChange::CheckCopies(..) | VolumeChange::KeepCurrentCopy(_) => {
            Some("the check of volume copies")
        }
        VolumeChange::AcknowledgeLosses(_) => Some("the report of lost writes"),
        VolumeChange::StartJob(job) => job.has_format_13.then_some("the report of lost writes"),
        VolumeChange::Configure(..)
        | VolumeChange::SetBucket(_)
        | VolumeChange::DeleteSnapshot(..)
        | VolumeChange::AdvanceJob(..)
        | VolumeChange::EndJob(..)
        | VolumeChange::LiftFence(_) => None,
    }
}
