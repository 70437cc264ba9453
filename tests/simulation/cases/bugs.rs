//! Checks that each invariant can fail: it must detect its planted bug within a few seeds.

use crate::invariants::Name;
use crate::plan::{FIRST_SCENARIO_SEED, FIRST_VOLUME_SEED, Plan, Scenario};
use crate::planted::Plant;
use crate::run::run;

/// The seeds that may be needed to find a bug.
const SEEDS: std::ops::RangeInclusive<u64> = 1..=40;

fn finds(plant: Plant, finder: Name) {
    let offset = if finder == Name::SingleWriter {
        FIRST_VOLUME_SEED - 1
    } else {
        0
    };
    finds_in(SEEDS.map(|seed| seed + offset), plant, finder);
}

fn scenario_finds(scenario: Scenario, plant: Plant) {
    let seeds = SEEDS.map(|seed| seed + FIRST_SCENARIO_SEED - 1);
    finds_in(
        seeds.filter(|seed| Plan::from_seed(*seed).scenario == Some(scenario)),
        plant,
        Name::SingleWriter,
    );
}

fn finds_in(mut seeds: impl Iterator<Item = u64>, plant: Plant, finder: Name) {
    let found = seeds.find_map(|seed| {
        let outcome = run(seed, Plan::from_seed(seed).with(plant, finder));
        Some((seed, outcome.violation?))
    });
    let (seed, violation) = found.unwrap_or_else(|| panic!("{finder:?} did not find {plant:?}"));
    assert_eq!(violation.invariant, finder);
    println!("seed {seed} finds {plant:?}: {}", violation.text);
}

#[test]
fn a_drain_that_is_reported_too_early_is_found() {
    finds(Plant::DrainedTooEarly, Name::DrainedMeansNoNewRequest);
}

#[test]
fn a_stop_that_is_reported_too_early_overcommits_a_host() {
    finds(Plant::StoppedTooEarly, Name::NoOvercommit);
}

#[test]
fn a_task_that_runs_and_counts_as_stopped_is_found() {
    finds(Plant::StoppedTooEarly, Name::NothingLost);
}

#[test]
fn a_daemon_that_runs_twice_on_a_host_is_found() {
    finds(Plant::DaemonsShareAHost, Name::DaemonsKeepTheirHosts);
}

#[test]
fn a_task_that_is_started_twice_is_found() {
    finds(Plant::AgentForgets, Name::NothingLost);
}

#[test]
fn an_acknowledged_write_that_is_gone_is_found() {
    finds(Plant::WriteIsLost, Name::NothingLost);
}

#[test]
fn a_stop_below_the_floor_is_found() {
    finds(Plant::StopsTooMany, Name::FloorAndCeiling);
}

#[test]
fn requests_that_are_shifted_too_early_are_found() {
    finds(Plant::ShiftsTooEarly, Name::WeightsFollowHealth);
}

#[test]
fn a_task_that_moves_backwards_is_found() {
    finds(Plant::StatusMovesBackwards, Name::StatusesOnlyGrow);
}

#[test]
fn a_follower_that_leaves_out_an_entry_is_found() {
    finds(Plant::FollowerSkipsEntry, Name::ReplicasAgree);
}

#[test]
fn entries_that_an_interrupted_snapshot_loses_are_found() {
    finds(Plant::PurgesBeforeSnapshotIsStored, Name::ReplicasAgree);
}

#[test]
fn a_writer_that_outlives_its_lease_is_found() {
    finds(Plant::IgnoresLease, Name::SingleWriter);
}

#[test]
fn a_write_that_a_move_loses_is_found() {
    finds(Plant::MoveSkipsLastWrites, Name::SingleWriter);
}

#[test]
fn a_failover_that_deletes_the_old_copy_is_found() {
    finds(Plant::DeletesFencedCopy, Name::SingleWriter);
}

#[test]
fn a_task_that_never_stops_is_found() {
    finds(Plant::AgentNeverStops, Name::EverythingConverges);
}

#[test]
fn a_failover_that_follows_a_clock_step_is_found() {
    scenario_finds(Scenario::ClockStep, Plant::FailsOverByWallClock);
}

#[test]
fn a_restore_that_returns_to_older_data_is_found() {
    scenario_finds(Scenario::RestoreAfterFailover, Plant::RestoreTrustsBackup);
}

#[test]
fn a_rename_that_starts_a_second_writer_is_found() {
    scenario_finds(Scenario::Rename, Plant::ForgetsWriters);
}
