//! Elections with pre-vote: a server starts an election only after a majority agrees to vote for it.
//!
//! openraft 0.9 has no pre-vote, so a partitioned server keeps incrementing its term and deposes a healthy leader when
//! it returns. This loop therefore replaces openraft's automatic elections (Ongaro's thesis, 9.6). See
//! docs/design/0010.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use openraft::error::RaftError;
use openraft::raft::{VoteRequest, VoteResponse};
use openraft::{BasicNode, LogId, Raft, RaftMetrics, ServerState, Vote};
use parking_lot::Mutex;
use roadstead_client::Endpoint;
use roadstead_proto::raft::{Payload, ProgressRequest};
use serde::{Deserialize, Serialize};
use tokio::net::TcpStream;
use tokio::sync::{RwLock, watch};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::{debug, warn};

use super::formats::Formats;
use super::log_store::LogEnd;
use super::network::{PeerError, Peers, request_for};
use super::startup::Startup;
use super::{MemberId, TypeConfig, decode, encode};

/// The election delay for a sole voter, which has no other leader to wait for.
const SOLE_VOTER_DELAY: Duration = Duration::from_millis(20);
/// A sole voter wins once its vote is persisted. Starting another election before then would cancel the first.
const LONE_ELECTION_TIMEOUT: Duration = Duration::from_secs(30);
/// The time allowed to persist a vote, in election timeouts.
const SLOWEST_VOTE: u32 = 8;
/// The winner persists its vote, its victory and its first entry before sending anything. The fourth write is a margin.
const WRITES_OF_A_WINNER: u32 = 4;

/// A leader whose process exists but does not run is replaced after this many election timeouts.
const STALLED_LEADER_TIMEOUTS: u32 = 8;

type Metrics = RaftMetrics<MemberId, BasicNode>;
type VoteResult = Result<VoteResponse<MemberId>, RaftError<MemberId>>;

/// Asks whether a member would vote for the candidate.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct PreVote {
    candidate: MemberId,
    last_log_id: Option<LogId<MemberId>>,
}

/// Decides when to start elections and grant pre-votes. Clones share state.
#[derive(Clone)]
pub(super) struct Elections {
    id: MemberId,
    raft: Raft<TypeConfig>,
    log: LogEnd,
    peers: Peers,
    formats: Formats,
    startup: Startup,
    max_wait: Duration,
    /// When a leader was last heard, or this server last promised to wait for another candidate.
    heard: Arc<Mutex<Instant>>,
    /// Read-locked while a vote is being persisted.
    voting: Arc<RwLock<()>>,
}

impl Elections {
    /// Starts the election loop, which runs until raft stops. `max_wait` is the election timeout.
    pub(super) fn start(
        raft: Raft<TypeConfig>,
        log: LogEnd,
        peers: Peers,
        formats: Formats,
        startup: Startup,
        max_wait: Duration,
    ) -> Self {
        let id = raft.metrics().borrow().id;
        let elections = Self {
            id,
            raft,
            log,
            peers,
            formats,
            startup,
            max_wait,
            heard: Arc::new(Mutex::new(Instant::now())),
            voting: Arc::default(),
        };
        roadstead_client::spawn(elections.clone().run());
        elections
    }

    /// Resets the election timer, after a message from a leader or to wait for another candidate.
    pub(super) fn hear(&self) {
        *self.heard.lock() = Instant::now();
    }

    /// Resets the election timer as soon as entries arrive, because on a slow disk the leader's call may time out
    /// before they are persisted.
    pub(super) fn hear_from(&self, leader: &Vote<MemberId>) {
        if *leader >= self.raft.metrics().borrow().vote {
            self.hear();
        }
    }

    /// Handles a vote request. If it is granted, extends the election timer in proportion to the local disk's latency.
    pub(super) async fn vote(&self, request: VoteRequest<MemberId>) -> VoteResult {
        let (_voting, began) = (self.voting.read().await, Instant::now());
        let voted = self.raft.vote(request).await?;
        if voted.vote_granted {
            self.wait_for_the_winner(began.elapsed());
        }
        Ok(voted)
    }

    fn wait_for_the_winner(&self, one_write: Duration) {
        let mut heard = self.heard.lock();
        *heard = (Instant::now() + one_write * WRITES_OF_A_WINNER).max(*heard);
    }

    fn is_voting(&self) -> bool {
        self.voting.try_write().is_err()
    }

    fn last_contact(&self) -> Instant {
        *self.heard.lock()
    }

    /// Handles a pre-vote request. Granting it resets the election timer, because two candidates would split the vote.
    pub(super) fn answer(&self, question: &PreVote) -> bool {
        let leads = quorum_silence(&self.raft.metrics().borrow())
            .is_some_and(|silence| silence < self.max_wait);
        let last = match self.log.last_log_id() {
            Ok(last) => last,
            Err(error) => {
                warn!(
                    error = &error as &dyn std::error::Error,
                    "cannot read the log, so no vote is promised"
                );
                return false;
            }
        };
        let granted = !leads
            && !self.is_voting()
            && self.last_contact().elapsed() >= self.max_wait
            && question.last_log_id >= last
            && self.startup.allows_candidate(question.last_log_id);
        debug!(candidate = question.candidate, granted, "asked for a vote");
        if granted {
            self.hear();
        }
        granted
    }

