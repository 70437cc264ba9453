//! One change of a release.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strum::{Display, IntoStaticStr};

use crate::id::{DeploymentId, ServiceName, TargetGroupName, TaskDefinitionId, TaskId};
use crate::state::sealed::Sealed;
use crate::state::service::ResolvedImage;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    pub kind: Kind,
    pub name: String,
    pub verb: Verb,
    pub differences: Vec<Difference>,
    /// The planner's action. It is dropped when the release ends.
    pub action: Option<Payload>,
    /// The planner's description of the resource before this step, from which a rollback restores it. It has no secrets.
    pub before: Option<String>,
    /// For a service, the revision in `before`.
    pub previous_revision: Option<TaskDefinitionId>,
    /// The services whose deployments must complete first, and the jobs during which this step's service must have no task.
    pub waits_for: BTreeSet<String>,
    /// Final steps wait for all deployments, and are then applied together.
    pub is_final: bool,
    /// How often a failed job runs again.
    pub restarts: u32,
    /// `None` until the step is applied.
    pub outcome: Option<Outcome>,
    /// `None` for a resource that is always replaced whole, and before format 14.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<FieldChanges>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment: Option<Box<PlannedDeployment>>,
}

/// What the plan knows about a service's deployment, and the API's request cannot say.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PlannedDeployment {
    /// The digests that its tags had when the release was planned.
    pub images: Vec<ResolvedImage>,
    /// The digests to which a rollback returns.
    pub previous_images: Vec<ResolvedImage>,
    /// `None` if the release has no file, and leaves them as they are.
    pub dependents: Option<BTreeSet<ServiceName>>,
    pub moved_routes: Vec<[TargetGroupName; 2]>,
}

/// The fields of one resource that a file has declared, each with a digest of its value.
pub type DeclaredFields = BTreeMap<String, String>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldChanges {
    /// The fields that the step changes. A rollback restores only these.
    pub changed: BTreeSet<String>,
    /// The fields that belonged to the file before the step.
    pub declared_before: BTreeSet<String>,
    pub declared: DeclaredFields,
}

impl Step {
    #[must_use]
    pub fn new(verb: Verb, kind: Kind, name: &str) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            verb,
            differences: Vec::new(),
            action: None,
            before: None,
            previous_revision: None,
            waits_for: BTreeSet::new(),
            is_final: false,
            restarts: 0,
            outcome: None,
            fields: None,
            deployment: None,
        }
    }
}

/// JSON, which is sealed if it contains a secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload {
    Plain(String),
    Sealed(Sealed),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    /// The revision that was registered, deployed or run.
    pub revision: Option<TaskDefinitionId>,
    /// The service's deployment, unless that had already completed.
    pub deployment: Option<DeploymentId>,
    /// The newest attempts of a job, oldest first.
    pub tasks: Vec<TaskId>,
    pub attempts: u32,
}

/// A field that changes. An absent value has no text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    pub path: String,
    pub from: Option<String>,
    pub to: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum Verb {
    Create,
    Register,
    Run,
    Change,
    Delete,
    /// Only in a plan.
    Keep,
    /// Only in a plan.
    Impossible,
}

impl Verb {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display)]
#[strum(serialize_all = "lowercase")]
pub enum Kind {
    Project,
    Cluster,
    Files,
    Secret,
    Certificate,
    #[strum(serialize = "task definition")]
    TaskDefinition,
    #[strum(serialize = "target group")]
    TargetGroup,
    #[strum(serialize = "load balancer")]
    LoadBalancer,
    Listener,
    Rule,
    Service,
    Job,
    Schedule,
    #[strum(serialize = "scalable target")]
    ScalableTarget,
    #[strum(serialize = "scaling policy")]
    ScalingPolicy,
    #[strum(serialize = "scaling alarm")]
    ScalingAlarm,
    #[strum(serialize = "scheduled action")]
    ScheduledAction,
}
