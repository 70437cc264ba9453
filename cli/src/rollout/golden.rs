//! Golden tests for a scripted rollout: piped output, terminal output and the receipt.

use std::time::Duration;

use expect_test::expect;
use roadstead_client::proto::console::{self, ServiceView, TaskView};
use roadstead_client::proto::ecs::{
    Deployment, DeploymentReport, RevisionTraffic, Service, ServiceDeployment, ServiceEvent,
    TrafficComparison,
};

use super::Rollout;
use super::lines::{self, Earlier, Lines};
use super::live::{self, Screen};
use super::receipt::Receipt;

const OLD: u32 = 1;
const NEW: u32 = 2;

fn rollout() -> Rollout {
    Rollout {
        service: "web".into(),
        deployment: "ecs-svc/2".into(),
        task_definition: "web:2".into(),
    }
}

/// Builds a deployment with a desired count of four.
fn deployment(number: u32, running: i32, pending: i32, rollout_state: &str) -> Deployment {
    Deployment {
        id: Some(format!("ecs-svc/{number}")),
        status: Some(if number == NEW { "PRIMARY" } else { "ACTIVE" }.into()),
        task_definition: Some(format!("arn:aws:ecs:r:1:task-definition/web:{number}")),
        desired_count: Some(4),
        running_count: Some(running),
        pending_count: Some(pending),
        created_at: Some(f64::from(number) * 100.0),
        rollout_state: Some(rollout_state.into()),
        ..Deployment::default()
    }
}

fn event(id: u32, created_at: f64, message: &str) -> ServiceEvent {
    ServiceEvent {
        id: Some(id.to_string()),
        created_at: Some(created_at),
        message: Some(message.into()),
    }
}

fn tasks(states: &[(&str, &str, &str)]) -> Vec<TaskView> {
    let views = states.iter().map(|&(last, desired, health)| TaskView {
        deployment: Some(
            if desired == "STOPPED" {
                "ecs-svc/1"
            } else {
                "ecs-svc/2"
            }
            .into(),
        ),
        last_status: Some(last.into()),
        desired_status: Some(desired.into()),
        target_health: Some(health.into()),
        ..TaskView::default()
    });
    views.collect()
}

fn view(
    deployments: Vec<Deployment>,
    events: Vec<ServiceEvent>,
    tasks: Vec<TaskView>,
) -> ServiceView {
    ServiceView {
        crashed_task: None,
        crashed_container: None,
        verdict: None,
        failure: None,
        service_deployments: Vec::new(),
        rollback_deployment_arn: None,
        urls: Vec::new(),
        waiting_for: None,
        service: Some(Service {
            service_name: Some("web".into()),
            status: Some("ACTIVE".into()),
            desired_count: Some(4),
            deployments,
            events,
            ..Service::default()
        }),
        tasks,
        receipts: vec![console::Receipt {
            server_errors: Some(0),
            deployment: Some("ecs-svc/2".into()),
            duration_ms: Some(3240),
            served: Some(960),
            retried: Some(2),
            failed: Some(0),
            cut: Some(0),
            warnings: Vec::new(),
        }],
        rollback_task_definition: None,
    }
}

fn beginning() -> ServiceView {
    view(
        vec![
            deployment(NEW, 0, 2, "IN_PROGRESS"),
            deployment(OLD, 4, 0, "COMPLETED"),
        ],
        vec![
            event(
                2,
                200.0,
                "(service web) has started 2 tasks: (task b) (task c).",
            ),
            event(1, 150.0, "(service web) has reached a steady state."),
        ],
        tasks(&[
            ("PENDING", "RUNNING", "initial"),
            ("RUNNING", "RUNNING", "healthy"),
        ]),
    )
}

fn middle() -> ServiceView {
    let mut middle = beginning();
    if let Some(service) = &mut middle.service {
        service.deployments = vec![
            deployment(NEW, 2, 1, "IN_PROGRESS"),
            deployment(OLD, 2, 0, "COMPLETED"),
        ];
        service.events.insert(
            0,
            event(3, 201.0, "(service web) has stopped 2 running tasks."),
        );
    }
    middle.tasks = tasks(&[
        ("PENDING", "RUNNING", "initial"),
        ("RUNNING", "RUNNING", "healthy"),
        ("RUNNING", "RUNNING", "healthy"),
        ("RUNNING", "STOPPED", "draining"),
    ]);
    middle
}

