//! Every rule of the orchestrator, deterministic and without IO.
//!
//! `ClusterState::apply` is the only writer; `scheduler`, `deployment` and `targets` decide from a
//! snapshot. The same log gives the same state on every replica: time and ids come inside the
//! command, and nothing here reads a clock, an environment or a random source.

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
pub mod plan;
pub mod policy;
pub mod registry;
pub mod rejection;
pub mod release;
pub mod resources;
pub mod scaling;
pub mod scheduler;
pub mod sealed_url;
pub mod state;
pub mod targets;
pub mod time;
pub mod verdict;
pub mod volumes;
pub mod weights;
pub mod wildcard;
pub mod wording;

pub use crate::state::command::Command;
pub use crate::state::event::Event;
pub use rejection::{Cause, Exception, Rejection};
pub use state::ClusterState;
pub use time::Timestamp;
