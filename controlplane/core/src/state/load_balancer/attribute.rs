//! Listener attributes, such as source address filters and per-client rate limits.

use serde::{Deserialize, Serialize};

use super::condition::is_range;
use crate::Rejection;

const MAX_REQUESTS_PER_SECOND: u32 = 1_000_000;
const MAX_RANGES: usize = 100;

/// The settings of a listener that ELB does not have.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListenerAttributes {
    /// Rate limit per client address. 0 means unlimited.
    pub requests_per_second: u32,
    /// Maximum burst size. 0 means one second's worth of requests.
    pub burst: u32,
    /// CIDR ranges that may connect. If empty, all clients may.
    pub allowed_sources: Vec<String>,
    /// CIDR ranges that may not connect. Overrides `allowed_sources`.
    pub denied_sources: Vec<String>,
    /// CIDR ranges whose `X-Forwarded-For` header names the client.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trusted_proxies: Vec<String>,
    /// Whether connections start with a PROXY protocol header.
    #[serde(default)]
    pub proxy_protocol: bool,
    /// The name of ELB's security policy. `Listener::tls_policy` returns the policy in effect.
    #[serde(default)]
    pub ssl_policy: Option<String>,
    /// Whether the listener may share a port with another load balancer.
    #[serde(default)]
    pub shares_port: bool,
    /// Only stored: the load balancer never adds a `Server` header.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_header: Option<bool>,
    /// The default certificate's ARN as it was written, once Terraform has named one in another region than its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_arn: Option<String>,
}

/// A new value for one attribute. Updates list only changed attributes, so concurrent updates do not undo each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ListenerAttribute {
    RequestsPerSecond(u32),
    Burst(u32),
    AllowedSources(Vec<String>),
    DeniedSources(Vec<String>),
    ProxyProtocol(bool),
    SslPolicy(String),
    SharesPort,
    ServerHeader(bool),
    TrustedProxies(Vec<String>),
    CertificateArn(String),
}

impl ListenerAttributes {
    /// Returns the attributes with `changes` applied.
    ///
    /// # Errors
    /// Describes the first invalid value.
    pub fn changed(mut self, changes: Vec<ListenerAttribute>) -> Result<Self, Rejection> {
        for change in changes {
            match change {
                ListenerAttribute::RequestsPerSecond(number) => self.requests_per_second = number,
                ListenerAttribute::Burst(number) => self.burst = number,
                ListenerAttribute::AllowedSources(ranges) => self.allowed_sources = ranges,
                ListenerAttribute::DeniedSources(ranges) => self.denied_sources = ranges,
                ListenerAttribute::ProxyProtocol(on) => self.proxy_protocol = on,
                ListenerAttribute::SslPolicy(name) => self.ssl_policy = Some(name),
                ListenerAttribute::SharesPort => self.shares_port = true,
                ListenerAttribute::ServerHeader(on) => self.server_header = Some(on),
                ListenerAttribute::TrustedProxies(ranges) => self.trusted_proxies = ranges,
                ListenerAttribute::CertificateArn(arn) => self.certificate_arn = Some(arn),
            }
        }
        for (what, number) in [
            ("requests_per_second", self.requests_per_second),
            ("burst", self.burst),
        ] {
            if number > MAX_REQUESTS_PER_SECOND {
                return Err(Rejection::validation(format!(
                    "{what} must be at most {MAX_REQUESTS_PER_SECOND}, not {number}"
                )));
            }
        }
        if self.burst > 0 && self.requests_per_second == 0 {
            return Err(Rejection::validation(
                "a burst requires requests_per_second, which is 0; set the burst to 0 too",
            ));
        }
        check_ranges("allowed", &self.allowed_sources)?;
        check_ranges("denied", &self.denied_sources)?;
        check_ranges("trusted", &self.trusted_proxies)?;
        Ok(self)
    }
}

fn check_ranges(what: &str, ranges: &[String]) -> Result<(), Rejection> {
    if ranges.len() > MAX_RANGES {
        return Err(Rejection::validation(format!(
            "{what} sources must be at most {MAX_RANGES} address ranges"
        )));
    }
    match ranges.iter().find(|range| !is_range(range)) {
        Some(range) => Err(Rejection::validation(format!(
            "{what} source '{range}' is not an address range like 10.0.0.0/8 or 2001:db8::/32"
        ))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::ListenerAttribute::{AllowedSources, Burst, DeniedSources, RequestsPerSecond};
    use super::*;

    #[test]
    fn a_change_keeps_the_other_attributes() {
        let first = ListenerAttributes::default()
            .changed(vec![RequestsPerSecond(5), Burst(10)])
            .unwrap();
        let second = first.changed(vec![DeniedSources(vec!["10.0.0.0/8".to_owned()])]);
        let second = second.unwrap();
        assert_eq!((second.requests_per_second, second.burst), (5, 10));
        assert_eq!(second.denied_sources, ["10.0.0.0/8"]);
    }

    #[test]
    fn invalid_listener_attributes_are_named_in_the_error() {
        let many = vec!["10.0.0.0/8".to_owned(); MAX_RANGES + 1];
        for (change, names) in [
            (RequestsPerSecond(1_000_001), "1000001"),
            (Burst(1), "requests_per_second"),
            (AllowedSources(vec!["10.0.0.1".to_owned()]), "10.0.0.1"),
            (DeniedSources(many), "at most 100"),
        ] {
            let refused = ListenerAttributes::default().changed(vec![change]);
            let message = refused.unwrap_err().message;
            assert!(message.contains(names), "{message}");
        }
    }
}
