//! A deployment completes when its tasks have taken over, and the old ones stop afterwards.

use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::deployment::PassInputs as _;
use roadstead_core::deployment::analysis::Rate;
use roadstead_core::deployment::trial::{Sample, Source};
use roadstead_core::deployment::waits::Wait;
use roadstead_core::health::{self, Health, Traffic};
use roadstead_core::network::names::named_tasks;
use roadstead_core::state::alarm::{AlarmChange, AlarmState, Transition};
use roadstead_core::state::service::{DeploymentChange, Failure, RolloutState, ServiceUpdate};
use roadstead_core::state::settings::SettingChange;
use roadstead_core::state::task::{HealthStatus, LastStatus, Task, UncleanStop};
use roadstead_core::verdict::{self, Change, Verdict};

use crate::fleet::{Fleet, service};
use crate::releases::{of_revision, release, web, with_safe_defaults};

fn serving() -> Fleet {
    let mut fleet = with_safe_defaults();
    fleet.apply(Command::ChangeSetting(SettingChange::AdoptSafeDefaults));
    fleet.run_healthy_for(15);
    fleet
}

/// Runs while new tasks start at once, and no old task finishes its stop.
fn run_with_slow_stops(fleet: &mut Fleet, seconds: u32) {
    for _ in 0..seconds {
        fleet.run_for(1);
        for task in fleet.wanted("web") {
            fleet.report(&task.id, LastStatus::Running, HealthStatus::Healthy);
        }
    }
}

/// Returns the tasks of revision 1, which are stopping.
fn replace_slowly(fleet: &mut Fleet) -> Vec<Task> {
    let old = of_revision(fleet, 1);
    release(fleet);
    run_with_slow_stops(fleet, 15);
    old
}

fn replace_with_open_page(fleet: &mut Fleet) {
    fleet.ids.1.trial.last_old_script = Some(fleet.now);
    release(fleet);
    fleet.run_healthy_for(15);
}

fn verdict(fleet: &Fleet) -> Verdict {
    let change = Change {
        service: &service("web"),
        deployment: Some(web(fleet).primary().id),
        began: web(fleet).primary().created_at,
        progress_timeout: None,
    };
    verdict::judge(&fleet.state, change, &|_| fleet.ids.1.clone(), fleet.now)
}

fn monitor(fleet: &mut Fleet) {
    let state = fleet.state.clone();
    for service in verdict::monitored(&state, fleet.now) {
        for command in verdict::monitor(&state, service, fleet.now, &mut fleet.ids) {
            fleet.apply(command);
        }
    }
}

fn problem(fleet: &Fleet) -> Option<String> {
    let row = health::service(&fleet.state, web(fleet), Traffic::default(), fleet.now)?;
    row.reason.filter(|_| row.health <= Health::Degraded)
}

#[test]
fn the_verdict_does_not_wait_for_the_old_tasks_to_stop() {
    let mut fleet = serving();
    replace_slowly(&mut fleet);
    assert_eq!(web(&fleet).primary().rollout_state, RolloutState::Completed);
    assert_eq!(verdict(&fleet), Verdict::Retiring(Wait::Stopping));

    fleet.run_healthy_for(3);
    assert_eq!(verdict(&fleet), Verdict::Succeeded);
    assert_eq!((web(&fleet).deployments.len(), problem(&fleet)), (1, None));
}

#[test]
fn the_verdict_waits_for_the_minimum_ready_time_despite_an_open_page() {
    let mut fleet = serving();
    fleet.ids.1.trial.last_old_script = Some(fleet.now);
    release(&mut fleet);
    fleet.run_healthy_for(9);
    assert_eq!(
        web(&fleet).primary().rollout_state,
        RolloutState::InProgress
    );
}

#[test]
fn an_open_page_keeps_the_old_tasks_but_not_their_names() {
    let mut fleet = serving();
    replace_with_open_page(&mut fleet);
    assert_eq!(verdict(&fleet), Verdict::Retiring(Wait::OpenPages));
    assert_eq!(of_revision(&fleet, 1).len(), 2);
    let named = named_tasks(&fleet.state, web(&fleet));
    let revisions = Vec::from_iter(named.map(|task| task.task_definition.revision.get()));
    assert_eq!(revisions, [2, 2]);

    fleet.run_healthy_for(20);
    assert_eq!(
        (verdict(&fleet), of_revision(&fleet, 1)),
        (Verdict::Succeeded, Vec::new())
    );
}

#[test]
fn an_outage_of_the_site_after_completion_is_not_compared_with_an_earlier_control() {
    let mut fleet = serving();
    replace_with_open_page(&mut fleet);
    let completed = web(&fleet).primary().id;

    let errors = |count| Sample {
        new: Rate { count, of: 50 },
        ..Sample::default()
    };
    let control = Sample {
        control: Rate { count: 0, of: 150 },
        ..Sample::default()
    };
    let now = fleet.now;
    let seconds_ago = |seconds| now.before(Duration::from_secs(seconds));
    let site = &mut fleet.ids.1.site;
    site.source = Source::Site;
    // A short fault during the deployment caused a control period, and did not return with the new tasks.
    site.add(errors(10), seconds_ago(30));
    site.add(control, seconds_ago(25));
    site.add(errors(0), seconds_ago(20));
    for seconds in (0..6).rev() {
        site.add(errors(50), seconds_ago(seconds));
    }

    monitor(&mut fleet);
    assert_eq!(web(&fleet).primary().id, completed);
    assert_eq!(verdict(&fleet), Verdict::Retiring(Wait::OpenPages));
}

