//! IAM users, and the roles that `ctl operator grant` gives them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::Document;
use super::login_provider::Membership;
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
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr,
)]
#[strum(serialize_all = "lowercase")]
pub enum OperatorRole {
    Viewer,
    Operator,
    Admin,
}

impl OperatorRole {
    pub const ALL: [Self; 3] = [Self::Viewer, Self::Operator, Self::Admin];

    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// A role in one cluster, or everywhere.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub role: OperatorRole,
    pub cluster: Option<ClusterName>,
}

/// Returns whether IAM allows this user name. An email address may also contain an apostrophe.
#[must_use]
pub fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| {
        byte.is_ascii_alphanumeric()
            || b"_+=,.@-".contains(&byte)
            || (byte == b'\'' && name.contains('@'))
    };
    (1..=64).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// Returns whether two names belong to one person. Providers do not preserve the letter case of an email address.
#[must_use]
pub fn is_same_name(first: &str, second: &str) -> bool {
    first == second || (first.contains('@') && first.eq_ignore_ascii_case(second))
}

/// Returns the users with this name. Versions before 0.5.0 could store several spellings of an email address.
pub fn spellings<'a>(state: &'a ClusterState, name: &'a str) -> impl Iterator<Item = &'a str> {
    let names = state.documents_of(User::KIND).map(|(stored, _)| stored);
    names.filter(move |stored| is_same_name(stored, name))
}

/// Returns the stored spelling of a name, and prefers an exact match.
#[must_use]
pub fn stored_name<'a>(state: &'a ClusterState, name: &'a str) -> &'a str {
    if super::is_stored::<User>(state, name) {
        return name;
    }
    spellings(state, name).next().unwrap_or(name)
}

/// Returns a user name as one word of a shell command.
#[must_use]
pub fn shell_word(name: &str) -> String {
    name.replace('\'', "\\'")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;
    use crate::state::document::DocumentId;

    #[test]
    fn only_an_email_address_matches_in_another_letter_case() {
        let mut state = ClusterState::default();
        for name in ["Kim@example.com", "Bob", "al@example.com", "AL@example.com"] {
            let id = DocumentId {
                kind: User::KIND,
                name: name.to_owned(),
            };
            let (before, after) = (None, Some("{}".to_owned()));
            state
                .apply(Command::ChangeDocument { id, before, after })
                .unwrap();
        }

        assert_eq!(stored_name(&state, "kim@EXAMPLE.com"), "Kim@example.com");
        // The last name starts with the Kelvin sign, whose lower case is `k`.
        for name in [
            "bob",
            "al@example.com",
            "AL@example.com",
            "\u{212a}im@example.com",
        ] {
            assert_eq!(stored_name(&state, name), name);
        }
    }

    #[test]
    fn only_an_email_address_may_have_an_apostrophe() {
        assert!(is_valid_name("o'neil@example.com"));
        assert!(!is_valid_name("o'neil"));
        assert_eq!(shell_word("o'neil@example.com"), r"o\'neil@example.com");
    }
}
