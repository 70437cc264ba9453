//! The OpenID Connect provider that operators log in with.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::user::{Grant, User};
use crate::state::sealed::Sealed;
use crate::{ClusterState, Timestamp};

/// The name of the only document of this kind.
pub const NAME: &str = "login-provider";

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Provider {
    /// Without `https://`.
    pub issuer: String,
    pub client_id: String,
    pub client_secret: Option<Sealed>,
    pub claim: String,
    /// Empty if the provider has no device flow.
    pub device_endpoint: String,
    pub token_endpoint: String,
    /// Requested in addition to `openid email profile`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups_claim: Option<String>,
    /// The roles of the provider's groups.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub groups: BTreeMap<String, Vec<Grant>>,
    /// The default flow, if an admin has chosen one or the provider has only the browser flow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flow: Option<Flow>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Flow {
    /// The authorization code flow with PKCE (RFC 7636) and a loopback redirect (RFC 8252).
    Browser,
    /// RFC 8628.
    Device,
}

impl Flow {
    pub const ALL: [Self; 2] = [Self::Browser, Self::Device];

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Browser => "browser",
            Self::Device => "device",
        }
    }
}

impl Provider {
    #[must_use]
    pub fn groups_claim(&self) -> &str {
        self.groups_claim.as_deref().unwrap_or("groups")
    }
}

/// A user's groups at their latest login. Only the groups that had a role are stored.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Membership {
    pub issuer: String,
    pub groups: Vec<String>,
    /// The provider does not announce that a user has left a group, so the groups expire with the login.
    pub expires_at: Timestamp,
}

/// Returns the roles that a user has through groups, each with the name of its group.
#[must_use]
pub fn group_grants(state: &ClusterState, user: &User, now: Timestamp) -> Vec<(String, Grant)> {
    let mut found = Vec::new();
    if let Some(membership) = &user.membership
        && now < membership.expires_at
        && let Ok(Some(provider)) = super::find::<Provider>(state, NAME)
        && provider.issuer == membership.issuer
    {
        for group in &membership.groups {
            let grants = provider.groups.get(group).into_iter().flatten();
            found.extend(grants.map(|grant| (group.clone(), grant.clone())));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::Command;
    use crate::state::document::{Document, DocumentId};

    #[test]
    fn a_group_role_needs_an_unexpired_login_at_the_current_provider() {
        let provider = json!({
            "issuer": "idp", "client_id": "ctl", "claim": "email", "device_endpoint": "", "token_endpoint": "",
            "groups": {"ops": [{"role": "Admin", "cluster": null}]},
        });
        let command = Command::ChangeDocument {
            id: DocumentId {
                kind: Provider::KIND,
                name: NAME.to_owned(),
            },
            before: None,
            after: Some(provider.to_string()),
        };
        let mut state = ClusterState::default();
        state.apply(command).unwrap();
        for (issuer, group, now, roles) in [
            ("idp", "ops", 9, 1),
            ("idp", "ops", 10, 0),
            ("former", "ops", 9, 0),
            ("idp", "sales", 9, 0),
        ] {
            let user = json!({
                "name": "alice", "id": "1", "path": "/", "created_at": 0, "tags": [], "inline_policies": {}, "attached_policies": [],
                "membership": {"issuer": issuer, "groups": [group], "expires_at": 10},
            });
            let grants = group_grants(
                &state,
                &serde_json::from_value(user).unwrap(),
                Timestamp(now),
            );
            assert_eq!(grants.len(), roles, "{issuer} {group} {now}");
        }
    }
}
