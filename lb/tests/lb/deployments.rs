//! Tests that responses are attributed to the deployment of the target that sent them.

use roadstead_proto::lb::{NodeReport, Target, Traffic};

use crate::harness::{Backend, Lb, free_address, get, target, text};

fn of(deployment: &str, backend: std::net::SocketAddr) -> Target {
    Target {
        deployment: deployment.to_owned(),
        ..target(deployment, backend)
    }
}

/// Returns a deployment's counts of 2xx responses, 5xx responses, latency samples and failures.
fn counted(report: &NodeReport, deployment: &str) -> [u64; 4] {
    let mut all = report.deployments.iter();
    let one = all
        .find(|traffic| traffic.arn == "web" && traffic.name == deployment)
        .unwrap();
    [
        one.by_target[1],
        one.by_target[4],
        one.buckets.iter().sum(),
        one.failed,
    ]
}

#[tokio::test]
async fn two_deployments_in_one_group_are_counted_apart_and_outlive_their_targets() {
    let good = Backend::text("good").await;
    let bad = Backend::http(|_request| async {
        let mut answer = text("bad");
        *answer.status_mut() = http::StatusCode::INTERNAL_SERVER_ERROR;
        answer
    })
    .await;
    // A rollback hands a running target to another deployment.
    let former = Target {
        deployment: "former".to_owned(),
        ..target("old", good.address)
    };
    let mut lb = Lb::start(&[former]).await;
    lb.retarget(&[of("old", good.address), of("new", bad.address)])
        .await;
    let mut connection = lb.connect().await;
    for _ in 0..6 {
        connection.get("/").await;
    }
    lb.retarget(&[]).await;
    let report = lb.until(|report| report.targets.is_empty()).await;
    assert_eq!(counted(&report, "old"), [3, 0, 3, 0]);
    assert_eq!(counted(&report, "new"), [0, 3, 3, 0]);
}

#[tokio::test]
async fn a_failed_attempt_counts_against_its_deployment_although_another_one_answers() {
    let good = Backend::text("good").await;
    let mut lb = Lb::start(&[of("new", free_address()), of("old", good.address)]).await;
    let mut connection = lb.connect().await;
    for _ in 0..4 {
        assert_eq!(connection.get("/").await.status, 200);
    }
    let report = lb.until(|report| report.counts[0].served == 4).await;
    let retried = report.counts[0].retried;
    assert!(retried > 0, "no request met the target that is gone");
    assert_eq!(counted(&report, "new"), [0, 0, 0, retried]);
    assert_eq!(counted(&report, "old"), [4, 0, 4, 0]);
}

/// Returns the load balancer's own 5xx responses for a target group or a deployment.
fn gateway_errors(all: &[Traffic], name: &str) -> Option<u64> {
    let traffic = all.iter().find(|traffic| traffic.name == name)?;
    Some(traffic.by_load_balancer[4])
}

#[tokio::test]
async fn errors_during_an_outage_count_against_the_target_group_and_its_deployments() {
    let mut lb = Lb::start(&[]).await;
    for _ in 0..3 {
        assert_eq!(get(lb.address, "/").await.status, 503);
    }
    lb.retarget(&[of("old", free_address())]).await;
    for _ in 0..2 {
        assert_eq!(get(lb.address, "/").await.status, 502);
    }
    lb.until(|report| {
        gateway_errors(&report.target_groups, "web") == Some(5)
            && gateway_errors(&report.deployments, "d1") == Some(3)
            && gateway_errors(&report.deployments, "old") == Some(2)
    })
    .await;
}
