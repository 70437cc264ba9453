//! Health checks that print output or hang.

use roadstead_client::proto::ecs::{ContainerDefinition, HealthCheck};

use crate::instance::Instance;
use crate::tasks::{container, health_check, id, task};

fn checked(command: &str) -> ContainerDefinition {
    ContainerDefinition {
        health_check: Some(HealthCheck {
            timeout: Some(1),
            ..health_check(command)
        }),
        ..container("one", "sleep 600")
    }
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_check_may_print_and_a_failed_one_reports_its_output() {
    let instance = Instance::start().await;
    instance.control_plane.desire(vec![
        task(1, vec![checked("cat /bin/busybox; cat /bin/busybox >&2")]),
        task(
            2,
            vec![checked("echo to one; echo to the other >&2; exit 3")],
        ),
        task(3, vec![checked("echo begun; sleep 4321 & wait")]),
    ]);
    let health = async |number, health: &str| {
        let one = |task: &_| health_of(task) == health;
        let task = instance.control_plane.task(&id(number), one).await;
        task.containers[0].health_output.clone()
    };
    assert_eq!(health(1, "HEALTHY").await, None);
    let both = health(2, "UNHEALTHY").await.unwrap();
    let has_line = |text: &str| both.lines().any(|line| line.ends_with(text));
    assert!(both.starts_with("exit code 3: "), "{both}");
    assert!(has_line("to one") && has_line("to the other"), "{both}");

    let hung = health(3, "UNHEALTHY").await;
    assert_eq!(hung.as_deref(), Some("not finished after 1 s: begun"));
    let processes = instance.pids(&format!("{}-0", id(3)));
    let hanging = processes.iter().filter(|pid| {
        let line = std::fs::read_to_string(format!("/proc/{pid}/cmdline"));
        line.is_ok_and(|line| line.starts_with("sleep\x004321"))
    });
    // At least two checks have timed out by now. The next may be running.
    assert!(hanging.count() <= 1, "what a check began outlives it");
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_check_that_times_out_leaves_no_child_to_the_first_process() {
    let instance = Instance::start().await;
    // This first process reaps nothing, so an orphan stays as its zombie.
    let definition = ContainerDefinition {
        health_check: checked(
            "sh -c '/bin/sleep 600 | cat; exit 2' || /bin/touch /tmp/continued; exit 1",
        )
        .health_check,
        ..container("one", "exec sleep 600")
    };
    instance
        .control_plane
        .desire(vec![task(1, vec![definition])]);
    instance
        .control_plane
        .task(&id(1), |task| health_of(task) == "UNHEALTHY")
        .await;

    let first = &instance.pids(&format!("{}-0", id(1)))[0];
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let mut statuses =
        processes.filter_map(|entry| std::fs::read_to_string(entry.path().join("status")).ok());
    assert_eq!(
        statuses.find(|status| status.contains(&format!("PPid:\t{first}\n"))),
        None
    );
    assert!(!std::fs::exists(format!("/proc/{first}/root/tmp/continued")).unwrap());
    instance.remove().await;
}

fn health_of(task: &roadstead_client::proto::agent::ObservedTask) -> &str {
    &task.containers[0].health_status
}
