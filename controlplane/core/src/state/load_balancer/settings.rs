//! Load balancer settings. Every load balancer host serves every listener, so most settings are stored only for AWS
//! clients to read back.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::Rejection;

const MAX_NAMES: usize = 50;
const MAX_ATTRIBUTES: usize = 50;
const MAX_SETTING_LENGTH: usize = 1024;
const MAX_ADDRESSES: usize = 16;
const DROP_INVALID_HEADERS: &str = "routing.http.drop_invalid_header_fields.enabled";
const IDLE_TIMEOUT: &str = "idle_timeout.timeout_seconds";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadBalancerSettings {
    pub subnets: Vec<String>,
    pub security_groups: Vec<String>,
    /// Whether the groups restrict clients. False for groups that version 0.2.0 stored, until all servers run 0.6.0.
    #[serde(default)]
    pub enforces_security_groups: bool,
    pub internal: bool,
    /// Whether its type is `network` instead of `application`.
    #[serde(default)]
    pub is_network: bool,
    pub ip_address_type: Option<String>,
    /// Explicitly set attributes, keyed by ELB name.
    pub attributes: BTreeMap<String, String>,
    /// The domain of its DNS name while the control plane has none: `localhost` under `ctl dev`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub domain: Option<String>,
    /// The host addresses its listeners are restricted to. If empty, all addresses not claimed by another load
    /// balancer.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub addresses: BTreeSet<IpAddr>,
    /// The ID of the web ACL that filters its requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub web_acl: Option<String>,
}

impl LoadBalancerSettings {
    pub(crate) fn check(&self) -> Result<(), Rejection> {
        let names = self.subnets.iter().chain(&self.security_groups);
        let texts = names.chain(self.attributes.keys());
        let mut texts = texts.chain(self.attributes.values());
        if self.subnets.len() + self.security_groups.len() > MAX_NAMES
            || self.attributes.len() > MAX_ATTRIBUTES
            || texts.any(|text| text.len() > MAX_SETTING_LENGTH)
        {
            return Err(Rejection::limit_exceeded(format!(
                "A load balancer may have {MAX_NAMES} subnets and security groups, and {MAX_ATTRIBUTES} attributes."
            )));
        }
        let is_unusable = |address: &IpAddr| address.is_unspecified() || address.is_multicast();
        if self.addresses.len() > MAX_ADDRESSES || self.addresses.iter().any(is_unusable) {
            return Err(Rejection::validation(format!(
                "A load balancer can have up to {MAX_ADDRESSES} addresses, and each must be a host's unicast address."
            )));
        }
        Ok(())
    }

    /// Returns its `IpAddressType`. Without one, a load balancer with subnets has AWS's default, and one from `ctl` serves all clients.
    #[must_use]
    pub fn address_type(&self) -> &str {
        let default = match self.subnets.is_empty() {
            true => "dualstack",
            false => "ipv4",
        };
        self.ip_address_type.as_deref().unwrap_or(default)
    }

    /// `None` leaves the timeouts to each node's configuration.
    #[must_use]
    pub fn idle_timeout_seconds(&self) -> Option<u32> {
        self.attributes.get(IDLE_TIMEOUT)?.parse().ok()
    }

    #[must_use]
    pub fn drops_invalid_headers(&self) -> bool {
        self.attributes
            .get(DROP_INVALID_HEADERS)
            .is_some_and(|value| value == "true")
    }

    /// Returns the keys of the changed attributes that are only stored.
    pub fn attributes_without_effect(&self) -> impl Iterator<Item = &String> {
        self.attributes.keys().filter(|key| {
            ![
                "deletion_protection.enabled",
                IDLE_TIMEOUT,
                DROP_INVALID_HEADERS,
            ]
            .contains(&key.as_str())
        })
    }

    /// Whether deletion protection is enabled.
    pub(crate) fn is_protected(&self) -> bool {
        let protected = self.attributes.get("deletion_protection.enabled");
        protected.is_some_and(|value| value == "true")
    }
}
