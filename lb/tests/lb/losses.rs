//! Targets die and hang without notice, under load.

use http::HeaderValue;
use http::header::CONNECTION;
use roadstead_proto::lb;
use tokio::sync::watch;

use crate::harness::{Backend, Lb, Load, SHORT_TIMEOUT, target, text};

const CLIENTS: usize = 16;

/// Every other server closes the connection after each response, so that crashes hit both new and reused connections.
async fn server(number: usize) -> Backend {
    let closes = number.is_multiple_of(2);
    Backend::http(move |_request| async move {
        // Yield so that requests are in flight when the server dies.
        tokio::task::yield_now().await;
        let mut answer = text("");
        if closes {
            let close = HeaderValue::from_static("close");
            answer.headers_mut().insert(CONNECTION, close);
        }
        answer
    })
    .await
}

/// These targets have no health check and the table is updated late, so requests discover the failure. None may be
/// lost.
#[tokio::test]
async fn targets_that_die_without_notice_cost_no_get() {
    let mut servers = Vec::new();
    let mut targets = Vec::new();
    for number in 0..3 {
        let server = server(number).await;
        targets.push(target(&format!("t{number}"), server.address));
        servers.push(server);
    }
    let mut lb = Lb::start(&targets).await;
    let load = Load::start(lb.address, CLIENTS, &["GET"]);
    for death in 3..23 {
        load.until_more(100).await;
        drop(servers.remove(0));
        load.until_more(100).await;
        let server = server(death).await;
        targets.remove(0);
        targets.push(target(&format!("t{death}"), server.address));
        servers.push(server);
        lb.retarget(&targets).await;
    }
    let answers = load.end().await;
    assert!(answers.keys().eq(&[200]), "{answers:?}");
    let made = answers[&200];
    let retried = |report: &lb::NodeReport| {
        let counts = report.counts.iter();
        let mut found = counts.filter(|counts| (counts.served, counts.failed) == (made, 0));
        found.any(|counts| counts.retried > 0)
    };
    lb.until(retried).await;
}

/// Requests that the hung target may have processed get a 504, until its health checks fail.
#[tokio::test]
async fn a_target_that_hangs_costs_no_request_once_its_probes_have_failed() {
    let (hang, hangs) = watch::channel(false);
    let hanging = Backend::http(move |_request| {
        let hangs = hangs.clone();
        async move {
            if *hangs.borrow() {
                std::future::pending::<()>().await;
            }
            text("")
        }
    })
    .await;
    let other = Backend::echo().await;
    let targets = [
        target("hanging", hanging.address),
        target("other", other.address),
    ];
    let mut lb = Lb::start_with(&targets, |config| config.target_timeout = SHORT_TIMEOUT).await;
    lb.change(|table| {
        table.target_groups[0].health_check = Some(lb::HealthCheck {
            interval_seconds: 1,
            timeout_seconds: 1,
            ..lb::HealthCheck::default()
        });
    });
    for id in ["hanging", "other"] {
        lb.until_state(id, "healthy").await;
    }
    let load = Load::start(lb.address, CLIENTS, &["GET"]);
    load.until_more(100).await;
    assert_eq!(load.answers().len(), 1, "{:?}", load.answers());
    hang.send_replace(true);
    lb.until_state("hanging", "unhealthy").await;
    let before = load.answers().get(&504).copied().unwrap_or(0);
    load.until_more(2000).await;
    let answers = load.end().await;
    assert_eq!(answers.len(), 2, "{answers:?}");
    let since = answers[&504] - before;
    assert!(
        since <= CLIENTS as u64,
        "{since} requests were sent to it though its probes had failed"
    );
}
