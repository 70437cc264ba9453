//! A wait that began while the leader's clock was ahead does not last until the corrected clock has caught up.

use roadstead_core::Timestamp;
use roadstead_core::fitness::{Fitness, fitness};
use roadstead_core::health::{self, HealthObservations, Kind};
use roadstead_core::state::schedule::{Run, Schedule};
use roadstead_core::state::service::ServiceUpdate;
use roadstead_core::state::task::{HealthStatus, LastStatus};

use crate::fleet::{Fleet, service};

const HOUR_MS: i64 = 3_600_000;
const STEP_MS: i64 = 8 * HOUR_MS;

fn with_fast_clock() -> Fleet {
    let mut fleet = Fleet::new(&["a", "b"]);
    fleet.now.0 += STEP_MS;
    fleet.create("web", 1, |_| {});
    fleet.run_healthy_for(5);
    fleet
}

impl Fleet {
    fn correct_clock(&mut self) {
        self.now.0 -= STEP_MS;
        self.run_healthy_for(20);
    }
}

#[test]
fn a_crashed_task_is_replaced_and_its_service_recovers() {
    let mut fleet = with_fast_clock();
    let task = fleet.wanted("web")[0].id.clone();
    fleet.report(&task, LastStatus::Stopped, HealthStatus::Unknown);
    fleet.correct_clock();
    assert_eq!(fleet.wanted("web").len(), 1);
    let problems = health::problems(health::rows(
        &fleet.state,
        &HealthObservations::default(),
        fleet.now,
    ));
    assert!(
        problems.iter().all(|row| row.kind != Kind::Service),
        "{problems:?}"
    );
}

#[test]
fn the_task_of_a_lost_host_is_replaced() {
    let mut fleet = with_fast_clock();
    let lost = fleet.task_hosts("web").remove(0);
    fleet.set_agent_connected(&lost, false);
    fleet.correct_clock();
    assert!(fleet.task_hosts("web").iter().any(|host| *host != lost));
}

#[test]
fn a_rollout_without_health_checks_completes() {
    let mut fleet = with_fast_clock();
    let update = ServiceUpdate {
        task_definition: Some(fleet.register("web", |definition| {
            definition.containers[0].health_check = None;
        })),
        ..ServiceUpdate::default()
    };
    fleet.begin_update("web", update);
    fleet.run_healthy_for(3);
    assert_eq!(fleet.wanted("web").len(), 2);
    fleet.correct_clock();
    assert!(
        fleet.state.services[&service("web")]
            .deployment_in_progress()
            .is_none()
    );
}

#[test]
fn the_grace_period_of_an_unhealthy_task_ends() {
    let mut fleet = with_fast_clock();
    let task = fleet.wanted("web")[0].id.clone();
    fleet.report(&task, LastStatus::Running, HealthStatus::Unhealthy);
    let (state, now) = (&fleet.state, Timestamp(fleet.now.0 - STEP_MS));
    let found = fitness(
        state,
        &state.services[&service("web")],
        &state.tasks[&task],
        now,
    );
    assert!(matches!(found, Fitness::Unhealthy(_)), "{found:?}");
}

#[test]
fn a_schedule_follows_a_large_correction_and_repeats_no_run() {
    let state = Fleet::new(&[]).state;
    let hours_of_runs = |clock: &[i64]| {
        let mut schedule = Schedule {
            expression: "rate(1 hour)".to_owned(),
            next: Some(Timestamp(HOUR_MS)),
            ..Schedule::default()
        };
        let runs = clock.iter().filter_map(|hour| {
            let run = schedule.decide(&state, Timestamp(hour * HOUR_MS + 1), || Ok(Vec::new()))?;
            schedule.next = run.next;
            schedule.runs.push_front(Run {
                due: run.due,
                tasks: Ok(Vec::new()),
                ends: [].into(),
                failed: None,
            });
            Some(run.due.0 / HOUR_MS)
        });
        Vec::from_iter(runs)
    };
    assert_eq!(hours_of_runs(&[1, 9, 1, 2, 2, 3]), [1, 9, 2, 3]);
    assert_eq!(hours_of_runs(&[1, 3, 1, 2, 3, 4]), [1, 3, 4]);
}
