//! Who asks, in the words of Identity and Access Management, and what they may do.

use roadstead_core::ClusterState;
use roadstead_core::id::{AccessKeyId, RoleName};
use roadstead_core::policy::Policy;
use roadstead_core::state::access_key::AccessKey;
use roadstead_core::state::role::Role;
use serde::{Deserialize, Serialize};

use crate::api::{
    document,
    iam::{managed_policy, user},
};

/// Who asks. An operator may do everything: whoever has the socket, a certificate as operator, or an access key whose user nobody has created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Principal {
    Operator(String),
    User(String),
    Session(Session),
}

/// Somebody who has taken a role, as the session's token says it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Session {
    pub(crate) role: RoleName,
    /// Tells the role from a later one of the same name.
    pub(crate) role_id: String,
    pub(crate) name: String,
    pub(crate) tags: Vec<(String, String)>,
}

impl Principal {
    /// Returns whose access key it is: that of a user, with the user's policies, or of an operator.
    pub(crate) fn of_key(state: &ClusterState, key: &AccessKey) -> Self {
        let name = key.user.clone();
        if key.of_user || user::exists(state, &name) {
            Self::User(name)
        } else {
            Self::Operator(name)
        }
    }

    /// Returns whether an access key is active, and is its own.
    pub(crate) fn has_key(&self, state: &ClusterState, id: &AccessKeyId) -> bool {
        state
            .access_keys
            .get(id)
            .is_some_and(|key| !key.inactive && Self::of_key(state, key) == *self)
    }

    /// Returns the name of the user, or of the role's session.
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Operator(name) | Self::User(name) => name,
            Self::Session(session) => &session.name,
        }
    }

    pub(crate) fn id(&self) -> String {
        match self {
            Self::Operator(name) | Self::User(name) => name.clone(),
            Self::Session(session) => format!("{}:{}", session.role_id, session.name),
        }
    }

    pub(crate) fn arn(&self, state: &ClusterState) -> String {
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

    /// Returns the role that it has taken, unless that is gone; another one may have its name by now.
    fn role<'a>(&self, state: &'a ClusterState) -> Option<&'a Role> {
        let Self::Session(session) = self else {
            return None;
        };
        let role = state.role(&session.role).ok()?;
        (role.id == session.role_id).then_some(role)
    }

    /// Returns what conditions call `aws:PrincipalArn`: for a session it is that of its role.
    pub(crate) fn principal_arn(&self, state: &ClusterState) -> String {
        match self.role(state) {
            Some(role) => state.arns().role(&role.path, &role.name),
            None => self.arn(state),
        }
    }

    /// Returns the names by which a trust policy means it and nobody else.
    pub(crate) fn own_names(&self, state: &ClusterState) -> Vec<String> {
        vec![self.arn(state), self.principal_arn(state)]
    }

    /// Returns the names by which a trust policy may mean it: its own, and those of the account.
    pub(crate) fn names(&self, state: &ClusterState) -> Vec<String> {
        let account = &state.identity.account;
        let mut names = self.own_names(state);
        names.extend([account.clone(), format!("arn:aws:iam::{account}:root")]);
        names
    }

    /// Returns what it may do; `None` is everything. A document that cannot be read allows nothing.
    pub(crate) fn policies(&self, state: &ClusterState) -> Option<Vec<Policy>> {
        let texts = match self {
            Self::Operator(_) => return None,
            Self::User(name) => user::policies(state, name),
            Self::Session(_) => {
                let role = self.role(state);
                return Some(role.map_or_else(Vec::new, |role| of_role(state, role)));
            }
        };
        Some(readable_policies(&texts))
    }
}

fn readable_policies(texts: &[String]) -> Vec<Policy> {
    let read = |text: &String| serde_json::from_str(text).ok();
    texts.iter().filter_map(read).collect()
}

/// Returns what who has a role may do.
pub(crate) fn of_role(state: &ClusterState, role: &Role) -> Vec<Policy> {
    let inline = role.inline_policies.values().cloned();
    let attached = role.attached_policies.iter();
    let attached = attached.filter_map(|arn| managed_policy::text(state, arn));
    readable_policies(&inline.chain(attached).collect::<Vec<_>>())
}

/// Returns all documents of a kind, without those that a newer version has written in another way.
pub(super) fn readable<T: document::Document>(state: &ClusterState) -> Vec<T> {
    let documents = state.documents_of(T::KIND);
    let read = documents.filter_map(|(_, text)| serde_json::from_str(text).ok());
    read.collect()
}
