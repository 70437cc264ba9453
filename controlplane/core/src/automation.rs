//! The things that a user defines and the leader does later, such as running a schedule.
//!
//! Each has an [author](crate::state::author), whose permissions the server checks whenever it acts. One that a version before 0.4.0
//! stored has no author, and runs unchecked.

use serde_json::Value;

use crate::alarm::Action;
use crate::id::{ClusterName, ServiceId, VolumeId};
use crate::scaling::alarm_rule;
use crate::state::author::Automation;
use crate::state::document::alarm::Alarm;
use crate::state::document::code_deploy::DeploymentGroup;
use crate::state::document::event_rule::{EventRule, Target};
use crate::state::document::project::Project;
use crate::state::document::scalable_target::ScalableTarget;
use crate::state::document::{self, Document, DocumentId, DocumentKind};
use crate::state::schedule::ScheduleId;
use crate::state::service::scaling::service_of;
use crate::state::service::{DeploymentChange, Failure, RolloutConfiguration};
use crate::state::volume::policy::is_command;
use crate::state::volume::{JobKind, VolumeChange};
use crate::{ClusterState, Command};

impl Automation {
    /// Returns every automation that can act, including paused ones.
    #[must_use]
    pub fn all(state: &ClusterState) -> Vec<Self> {
        let mut all = Vec::from_iter(state.schedules.keys().cloned().map(Self::Schedule));
        let services = state.active_services();
        let services = services.filter(|service| calls_url(&service.spec.rollout));
        all.extend(services.map(|service| Self::Hooks(service.id.clone())));
        all.extend(
            state
                .volumes
                .keys()
                .flat_map(|id| Self::of_volume(state, id)),
        );
        for kind in [
            EventRule::KIND,
            DeploymentGroup::KIND,
            ScalableTarget::KIND,
            Alarm::KIND,
            Project::KIND,
        ] {
            for (name, text) in state.documents_of(kind) {
                all.extend(in_document(kind, name, None, text));
            }
        }
        all
    }

    /// Returns the snapshot commands of a volume.
    #[must_use]
    pub fn of_volume(state: &ClusterState, id: &VolumeId) -> Vec<Self> {
        let commands = state
            .volumes
            .get(id)
            .into_iter()
            .flat_map(|volume| volume.protection.commands());
        commands
            .map(|(setting, _)| Self::SnapshotCommand(id.clone(), setting.clone()))
            .collect()
    }

    /// Returns the automations that a command creates or redefines. Pausing a schedule or tagging a document defines none.
    #[must_use]
    pub fn defined_by(state: &ClusterState, command: &Command) -> Vec<Self> {
        let defined = if let Command::ChangeDocument { id, before, after } = command {
            let after = after.as_deref();
            return after.map_or_else(Vec::new, |after| {
                in_document(id.kind, &id.name, before.as_deref(), after)
            });
        } else if let Command::PutSchedule { id, schedule, .. } = command {
            let known = state.schedules.get(id);
            known
                .is_none_or(|known| known.request != schedule.request)
                .then(|| Self::Schedule(id.clone()))
        } else if let Command::CreateService { id, spec, .. } = command {
            calls_url(&spec.rollout).then(|| Self::Hooks(id.clone()))
        } else if let Command::UpdateService { id, update, .. } = command {
            calls_url(&update.rollout).then(|| Self::Hooks(id.clone()))
        } else if let Command::ChangeVolumes {
            change: VolumeChange::Configure(id, settings),
            ..
        } = command
        {
            let commands = settings.iter().filter(|(setting, value)| {
                value
                    .as_ref()
                    .is_some_and(|value| is_command(setting, value))
            });
            return commands
                .map(|(setting, _)| Self::SnapshotCommand(id.clone(), setting.clone()))
                .collect();
        } else {
            None
        };
        Vec::from_iter(defined)
    }

