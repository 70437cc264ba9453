//! Join tokens, admitted servers, and the certificate authority that signs their certificates.

use std::fmt;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::ClusterState;
use crate::Timestamp;
use crate::id::{ClusterName, JoinTokenId};

/// The role that a certificate grants its holder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Role {
    /// A member of the control plane.
    Server,
    Agent,
    LoadBalancer,
    /// A person or program with full access to the public API.
    Operator,
    /// A person whose access is limited by one user's policies.
    User,
}

impl Role {
    /// The roles that can be selected by name when creating a token.
    pub const ALL: [Self; 4] = [
        Self::Server,
        Self::Agent,
        Self::LoadBalancer,
        Self::Operator,
    ];

    /// Returns the name used in certificates and on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the name that identifies the holder in a certificate with this role.
    #[must_use]
    pub fn holder(self, id: &str) -> String {
        format!("{id}.{}.roadstead", self.name())
    }

    /// Looks up a role by name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.name() == name)
    }
}

/// A token for joining in a given role. Only a hash of its secret is stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinToken {
    pub id: JoinTokenId,
    pub role: Role,
    /// SHA-256 of the secret.
    pub secret_hash: Vec<u8>,
    pub created_at: Timestamp,
    pub expires_at: Timestamp,
    /// For [`Role::User`]: the user's name, and the ID that distinguishes it from a later user with that name.
    #[serde(default)]
    pub user: Option<(String, String)>,
    /// For [`Role::Agent`]: the only cluster that the host can join.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<ClusterName>,
}

/// A server that was admitted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Server {
    pub endpoint: String,
    /// Unique identifier of this admission, used to look up the assigned member ID.
    pub admission: String,
    pub admitted_at: Timestamp,
    /// A dismissed server cannot rejoin.
    pub dismissed: bool,
}

/// The certificate authority. Its key can impersonate any server, host or user.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authority {
    /// PEM
    pub certificate: String,
    /// PEM (PKCS #8)
    pub key: String,
}

impl fmt::Debug for Authority {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Authority").finish_non_exhaustive()
    }
}

impl ClusterState {
    /// Returns the server with this member ID, unless it was dismissed.
    #[must_use]
    pub fn admitted_server(&self, id: u64) -> Option<&Server> {
        let server = self.servers.get(&id)?;
        (!server.dismissed).then_some(server.as_ref())
    }

    /// Returns the member ID that an admission assigned.
    #[must_use]
    pub fn admitted(&self, admission: &str) -> Option<u64> {
        let mut servers = self.servers.iter();
        let found = servers.find(|(_, server)| server.admission == admission);
        found.map(|(id, _)| *id)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const NOW: Timestamp = Timestamp(1_000_000);

    fn token(id: &str) -> JoinToken {
        JoinToken {
            id: JoinTokenId::new(id),
            role: Role::Agent,
            secret_hash: vec![7; 32],
            created_at: NOW,
            expires_at: NOW.after(Duration::from_secs(60)),
            user: None,
            cluster: None,
        }
    }

    #[test]
    fn expired_tokens_go_when_the_next_one_is_made() {
        let mut state = ClusterState::default();
        state.create_join_token(token("a"), NOW).unwrap();
        state.create_join_token(token("b"), NOW).unwrap();
        assert_eq!(state.join_tokens.len(), 2);
        let later = NOW.after(Duration::from_secs(61));
        state.create_join_token(token("c"), later).unwrap();
        assert_eq!(state.join_tokens.len(), 1);
        state.delete_join_token(&JoinTokenId::new("c")).unwrap();
        let twice = state.delete_join_token(&JoinTokenId::new("c"));
        assert!(twice.unwrap_err().to_string().contains("was not found"));
    }

    #[test]
    fn a_servers_number_is_never_given_twice() {
        let mut state = ClusterState::default();
        let server = |admission: &str| Server {
            endpoint: "https://10.0.0.1:7443".into(),
            admission: admission.into(),
            admitted_at: NOW,
            dismissed: false,
        };
        state.admit_server(server("x"), 1).unwrap();
        assert_eq!(state.admitted("x"), Some(2));
        // The same address with an empty disk is a new server.
        state.admit_server(server("y"), 1).unwrap();
        assert_eq!(state.admitted("y"), Some(3));
        assert_eq!(state.admit_server(server("x"), 9).unwrap(), []);
        assert_eq!(state.dismiss_server(3).len(), 1);
        assert!(state.admitted_server(3).is_none() && state.admitted_server(2).is_some());
        state.admit_server(server("z"), 1).unwrap();
        assert_eq!(state.admitted("z"), Some(4));
    }

    #[test]
    fn the_authoritys_key_is_not_shown() {
        let authority = Authority {
            certificate: "certificate".into(),
            key: "secret".into(),
        };
        assert_eq!(format!("{authority:?}"), "Authority { .. }");
    }

    #[test]
    fn roles_are_read_back_by_name() {
        for role in Role::ALL {
            assert_eq!(Role::named(role.name()), Some(role));
        }
    }
}
