//! A wrong clock neither starts a failover early, nor destroys or stops snapshots.

use std::time::Duration;

use roadstead_core::Timestamp;

use crate::fleet::Fleet;
use crate::volume_fleet::data;

const YEAR_MS: i64 = 365 * 24 * 3600 * 1000;

fn snapshots(fleet: &Fleet) -> Vec<String> {
    let all = fleet.state.snapshots_of(&data()).into_iter();
    all.map(|(_, snapshot)| snapshot.id.clone()).collect()
}

#[test]
fn a_step_of_the_clock_does_not_shorten_the_delay_of_a_failover() {
    let mut fleet = Fleet::with_database(&[("failover-after", "60s")]);
    fleet.run_jobs_for(60);
    fleet.set_agent_connected("a", false);
    let step = Duration::from_secs(55);
    fleet.skip_seconds(55 + 59);
    assert!(fleet.schedule_jobs_after_step(step).is_empty());
    fleet.skip_seconds(1);
    assert_eq!(fleet.schedule_jobs_after_step(step), ["failover"]);
}

#[test]
fn snapshots_survive_a_jump_of_a_year_and_its_correction() {
    for jump in [YEAR_MS, -YEAR_MS] {
        let mut fleet = Fleet::with_database(&[("snapshot-every", "10s"), ("snapshot-keep", "20")]);
        fleet.now.0 += 2 * YEAR_MS;
        fleet.run_jobs_for(25);
        for step in [jump, -jump] {
            let before = snapshots(&fleet);
            fleet.now = Timestamp(fleet.now.0 + step);
            fleet.run_jobs_for(25);
            // A failover uses the first, so it must be the one that was really taken last.
            let after = snapshots(&fleet);
            assert_eq!(after[3..], before, "after a step of {step} ms");
        }
    }
}

#[test]
fn a_failover_keeps_its_delay_when_the_clock_is_set_back() {
    let mut fleet = Fleet::with_database(&[("failover-after", "60s")]);
    fleet.run_jobs_for(60);
    fleet.set_agent_connected("a", false);
    fleet.now.0 -= 3_600_000;
    let mut after =
        |seconds: u64| fleet.schedule_jobs_after_step(Duration::from_secs(3600 - seconds));
    assert!(after(59).is_empty());
    assert_eq!(after(60), ["failover"]);
}
