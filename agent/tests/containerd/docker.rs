//! Containers behave as they do under Docker.

use roadstead_client::proto::ecs::{
    ContainerDefinition, ContainerRestartPolicy, LinuxParameters, Tmpfs, VolumeFrom,
};

use crate::image;
use crate::instance::{Instance, until};
use crate::tasks::{container, id, task};
use crate::volumes::{docker_volume, mount, run};

/// Declares `/srv` as a volume.
const WITH_VOLUME: &str = "volume:v1";

async fn import_image_with_volume(instance: &Instance) {
    let directory = tempfile::tempdir().unwrap();
    let archive = directory.path().join("volume.tar");
    image::archive_with_volume(&archive, WITH_VOLUME);
    let names = roadstead_agent::import_image(&instance.config, &archive).await;
    assert_eq!(names.unwrap().len(), 1);
}

/// Restarts a container at once, unless it exits with code 0 or 9.
fn restart_policy() -> ContainerRestartPolicy {
    ContainerRestartPolicy {
        enabled: Some(true),
        ignored_exit_codes: vec![0, 9],
        restart_attempt_period: Some(0),
    }
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_image_volume_is_writable_and_lasts_as_long_as_its_task() {
    let mut instance = Instance::start().await;
    import_image_with_volume(&instance).await;
    // The first run waits for `/srv/go` and fails. The second run finds the first one's file.
    let script = "test \"$(stat -c '%u %g %a' /srv)\" = '33 44 750' && grep -q page /srv/page || exit 9; \
                  test -e /srv/first && exit 0; touch /srv/first || exit 9; \
                  until test -e /srv/go; do usleep 20000; done; exit 1";
    let one = ContainerDefinition {
        image: Some(WITH_VOLUME.into()),
        user: Some("web".into()),
        readonly_root_filesystem: Some(true),
        restart_policy: Some(restart_policy()),
        ..container("one", script)
    };
    instance.control_plane.desire(vec![task(1, vec![one])]);
    instance.control_plane.status(&id(1), "RUNNING").await;
    let of_task = instance.config.data_dir.join("volumes/tasks").join(id(1));
    let volume = of_task.join("image.0/0");
    until("written", || volume.join("first").exists()).await;

    instance.kill_agent();
    instance.control_plane.forget();
    instance.start_agent();
    instance.control_plane.status(&id(1), "RUNNING").await;
    std::fs::write(volume.join("go"), "").unwrap();
    let ended = instance.control_plane.status(&id(1), "STOPPED").await;
    assert_eq!(ended.containers[0].exit_code, Some(0));

    instance.control_plane.desire(vec![]);
    until("deleted", || !of_task.exists()).await;
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn volumes_from_shares_an_image_volume() {
    let instance = Instance::start().await;
    import_image_with_volume(&instance).await;
    let code = ContainerDefinition {
        image: Some(WITH_VOLUME.into()),
        essential: Some(false),
        stop_timeout: Some(1),
        ..container("code", "touch /srv/new")
    };
    let mut web = container("web", "until test -e /srv/new; do usleep 20000; done");
    web.volumes_from = vec![VolumeFrom {
        source_container: Some("code".into()),
        read_only: None,
    }];
    let codes = run(&instance, task(1, vec![web, code])).await;
    assert_eq!(codes[0], Some(0));
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_empty_volume_gets_the_files_of_a_later_container() {
    let instance = Instance::start().await;
    let mut first = container(
        "first",
        "until test -e /new/page; do usleep 20000; done; test $(stat -c %u /new) = 33",
    );
    first.mount_points = vec![mount("files", "/new")];
    let mut second = container("second", "true");
    second.essential = Some(false);
    second.stop_timeout = Some(1);
    second.mount_points = vec![mount("files", "/srv")];
    let mut desired = task(1, vec![first, second]);
    desired.volumes = vec![docker_volume("files", "task")];
    assert_eq!(run(&instance, desired).await[0], Some(0));
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_tmpfs_has_the_same_mode_before_and_after_a_restart() {
    let instance = Instance::start().await;
    let tmpfs = |path: &str, options: &[&str]| Tmpfs {
        container_path: Some(path.to_owned()),
        size: Some(1),
        mount_options: options.iter().map(|option| (*option).to_owned()).collect(),
    };
    let script = "test \"$(echo $(stat -c %a /tmp /private /scratch /srv))\" = '1777 700 1777 750' || exit 9; \
                  test -e /first && exit 0; touch /first; exit 1";
    let mut one = container("one", script);
    one.restart_policy = Some(restart_policy());
    one.linux_parameters = Some(LinuxParameters {
        // The image has `/tmp` and `/srv`.
        tmpfs: vec![
            tmpfs("/tmp", &["mode=1777"]),
            tmpfs("/private", &["mode=700"]),
            tmpfs("/scratch", &[]),
            tmpfs("/srv", &[]),
        ],
        ..LinuxParameters::default()
    });
    assert_eq!(run(&instance, task(1, vec![one])).await, [Some(0)]);
    instance.remove().await;
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_container_has_a_process_limit() {
    let instance = Instance::start().await;
    // The file's place depends on the cgroup version.
    let script = "cat /sys/fs/cgroup/pids/pids.max /sys/fs/cgroup/pids.max | grep -qx 16384";
    let desired = task(1, vec![container("one", script)]);
    assert_eq!(run(&instance, desired).await, [Some(0)]);
    instance.remove().await;
}
