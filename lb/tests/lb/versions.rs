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
            path if path.contains(&format!("/{version}.")) => {}
            "/maintenance" => {
                *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
                response
                    .headers_mut()
                    .insert("retry-after", "60".parse().unwrap());
            }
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
        suspect_requests,
        suspect_errors,
        ..TrialCounts::default()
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
async fn a_failed_read_is_never_repeated_and_the_next_one_is_its_control() {
    let (mut lb, _backends) = start(1000).await;
    for expected in [500, 500, 500, 200, 500, 200] {
        assert_eq!(browse(&lb, 1, "/orders").await.status, expected);
    }
    until_trial(&mut lb, [(4, 4), (3, 3), (0, 2)]).await;
    lb.until(|report| (report.counts[0].served, report.counts[0].retried) == (6, 0))
        .await;
}

#[tokio::test]
async fn only_a_missing_asset_is_sent_twice_and_the_receipt_counts_it() {
    let (mut lb, _backends) = start(1000).await;
    browse(&lb, 1, "/").await;
    for (path, expected) in [
        ("/old.otf", (200, "old")),
        ("/old.json", (200, "old")),
        ("/neither.json", (404, "new")),
        ("/old.php", (404, "new")),
        ("/confirm", (404, "new")),
        // An HTML page is a real answer to anything but a script or a stylesheet.
        ("/assets/jane.doe", (200, "new")),
    ] {
        let answer = browse(&lb, 1, path).await;
        assert_eq!((answer.status, answer.text()), expected, "{path}");
    }
    lb.until(|report| (report.counts[0].served, report.counts[0].retried) == (7, 3))
        .await;
}

#[tokio::test]
async fn a_maintenance_page_is_no_error() {
    let (mut lb, _backends) = start(1000).await;
    for _ in 0..5 {
        let answer = browse(&lb, 1, "/maintenance").await;
        assert_eq!((answer.status, answer.text()), (503, "new"));
    }
    until_trial(&mut lb, [(0, 5), (0, 0), (0, 0)]).await;
}

/// Sends a request as a page's script does.
async fn fetch(lb: &Lb, browser: usize, path: &str) -> Answer {
    let agent = format!("User-Agent: Mozilla/{browser}");
    lb.get_with(path, &["Host: lb", &agent, "Sec-Fetch-Mode: cors"])
        .await
}

#[tokio::test]
async fn an_open_page_keeps_its_version_until_its_browser_navigates() {
    let (mut lb, _backends) = start(0).await;
    assert_eq!(browse(&lb, 1, "/").await.text(), "old");

    lb.apply(|table| split(table, 1000)).await;
    assert_eq!(fetch(&lb, 1, "/").await.text(), "old");
    assert_eq!(browse(&lb, 1, "/").await.text(), "new");
    assert_eq!(fetch(&lb, 1, "/").await.text(), "new");
}

#[tokio::test]
async fn browsers_move_to_the_new_version_of_an_api_without_pages() {
    let (lb, _backends) = start(1000).await;
    assert_eq!(fetch(&lb, 1, "/").await.text(), "new");
}

#[tokio::test]
async fn the_errors_of_one_old_page_are_no_evidence() {
    let (mut lb, _backends) = start(1000).await;
    browse(&lb, 0, "/").await;
    lb.apply(|table| drop(table.target_groups[0].targets.remove(0)))
        .await;

    for browser in [1, 1, 1, 1, 2, 3] {
        assert_eq!(fetch(&lb, browser, "/orders").await.status, 500);
    }
    until_trial(&mut lb, [(1, 2), (0, 0), (0, 0)]).await;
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