    async fn run(self) {
        let (mut drawn, mut tried) = (self.draw(), Instant::now());
        loop {
            let metrics = self.raft.metrics().borrow().clone();
            if metrics.running_state.is_err() {
                return;
            }
            if leads_alone(&metrics) {
                if self.rest_while_alone().await.is_err() {
                    return;
                }
                continue;
            }

            let voters = voters(&metrics);
            let leads = metrics.state == ServerState::Leader;
            let alone = voters.iter().flatten().all(|voter| *voter == self.id);
            let max_wait = if alone && !leads {
                SOLE_VOTER_DELAY
            } else {
                drawn
            };
            let due = self.last_contact().max(tried) + max_wait;
            if due > Instant::now() {
                // Check again after sleeping: a leader may have made contact, or the membership may have changed.
                let wake = due.min(Instant::now() + max_wait);
                sleep_until(wake).await;
                if !alone && was_starved(wake.elapsed(), self.max_wait) {
                    // The leader's messages may be waiting unread. This sleep is never extended, so a dead leader is still replaced.
                    sleep(self.draw() / 2).await;
                }
                continue;
            }
            // Track attempts separately from leader contact. Otherwise two candidates would deny each other's pre-votes
            // for seconds.
            (drawn, tried) = (self.draw(), Instant::now());
            if leads {
                self.hear();
            }
            let votes = voters.iter().any(|config| config.contains(&self.id))
                && (alone || self.startup.is_reached());
            if votes && !leads && !self.is_voting() && !self.leader_may_return(&metrics).await {
                let has_stood = self.stand(&metrics).await;
                if has_stood && alone {
                    let waiting = self.raft.wait(Some(LONE_ELECTION_TIMEOUT));
                    // After a timeout, the next iteration starts another election.
                    drop(waiting.state(ServerState::Leader, "lone election").await);
                }
            }
        }
    }

    /// Stops raft's timer until another server joins. It only drives heartbeats, and each tick wakes everything that watches the metrics.
    async fn rest_while_alone(&self) -> Result<(), watch::error::RecvError> {
        self.raft.runtime_config().tick(false);
        let mut metrics = self.raft.metrics();
        let ended = metrics.wait_for(|metrics| !leads_alone(metrics));
        let ended = ended.await.map(drop);

        self.raft.runtime_config().tick(true);
        self.hear();
        ended
    }

    /// Returns whether to give a silent leader more time. One that only lacks CPU is not worth an election, which would add to the load.
    async fn leader_may_return(&self, metrics: &Metrics) -> bool {
        let heard = self.last_contact();
        let Some(leader) = metrics.current_leader.filter(|id| *id != self.id) else {
            return false;
        };
        let node = metrics.membership_config.membership().get_node(&leader);
        let Some(endpoint) = node.and_then(|node| node.addr.parse().ok()) else {
            return false;
        };
        heard.elapsed() < self.max_wait * STALLED_LEADER_TIMEOUTS
            && (self.is_stalled(leader, &endpoint).await || self.last_contact() > heard)
    }

    /// The kernel accepts connections for a process that is not running. It refuses them for a dead one, and a lost host is silent.
    async fn is_stalled(&self, leader: MemberId, endpoint: &Endpoint) -> bool {
        let (Some(host), Endpoint::Tls { port, .. }) = (endpoint.host(), endpoint) else {
            return false;
        };
        let heartbeat = self.max_wait / 4;
        let connected = timeout(heartbeat, TcpStream::connect((host, *port))).await;
        let (Ok(Ok(_connection)), Ok(mut client)) = (connected, self.peers.client(endpoint)) else {
            return false;
        };
        let request = request_for(leader, ProgressRequest {});
        let responded = timeout(heartbeat, client.progress(request)).await;
        if responded.is_ok() {
            // A leader that has just resumed responds before its next heartbeat. If none follows, it has stopped leading.
            sleep(self.max_wait).await;
        }
        responded.is_err()
    }

