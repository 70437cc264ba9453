use roadstead_client::proto::ecs::{ContainerDefinition, Secret};

use super::super::fixture::{desired, now, task};
use super::*;
use crate::engine::report::last_status;

const EXITED: Exit = Exit::Code {
    code: 3,
    out_of_memory: None,
};

fn image() -> Result<Image, String> {
    Ok(Image {
        digest: "sha256:x".into(),
        pull_error: None,
        health_check: None,
        stop_signal: 15,
        volumes: Vec::new(),
    })
}

/// Returns a task whose containers all run.
fn running(containers: &[&str]) -> Task {
    let mut task = task("a1", containers);
    task.pulled(containers.iter().map(|_| image()).collect(), now());
    for index in 0..containers.len() {
        task.launch_begins(index, Attachment::default());
        task.launched(index, now());
    }
    task
}

fn cause(task: &Task) -> (StopCode, &str) {
    let cause = task.cause.as_ref().unwrap();
    (cause.code, &cause.reason)
}

#[test]
fn a_task_runs_when_all_of_its_containers_have_started() {
    let mut task = task("a1", &["web", "side"]);
    assert_eq!(last_status(&task), "PENDING");
    task.pulled(vec![image(), image()], now());
    task.launch_begins(0, Attachment::default());
    task.launched(0, now());
    assert_eq!(last_status(&task), "PENDING");
    task.launch_begins(1, Attachment::default());
    task.launched(1, now());
    assert_eq!(last_status(&task), "RUNNING");
}

#[test]
fn the_end_of_an_essential_container_ends_the_task() {
    let mut task = running(&["web", "side"]);
    task.exited(0, EXITED, now());
    assert_eq!(last_status(&task), "STOPPING");
    assert_eq!(
        cause(&task),
        (StopCode::EssentialContainerExited, ESSENTIAL_EXITED)
    );
    task.exited(1, EXITED, now());
    assert_eq!(last_status(&task), "STOPPED");
    assert_eq!(task.containers[0].exit_code, Some(3));
    assert!(task.times.stopped_at > 0 && task.times.execution_stopped_at > 0);
}

#[test]
fn the_end_of_another_container_does_not_until_it_is_the_last() {
    let mut task = running(&["web", "side"]);
    for container in &mut task.containers {
        container.definition = ContainerDefinition {
            essential: Some(false),
            ..container.definition.clone()
        };
    }
    task.exited(1, EXITED, now());
    assert_eq!((last_status(&task), &task.cause), ("RUNNING", &None));
    task.exited(0, EXITED, now());
    assert_eq!(last_status(&task), "STOPPED");
}

#[test]
fn a_requested_stop_has_no_cause() {
    let mut task = running(&["web"]);
    assert!(task.want(DesiredTaskState::Stopped, now()));
    assert!(
        !task.want(DesiredTaskState::Running, now()),
        "a stop is final"
    );
    assert_eq!(last_status(&task), "STOPPING");
    task.exited(0, EXITED, now());
    assert_eq!((last_status(&task), &task.cause), ("STOPPED", &None));
}

#[test]
fn a_task_that_left_and_is_named_again_is_not_started_again() {
    let mut task = running(&["web"]);
    task.want(DesiredTaskState::Gone, now());
    task.exited(0, EXITED, now());
    task.released(0);
    task.removed();
    assert!(task.is_record_only());
    assert!(task.want(DesiredTaskState::Running, now()));
    assert_eq!(
        (task.wanted, last_status(&task)),
        (DesiredTaskState::Stopped, "STOPPED")
    );
    assert!(!task.is_record_only(), "it would not be reported");
}

#[test]
fn memory_is_given_as_the_reason() {
    let mut task = running(&["web"]);
    let exit = Exit::Code {
        code: 137,
        out_of_memory: Some(crate::task::OutOfMemory::OwnLimit),
    };
    task.exited(0, exit, now());
    assert_eq!(
        task.containers[0].reason,
        "OutOfMemoryError: Container killed due to memory usage"
    );
    assert_eq!(cause(&task).1, ESSENTIAL_EXITED);
}

