//! Tests the console in a real browser. The scenarios are scripts that share the helpers in `browser.mjs`.

use std::fs;
use std::path::Path;

use roadstead_tests::cluster::Role;
use roadstead_tests::image::{Config, Image, root};
use roadstead_tests::{Cluster, Hosts, browser};

async fn on_one_host(script: &str) -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let busybox = fs::read("/bin/busybox")?;
    let files = root(&[(Path::new("/bin/sh"), 0o755, busybox.as_slice())])?;
    cluster.import(&Image::new("shell:1", &files, &Config::default())?)?;
    browser::run(script, &cluster.socket(), &[]).await?;
    cluster.finish().await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn a_form_creates_a_service_and_corrects_it() -> anyhow::Result<()> {
    on_one_host("create").await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn dialogs_make_the_change_that_they_show() -> anyhow::Result<()> {
    on_one_host("dialogs").await
}

#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn pages_explain_a_failed_release() -> anyhow::Result<()> {
    on_one_host("failures").await
}

#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn a_bad_rollout_and_a_crash_are_seen_understood_and_undone() -> anyhow::Result<()> {
    on_one_host("incident").await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_session_has_the_rights_of_its_user_and_no_more() -> anyhow::Result<()> {
    on_one_host("roles").await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn an_operator_manages_the_resources_of_a_cluster() -> anyhow::Result<()> {
    on_one_host("manage").await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_project_is_released_twice_and_rolled_back() -> anyhow::Result<()> {
    on_one_host("project").await
}

#[tokio::test]
#[ignore = "starts another browser: `make test-long`"]
async fn a_browser_behind_authenticate_oidc_stays_logged_in() -> anyhow::Result<()> {
    let cluster = Cluster::control_plane_alone().await?;
    browser::run("oidc", &cluster.socket(), &[]).await?;
    cluster.finish().await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn any_server_serves_it_and_says_when_it_does_not_know() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(3)?;
    hosts.start_control_plane(&[0, 1, 2]).await?;
    hosts.start_agent(0).await?;
    let leader = hosts.leader().await?;
    let mut servers = Vec::new();
    for host in (0..3).map(|offset| (leader + offset) % 3) {
        servers.push((
            hosts[host].address(),
            hosts.host(host).role(Role::Server)?.pid()?,
        ));
    }
    let socket = hosts[leader]
        .data_directory("controlplane")
        .join("server.sock");
    browser::run("servers", &socket, &[&serde_json::to_string(&servers)?]).await?;
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs oidc-provider: `make test-long`"]
async fn ctl_login_works_with_a_real_provider_in_both_flows() -> anyhow::Result<()> {
    // The script starts its own server, which must trust the provider.
    let directory = tempfile::tempdir()?;
    browser::run("login", &directory.path().join("unused.sock"), &[]).await
}

#[tokio::test]
#[ignore = "needs Firefox: `make test-long`"]
async fn the_main_paths_work_in_firefox() -> anyhow::Result<()> {
    on_one_host("firefox").await
}