    /// Returns whether it has started an election.
    async fn stand(&self, metrics: &Metrics) -> bool {
        let Ok(last_log_id) = self.log.last_log_id() else {
            return false;
        };
        if !self.startup.allows_candidate(last_log_id) {
            return false;
        }

        let question = PreVote {
            candidate: self.id,
            last_log_id,
        };
        let would_vote = |id, node| self.ask(id, node, &question);
        if !self.majority(metrics, self.max_wait, would_vote).await {
            return false;
        }
        // openraft waits only half an election timeout for a vote, so it never wins with slower disks. Request the
        // votes here first, so that they are already persisted when openraft repeats the request.
        let (_voting, began) = (self.voting.read().await, Instant::now());
        let request = VoteRequest::new(Vote::new(metrics.current_term + 1, self.id), last_log_id);
        let has_answered = |id, node| self.ask_for_vote(id, node, &request);
        let answered = self
            .majority(metrics, self.max_wait * SLOWEST_VOTE, has_answered)
            .await;
        self.wait_for_the_winner(if answered {
            began.elapsed()
        } else {
            Duration::ZERO
        });
        let is_current = self.raft.metrics().borrow().vote == metrics.vote;
        // Fails only if raft has stopped, which the next iteration detects.
        answered && is_current && self.raft.trigger().elect().await.is_ok()
    }

    /// Picks a random election timeout to avoid split votes. Members on an older version go first, because every member
    /// can read their entries.
    fn draw(&self) -> Duration {
        let turns = if self.formats.has_older() { 3 } else { 1 };
        self.max_wait * turns + rand::random_range(Duration::ZERO..=self.max_wait / 2)
    }

    /// Asks all other members, and returns whether a majority says yes in time.
    async fn majority<'a, A: Future<Output = Result<bool, PeerError>>>(
        &self,
        metrics: &'a Metrics,
        time: Duration,
        ask: impl Fn(MemberId, &'a BasicNode) -> A,
    ) -> bool {
        let mut pre_votes = FuturesUnordered::new();
        for (id, node) in metrics.membership_config.nodes() {
            if *id != self.id {
                let answer = timeout(time, ask(*id, node));
                pre_votes.push(async move { (*id, matches!(answer.await, Ok(Ok(true)))) });
            }
        }
        let voters = voters(metrics);
        let mut granted = BTreeSet::from([self.id]);
        while !is_majority(&voters, &granted) {
            match pre_votes.next().await {
                Some((id, true)) => drop(granted.insert(id)),
                Some((_, false)) => {}
                None => return false,
            }
        }
        true
    }

    async fn ask(
        &self,
        id: MemberId,
        node: &BasicNode,
        question: &PreVote,
    ) -> Result<bool, PeerError> {
        let endpoint: Endpoint = node.addr.parse()?;
        let mut request = request_for(
            id,
            Payload {
                body: encode(question)?,
            },
        );
        request.set_timeout(self.max_wait);
        let mut member = self.peers.consensus_client(id, &endpoint).await?;
        let answer = member.pre_vote(request).await?;
        Ok(decode(&answer.into_inner().body)?)
    }

    /// Returns whether a member responded. A denial counts too, because openraft only learns of a higher term from its
    /// own requests.
    async fn ask_for_vote(
        &self,
        id: MemberId,
        node: &BasicNode,
        request: &VoteRequest<MemberId>,
    ) -> Result<bool, PeerError> {
        let endpoint: Endpoint = node.addr.parse()?;
        let mut member = self.peers.consensus_client(id, &endpoint).await?;
        let body = encode(request)?;
        let answer = member.vote(request_for(id, Payload { body })).await?;
        Ok(decode::<VoteResult>(&answer.into_inner().body)?.is_ok())
    }
}

/// Returns whether a timer fired more than a heartbeat interval late, which means that this process was not running.
fn was_starved(lateness: Duration, election_timeout: Duration) -> bool {
    lateness > election_timeout / 4
}

/// Returns the time since the last quorum acknowledgement, if this server is the leader.
pub(super) fn quorum_silence(metrics: &Metrics) -> Option<Duration> {
    let silence = metrics.millis_since_quorum_ack.map(Duration::from_millis);
    // A newly elected leader has no acknowledgement yet.
    (metrics.state == ServerState::Leader).then(|| silence.unwrap_or(Duration::MAX))
}

/// Returns whether this server is the leader and the only member, including learners.
fn leads_alone(metrics: &Metrics) -> bool {
    let mut members = metrics.membership_config.nodes();
    metrics.running_state.is_ok()
        && quorum_silence(metrics).is_some_and(|silence| silence < SOLE_VOTER_DELAY)
        && members.all(|(id, _)| *id == metrics.id)
}

/// Returns the voter sets. A membership change has two, and needs a majority in each.
fn voters(metrics: &Metrics) -> Vec<BTreeSet<MemberId>> {
    let membership = metrics.membership_config.membership();
    membership.get_joint_config().clone()
}

fn is_majority(voters: &[BTreeSet<MemberId>], granted: &BTreeSet<MemberId>) -> bool {
    voters
        .iter()
        .all(|config| config.intersection(granted).count() > config.len() / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sets_of_voters_must_agree_while_the_membership_changes() {
        let voters = [BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 4, 5])];
        assert!(is_majority(&voters, &BTreeSet::from([1, 2, 4])));
        assert!(!is_majority(&voters, &BTreeSet::from([1, 2, 3])));
        assert!(!is_majority(&voters, &BTreeSet::from([2, 3, 4])));
    }
}
