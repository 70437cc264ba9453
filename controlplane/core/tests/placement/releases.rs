//! Releases that pass their checks and then crash, and where a rollback goes.

use std::sync::Arc;

use roadstead_core::Command;
use roadstead_core::state::service::{
    CircuitBreaker, ResolvedImage, RolloutState, Service, ServiceUpdate,
};
use roadstead_core::state::settings::SettingChange;
use roadstead_core::state::task::{HealthStatus, LastStatus, Task};

use crate::fleet::{Fleet, service};

/// `web` has two tasks, and the defaults that `ctl` gives it.
pub(crate) fn with_safe_defaults() -> Fleet {
    let mut fleet = Fleet::new(&["a"]);
    fleet.create("web", 2, |spec| {
        spec.rollout.min_ready_seconds = Some(10);
        spec.deployment_configuration.circuit_breaker = Some(CircuitBreaker {
            enable: true,
            rollback: true,
            retry_first_deployment: true,
            ..CircuitBreaker::default()
        });
    });
    fleet
}

pub(crate) fn web(fleet: &Fleet) -> &Service {
    &fleet.state.services[&service("web")]
}

pub(crate) fn release(fleet: &mut Fleet) {
    let task_definition = Some(fleet.register("web", |_| {}));
    fleet.begin_update(
        "web",
        ServiceUpdate {
            task_definition,
            ..ServiceUpdate::default()
        },
    );
}

pub(crate) fn of_revision(fleet: &Fleet, revision: u32) -> Vec<Task> {
    let mut tasks = fleet.wanted("web");
    tasks.retain(|task| task.task_definition.revision.get() == revision);
    tasks
}

/// Every task of the revision is healthy for a few seconds, and then exits.
fn crash_loop(fleet: &mut Fleet, revision: u32, rounds: u32) {
    for _ in 0..rounds {
        fleet.run_healthy_for(6);
        for task in of_revision(fleet, revision) {
            fleet.report(&task.id, LastStatus::Stopped, HealthStatus::Healthy);
        }
    }
}

/// Emulates `ctl service rollback` and returns the chosen revision.
fn roll_back(fleet: &mut Fleet) -> Option<u32> {
    let target = web(fleet).rollback_target()?.clone();
    let update = ServiceUpdate {
        task_definition: Some(target.clone()),
        rolls_back: true,
        images: web(fleet).rollback_images(&target).to_vec(),
        ..ServiceUpdate::default()
    };
    fleet.begin_update("web", update);
    fleet.run_healthy_for(5);
    assert_eq!(
        web(fleet).primary().rollout_state,
        RolloutState::Completed,
        "a rollback does not wait"
    );
    Some(target.revision.get())
}

#[test]
fn a_release_that_becomes_healthy_and_crashes_never_replaces_the_old_tasks() {
    let mut fleet = with_safe_defaults();
    fleet.run_healthy_for(15);
    let ids = |tasks: Vec<Task>| Vec::from_iter(tasks.into_iter().map(|task| task.id));
    let before = ids(of_revision(&fleet, 1));
    release(&mut fleet);
    crash_loop(&mut fleet, 2, 5);
    assert_eq!(ids(fleet.wanted("web")), before);
    let mut deployments = web(&fleet).all_deployments(fleet.now);
    let (failed, _) = deployments.nth(1).unwrap();
    assert_eq!(failed.rollout_state, RolloutState::Failed);
    assert_eq!(failed.rolled_back_by, Some(web(&fleet).primary().id));
}

#[test]
fn a_good_release_waits_once_even_if_it_replaces_one_task_at_a_time() {
    let mut fleet = with_safe_defaults();
    let one_at_a_time = ServiceUpdate {
        desired_count: Some(4),
        maximum_percent: Some(125),
        ..ServiceUpdate::default()
    };
    fleet.begin_update("web", one_at_a_time);
    fleet.run_healthy_for(15);
    release(&mut fleet);
    fleet.run_healthy_for(10);
    assert_eq!(of_revision(&fleet, 1).len(), 4);
    assert_eq!(web(&fleet).problem, None);
    fleet.run_healthy_for(10);
    assert_eq!(web(&fleet).primary().rollout_state, RolloutState::Completed);
}

#[test]
fn a_first_deployment_that_crashes_neither_completes_nor_gives_up() {
    let mut fleet = with_safe_defaults();
    crash_loop(&mut fleet, 1, 5);
    assert_eq!(
        web(&fleet).primary().rollout_state,
        RolloutState::InProgress
    );
    fleet.run_healthy_for(60);
    assert_eq!(web(&fleet).primary().rollout_state, RolloutState::Completed);
    release(&mut fleet);
    fleet.run_healthy_for(20);
    assert_eq!(roll_back(&mut fleet), Some(1), "it worked in the end");
}

#[test]
fn a_rollback_never_returns_to_a_revision_that_was_rolled_back() {
    let mut fleet = with_safe_defaults();
    for _ in 0..2 {
        fleet.run_healthy_for(20);
        release(&mut fleet);
    }
    fleet.run_healthy_for(20);
    assert_eq!(
        [(); 3].map(|()| roll_back(&mut fleet)),
        [Some(2), Some(1), None]
    );
}

#[test]
fn a_rollback_skips_a_revision_that_completed_and_then_kept_crashing() {
    let mut fleet = Fleet::new(&["a"]);
    fleet.create("web", 2, |_| {});
    fleet.run_healthy_for(5);
    release(&mut fleet);
    crash_loop(&mut fleet, 2, 3);
    assert_eq!(web(&fleet).primary().rollout_state, RolloutState::Completed);
    release(&mut fleet);
    fleet.run_healthy_for(5);
    assert_eq!(roll_back(&mut fleet), Some(1));
}

