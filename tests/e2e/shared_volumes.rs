//! A shared volume's data survives every deployment, is deleted only on request, and can be restored from a backup.

use std::fs::Permissions;
use std::io::Read as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use flate2::read::MultiGzDecoder;
use roadstead_tests::proto::ecs::{
    CreateServiceRequest, DescribeTasksRequest, DockerVolumeConfiguration, HealthCheck,
    ListTasksRequest, MountPoint, RegisterTaskDefinitionRequest, Volume,
};
use roadstead_tests::web::{self, WEB};
use roadstead_tests::{Cluster, eventually};
use serde_json::Value;

const DEADLINE: Duration = Duration::from_secs(30);

fn definition() -> RegisterTaskDefinitionRequest {
    let at_start = ("AT_START", "/write?file=/data/starts");
    let mut container = web::container("sample:v1", &[at_start]);
    container.mount_points = vec![MountPoint {
        source_volume: Some("data".to_owned()),
        container_path: Some("/data".to_owned()),
        read_only: None,
    }];
    // Without a health check, each rollout would wait for a while.
    container.health_check = Some(HealthCheck {
        command: ["HTTP", ":8080/health"].map(str::to_owned).to_vec(),
        ..HealthCheck::default()
    });
    RegisterTaskDefinitionRequest {
        volumes: vec![Volume {
            name: Some("data".to_owned()),
            docker_volume_configuration: Some(DockerVolumeConfiguration {
                scope: Some("shared".to_owned()),
                autoprovision: Some(true),
                ..DockerVolumeConfiguration::default()
            }),
            ..Volume::default()
        }],
        ..web::definition(&[container])
    }
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn volumes_persist_until_they_are_deleted() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let client = &cluster.client;
    let revision = client.register(definition()).await?;
    let request = CreateServiceRequest {
        service_name: Some(WEB.to_owned()),
        task_definition: Some(revision.clone()),
        desired_count: Some(1),
        ..CreateServiceRequest::default()
    };
    let created = client.ecs().await?.create_service(request).await?;
    let service = created.into_inner().service.context("no service")?;
    let configuration = service.deployment_configuration.unwrap_or_default();
    ensure!(
        (
            configuration.minimum_healthy_percent,
            configuration.maximum_percent
        ) == (Some(0), Some(100)),
        "two tasks could write at once: {configuration:?}"
    );
    client.wait_for_rollout(WEB, &revision).await?;
    for _ in 0..3 {
        ctl(
            &cluster,
            &["service", "update", WEB, "--force-new-deployment"],
        )?;
    }

    one_after_the_other(&cluster).await?;

    let listed: Value = serde_json::from_str(&ctl(&cluster, &["volume", "list", "-o", "json"])?)?;
    ensure!(listed["volumes"][0]["name"] == "data", "{listed}");
    let shared = cluster.directory().join("agent/volumes/shared/data");
    let volume = std::fs::read_dir(&shared)?.next().context("no volume")??;
    let starts = std::fs::read_to_string(volume.path().join("starts"))?;
    ensure!(starts.lines().count() == 4, "{starts}");

    for command in ["delete", "backup", "restore"] {
        let file = cluster.directory().join("none.tar");
        std::fs::write(&file, "")?;
        let mut arguments = vec!["volume", command, "data"];
        arguments.extend((command != "delete").then(|| path(&file)).transpose()?);
        let refused = cluster.ctl(&arguments)?;
        let stderr = String::from_utf8_lossy(&refused.stderr);
        ensure!(stderr.contains("Volume data is in use by task"), "{stderr}");
    }
    ctl(&cluster, &["service", "delete", WEB, "--force"])?;
    eventually(DEADLINE, "the end of the volume", async || {
        cluster.ctl(&["volume", "delete", "data"]).ok();
        cluster
            .ctl(&["volume", "delete", "data", "--purge", "--yes"])
            .ok();
        Ok((!volume.path().exists()).then_some(()))
    })
    .await?;
    cluster.finish().await
}

/// Returns the directory of the volume's only generation.
fn files(cluster: &Cluster) -> anyhow::Result<PathBuf> {
    let volume = cluster.directory().join("agent/volumes/shared/data");
    let mut generations = std::fs::read_dir(volume)?;
    let only = generations.next().context("no volume")??;
    ensure!(
        generations.next().is_none(),
        "the files from before are there too"
    );
    Ok(only.path())
}

