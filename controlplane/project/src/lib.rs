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
//! terraform                             the API calls that the apply of a Terraform plan would make
//! steps  record                         the stored steps of a release; the project's list of resources
//! rollback  site                        the specification that undoes a release; the listeners and restrictions of host names
//! plan                                  the changes between the desired and the current state
//! action  live                          the API calls of a plan; live resources as requests
//! spec  current                         the desired state; the current state
//! policy                                the rules that each front end chooses
//! source                                doubts about the files of a release
//! variables                             the environment of containers
//! fields  normal  defaults              the class of each field; one spelling for values; the defaults of services
//! scaling  storage  difference  arn     sections of a project file, and utilities
//! ```

mod action;
pub mod arn;
mod current;
pub mod defaults;
mod difference;
mod fields;
mod live;
mod normal;
pub mod plan;
mod policy;
pub mod record;
pub mod rollback;
pub mod scaling;
pub mod site;
pub mod source;
pub mod spec;
pub mod steps;
pub mod storage;
pub mod terraform;
pub mod variables;

pub use action::Action;
pub use current::{Current, Revision};
pub use plan::Change;
pub use policy::Policy;
pub use spec::Spec;