#[test]
fn a_revision_serves_only_once_its_deployment_has_completed() {
    let mut fleet = with_safe_defaults();
    fleet.run_healthy_for(15);
    release(&mut fleet);
    fleet.run_healthy_for(5);
    assert_eq!(web(&fleet).serving_revision().revision.get(), 1);
    fleet.run_healthy_for(15);
    assert_eq!(web(&fleet).serving_revision().revision.get(), 2);
}

/// The tasks of the newest deployment find this image behind their tag.
fn resolve(fleet: &mut Fleet, digest: &str) {
    let web = fleet
        .state
        .services
        .get_mut(&service("web"))
        .expect("web exists");
    Arc::make_mut(web).deployments[0].images = vec![ResolvedImage {
        container: "app".to_owned(),
        architecture: None,
        digest: digest.to_owned(),
    }];
}

fn force_deployment(fleet: &mut Fleet) {
    let update = ServiceUpdate {
        force_new_deployment: true,
        ..ServiceUpdate::default()
    };
    fleet.begin_update("web", update);
}

fn roll_back_to_image(fleet: &mut Fleet) -> Option<(u32, String)> {
    let revision = roll_back(fleet)?;
    Some((revision, web(fleet).primary().images[0].digest.clone()))
}

#[test]
fn rollbacks_restore_the_images_of_a_tag_that_was_pushed_again() {
    let mut fleet = with_safe_defaults();
    resolve(&mut fleet, "first");
    fleet.run_healthy_for(20);
    release(&mut fleet);
    resolve(&mut fleet, "good");
    fleet.run_healthy_for(20);
    for _ in 0..2 {
        force_deployment(&mut fleet);
        resolve(&mut fleet, "bad");
        fleet.run_healthy_for(20);
    }
    assert_eq!(
        [(); 3].map(|()| roll_back_to_image(&mut fleet)),
        [
            Some((2, "good".to_owned())),
            Some((1, "first".to_owned())),
            None
        ]
    );
}

#[test]
fn a_forced_deployment_is_rolled_back_before_it_has_pulled_its_image() {
    let mut fleet = with_safe_defaults();
    resolve(&mut fleet, "good");
    fleet.run_healthy_for(20);
    force_deployment(&mut fleet);
    assert_eq!(roll_back_to_image(&mut fleet), Some((1, "good".to_owned())));
}

#[test]
fn a_first_deployment_that_never_completed_replaces_its_crashed_task() {
    let mut fleet = Fleet::new(&["a"]);
    fleet.create("web", 2, |_| {});
    fleet.run_for(1);
    let old = fleet.wanted("web");
    fleet.report(&old[0].id, LastStatus::Running, HealthStatus::Healthy);
    let broken = fleet.register("web", |definition| {
        definition.containers[0].image = "missing".to_owned();
    });
    fleet.apply(roadstead_core::Command::UpdateService {
        id: service("web"),
        update: ServiceUpdate {
            task_definition: Some(broken),
            ..ServiceUpdate::default()
        },
        deployment: roadstead_core::id::DeploymentId(u64::MAX),
        at: fleet.now,
    });
    fleet.run_for(5);
    for activation in fleet.state.activations() {
        fleet.apply(activation);
    }
    for task in &old {
        fleet.report(&task.id, LastStatus::Stopped, HealthStatus::Unknown);
    }
    fleet.run_for(60);
    assert!(
        fleet
            .wanted("web")
            .iter()
            .any(|task| task.task_definition == old[0].task_definition)
    );
}

#[test]
fn a_paused_deployment_keeps_its_old_tasks() {
    let mut fleet = with_safe_defaults();
    fleet.run_healthy_for(15);
    release(&mut fleet);
    fleet.run_for(1);
    assert_eq!(of_revision(&fleet, 2).len(), 2);

    fleet.apply(roadstead_core::Command::ChangeDeployment {
        service: service("web"),
        deployment: web(&fleet).primary().id,
        change: roadstead_core::state::service::DeploymentChange::Pause,
        at: fleet.now,
    });
    fleet.run_healthy_for(60);
    assert_eq!(of_revision(&fleet, 1).len(), 2);
}

/// Returns how many seconds it takes to replace three workers one at a time.
fn worker_rollout_seconds(min_ready_seconds: Option<u32>) -> usize {
    let mut fleet = Fleet::new(&["a"]);
    fleet.apply(Command::ChangeSetting(SettingChange::AdoptSafeDefaults));
    let mut worker = || fleet.register("web", |worker| worker.containers[0].health_check = None);
    let [old, new] = [worker(), worker()];
    fleet.create("web", 3, |spec| {
        spec.task_definition = old;
        spec.rollout.min_ready_seconds = min_ready_seconds;
        spec.deployment_configuration.maximum_percent = 134;
    });
    fleet.run_healthy_for(60);

    let update = ServiceUpdate {
        task_definition: Some(new),
        ..ServiceUpdate::default()
    };
    fleet.begin_update("web", update);
    let seconds = (0..300).take_while(|_| {
        fleet.run_healthy_for(1);
        web(&fleet).primary().rollout_state == RolloutState::InProgress
    });
    seconds.count()
}

#[test]
fn the_minimum_ready_time_replaces_the_probation_of_each_worker() {
    let seconds = [Some(10), None].map(worker_rollout_seconds);
    assert!(
        (10..=20).contains(&seconds[0]) && seconds[1] >= 120,
        "{seconds:?}"
    );
}
