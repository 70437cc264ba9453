//! The API calls of a plan.

use std::collections::BTreeSet;

use roadstead_core::delegation;
use roadstead_core::state::release::Verb;
use roadstead_proto::acm::RequestCertificateRequest;
use roadstead_proto::console::{PutScheduleRequest, SwitchProtocolRequest};
use roadstead_proto::ecs::{
    CreateServiceRequest, RegisterTaskDefinitionRequest, UpdateServiceRequest,
};
use roadstead_proto::elb::{
    CreateListenerRequest, CreateLoadBalancerRequest, CreateRuleRequest, CreateTargetGroupRequest,
    ModifyListenerRequest, ModifyRuleRequest, ModifyTargetGroupRequest,
};
use roadstead_proto::secretsmanager::{
    CreateSecretRequest, PutSecretValueRequest, UpdateSecretVersionStageRequest,
};
use roadstead_proto::{acm, elb};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::arn::last_part;
use crate::fields::Values;
use crate::scaling;
use crate::spec::Job;

/// Resources that may not exist yet have names in the requests, which become ARNs when the action is applied.
///
/// A running release stores its actions as JSON, so never rename a variant.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Action {
    Keep,
    CreateCluster,
    Register(Box<RegisterTaskDefinitionRequest>),
    CreateTargetGroup(Box<CreateTargetGroupRequest>),
    ModifyTargetGroup(Box<ModifyTargetGroupRequest>),
    CreateLoadBalancer(Box<CreateLoadBalancerRequest>),
    CreateListener(Box<CreateListenerRequest>),
    ModifyListener(Box<ModifyListenerRequest>),
    CreateRule(Box<CreateRuleRequest>),
    ModifyRule(Box<ModifyRuleRequest>),
    /// Holds the listener's ARN.
    DeleteListener(String),
    /// Holds the rule's ARN.
    DeleteRule(String),
    CreateService(Box<CreateServiceRequest>),
    UpdateService(Box<UpdateServiceRequest>),
    DeleteService,
    CreateScaling(Box<scaling::Put>),
    ModifyScaling(Box<scaling::Put>),
    /// Also switches the listeners that forward to the group.
    SwitchProtocol(Box<SwitchProtocolRequest>, Box<ModifyTargetGroupRequest>),
    #[serde(skip)]
    CreateSecret(Box<CreateSecretRequest>),
    #[serde(skip)]
    PutSecret(Box<PutSecretValueRequest>),
    #[serde(skip)]
    RestoreSecret(Box<UpdateSecretVersionStageRequest>),
    RequestCertificate(Box<RequestCertificateRequest>),
    RunJob(Box<Job>),
    CreateSchedule(Box<PutScheduleRequest>),
    ModifySchedule(Box<PutScheduleRequest>),
    DeleteSchedule,
    /// The control plane cannot make this change. The text names an alternative.
    Impossible(String),
    /// Only its tags can change.
    ModifyLoadBalancer,
    /// The stored form of a change that includes tags.
    WithTags(Box<Action>, Retag),
}

/// Tags have their own operations.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Retag {
    arn: String,
    added: Vec<Json>,
    removed: Vec<String>,
}

impl Retag {
    /// Returns `None` if no tag is among the changed fields.
    pub(crate) fn new(
        arn: Option<String>,
        changed: &BTreeSet<String>,
        desired: &Values,
    ) -> Option<Self> {
        let mut tags = Self {
            arn: arn?,
            ..Self::default()
        };
        for path in changed {
            match (path.strip_prefix("tags."), desired.get(path)) {
                (Some(_), Some(tag)) => tags.added.push(tag.json[0].clone()),
                (Some(key), None) => tags.removed.push(key.to_owned()),
                (None, _) => {}
            }
        }
        Some(tags).filter(|tags| !tags.calls().is_empty())
    }

    #[must_use]
    pub fn calls(&self) -> Vec<scaling::Call> {
        let Self {
            arn,
            added,
            removed,
        } = self;
        let calls = if arn.split(':').nth(2) == Some("ecs") {
            [
                (
                    "ecs:UntagResource",
                    json!({"resourceArn": arn, "tagKeys": removed}),
                ),
                (
                    "ecs:TagResource",
                    json!({"resourceArn": arn, "tags": added}),
                ),
            ]
        } else {
            [
                (
                    "elasticloadbalancing:RemoveTags",
                    json!({"ResourceArns": [arn], "TagKeys": removed}),
                ),
                (
                    "elasticloadbalancing:AddTags",
                    json!({"ResourceArns": [arn], "Tags": added}),
                ),
            ]
        };
        let counts = calls.into_iter().zip([removed.len(), added.len()]);
        counts
            .filter_map(|(call, count)| (count > 0).then_some(call))
            .collect()
    }
}

