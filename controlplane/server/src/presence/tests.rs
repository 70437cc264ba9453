use futures_util::future::join_all;
use roadstead_core::id::{DeploymentId, TargetGroupName, TaskId};
use roadstead_core::state::task::TargetHealth;
use roadstead_proto::lb::DeploymentCounts;
use tokio::time::{Instant, sleep, timeout};

use super::*;

#[test]
fn counts_outlive_the_restart_of_a_load_balancer() {
    let presence = Presence::new();
    let deployment = DeploymentId(7);
    let report = |incarnation: &str, served| {
        let counts = DeploymentCounts {
            deployment: deployment.to_string(),
            served,
            ..DeploymentCounts::default()
        };
        let report = NodeReport {
            incarnation: incarnation.to_owned(),
            counts: vec![counts],
            ..NodeReport::default()
        };
        presence.node_reported(NodeId::new("lb"), report, NodeView::new());
    };
    report("first", 10);
    report("first", 15);
    report("second", 4);
    assert_eq!(presence.counts(deployment).served, 19);
}

#[test]
fn a_drained_report_lasts_as_long_as_the_load_balancers_session() {
    let presence = Presence::new();
    let id = NodeId::new("lb");
    let task = |name: &str| (TargetGroupName::new("web"), TaskId::new(name));
    let report = || {
        let view = NodeView::from([
            (task("old"), TargetView::Drained),
            (task("new"), TargetView::Serving(TargetHealth::Healthy)),
        ]);
        let report = NodeReport::default();
        presence.node_reported(id.clone(), report, view);
    };
    let known = || presence.views()[&id].keys().cloned().collect::<Vec<_>>();
    let first = presence.node_joined(&id);
    report();
    assert_eq!(known(), [task("new"), task("old")]);
    let second = presence.node_joined(&id);
    assert!(first.superseded.is_cancelled());
    assert_eq!(known(), [task("new")]);
    report();
    presence.node_left(&id, &first);
    assert_eq!(known(), [task("new"), task("old")]);
    presence.node_left(&id, &second);
    assert_eq!(known(), [task("new")]);
}

#[tokio::test(start_paused = true)]
async fn an_agent_that_waits_for_a_write_is_not_silent() {
    let (presence, id) = (Presence::new(), ContainerInstanceId::new("i"));
    let slow_write = Duration::from_secs(4);
    presence.agent_joined(&id, mpsc::channel(1).0);
    let (old_session, new_session) = (presence.keep_waiting(&id), presence.keep_waiting(&id));
    drop(old_session);
    tokio::time::advance(slow_write).await;
    assert_eq!(presence.agent_silence(&id), Duration::ZERO);
    drop(new_session);
    tokio::time::advance(slow_write).await;
    assert_eq!(presence.agent_silence(&id), slow_write);
}

#[tokio::test(start_paused = true)]
async fn the_time_in_which_a_server_is_behind_is_nobodys_silence() {
    let (presence, id) = (Presence::new(), ContainerInstanceId::new("i"));
    let silences = || {
        [
            presence.agent_silence(&id),
            presence.node_silence(&NodeId::new("lb")),
        ]
    };
    let listen = async |time| timeout(time, presence.keep_time()).await.unwrap_err();
    presence.agent_joined(&id, mpsc::channel(1).0);
    listen(Duration::from_millis(900)).await;
    tokio::time::advance(Duration::from_secs(10)).await;
    assert_eq!(silences(), [Duration::from_secs(1); 2]);
    listen(Duration::from_secs(2)).await;
    assert_eq!(silences(), [Duration::from_secs(3); 2]);
}

#[tokio::test(start_paused = true)]
async fn sessions_write_in_turns() {
    let (presence, id) = (Presence::new(), ContainerInstanceId::new("i"));
    let (began, one_write) = (Instant::now(), Duration::from_secs(1));
    let write = |_| presence.write(&id, async { sleep(one_write).await });
    join_all((0..=WRITERS).map(write)).await;
    assert_eq!(began.elapsed(), 2 * one_write);
}

#[test]
fn a_newer_session_takes_the_place_of_one_whose_connection_broke() {
    let presence = Presence::new();
    let id = ContainerInstanceId::new("i");
    let (first, second) = (mpsc::channel(1).0, mpsc::channel(1).0);
    let (superseded, _) = presence.agent_joined(&id, first.clone());
    presence.agent_joined(&id, second.clone());
    assert!(superseded.is_cancelled());
    presence.agent_left(&id, &first);
    assert!(
        presence
            .agent(&id)
            .is_some_and(|sender| sender.same_channel(&second))
    );
    presence.agent_left(&id, &second);
    assert!(presence.agent(&id).is_none());
}
