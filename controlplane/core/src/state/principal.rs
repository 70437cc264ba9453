//! The caller of a request, as IAM names it. Console sessions and session tokens store these types.

use serde::{Deserialize, Serialize};

use crate::ClusterState;
use crate::id::{AccessKeyId, RoleName};
use crate::state::access_key::AccessKey;
use crate::state::document::user;
use crate::state::role::Role;

/// The caller of a request.
///
/// An operator has full access. This covers callers that use the local socket, an operator certificate, or an access
/// key whose user was never created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Principal {
    Operator(String),
    User(String),
    Session(Session),
}

/// An assumed-role session, as encoded in its token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    pub role: RoleName,
    /// Distinguishes the role from a later one with the same name.
    pub role_id: String,
    pub name: String,
    pub tags: Vec<(String, String)>,
    /// If there are any session policies, inline or managed, one of them must also allow each action.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub policy: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub policy_arns: Vec<String>,
}

impl Session {
    #[must_use]
    pub fn new(role: &Role, name: String) -> Self {
        Self {
            role: role.name.clone(),
            role_id: role.id.clone(),
            name,
            tags: Vec::new(),
            policy: None,
            policy_arns: Vec::new(),
        }
    }
}

impl Principal {
    /// Returns an access key's owner: a user, whose policies then apply, or an operator.
    pub fn of_key(state: &ClusterState, key: &AccessKey) -> Self {
        let name = key.user.clone();
        if key.of_user || user::exists(state, &name) {
            Self::User(name)
        } else {
            Self::Operator(name)
        }
    }

    /// Returns whether the access key is active and belongs to this principal.
    pub fn has_key(&self, state: &ClusterState, id: &AccessKeyId) -> bool {
        state
            .access_keys
            .get(id)
            .is_some_and(|key| !key.inactive && Self::of_key(state, key) == *self)
    }

    /// Returns the name of the user, or of the role's session.
    pub fn name(&self) -> &str {
        match self {
            Self::Operator(name) | Self::User(name) => name,
            Self::Session(session) => &session.name,
        }
    }

    pub fn id(&self) -> String {
        match self {
            Self::Operator(name) | Self::User(name) => name.clone(),
            Self::Session(session) => format!("{}:{}", session.role_id, session.name),
        }
    }

    pub fn arn(&self, state: &ClusterState) -> String {
        match self {
            Self::Operator(name) | Self::User(name) => user::arn(state, name),
            Self::Session(session) => {
                let (account, role) = (&state.identity.account, &session.role);
                format!(
                    "arn:aws:sts::{account}:assumed-role/{role}/{}",
                    session.name
                )
            }
        }
    }

    /// Returns the assumed role, or `None` if it was deleted, even if a new role has the same name.
    pub fn role<'a>(&self, state: &'a ClusterState) -> Option<&'a Role> {
        let Self::Session(session) = self else {
            return None;
        };
        let role = state.role(&session.role).ok()?;
        (role.id == session.role_id).then_some(role)
    }

    /// Returns the value of `aws:PrincipalArn`. For a session, this is the role's ARN.
    pub fn principal_arn(&self, state: &ClusterState) -> String {
        match self.role(state) {
            Some(role) => state.arns().role(&role.path, &role.name),
            None => self.arn(state),
        }
    }

    /// Returns the names that identify this principal specifically in a trust policy.
    pub fn own_names(&self, state: &ClusterState) -> Vec<String> {
        vec![self.arn(state), self.principal_arn(state)]
    }

    /// Returns all names that match this principal in a trust policy, including those of its account.
    pub fn names(&self, state: &ClusterState) -> Vec<String> {
        let account = &state.identity.account;
        let mut names = self.own_names(state);
        names.extend([account.clone(), format!("arn:aws:iam::{account}:root")]);
        names
    }
}
