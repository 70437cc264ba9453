//! The part of a table entry that declares permissions, auditing and routing.

use roadstead_core::id::ClusterName;
use roadstead_core::state::document::user::OperatorRole;
use roadstead_wire::json::Value;

use super::check::{Check, Request, Requirement};
use super::on::Subject;
use crate::access::grant::MinimumRole;
use crate::access::permission::Permission;

/// Decides whether a permitted call is audited. A denied call always is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    /// Changes no resource. Not audited.
    Read,
    /// Returns a secret. Audited.
    ReadSecret,
    Write,
}

/// Returns the ARNs that a request names.
type Resources = fn(&Subject<'_>) -> Vec<String>;

/// Where an operation's permissions come from.
#[derive(Debug, Clone, Copy)]
pub(super) enum Source {
    Own,
    SameAs(&'static str),
    ByRequest(fn(&Request<'_>) -> Requirement),
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Spec {
    pub(super) source: Source,
    pub(super) access: Access,
    pub(super) role: MinimumRole,
    pub(super) resources: &'static [Resources],
    pub(super) in_cluster: bool,
    pub(super) owner: Option<fn(&Subject<'_>) -> Option<ClusterName>>,
    pub(super) also: Option<fn(&Subject<'_>) -> Vec<Permission>>,
    pub(super) console_alias: Option<fn(&Value) -> Check>,
    pub(super) operation_field: Option<&'static str>,
    pub(crate) unsigned: bool,
    pub(crate) on_leader: bool,
    pub(crate) large: bool,
    pub(super) direct: Option<Direct>,
}

/// Why a write operation cannot be a transaction.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Direct {
    /// It streams, or acts outside its store.
    OtherEffects,
    /// It waits for hosts or for other writers, which a copy of the state does not show.
    Waits,
    /// It writes once, and its response depends on that write's place in the log.
    ResultFromLog,
    /// It calls other operations, or opens its own transactions.
    Wrapper,
    /// Its permissions depend on the request, but it never writes.
    OnlyReads,
}

const fn spec(source: Source, access: Access, role: MinimumRole) -> Spec {
    Spec {
        source,
        access,
        role,
        resources: &[],
        in_cluster: false,
        owner: None,
        also: None,
        console_alias: None,
        operation_field: None,
        unsigned: false,
        on_leader: false,
        large: false,
        direct: None,
    }
}

pub(crate) const fn read(role: MinimumRole) -> Spec {
    spec(Source::Own, Access::Read, role)
}

pub(crate) const fn read_secret(role: MinimumRole) -> Spec {
    spec(Source::Own, Access::ReadSecret, role)
}

/// The handler runs on a copy of the state, and its writes are committed together when it succeeds. It runs again after a conflict, so
/// it must have no other effects. [`Spec::direct`] opts out.
pub(crate) const fn write(role: MinimumRole) -> Spec {
    spec(Source::Own, Access::Write, role)
}

/// The operation has no action of its own. It is checked and audited as the operation with this action.
pub(crate) const fn same_as(action: &'static str) -> Spec {
    delegated(Source::SameAs(action))
}

/// The action depends on the request.
pub(crate) const fn by_request(requirement: fn(&Request<'_>) -> Requirement) -> Spec {
    delegated(Source::ByRequest(requirement))
}

/// Access and role come from `source`. The values here are the strictest, in case they are ever consulted.
const fn delegated(source: Source) -> Spec {
    spec(
        source,
        Access::Write,
        MinimumRole::Global(OperatorRole::Admin),
    )
}

impl Spec {
    /// The action is checked on the result of the first of these functions that returns any ARN. Without one, it is checked on `*`.
    pub(crate) const fn on(self, resources: &'static [Resources]) -> Self {
        Self { resources, ..self }
    }

    /// Sets the condition key `ecs:cluster` to the request's cluster when the resource does not name one.
    pub(crate) const fn in_cluster(self) -> Self {
        Self {
            in_cluster: true,
            ..self
        }
    }

    /// Finds the cluster to which the resource is delegated, for an action that is checked on `*`.
    pub(crate) const fn owned_by(self, owner: fn(&Subject<'_>) -> Option<ClusterName>) -> Self {
        Self {
            owner: Some(owner),
            ..self
        }
    }

    /// Adds permissions beyond the operation's own action, such as `iam:PassRole`.
    pub(crate) const fn also(self, needs: fn(&Subject<'_>) -> Vec<Permission>) -> Self {
        Self {
            also: Some(needs),
            ..self
        }
    }

    /// The console also accepts this AWS action for the operation, and obeys a policy that denies it.
    pub(crate) const fn or_in_console(self, alias: fn(&Value) -> Check) -> Self {
        Self {
            console_alias: Some(alias),
            ..self
        }
    }

    /// This request field chooses among several operations, and the audit log records its value.
    pub(crate) const fn chosen_by(self, field: &'static str) -> Self {
        Self {
            operation_field: Some(field),
            ..self
        }
    }

    /// The handler runs once, and each of its writes takes effect at once.
    pub(crate) const fn direct(self, reason: Direct) -> Self {
        Self {
            direct: Some(reason),
            ..self
        }
    }

    /// The request needs no signature.
    pub(crate) const fn unsigned(self) -> Self {
        Self {
            unsigned: true,
            ..self
        }
    }

    /// Only the leader can answer. A follower forwards a call from its own socket.
    pub(crate) const fn on_leader(self) -> Self {
        Self {
            on_leader: true,
            ..self
        }
    }

    /// A gRPC request may be as large as a raft message, and not only 4 MiB.
    pub(crate) const fn large(self) -> Self {
        Self {
            large: true,
            ..self
        }
    }
}
