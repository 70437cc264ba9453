//! Containers on other hosts are reachable through any server.

use std::fs;

use roadstead_tests::Hosts;
use roadstead_tests::web::{WEB, Web};

use super::story::SERVERS;

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_container_is_reached_by_way_of_every_server() -> anyhow::Result<()> {
    let mut hosts = Hosts::five().await?;
    let client = hosts.client()?;
    Web::start(&client, 2).await?;
    let copy = tempfile::tempdir()?;
    for host in SERVERS {
        let to = copy.path().join(host.to_string()).display().to_string();
        let from = format!("{WEB}:/etc/hosts");
        hosts.host(host).ctl(&["cp", &from, &to], "")?;
        assert!(fs::read_to_string(&to)?.contains("localhost"));
        let usage = ["top", "tasks", "--interval", "1s", "-o", "json"];
        let usage = hosts.host(host).ctl(&usage, "")?;
        assert_eq!(usage.matches("\"cpuUnits\": null").count(), 0, "{usage}");
        assert_eq!(usage.matches("service:web").count(), 2, "{usage}");
    }
    hosts.finish().await
}
