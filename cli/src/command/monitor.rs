//! Commands that scale, schedule and monitor services.

pub(crate) mod alarm;
pub(crate) mod cost;
pub(crate) mod daemon;
pub(crate) mod log_destination;
pub(crate) mod log_group;
pub(crate) mod metrics;
pub(crate) mod notify;
pub(crate) mod scaling;
pub(crate) mod schedule;