#[test]
fn the_next_deployment_ends_the_wait_for_open_pages_and_replaces_the_completed_one() {
    let mut fleet = serving();
    replace_with_open_page(&mut fleet);
    let completed = web(&fleet).primary().id;
    release(&mut fleet);
    assert_eq!(of_revision(&fleet, 1), []);
    assert_eq!(web(&fleet).primary().source, Some(completed));

    fleet.run_for(1);
    assert_eq!(
        (of_revision(&fleet, 2).len(), of_revision(&fleet, 3).len()),
        (2, 2)
    );
}

#[test]
fn a_rollback_keeps_the_retiring_tasks_and_waits_for_the_bad_ones_to_stop() {
    let mut fleet = serving();
    let ids = |fleet: &Fleet| Vec::from_iter(of_revision(fleet, 1).into_iter().map(|task| task.id));
    let old = ids(&fleet);
    replace_with_open_page(&mut fleet);
    fleet.ids.1.trial.last_old_script = None;
    let update = ServiceUpdate {
        task_definition: web(&fleet).rollback_target().cloned(),
        rolls_back: true,
        keeps_tasks: true,
        ..ServiceUpdate::default()
    };
    fleet.begin_update("web", update);
    run_with_slow_stops(&mut fleet, 15);
    assert_eq!((ids(&fleet), of_revision(&fleet, 2)), (old, Vec::new()));
    assert_eq!(verdict(&fleet), Verdict::Waiting(Wait::Stopping));
}

#[test]
fn a_task_that_is_killed_after_the_verdict_is_a_problem_for_ten_minutes() {
    let mut fleet = serving();
    for task in replace_slowly(&mut fleet) {
        fleet.report_with(&task.id, LastStatus::Stopped, |change| {
            change.unclean_stop = Some(Box::new(UncleanStop {
                killed: true,
                ..UncleanStop::default()
            }));
        });
    }
    fleet.run_for(2);
    let reason = problem(&fleet).unwrap();
    assert!(
        reason.contains("2 tasks were killed at the stop timeout; raise `stopTimeout`"),
        "{reason}"
    );

    fleet.run_for(600);
    assert_eq!(problem(&fleet), None);
}

#[test]
fn old_tasks_that_never_stop_are_a_problem_and_end_the_wait() {
    let mut fleet = serving();
    replace_slowly(&mut fleet);
    fleet.run_for(601);
    assert!(
        problem(&fleet)
            .unwrap()
            .contains("the old tasks have not stopped")
    );
    assert_eq!(verdict(&fleet), Verdict::Succeeded);
}

#[test]
fn without_safe_defaults_a_deployment_ends_with_its_old_tasks_as_in_ecs() {
    let mut fleet = Fleet::new(&["a"]);
    fleet.apply(Command::ChangeSetting(SettingChange::AdoptSafeDefaults));
    fleet.create("web", 2, |_| {});
    fleet.run_healthy_for(5);
    replace_slowly(&mut fleet);
    assert_eq!(verdict(&fleet), Verdict::Waiting(Wait::Stopping));
}

#[test]
fn a_retired_revision_does_not_return_while_a_later_deployment_is_rolled_back() {
    let mut fleet = serving();
    replace_slowly(&mut fleet);
    release(&mut fleet);
    fleet.run_for(1);
    let rollback = fleet.ids.deployment_id();
    fleet.apply(Command::ChangeDeployment {
        service: service("web"),
        deployment: web(&fleet).primary().id,
        change: DeploymentChange::Fail {
            failure: Failure::Crashes,
            rollback: Some(rollback),
        },
        at: fleet.now,
    });
    for task in of_revision(&fleet, 2) {
        fleet.report(&task.id, LastStatus::Stopped, HealthStatus::Healthy);
    }
    fleet.run_for(5);
    assert_eq!(
        (of_revision(&fleet, 1).len(), of_revision(&fleet, 2).len()),
        (0, 2)
    );
}

/// Replaces workers without health checks. Each new task crashes after `lifetime` seconds, and the leader monitors them for 3 minutes.
fn deploy_crashing_workers(lifetime: u64) -> Fleet {
    let mut fleet = serving();
    let revision = fleet.register("web", |worker| worker.containers[0].health_check = None);
    let update = ServiceUpdate {
        task_definition: Some(revision),
        ..ServiceUpdate::default()
    };
    fleet.begin_update("web", update);
    fleet.run_healthy_for(14);
    assert_eq!(verdict(&fleet), Verdict::Retiring(Wait::Probation));

    for _ in 0..180 {
        fleet.run_healthy_for(1);
        for task in of_revision(&fleet, 2) {
            if task
                .running_since
                .is_some_and(|since| fleet.now.since(since).as_secs() >= lifetime)
            {
                fleet.report_exit(&task.id, 1, crate::dormancy::EXITED);
            }
        }
        monitor(&mut fleet);
    }
    fleet
}

