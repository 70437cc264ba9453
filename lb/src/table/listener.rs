//! Parses a listener's protocol, access control and rules.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::num::NonZeroU32;

use ipnet::IpNet;
use roadstead_proto::lb;

use super::shared_port::Claims;
use super::{TableError, port, rule};
use crate::addresses::{RateLimit, covers};
use crate::protocol::Transport;
use crate::routing::{Action, Condition, Rule};
use crate::tls::{Keyring, Tls, TlsPolicy};
use crate::web_acl::{IpSets, WebAcl};

/// A validated listener whose rules refer to target groups by ARN.
#[derive(Debug)]
pub(crate) struct ListenerDraft {
    pub(crate) arn: String,
    pub(crate) speaks: ClientProtocol,
    pub(crate) proxy_protocol: bool,
    pub(crate) access: Access,
    pub(crate) idle_timeout_seconds: u32,
    pub(crate) rate_limit: Option<RateLimit>,
    pub(crate) rules: Vec<Rule<String>>,
    pub(crate) web_acl: Option<WebAcl>,
    pub(crate) verifies_clients: bool,
    pub(crate) restrictions: Option<Box<Restrictions>>,
    pub(crate) claims: Claims,
}

/// The optional checks of each request. They are grouped so that a listener without any skips them in one step.
#[derive(Debug)]
pub(crate) struct Restrictions {
    pub(crate) tls_policy: Option<TlsPolicy>,
    pub(crate) drops_invalid_headers: bool,
    pub(crate) trusted_proxies: Vec<IpNet>,
}

impl Restrictions {
    fn read(listener: &lb::Listener) -> Result<Option<Box<Self>>, TableError> {
        let name = &listener.listener_arn;
        let trusted_proxies = ranges(name, &listener.trusted_proxies)?;
        let has_proxies = !trusted_proxies.is_empty();
        if has_proxies && !listener.protocol.starts_with("HTTP") {
            return Err(TableError::TrustedProxies {
                listener: name.clone(),
            });
        }
        let is_needed =
            listener.tls_policy.is_some() || listener.drops_invalid_headers || has_proxies;
        Ok(is_needed.then(|| {
            Box::new(Self {
                tls_policy: TlsPolicy::from_listener(listener),
                drops_invalid_headers: listener.drops_invalid_headers,
                trusted_proxies,
            })
        }))
    }
}

/// A listener's client-facing protocol.
#[derive(Debug, Clone)]
pub(crate) enum ClientProtocol {
    Http,
    Https(Tls),
    /// Relays raw connections.
    Tcp(TcpMatchMode),
    /// Terminates TLS and relays the plaintext.
    Tls(Tls),
}

/// The connection attributes that a TCP listener's rules match on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TcpMatchMode {
    Source,
    /// The source address and the TLS server name (SNI).
    Name,
}

/// Source address allow and deny lists.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Access {
    /// Empty allows all addresses.
    allowed: Vec<IpNet>,
    denied: Vec<IpNet>,
}

impl Access {
    pub(super) fn read(listener: &lb::Listener) -> Result<Self, TableError> {
        Ok(Self {
            allowed: ranges(&listener.listener_arn, &listener.allowed_source_ips)?,
            denied: ranges(&listener.listener_arn, &listener.denied_source_ips)?,
        })
    }

    /// Returns whether `address` may connect. The deny list takes precedence.
    pub(crate) fn admits(&self, address: IpAddr) -> bool {
        !covers(&self.denied, address)
            && (self.allowed.is_empty() || covers(&self.allowed, address))
    }
}

