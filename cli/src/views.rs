//! Tables and summaries for people.
//!
//! A view is a pure function from messages to text. `golden` has the output of each view for fixed messages, so that a review shows
//! every change.

pub(crate) mod access_key;
pub(crate) mod action;
pub(crate) mod alarm;
pub(crate) mod arn;
pub(crate) mod backup;
pub(crate) mod certificate;
pub(crate) mod cluster;
pub(crate) mod control_plane;
pub(crate) mod deployment;
pub(crate) mod dns;
pub(crate) mod elb;
pub(crate) mod instance;
pub(crate) mod log_group;
pub(crate) mod network;
pub(crate) mod notify;
pub(crate) mod people;
pub(crate) mod placement;
pub(crate) mod registry;
pub(crate) mod scaling;
pub(crate) mod schedule;
pub(crate) mod secret;
pub(crate) mod service;
pub(crate) mod task;
pub(crate) mod task_definition;
pub(crate) mod token;
pub(crate) mod volume;

#[cfg(test)]
pub(crate) mod golden;