#[test]
fn workers_that_keep_crashing_within_40_seconds_are_rolled_back_after_the_verdict() {
    let fleet = deploy_crashing_workers(15);
    assert_eq!(
        (of_revision(&fleet, 1).len(), of_revision(&fleet, 2).len()),
        (2, 0)
    );
    let reason = problem(&fleet).unwrap();
    assert!(reason.contains("web:2 was rolled back"), "{reason}");
    assert_eq!(web(&fleet).rollback_target(), None);
}

#[test]
fn workers_that_crash_later_are_only_reported() {
    let fleet = deploy_crashing_workers(45);
    assert_eq!(of_revision(&fleet, 1), []);
    assert!(problem(&fleet).unwrap().contains("keep crashing"));
}

#[test]
fn a_crash_loop_is_rolled_back_while_the_old_tasks_are_still_stopping() {
    let mut fleet = serving();
    replace_slowly(&mut fleet);
    for _ in 0..2 {
        run_with_slow_stops(&mut fleet, 20);
        for task in of_revision(&fleet, 2) {
            fleet.report_exit(&task.id, 1, crate::dormancy::EXITED);
        }
    }
    monitor(&mut fleet);
    fleet.run_healthy_for(5);
    assert_eq!(
        (of_revision(&fleet, 1).len(), of_revision(&fleet, 2).len()),
        (2, 0)
    );
}

/// For one second, the new tasks fail ten requests, and the old ones fail this many of their ten.
fn fail_requests(fleet: &mut Fleet, control_errors: u64) {
    let new = Rate { count: 10, of: 10 };
    let control = Rate {
        count: control_errors,
        of: 10,
    };
    let sample = Sample {
        new,
        suspect: new,
        control,
    };
    fleet.ids.1.trial.add(sample, fleet.now);
    fleet.run_healthy_for(1);
    monitor(fleet);
}

#[test]
fn errors_that_begin_after_the_verdict_return_the_traffic_to_the_retiring_tasks() {
    let mut fleet = serving();
    let ids = |fleet: &Fleet| Vec::from_iter(of_revision(fleet, 1).into_iter().map(|task| task.id));
    let old = ids(&fleet);
    replace_with_open_page(&mut fleet);

    // The wait for the open page ends now, but the old tasks stay as the control.
    fleet.ids.1.trial.last_old_script = None;
    fail_requests(&mut fleet, 0);
    assert_eq!(verdict(&fleet), Verdict::Retiring(Wait::Errors));
    for _ in 0..6 {
        fail_requests(&mut fleet, 0);
    }

    fleet.run_healthy_for(5);
    assert_eq!((ids(&fleet), of_revision(&fleet, 2)), (old, Vec::new()));
    let reason = problem(&fleet).unwrap();
    assert!(reason.contains("web:2 was rolled back"), "{reason}");
}

#[test]
fn an_outage_that_begins_after_the_verdict_rolls_nothing_back() {
    let mut fleet = serving();
    replace_with_open_page(&mut fleet);
    for _ in 0..10 {
        fail_requests(&mut fleet, 10);
    }
    assert_eq!(verdict(&fleet), Verdict::Retiring(Wait::OpenPages));
}

fn raise_alarm(fleet: &mut Fleet) {
    let transition = Transition {
        from: AlarmState::default(),
        to: AlarmState::Alarm,
        reason: String::new(),
        value: None,
        by_hand: true,
        at: fleet.now,
    };
    fleet.apply(Command::SetAlarmState {
        name: "errors".to_owned(),
        change: AlarmChange {
            transition,
            rolls_back: vec![service("web")],
            urls: Vec::new(),
        },
    });
    monitor(fleet);
    fleet.run_healthy_for(5);
}

#[test]
fn an_alarm_rolls_back_until_the_old_tasks_have_stopped() {
    for (have_stopped, revision) in [(false, 1), (true, 2)] {
        let mut fleet = serving();
        replace_slowly(&mut fleet);
        if have_stopped {
            fleet.run_healthy_for(3);
        }
        raise_alarm(&mut fleet);
        assert_eq!(of_revision(&fleet, revision).len(), 2);
        assert_eq!(fleet.wanted("web").len(), 2);
    }
}

#[test]
fn an_old_task_that_never_stops_does_not_prolong_the_watch() {
    let mut fleet = serving();
    replace_slowly(&mut fleet);
    fleet.run_for(601);
    assert!(web(&fleet).is_retiring());

    raise_alarm(&mut fleet);
    assert_eq!(
        (of_revision(&fleet, 1).len(), of_revision(&fleet, 2).len()),
        (0, 2)
    );
}