fn path(path: &Path) -> anyhow::Result<&str> {
    path.to_str().context("not UTF-8")
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_backup_is_restored_completely_or_not_at_all() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    cluster.client.register(definition()).await?;
    let (whole, cut) = (
        cluster.directory().join("data.tar.gz"),
        cluster.directory().join("cut.tar"),
    );
    ctl(&cluster, &["task", "run", WEB])?;
    let backup = ["volume", "backup", "data", path(&whole)?, "--in-use"];
    eventually(DEADLINE, "a file in the volume", async || {
        let starts = files(&cluster).map(|files| files.join("starts").exists());
        Ok(starts.unwrap_or(false).then_some(()))
    })
    .await?;
    let old = files(&cluster)?;
    chown(&old, Some(999), Some(998))?;
    std::fs::set_permissions(&old, Permissions::from_mode(0o700))?;
    symlink("starts", old.join("link"))?;
    ctl(&cluster, &backup)?;
    ensure!(std::fs::metadata(&whole)?.mode() & 0o777 == 0o600);

    let task = ctl(&cluster, &["task", "list", "-o", "json"])?;
    let task: Value = serde_json::from_str(&task)?;
    let task = task["taskArns"][0].as_str().context("no task")?;
    ctl(&cluster, &["task", "stop", task])?;
    std::fs::write(old.join("starts"), "changed")?;
    let mut archive = Vec::new();
    MultiGzDecoder::new(std::fs::File::open(&whole)?).read_to_end(&mut archive)?;
    // Truncate after the first entry, so that the end-of-archive marker is missing.
    std::fs::write(&cut, &archive[..512])?;
    eventually(DEADLINE, "the end of the task", async || {
        let refused = cluster.ctl(&["volume", "restore", "data", path(&cut)?])?;
        let stderr = String::from_utf8_lossy(&refused.stderr);
        ensure!(!refused.status.success(), "half an archive became a volume");
        Ok(stderr.contains("a part is missing").then_some(()))
    })
    .await?;
    ensure!(std::fs::read_to_string(old.join("starts"))? == "changed");

    ctl(&cluster, &["volume", "restore", "data", path(&whole)?])?;
    let gone = async || Ok((!old.exists()).then_some(()));
    eventually(DEADLINE, "the end of the files from before", gone).await?;
    let new = files(&cluster)?;
    let root = std::fs::metadata(&new)?;
    ensure!((root.uid(), root.gid(), root.mode() & 0o777) == (999, 998, 0o700));
    ensure!(std::fs::read_to_string(new.join("link"))?.lines().count() == 1);
    cluster.finish().await
}

/// Checks that tasks never overlapped, which would have let two of them write to the same directory.
async fn one_after_the_other(cluster: &Cluster) -> anyhow::Result<()> {
    let mut ecs = cluster.client.ecs().await?;
    let mut arns = Vec::new();
    for status in ["STOPPED", "RUNNING"] {
        let request = ListTasksRequest {
            desired_status: Some(status.to_owned()),
            ..ListTasksRequest::default()
        };
        arns.extend(ecs.list_tasks(request).await?.into_inner().task_arns);
    }
    let request = DescribeTasksRequest {
        tasks: arns,
        ..DescribeTasksRequest::default()
    };
    let mut tasks = ecs.describe_tasks(request).await?.into_inner().tasks;
    tasks.sort_by(|one, other| {
        one.created_at
            .unwrap_or(0.0)
            .total_cmp(&other.created_at.unwrap_or(0.0))
    });
    ensure!(tasks.len() == 4, "{tasks:#?}");
    for two in tasks.windows(2) {
        let (ended, began) = (two[0].stopped_at, two[1].created_at);
        ensure!(ended.is_some() && ended <= began, "{two:#?}");
    }
    Ok(())
}

fn ctl(cluster: &Cluster, arguments: &[&str]) -> anyhow::Result<String> {
    let output = cluster.ctl(arguments)?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{arguments:?}: {stderr}");
    Ok(String::from_utf8(output.stdout)?)
}
