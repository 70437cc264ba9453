//! Plans the release of a project. Everything here is a pure function of the API's messages, which `roadstead-core` does not know.
//!
//! ```text
//! Spec + Current ── plan ──► changes ── steps ──► the stored steps of a release
//!   ▲                                                   │
//!   └───────────────────── rollback ◄───────────────────┘
//! ```
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! steps  record                         the stored steps of a release; the project's list of resources
//! rollback                              the specification that undoes a release
//! plan                                  the changes between the desired and the current state
//! action  site                          the API calls of a plan; the listeners of a host name
//! spec  current  defaults               the desired state; the current state; the defaults of services
//! scaling  storage  difference  arn     sections of a project file, and utilities
//! ```

mod action;
pub mod arn;
mod current;
pub mod defaults;
mod difference;
pub mod plan;
pub mod record;
pub mod rollback;
pub mod scaling;
pub mod site;
pub mod spec;
pub mod steps;
pub mod storage;

pub use action::Action;
pub use current::{Current, Revision};
pub use plan::Change;
pub use spec::Spec;