    /// Returns the automations behind a command of the leader, each with its action for the audit log.
    #[must_use]
    pub fn acting_in(state: &ClusterState, command: &Command) -> Vec<(Self, &'static str)> {
        if let Command::RunSchedule { id, .. } = command {
            vec![(Self::Schedule(id.clone()), "ecs:RunTask")]
        } else if let Command::ScaleService { service, .. } = command {
            vec![(Self::Scaling(service.clone()), "ecs:UpdateService")]
        } else if let Command::ChangeDeployment {
            service,
            change: DeploymentChange::EndHook { .. },
            ..
        } = command
        {
            let deployment = state
                .services
                .get(service)
                .and_then(|service| service.deployment_in_progress());
            let hook = deployment.and_then(|deployment| deployment.progress.awaited_hook());
            let called = hook.filter(|hook| hook.url.is_some());
            Vec::from_iter(called.map(|_| (Self::Hooks(service.clone()), "roadstead:CallHook")))
        } else if let Command::ChangeDeployment {
            service,
            change:
                DeploymentChange::Fail {
                    failure: Failure::Alarm(name),
                    ..
                },
            ..
        } = command
            && state
                .alarms
                .get(name)
                .is_some_and(|alarm| alarm.rolls_back.contains(service))
        {
            vec![(Self::AlarmActions(name.clone()), "ecs:UpdateService")]
        } else if let Command::ChangeVolumes {
            change: VolumeChange::EndJob(job, _),
            ..
        } = command
            && let Some(job) = state.storage.jobs.get(job)
            && matches!(job.kind, JobKind::Snapshot(_))
        {
            let volumes = job.parts.iter().map(|part| &part.volume);
            let in_use = volumes.filter(|id| state.tasks_with_volume(id).next().is_some());
            let commands = in_use.flat_map(|id| Self::of_volume(state, id));
            commands
                .map(|command| (command, "ecs:ExecuteCommand"))
                .collect()
        } else {
            Vec::new()
        }
    }

    /// Returns false for a paused schedule or a disabled rule.
    #[must_use]
    pub fn is_enabled(&self, state: &ClusterState) -> bool {
        if let Self::Schedule(id) = self {
            state
                .schedules
                .get(id)
                .is_some_and(|schedule| schedule.next.is_some())
        } else if let Self::RuleTarget { rule, .. } = self {
            // The schedules of a rule without a pattern act in its place.
            matches!(
                document::find(state, rule),
                Ok(Some(EventRule {
                    is_enabled: true,
                    pattern: Some(_),
                    ..
                }))
            )
        } else {
            true
        }
    }

    #[must_use]
    pub fn cluster(&self) -> Option<ClusterName> {
        match self {
            Self::Schedule(ScheduleId { cluster, .. })
            | Self::Hooks(ServiceId { cluster, .. })
            | Self::Scaling(ServiceId { cluster, .. })
            | Self::SnapshotCommand(VolumeId { cluster, .. }, _) => Some(cluster.clone()),
            Self::PreviewExpiry(key) => Some(ClusterName::new(key.split_once(':')?.0)),
            Self::RuleTarget { .. } | Self::DeploymentGroup(_) | Self::AlarmActions(_) => None,
        }
    }

