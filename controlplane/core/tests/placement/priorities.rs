//! Tasks of a lower priority yield, and return when there is room.

use roadstead_core::Command;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::plan::Change;
use roadstead_core::state::priority::LowPriority;
use roadstead_core::state::service::{Scheduling, ServiceSpec};
use roadstead_core::state::task::{HealthStatus, LastStatus, StopCode};

use crate::cloud::Cloud;
use crate::fleet::Fleet;
use crate::full_fleet::stop_first;
use crate::volume_fleet::{assert_rejected, data};

#[test]
fn slowly_freed_room_goes_to_the_displacing_task_and_then_back() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.fill("low", 5, 200, |_| {});

    fleet.request("web", 1, 500, |_| {});
    fleet.run_for(3);
    for task in fleet.displaced() {
        fleet.report(&task, LastStatus::Stopped, HealthStatus::Unknown);
        fleet.run_for(3);
    }
    assert_eq!(
        (
            fleet.displaced().len(),
            fleet.sizes("web"),
            fleet.sizes("low")
        ),
        (3, vec![500], vec![200, 200])
    );

    fleet.set_count("web", 0);
    fleet.run_healthy_for(3);
    assert_eq!(fleet.wanted("low").len(), 5);
}

#[test]
fn no_more_tasks_stop_than_the_room_needs() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.fill("low-large", 1, 800, |_| {});
    fleet.fill("low-small", 2, 100, |_| {});

    fleet.fill("huge", 1, 1100, |_| {});
    assert!(fleet.displaced().is_empty());

    fleet.fill("web", 2, 400, |_| {});
    assert_eq!(
        (
            fleet.displaced().len(),
            fleet.wanted("web").len(),
            fleet.wanted("low-small").len()
        ),
        (1, 2, 2)
    );
}

#[test]
fn critical_tasks_displace_low_ones_before_normal_ones_and_never_their_equals() {
    let mut fleet = Fleet::of_peers(&["a", "b"]);
    fleet.fill("web", 1, 1000, |_| {});
    fleet.fill("low", 2, 500, |_| {});
    let counts = |fleet: &Fleet| ["low", "web", "critical"].map(|name| fleet.wanted(name).len());

    fleet.fill("critical", 1, 1000, |_| {});
    assert_eq!(counts(&fleet), [0, 1, 1]);

    fleet.set_count("critical", 2);
    fleet.fill("critical-too", 1, 1000, |_| {});
    assert_eq!(counts(&fleet), [0, 0, 2]);
}

#[test]
fn protected_tasks_writers_daemons_and_normal_jobs_stay() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.fill("low", 1, 250, |_| {});
    fleet.fill("low-db", 1, 250, stop_first);
    fleet.fill("low-daemon", 0, 250, |spec| {
        stop_first(spec);
        spec.placement_strategy.clear();
        spec.settings.scheduling = Scheduling::Daemon;
    });
    fleet.enqueue("job", 250);
    fleet.run_healthy_for(1);
    let (tasks, at) = (vec![fleet.wanted("low")[0].id.clone()], fleet.now);
    fleet.apply(Command::ProtectTasks {
        tasks: tasks.clone(),
        until: Some(at.after(std::time::Duration::from_mins(1))),
        at: None,
    });

    fleet.fill("critical", 1, 250, |_| {});
    assert!(fleet.displaced().is_empty() && fleet.wanted("critical").is_empty());
    let stale = Command::StopTasks {
        tasks: tasks.clone(),
        code: StopCode::Displaced,
        reason: String::new(),
        at,
    };
    assert_rejected(fleet.state.apply(stale), "cannot be displaced");

    fleet.run_healthy_for(60);
    assert_eq!(fleet.displaced(), tasks);
}

#[test]
fn the_database_of_a_preview_is_displaced_regardless_of_its_label() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.fill("critical-db", 1, 600, |spec| {
        stop_first(spec);
        spec.settings.low_priority = Some(LowPriority::Preview);
    });

    fleet.fill("web", 1, 600, |_| {});

    assert_eq!(
        (fleet.sizes("web"), fleet.sizes("critical-db")),
        (vec![600], vec![])
    );
}

#[test]
fn a_growing_database_runs_until_the_displaced_task_has_stopped() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.fill("db", 1, 500, stop_first);
    fleet.fill("low", 1, 500, |_| {});

    fleet.resize("db", 800);
    fleet.run_for(5);
    assert_eq!((fleet.sizes("db"), fleet.displaced().len()), (vec![500], 1));

    fleet.run_healthy_for(5);
    assert_eq!((fleet.sizes("db"), fleet.displaced().len()), (vec![800], 1));
}

#[test]
fn a_plan_shows_the_tasks_that_yield_to_the_loss_of_a_host() {
    for strategy in [stop_first, |_: &mut ServiceSpec| {}] {
        let mut fleet = Fleet::of_peers(&["a", "b", "c"]);
        fleet.fill("web", 3, 500, strategy);
        fleet.fill("low", 3, 500, |_| {});

        let plan = fleet.play(Change {
            lost: vec![ContainerInstanceId::new("c")],
            ..Change::default()
        });

        assert_eq!(
            Vec::from_iter(plan.services.values().map(|outcome| outcome.after)),
            [1, 3]
        );
        assert_eq!(
            plan.moves
                .iter()
                .filter(|planned| fleet.displaced().contains(&planned.task))
                .count(),
            1
        );
    }
}

#[test]
fn a_volume_can_move_to_a_host_that_is_full_of_low_tasks() {
    let mut fleet = Fleet::of_peers(&["a", "b"]);
    fleet.fill("db", 1, 600, stop_first);
    fleet.fill("low", 1, 600, |_| {});

    fleet.start_job(fleet.planner().relocate(&data(), None));
    fleet.request("app", 1, 600, |_| {});
    fleet.run_jobs_for(10);

    assert_eq!(
        [fleet.task_hosts("db"), fleet.task_hosts("app")],
        [["b"], ["a"]]
    );
}

#[test]
fn a_rollout_displaces_one_task_and_none_if_old_tasks_can_stop_first() {
    for (minimum, displaced) in [(100, 1), (50, 0)] {
        let mut fleet = Fleet::of_peers(&["a"]);
        fleet.fill("web", 5, 100, |spec| {
            spec.deployment_configuration.minimum_healthy_percent = minimum;
        });
        fleet.fill("low", 5, 100, |_| {});

        fleet.resize("web", 99);
        fleet.run_healthy_for(30);

        assert_eq!(
            (
                fleet.sizes("web"),
                fleet.displaced().len(),
                fleet.wanted("low").len()
            ),
            (vec![99; 5], displaced, 5)
        );
    }
}

#[test]
fn a_new_host_is_preferred_if_it_arrives_in_time() {
    for delivers in [true, false] {
        let mut cloud = Cloud::new(&["p1"]);
        cloud.delivers = delivers;
        cloud.fleet.fill("low", 1, 600, |_| {});

        cloud.serve(1, 600);
        cloud.run(2);
        assert!(cloud.fleet.displaced().is_empty());

        cloud.run(2);
        assert_eq!(
            (cloud.fleet.sizes("web"), cloud.fleet.displaced().is_empty()),
            (vec![600], delivers)
        );
    }
}
