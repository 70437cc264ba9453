//! The table of operations. Every front end, the permission check, the audit log and the compatibility page read it.
//!
//! An entry stands beside its handler, in an [`operations!`] block:
//!
//! ```text
//! operations! {
//!     [aws(Ecs), grpc(ecs::ecs_rpc)] {
//!         StopTask: task::stop, write(InCluster(Operator)).on(&[on::ecs::task, on::ecs::cluster]).in_cluster();
//!     }
//! }
//! ```
//!
//! The brackets list the front ends: `aws(SERVICE)`, `grpc(METHODS)`, and `console` for an operation that AWS does not have. `servers`
//! admits other servers over gRPC. The IAM action is `SERVICE:NAME`, or `roadstead:NAME`. [`Spec`] describes the rest of an entry.

pub(crate) mod alias;
mod call;
mod check;
pub(crate) mod handler;
pub(crate) mod needs;
pub(crate) mod on;
mod spec;

use std::collections::HashMap;
use std::sync::LazyLock;

use roadstead_wire::protocol::Service;

pub(super) use call::transaction;
pub(crate) use check::{Check, Request, Requirement, fields};
pub(crate) use spec::Spec;

/// The names that entries use.
pub(crate) mod prelude {
    pub(crate) use roadstead_core::state::document::user::OperatorRole::{Admin, Operator, Viewer};

    pub(crate) use super::spec::Direct::{OnlyReads, OtherEffects, ResultFromLog, Waits, Wrapper};
    pub(crate) use super::spec::{by_request, read, read_secret, same_as, write};
    pub(crate) use super::{alias, needs, on};
    pub(crate) use crate::access::grant::MinimumRole::{
        Anyone, Global, InAnyCluster, InCluster, Owner, WhereUsed,
    };
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Operation {
    pub(crate) name: &'static str,
    pub(crate) spec: Spec,
    /// `None` for an operation that AWS does not have.
    pub(crate) service: Option<Service>,
    /// Serves AWS's protocols and the console.
    pub(crate) json: Option<handler::Json>,
    pub(crate) grpc: Option<handler::Grpc>,
    /// Other servers may call it. They have checked and audited the call themselves.
    pub(crate) admits_servers: bool,
}

impl Operation {
    /// Returns an operation that no front end serves yet.
    pub(crate) const fn new(name: &'static str, spec: Spec) -> Self {
        Self {
            name,
            spec,
            service: None,
            json: None,
            grpc: None,
            admits_servers: false,
        }
    }

    /// Returns the name by which [`find`] and policies know it.
    pub(crate) fn action(&self) -> String {
        action(self.service, self.name)
    }
}

fn action(service: Option<Service>, name: &str) -> String {
    let prefix = match service {
        None => "roadstead",
        Some(Service::CloudWatch) => "cloudwatch",
        Some(service) => service.name(),
    };
    format!("{prefix}:{name}")
}

/// The operations of one [`operations!`] block.
pub(crate) type Sections = &'static [&'static [Operation]];

pub(crate) fn all() -> impl Iterator<Item = &'static Operation> {
    let blocks = super::aws::OPERATIONS
        .iter()
        .chain(super::roadstead::OPERATIONS);
    blocks.copied().flatten().copied().flatten()
}

static INDEX: LazyLock<HashMap<String, &Operation>> = LazyLock::new(|| {
    let by_action = all().map(|operation| (operation.action(), operation));
    let by_path = all().filter_map(|operation| Some((operation.grpc?.path.to_owned(), operation)));
    by_action.chain(by_path).collect()
});

/// Finds an operation by its action, such as `ecs:RunTask`, or by its gRPC path.
pub(crate) fn find(name: &str) -> Option<&'static Operation> {
    INDEX.get(name).copied()
}

pub(crate) fn aws(service: Service, name: &str) -> Option<&'static Operation> {
    find(&action(Some(service), name))
}

/// Declares the operations of one file, as the static `OPERATIONS`. The head of this module shows the syntax.
macro_rules! operations {
    ($($front_ends:tt { $($name:ident: $handler:path, $spec:expr;)+ })+) => {
        pub(in crate::api) static OPERATIONS: $crate::api::table::Sections = &[$(&[$({
            let mut operation = {
                use $crate::api::table::prelude::*;
                $crate::api::table::Operation::new(stringify!($name), $spec)
            };
            $crate::api::table::handler::serve!(operation, $name, $handler, $front_ends);
            operation
        }),+]),+];
    };
}
pub(super) use operations;

#[cfg(test)]
mod tests;