    /// Describes the effect of a refusal, for the problem list.
    #[must_use]
    pub fn consequence(&self) -> &'static str {
        match self {
            Self::Schedule(_) => "It starts no tasks",
            Self::RuleTarget { .. } => "A target receives no events",
            Self::Hooks(_) => "The hooks are not called, so deployments fail",
            Self::DeploymentGroup(_) => "It rejects deployments",
            Self::Scaling(_) => "The service does not scale",
            Self::AlarmActions(_) => "The alarm neither scales nor rolls back",
            Self::SnapshotCommand(..) => {
                "Scheduled snapshots are taken without snapshot-before and snapshot-after"
            }
            Self::PreviewExpiry(_) => "The preview is not deleted",
        }
    }

    /// Returns whether the resource that contains it exists. `apply` calls this, so it parses no document.
    pub(crate) fn is_stored(&self, state: &ClusterState) -> bool {
        let text = |kind, name: &str| state.documents.get(&DocumentId::new(kind, name));
        match self {
            Self::Schedule(id) => state.schedules.contains_key(id),
            Self::RuleTarget { rule, target } => text(EventRule::KIND, rule)
                .is_some_and(|text| text.contains(&format!("\"{target}\""))),
            Self::Hooks(id) => state.services.contains_key(id),
            Self::DeploymentGroup(key) => text(DeploymentGroup::KIND, key).is_some(),
            Self::Scaling(id) => text(ScalableTarget::KIND, &format!("service/{id}")).is_some(),
            Self::AlarmActions(name) => text(Alarm::KIND, name).is_some(),
            // A recovered volume must not run its commands without an author.
            Self::SnapshotCommand(id, _) => {
                state.volumes.contains_key(id)
                    || state.deleted_volumes().any(|deleted| deleted.id == *id)
            }
            Self::PreviewExpiry(key) => text(Project::KIND, key).is_some(),
        }
    }
}

/// Returns the services that an alarm scales or rolls back, even while its actions are disabled.
#[must_use]
pub fn services_changed_by(alarm: &Alarm) -> Vec<ServiceId> {
    let texts = alarm
        .definition
        .actions()
        .into_iter()
        .flat_map(|(_, texts)| texts);
    texts
        .filter_map(|text| match alarm_rule::action(text) {
            Action::RollBack(service) | Action::Scale { service, .. } => Some(service),
            Action::Call(_) => None,
        })
        .collect()
}

fn calls_url(rollout: &RolloutConfiguration) -> bool {
    rollout
        .hooks
        .iter()
        .flatten()
        .any(|hook| hook.url.is_some())
}

/// Returns the automations in a document that differ from those in its earlier text.
fn in_document(
    kind: DocumentKind,
    name: &str,
    before: Option<&str>,
    after: &str,
) -> Vec<Automation> {
    fn parse<T: Document>(text: &str) -> Option<T> {
        serde_json::from_str(text).ok()
    }
    let defined = if kind == DocumentKind::EventRule {
        let targets = |text| parse(text).map_or_else(Vec::new, |rule: EventRule| rule.targets);
        let old: Vec<Target> = before.map_or_else(Vec::new, targets);
        let new = targets(after)
            .into_iter()
            .filter(|target| !old.contains(target));
        return new
            .map(|target| Automation::RuleTarget {
                rule: name.to_owned(),
                target: target.id,
            })
            .collect();
    } else if kind == DocumentKind::DeploymentGroup {
        Some(Automation::DeploymentGroup(name.to_owned()))
    } else if [
        DocumentKind::ScalableTarget,
        DocumentKind::ScalingPolicy,
        DocumentKind::ScheduledAction,
    ]
    .contains(&kind)
    {
        let resource = untagged(after)["resource"].as_str().and_then(service_of);
        resource.map(Automation::Scaling)
    } else if kind == DocumentKind::MetricAlarm {
        let alarm = parse(after).filter(|alarm| !services_changed_by(alarm).is_empty());
        alarm.map(|_| Automation::AlarmActions(name.to_owned()))
    } else if kind == DocumentKind::Project {
        let expiry = parse(after).and_then(|project: Project| project.expires_at_ms);
        expiry.map(|_| Automation::PreviewExpiry(name.to_owned()))
    } else {
        None
    };
    Vec::from_iter(
        defined.filter(|_| before.is_none_or(|before| untagged(before) != untagged(after))),
    )
}

fn untagged(text: &str) -> Value {
    let mut document: Value = text.parse().unwrap_or_default();
    if let Some(fields) = document.as_object_mut() {
        fields.remove("tags");
    }
    document
}
