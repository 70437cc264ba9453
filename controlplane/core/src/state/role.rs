//! IAM roles and their policies. Policy documents are stored verbatim.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::tag::{self, TagChange};
use crate::id::RoleName;
use crate::{Exception, Rejection, Timestamp};

const MAX_NAME_LENGTH: usize = 64;
const MAX_DESCRIPTION_LENGTH: usize = 1_000;
/// AWS's limits, in characters.
const MAX_TRUST_POLICY_LENGTH: usize = 4_096;
const MAX_INLINE_POLICIES_LENGTH: usize = 10_240;
const MAX_ATTACHED: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Role {
    pub name: RoleName,
    /// `AROA` and 17 letters and digits.
    pub id: String,
    /// Begins and ends with a slash.
    pub path: String,
    pub description: Option<String>,
    /// Defines which principals may assume the role.
    pub trust_policy: String,
    pub max_session_seconds: u32,
    pub tags: Vec<(String, String)>,
    pub created_at: Timestamp,
    /// Policy documents, keyed by policy name.
    pub inline_policies: BTreeMap<String, String>,
    /// ARNs of managed policies.
    pub attached_policies: BTreeSet<String>,
    /// The ARN of the managed policy that limits all its permissions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub permissions_boundary: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RoleChange {
    Describe {
        description: Option<String>,
        max_session_seconds: Option<u32>,
    },
    SetTrustPolicy(String),
    PutPolicy {
        name: String,
        document: String,
    },
    DeletePolicy(String),
    AttachPolicy(String),
    DetachPolicy(String),
    /// Overwrites the values of existing tags.
    Tag(Vec<(String, String)>),
    Untag(Vec<String>),
    SetPermissionsBoundary(Option<String>),
}

impl Role {
    pub(crate) fn check(&self) -> Result<(), Rejection> {
        let name = self.name.as_str();
        let letter = |byte: u8| byte.is_ascii_alphanumeric() || b"_+=,.@-".contains(&byte);
        if !(1..=MAX_NAME_LENGTH).contains(&name.len()) || !name.bytes().all(letter) {
            return Err(Rejection::validation(format!(
                "RoleName must have 1 to {MAX_NAME_LENGTH} letters, digits and _+=,.@-, not '{name}'."
            )));
        }
        if !(3600..=43_200).contains(&self.max_session_seconds) {
            return Err(Rejection::validation(
                "MaxSessionDuration must be 3600 to 43200 seconds.",
            ));
        }
        let policies = self.inline_policies.iter();
        let policies = policies.map(|(name, document)| name.len() + document.len());
        for (what, length, max) in [
            (
                "The trust policy",
                self.trust_policy.len(),
                MAX_TRUST_POLICY_LENGTH,
            ),
            (
                "The description",
                self.description.as_ref().map_or(0, String::len),
                MAX_DESCRIPTION_LENGTH,
            ),
            (
                "All inline policies together",
                policies.sum(),
                MAX_INLINE_POLICIES_LENGTH,
            ),
            (
                "The list of attached policies",
                self.attached_policies.len(),
                MAX_ATTACHED,
            ),
        ] {
            if length > max {
                return Err(Rejection::limit_exceeded(format!(
                    "{what} of role {name} may have at most {max}, not {length}."
                )));
            }
        }
        tag::check(&self.tags)
    }

    pub(crate) fn change(&mut self, change: RoleChange) -> Result<(), Rejection> {
        let missing = |policy: &str| {
            Rejection::new(
                Exception::NoSuchEntity,
                format!("Role {} has no policy {policy}.", self.name),
            )
        };
        match change {
            RoleChange::Describe {
                description,
                max_session_seconds,
            } => {
                let description = description.or(self.description.take());
                self.description = description.filter(|text| !text.is_empty());
                self.max_session_seconds = max_session_seconds.unwrap_or(self.max_session_seconds);
            }
            RoleChange::SetTrustPolicy(document) => self.trust_policy = document,
            RoleChange::SetPermissionsBoundary(arn) => self.permissions_boundary = arn,
            RoleChange::PutPolicy { name, document } => {
                self.inline_policies.insert(name, document);
            }
            RoleChange::DeletePolicy(name) => {
                let removed = self.inline_policies.remove(&name);
                removed.ok_or_else(|| missing(&name))?;
            }
            RoleChange::AttachPolicy(arn) => {
                self.attached_policies.insert(arn);
            }
            RoleChange::DetachPolicy(arn) => {
                if !self.attached_policies.remove(&arn) {
                    return Err(missing(&arn));
                }
            }
            RoleChange::Tag(tags) => TagChange::add(tags).apply(&mut self.tags)?,
            RoleChange::Untag(keys) => TagChange::remove(keys).apply(&mut self.tags)?,
        }
        Ok(())
    }
}

impl ClusterState {
    /// Returns the role.
    ///
    /// # Errors
    /// `NoSuchEntity`.
    pub fn role(&self, name: &RoleName) -> Result<&Arc<Role>, Rejection> {
        self.roles.get(name).ok_or_else(|| {
            Rejection::new(
                Exception::NoSuchEntity,
                format!("The role with name {name} cannot be found."),
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;

    #[test]
    fn a_role_goes_without_policies_only() {
        let name = RoleName::new("web");
        let role = Role {
            permissions_boundary: None,
            name: name.clone(),
            id: "AROA".into(),
            path: "/".into(),
            description: None,
            trust_policy: "{}".into(),
            max_session_seconds: 3600,
            tags: Vec::new(),
            created_at: Timestamp(0),
            inline_policies: BTreeMap::new(),
            attached_policies: BTreeSet::new(),
        };
        let mut state = ClusterState::default();
        let create = Command::CreateRole { role };
        state.apply(create.clone()).unwrap();
        let again = state.apply(create).unwrap_err();
        assert_eq!(again.exception, Exception::EntityAlreadyExists);
        let change = |change| Command::ChangeRole {
            name: name.clone(),
            change,
        };
        let delete = Command::DeleteRole { name: name.clone() };
        state
            .apply(change(RoleChange::AttachPolicy("arn".into())))
            .unwrap();
        let refused = state.apply(delete.clone()).unwrap_err();
        assert_eq!(refused.exception, Exception::DeleteConflict);
        let detach = change(RoleChange::DetachPolicy("arn".into()));
        state.apply(detach.clone()).unwrap();
        let twice = state.apply(detach).unwrap_err();
        assert_eq!(twice.exception, Exception::NoSuchEntity);
        let long = change(RoleChange::PutPolicy {
            name: "p".into(),
            document: "x".repeat(MAX_INLINE_POLICIES_LENGTH),
        });
        assert_eq!(
            state.apply(long).unwrap_err().exception,
            Exception::LimitExceeded
        );
        state.apply(delete).unwrap();
        assert!(state.roles.is_empty());
    }
}
