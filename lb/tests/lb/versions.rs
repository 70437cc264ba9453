//! Clients of a service that has two versions during a rollout.

use http::StatusCode;
use roadstead_proto::lb::{Rollout, Table, Target, TrialCounts};

use crate::harness::{Answer, Backend, Lb, group, rule, target, text};

/// Has the script `/VERSION.js`, and answers `/assets/*` with its page, as the server of a single-page application does.
async fn site(version: &'static str) -> Backend {
    Backend::http(move |request| async move {
        let mut response = text(version);
        match request.uri().path() {
            "/" => {}
            path if path.ends_with(&format!("/{version}.js")) => {}
            "/orders" if version == "old" => {}
            "/orders" | "/outage" => *response.status_mut() = StatusCode::INTERNAL_SERVER_ERROR,
            path if path.starts_with("/assets/") => drop(
                response
                    .headers_mut()
                    .insert("content-type", "text/html".parse().unwrap()),
            ),
            _ => *response.status_mut() = StatusCode::NOT_FOUND,
        }
        response
    })
    .await
}

async fn start(new_permille: u32) -> (Lb, [Backend; 2]) {
    let backends = [site("old").await, site("new").await];
    let of = |deployment: &str, backend: &Backend| Target {
        deployment: deployment.to_owned(),
        ..target(deployment, backend.address)
    };
    let mut lb = Lb::start(&[of("d0", &backends[0]), of("d1", &backends[1])]).await;
    lb.apply(|table| split(table, new_permille)).await;
    (lb, backends)
}

fn split(table: &mut Table, new_permille: u32) {
    table.target_groups[0].rollout = Some(Rollout {
        new_permille,
        steers_all_clients: true,
        checks_errors: true,
        ..Rollout::default()
    });
}

async fn browse(lb: &Lb, browser: usize, path: &str) -> Answer {
    lb.get_with(
        path,
        &["Host: lb", &format!("User-Agent: Mozilla/{browser}")],
    )
    .await
}

/// Returns which of 200 browsers get the new version.
async fn on_new_version(lb: &Lb) -> Vec<usize> {
    let mut browsers = Vec::new();
    for browser in 0..200 {
        let answer = browse(lb, browser, "/").await;
        assert_eq!(
            (answer.header("set-cookie"), answer.header("vary")),
            (None, None)
        );
        assert_eq!(browse(lb, browser, "/").await.text(), answer.text());
        browsers.extend((answer.text() == "new").then_some(browser));
    }
    browsers
}

/// Waits for the errors and requests of the new version, of its suspect routes, and of the controls.
async fn until_trial(lb: &mut Lb, rates: [(u64, u64); 3]) {
    let [
        (errors, requests),
        (suspect_errors, suspect_requests),
        (control_errors, control_requests),
    ] = rates;
    let expected = TrialCounts {
        requests,
        errors,
        control_requests,
        control_errors,
        old_scripts: 0,
        suspect_requests,
        suspect_errors,
    };
    lb.until(|report| report.counts[0].trial == Some(expected))
        .await;
}

#[tokio::test]
async fn browsers_move_to_the_new_version_and_never_back() {
    let (mut lb, _backends) = start(0).await;
    let mut before = Vec::new();
    for (permille, expected) in [
        (0, 0..=0),
        (250, 30..=70),
        (500, 75..=125),
        (1000, 200..=200),
    ] {
        lb.apply(|table| split(table, permille)).await;
        let now = on_new_version(&lb).await;
        assert!(expected.contains(&now.len()), "{permille}: {}", now.len());
        assert!(before.iter().all(|browser| now.contains(browser)));
        before = now;
    }
}

#[tokio::test]
async fn a_canary_gets_its_share_of_the_browsers() {
    let (mut lb, _backends) = start(0).await;
    lb.apply(|table| {
        let new = table.target_groups[0].targets.split_off(1);
        table.target_groups.push(group("green", &new));
        table.listeners[0].rules = vec![rule(&[], &[], &[("web", 750), ("green", 250)])];
        for (group, other) in table.target_groups.iter_mut().zip(["green", "web"]) {
            group.rollout = Some(Rollout {
                new_permille: 250,
                other_group_arn: other.to_owned(),
                ..Rollout::default()
            });
        }
    })
    .await;

    let browsers = on_new_version(&lb).await;
    assert!((30..=70).contains(&browsers.len()), "{}", browsers.len());
    assert_eq!(browse(&lb, browsers[0], "/old.js").await.text(), "old");
}

#[tokio::test]
async fn an_open_page_loads_its_scripts_from_the_old_version() {
    let (mut lb, _backends) = start(1000).await;
    for (path, expected) in [
        ("/old.js", (200, "old")),
        ("/assets/old.js", (200, "old")),
        ("/new.js", (200, "new")),
        ("/other.js", (404, "new")),
    ] {
        let answer = browse(&lb, 1, path).await;
        assert_eq!((answer.status, answer.text()), expected, "{path}");
    }
    lb.until(|report| {
        report.counts[0]
            .trial
            .is_some_and(|trial| trial.old_scripts == 2)
    })
    .await;
}

#[tokio::test]
async fn a_rollout_knows_the_pages_that_were_opened_before_it() {
    for (agent, old_scripts) in [("Mozilla/5.0", 1), ("curl/8.0", 0)] {
        let backend = site("old").await;
        let mut lb = Lb::start(&[target("old", backend.address)]).await;
        let agent = format!("User-Agent: {agent}");
        let answer = lb.get_with("/old.js", &["Host: lb", &agent]).await;
        assert_eq!(answer.status, 200);

        lb.apply(|table| {
            table.target_groups[0].deployment = "next".to_owned();
            split(table, 0);
        })
        .await;
        lb.until(|report| {
            report.counts.iter().any(|counts| {
                counts.deployment == "next"
                    && counts.trial.unwrap_or_default().old_scripts == old_scripts
            })
        })
        .await;
    }
}

#[tokio::test]
async fn a_version_without_traffic_serves_no_asset() {
    let (lb, _backends) = start(0).await;
    assert_eq!(browse(&lb, 1, "/new.js").await.status, 404);
}

#[tokio::test]
async fn a_failed_read_is_repeated_on_the_old_version_as_a_control() {
    let (mut lb, _backends) = start(1000).await;
    assert_eq!(browse(&lb, 1, "/orders").await.status, 200);
    until_trial(&mut lb, [(1, 1), (0, 0), (0, 1)]).await;

    assert_eq!(browse(&lb, 1, "/outage").await.status, 500);
    until_trial(&mut lb, [(2, 2), (0, 0), (1, 2)]).await;
}

#[tokio::test]
async fn a_failed_write_is_never_repeated_and_the_next_one_is_its_control() {
    let (mut lb, _backends) = start(1000).await;
    let mut connection = lb.connect().await;
    for expected in ["new", "new", "new", "old", "new", "old"] {
        assert_eq!(connection.post("/orders", "").await.text(), expected);
    }
    until_trial(&mut lb, [(4, 4), (3, 3), (0, 2)]).await;
}
