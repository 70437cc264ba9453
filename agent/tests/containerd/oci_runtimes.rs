//! The choice between crun and runc.

use std::fs;

use roadstead_client::proto::agent::{ContainerSecrets, DesiredTask};
use roadstead_client::proto::ecs::Secret;

use crate::instance::Instance;
use crate::tasks::{container, health_check, id, stopped, task};

/// Returns a task that is healthy only if its health check has the secret, and is restricted by the seccomp filter.
fn with_secret(number: u32) -> DesiredTask {
    let mut app = container("app", "echo started; trap 'exit 7' TERM; sleep 600 & wait");
    app.secrets = vec![Secret {
        name: Some("KEY".into()),
        value_from: Some("key".into()),
    }];
    app.health_check = Some(health_check(
        "test $KEY = value && busybox unshare -U true 2>&1 | busybox grep 'not permitted'",
    ));
    DesiredTask {
        secrets: vec![ContainerSecrets {
            container: "app".into(),
            variables: [("KEY".into(), "value".into())].into(),
            ..ContainerSecrets::default()
        }],
        ..task(number, vec![app])
    }
}

/// Starts one more task, and returns the runtime that has it.
async fn start(instance: &Instance, tasks: &mut Vec<DesiredTask>) -> &'static str {
    let number = u32::try_from(tasks.len()).unwrap() + 1;
    tasks.push(with_secret(number));
    instance.control_plane.desire(tasks.clone());
    instance
        .control_plane
        .task(&id(number), |task| task.health_status == "HEALTHY")
        .await;
    let name = &instance.config.name;
    let has = |file| {
        fs::exists(format!(
            "/run/{name}-agent/runtime-state/{name}/{}-0/{file}",
            id(number)
        ))
        .unwrap()
    };
    match (has("status"), has("state.json")) {
        (true, false) => "crun",
        (false, true) => "runc",
        other => panic!("the state files are {other:?}"),
    }
}

async fn stop_all(instance: Instance, tasks: &[DesiredTask]) {
    instance
        .control_plane
        .desire(tasks.iter().map(stopped).collect());
    for task in tasks {
        let observed = instance
            .control_plane
            .status(&task.task_id, "STOPPED")
            .await;
        assert_eq!(observed.containers[0].exit_code, Some(7));
        let log = instance
            .config
            .data_dir
            .join(format!("tasks/{}/0/log", task.task_id));
        assert_eq!(
            fs::read_to_string(log).unwrap().matches("started").count(),
            1
        );
    }
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_crun_that_fails_is_tried_once_and_running_containers_keep_their_runtime() {
    let (mut instance, mut tasks) = (Instance::start().await, Vec::new());
    assert_eq!(start(&instance, &mut tasks).await, "crun");

    instance.kill_agent();
    let calls = instance.config.data_dir.join("calls");
    let script = format!(
        "case \"$*\" in *' create '*) echo >>{}; exit 1;; esac; PATH=${{PATH#*:}} exec crun \"$@\"",
        calls.display()
    );
    instance.install_script("crun", &script);
    instance.start_agent();
    for _ in 0..2 {
        assert_eq!(start(&instance, &mut tasks).await, "runc");
    }
    assert_eq!(fs::read_to_string(calls).unwrap(), "\n");
    stop_all(instance, &tasks).await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_wrong_command_has_the_message_of_runc_and_does_not_disable_crun() {
    let (instance, mut tasks) = (Instance::start().await, Vec::new());
    let mut wrong = container("app", "");
    wrong.command = vec!["missing".into()];
    instance.control_plane.desire(vec![task(9, vec![wrong])]);
    let failed = instance.control_plane.status(&id(9), "STOPPED").await;
    assert!(
        failed.containers[0]
            .reason
            .contains("exec: \"missing\": executable file not found in $PATH"),
        "{failed:?}"
    );
    assert_eq!(start(&instance, &mut tasks).await, "crun");
    stop_all(instance, &tasks).await;
}
