//! IAM users, and the roles that `ctl operator grant` gives them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::login_provider::Membership;
use super::{Document, DocumentKind};
use crate::id::ClusterName;
use crate::{ClusterState, Timestamp};

/// A stored user.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct User {
    pub name: String,
    pub id: String,
    pub path: String,
    pub created_at: Timestamp,
    pub tags: Vec<(String, String)>,
    pub inline_policies: BTreeMap<String, String>,
    pub attached_policies: BTreeSet<String>,
    /// Roles granted with `ctl operator`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub grants: Vec<Grant>,
    /// The ARN of the managed policy that limits all its permissions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub permissions_boundary: Option<String>,
    /// Present once the user has logged in through a group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub membership: Option<Membership>,
}

impl Document for User {
    const KIND: DocumentKind = DocumentKind::User;
}

/// Returns whether the user has been created.
pub fn exists(state: &ClusterState, name: &str) -> bool {
    super::is_stored::<User>(state, name)
}

/// Returns the ID that distinguishes a user from an earlier one with the same name.
pub fn unique_id(state: &ClusterState, name: &str) -> Option<String> {
    Some(super::find::<User>(state, name).ok()??.id)
}

/// Returns a user's ARN, including its path if the user exists.
pub fn arn(state: &ClusterState, name: &str) -> String {
    let user = super::find::<User>(state, name).ok().flatten();
    let path = user.map_or_else(|| "/".to_owned(), |user| user.path);
    format!("arn:aws:iam::{}:user{path}{name}", state.identity.account)
}

/// Each role includes the permissions of the previous one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OperatorRole {
    Viewer,
    Operator,
    Admin,
}

impl OperatorRole {
    pub const ALL: [Self; 3] = [Self::Viewer, Self::Operator, Self::Admin];

    pub fn name(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Operator => "operator",
            Self::Admin => "admin",
        }
    }
}

/// A role in one cluster, or everywhere.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub role: OperatorRole,
    pub cluster: Option<ClusterName>,
}
