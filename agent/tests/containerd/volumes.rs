//! Volumes and other task definition settings, checked from inside the container.

use std::path::PathBuf;

use roadstead_client::proto::agent::{DesiredTask, ObservedTask, OpenLogs};
use roadstead_client::proto::ecs::{
    ContainerDefinition, ContainerDependency, ContainerRestartPolicy, DockerVolumeConfiguration,
    HealthCheck, HostEntry, HostVolumeProperties, KernelCapabilities, LinuxParameters, MountPoint,
    SystemControl, Tmpfs, Ulimit, Volume, VolumeFrom,
};

use crate::instance::{Instance, until};
use crate::tasks::{container, id, stopped, task, web};

pub(crate) fn docker_volume(name: &str, scope: &str) -> Volume {
    Volume {
        name: Some(name.into()),
        docker_volume_configuration: Some(DockerVolumeConfiguration {
            scope: Some(scope.into()),
            ..DockerVolumeConfiguration::default()
        }),
        ..Volume::default()
    }
}

pub(crate) fn mount(volume: &str, path: &str) -> MountPoint {
    MountPoint {
        source_volume: Some(volume.into()),
        container_path: Some(path.into()),
        read_only: None,
    }
}

/// Runs a task to completion and returns its containers' exit codes.
pub(crate) async fn run(instance: &Instance, desired: DesiredTask) -> Vec<Option<i32>> {
    let id = desired.task_id.clone();
    instance.control_plane.desire(vec![desired]);
    let ended = instance.control_plane.status(&id, "STOPPED").await;
    let codes = ended.containers.iter().map(|container| container.exit_code);
    let codes = codes.collect();
    instance.control_plane.desire(vec![]);
    instance.control_plane.gone(&id).await;
    codes
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_shared_volume_outlives_its_task_and_the_others_do_not() {
    let instance = Instance::start().await;
    let volumes = instance.config.data_dir.join("volumes");
    let with = |number, command: &str| {
        let mut one = container("one", command);
        one.mount_points = vec![
            mount("data", "/etc"),
            mount("scratch", "/scratch"),
            mount("host", "/host"),
        ];
        let mut desired = task(number, vec![one]);
        desired.volumes = vec![
            docker_volume("data", "shared"),
            docker_volume("scratch", "task"),
            Volume {
                name: Some("host".into()),
                host: Some(HostVolumeProperties {
                    source_path: Some(volumes.join("made/here").display().to_string()),
                }),
                ..Volume::default()
            },
        ];
        desired.volume_generations = [("data".to_owned(), 5)].into();
        desired
    };
    // The volume is initialized from the image.
    let first = with(
        1,
        "grep -q web /etc/passwd && echo kept > /etc/new && touch /scratch/a /host/b",
    );
    assert_eq!(run(&instance, first).await, [Some(0)]);
    let second = with(
        2,
        "grep -q kept /etc/new && test -e /host/b && test ! -e /scratch/a",
    );
    assert_eq!(run(&instance, second).await, [Some(0)]);
    assert!(volumes.join("shared/data/5/new").exists());
    let tasks: Vec<PathBuf> = std::fs::read_dir(volumes.join("tasks"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    assert!(tasks.is_empty(), "{tasks:?}");
    instance.control_plane.remove_volume("data", 5);
    until("removed", || !volumes.join("shared/data/5").exists()).await;
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_non_root_user_can_write_to_an_ebs_volume_but_not_to_another_new_one() {
    let instance = Instance::start().await;
    let mut one = container("one", "touch /ebs/a && ! touch /scratch/a");
    one.user = Some("1000:1000".into());
    one.mount_points = vec![mount("ebs", "/ebs"), mount("scratch", "/scratch")];
    let ebs = Volume {
        name: Some("ebs".into()),
        configured_at_launch: Some(true),
        ..Volume::default()
    };

    let mut desired = task(1, vec![one]);
    desired.volumes = vec![ebs, docker_volume("scratch", "task")];
    assert_eq!(run(&instance, desired).await, [Some(0)]);
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn containers_wait_for_each_other_and_share_volumes() {
    let instance = Instance::start().await;
    let mut migration = container("migration", "sleep 0.2; echo done > /shared/state");
    migration.essential = Some(false);
    migration.mount_points = vec![mount("shared", "/shared")];
    let mut app = container("app", "grep -q done /shared/state && ! touch /shared/b");
    app.volumes_from = vec![VolumeFrom {
        source_container: Some("migration".into()),
        read_only: Some(true),
    }];
    app.depends_on = vec![ContainerDependency {
        container_name: Some("migration".into()),
        condition: Some("SUCCESS".into()),
    }];
    let mut desired = task(1, vec![app, migration]);
    desired.volumes = vec![docker_volume("shared", "task")];
    assert_eq!(run(&instance, desired.clone()).await, [Some(0), Some(0)]);

    desired.task_id = id(2);
    desired.containers[1].command = ["sh", "-c", "exit 3"].map(str::to_owned).to_vec();
    instance.control_plane.desire(vec![desired]);
    let ended = instance.control_plane.status(&id(2), "STOPPED").await;
    assert_eq!(ended.stop_code, "TaskFailedToStart");
    assert_eq!(
        ended.stopped_reason,
        "TaskDependencyError: container migration must succeed first, and exited with code 3"
    );
    instance.remove().await;
}

/// Runs `command` in a container and returns its output lines.
async fn printed(
    instance: &Instance,
    number: u32,
    change: impl FnOnce(&mut DesiredTask),
    command: &str,
) -> Vec<String> {
    let command = format!("{command}; echo the end; sleep 600");
    let mut desired = task(number, vec![container("one", &command)]);
    change(&mut desired);
    instance.control_plane.desire(vec![desired]);
    instance.control_plane.status(&id(number), "RUNNING").await;
    let request = OpenLogs {
        request_id: format!("r{number}"),
        task_id: id(number),
        container: "one".into(),
        follow: true,
        ..OpenLogs::default()
    };
    let mut log = instance.control_plane.open_logs(request).await;
    let mut lines = Vec::new();
    loop {
        let push = log.next_push().await;
        if push.message.trim_end() == "the end" {
            return lines;
        }
        lines.push(push.message.trim_end().to_owned());
    }
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_container_has_the_advanced_parameters_of_its_definition() {
    let instance = Instance::start().await;
    let change = |desired: &mut DesiredTask| {
        let one: &mut ContainerDefinition = &mut desired.containers[0];
        one.hostname = Some("db-1".into());
        one.extra_hosts = vec![HostEntry {
            hostname: Some("other".into()),
            ip_address: Some("10.9.8.7".into()),
        }];
        one.dns_servers = vec!["10.1.1.1".into()];
        one.ulimits = vec![Ulimit {
            name: Some("nofile".into()),
            soft_limit: Some(77),
            hard_limit: Some(99),
        }];
        one.system_controls = vec![SystemControl {
            namespace: Some("net.core.somaxconn".into()),
            value: Some("321".into()),
        }];
        one.linux_parameters = Some(LinuxParameters {
            capabilities: Some(KernelCapabilities {
                add: vec!["NET_ADMIN".into()],
                drop: vec!["ALL".into()],
            }),
            shared_memory_size: Some(3),
            tmpfs: vec![Tmpfs {
                container_path: Some("/fast".into()),
                size: Some(2),
                mount_options: vec!["mode=1777".into()],
            }],
            init_process_enabled: Some(true),
            ..LinuxParameters::default()
        });
    };
    let script = "hostname; grep other /etc/hosts; grep nameserver /etc/resolv.conf; ulimit -n; \
                  cat /proc/sys/net/core/somaxconn; grep CapEff /proc/self/status; \
                  df -Pm /dev/shm /fast | awk 'NR > 1 {print $2}'; \
                  tr '\\0' ' ' < /proc/1/cmdline | cut -d ' ' -f 1; echo; unshare -U true || echo refused";
    let lines = printed(&instance, 1, change, script).await;
    let text = lines.join("|");
    let expected = "db-1|10.9.8.7\tother|nameserver 10.1.1.1|77|321|CapEff:\t0000000000001000|3|2|/sbin/docker-init";
    assert!(text.starts_with(expected), "{text}");
    assert!(text.contains("refused"), "{text}");
    let plain = printed(&instance, 2, |_| {}, "ls /dev | grep -c .").await;
    let privileged = |desired: &mut DesiredTask| desired.containers[0].privileged = Some(true);
    let all = printed(&instance, 3, privileged, "ls /dev | grep -c .").await;
    let count = |lines: &[String]| lines[0].parse::<u32>().unwrap();
    assert!(count(&all) > count(&plain), "{all:?} {plain:?}");
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn the_init_process_forwards_sigterm() {
    let instance = Instance::start().await;
    let with_init = |desired: &mut DesiredTask| {
        desired.containers[0].linux_parameters = Some(LinuxParameters {
            init_process_enabled: Some(true),
            ..LinuxParameters::default()
        });
    };
    let script = "grep SigBlk /proc/self/status; trap 'got=TERM' TERM; until [ \"$got\" ]; do kill 1; done; echo $got";
    assert_eq!(
        printed(&instance, 1, with_init, script).await[..2],
        ["SigBlk:\t0000000000000000", "TERM"]
    );
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn ports_are_checked_without_a_program_in_the_image() {
    let instance = Instance::start().await;
    let checked = |number, command: &[&str]| {
        let mut web = web();
        web.health_check = Some(HealthCheck {
            command: command.iter().map(|word| (*word).to_owned()).collect(),
            interval: Some(1),
            retries: Some(1),
            ..HealthCheck::default()
        });
        task(number, vec![web])
    };
    instance.control_plane.desire(vec![
        checked(1, &["HTTP", ":80/"]),
        checked(2, &["TCP", ":80"]),
        checked(3, &["HTTP", ":80/missing"]),
        checked(4, &["TCP", ":81"]),
    ]);
    for (number, health) in [
        (1, "HEALTHY"),
        (2, "HEALTHY"),
        (3, "UNHEALTHY"),
        (4, "UNHEALTHY"),
    ] {
        let is = |task: &ObservedTask| task.health_status == health;
        let task = instance.control_plane.task(&id(number), is).await;
        let output = task.containers[0].health_output.clone();
        match number {
            3 => assert_eq!(output.unwrap(), "port 80: GET /missing answered 404"),
            4 => assert!(output.unwrap().starts_with("port 81: Connection refused")),
            _ => assert_eq!(output, None),
        }
    }
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_task_finds_a_service_by_its_name() {
    let instance = Instance::start().await;
    let mut served = task(1, vec![web()]);
    served.group = "service:shop".into();
    let find = "until test $(wget -q -O - http://shop/) = 000000000000-0; do sleep 0.1; done";
    let asking = task(2, vec![container("one", find)]);
    // Start the client before the service exists.
    instance.control_plane.desire(vec![asking.clone()]);
    instance.control_plane.status(&id(2), "RUNNING").await;
    instance.control_plane.desire(vec![asking, served]);
    let found = instance.control_plane.status(&id(2), "STOPPED").await;
    assert_eq!(found.containers[0].exit_code, Some(0));
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_container_starts_again_in_place_with_its_files() {
    let instance = Instance::start().await;
    let mut one = container(
        "one",
        "echo x >> /runs; test $(wc -l < /runs) = 2 && sleep 600; exit 1",
    );
    one.restart_policy = Some(ContainerRestartPolicy {
        enabled: Some(true),
        // Below the API's minimum, to keep the test fast.
        restart_attempt_period: Some(0),
        ..ContainerRestartPolicy::default()
    });
    let desired = task(1, vec![one]);
    instance.control_plane.desire(vec![desired.clone()]);
    instance.control_plane.status(&id(1), "RUNNING").await;
    let runs = || {
        let pids = instance.pids(&format!("{}-0", id(1)));
        let path = pids.first().map(|pid| format!("/proc/{pid}/root/runs"));
        path.and_then(|path| std::fs::read_to_string(path).ok())
    };
    until("started again", || runs().as_deref() == Some("x\nx\n")).await;
    instance.control_plane.desire(vec![stopped(&desired)]);
    instance.control_plane.status(&id(1), "STOPPED").await;
    instance.remove().await;
}
