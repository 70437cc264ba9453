//! Containers behind a host firewall that drops incoming packets.

use std::net::TcpListener;
use std::process::Command;

use crate::instance::{Instance, until};
use crate::tasks::{container, id, task};

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_closed_input_chain_admits_only_the_task_endpoint() {
    let instance = Instance::start().await;
    let idle = task(1, vec![container("one", "sleep 600")]);
    instance.control_plane.desire(vec![idle]);
    instance.control_plane.status(&id(1), "RUNNING").await;
    let name = instance.config.name.clone();
    let gateway = instance.config.subnet.unwrap().gateway();
    let connects = |port: u16| {
        let output = Command::new("nsenter")
            .arg(format!("--net=/run/{name}-agent/netns/{}-0", id(1)))
            .args(["timeout", "0.5", "bash", "-c"])
            .arg(format!(": </dev/tcp/{gateway}/{port}"))
            .output();
        output.unwrap().status.success()
    };
    let listener = TcpListener::bind((gateway, 0)).unwrap();
    let other_port = listener.local_addr().unwrap().port();
    until("reached without a firewall", || connects(other_port)).await;

    // The first table is ufw's, and the second is typical of /etc/nftables.conf.
    for table in ["ip filter", "inet filter"] {
        nft(&format!(
            "table {table} {{ chain INPUT {{ type filter hook input priority 0; policy drop; }}; }}"
        ));
        until("the task endpoint is reached", || connects(51679)).await;
        assert!(!connects(other_port), "{table}");
    }
    instance.remove().await;
    let left = nft("list ruleset");
    assert!(!left.contains("accept"), "{left}");
}

fn nft(command: &str) -> String {
    let output = Command::new("nft").arg(command).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}
