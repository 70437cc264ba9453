//! Tasks whose containers share one network.

use std::path::Path;

use roadstead_client::proto::ecs::ContainerDefinition;

use crate::instance::{Instance, get, until};
use crate::tasks::{container, id, port, stopped, task, web};

/// Fetches a sibling container's page from localhost:80 and serves it on port 81.
const REPEAT: &str = "trap 'exit 143' TERM
    ask() { printf 'GET / HTTP/1.0\\r\\n\\r\\n' | nc 127.0.0.1 80 | tail -n 1; }
    until heard=$(ask) && test -n \"$heard\"; do sleep 0.1; done
    echo \"heard $heard\" > /tmp/index.html; httpd -f -p 81 -h /tmp & wait";

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn containers_of_a_task_share_a_network_that_outlives_agent_containerd_and_each_of_them() {
    let mut instance = Instance::start().await;
    let first = ContainerDefinition {
        essential: Some(false),
        ..container("init", "true")
    };
    let asking = ContainerDefinition {
        port_mappings: vec![port(81, 81)],
        ..container("repeat", REPEAT)
    };
    let mut desired = task(1, vec![first, web(), asking]);
    desired.network_mode = "awsvpc".into();
    (desired.cpu_units, desired.memory_mib) = (256, 512);
    instance.control_plane.desire(vec![desired.clone()]);
    let init_ended = |task: &roadstead_client::proto::agent::ObservedTask| {
        task.last_status == "RUNNING" && task.containers[0].last_status == "STOPPED"
    };
    let before = instance.control_plane.task(&id(1), init_ended).await;
    let binding = &before.containers[2].port_bindings[0];
    let first_port = u32::from(instance.first_port);
    assert!((first_port..first_port + 100).contains(&binding.host_port));
    let expected = Some(format!("heard {}-1", &id(1)[..12]));
    let answers = || get("127.0.0.1", binding.host_port) == expected;
    until("reached through the host port", answers).await;
    let address = before.address.clone().unwrap();
    assert_eq!(get(&address, 81), expected);
    assert_eq!(memory_limit(&instance), "536870912");

    instance.kill_agent();
    instance.control_plane.forget();
    assert!(answers(), "the port is gone with the agent");
    instance.start_agent();
    let after = instance.control_plane.task(&id(1), init_ended).await;
    assert_eq!(after, before);
    instance.kill_containerd();
    assert!(answers(), "the port is gone with containerd");

    instance.control_plane.desire(vec![stopped(&desired)]);
    instance.control_plane.status(&id(1), "STOPPED").await;
    let namespaces = format!("/run/{}-agent/netns", instance.config.name);
    let none = || std::fs::read_dir(&namespaces).unwrap().next().is_none();
    until("without the task's network", none).await;
    instance.remove().await;
}

fn memory_limit(instance: &Instance) -> String {
    let group = Path::new(&instance.config.name).join(id(1));
    let root = Path::new("/sys/fs/cgroup");
    let limit = std::fs::read_to_string(
        root.join("memory")
            .join(&group)
            .join("memory.limit_in_bytes"),
    )
    .or_else(|_| std::fs::read_to_string(root.join(&group).join("memory.max")));
    limit.unwrap().trim().to_owned()
}
