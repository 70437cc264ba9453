//! A stateless service under traffic: rollouts of good and bad revisions, scaling and drains.

use std::net::SocketAddr;
use std::time::Duration;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use roadstead_tests::Client;
use roadstead_tests::web::Web;
use serde_json::json;

use super::{aws, random_for};
use crate::client::{self, Attempt, items, text};
use crate::history::{FailedRequest, seconds};
use crate::testbed::{Testbed, block_on, retry};

const REQUEST_INTERVAL: Duration = Duration::from_millis(100);
pub(crate) const REQUEST_TIMEOUT: Duration = seconds(10);

/// Good revisions start at once or slowly.
const STARTS: [&str; 2] = ["/", "/slow?ms=4000"];
/// On SIGTERM, they finish their requests, exit at once, or keep running.
const STOPS: [&str; 3] = [
    "--env HASTY=false --env IGNORE_SIGTERM=false",
    "--env HASTY=true --env IGNORE_SIGTERM=false",
    "--env HASTY=false --env IGNORE_SIGTERM=true",
];

/// Creates the service, and returns its listener's port.
pub(crate) fn create(client: &Client) -> anyhow::Result<u16> {
    let web = block_on(Web::start(client, 2))?;
    Ok(web.url.authority().parse::<SocketAddr>()?.port())
}

pub(crate) fn send_requests(testbed: &Testbed, balancer: usize, port: u16) -> anyhow::Result<()> {
    let address = SocketAddr::from((testbed.addresses[balancer], port));
    while testbed.time_is_up.pace(REQUEST_INTERVAL) {
        let (began, result) = (testbed.now(), client::get(address, REQUEST_TIMEOUT));
        let mut history = testbed.history();
        history.count("web: request", result.is_ok());
        history
            .failed_requests
            .extend(result.err().map(|error| FailedRequest {
                span: began..testbed.now(),
                balancer,
                error: error.to_string(),
            }));
    }
    Ok(())
}

pub(crate) fn change(testbed: &Testbed) -> anyhow::Result<()> {
    let mut random = random_for(testbed, "web");
    let deploy = |kind, arguments: &str, timeout| {
        testbed.attempt(kind, arguments, || {
            testbed.ctl.run_with(
                &format!("service update web {arguments}"),
                "",
                seconds(timeout),
            )
        })
    };
    for round in (0..).take_while(|_| testbed.time_is_up.pace(seconds(8))) {
        let (start, stop) = (
            random.random_range(0..STARTS.len()),
            random.random_range(0..STOPS.len()),
        );
        let good = format!(
            "--image sample:v{} --env ROUND={round} --env AT_START={} {}",
            round % 2 + 1,
            STARTS[start],
            STOPS[stop]
        );
        match random.random_range(0..10) {
            0..4 => drop(deploy("web: good rollout", &good, 90)),
            4..6 => {
                let bad = [
                    "--image missing.invalid/web:1",
                    "--env AT_START=/exit?code=3",
                ][usize::from(random.random::<bool>())];
                deploy("web: bad rollout", &format!("{bad} --no-wait"), 30).ok();
                testbed.time_is_up.pace(seconds(random.random_range(3..15)));
                deploy("web: good rollout", &good, 90).ok();
            }
            6..8 => {
                let input = json!({"service": "web", "desiredCount": random.random_range(2..=4)});
                testbed
                    .attempt("web: scale", &input.to_string(), || {
                        aws(testbed, "ecs", "UpdateService", &input)
                    })
                    .ok();
            }
            _ => {
                let Some(instance) = instances(testbed)
                    .ok()
                    .and_then(|all| all.choose(&mut random).cloned())
                else {
                    continue;
                };
                testbed
                    .attempt("host: drain", &instance, || {
                        set_status(testbed, std::slice::from_ref(&instance), "DRAINING")
                    })
                    .ok();
                testbed.time_is_up.pace(seconds(random.random_range(5..30)));
                // Two drained hosts and a fault on the third would leave no host.
                retry(Duration::from_mins(4), || activate_all(testbed))?;
            }
        }
    }
    Ok(())
}

/// Resets any state left by a failed operation or a restored backup.
pub(crate) fn repair(testbed: &Testbed) -> Attempt<()> {
    activate_all(testbed)?;
    testbed
        .ctl
        .run("service update web --image sample:v1 --env AT_START=/ --no-wait")
        .map(drop)
}

fn activate_all(testbed: &Testbed) -> Attempt<()> {
    set_status(testbed, &instances(testbed)?, "ACTIVE")
}

pub(crate) fn instances(testbed: &Testbed) -> Attempt<Vec<String>> {
    let listed = aws(testbed, "ecs", "ListContainerInstances", &json!({}))?;
    Ok(items(&listed["containerInstanceArns"])
        .iter()
        .map(|arn| text(arn).to_owned())
        .collect())
}

fn set_status(testbed: &Testbed, instances: &[String], status: &str) -> Attempt<()> {
    aws(
        testbed,
        "ecs",
        "UpdateContainerInstancesState",
        &json!({"containerInstances": instances, "status": status}),
    )
    .map(drop)
}
