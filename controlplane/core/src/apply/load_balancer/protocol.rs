//! Validates a listener's protocol, and changes its certificates.

use crate::id::{CertificateId, ListenerRef};
use crate::state::ClusterState;
use crate::state::load_balancer::protocol::ListenerProtocol;
use crate::state::load_balancer::{Action, Condition, Listener};
use crate::{Event, Exception, Rejection};

/// ALB allows 25 certificates per load balancer, plus the default. Here the limit is per listener.
const MAX_CERTIFICATES: usize = 26;
/// Maximum size of a CA bundle.
const MAX_AUTHORITY_BYTES: usize = 64 * 1024;

impl ClusterState {
    /// Checks that a listener's protocol is compatible with its rules and target groups.
    pub(super) fn check_listener_compatibility(
        &self,
        listener: &Listener,
    ) -> Result<(), Rejection> {
        let is_tcp = !listener.protocol.is_http();
        if !is_tcp
            && self
                .load_balancers
                .get(&listener.id.load_balancer)
                .is_some_and(|balancer| balancer.settings.is_network)
        {
            return Err(Rejection::validation(
                "the listeners of a network load balancer must use TCP, TLS, UDP or TCP_UDP",
            ));
        }
        let rules = listener.rules.iter().map(|(_, rule)| rule);
        for action in listener.actions() {
            for forward in action.forwards() {
                let group = self.target_groups.get(&forward.target_group);
                let protocol = group.map(|group| group.spec.protocol);
                if protocol.is_some_and(|protocol| !listener.protocol.can_forward_to(protocol)) {
                    return Err(Rejection::validation(format!(
                        "target group '{}' is not compatible with a listener that uses {}",
                        forward.target_group,
                        listener.protocol.name()
                    )));
                }
            }
        }
        if !matches!(listener.protocol, ListenerProtocol::Https(_))
            && listener.actions().any(|action| action.login().is_some())
        {
            return Err(Rejection::validation(
                "authenticate-oidc needs an HTTPS listener",
            ));
        }
        if rules.clone().any(|rule| {
            !rule.transforms.is_empty() && (is_tcp || rule.action.forwards().is_empty())
        }) {
            return Err(Rejection::validation(
                "transforms need a rule that forwards HTTP requests",
            ));
        }
        if !is_tcp {
            return Ok(());
        }
        if self
            .load_balancer(&listener.id.load_balancer)?
            .settings
            .web_acl
            .is_some()
        {
            return Err(Rejection::validation(
                "a load balancer with a web ACL can only have HTTP and HTTPS listeners",
            ));
        }
        let attributes = &listener.attributes;
        if !attributes.trusted_proxies.is_empty() {
            return Err(Rejection::validation(
                "trusted proxies need an HTTP or HTTPS listener; use the PROXY protocol for TCP",
            ));
        }
        if listener.protocol.has_udp()
            && (!listener.rules.is_empty()
                || attributes.proxy_protocol
                || attributes.requests_per_second > 0)
        {
            return Err(Rejection::validation(
                "a UDP listener cannot have rules, a rate limit or the PROXY protocol",
            ));
        }
        let plain = |action: &Action| {
            matches!(
                action,
                Action::Forward {
                    stickiness: None,
                    ..
                }
            )
        };
        if !listener.actions().all(plain) {
            return Err(Rejection::validation(
                "a TCP listener can only forward, without stickiness",
            ));
        }
        let mut conditions = rules.flat_map(|rule| &rule.conditions);
        let fits = |condition: &&Condition| {
            matches!(condition, Condition::HostHeader(_) | Condition::SourceIp(_))
        };
        match conditions.find(|condition| !fits(condition)) {
            Some(Condition::Regex { .. }) => Err(Rejection::validation(
                "regular expressions need an HTTP or HTTPS listener",
            )),
            Some(condition) => Err(Rejection::validation(format!(
                "a TCP listener does not support {} conditions; use host-header (the TLS server name) or source-ip",
                condition.field()
            ))),
            None => Ok(()),
        }
    }

    pub(super) fn check_protocol(&self, protocol: &ListenerProtocol) -> Result<(), Rejection> {
        let (ListenerProtocol::Https(tls) | ListenerProtocol::Tls(tls)) = protocol else {
            return Ok(());
        };
        if tls.certificates.is_empty() {
            return Err(Rejection::new(
                Exception::CertificateNotFound,
                format!(
                    "A certificate must be specified for {} listeners",
                    protocol.name()
                ),
            ));
        }
        if tls.certificates.len() > MAX_CERTIFICATES {
            return Err(Rejection::new(
                Exception::TooManyCertificates,
                format!("a listener has at most {MAX_CERTIFICATES} certificates"),
            ));
        }
        for (at, id) in tls.certificates.iter().enumerate() {
            self.certificate(id)?;
            if tls.certificates[..at].contains(id) {
                return Err(Rejection::validation(format!(
                    "certificate '{id}' is given twice"
                )));
            }
        }
        let authority = tls.client_authority.as_ref();
        if authority.is_some_and(|pem| pem.len() > MAX_AUTHORITY_BYTES) {
            return Err(Rejection::validation(format!(
                "the client authority must have at most {MAX_AUTHORITY_BYTES} bytes"
            )));
        }
        Ok(())
    }

    /// Adds certificates, skipping any that are already attached.
    pub(in crate::apply) fn add_listener_certificates(
        &mut self,
        id: &ListenerRef,
        certificates: &[CertificateId],
    ) -> Result<Vec<Event>, Rejection> {
        self.change_certificates(id, |known| {
            for certificate in certificates {
                if !known.contains(certificate) {
                    known.push(certificate.clone());
                }
            }
            Ok(())
        })
    }

    /// Removes certificates, but not the default one.
    pub(in crate::apply) fn remove_listener_certificates(
        &mut self,
        id: &ListenerRef,
        certificates: &[CertificateId],
    ) -> Result<Vec<Event>, Rejection> {
        self.change_certificates(id, |known| {
            if let Some(default) = known.first().filter(|certificate| certificates.contains(certificate)) {
                return Err(Rejection::new(
                    Exception::OperationNotPermitted,
                    format!("certificate '{default}' is the listener's default; modify the listener to give it another"),
                ));
            }
            known.retain(|certificate| !certificates.contains(certificate));
            Ok(())
        })
    }

    fn change_certificates(
        &mut self,
        id: &ListenerRef,
        change: impl FnOnce(&mut Vec<CertificateId>) -> Result<(), Rejection>,
    ) -> Result<Vec<Event>, Rejection> {
        let mut changed = self.listener(id)?.as_ref().clone();
        let (ListenerProtocol::Https(tls) | ListenerProtocol::Tls(tls)) = &mut changed.protocol
        else {
            return Err(Rejection::validation(format!(
                "the listener on port {} uses {} and has no certificates",
                changed.port,
                changed.protocol.name()
            )));
        };
        change(&mut tls.certificates)?;
        self.check_protocol(&changed.protocol)?;
        self.replace_listener(changed, false)
    }
}
