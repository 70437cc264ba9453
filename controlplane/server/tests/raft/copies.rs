//! Clones of a server, and servers whose disk returns to an earlier state.

use std::time::Duration;

use roadstead_proto::ecs::CreateClusterRequest;

use crate::harness::{Server, three};

/// Returns the leader and its followers, which all have the cluster `before`.
async fn running() -> [Server; 3] {
    let mut servers = three();
    servers.iter_mut().for_each(Server::start);
    servers[0].create_cluster("before").await;
    for server in &servers {
        assert!(server.has_cluster("before").await);
    }

    let leader = servers[0].leader().await;
    servers.swap(0, leader);
    std::array::from_fn(|_| servers.remove(0))
}

async fn accepts_a_write(server: &Server) -> bool {
    let request = CreateClusterRequest {
        cluster_name: Some("from-the-clone".to_owned()),
        ..Default::default()
    };
    server.client().await.create_cluster(request).await.is_ok()
}

#[tokio::test]
async fn a_clone_of_the_leader_neither_resumes_nor_wins_its_leadership() {
    let [mut leader, mut second, third] = running().await;
    second.stop().await;
    leader.stop().await;

    // The third server has no leader, and would make a majority with the clone.
    let mut clone = leader.copy();
    clone.start();
    assert!(!accepts_a_write(&clone).await);

    leader.start();
    leader.create_cluster("real").await;
    assert_eq!(third.clusters().await, ["before", "real"]);
}

#[tokio::test]
async fn a_clone_at_the_address_of_a_lost_server_does_not_vote_for_it() {
    let [mut leader, mut second, mut third] = running().await;
    for server in [&mut second, &mut third, &mut leader] {
        server.stop().await;
    }

    let mut clone = second.copy();
    clone.config.socket.clone_from(&third.config.socket);
    clone.start();
    second.start();
    assert!(!accepts_a_write(&second).await);
}

#[tokio::test]
async fn a_follower_that_was_rolled_back_catches_up() {
    let [leader, mut follower, _third] = running().await;
    follower.stop().await;
    let snapshot = follower.copy();
    follower.start();
    leader.create_cluster("later").await;
    assert!(follower.has_cluster("later").await);

    follower.stop().await;
    follower.take_log_of(&snapshot);
    follower.start();
    assert!(follower.has_cluster("later").await);
}

#[tokio::test]
async fn a_server_that_was_rolled_back_does_not_outvote_the_last_copy_of_a_write() {
    let [mut complete, mut rolled_back, mut behind] = running().await;
    rolled_back.stop().await;
    let snapshot = rolled_back.copy();
    rolled_back.start();
    behind.stop().await;
    complete.create_cluster("acknowledged").await;

    rolled_back.stop().await;
    complete.stop().await;
    rolled_back.take_log_of(&snapshot);

    // The two servers without the write are the first to time out.
    complete.config.election_timeout = Duration::from_secs(2);
    complete.start();
    complete.client().await;
    rolled_back.start();
    behind.start();
    assert!(behind.has_cluster("acknowledged").await);
}
