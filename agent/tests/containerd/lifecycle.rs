//! The task lifecycle, with its ECS statuses and stop reasons.

use std::os::unix::fs::PermissionsExt;

use nix::sys::signal::Signal;
use nix::unistd::Pid;
use roadstead_agent::{AgentError, Config, NameError};
use roadstead_client::proto::agent::OpenLogs;
use roadstead_client::proto::ecs::{ContainerDefinition, KeyValuePair, Ulimit};

use crate::instance::{Instance, get, until};
use crate::tasks::{container, health_check, id, port, stopped, task, web};

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_task_runs_is_reachable_on_its_port_and_stops_on_request() {
    let instance = Instance::start().await;
    let desired = task(1, vec![web()]);
    instance.control_plane.desire(vec![desired.clone()]);
    let running = instance.control_plane.status(&id(1), "RUNNING").await;
    let binding = &running.containers[0].port_bindings[0];
    assert_eq!((binding.container_port, &*binding.protocol), (80, "tcp"));
    let first_port = u32::from(instance.first_port);
    assert!((first_port..first_port + 100).contains(&binding.host_port));
    assert!(running.containers[0].image_digest.starts_with("sha256:"));
    let expected = Some(format!("{}-0", &id(1)[..12]));
    for address in ["127.0.0.1", &own_address()] {
        until("reached", || get(address, binding.host_port) == expected).await;
    }
    instance.control_plane.desire(vec![stopped(&desired)]);
    let stopped = instance.control_plane.status(&id(1), "STOPPED").await;
    assert_eq!(stopped.containers[0].exit_code, Some(143));
    assert_eq!((&*stopped.stop_code, &*stopped.stopped_reason), ("", ""));
    until("refused", || get("127.0.0.1", binding.host_port).is_none()).await;
    instance.control_plane.desire(vec![]);
    instance.control_plane.gone(&id(1)).await;
    assert!(
        instance.pids(&format!("{}-0", id(1))).is_empty(),
        "a process outlives its task"
    );
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_second_agent_with_the_same_name_touches_nothing() {
    let instance = Instance::start().await;
    instance.control_plane.desire(vec![task(1, vec![web()])]);
    instance.control_plane.status(&id(1), "RUNNING").await;
    // The shell may still be starting its children, so only its own process is certain.
    let shell = || instance.pids(&format!("{}-0", id(1)))[0].clone();
    let before = shell();
    let second = Config {
        data_dir: instance.config.data_dir.with_extension("second"),
        ..instance.config.clone()
    };
    let agent = instance.agent_in(&second.data_dir).output().unwrap();
    let stderr = String::from_utf8_lossy(&agent.stderr);
    assert!(!agent.status.success());
    assert!(stderr.contains("belongs to the agent in"), "{stderr}");
    let removal = roadstead_agent::remove(&second).await;
    assert!(
        matches!(removal, Err(AgentError::Name(NameError::Taken { .. }))),
        "{removal:?}"
    );
    assert_eq!(shell(), before);
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_task_says_why_it_stopped() {
    let instance = Instance::start().await;
    let own = |change: fn(&mut ContainerDefinition)| {
        let mut container = container("one", "exit 3");
        change(&mut container);
        container
    };
    instance.control_plane.desire(vec![
        task(1, vec![container("one", "exit 3")]),
        task(2, vec![container("one", "exec tail /dev/zero")]),
        task(
            3,
            vec![own(|c| c.image = Some("127.0.0.1:1/nothing:v1".into()))],
        ),
        task(
            4,
            vec![own(|c| c.command = vec!["/no/such/program".into()])],
        ),
        task(5, vec![own(|c| c.user = Some("nobody-here".into()))]),
        task(
            6,
            vec![own(|c| {
                // No kernel allows this many.
                c.ulimits = vec![Ulimit {
                    name: Some("nofile".into()),
                    soft_limit: Some(1024),
                    hard_limit: Some(i32::MAX),
                }];
            })],
        ),
    ]);
    let essential = "Essential container in task exited";
    let first = instance.control_plane.status(&id(1), "STOPPED").await;
    assert_eq!(first.stop_code, "EssentialContainerExited");
    assert_eq!(first.stopped_reason, essential);
    assert_eq!(first.containers[0].exit_code, Some(3));
    assert!(first.execution_stopped_at >= first.started_at && first.started_at > 0);

    let memory = instance.control_plane.status(&id(2), "STOPPED").await;
    assert_eq!(memory.stopped_reason, essential);
    assert_eq!(memory.containers[0].exit_code, Some(137));
    assert_eq!(
        memory.containers[0].reason,
        "OutOfMemoryError: Container killed due to memory usage"
    );

    for (number, reason) in [
        (3, "CannotPullContainerError: "),
        (4, "CannotStartContainerError: "),
        (
            5,
            "CannotCreateContainerError: unable to find user nobody-here",
        ),
        (
            6,
            "CannotStartContainerError: the `nofile` ulimit is higher than this host's maximum of ",
        ),
    ] {
        let failed = instance.control_plane.status(&id(number), "STOPPED").await;
        assert_eq!(failed.stop_code, "TaskFailedToStart");
        assert!(failed.stopped_reason.starts_with(reason), "{failed:#?}");
        assert_eq!(failed.containers[0].reason, failed.stopped_reason);
        assert_eq!(failed.started_at, 0);
    }
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_container_gets_the_settings_of_its_definition() {
    let instance = Instance::start().await;
    let script = "echo $FROM_IMAGE $OWN; id -u; id -g; cat /sys/fs/cgroup/memory/memory.limit_in_bytes \
                  /sys/fs/cgroup/memory.max; cat /etc/resolv.conf >&2; sleep 600";
    let mut definition = container("one", script);
    definition.user = Some("web".into());
    definition.environment = vec![KeyValuePair {
        name: Some("OWN".into()),
        value: Some("two words".into()),
    }];
    let static_port = i32::from(instance.first_port) + 99;
    let mut desired = task(1, vec![definition, web()]);
    desired.containers[1].port_mappings = vec![port(80, static_port)];
    desired.cpu_units = 512;
    desired.memory_mib = 128;
    instance.control_plane.desire(vec![desired]);
    let running = instance.control_plane.status(&id(1), "RUNNING").await;
    let host_port = running.containers[1].port_bindings[0].host_port;
    assert_eq!(i32::try_from(host_port).unwrap(), static_port);
    until("reached", || get("127.0.0.1", host_port).is_some()).await;
    let request = OpenLogs {
        request_id: "r1".into(),
        task_id: id(1),
        container: "one".into(),
        follow: true,
        tail: 0,
        ..OpenLogs::default()
    };
    let mut log = instance.control_plane.open_logs(request).await;
    let mut lines = Vec::new();
    while lines.len() < 4 {
        let push = log.next_push().await;
        if push.stream == "stdout" {
            lines.push(push.message);
        }
    }
    assert_eq!(lines, ["yes two words", "33", "44", "33554432"]);
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_container_that_does_not_listen_is_killed() {
    let instance = Instance::start().await;
    let mut deaf = container("deaf", "trap '' TERM; while true; do sleep 1; done");
    deaf.stop_timeout = Some(1);
    let desired = task(1, vec![deaf]);
    instance.control_plane.desire(vec![desired.clone()]);
    instance.control_plane.status(&id(1), "RUNNING").await;
    instance.control_plane.desire(vec![stopped(&desired)]);
    let stopped = instance.control_plane.status(&id(1), "STOPPED").await;
    assert_eq!(stopped.containers[0].exit_code, Some(137));
    assert_eq!(stopped.containers[0].reason, "");
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_health_check_decides_on_the_task_s_health() {
    let instance = Instance::start().await;
    let mut healthy = container("one", "sleep 600");
    healthy.health_check = Some(health_check("true"));
    let mut sick = container("one", "sleep 600");
    sick.health_check = Some(health_check("test -e /nothing"));
    instance
        .control_plane
        .desire(vec![task(1, vec![healthy]), task(2, vec![sick])]);
    for (number, health) in [(1, "HEALTHY"), (2, "UNHEALTHY")] {
        let task = instance
            .control_plane
            .task(&id(number), |task| task.health_status == health)
            .await;
        assert_eq!(task.last_status, "RUNNING");
        assert_eq!(task.containers[0].health_status, health);
    }
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_log_is_read_from_its_tail_and_followed_to_its_end() {
    let instance = Instance::start().await;
    let script =
        "echo one; echo two; echo three >&2; until test -e /tmp/go; do sleep 0.1; done; echo last";
    let desired = task(1, vec![container("one", script)]);
    instance.control_plane.desire(vec![desired.clone()]);
    instance.control_plane.status(&id(1), "RUNNING").await;
    let log = instance
        .config
        .data_dir
        .join("tasks")
        .join(id(1))
        .join("0/log");
    until("logged", || {
        std::fs::read_to_string(&log)
            .unwrap_or_default()
            .lines()
            .filter(|line| !line.starts_with('#'))
            .count()
            == 3
    })
    .await;
    let request = OpenLogs {
        request_id: "r1".into(),
        task_id: id(1),
        container: String::new(),
        follow: true,
        tail: 1,
        ..OpenLogs::default()
    };
    let mut log = instance.control_plane.open_logs(request).await;
    let line = log.next_push().await;
    assert_eq!((&*line.stream, &*line.message), ("stderr", "three"));
    let pid = &instance.pids(&format!("{}-0", id(1)))[0];
    std::fs::write(format!("/proc/{pid}/root/tmp/go"), "").unwrap();
    let line = log.next_push().await;
    assert_eq!((&*line.stream, &*line.message), ("stdout", "last"));
    assert!(line.timestamp > 0);
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn the_log_of_a_crashed_task_can_be_read_after_the_task_has_left() {
    let mut instance = Instance::start().await;
    let crashing = container("one", "echo why; exit 3");
    instance.control_plane.desire(vec![task(1, vec![crashing])]);
    instance.control_plane.status(&id(1), "STOPPED").await;
    instance.control_plane.desire(vec![]);
    instance.control_plane.gone(&id(1)).await;
    let directory = instance.config.data_dir.join("tasks").join(id(1));
    let record = std::fs::metadata(directory.join("task.json")).unwrap();
    assert_eq!(record.permissions().mode() & 0o777, 0o600);
    // The log is still available after an agent restart.
    instance.kill_agent();
    instance.control_plane.forget();
    instance.control_plane.desire(vec![task(2, vec![web()])]);
    instance.start_agent();
    instance.control_plane.status(&id(2), "RUNNING").await;
    instance.control_plane.gone(&id(1)).await;
    let request = OpenLogs {
        request_id: "r1".into(),
        task_id: id(1),
        container: String::new(),
        follow: true,
        tail: 0,
        ..OpenLogs::default()
    };
    let mut log = instance.control_plane.open_logs(request).await;
    assert_eq!(log.next_push().await.message, "why");
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn more_tasks_than_fit_into_four_mebibytes_are_taken_in() {
    let instance = Instance::start().await;
    let large = |number| {
        let mut container = container("one", "true");
        container.environment = vec![KeyValuePair {
            name: Some("LARGE".into()),
            value: Some("x".repeat(256 << 10)),
        }];
        stopped(&task(number, vec![container]))
    };
    instance.control_plane.desire((1..=20).map(large).collect());
    for number in 1..=20 {
        instance.control_plane.status(&id(number), "STOPPED").await;
    }
    instance.remove().await;
}

/// Returns a non-loopback address of this machine, as an external client would use.
fn own_address() -> String {
    let socket = std::net::UdpSocket::bind("0.0.0.0:0").unwrap();
    // Nothing is sent: connecting only chooses the source address.
    match socket
        .connect("192.0.2.1:9")
        .and_then(|()| socket.local_addr())
    {
        Ok(address) => address.ip().to_string(),
        Err(_) => "127.0.0.1".to_owned(),
    }
}

/// With `br_netfilter`, a container's packets return through the bridge port that they came from (hairpinning).
#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_container_reaches_itself_by_its_host_port_with_packets_that_fit_the_way_out() {
    let instance = Instance::start().await;
    let gateway = instance.config.subnet.unwrap().to_string();
    let gateway = gateway.replace(".0/24", ".1");
    let host_port = instance.first_port + 99;
    let routes = std::fs::read_to_string("/proc/net/route").unwrap();
    let default_interface = routes
        .lines()
        .find(|line| line.split_whitespace().nth(1) == Some("00000000"));
    let default_interface = default_interface.and_then(|line| line.split_whitespace().next());
    let mtu =
        default_interface.map(|name| std::fs::read_to_string(format!("/sys/class/net/{name}/mtu")));
    let mtu = mtu.map_or("1500".to_owned(), |mtu| mtu.unwrap());
    let script = format!(
        "echo hello > /tmp/index.html && httpd -p 80 -h /tmp && test $(cat /sys/class/net/eth0/mtu) = {} && \
         test -n \"$(echo -e 'GET / HTTP/1.0\\r\\n\\r\\n' | nc -w 5 {gateway} {host_port})\"",
        mtu.trim()
    );
    let mut itself = container("one", &script);
    itself.port_mappings = vec![port(80, i32::from(host_port))];
    instance.control_plane.desire(vec![task(1, vec![itself])]);
    let ended = instance.control_plane.status(&id(1), "STOPPED").await;
    assert_eq!(ended.containers[0].exit_code, Some(0), "{ended:#?}");
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_container_outlives_its_log_writer_and_gets_another_one() {
    let instance = Instance::start().await;
    let talks = container("one", "while echo line; do usleep 50000; done");
    instance.control_plane.desire(vec![task(1, vec![talks])]);
    instance.control_plane.status(&id(1), "RUNNING").await;
    let directory = instance.config.data_dir.join("tasks").join(id(1)).join("0");
    let size = || std::fs::metadata(directory.join("log")).map_or(0, |log| log.len());
    until("written", || size() > 0).await;
    let holder =
        |pid: &i32| parent(*pid).is_some_and(|parent| writers(&directory).contains(&parent));
    for _ in 0..2 {
        let writer = writers(&directory).into_iter().find(holder).unwrap();
        nix::sys::signal::kill(Pid::from_raw(writer), Signal::SIGKILL).unwrap();
        until("replaced", || {
            writers(&directory)
                .iter()
                .any(|pid| holder(pid) && *pid != writer)
        })
        .await;
        let before = size();
        until("written again", || size() > before).await;
    }
    instance.remove().await;
}

/// Returns the processes that write a log.
fn writers(directory: &std::path::Path) -> Vec<i32> {
    let directory = directory.to_string_lossy();
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let pids = processes.filter_map(|process| process.file_name().to_str()?.parse().ok());
    let writes = |pid: &i32| {
        let line = std::fs::read_to_string(format!("/proc/{pid}/cmdline")).unwrap_or_default();
        line.contains("container-logger") && line.contains(&*directory)
    };
    pids.filter(writes).collect()
}

fn parent(pid: i32) -> Option<i32> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let (_, rest) = stat.rsplit_once(')')?;
    rest.split_whitespace().nth(1)?.parse().ok()
}
