//! Keeps a cloned or rolled-back server from overruling the real members. See docs/design/0042-copies-of-a-server.md.
//!
//! A clone has the member's ID and key, but not its address, so a server stands for election only after a call has reached it there. A
//! server that was rolled back has forgotten entries, so at first it judges candidates by the other voters' logs.

use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::{BasicNode, LogId, Raft, Vote};
use roadstead_client::Endpoint;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tonic::{Request, Status};

use super::log_store::LogEnd;
use super::network::{Peers, addressee};
use super::{MemberId, TypeConfig, decode, formats};

/// The voter with the newest log may be unable to win, and must not block elections for longer.
const MAX_DURATION: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Clones share their state.
#[derive(Debug, Clone)]
pub(super) struct Startup {
    id: MemberId,
    facts: watch::Sender<Facts>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Facts {
    /// Whether a call to this member's address has reached this process.
    is_reached: bool,
    phase: Phase,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    FirstPoll,
    /// With the newest entry of the other voters that respond.
    Comparing(Option<LogId<MemberId>>),
    Done,
}

impl Phase {
    fn allows_candidate(self, last_log_id: Option<LogId<MemberId>>) -> bool {
        match self {
            Self::FirstPoll => false,
            Self::Comparing(newest) => last_log_id >= newest,
            Self::Done => true,
        }
    }

    /// An entry of a later leader proves that a majority has deposed this one, perhaps with this server's forgotten vote.
    fn allows_leader(self, leader: &Vote<MemberId>) -> bool {
        match self {
            Self::FirstPoll => false,
            Self::Comparing(Some(newest)) => leader.leader_id >= newest.leader_id,
            Self::Comparing(None) | Self::Done => true,
        }
    }
}

impl Startup {
    pub(super) fn begin(id: MemberId, raft: Raft<TypeConfig>, log: LogEnd, peers: Peers) -> Self {
        let startup = Self {
            id,
            facts: watch::Sender::default(),
        };

        let this = startup.clone();
        roadstead_client::spawn(async move {
            let deadline = Instant::now() + MAX_DURATION;
            while Instant::now() < deadline && this.poll(&raft, &log, &peers).await == Some(false) {
                sleep(POLL_INTERVAL).await;
            }
            this.facts.send_modify(|facts| facts.phase = Phase::Done);
        });
        startup
    }

    /// Asks the voters for their logs. Returns whether the startup is complete, or `None` if raft has stopped.
    async fn poll(&self, raft: &Raft<TypeConfig>, log: &LogEnd, peers: &Peers) -> Option<bool> {
        let members = raft.with_raft_state(|state| state.membership_state.effective().clone());
        let members = members.await.ok()?;
        if members.voter_ids().all(|voter| voter == self.id) {
            return Some(true);
        }

        // The server also calls itself, because a voter with an old membership does not call it.
        let voters = members
            .voter_ids()
            .filter_map(|id| Some((id, members.get_node(&id)?)))
            .filter(|(id, node)| *id != self.id || !self.is_reached() && has_literal_address(node));
        let responses = join_all(voters.map(|(id, node)| formats::ask(peers, id, node))).await;

        let ends = responses.iter().flatten().filter_map(|response| {
            decode::<Option<LogId<MemberId>>>(&response.last_log_id).ok()?
        });
        let newest = ends.max();
        self.facts
            .send_modify(|facts| facts.phase = Phase::Comparing(newest));

        let has_caught_up = log.last_log_id().ok()? >= newest;
        Some(has_caught_up && self.is_reached() && responses.iter().all(Option::is_some))
    }

    /// Records a call from a server, or rejects one that is meant for another member.
    pub(super) fn admit<T>(&self, request: &Request<T>) -> Result<(), Status> {
        if let Some(other) = addressee(request).filter(|member| *member != self.id) {
            return Err(Status::unavailable(format!(
                "server {} responds at the address of server {other}",
                self.id
            )));
        }

        self.facts
            .send_if_modified(|facts| !std::mem::replace(&mut facts.is_reached, true));
        Ok(())
    }

    pub(super) fn is_reached(&self) -> bool {
        self.facts.borrow().is_reached
    }

    /// Returns whether no call has arrived, although there was time for one.
    pub(super) fn is_bypassed(&self) -> bool {
        let facts = *self.facts.borrow();
        !facts.is_reached && facts.phase == Phase::Done
    }

    pub(super) fn allows_candidate(&self, last_log_id: Option<LogId<MemberId>>) -> bool {
        self.facts.borrow().phase.allows_candidate(last_log_id)
    }

    pub(super) async fn check_leader(&self, leader: &Vote<MemberId>) -> Result<(), Status> {
        let mut facts = self.facts.subscribe();
        let polled = facts
            .wait_for(|facts| facts.phase != Phase::FirstPoll)
            .await;
        if polled.is_ok_and(|facts| facts.phase.allows_leader(leader)) {
            return Ok(());
        }
        Err(Status::unavailable(
            "another server has entries of a later leader",
        ))
    }
}

/// A clone can resolve its original's host name to itself, through /etc/hosts.
fn has_literal_address(node: &BasicNode) -> bool {
    let endpoint = node.addr.parse::<Endpoint>();
    endpoint.is_ok_and(|endpoint| {
        endpoint
            .host()
            .is_none_or(|host| host.parse::<IpAddr>().is_ok())
    })
}

#[cfg(test)]
mod tests {
    use openraft::CommittedLeaderId;

    use super::*;

    fn entry(term: u64, index: u64) -> Option<LogId<MemberId>> {
        Some(LogId::new(CommittedLeaderId::new(term, 2), index))
    }

    #[test]
    fn a_candidate_needs_the_newest_log_that_any_voter_has() {
        let phase = Phase::Comparing(entry(3, 90));
        assert!(phase.allows_candidate(entry(3, 90)) && phase.allows_candidate(entry(4, 80)));
        assert!(!phase.allows_candidate(entry(3, 89)));
        assert!(!Phase::FirstPoll.allows_candidate(entry(3, 90)));
    }

    #[test]
    fn a_deposed_leader_is_not_followed() {
        let phase = Phase::Comparing(entry(3, 90));
        assert!(phase.allows_leader(&Vote::new_committed(3, 2)));
        assert!(!phase.allows_leader(&Vote::new_committed(2, 3)));
    }
}
