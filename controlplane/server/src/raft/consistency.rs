//! Checks that all servers have the same state at the same log index.
//!
//! Servers choose the indexes without coordination: a busy log is hashed at each multiple of [`CHECKPOINT_ENTRIES`], and a quiet one at
//! its end. Hashing runs on another thread, on an immutable copy of the state, and takes about 1% of one core at most.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use futures_util::future::join_all;
use openraft::{BasicNode, RaftMetrics};
use parking_lot::Mutex;
use roadstead_core::ClusterState;
use roadstead_core::state::encoding;
use roadstead_proto::raft::StateHash;
use sha2::{Digest as _, Sha256};
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::error;

use super::network::Peers;
use super::{MemberId, formats};
use crate::blocking::blocking;

const CHECKPOINT_ENTRIES: u64 = 1024;
const INTERVAL: Duration = Duration::from_secs(5);
const KEPT_HASHES: usize = 8;
/// The minimum time between hashes, as a multiple of the time that a hash takes.
const PAUSE_FACTOR: u32 = 100;

type IndexedState = (u64, Arc<ClusterState>);

/// Clones share their contents.
#[derive(Debug, Clone, Default)]
pub(crate) struct Consistency(Arc<Mutex<Shared>>);

#[derive(Debug, Default)]
struct Shared {
    newest: Option<IndexedState>,
    checkpoint: Option<IndexedState>,
    hashes: VecDeque<StateHash>,
    problem: Option<String>,
}

impl Consistency {
    pub(super) fn note_entry(&self, index: u64, state: &ClusterState) {
        if index.is_multiple_of(CHECKPOINT_ENTRIES) {
            self.0.lock().checkpoint = Some((index, Arc::new(state.clone())));
        }
    }

    pub(super) fn note_newest(&self, index: u64, state: &Arc<ClusterState>) {
        self.0.lock().newest = Some((index, Arc::clone(state)));
    }

    pub(crate) fn hashes(&self) -> Vec<StateHash> {
        self.0.lock().hashes.iter().cloned().collect()
    }

    pub(crate) fn problem(&self) -> Option<String> {
        self.0.lock().problem.clone()
    }

    /// Hashes and compares until raft stops.
    pub(super) async fn check(
        self,
        metrics: watch::Receiver<RaftMetrics<MemberId, BasicNode>>,
        peers: Peers,
    ) {
        let (mut last_index, mut resume_at) = (None, Instant::now());
        while metrics.has_changed().is_ok() {
            sleep(INTERVAL).await;
            let (own, members) = {
                let metrics = metrics.borrow();
                (metrics.id, Arc::clone(&metrics.membership_config))
            };
            let others = Vec::from_iter(members.nodes().filter(|(id, _)| **id != own));
            if !others.is_empty() && Instant::now() >= resume_at {
                let started = Instant::now();
                for (index, state) in self.due_states(&mut last_index) {
                    self.add_hash(index, state).await;
                }
                let unix_time = UNIX_EPOCH.elapsed().unwrap_or(Duration::ZERO);
                resume_at = Instant::now() + pause(started.elapsed(), unix_time);
            }
            let queries = others.into_iter().map(|(id, node)| async {
                Some((*id, formats::ask(&peers, *id, node).await?.state_hashes))
            });
            let mut hashes = BTreeMap::from_iter(join_all(queries).await.into_iter().flatten());
            hashes.insert(own, self.hashes());
            let problem = compare(&hashes);
            if let (Some(problem), None) = (&problem, self.problem()) {
                error!("{problem}");
            }
            self.0.lock().problem = problem;
        }
    }

    /// Returns the last checkpoint, and the newest state if the log has not grown since the last call.
    fn due_states(&self, last_index: &mut Option<u64>) -> Vec<IndexedState> {
        let mut shared = self.0.lock();
        let newest = shared.newest.clone();
        let previous = std::mem::replace(last_index, newest.as_ref().map(|(index, _)| *index));
        let quiet = newest.filter(|(index, _)| Some(*index) == previous);
        let hashed = shared.hashes.back().map(|hash| hash.index);
        let due = shared.checkpoint.take().into_iter().chain(quiet);
        due.filter(|(index, _)| Some(*index) > hashed).collect()
    }

    async fn add_hash(&self, index: u64, state: Arc<ClusterState>) {
        let Ok(sha256) = blocking(move || encoding::encode_state(&state).map(Sha256::digest)).await
        else {
            return;
        };
        let hashes = &mut self.0.lock().hashes;
        hashes.push_back(StateHash {
            index,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            sha256: sha256.to_vec(),
        });
        hashes.drain(..hashes.len().saturating_sub(KEPT_HASHES));
    }
}

