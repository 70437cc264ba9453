//! Requests that do not go to a group's own tasks: to registered addresses, to another region, or to another group.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::{TargetGroupSpec, group_not_found};
use crate::id::TargetGroupName;
use crate::state::ClusterState;
use crate::{Exception, Rejection};

const MAX_ADDRESSES: usize = 32;
const MAX_REGISTERED: usize = 1000;

/// A group's destinations other than its tasks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalTargets {
    /// Listeners of another control plane, which are the group's targets.
    pub remote: BTreeSet<SocketAddr>,
    /// The `Host` header for health checks, which remote rules match on. Defaults to the target's address if empty.
    pub health_check_host: String,
    /// The group that receives requests while this group has no healthy target.
    pub failover: Option<TargetGroupName>,
    /// Targets from `RegisterTargets`. They share the group's traffic with its tasks.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub registered: BTreeSet<SocketAddr>,
}

impl ClusterState {
    pub(crate) fn check_external_targets(
        &self,
        name: &TargetGroupName,
        spec: &TargetGroupSpec,
    ) -> Result<(), Rejection> {
        let refuse = |why: &str| {
            Err(Rejection::validation(format!(
                "target group '{name}' {why}"
            )))
        };
        let ExternalTargets {
            remote,
            failover,
            registered,
            ..
        } = &spec.elsewhere;
        if registered.len() > MAX_REGISTERED {
            return refuse(&format!(
                "can have at most {MAX_REGISTERED} registered targets"
            ));
        }
        if !registered.is_empty() && !remote.is_empty() {
            return refuse("cannot have both registered targets and remote addresses");
        }
        if remote.is_empty() && failover.is_none() {
            return Ok(());
        }
        // A raw connection has no header with which to detect a loop between two regions.
        if !spec.protocol.is_http() {
            return refuse("uses TCP; remote addresses and failover require HTTP or HTTPS");
        }
        if remote.len() > MAX_ADDRESSES {
            return refuse(&format!(
                "may have at most {MAX_ADDRESSES} remote addresses"
            ));
        }
        if !remote.is_empty() && self.services_of_group(name).next().is_some() {
            return refuse("belongs to a service; give the remote addresses a group of their own");
        }
        let Some(failover) = failover else {
            return Ok(());
        };
        if failover == name {
            return refuse("cannot fail over to itself");
        }
        let other = self.target_groups.get(failover);
        let other = &other.ok_or_else(|| group_not_found(failover))?.spec;
        if !other.protocol.is_http() || other.protocol_version != spec.protocol_version {
            return refuse(
                "can fail over only to an HTTP or HTTPS group of its own protocol version",
            );
        }
        Ok(())
    }

    pub(crate) fn check_none_fails_over_to(&self, name: &TargetGroupName) -> Result<(), Rejection> {
        let mut groups = self.target_groups.values();
        match groups.find(|group| group.spec.elsewhere.failover.as_ref() == Some(name)) {
            None => Ok(()),
            Some(user) => Err(Rejection::new(
                Exception::ResourceInUse,
                format!("Target group '{}' fails over to '{name}'", user.name),
            )),
        }
    }

    pub(in crate::state) fn check_takes_tasks(
        &self,
        name: &TargetGroupName,
    ) -> Result<(), Rejection> {
        let group = self.target_groups.get(name);
        if group.is_none_or(|group| group.spec.elsewhere.remote.is_empty()) {
            return Ok(());
        }
        Err(Rejection::invalid(format!(
            "Target group {name} has remote addresses. Give the service a group of its own."
        )))
    }
}
