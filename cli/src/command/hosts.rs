//! Commands that install and operate hosts and the control plane.

pub(crate) mod backup;
pub(crate) mod cluster;
pub(crate) mod doctor;
mod download;
pub(crate) mod drill;
pub(crate) mod host;
pub(crate) mod instance;
pub(crate) mod patch;
pub(crate) mod role_reports;
pub(crate) mod server;
pub(crate) mod setting;
pub(crate) mod unreadable;
pub(crate) mod upgrade;
