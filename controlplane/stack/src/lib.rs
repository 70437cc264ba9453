//! CloudFormation's rules, as pure functions. See docs/design/0051-stacks.md.
//!
//! ```text
//! Definition ── Graph::new ──► resources in dependency order ── Run::due ──► steps ── Run::take ──► API calls, then an Outcome
//! ```
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! run                       the next steps of a stack, and their outcomes
//! review  readiness         the reasons to reject a template; whether a wait is over
//! graph                     the resources of a template, with their dependencies
//! mixed                     the resources that stay in AWS, or have no effect
//! types                     the table of resource types
//! change  evaluate          the API calls for one resource; intrinsic functions
//! definition                a template with its parameters
//! template  resource        the sections of a template; the stored state of a resource
//! lookup                    the stacks and change sets that a request names
//! value  secrets  limits    JSON values; the masking of secrets; the limits of a template
//! ```

pub mod change;
pub mod definition;
mod evaluate;
pub mod graph;
pub mod limits;
pub mod lookup;
pub mod mixed;
pub mod readiness;
pub mod resource;
pub mod review;
pub mod run;
mod secrets;
pub mod template;
pub mod types;
mod value;

pub use value::Invalid;
