//! Records the user for whom each [`Automation`] acts.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::join::Role;
use crate::document::user;
use crate::principal::Principal;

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
}

impl Author {
    /// Returns the user's name, or `role/NAME`.
    #[must_use]
    pub fn identity(&self) -> String {
        match &self.principal {
            Principal::Operator(_) => {
                let name = crate::arn::short_name(&self.name);
                crate::wording::caller(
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
