//! Upgrade from, and rollback to, the agent of the previous release.

use std::path::PathBuf;

use roadstead_client::proto::agent::ObservedTask;
use roadstead_client::proto::ecs::ContainerDefinition;

use crate::instance::{Instance, get, until};
use crate::tasks::{container, id, stopped, task, web};

/// The path of the previous release's `ctl`, which `tests/tools/released.sh` builds.
const RELEASED: &str = "ROADSTEAD_RELEASED_CTL";

#[tokio::test]
#[ignore = "the released version is built for it: `make test-long`"]
async fn containers_outlive_an_upgrade_and_the_way_back() {
    let released =
        std::env::var_os(RELEASED).expect("ROADSTEAD_RELEASED_CTL names the released ctl");
    let released = PathBuf::from(released);
    let mut instance = Instance::start().await;
    instance.kill_agent();
    instance.start_released_agent(&released);
    let old = task(1, vec![web()]);
    instance.control_plane.desire(vec![old.clone()]);
    let first = reached(&instance, 1).await;

    instance.kill_agent();
    instance.control_plane.forget();
    instance.start_agent();
    assert_eq!(reached(&instance, 1).await, first);
    // The released agent must also adopt a task that only this agent has recorded.
    let labelled = ContainerDefinition {
        docker_labels: [("team".to_owned(), "one".to_owned())].into(),
        ..web()
    };
    let mut new = task(2, vec![labelled, container("side", "sleep 600")]);
    new.network_mode = "awsvpc".into();
    instance
        .control_plane
        .desire(vec![old.clone(), new.clone()]);
    let second = reached(&instance, 2).await;
    let processes = |instance: &Instance| {
        let names = [(1, 0), (2, 0), (2, 1)].map(|(task, index)| format!("{}-{index}", id(task)));
        // Compare only the main processes, because the web server has short-lived children.
        names.map(|name| instance.pids(&name)[0].clone())
    };
    let running = processes(&instance);

    instance.kill_agent();
    instance.control_plane.forget();
    instance.start_released_agent(&released);
    reached(&instance, 1).await;
    reached(&instance, 2).await;
    assert_eq!(processes(&instance), running);

    instance.kill_agent();
    instance.control_plane.forget();
    instance.start_agent();
    assert_eq!(reached(&instance, 1).await, first);
    assert_eq!(reached(&instance, 2).await, second);
    assert_eq!(processes(&instance), running);
    let both = vec![stopped(&old), stopped(&new)];
    instance.control_plane.desire(both);
    for number in [1, 2] {
        instance.control_plane.status(&id(number), "STOPPED").await;
    }
    instance.remove().await;
}

/// Waits until a task runs and its port answers.
async fn reached(instance: &Instance, number: u32) -> ObservedTask {
    let running = instance.control_plane.status(&id(number), "RUNNING").await;
    let port = running.containers[0].port_bindings[0].host_port;
    until("reached", || get("127.0.0.1", port).is_some()).await;
    running
}