impl Action {
    /// Tags the resource that the action creates, so that the operators of a cluster manage it.
    pub fn delegate_to(&mut self, cluster: &str) {
        let (key, value) = (Some(delegation::TAG.to_owned()), Some(cluster.to_owned()));
        let tags = match self {
            Self::CreateTargetGroup(request) => &mut request.tags,
            Self::CreateLoadBalancer(request) => &mut request.tags,
            Self::RequestCertificate(request) => return request.tags.push(acm::Tag { key, value }),
            _ => return,
        };
        tags.retain(|tag| tag.key != key);
        tags.push(elb::Tag { key, value });
    }

    #[must_use]
    pub fn verb(&self) -> Verb {
        match self {
            Self::Keep => Verb::Keep,
            Self::CreateCluster
            | Self::CreateTargetGroup(_)
            | Self::CreateLoadBalancer(_)
            | Self::CreateListener(_)
            | Self::CreateRule(_)
            | Self::CreateScaling(_)
            | Self::CreateSecret(_)
            | Self::RequestCertificate(_)
            | Self::CreateSchedule(_)
            | Self::CreateService(_) => Verb::Create,
            Self::Register(_) => Verb::Register,
            Self::ModifyTargetGroup(_)
            | Self::ModifyListener(_)
            | Self::ModifyRule(_)
            | Self::ModifyScaling(_)
            | Self::SwitchProtocol(..)
            | Self::ModifySchedule(_)
            | Self::ModifyLoadBalancer
            | Self::PutSecret(_)
            | Self::RestoreSecret(_)
            | Self::WithTags(..)
            | Self::UpdateService(_) => Verb::Change,
            Self::DeleteListener(_)
            | Self::DeleteRule(_)
            | Self::DeleteService
            | Self::DeleteSchedule => Verb::Delete,
            Self::RunJob(_) => Verb::Run,
            Self::Impossible(_) => Verb::Impossible,
        }
    }

    /// Returns whether it is written together with the release, and not as one of its steps.
    #[must_use]
    pub fn is_prerequisite(&self) -> bool {
        *self == Self::CreateCluster || self.writes_secret()
    }

    #[must_use]
    pub fn writes_secret(&self) -> bool {
        matches!(
            self,
            Self::CreateSecret(_) | Self::PutSecret(_) | Self::RestoreSecret(_)
        )
    }

    /// Returns whether it may contain a login's client secret, or the URL of a hook or an alarm.
    #[must_use]
    pub fn has_secret(&self) -> bool {
        let has_login = |actions: &[roadstead_proto::elb::Action]| {
            actions
                .iter()
                .any(|action| action.authenticate_oidc_config.is_some())
        };
        let configuration = match self {
            Self::WithTags(action, _) => return action.has_secret(),
            Self::CreateListener(request) => return has_login(&request.default_actions),
            Self::ModifyListener(request) => return has_login(&request.default_actions),
            Self::CreateRule(request) => return has_login(&request.actions),
            Self::ModifyRule(request) => return has_login(&request.actions),
            Self::CreateScaling(put) | Self::ModifyScaling(put) => {
                return put.policy_query().is_some();
            }
            Self::CreateService(request) => &request.deployment_configuration,
            Self::UpdateService(request) => &request.deployment_configuration,
            _ => return false,
        };
        configuration
            .as_ref()
            .is_some_and(|configuration| !configuration.lifecycle_hooks.is_empty())
    }

    /// Replaces a family with the `FAMILY:REVISION` that `revision` returns for it.
    ///
    /// Families belong to no cluster, and any operator can add a revision to one. A request that named only the family would run
    /// whichever revision is the newest at that moment.
    pub fn pin(&mut self, revision: &dyn Fn(&str) -> Option<String>) {
        let reference = match self {
            Self::WithTags(action, _) => return action.pin(revision),
            Self::CreateService(request) => &mut request.task_definition,
            Self::UpdateService(request) => &mut request.task_definition,
            Self::RunJob(job) => &mut job.run.task_definition,
            Self::CreateSchedule(request) | Self::ModifySchedule(request) => {
                &mut request.run_task.get_or_insert_default().task_definition
            }
            _ => return,
        };
        if let Some(pinned) = reference.as_deref().map(last_part).and_then(revision) {
            *reference = Some(pinned);
        }
    }
}
