//! How a Compose file wants its services to be reached.

use std::collections::BTreeMap;

use roadstead_client::proto::elb::AuthenticateOidcActionConfig;

/// The routing keys of one service.
#[derive(Debug, Default, Clone, PartialEq)]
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

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Canary {
    pub percent: f64,
    pub seconds: i32,
}

#[derive(Debug, Default, Clone, PartialEq)]
pub struct Access {
    pub allowed: Vec<String>,
    pub trusted_proxies: Vec<String>,
    pub rate_limit: Option<u32>,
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
    pub fn restricts(&self) -> bool {
        !self.allowed.is_empty()
            || self.header.is_some()
            || self.password.is_some()
            || self.login.is_some()
    }
}

/// The settings of the environment that is deployed.
#[derive(Debug, Default, Clone, PartialEq)]
pub struct Environment {
    /// Replaces the project's main host name.
    pub host: Option<String>,
    pub ports: Ports,
}

/// Which of the file's ports are published.
#[derive(Debug, Default, Clone, PartialEq)]
pub enum Ports {
    #[default]
    All,
    /// By the file's port: the environment's own.
    Only(BTreeMap<u16, u16>),
}

impl Ports {
    pub fn published(&self, port: u16) -> Option<u16> {
        match self {
            Self::All => Some(port),
            Self::Only(own) => own.get(&port).copied(),
        }
    }
}
