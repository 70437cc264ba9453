//! The simulation's invariants, one per file. `committed` runs after every committed command. The other hooks run on
//! events at hosts and load balancers.

pub(crate) mod daemons_keep_their_hosts;
pub(crate) mod data_stays_on_its_host;
pub(crate) mod drained_means_no_new_request;
pub(crate) mod everything_converges;
pub(crate) mod floor_and_ceiling;
pub(crate) mod no_overcommit;
pub(crate) mod nothing_lost;
pub(crate) mod replicas_agree;
pub(crate) mod single_writer;
pub(crate) mod statuses_only_grow;
pub(crate) mod tasks_keep_their_place;
pub(crate) mod weights_follow_health;

use roadstead_core::{ClusterState, Command, Rejection};

use crate::world::World;

/// Names an invariant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Name {
    NoOvercommit,
    DaemonsKeepTheirHosts,
    DataStaysOnItsHost,
    FloorAndCeiling,
    NothingLost,
    DrainedMeansNoNewRequest,
    StatusesOnlyGrow,
    WeightsFollowHealth,
    ReplicasAgree,
    SingleWriter,
    TasksKeepTheirPlace,
    JobsFinishSafely,
    EverythingConverges,
}

/// State that the invariants keep between checks.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    pub(crate) started: nothing_lost::StartedTasks,
    pub(crate) wishes: nothing_lost::ExpectedServices,
    pub(crate) let_go: drained_means_no_new_request::DrainedBy,
    pub(crate) volume: single_writer::History,
}

/// Runs the checks for a committed command. Called with the log locked.
pub(crate) fn committed(
    world: &World,
    before: &ClusterState,
    command: &Command,
    result: &Result<(), Rejection>,
    after: &ClusterState,
) {
    replicas_agree::a_rejection_changes_nothing(world, before, command, result, after);
    statuses_only_grow::check(world, before, after);
    daemons_keep_their_hosts::check(world, before, after);
    data_stays_on_its_host::check(world, before, command, after);
    weights_follow_health::check(world, before, after);
    single_writer::check_switch(world, before, after);
    tasks_keep_their_place::check(world, before, command, after);
    no_overcommit::books(world, after);
    floor_and_ceiling::check(world, before, command, after);
    nothing_lost::tasks_stop_where_they_run(world, before, after);
    drained_means_no_new_request::check(world, before, command, after);
}
