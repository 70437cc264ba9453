//! Tables and reports that have only what has changed.

use std::time::Duration;

use prost::Message as _;
use roadstead_proto::lb;

use crate::harness::{
    Backend, Lb, config, draining, get, group, listener, rule, spawn, target, within,
};

/// Starts with twenty more groups, which get no requests.
async fn start(targets: &[lb::Target]) -> Lb {
    let mut lb = Lb::start(targets).await;
    lb.apply(|table| {
        table.takes_changes = true;
        table
            .target_groups
            .extend((0..20).map(|number| group(&format!("idle-{number}"), &[])));
    })
    .await;
    lb
}

async fn retarget(lb: &mut Lb, targets: &[lb::Target]) {
    let revision = lb.send_changes(targets);
    lb.until(|report| report.table_revision == revision).await;
}

fn revision_on_disk(lb: &std::path::Path) -> u64 {
    lb::Table::decode(
        std::fs::read(config(lb).data_dir.join("table.pb"))
            .unwrap()
            .as_slice(),
    )
    .unwrap()
    .revision
}

#[tokio::test]
async fn a_drained_target_gets_no_request_after_a_crash_although_only_changes_were_saved() {
    let (old, new) = (Backend::text("old").await, Backend::text("new").await);
    let (old, new) = (target("old", old.address), target("new", new.address));
    let mut lb = start(std::slice::from_ref(&old)).await;

    retarget(&mut lb, &[draining(&old, Duration::from_secs(60)), new]).await;
    lb.until(|report| report.targets.iter().any(|target| target.drained))
        .await;
    assert_eq!(get(lb.address, "/").await.text(), "new");
    assert_eq!(revision_on_disk(lb.data_dir.path()), 2);

    // A crash leaves the files as they are now.
    let crashed = tempfile::tempdir().unwrap();
    std::fs::create_dir(crashed.path().join("lb")).unwrap();
    for name in ["lb/table.pb", "lb/table-changes.pb"] {
        std::fs::copy(lb.data_dir.path().join(name), crashed.path().join(name)).unwrap();
    }
    lb.control_plane.kill();
    lb.stop.cancel();
    within(lb.task).await.unwrap().unwrap();

    let (mut reports, stop, task) = spawn(config(crashed.path()), lb.control_plane.source());
    within(reports.wait_for(|report| report.table_revision == 3))
        .await
        .unwrap();
    for _ in 0..4 {
        assert_eq!(get(lb.address, "/").await.text(), "new");
    }
    stop.cancel();
    within(task).await.unwrap().unwrap();
}

/// Returns a listener for `NAME.example` that forwards to the group of that name.
fn site(name: &str, port: u16) -> lb::Listener {
    lb::Listener {
        listener_arn: name.to_owned(),
        host_names: vec![format!("{name}.example")],
        rules: vec![rule(&[], &[], &[(name, 1)])],
        ..listener(port)
    }
}

#[tokio::test]
async fn a_new_site_is_served_from_changes_and_saved_whole_for_the_next_process() {
    let (web, blog) = (Backend::text("web").await, Backend::text("blog").await);
    let mut lb = start(&[target("web", web.address)]).await;

    // The group's ARN sorts before those that the first listener knows by position.
    let revision = lb.send_routes(
        vec![site("blog", lb.address.port())],
        vec![group("blog", &[target("blog", blog.address)])],
    );
    lb.until(|report| report.table_revision == revision).await;
    assert_eq!(
        lb.get_with("/", &["host: blog.example"]).await.text(),
        "blog"
    );
    assert_eq!(
        lb.get_with("/", &["host: other.example"]).await.text(),
        "web"
    );

    // Version 0.5.0 may start next, and reads listeners only from the whole table.
    lb.control_plane.kill();
    lb.stop.cancel();
    within(lb.task).await.unwrap().unwrap();
    assert_eq!(revision_on_disk(lb.data_dir.path()), revision);
}

#[tokio::test]
async fn a_new_listener_that_cannot_share_its_port_is_refused() {
    let web = Backend::text("web").await;
    let mut lb = start(&[target("web", web.address)]).await;

    let nameless = lb::Listener {
        host_names: Vec::new(),
        ..site("blog", lb.address.port())
    };
    lb.send_routes(vec![nameless], vec![group("blog", &[])]);
    lb.until(|report| report.trouble.contains("cannot be applied"))
        .await;
    assert_eq!(get(lb.address, "/").await.text(), "web");
}

#[tokio::test]
async fn changes_repair_a_table_that_was_refused() {
    let (a, b) = (Backend::text("a").await, Backend::text("b").await);
    let mut lb = start(&[target("a", a.address)]).await;

    lb.send_changes(&[lb::Target {
        address: "nowhere".to_owned(),
        ..target("b", b.address)
    }]);
    lb.until(|report| report.trouble.contains("nowhere")).await;
    assert_eq!(get(lb.address, "/").await.text(), "a");

    retarget(&mut lb, &[target("b", b.address)]).await;
    assert_eq!(get(lb.address, "/").await.text(), "b");
    assert_eq!(lb.control_plane.reports().borrow().trouble, "");
}

#[tokio::test]
async fn a_report_has_only_the_counters_that_changed() {
    let mut lb = start(&[]).await;
    let is_empty = |report: &lb::NodeReport| {
        report.has_only_changes && report.listeners.is_empty() && report.target_groups.is_empty()
    };

    // The group has no target, so only its request can get it reported.
    for requests in 1..=2 {
        lb.until(is_empty).await;
        assert_eq!(get(lb.address, "/").await.status, 503);

        let report = lb.until(|report| !report.target_groups.is_empty()).await;
        let groups = Vec::from_iter(
            report
                .target_groups
                .iter()
                .map(|group| (group.arn.as_str(), group.by_load_balancer[4])),
        );
        assert_eq!(groups, [("web", requests)]);
        assert_eq!(report.counts[0].failed, requests);
    }
    let read = lb.reports.borrow().clone();
    assert!(
        read.target_groups.len() == 1,
        "the other groups are not even read: {read:?}"
    );
}
