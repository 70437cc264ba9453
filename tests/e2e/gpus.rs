//! GPUs from a CDI specification reach containers, and no two tasks share one.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use roadstead_tests::cluster::Role;
use roadstead_tests::image::{self, Config, Image};
use roadstead_tests::{Cluster, eventually};
use serde_json::{Value, json};

use crate::manual::run;

const DEADLINE: Duration = Duration::from_secs(30);

/// Major number 60 is reserved for experiments and has no driver. Opening such a device fails with ENXIO if the cgroup allows it,
/// and with EPERM if not.
fn specification(folder: &Path) -> Value {
    let device = |name: &str, minors: &[u8]| {
        let node = |minor| json!({"path": format!("/dev/fake{minor}"), "type": "c", "major": 60, "minor": minor});
        json!({"name": name, "containerEdits": {"deviceNodes": Vec::from_iter(minors.iter().map(node))}})
    };
    let hook = format!("echo hook-ran > {}/driver", folder.display());
    json!({
        "cdiVersion": "0.7.0",
        "kind": "nvidia.com/gpu",
        "devices": [device("0", &[0]), device("1", &[1]), device("GPU-a", &[0]), device("GPU-b", &[1]), device("all", &[0, 1])],
        "containerEdits": {
            "env": ["NVIDIA_VISIBLE_DEVICES=void"],
            "additionalGids": [4444],
            "mounts": [{"hostPath": folder.join("driver"), "containerPath": "/usr/lib/driver", "options": ["ro", "nosuid", "nodev", "bind"]}],
            "hooks": [{"hookName": "createContainer", "path": "/bin/sh", "args": ["sh", "-c", hook]}],
        },
    })
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_task_gets_a_free_gpu_even_after_the_agent_restarts() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let (folder, cdi) = (directory.path(), directory.path().join("cdi"));
    fs::create_dir(&cdi)?;
    fs::write(cdi.join("fake.json"), specification(folder).to_string())?;
    fs::write(folder.join("driver"), "")?;
    let definition = json!({"family": "gpu", "containerDefinitions": [{
        "name": "app", "image": "box:v1", "memory": 32, "entryPoint": ["/busybox"], "command": ["sleep", "600"],
        "resourceRequirements": [{"type": "GPU", "value": "1"}],
    }]});
    fs::write(folder.join("gpu.json"), definition.to_string())?;

    let mut cluster = Cluster::control_plane_alone().await?;
    cluster
        .add_agent(&["--cdi-spec-dir", &cdi.display().to_string()])
        .await?;
    let root = image::root(&[(Path::new("/busybox"), 0o755, &fs::read("/bin/busybox")?)])?;
    cluster.import(&Image::new("box:v1", &root, &Config::default())?)?;
    let prints = async |cluster: &Cluster, line: &str, expected: &str| {
        eventually(DEADLINE, line, async || {
            let printed = run(cluster, folder, line)?;
            ensure!(printed.contains(expected), "no `{expected}` in:\n{printed}");
            Ok(Some(()))
        })
        .await
    };
    run(&cluster, folder, "ctl task-definition register gpu.json")?;
    let first: Value = serde_json::from_str(&run(&cluster, folder, "ctl task run gpu -o json")?)?;
    assert_eq!(
        first["tasks"][0]["containers"][0]["gpuIds"],
        json!(["GPU-a"])
    );
    prints(&cluster, "ctl task list | tr -s ' '", "RUNNING RUNNING").await?;
    let host = cluster.client.container_instances().await?.remove(0);
    assert_eq!(
        host.registered_resources.last().unwrap().string_set_value,
        ["GPU-a", "GPU-b"]
    );
    assert_eq!(
        host.remaining_resources.last().unwrap().string_set_value,
        ["GPU-b"]
    );

    cluster.role(Role::Agent)?.kill()?;
    cluster.role(Role::Agent)?.start_again()?;
    let script = "echo devices: /dev/fake* $NVIDIA_VISIBLE_DEVICES; id -G; mknod /dev/other c 60 0; \
                  cat /usr/lib/driver /dev/fake1 /dev/other; true";
    let printed = run(
        &cluster,
        folder,
        &format!("ctl task run gpu --wait -- sh -c '{script}' 2>&1"),
    )?;
    for expected in [
        "devices: /dev/fake1 void",
        " 4444",
        "hook-ran",
        "'/dev/fake1': No such device or address",
        "'/dev/other': Operation not permitted",
    ] {
        ensure!(printed.contains(expected), "no `{expected}` in:\n{printed}");
    }

    run(
        &cluster,
        folder,
        "ctl service create llm --task-definition gpu --desired-count 2",
    )?;
    prints(&cluster, "ctl task list | grep -c service:llm", "1").await?;
    prints(&cluster, "ctl why llm", "insufficient GPU resource").await?;
    prints(&cluster, "! ctl task run gpu 2>&1", "RESOURCE:GPU").await?;
    cluster.finish().await
}
