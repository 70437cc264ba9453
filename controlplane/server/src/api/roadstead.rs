//! Handlers of the operations that AWS does not have.

pub(super) mod actions;
pub(super) mod audit;
pub(super) mod authority;
mod automation;
pub(super) mod backup;
mod client;
pub(crate) mod console_session;
pub(super) mod control_plane;
pub(super) mod dns;
pub(super) mod doctor;
pub(super) mod drill;
pub(super) mod environment_file;
pub(super) mod hosts;
pub(crate) mod join;
pub(super) mod live;
pub(crate) mod log_search;
mod logs;
pub(super) mod membership;
pub(crate) mod metrics;
pub(super) mod network;
mod notifications;
pub(super) mod operator;
pub(crate) mod patching;
pub(super) mod placement;
pub(crate) mod problems;
pub(crate) mod project;
pub(super) mod registry;
pub(super) mod scaling;
pub(super) mod schedule;
pub(super) mod settings;
mod terraform;
mod transact;
mod volume;

use crate::api::table::Sections;

pub(super) static OPERATIONS: &[Sections] = &[
    actions::OPERATIONS,
    audit::OPERATIONS,
    authority::OPERATIONS,
    automation::OPERATIONS,
    backup::OPERATIONS,
    console_session::OPERATIONS,
    control_plane::OPERATIONS,
    dns::OPERATIONS,
    doctor::OPERATIONS,
    drill::OPERATIONS,
    environment_file::OPERATIONS,
    hosts::OPERATIONS,
    live::OPERATIONS,
    logs::OPERATIONS,
    membership::OPERATIONS,
    metrics::OPERATIONS,
    network::OPERATIONS,
    notifications::OPERATIONS,
    operator::OPERATIONS,
    patching::OPERATIONS,
    placement::OPERATIONS,
    problems::OPERATIONS,
    project::OPERATIONS,
    project::release::OPERATIONS,
    registry::OPERATIONS,
    scaling::OPERATIONS,
    schedule::OPERATIONS,
    settings::OPERATIONS,
    terraform::OPERATIONS,
    transact::OPERATIONS,
    volume::OPERATIONS,
];