/// Returns the pause after a hash. It ends when the Unix time is a multiple of a power of two, so that fast and slow servers resume
/// together. A large state needs pauses of minutes, after which they would otherwise never hash the same index.
fn pause(hashing: Duration, unix_time: Duration) -> Duration {
    let period = ((hashing * PAUSE_FACTOR).as_secs() + 1).next_power_of_two();
    Duration::from_secs(period - unix_time.as_secs() % period)
}

/// Describes a difference. Each pair of servers is judged by its newest common index, so a replaced server clears the problem.
fn compare(servers: &BTreeMap<MemberId, Vec<StateHash>>) -> Option<String> {
    let mut differences = Vec::new();
    for (first, own) in servers {
        for (second, others) in servers.range(first + 1..) {
            let common = own.iter().rev().find_map(|hash| {
                let other = others
                    .iter()
                    .find(|other| (other.index, &other.version) == (hash.index, &hash.version))?;
                Some((hash.index, hash.sha256 != other.sha256))
            });
            if let Some((index, true)) = common {
                differences.push(([*first, *second], index));
            }
        }
    }
    let ([first, second], index) = *differences.first()?;
    let outlier = [first, second].into_iter().find(|server| {
        differences.len() > 1 && differences.iter().all(|(pair, _)| pair.contains(server))
    });
    Some(match outlier {
        Some(server) => format!(
            "Server {server} has a different state than the other servers at log index {index}. Stop it, and keep its data directory for a bug report. \
             Then run `ctl server delete {server}`, and join its host again."
        ),
        None => format!(
            "Servers {first} and {second} have different states at log index {index}. Run `ctl backup FILE` on each of them. \
             Then delete the one that is not the leader with `ctl server delete`, and join its host again."
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compared(servers: &[&[(u64, &str, u8)]]) -> Option<String> {
        let hash = |&(index, version, byte): &(u64, &str, u8)| StateHash {
            index,
            version: version.to_owned(),
            sha256: vec![byte],
        };
        let hashes = servers
            .iter()
            .map(|hashes| hashes.iter().map(hash).collect());
        compare(&(1..).zip(hashes).collect())
    }

    #[test]
    fn the_server_that_differs_from_the_others_is_named() {
        let problem =
            compared(&[&[(7, "a", 1)], &[(7, "a", 2), (9, "a", 3)], &[(7, "a", 1)]]).unwrap();
        assert!(
            problem.starts_with(
                "Server 2 has a different state than the other servers at log index 7."
            ),
            "{problem}"
        );
    }

    #[test]
    fn without_a_majority_no_server_is_blamed() {
        let (one, two, three) = ([(7, "a", 1)], [(7, "a", 2)], [(7, "a", 3)]);
        for servers in [&[&one[..], &two, &[]], &[&one[..], &two, &three]] {
            assert!(
                compared(servers)
                    .unwrap()
                    .starts_with("Servers 1 and 2 have")
            );
        }
    }

    #[test]
    fn only_the_newest_common_index_of_one_version_counts() {
        assert_eq!(
            compared(&[&[(7, "a", 1)], &[(8, "a", 2)], &[(7, "b", 3)]]),
            None
        );
        assert_eq!(
            compared(&[&[(7, "a", 1), (8, "a", 4)], &[(7, "a", 2), (8, "a", 4)]]),
            None
        );
    }

    #[test]
    fn servers_with_a_large_state_hash_rarely_and_at_the_same_times() {
        const DAY: u64 = 86_400;
        let starts = |first: u64, hashing: u64| {
            let next = |start: &u64| {
                let end = start + hashing;
                Some(end + pause(Duration::from_secs(hashing), Duration::from_secs(end)).as_secs())
            };
            let starts = std::iter::successors(Some(first), next).skip(1);
            let starts = Vec::from_iter(starts.take_while(|start| *start < DAY));
            assert!((DAY / 250..=DAY / 100).contains(&(starts.len() as u64 * hashing)));
            starts
        };
        let (fast, slow) = (starts(17, 4), starts(333, 11));
        assert!(slow.iter().all(|start| fast.contains(start)));
    }

    #[test]
    fn a_busy_log_is_hashed_at_checkpoints_and_a_quiet_one_at_its_end() {
        let (consistency, state, mut last) = (Consistency::default(), Arc::default(), None);
        let mut due_after = |entries: std::ops::Range<u64>| {
            for index in entries {
                consistency.note_entry(index, &state);
                consistency.note_newest(index, &state);
            }
            Vec::from_iter(
                consistency
                    .due_states(&mut last)
                    .into_iter()
                    .map(|(index, _)| index),
            )
        };
        assert_eq!(due_after(1..900), [0_u64; 0]);
        assert_eq!(due_after(900..3000), [2048]);
        assert_eq!(due_after(0..0), [2999]);
    }
}
