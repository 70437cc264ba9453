//! With one channel, each fault gives exactly one useful message and one "resolved".

use std::fs;
use std::net::UdpSocket;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use roadstead_tests::cluster::Role;
use roadstead_tests::web::Web;
use roadstead_tests::{Hosts, eventually};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::{cluster, ctl, ctl_json};

/// A service stays on the problem list for some minutes after a task has failed.
const DEADLINE: Duration = Duration::from_mins(12);

pub(crate) struct Webhook(mpsc::UnboundedReceiver<Value>);

impl Webhook {
    pub(crate) async fn add(hosts: &Hosts) -> anyhow::Result<Self> {
        let route = UdpSocket::bind("0.0.0.0:0")?;
        route.connect((hosts[0].address(), 1))?;
        let listener = TcpListener::bind((route.local_addr()?.ip(), 0)).await?;
        ctl(
            hosts,
            &format!("notify add webhook http://{}/", listener.local_addr()?),
        )?;
        let (sender, messages) = mpsc::unbounded_channel();
        let receive = service_fn(move |request: Request<Incoming>| {
            let sender = sender.clone();
            async move {
                sender.send(serde_json::from_slice(
                    &request.collect().await?.to_bytes(),
                )?)?;
                anyhow::Ok(Response::new(String::new()))
            }
        });
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(
                    http1::Builder::new().serve_connection(TokioIo::new(stream), receive.clone()),
                );
            }
        });
        Ok(Self(messages))
    }

    /// Checks the next message, so an extra one fails the test.
    pub(crate) async fn expect(&mut self, status: &str, texts: &[&str]) -> anyhow::Result<Value> {
        let message = timeout(DEADLINE, self.0.recv())
            .await
            .ok()
            .flatten()
            .with_context(|| format!("no {status} message with {texts:?}"))?;
        println!("{message}");
        ensure!(
            message["status"] == status
                && texts.iter().all(|text| message.to_string().contains(text)),
            "expected {status} with {texts:?}, got {message}"
        );
        Ok(message)
    }

    /// Once the problem list is empty, no further message can follow.
    async fn finish(mut self, hosts: Hosts) -> anyhow::Result<()> {
        eventually(DEADLINE, "an empty problem list", async || {
            let problems = ctl_json(&hosts, "status")?["problems"].take();
            ensure!(problems.as_array().is_none_or(Vec::is_empty), "{problems}");
            Ok(Some(()))
        })
        .await?;
        let extra = self.0.try_recv();
        ensure!(extra.is_err(), "{extra:?}");
        hosts.finish().await
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root: `make test-extended`"]
async fn a_failed_job_and_a_failed_backup_are_notified() -> anyhow::Result<()> {
    let hosts = cluster(1, &[0]).await?;
    let mut webhook = Webhook::add(&hosts).await?;
    ctl(
        &hosts,
        "service create report --image sample:v1 --desired-count 0",
    )?;
    for (code, status, text) in [
        (7, "degraded", "ctl schedule run nightly"),
        (0, "resolved", "nightly"),
    ] {
        ctl(
            &hosts,
            &format!("schedule set nightly report --when @yearly --env AT_START=/exit?code={code}"),
        )?;
        ctl(&hosts, "schedule run nightly")?;
        webhook
            .expect(
                status,
                &[
                    "Scheduled job nightly failed",
                    "code 7",
                    "/console/#/",
                    text,
                ],
            )
            .await?;
    }

    let [key, mount, unmounted] =
        ["key", "mount", "unmounted"].map(|name| hosts[0].data_directory(name));
    let recipient = ctl(&hosts, &format!("backup key {}", key.display()))?;
    fs::create_dir(&mount)?;
    ctl(
        &hosts,
        &format!(
            "backup schedule --every 3s --to {} --recipient {}",
            mount.display(),
            recipient.trim()
        ),
    )?;
    fs::rename(&mount, &unmounted)?;
    fs::write(&mount, "")?;
    webhook
        .expect("degraded", &["backup failed", "/mount"])
        .await?;
    fs::remove_file(&mount)?;
    fs::create_dir_all(&mount)?;
    webhook.expect("resolved", &["backup failed"]).await?;
    webhook.finish(hosts).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes: `make test-long`"]
async fn a_crashing_release_is_notified() -> anyhow::Result<()> {
    let hosts = cluster(1, &[0]).await?;
    let mut webhook = Webhook::add(&hosts).await?;
    ctl(
        &hosts,
        "service create web --image sample:v1 --desired-count 2 --wait",
    )?;
    ctl(
        &hosts,
        "service update web --image sample:v2 --env CRASH_AFTER=1",
    )
    .expect_err("the release is broken");
    webhook
        .expect(
            "degraded",
            &["Service web", "exit code 3", "v2 serves", "ctl why web"],
        )
        .await?;
    ctl(&hosts, "service update web --image sample:v2")?;
    webhook.expect("resolved", &["Service web"]).await?;
    webhook.finish(hosts).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes: `make test-long`"]
async fn a_filling_disk_is_notified() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(1)?;
    hosts[0].share_one_disk(2048)?;
    hosts.start_control_plane(&[0]).await?;
    hosts.start_agent(0).await?;
    let mut webhook = Webhook::add(&hosts).await?;
    ctl(&hosts, "service create web --image sample:v1 --wait")?;
    let ballast = fs::File::create(hosts[0].data_directory("ballast"))?;
    let disk = rustix::fs::fstatvfs(&ballast)?;
    rustix::fs::fallocate(
        &ballast,
        rustix::fs::FallocateFlags::empty(),
        0,
        disk.f_bavail * disk.f_frsize - (150 << 20),
    )?;
    webhook
        .expect("degraded", &["disk", &hosts[0].address().to_string()])
        .await?;
    ballast.set_len(0)?;
    drop(ballast);
    webhook.expect("resolved", &["disk"]).await?;
    webhook.finish(hosts).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes: `make test-long`"]
async fn a_powered_off_leader_with_all_roles_is_notified() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(3)?;
    hosts.start_control_plane(&[0, 1, 2]).await?;
    for host in 0..3 {
        hosts.start_agent(host).await?;
        hosts.start_load_balancer(host).await?;
    }
    let mut webhook = Webhook::add(&hosts).await?;
    Web::start(&hosts.client()?, 3).await?;
    ctl(
        &hosts,
        "service create worker --image sample:v1 --desired-count 3 --wait",
    )?;
    let lost = hosts.leader().await?;
    let address = hosts[lost].address().to_string();
    hosts.host(lost).power_off().await?;
    webhook
        .expect("down", &[&address, "web, worker", "Control plane server"])
        .await?;
    let consequence = timeout(Duration::from_mins(1), webhook.0.recv()).await;
    ensure!(consequence.is_err(), "{consequence:?}");
    // The server that sent the message does not stay the leader.
    let sender = hosts.leader().await?;
    hosts.host(lost).power_on()?;
    hosts.host(sender).role(Role::Server)?.kill()?;
    hosts.leader().await?;
    hosts.host(sender).role(Role::Server)?.start_again()?;
    webhook.expect("resolved", &[&address]).await?;
    webhook.finish(hosts).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes a minute: `make test-long`"]
async fn a_lost_quorum_is_notified() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(3)?;
    hosts.start_control_plane(&[0, 1, 2]).await?;
    let mut webhook = Webhook::add(&hosts).await?;
    hosts[2].ctl(&["notify", "test"], "")?;
    webhook.expect("degraded", &["Test message"]).await?;
    for host in [0, 1] {
        hosts.host(host).power_off().await?;
    }
    webhook
        .expect("down", &["quorum", &hosts[1].address().to_string()])
        .await?;
    for host in [0, 1] {
        hosts.host(host).power_on()?;
    }
    webhook.expect("resolved", &["quorum"]).await?;
    webhook.finish(hosts).await
}
