//! Two load balancers in front of one service.

use std::time::Duration;

use roadstead_tests::cluster::Role;
use roadstead_tests::load::{Load, Options};
use roadstead_tests::web::{self, Web};
use roadstead_tests::{Hosts, eventually, http};
use tokio::task::JoinSet;

use super::story::{DEADLINE, LOAD_BALANCER, complete, roll_out};

const SECOND: usize = 1;
const TASKS: i32 = 4;
/// Longer than a rollout that does not wait for draining, but shorter than the 30 s deregistration delay.
const SLOW: Duration = Duration::from_secs(6);

#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn a_rollout_waits_for_the_drain_of_both_and_one_serves_without_the_other()
-> anyhow::Result<()> {
    let mut hosts = Hosts::five().await?;
    hosts.start_load_balancer(SECOND).await?;
    let client = hosts.client()?;
    // These containers exit as soon as they are signalled, dropping any in-flight request.
    let hasty = |image| web::definition(&[web::container(image, &[("HASTY", "true")])]);
    let web = Web::start_with(&client, TASKS, hasty("sample:v1")).await?;
    let [first, second] =
        [LOAD_BALANCER, SECOND].map(|host| web.url_at(hosts.host(host).address()));
    let load = [first.clone(), second.clone()].map(|url| Load::start(Options::new(url)));

    // Send enough slow requests through the second load balancer that every task gets some.
    let slow = second.path(&format!("/slow?ms={}", SLOW.as_millis()));
    let mut requests = JoinSet::new();
    for _ in 0..4 * TASKS {
        let slow = slow.clone();
        requests.spawn(async move { http::get(&slow, DEADLINE).await });
    }
    let revision = client.register(hasty("sample:v2")).await?;
    client.update_to(web::WEB, &revision).await?;
    complete(&client, &revision).await?;
    while let Some(answer) = requests.join_next().await {
        assert_eq!(answer??.status, 200);
    }

    let [at_first, at_second] = load;
    let report = at_second?.stop();
    assert_eq!(report.failed, 0, "{report}");
    hosts.host(SECOND).role(Role::LoadBalancer)?.kill()?;
    let at_first = at_first?;
    at_first.wait_for_answers(300).await?;
    // The loss of the second load balancer is not detected yet, so this rollout waits until its time to reconnect runs
    // out.
    roll_out(&client, "sample:v1").await?;
    hosts.host(SECOND).role(Role::LoadBalancer)?.start_again()?;
    eventually(DEADLINE, "the second one's return", async || {
        http::get(&second, DEADLINE).await?;
        Ok(Some(()))
    })
    .await?;
    let report = at_first.stop();
    assert_eq!(report.failed, 0, "{report}");
    hosts.finish().await
}
