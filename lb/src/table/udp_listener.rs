//! Reads a UDP listener.

use std::collections::BTreeMap;
use std::net::IpAddr;

use roadstead_proto::lb;

use super::shared_port::Claims;
use super::{Access, TableError, listener, rule};
use crate::protocol::Transport;
use crate::routing::{Action, Forward, Rule};

#[derive(Debug)]
pub(crate) struct UdpListener {
    pub(crate) port: u16,
    /// Empty: every address that no other listener on its port has.
    pub(crate) addresses: Vec<IpAddr>,
    pub(crate) access: Access,
    /// Names its target groups by ARN.
    pub(crate) forward: Forward<String>,
}

impl UdpListener {
    pub(super) fn read(
        listener: &lb::Listener,
        groups: &BTreeMap<&str, Transport>,
    ) -> Result<Self, TableError> {
        let has_options = listener.proxy_protocol
            || listener.requests_per_second > 0
            || listener.web_acl.is_some();
        match rule::read_all(listener, groups)?.as_slice() {
            [
                Rule {
                    action: Action::Forward(forward),
                    conditions,
                    filters: None,
                    ..
                },
            ] if conditions.is_empty() && !has_options => Ok(Self {
                port: listener::read_port(listener)?,
                addresses: Claims::read(listener)?.addresses,
                access: Access::read(listener)?,
                forward: forward.clone(),
            }),
            _ => Err(rule::unfit(
                &listener.listener_arn,
                "a protocol with rules, rate limits or PROXY headers",
                "UDP",
            )),
        }
    }
}
