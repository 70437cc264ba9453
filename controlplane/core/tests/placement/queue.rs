//! Standalone tasks that wait for room on fixed hosts.

use roadstead_core::id::TaskId;
use roadstead_core::state::task::LastStatus;

use crate::fleet::Fleet;

fn runs(fleet: &Fleet, task: &TaskId) -> bool {
    fleet.state.tasks[task].last_status == LastStatus::Running
}

#[test]
fn jobs_start_by_priority_and_then_by_age() {
    let mut fleet = Fleet::of_peers(&["a"]);
    let [low, first, second, critical] =
        ["low", "z", "a", "critical"].map(|family| fleet.enqueue(family, 600));

    for next in [critical, first, second, low] {
        fleet.run_healthy_for(2);
        assert!(runs(&fleet, &next));
        fleet.report_exit(&next, 0, "done");
    }
}

#[test]
fn small_jobs_overtake_a_large_one_only_for_a_while() {
    let mut fleet = Fleet::of_peers(&["a"]);
    let mut small = Vec::from_iter((0..4).map(|_| fleet.enqueue("small", 250)));
    let large = fleet.enqueue("large", 900);

    let rounds = (0..30).position(|round| {
        small.push(fleet.enqueue("small", 250));
        fleet.run_healthy_for(4);
        if runs(&fleet, &small[round]) {
            fleet.report_exit(&small[round], 0, "done");
        }
        runs(&fleet, &large)
    });

    assert!(matches!(rounds, Some(6..12)), "{rounds:?}");
}

#[test]
fn a_job_that_services_keep_out_blocks_no_other_and_times_out() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.fill("web", 1, 500, |_| {});
    let large = fleet.enqueue("large", 900);
    fleet.skip_seconds(60);

    let small = fleet.enqueue("small", 500);
    fleet.run_healthy_for(1);
    assert!(runs(&fleet, &small));

    fleet.skip_seconds(60 * 60);
    fleet.run_for(1);
    assert_eq!(
        fleet.state.tasks[&large].stopped_reason.as_deref(),
        Some("No host had room for the task within 60 minutes")
    );
}

#[test]
fn a_job_displaces_a_low_service_for_as_long_as_it_runs() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.fill("low", 2, 500, |_| {});

    let job = fleet.enqueue("job", 400);
    fleet.run_healthy_for(5);
    assert!(runs(&fleet, &job));

    fleet.report_exit(&job, 0, "done");
    fleet.run_for(1);
    assert_eq!((fleet.displaced().len(), fleet.wanted("low").len()), (1, 2));
}
