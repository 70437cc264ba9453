//! Containers survive restarts of the processes that manage them.

use roadstead_client::proto::agent::DesiredTasks;
use roadstead_client::proto::agent::agent_instruction::Instruction;

use crate::instance::{Instance, get, until};
use crate::tasks::{container, id, stopped, task, web};

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn containers_outlive_a_killed_agent_and_are_adopted() {
    let mut instance = Instance::start().await;
    let tasks = vec![
        task(1, vec![web()]),
        task(2, vec![container("one", "sleep 600")]),
    ];
    instance.control_plane.desire(tasks.clone());
    let before = instance.control_plane.status(&id(1), "RUNNING").await;
    instance.control_plane.status(&id(2), "RUNNING").await;
    let port = before.containers[0].port_bindings[0].host_port;
    until("reached", || get("127.0.0.1", port).is_some()).await;
    let name = format!("{}-0", id(1));
    let pid = instance.pids(&name)[0].clone();
    let registered = instance.control_plane.registered.lock().clone();

    instance.kill_agent();
    instance.control_plane.forget();
    assert!(get("127.0.0.1", port).is_some(), "the port is gone");
    // One container exits while the agent is down.
    let other = &instance.pids(&format!("{}-0", id(2)))[0];
    std::process::Command::new("kill")
        .args(["-9", other])
        .status()
        .unwrap();
    instance.start_agent();

    let after = instance.control_plane.status(&id(1), "RUNNING").await;
    assert_eq!(after, before);
    assert_eq!(instance.pids(&name)[0], pid);
    assert!(get("127.0.0.1", port).is_some(), "the port is gone");
    let ended = instance.control_plane.status(&id(2), "STOPPED").await;
    assert_eq!(ended.containers[0].exit_code, Some(137));
    assert_eq!(ended.containers[0].reason, "");
    let again = instance.control_plane.registered.lock().clone();
    assert_eq!(again, registered);

    instance.control_plane.desire(vec![stopped(&tasks[0])]);
    let ended = instance.control_plane.status(&id(1), "STOPPED").await;
    assert_eq!(ended.containers[0].exit_code, Some(143));
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn containers_outlive_a_killed_containerd() {
    let instance = Instance::start().await;
    let first = task(1, vec![web()]);
    instance.control_plane.desire(vec![first.clone()]);
    let before = instance.control_plane.status(&id(1), "RUNNING").await;
    let port = before.containers[0].port_bindings[0].host_port;
    until("reached", || get("127.0.0.1", port).is_some()).await;
    let name = format!("{}-0", id(1));
    let pid = instance.pids(&name)[0].clone();

    instance.kill_containerd();
    let second = task(2, vec![container("one", "sleep 600")]);
    instance
        .control_plane
        .desire(vec![first.clone(), second.clone()]);
    let started = instance.control_plane.status(&id(2), "RUNNING").await;
    assert_eq!(started.stopped_reason, "");
    assert_eq!(instance.pids(&name)[0], pid);
    assert!(get("127.0.0.1", port).is_some(), "the port is gone");

    instance
        .control_plane
        .desire(vec![stopped(&first), stopped(&second)]);
    for number in [1, 2] {
        let ended = instance.control_plane.status(&id(number), "STOPPED").await;
        assert!(ended.containers[0].exit_code.is_some(), "{ended:#?}");
    }
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn containerd_is_restarted_once_a_working_upgrade_is_installed() {
    let instance = Instance::start().await;
    let old_daemon = instance.containerd_pid();
    instance.install_containerd("exit 1");
    let first = task(1, vec![web()]);
    instance.control_plane.desire(vec![first.clone()]);
    instance.control_plane.status(&id(1), "RUNNING").await;
    assert_eq!(instance.containerd_pid(), old_daemon);
    let name = format!("{}-0", id(1));
    let pid = instance.pids(&name)[0].clone();

    instance.install_containerd(r#"PATH=${PATH#*:}; exec containerd "$@""#);
    let second = task(2, vec![web()]);
    let tasks = vec![first.clone(), second.clone()];
    instance.control_plane.desire(tasks);
    instance.control_plane.status(&id(2), "RUNNING").await;
    assert_ne!(instance.containerd_pid(), old_daemon);
    assert_eq!(instance.pids(&name)[0], pid);

    instance.control_plane.desire(vec![stopped(&first), second]);
    let ended = instance.control_plane.status(&id(1), "STOPPED").await;
    assert_eq!(ended.containers[0].exit_code, Some(143));
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_containerd_that_exits_during_startup_is_reported() {
    let mut instance = Instance::start().await;
    instance.kill_agent();
    instance.kill_containerd();
    instance.install_containerd("exit 1");
    let mut agent = instance.agent_in(&instance.config.data_dir);
    let stderr = String::from_utf8(agent.output().unwrap().stderr).unwrap();
    assert!(stderr.contains("exited during startup"), "{stderr}");
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn containers_outlive_an_agent_that_cannot_read_their_record() {
    let mut instance = Instance::start().await;
    instance.control_plane.desire(vec![task(1, vec![web()])]);
    let running = instance.control_plane.status(&id(1), "RUNNING").await;
    let port = running.containers[0].port_bindings[0].host_port;
    until("reached", || get("127.0.0.1", port).is_some()).await;
    let name = format!("{}-0", id(1));
    let pid = instance.pids(&name)[0].clone();
    instance.kill_agent();
    let directory = instance.config.data_dir.join("tasks").join(id(1));
    let record = std::fs::read_to_string(directory.join("task.json")).unwrap();
    let of_another_agent = record.replace("\"wanted\"", "\"unheard-of\"");
    std::fs::write(directory.join("task.json"), of_another_agent).unwrap();
    instance.control_plane.forget();
    // The containers keep running even when they are no longer desired.
    let other = task(2, vec![container("one", "sleep 600")]);
    instance.control_plane.desire(vec![other.clone()]);
    instance.start_agent();
    instance.control_plane.status(&id(2), "RUNNING").await;
    assert_eq!(instance.pids(&name)[0], pid);
    assert!(get("127.0.0.1", port).is_some(), "the port is gone");

    // Apply the remedy that the log suggests.
    instance.kill_agent();
    std::fs::remove_dir_all(directory).unwrap();
    instance.start_agent();
    until("ended", || instance.pids(&name).is_empty()).await;
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_agent_starts_again_though_its_containers_have_large_environments() {
    let mut instance = Instance::start().await;
    instance.control_plane.desire(vec![task(1, vec![web()])]);
    instance.control_plane.status(&id(1), "RUNNING").await;
    instance.kill_agent();
    instance.add_records(4, 2 << 20).await;
    instance.control_plane.forget();
    instance.start_agent();
    instance.control_plane.status(&id(1), "RUNNING").await;
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_task_that_ran_once_is_not_run_again() {
    let instance = Instance::start().await;
    let mut lost = task(1, vec![container("one", "sleep 600")]);
    lost.known_status = "RUNNING".into();
    instance.control_plane.desire(vec![lost]);
    let lost = instance.control_plane.status(&id(1), "STOPPED").await;
    assert_eq!(lost.containers[0].runtime_id, "");
    assert!(lost.stopped_reason.contains("lost the task"), "{lost:#?}");
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn sets_from_the_past_and_from_strangers_are_refused() {
    let instance = Instance::start().await;
    let running = task(1, vec![container("one", "sleep 600")]);
    instance.control_plane.desire(vec![running.clone()]);
    instance.control_plane.status(&id(1), "RUNNING").await;
    let revision = instance.control_plane.revision();
    let send = |control_plane_id: &str, revision, tasks| {
        let set = DesiredTasks {
            revision,
            control_plane_id: control_plane_id.into(),
            tasks,
            ..DesiredTasks::default()
        };
        instance.control_plane.send(Instruction::Desired(set));
    };
    send("stranger", revision + 10, vec![]);
    send("test", revision - 1, vec![]);
    // The stream is ordered, so both earlier messages are handled before this one.
    let second = task(2, vec![container("one", "sleep 600")]);
    send("test", revision + 1, vec![running, second]);
    instance.control_plane.status(&id(2), "RUNNING").await;
    instance.control_plane.status(&id(1), "RUNNING").await;
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn nothing_is_left_though_the_pid_of_containerd_is_lost() {
    let instance = Instance::start().await;
    std::fs::remove_file(instance.config.data_dir.join("containerd/pid")).unwrap();
    instance.remove().await;
}