/// Reads a listener, whose rules forward to some of `groups`; returns its port with it.
pub(super) fn read(
    listener: &lb::Listener,
    groups: &BTreeMap<&str, Transport>,
    ip_sets: &IpSets,
    keyring: &mut Keyring,
) -> Result<(u16, ListenerDraft), TableError> {
    let name = &listener.listener_arn;
    let port = read_port(listener)?;
    let rules = rule::read_all(listener, groups)?;
    let web_acl = listener
        .web_acl
        .as_ref()
        .map(|acl| WebAcl::new(acl, ip_sets));
    let tls = keyring.tls(listener).map_err(|cause| TableError::Tls {
        listener: name.clone(),
        cause,
    })?;
    let draft = ListenerDraft {
        arn: name.clone(),
        speaks: match (listener.protocol.as_str(), tls) {
            ("HTTP", _) => ClientProtocol::Http,
            ("HTTPS", Some(tls)) => ClientProtocol::Https(tls),
            ("TCP", _) => tcp(name, &rules, groups)?,
            ("TLS", Some(tls)) => tcp(name, &rules, groups).and(Ok(ClientProtocol::Tls(tls)))?,
            (protocol, _) => {
                return Err(TableError::Protocol {
                    listener: name.clone(),
                    protocol: protocol.to_owned(),
                });
            }
        },
        proxy_protocol: listener.proxy_protocol,
        access: Access::read(listener)?,
        web_acl: web_acl
            .transpose()
            .map_err(|key| rule::unfit(name, "a valid web ACL rule", key))?,
        rate_limit: rate_limit(listener),
        idle_timeout_seconds: listener.idle_timeout_seconds,
        rules,
        verifies_clients: !listener.client_authority.is_empty(),
        restrictions: Restrictions::read(listener)?,
        claims: Claims::read(listener)?,
    };
    Ok((port, draft))
}

pub(super) fn read_port(listener: &lb::Listener) -> Result<u16, TableError> {
    port(listener.port).ok_or_else(|| TableError::Port {
        listener: listener.listener_arn.clone(),
        port: listener.port,
    })
}

/// Validates a TCP listener's rules and returns its protocol.
fn tcp(
    listener: &str,
    rules: &[Rule<String>],
    groups: &BTreeMap<&str, Transport>,
) -> Result<ClientProtocol, TableError> {
    let listener = || listener.to_owned();
    if !rules.iter().all(is_for_tcp) {
        let listener = listener();
        return Err(TableError::TcpRule { listener });
    }
    let forwards = rules.iter().filter_map(|rule| match &rule.action {
        Action::Forward(forward) => Some(&forward.groups),
        Action::Redirect(_) | Action::Fixed(_) => None,
    });
    // A raw relayed connection cannot be wrapped in TLS toward the target.
    let mut names = forwards.flatten().map(|weighted| weighted.group.as_str());
    let tls = names.find(|name| groups.get(name) == Some(&Transport::Tls));
    if let Some(group) = tls {
        let (listener, group) = (listener(), group.to_owned());
        return Err(TableError::TcpTarget { listener, group });
    }
    let by_name = rules.iter().any(asks_for_the_name);
    Ok(ClientProtocol::Tcp(if by_name {
        TcpMatchMode::Name
    } else {
        TcpMatchMode::Source
    }))
}

fn is_for_tcp(rule: &Rule<String>) -> bool {
    let asks =
        |condition: &Condition| matches!(condition, Condition::Host(_) | Condition::Source(_));
    matches!(&rule.action, Action::Forward(forward) if forward.stickiness.is_none())
        && rule.conditions.iter().all(asks)
        && rule.filters.is_none()
}

fn asks_for_the_name(rule: &Rule<String>) -> bool {
    let mut conditions = rule.conditions.iter();
    conditions.any(|condition| matches!(condition, Condition::Host(_)))
}

fn ranges(listener: &str, texts: &[String]) -> Result<Vec<IpNet>, TableError> {
    let each = texts.iter().map(|text| rule::source(listener, text));
    each.collect()
}

/// The burst defaults to one second's worth of requests.
fn rate_limit(listener: &lb::Listener) -> Option<RateLimit> {
    let requests_per_second = NonZeroU32::new(listener.requests_per_second)?;
    Some(RateLimit {
        requests_per_second,
        burst: NonZeroU32::new(listener.burst).unwrap_or(requests_per_second),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denial_counts_more_than_a_permission_and_an_empty_list_permits_all() {
        let ranges = |texts: &[&str]| texts.iter().map(|text| text.parse().unwrap()).collect();
        let access = |allowed: &[&str], denied: &[&str]| Access {
            allowed: ranges(allowed),
            denied: ranges(denied),
        };
        let admits = |access: &Access, text: &str| access.admits(text.parse().unwrap());
        assert!(admits(&access(&[], &[]), "192.0.2.1"));
        let office = access(&["192.0.2.0/24", "2001:db8::/32"], &["192.0.2.66/32"]);
        assert!(admits(&office, "192.0.2.1"));
        assert!(admits(&office, "::ffff:192.0.2.1"));
        assert!(admits(&office, "2001:db8::1"));
        assert!(!admits(&office, "192.0.2.66"));
        assert!(!admits(&office, "198.51.100.1"));
        assert!(!admits(&access(&[], &["192.0.2.0/24"]), "192.0.2.1"));
    }
}
