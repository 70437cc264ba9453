//! Plans the release of a project. Everything here is a pure function of the API's messages, which `roadstead-core` does not know.
//!
//! ```text
//! Spec + Current ── plan ──► changes ── steps ──► the stored steps of a release
//!   ▲                                                   │
//!   └───────────────────── rollback ◄───────────────────┘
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
