//! The orchestrator's rules, deterministic and without I/O.
//!
//! The same log produces the same state on every server. Times and IDs arrive inside commands, and nothing here reads a clock, the
//! environment or a random source.
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! action  notify  release           the action log and `ctl why`; incidents; the next step of a release
//! verdict                           whether a deployment has worked, for every front end
//! removal  recovery                 the next step in the deletion of a project; backups of the state, and the tasks that survive a restore
//! health                            what is down or degraded, and why
//! host_scaling  patching            adds and removes hosts; updates and reboots them
//! plan                              tries a change on a copy of the state
//! apply                             `ClusterState::apply`, the only writer
//! deployment                        which tasks of a service start and stop
//! volumes  cost                     snapshots, moves and failovers; the cost of services
//! scheduler  target_reports         which host runs a task; whether a target is healthy or drained
//! automation  delegation            work done later for a user; resources that one cluster's operators manage
//! no_effect  sealed_url             settings that are only stored; encrypted URLs of hooks and alarms
//! stopping  retirement              how long a stopping task may finish its requests; which revisions are unused
//! network  scaling                  links, names and zones; auto scaling
//! targets  weights  registry        load balancer targets; traffic splits; image retention and copies
//! fitness  max_runtime  alarm       whether a task is healthy; whether it has run too long; alarm evaluation
//! change  event_bus  display        names for the audit log; EventBridge events; names of hosts for people
//! format                            which commands an older server would misread
//! state                             `ClusterState`, commands, events, documents and all other stored types
//! difference                        the settings of AWS that have no effect, or are rejected
//! advice  arn  policy               `ctl` commands in messages; ARNs; IAM policies
//! bucket_url  calendar              S3 URLs; cron and rate expressions
//! id  time  resources  rejection    names and IDs; timestamps; CPU, memory and ports; errors
//! msgpack  wildcard  wording        the disk encoding; glob patterns; ECS's phrases and their plain forms
//! ```

#![warn(clippy::wildcard_enum_match_arm)]

pub mod action;
pub mod advice;
pub mod alarm;
mod apply;
pub mod arn;
pub mod automation;
pub mod bucket_url;
pub mod calendar;
pub mod change;
pub mod cost;
pub mod delegation;
pub mod deployment;
pub mod difference;
mod display;
pub mod event_bus;
pub mod fitness;
pub mod format;
pub mod health;
pub mod host_scaling;
pub mod id;
pub mod max_runtime;
pub mod msgpack;
pub mod network;
pub mod no_effect;
pub mod notify;
pub mod patching;
pub mod plan;
pub mod policy;
pub mod recovery;
pub mod registry;
pub mod rejection;
pub mod release;
pub mod removal;
pub mod resources;
pub mod retirement;
pub mod scaling;
pub mod scheduler;
pub mod sealed_url;
pub mod state;
pub mod stopping;
pub mod target_reports;
pub mod targets;
pub mod time;
pub mod verdict;
pub mod volumes;
pub mod weights;
pub mod wildcard;
pub mod wording;

pub use crate::state::command::Command;
pub use crate::state::event::Event;
pub use rejection::{Cause, Detail, Exception, Rejection};
pub use state::ClusterState;
pub use time::Timestamp;
