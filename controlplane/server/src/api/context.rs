//! The context of one request: the caller, and the dialect that it expects.

use std::sync::Arc;

use roadstead_core::state::author::{Author, InfrastructureRole};
use roadstead_core::state::principal::Principal;
use roadstead_core::{ClusterState, Command};

use crate::access::permission::{self, Actor, Origin};
use crate::effects;
use crate::error::ApiError;
use crate::store::Guard;

/// The name of a caller without an access key or a user: the operator, by the socket or a certificate.
const OPERATOR: &str = "operator";

/// Which conventions a client expects where `ctl` and AWS differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dialect {
    /// AWS's protocols, and the console's reads of AWS's operations.
    Aws,
    /// gRPC, and the console's changes.
    Native,
}

impl Dialect {
    pub(super) fn is_aws(self) -> bool {
        self == Self::Aws
    }

    /// Returns the default of `enableExecuteCommand`. Users of `ctl` expect `ctl exec` to work.
    pub(super) fn enables_exec(self) -> bool {
        self == Self::Native
    }

    /// Returns whether a resource may be removed while a service still uses it. AWS's tools delete in an order of their own, and do
    /// not retry.
    pub(super) fn forces_deletes(self) -> bool {
        self == Self::Aws
    }
}

#[derive(Debug, Clone)]
pub(crate) struct RequestContext {
    pub(crate) caller: Principal,
    pub(crate) dialect: Dialect,
    /// `None` for a call on the server's own socket.
    pub(crate) origin: Option<Origin>,
    /// The WebSocket URL at which the caller reaches this server. Empty over gRPC.
    pub(crate) address: String,
    /// Names the caller in logs, also when another server has forwarded the call.
    pub(crate) peer: String,
    /// The empty fields of a task definition, which the handler's request type cannot represent.
    pub(crate) empty_fields: Option<String>,
    /// The leader makes the call for the author of an automation.
    pub(crate) is_deferred: bool,
    /// The call is a step of a project's release, whose planner keeps the restrictions that the file does not own.
    pub(crate) is_planned: bool,
    /// The `User-Agent` header names Terraform's AWS provider.
    pub(crate) is_terraform: bool,
    /// The caller has passed this role to manage an Express service.
    pub(crate) infrastructure_role: Option<Arc<InfrastructureRole>>,
    /// The ID of the stack that makes the call.
    pub(crate) stack: Option<String>,
}

impl RequestContext {
    /// Without a user, the caller is an operator.
    pub(crate) fn native(user: Option<Principal>, peer: String) -> Self {
        Self {
            caller: user.unwrap_or_else(|| Principal::Operator(OPERATOR.to_owned())),
            dialect: Dialect::Native,
            origin: None,
            address: String::new(),
            peer,
            empty_fields: None,
            is_deferred: false,
            is_planned: false,
            is_terraform: false,
            infrastructure_role: None,
            stack: None,
        }
    }

    /// `user` is from [`Self::to_author`].
    pub(super) fn actor<'a>(&self, user: &'a Author) -> Actor<'a> {
        if self.is_deferred {
            Actor::Author(user)
        } else {
            Actor::Caller(user)
        }
    }

    /// Describes the caller as the author of an automation.
    pub(crate) fn to_author(&self, state: &ClusterState) -> Author {
        Author {
            name: self.peer.clone(),
            infrastructure_role: self.infrastructure_role.clone(),
            ..permission::author(state, &self.caller, self.origin)
        }
    }
}

/// Subjects the writes of a request to its caller's permissions.
#[derive(Debug)]
pub(super) struct RequestGuard {
    pub(super) context: RequestContext,
}

impl Guard for RequestGuard {
    fn admit(&self, state: &ClusterState, command: Command) -> Result<Command, ApiError> {
        let user = self.context.to_author(state);
        effects::authorize(state, self.context.actor(&user), &command)?;
        Ok(effects::attribute(
            state,
            self.context.actor(&user),
            command,
        ))
    }
}