fn end() -> ServiceView {
    let mut end = middle();
    if let Some(service) = &mut end.service {
        service.deployments = vec![deployment(NEW, 4, 0, "COMPLETED")];
    }
    end.tasks = tasks(&[("RUNNING", "RUNNING", "healthy"); 4]);
    end
}

#[test]
fn a_pipe_gets_one_line_for_each_step() {
    let mut lines = Lines::default();
    let script = [
        (0, beginning()),
        (400, beginning()),
        (1200, middle()),
        (3240, end()),
    ];
    let mut text = Vec::new();
    for (elapsed, view) in script {
        text.extend(lines.after(&view, "ecs-svc/2", Duration::from_millis(elapsed)));
        if elapsed == 400 {
            let note = "the control plane is reachable again";
            text.push(lines::timed(Duration::from_millis(elapsed), note));
        }
    }
    expect![[r#"
        0.0s  deploying web:2 to web (4 tasks)
        0.0s  1 of 4 new tasks healthy
        0.4s  the control plane is reachable again
        1.2s  2 of 4 new tasks healthy
        1.2s  draining and stopping the old tasks
        3.2s  4 of 4 new tasks healthy"#]]
    .assert_eq(&without_margin(&text));
}

#[test]
fn problems_are_always_printed_and_routine_events_only_on_request() {
    let mut view = beginning();
    let problem = event(3, 201.0, "(service web) was unable to place a task.");
    let pull = event(
        4,
        202.0,
        "(service web) (deployment ecs-svc/2) cannot fetch its images.",
    );
    view.service
        .as_mut()
        .unwrap()
        .events
        .splice(..0, [pull, problem]);
    let printed = |verbose| {
        Lines::new(verbose)
            .after(&view, "ecs-svc/2", Duration::ZERO)
            .join("\n")
    };
    assert!(printed(false).contains("unable to place") && !printed(false).contains("has started"));
    assert!(printed(false).contains("cannot fetch its images"));
    assert!(printed(true).contains("unable to place") && printed(true).contains("has started"));
}

/// A rollout in which a task failed for this reason.
fn failing(reason: &str) -> ServiceView {
    let mut view = beginning();
    if let Some(service) = &mut view.service {
        let going = "ECS deployment ecs-svc/2 in progress.";
        let reason = format!("{going} Newest failure: {reason}");
        service.deployments[0].rollout_state_reason = Some(reason);
    }
    view
}

#[test]
fn each_task_failure_reason_is_printed_once() {
    let pull = "CannotPullContainerError: gone";
    let exit = "Essential container in task exited";
    let mut lines = Lines::default();
    let mut text = Vec::new();
    for reason in [pull, pull, exit, pull] {
        text.extend(lines.after(&failing(reason), "ecs-svc/2", Duration::ZERO));
    }
    let failures = text
        .iter()
        .filter_map(|line| line.split_once("a task failed: "));
    let failures: Vec<&str> = failures.map(|(_, reason)| reason).collect();
    assert_eq!(failures, [pull, exit]);
}

#[test]
fn a_watch_that_joins_late_labels_earlier_failures_until_they_recur() {
    let mut first = failing("OutOfMemoryError");
    first.receipts[0].duration_ms = Some(600_000);
    let service = first.service.as_mut().unwrap();
    service.deployments[0].failed_tasks = Some(3);
    service.events.insert(
        0,
        event(3, 201.0, "(service web) was unable to place a task."),
    );

    let mut second = first.clone();
    let service = second.service.as_mut().unwrap();
    service.deployments[0].failed_tasks = Some(4);
    service.events.insert(
        0,
        event(4, 801.0, "(service web) was unable to place a task."),
    );

    let (mut lines, mut screen) = (Lines::default(), Screen::default());
    let mut show = |view: ServiceView| {
        let piped = lines.after(&view, "ecs-svc/2", Duration::ZERO).join("\n");
        screen.set_view(view);
        [piped, screen.redraw(&rollout(), Duration::ZERO)]
    };
    // Whether each line with these words has the label.
    let labels = |text: &str, words: &str| {
        let found = text.lines().filter(|line| line.contains(words));
        Vec::from_iter(found.map(|line| line.contains("earlier: ")))
    };
    for text in show(first) {
        assert_eq!(labels(&text, "a task failed"), [true], "{text}");
        assert_eq!(labels(&text, "unable to place"), [true], "{text}");
    }
    for text in show(second) {
        assert_eq!(labels(&text, "a task failed"), [false], "{text}");
        assert!(labels(&text, "unable to place").contains(&false), "{text}");
    }
}

#[test]
fn a_task_failure_includes_a_hint() {
    let message = |failure| {
        let lines = Lines::default().after(&failing(failure), "ecs-svc/2", Duration::ZERO);
        let mut lines = lines.into_iter();
        lines.find_map(|line| Some(line.split_once("failed: ")?.1.to_owned()))
    };
    expect![[r#"
        Essential container in task exited (db: exit code 1); see `ctl logs web`
        Task failed ELB health checks in target group x; if it needs more time to start, run `ctl service update web --health-check-grace-period 120`"#]]
    .assert_eq(&[
        message("Essential container in task exited (db: exit code 1)"),
        message("Task failed ELB health checks in (target-group x)"),
    ]
    .map(Option::unwrap_or_default)
    .join("\n"));
}

#[test]
fn a_terminal_shows_why_the_newest_task_failed() {
    let frame = live::frame(
        &rollout(),
        &failing("OutOfMemoryError"),
        &Earlier::default(),
        Duration::ZERO,
        false,
    );
    assert!(
        frame.contains("\n  a task failed: OutOfMemoryError\n"),
        "{frame}"
    );
}

#[test]
fn a_rollout_without_a_load_balancer_shows_why_it_waits() {
    let running = view(
        vec![deployment(NEW, 4, 0, "IN_PROGRESS")],
        Vec::new(),
        Vec::new(),
    );
    let lines = Lines::default().after(&running, "ecs-svc/2", Duration::ZERO);
    assert_eq!(
        lines,
        [
            "    0.0s  deploying web:2 to web (4 tasks)",
            "    0.0s  waiting for the new tasks to become healthy; see `ctl why web`"
        ]
    );
    let frame = live::frame(
        &rollout(),
        &running,
        &Earlier::default(),
        Duration::ZERO,
        false,
    );
    assert!(frame.contains("  waiting for the new tasks"), "{frame}");
}

/// Strips the padding of the right-aligned elapsed time, which the expected output omits.
fn without_margin(lines: &[String]) -> String {
    let lines = lines.iter().map(|line| line.trim_start());
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn the_elapsed_time_is_aligned() {
    assert_eq!(lines::timed(Duration::from_millis(940), "x"), "    0.9s  x");
    assert_eq!(lines::timed(Duration::from_secs(3600), "x"), " 3600.0s  x");
}

#[test]
fn a_terminal_shows_bars_tallies_and_the_newest_events() {
    let frame = live::frame(
        &rollout(),
        &middle(),
        &Earlier::default(),
        Duration::from_millis(1230),
        true,
    );
    expect![[r#"
        web to web:2  ecs-svc/2  IN_PROGRESS  1.2 s

          web:2  ████████████▒▒▒▒▒▒░░░░░░  2 running, 1 pending of 4
          web:1  ████████████░░░░░░░░░░░░  2 running, 0 pending of 4

          tasks    1 PENDING, 2 RUNNING, 1 STOPPING
          targets  1 draining, 2 healthy, 1 starting

          (service web) has started 2 tasks: (task b) (task c).
          (service web) has stopped 2 running tasks.
    "#]]
    .assert_eq(&frame);
}

#[test]
fn text_in_a_frame_cannot_move_the_cursor() {
    let mut screen = Screen::new(true);
    screen.set_note("a\r\x1b[2J\u{202e}".to_owned());
    let drawn = screen.redraw(&rollout(), Duration::ZERO);
    assert!(drawn.contains(r"a\r\u{1b}[2J\u{202e}"), "{drawn:?}");
}

#[test]
fn a_frame_is_drawn_over_the_one_before() {
    let mut screen = Screen::new(true);
    screen.set_view(middle());
    let first = screen.redraw(&rollout(), Duration::ZERO);
    assert!(
        first.starts_with("\x1b[?7l\x1b[J"),
        "nothing to go back over: {first:?}"
    );
    let second = screen.redraw(&rollout(), Duration::from_secs(1));
    assert!(
        second.starts_with("\x1b[?7l\x1b[10F\x1b[J"),
        "ten lines back: {second:?}"
    );
    assert!(
        second.ends_with("\x1b[?7h"),
        "the wrap is on again: {second:?}"
    );
}

#[test]
fn a_note_about_the_connection_goes_with_the_next_view() {
    let mut screen = Screen::default();
    screen.set_view(middle());
    screen.set_note("lost the control plane".into());
    assert!(
        screen
            .redraw(&rollout(), Duration::ZERO)
            .contains("\n\n  lost the control plane\n")
    );
    screen.set_view(end());
    assert!(!screen.redraw(&rollout(), Duration::ZERO).contains("lost"));
}

#[test]
fn the_receipt_for_people() {
    let receipt = Receipt::from_view(&rollout(), &end());
    expect![[r#"
        web is at web:2 after 3.2 s (ecs-svc/2)
          served 960   retried 2   failed 0   cut at the deadline 0"#]]
    .assert_eq(&receipt.text(&rollout()));
}

#[test]
fn the_samples_of_a_comparison_do_not_look_like_parts_of_the_served_requests() {
    let sample = |requests| RevisionTraffic {
        requests: Some(requests),
        errors: Some(0),
        p95_milliseconds: Some(1.2),
    };
    let mut view = end();
    view.service_deployments.push(ServiceDeployment {
        report: Some(DeploymentReport {
            deployment: Some("ecs-svc/2".into()),
            comparison: Some(TrafficComparison {
                verdict: Some("NOT_WORSE".into()),
                new_revision: Some(sample(851)),
                old_revision: Some(sample(719)),
            }),
            ..DeploymentReport::default()
        }),
        ..ServiceDeployment::default()
    });
    expect![[r#"
        web is at web:2 after 3.2 s (ecs-svc/2)
          served 960   retried 2   failed 0   cut at the deadline 0
          new      0.0 % errors, p95 1.2 ms (sample of 851 requests)
          old      0.0 % errors, p95 1.2 ms (sample of 719 requests, which can predate the deployment)
          verdict  not worse"#]]
    .assert_eq(&Receipt::from_view(&rollout(), &view).text(&rollout()));
}

#[test]
fn the_receipt_as_one_object() {
    let receipt = Receipt::from_view(&rollout(), &end());
    expect![[r#"
        {
          "durationMs": 3240,
          "served": 960,
          "retried": 2,
          "failed": 0,
          "cut": 0,
          "serverErrors": 0,
          "deployment": "ecs-svc/2",
          "rolloutState": "COMPLETED"
        }"#]]
    .assert_eq(&serde_json::to_string_pretty(&receipt).unwrap());
}

#[test]
fn a_rollout_that_failed_has_a_receipt_that_says_so() {
    let mut failed = middle();
    if let Some(service) = &mut failed.service {
        service.deployments[0].rollout_state = Some("FAILED".into());
    }
    let mut gone = end();
    gone.service.as_mut().unwrap().deployments = vec![deployment(3, 4, 0, "COMPLETED")];
    let mut receipt = Receipt::nothing(&rollout(), None);
    for view in [&beginning(), &failed, &gone] {
        receipt.update(&rollout(), view);
    }
    expect![[r#"
        {
          "durationMs": 3240,
          "served": 960,
          "retried": 2,
          "failed": 0,
          "cut": 0,
          "serverErrors": 0,
          "deployment": "ecs-svc/2",
          "rolloutState": "FAILED"
        }"#]]
    .assert_eq(&serde_json::to_string_pretty(&receipt).unwrap());
}

#[test]
fn the_receipt_of_a_rollout_that_was_given_up_says_where_the_service_is_not() {
    let text = Receipt::from_view(&rollout(), &failing("gone")).text(&rollout());
    assert!(
        text.starts_with("web did not reach web:2 (ecs-svc/2)"),
        "{text}"
    );
}

#[test]
fn an_update_that_starts_nothing_has_a_receipt_of_nothing() {
    let receipt = Receipt::nothing(&rollout(), Some("COMPLETED".into()));
    let json = serde_json::to_value(&receipt).unwrap();
    assert_eq!(json["served"], 0);
    assert_eq!(json["deployment"], "ecs-svc/2");
    assert_eq!(json["rolloutState"], "COMPLETED");
}
