use super::*;
use crate::task::Image;
use crate::task::fixture::{desired, now};
use roadstead_client::proto::agent::DesiredTask;
use roadstead_client::proto::ecs::{
    EfsVolumeConfiguration, FileSystemMount, HostVolumeProperties, LinuxParameters, MountPoint,
    Tmpfs, VolumeFrom,
};

fn volume(name: &str) -> Volume {
    Volume {
        name: Some(name.into()),
        ..Volume::default()
    }
}

fn docker(name: &str, scope: Option<&str>, options: &[(&str, &str)]) -> Volume {
    let options = options.iter();
    let options = options.map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    Volume {
        docker_volume_configuration: Some(DockerVolumeConfiguration {
            scope: scope.map(str::to_owned),
            driver_opts: options.collect(),
            ..DockerVolumeConfiguration::default()
        }),
        ..volume(name)
    }
}

fn point(volume: &str, path: &str, read_only: Option<bool>) -> MountPoint {
    MountPoint {
        source_volume: Some(volume.into()),
        container_path: Some(path.into()),
        read_only,
    }
}

#[test]
fn each_kind_of_volume_has_its_place() {
    let mut desired = desired("a1", &["db"]);
    let mut host = volume("host");
    host.host = Some(HostVolumeProperties {
        source_path: Some("/srv".into()),
    });
    desired.volumes = vec![
        volume("scratch"),
        host,
        docker("data", Some("shared"), &[]),
        docker(
            "nfs",
            None,
            &[("type", "nfs"), ("device", ":/x"), ("o", "addr=1.2.3.4,ro")],
        ),
        docker(
            "bind",
            None,
            &[("type", "none"), ("device", "/mnt"), ("o", "bind")],
        ),
    ];
    desired.containers[0].mount_points = ["scratch", "host", "data", "nfs", "bind"]
        .map(|name| point(name, &format!("/{name}"), None))
        .to_vec();
    desired.volume_generations = [("data".to_owned(), 7)].into();
    let task = Task::admit(&desired, now()).unwrap();
    let mounts = Volumes::new("/v".into()).mounts(&task, 0);
    let sources: Vec<Source> = mounts.into_iter().map(|mount| mount.source).collect();
    assert_eq!(
        sources,
        [
            Source::Own("/v/tasks/a1/scratch".into()),
            Source::Host("/srv".into()),
            Source::Own("/v/shared/data/7".into()),
            Source::FileSystem {
                kind: "nfs".into(),
                device: ":/x".into(),
                options: vec!["addr=1.2.3.4".into(), "ro".into()],
            },
            Source::Host("/mnt".into()),
        ]
    );
}

#[test]
fn a_container_has_the_volumes_of_another_where_that_one_has_them() {
    let mut desired = desired("a1", &["db", "backup"]);
    desired.volumes = vec![volume("data"), volume("own")];
    desired.containers[0].mount_points = vec![point("data", "/data", None)];
    desired.containers[1].mount_points = vec![point("own", "/data/below", None)];
    desired.containers[1].volumes_from = vec![VolumeFrom {
        source_container: Some("db".into()),
        read_only: Some(true),
    }];
    let task = Task::admit(&desired, now()).unwrap();
    let mounts = Volumes::new("/v".into()).mounts(&task, 1);
    let seen: Vec<_> = mounts
        .iter()
        .map(|mount| (mount.container_path.as_str(), mount.read_only))
        .collect();
    assert_eq!(seen, [("/data", true), ("/data/below", false)]);
}

/// Returns the mounts of the first container, if each container's image declares these volumes.
fn with_images(desired: &DesiredTask, declared: &[&[&str]]) -> Vec<String> {
    let mut task = Task::admit(desired, now()).unwrap();
    for (container, paths) in task.containers.iter_mut().zip(declared) {
        container.image = Some(Image {
            digest: "sha256:1".into(),
            pull_error: None,
            health_check: None,
            stop_signal: 15,
            volumes: paths.iter().map(|path| (*path).to_owned()).collect(),
        });
    }
    let mounts = Volumes::new("/v".into()).mounts(&task, 0);
    let lines = mounts.iter().map(|mount| {
        let Source::Own(source) = &mount.source else {
            panic!("{mount:?}");
        };
        let access = if mount.read_only { "ro" } else { "rw" };
        format!("{} {} {access}", mount.container_path, source.display())
    });
    lines.collect()
}

#[test]
fn an_image_volume_is_created_unless_the_definition_mounts_its_path() {
    let mut desired = desired("a1", &["db"]);
    desired.volumes = vec![volume("own")];
    desired.containers[0].mount_points = vec![point("own", "/a/", None)];
    desired.containers[0].linux_parameters = Some(LinuxParameters {
        tmpfs: vec![Tmpfs {
            container_path: Some("/b".into()),
            ..Tmpfs::default()
        }],
        ..LinuxParameters::default()
    });
    assert_eq!(
        with_images(&desired, &[&["/a", "/a/below", "/b", "/c"]]),
        [
            "/c /v/tasks/a1/image.0/3 rw",
            "/a/ /v/tasks/a1/own rw",
            "/a/below /v/tasks/a1/image.0/1 rw",
        ]
    );
}

#[test]
fn an_image_volume_never_hides_files_that_outlive_the_task() {
    let mut desired = desired("a1", &["db"]);
    desired.volumes = vec![docker("data", Some("shared"), &[])];
    desired.containers[0].mount_points = vec![point("data", "/db", None)];
    assert_eq!(
        with_images(&desired, &[&["/db/data", "/db2"]]),
        ["/db /v/shared/data/0 rw", "/db2 /v/tasks/a1/image.0/1 rw"]
    );
}

#[test]
fn volumes_from_shares_the_volumes_of_an_image() {
    let mut desired = desired("a1", &["web", "code"]);
    desired.containers[0].volumes_from = vec![VolumeFrom {
        source_container: Some("code".into()),
        read_only: Some(true),
    }];
    assert_eq!(
        with_images(&desired, &[&["/cache", "/code"], &["/code"]]),
        [
            "/code /v/tasks/a1/image.1/0 ro",
            "/cache /v/tasks/a1/image.0/0 rw"
        ]
    );
}

#[test]
fn the_directory_of_mount_points_is_removed_only_when_empty() {
    let run = tempfile::tempdir().unwrap();
    let mounts = run.path().join("efs");
    let container = mounts.join("a1-0");
    fs::create_dir_all(&container).unwrap();
    remove_if_empty(&mounts);
    fs::remove_dir(&container).expect("another agent's mount point remains");
    remove_if_empty(&mounts);
    assert!(!mounts.exists());
}

#[test]
fn a_shared_volume_does_not_replace_a_remote_file_system_of_the_same_name() {
    let mut desired = desired("a1", &["app"]);
    desired.volumes = vec![Volume {
        efs_volume_configuration: Some(EfsVolumeConfiguration {
            file_system_id: Some("fs-1".into()),
            ..EfsVolumeConfiguration::default()
        }),
        ..volume("data")
    }];
    desired.containers[0].mount_points = vec![point("data", "/data", None)];
    desired.volume_generations = [("fs-1".to_owned(), 7)].into();
    for (device, is_local) in [(None, true), (Some("nas:/a".to_owned()), false)] {
        desired.file_systems = vec![FileSystemMount {
            volume: Some("data".into()),
            device,
            ..FileSystemMount::default()
        }];
        let task = Task::admit(&desired, now()).unwrap();
        let mounts = Volumes::new("/v".into()).mounts(&task, 0);
        assert_eq!(
            matches!(mounts[0].source, Source::Efs { local: Some(_), .. }),
            is_local
        );
    }
}