#[test]
fn an_image_that_cannot_be_had_stops_the_task_before_it_starts() {
    let mut task = task("a1", &["web", "side"]);
    let reason = "CannotPullContainerError: no".to_owned();
    task.pulled(vec![image(), Err(reason.clone())], now());
    assert_eq!(last_status(&task), "STOPPED");
    assert_eq!(cause(&task), (StopCode::TaskFailedToStart, &*reason));
    assert_eq!(task.times.started_at, 0);
}

#[test]
fn a_container_that_does_not_start_stops_those_that_did() {
    let mut task = task("a1", &["web", "side"]);
    task.pulled(vec![image(), image()], now());
    task.launch_begins(0, Attachment::default());
    task.launched(0, now());
    task.launch_begins(1, Attachment::default());
    task.launch_failed(1, "CannotStartContainerError: no".into(), now());
    assert_eq!(last_status(&task), "STOPPING");
    assert_eq!(cause(&task).0, StopCode::TaskFailedToStart);
    task.exited(0, EXITED, now());
    assert_eq!(cause(&task).0, StopCode::TaskFailedToStart);
    assert_eq!(task.times.started_at, 0);
}

#[test]
fn a_task_that_was_past_pending_is_lost_and_not_started_again() {
    for (known, status) in [
        ("", "PENDING"),
        ("PENDING", "PENDING"),
        ("RUNNING", "STOPPED"),
    ] {
        let mut desired = desired("a1", &["web"]);
        desired.known_status = known.into();
        let task = Task::admit(&desired, now()).unwrap();
        assert_eq!(last_status(&task), status, "{known}");
    }
}

#[test]
fn a_task_that_is_only_known_to_be_stopped_is_stopped() {
    let mut desired = desired("a1", &["web"]);
    desired.desired_status = "STOPPED".into();
    desired.known_status = "RUNNING".into();
    let task = Task::admit(&desired, now()).unwrap();
    assert_eq!((last_status(&task), &task.cause), ("STOPPED", &None));
}

#[test]
fn an_unknown_network_mode_fails_the_task() {
    let mut desired = desired("a1", &["web"]);
    desired.network_mode = "macvlan".into();
    let task = Task::admit(&desired, now()).unwrap();
    assert_eq!(last_status(&task), "STOPPED");
    assert_eq!(cause(&task).0, StopCode::TaskFailedToStart);
}

#[test]
fn started_containers_are_adopted_and_the_others_are_launched_again() {
    let interrupted = || {
        let mut task = task("a1", &["web"]);
        task.pulled(vec![image()], now());
        task.launch_begins(0, Attachment::default());
        task
    };
    for (found, phase) in [
        (Some(ContainerProgress::Begun), Phase::Running),
        (Some(ContainerProgress::Prepared), Phase::Pending),
        (None, Phase::Pending),
    ] {
        let mut task = interrupted();
        task.adopt(|_| found, now());
        assert_eq!(task.containers[0].phase, phase, "{found:?}");
    }
}

#[test]
fn images_that_come_after_the_stop_change_nothing() {
    let mut task = task("a1", &["web"]);
    task.want(DesiredTaskState::Stopped, now());
    task.released(0);
    task.pulled(vec![Err("CannotPullContainerError: no".into())], now());
    assert_eq!(task.containers[0].phase, Phase::Released);
    assert_eq!(task.containers[0].reason, "");
}

#[test]
fn a_late_secrets_error_stops_a_task_unless_its_secrets_were_delivered() {
    for (started, fails) in [(0, true), (1, true), (2, false)] {
        let mut task = task("a1", &["side", "web"]);
        task.containers[1].definition.secrets = vec![Secret::default()];
        task.launch_begins(1, Attachment::default());
        for index in 0..started {
            task.launched(index, now());
        }
        assert_eq!(task.lacks_secrets("no such parameter", now()), fails);
        assert_eq!(task.is_ending(), fails);
    }
}
