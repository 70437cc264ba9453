//! Tests of the stores and of a single node on a real disk, including openraft's own suite for stores.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Cursor;
use std::path::Path;
use std::time::Duration;

use openraft::raft::AppendEntriesRequest;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};
use openraft::testing::{StoreBuilder, Suite};
use openraft::{
    BasicNode, CommittedLeaderId, Entry, EntryPayload, LogId, Membership, RaftMetrics, Snapshot,
    SnapshotMeta, StorageError, Vote,
};
use roadstead_client::with_causes;
use roadstead_core::id::ClusterName;
use roadstead_core::{ClusterState, Command};
use tempfile::TempDir;

use super::log_store::LogStore;
use super::node::Node;
use super::snapshot::{self, StoredSnapshot};
use super::state_machine::StateMachine;
use super::{MAX_MESSAGE, MemberId, Proposal, RaftError, TypeConfig, decode, encode};
use crate::Config;
use crate::actions::ActionLog;
use crate::backup::Recovery;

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
fn the_stores_pass_openrafts_test_suite() {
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
async fn a_membership_change_finishes_after_its_request_is_cancelled() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name| directory.path().join(name);
    std::fs::create_dir(path("data")).unwrap();
    let node = Node::start(&Config::new(1, path("data"), path("s")))
        .await
        .unwrap();
    node.read().await.unwrap();
    let learner = BasicNode::new(format!("unix:{}", path("learner").display()));
    node.raft.add_learner(2, learner, false).await.unwrap();
    let wait = node.raft.wait(Some(DEADLINE));
    let has_members = |count| {
        move |metrics: &RaftMetrics<MemberId, BasicNode>| {
            metrics.membership_config.nodes().count() == count
        }
    };
    wait.metrics(has_members(2), "added").await.unwrap();

    // Polls the request once, and drops it.
    assert!(futures_util::FutureExt::now_or_never(node.remove_member(2)).is_none());
    wait.metrics(has_members(1), "removed").await.unwrap();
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

async fn write_log(directory: &Path, indexes: &[u64]) -> LogStore {
    let mut log = LogStore::open(directory).unwrap();
    let entries = Vec::from_iter(indexes.iter().map(|index| Entry::<TypeConfig> {
        log_id: log_id(*index),
        payload: EntryPayload::Blank,
    }));
    log.save_vote(&Vote::new_committed(1, 1)).await.unwrap();
    log.blocking_append(entries).await.unwrap();
    log
}

fn snapshot_at(index: u64) -> StoredSnapshot {
    StoredSnapshot {
        meta: SnapshotMeta {
            last_log_id: Some(log_id(index)),
            ..SnapshotMeta::default()
        },
        state: encode(&ClusterState::default()).unwrap(),
    }
}

/// Starts a follower, sends it a snapshot and stops it. Returns whether the snapshot was installed.
async fn install_snapshot(directory: &Path, index: u64) -> bool {
    let node = start_follower(directory).await.unwrap();
    let stored = snapshot_at(index);
    let snapshot = Snapshot::<TypeConfig> {
        meta: stored.meta,
        snapshot: Box::new(Cursor::new(stored.state)),
    };
    let install = node
        .raft
        .install_full_snapshot(Vote::new_committed(1, 1), snapshot);
    let installed = tokio::time::timeout(DEADLINE, install).await;
    let installed = installed.expect("the purge does not deadlock").is_ok();
    node.shutdown().await;
    installed
}

async fn last_purged(directory: &Path) -> Option<LogId<MemberId>> {
    let mut log = LogStore::open(directory).unwrap();
    log.get_log_state().await.unwrap().last_purged_log_id
}

/// Checks that both the start and `ctl server recover` fail with the problem and the next step.
async fn assert_rejected(directory: &Path, problem: &str) {
    let at_start = with_causes(&start_follower(directory).await.unwrap_err());
    let at_recovery = with_causes(&Recovery::read(directory, 2).unwrap_err());
    for error in [at_start, at_recovery] {
        for expected in [problem, "ctl server delete", "restore a backup"] {
            assert!(error.contains(expected), "{error}");
        }
    }
}

#[tokio::test]
async fn the_log_is_purged_only_after_a_received_snapshot_is_on_disk() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path();
    drop(write_log(data, &[0, 1, 2]).await);
    // The snapshot cannot be written, which leaves the disk as a crash before the rename would.
    let draft = data.join("snapshot.new");
    std::fs::create_dir(&draft).unwrap();
    assert!(!install_snapshot(data, 10).await);
    assert_eq!(last_purged(data).await, None);
    assert_eq!(super::offline::read(data).unwrap().index, 2);

    std::fs::remove_dir(&draft).unwrap();
    assert!(install_snapshot(data, 10).await);
    assert_eq!(last_purged(data).await, Some(log_id(10)));
    assert_eq!(super::offline::read(data).unwrap().index, 10);
}

#[tokio::test]
async fn a_server_starts_after_a_crash_between_the_snapshot_and_the_purge() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path();
    drop(write_log(data, &[0, 1, 2]).await);
    snapshot::store(data, &snapshot_at(10)).unwrap();
    let started = tokio::time::timeout(DEADLINE, start_follower(data)).await;
    started.unwrap().unwrap().shutdown().await;
    assert_eq!(last_purged(data).await, Some(log_id(10)));
}

#[tokio::test]
async fn a_log_that_was_purged_beyond_its_snapshot_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path();
    let mut log = write_log(data, &[0, 1, 2]).await;
    log.purge(log_id(10)).await.unwrap();
    drop(log);
    assert_rejected(data, "entries 0 to 10").await;
    snapshot::store(data, &snapshot_at(9)).unwrap();
    assert_rejected(data, "entries 10 to 10").await;
}

#[tokio::test]
async fn a_log_with_missing_entries_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    drop(write_log(directory.path(), &[0, 1, 5]).await);
    assert_rejected(directory.path(), "entries 2 to 4").await;
}

#[tokio::test]
async fn a_log_with_a_flipped_bit_is_rejected() {
    const NAME: &str = "a-cluster-name-to-damage";
    let directory = tempfile::tempdir().unwrap();
    let mut log = LogStore::open(directory.path()).unwrap();
    let entry = Entry::<TypeConfig> {
        log_id: log_id(0),
        payload: EntryPayload::Normal(Proposal {
            commands: vec![Command::DeleteCluster {
                cluster: ClusterName::new(NAME),
            }],
            ..Proposal::default()
        }),
    };
    log.blocking_append([entry]).await.unwrap();
    drop(log);
    let path = directory.path().join("log.redb");
    let mut bytes = std::fs::read(&path).unwrap();
    let at = bytes
        .windows(NAME.len())
        .position(|window| window == NAME.as_bytes());
    bytes[at.unwrap()] ^= 2;
    std::fs::write(&path, bytes).unwrap();
    assert_rejected(directory.path(), "log.redb is damaged").await;
}

#[test]
fn a_proposal_without_time_and_authors_can_be_read() {
    let commands = vec![Command::DismissServer { id: 2 }];
    let stored = encode(&BTreeMap::from([("commands", &commands)])).unwrap();
    let proposal: Proposal = decode(&stored).unwrap();
    assert_eq!((proposal.commands, proposal.at), (commands, None));
}
