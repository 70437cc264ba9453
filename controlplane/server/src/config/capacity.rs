//! Capacity provider drivers. Only a server's own settings can define one, so no API caller can run a program on a server.

use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;
use std::{fmt, io};

use roadstead_core::host_scaling::Policy;

use crate::webhook;

/// A capacity provider whose hosts the leader adds and removes.
#[derive(Debug, Clone)]
pub struct ManagedProvider {
    pub policy: Policy,
    pub driver: HostDriver,
    pub poll_interval: Duration,
}

#[derive(Debug, Clone)]
pub enum HostDriver {
    Program(PathBuf),
    Url(DriverUrl),
    AutoScaling {
        group: String,
        /// The termination hook to complete after a drain.
        lifecycle_hook: Option<String>,
    },
}

/// A URL that may receive join tokens.
#[derive(Clone)]
pub struct DriverUrl(pub(crate) reqwest::Url);

/// The URL may contain a password.
impl fmt::Debug for DriverUrl {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.0.scheme())
    }
}

impl FromStr for DriverUrl {
    type Err = io::Error;

    fn from_str(text: &str) -> io::Result<Self> {
        let url = webhook::check(text).map_err(io::Error::other)?;
        let is_loopback = matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]"));
        if url.scheme() == "http" && !is_loopback {
            return Err(io::Error::other(
                "the URL receives join tokens, so it must use https unless its host is localhost",
            ));
        }
        Ok(Self(url))
    }
}
