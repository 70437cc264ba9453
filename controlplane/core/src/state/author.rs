//! Records the user for whom each [`Automation`] acts.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::join::Role;
use crate::id::{ServiceId, VolumeId};
use crate::state::document::user;
use crate::state::principal::{Principal, Session};
use crate::state::schedule::ScheduleId;
use crate::wording;

/// The user who last defined an automation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Author {
    /// The user's name in the audit log.
    pub name: String,
    /// For temporary credentials, the role with the session's policies and tags. It does not expire with the credentials.
    pub principal: Principal,
    /// Distinguishes the user from a later one with the same name.
    pub user_id: Option<String>,
    /// The condition keys of the request, so that policies which depend on them decide the same later.
    pub address: Option<IpAddr>,
    pub is_secure: bool,
    pub region: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub infrastructure_role: Option<Arc<InfrastructureRole>>,
}

/// A role that a user has passed to ECS, so that it manages the resources of one Express service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InfrastructureRole {
    pub service: ServiceId,
    pub session: Session,
}

impl Author {
    /// Returns the user's name, or `role/NAME`.
    #[must_use]
    pub fn identity(&self) -> String {
        match &self.principal {
            Principal::Operator(_) => {
                let name = crate::arn::short_name(&self.name);
                wording::caller(
                    name.strip_suffix(&Role::Operator.holder(""))
                        .unwrap_or(name),
                )
            }
            Principal::User(name) => name.clone(),
            Principal::Session(session) => format!("role/{}", session.role),
        }
    }

    #[must_use]
    pub fn has_full_access(&self) -> bool {
        matches!(self.principal, Principal::Operator(_))
    }

    #[must_use]
    pub fn is_deleted(&self, state: &ClusterState) -> bool {
        match &self.principal {
            Principal::Operator(_) => false,
            Principal::User(name) => user::unique_id(state, name) != self.user_id,
            Principal::Session(_) => self.principal.role(state).is_none(),
        }
    }
}

/// A key of the stored state.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Automation {
    /// Also stands for a Scheduler schedule, and for the target of a rule that runs at set times.
    Schedule(ScheduleId),
    RuleTarget {
        rule: String,
        target: String,
    },
    /// The lifecycle hooks that call a URL.
    Hooks(ServiceId),
    /// By its key.
    DeploymentGroup(String),
    /// A scalable target with its policies and scheduled actions.
    Scaling(ServiceId),
    /// The actions of an alarm that scale or roll back a service.
    AlarmActions(String),
    /// A setting from `ctl volume configure`. A command in a volume's labels is part of its task definition.
    SnapshotCommand(VolumeId, String),
    /// By the key of the project.
    PreviewExpiry(String),
}

impl fmt::Display for Automation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Schedule(id) => write!(formatter, "schedule {}/{}", id.cluster, id.name),
            Self::RuleTarget { rule, target } => {
                write!(formatter, "target {target} of event rule {rule}")
            }
            Self::Hooks(service) => write!(formatter, "deployment hooks of service {service}"),
            Self::DeploymentGroup(key) => write!(formatter, "deployment group {key}"),
            Self::Scaling(service) => write!(formatter, "auto scaling of service {service}"),
            Self::AlarmActions(alarm) => write!(formatter, "service actions of alarm {alarm}"),
            Self::SnapshotCommand(id, setting) => {
                write!(formatter, "{setting} of volume {}/{}", id.cluster, id.name)
            }
            Self::PreviewExpiry(key) => {
                write!(formatter, "expiry of preview {}", key.replacen(':', "/", 1))
            }
        }
    }
}
