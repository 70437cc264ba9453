//! How a project wants its services to be reached. Released clients send these types as JSON, so never rename a field.

use std::collections::BTreeMap;

use roadstead_proto::console::ProjectSite;
use roadstead_proto::elb::AuthenticateOidcActionConfig;
use serde::{Deserialize, Serialize};

/// What the files and the command line declare about a site. It travels as JSON. An unknown field is an error, because it may be a
/// restriction.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Declaration {
    pub routes: Vec<Route>,
    pub environment: Environment,
    /// `--host` and the flags that accompany it.
    pub flags: ProjectSite,
    /// `--no-host`.
    pub forgets_host: bool,
    /// The project's own name, which is also that of its production environment.
    pub production: String,
    /// `None` for production.
    pub environment_name: Option<String>,
    /// The DNS label of a preview.
    pub preview: Option<String>,
    /// The preview has no password.
    pub is_public: bool,
}

/// The routing keys of one service.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Route {
    /// As the file has it.
    pub service: String,
    pub hosts: Vec<String>,
    /// Prefixes without a trailing slash. Without any, the service gets all requests that no other path matches.
    pub paths: Vec<String>,
    /// Host names that redirect to the first of `hosts`.
    pub redirects: Vec<String>,
    pub port: Option<i32>,
    pub health_path: Option<String>,
    pub sticky_seconds: Option<i32>,
    pub canary: Option<Canary>,
    pub access: Access,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Canary {
    pub percent: f64,
    pub seconds: i32,
}

#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Access {
    pub allowed: Vec<String>,
    pub trusted_proxies: Vec<String>,
    pub rate_limit: Option<u32>,
    /// Servers of 0.5.0 reject this field, so it is sent only if the file has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub burst: Option<u32>,
    /// The name of the header, and the secret that has its value.
    pub header: Option<(String, String)>,
    /// The name of the secret.
    pub password: Option<String>,
    pub login: Option<AuthenticateOidcActionConfig>,
    /// In a preview, a password takes the place of the three above.
    pub needs_own_password: bool,
}

impl Access {
    /// Returns whether a published port would let clients bypass it.
    #[must_use]
    pub fn restricts(&self) -> bool {
        !self.allowed.is_empty() || self.has_credential()
    }

    pub(super) fn has_credential(&self) -> bool {
        self.header.is_some() || self.password.is_some() || self.login.is_some()
    }
}

/// The settings of the environment that is deployed.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Environment {
    /// Replaces the project's main host name.
    pub host: Option<String>,
    pub ports: Ports,
}

/// Which of the file's ports are published.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
pub enum Ports {
    #[default]
    All,
    /// By the file's port: the environment's own.
    Only(BTreeMap<u16, u16>),
}

impl Ports {
    #[must_use]
    pub fn published(&self, port: u16) -> Option<u16> {
        match self {
            Self::All => Some(port),
            Self::Only(own) => own.get(&port).copied(),
        }
    }
}
