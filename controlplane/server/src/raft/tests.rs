//! Tests of the stores and of a single node on a real disk, including openraft's own suite for stores.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use openraft::raft::AppendEntriesRequest;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};
use openraft::testing::{StoreBuilder, Suite};
use openraft::{
    BasicNode, CommittedLeaderId, Entry, EntryPayload, LogId, Membership, RaftMetrics,
    StorageError, Vote,
};
use roadstead_core::Command;
use roadstead_core::id::ClusterName;
use tempfile::TempDir;

use super::log_store::LogStore;
use super::node::Node;
use super::state_machine::StateMachine;
use super::{MAX_MESSAGE, MemberId, Proposal, RaftError, TypeConfig, decode, encode};
use crate::Config;
use crate::actions::ActionLog;

const DEADLINE: Duration = Duration::from_secs(20);

fn log_id(index: u64) -> LogId<MemberId> {
    LogId::new(CommittedLeaderId::new(1, 1), index)
}

/// Starts server 2 as a joining server. The test acts as its leader, server 1.
async fn start_follower(directory: &Path) -> Result<Node, RaftError> {
    let mut config = Config::new(2, directory.to_owned(), directory.join("s"));
    config.members.clear();
    Box::pin(Node::start(&config)).await
}

struct OnDisk;

impl StoreBuilder<TypeConfig, LogStore, StateMachine, TempDir> for OnDisk {
    async fn build(&self) -> Result<(TempDir, LogStore, StateMachine), StorageError<MemberId>> {
        let directory = tempfile::tempdir().unwrap();
        let log = LogStore::open(directory.path()).unwrap();
        let (machine, _) = StateMachine::open(
            directory.path().to_owned(),
            ActionLog::open(directory.path()),
        )
        .unwrap();
        Ok((directory, log, machine))
    }
}

#[test]
fn the_stores_keep_what_openraft_asks_of_them() {
    Suite::test_all(OnDisk).unwrap();
}

#[tokio::test]
async fn a_member_that_is_far_behind_gets_no_more_than_a_message_takes() {
    let (_directory, mut log, _) = OnDisk.build().await.unwrap();
    let large = Command::DeleteCluster {
        cluster: ClusterName::new("x".repeat(MAX_MESSAGE / 8)),
    };
    let entries = (0..10).map(|index| Entry::<TypeConfig> {
        log_id: LogId::new(CommittedLeaderId::new(1, 1), index),
        payload: EntryPayload::Normal(Proposal {
            commands: vec![large.clone()],
            ..Proposal::default()
        }),
    });
    log.blocking_append(entries).await.unwrap();
    let first = log.limited_get_log_entries(2, 10).await.unwrap();
    assert_eq!(first[0].log_id.index, 2);
    assert!(encode(&first).unwrap().len() <= MAX_MESSAGE);
}

#[tokio::test]
async fn a_change_of_the_membership_that_was_left_half_done_is_finished() {
    let directory = tempfile::tempdir().unwrap();
    let (data, socket) = (directory.path().join("data"), directory.path().join("s"));
    std::fs::create_dir(&data).unwrap();
    let mut log = LogStore::open(&data).unwrap();
    let half_way = Membership::new(
        vec![BTreeSet::from([1]); 2],
        BTreeMap::from([(1, BasicNode::new(format!("unix:{}", socket.display())))]),
    );
    let entry = Entry::<TypeConfig> {
        log_id: LogId::new(CommittedLeaderId::new(1, 1), 0),
        payload: EntryPayload::Membership(half_way),
    };
    log.save_vote(&Vote::new(1, 1)).await.unwrap();
    log.blocking_append([entry]).await.unwrap();
    drop(log);
    let node = Node::start(&Config::new(1, data, socket)).await.unwrap();
    let finished = |metrics: &RaftMetrics<MemberId, BasicNode>| {
        let membership = metrics.membership_config.membership();
        membership.get_joint_config().len() == 1
    };
    let wait = node.raft.wait(Some(DEADLINE));
    wait.metrics(finished, "finished").await.unwrap();
    node.shutdown().await;
}

#[tokio::test]
async fn a_new_server_is_reported_as_a_voter_only_when_its_promotion_is_committed() {
    let directory = tempfile::tempdir().unwrap();
    let node = start_follower(directory.path()).await.unwrap();
    let socket = |id: MemberId| format!("unix:{}/{id}", directory.path().display());
    let nodes = BTreeMap::from([1, 2, 3].map(|id| (id, BasicNode::new(socket(id)))));
    let (old, new) = (BTreeSet::from([1, 2]), BTreeSet::from([1, 2, 3]));
    let membership = |voters: Vec<BTreeSet<MemberId>>| {
        EntryPayload::<TypeConfig>::Membership(Membership::new(voters, nodes.clone()))
    };
    // Each entry commits the one before it.
    let steps = [
        (membership(vec![old.clone()]), false),
        (membership(vec![old, new.clone()]), false),
        (membership(vec![new]), false),
        (EntryPayload::Blank, true),
    ];
    for (index, (payload, is_voter)) in (0_u64..).zip(steps) {
        let previous = index.checked_sub(1).map(log_id);
        let request = AppendEntriesRequest::<TypeConfig> {
            vote: Vote::new_committed(1, 1),
            prev_log_id: previous,
            entries: vec![Entry {
                log_id: log_id(index),
                payload,
            }],
            leader_commit: previous,
        };
        node.raft.append_entries(request).await.unwrap();
        let processed = |metrics: &RaftMetrics<MemberId, BasicNode>| {
            metrics.last_log_index == Some(index) && metrics.last_applied == previous
        };
        let wait = node.raft.wait(Some(DEADLINE));
        wait.metrics(processed, "processed").await.unwrap();
        let members = node.survey().await;
        let votes = Vec::from_iter(members.iter().map(|(member, _)| member.votes));
        assert_eq!(votes, [true, true, is_voter], "after entry {index}");
    }
    node.shutdown().await;
}

#[test]
fn a_proposal_without_time_and_authors_can_be_read() {
    let commands = vec![Command::DismissServer { id: 2 }];
    let stored = encode(&BTreeMap::from([("commands", &commands)])).unwrap();
    let proposal: Proposal = decode(&stored).unwrap();
    assert_eq!((proposal.commands, proposal.at), (commands, None));
}
