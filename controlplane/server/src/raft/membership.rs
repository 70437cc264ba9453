//! Adds and removes raft members. An admitted server repeats its request until it is a voter.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::error::{ClientWriteError, Fatal, RaftError as OpenraftError};
use openraft::{BasicNode, ChangeMembers, LogId, Membership, RaftMetrics};
use roadstead_client::faults::crash_point;
use roadstead_client::{Backoff, Endpoint, EndpointError};
use roadstead_core::format::MIN_RUNNING_FORMAT;
use roadstead_proto::raft::{AddMemberRequest, ProgressRequest};
use tokio::sync::watch;
use tokio::time::error::Elapsed;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tonic::Request;
use tracing::{info, warn};

use super::error::Leader;
use super::node::{Member, Node};
use super::{MemberId, RaftError, TypeConfig, formats, request_for};
use crate::raft::log::Endpoints;

/// Long enough for a new member to catch up.
const CATCH_UP: Duration = Duration::from_secs(60);
/// Short, because `ctl status` waits for the result.
const SURVEY: Duration = Duration::from_secs(1);
/// Elections take less than a second.
const HANDOVER: Duration = Duration::from_secs(5);
const PROGRESS_POLL_INTERVAL: Duration = Duration::from_millis(50);
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(2);

impl Node {
    /// Adds a server as a voter. Succeeds if it already is one. On a follower, the inner error identifies the leader.
    pub(crate) async fn add_member(
        &self,
        id: MemberId,
        endpoint: &Endpoint,
    ) -> Result<Result<(), Leader>, RaftError> {
        let members = self.members();
        let state = self.read().await?;
        let admitted = state
            .admitted_server(id)
            .map(|server| server.endpoint.as_str());
        let endpoint = endpoint.to_string();
        // One server with two ids would count as two voters.
        let taken = |other: &Member| other.id != id && other.endpoint == endpoint;
        if admitted != Some(endpoint.as_str()) || members.iter().any(taken) {
            return Err(RaftError::NotAdmitted { id, endpoint });
        }

        let node = BasicNode::new(&endpoint);
        let progress = formats::ask(&self.peers, id, &node).await;
        if progress.is_some_and(|progress| progress.format < MIN_RUNNING_FORMAT) {
            return Err(RaftError::UnsupportedServer { endpoint });
        }

        let change = async {
            if !members.iter().any(|member| member.id == id) {
                self.raft.add_learner(id, node, false).await?;
            }
            crash_point("learner-added");
            self.until_caught_up(id, &endpoint).await;
            let voter = ChangeMembers::AddVoterIds(BTreeSet::from([id]));
            self.change_membership(vec![voter]).await
        };
        outcome(timeout(CATCH_UP, change).await)
    }

    /// Waits until a member reaches the index that this server had applied at the previous poll. A lagging or
    /// unreachable voter would count toward the quorum size without helping to reach it.
    async fn until_caught_up(&self, id: MemberId, endpoint: &str) {
        let (mut wanted, mut has_warned) = (self.progress().1, false);
        loop {
            let own = self.progress().1;
            match self.ask_progress(id, endpoint).await {
                Ok(applied) if applied >= wanted => return,
                Err(reason) if !std::mem::replace(&mut has_warned, true) => warn!(
                    member = id,
                    endpoint,
                    reason,
                    "a new server is unreachable, and cannot vote until it is reachable"
                ),
                Ok(_) | Err(_) => {}
            }
            wanted = own;
            sleep(PROGRESS_POLL_INTERVAL).await;
        }
    }

    /// Removes a server from the membership. Succeeds if it is not a member. On a follower, the inner error identifies
    /// the leader.
    pub(crate) async fn remove_member(
        &self,
        id: MemberId,
    ) -> Result<Result<(), Leader>, RaftError> {
        let others_vote = |member: &Member| member.id != id && member.votes;
        if id == self.id() && self.members().iter().any(others_vote) {
            self.step_down().await;
        }
        let gone = BTreeSet::from([id]);
        let changes = vec![
            ChangeMembers::RemoveVoters(gone.clone()),
            ChangeMembers::RemoveNodes(gone),
        ];
        outcome(timeout(CATCH_UP, self.change_membership(changes)).await)
    }

    /// Applies the changes in order, even if the caller is cancelled.
    ///
    /// openraft commits a joint membership and then the final one. Stopping between the two would leave the joint one until the next term.
    async fn change_membership(
        &self,
        changes: Vec<ChangeMembers<MemberId, BasicNode>>,
    ) -> MembershipChangeResult {
        let raft = self.raft.clone();
        let task = roadstead_client::spawn(async move {
            for change in changes {
                raft.change_membership(change, false).await?;
                crash_point("membership-changed");
            }
            Ok(())
        });
        task.await
            .unwrap_or(Err(OpenraftError::Fatal(Fatal::Stopped)))
    }

    /// Pauses heartbeats until the others elect a new leader, which can then remove this server. openraft shuts down if
    /// a leader removes itself.
    async fn step_down(&self) {
        let _quiet = HeartbeatPause::keep(&self.raft);
        let id = self.id();
        let mut metrics = self.raft.metrics();
        let led_by_another = |metrics: &RaftMetrics<MemberId, BasicNode>| {
            metrics.current_leader.is_some_and(|leader| leader != id)
        };
        let moved = timeout(HANDOVER, metrics.wait_for(led_by_another)).await;
        if !matches!(moved, Ok(Ok(_))) {
            warn!("no other server has taken over the lead");
        }
    }

    /// Asks `servers` to add this server, following redirects, until it is a voter or `stop` is cancelled.
    pub(crate) async fn become_member(
        &self,
        endpoint: &Endpoint,
        servers: &[Endpoint],
        stop: &CancellationToken,
    ) {
        let mut pauses = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
        let mut contacts = servers.iter().cycle();
        let mut named = None;
        while !self.is_voter() {
            let Some(contact) = named.take().or_else(|| contacts.next().cloned()) else {
                return;
            };
            let attempt = tokio::select! {
                () = stop.cancelled() => return,
                attempt = self.ask_to_be_added(endpoint, &contact) => attempt,
            };
            match attempt {
                Ok(()) => info!(id = self.id(), "this server is a member"),
                Err((reason, leader)) => {
                    warn!(%contact, reason, "not a member yet; asking again");
                    named = leader;
                }
            }
            tokio::select! {
                () = stop.cancelled() => return,
                () = sleep(pauses.pause()) => {}
            }
        }
    }

    async fn ask_to_be_added(
        &self,
        endpoint: &Endpoint,
        contact: &Endpoint,
    ) -> Result<(), (String, Option<Endpoint>)> {
        let mut client = self
            .client(contact)
            .map_err(|error| (error.to_string(), None))?;
        let mut request = Request::new(AddMemberRequest {
            id: self.id(),
            endpoint: endpoint.to_string(),
        });
        request.set_timeout(CATCH_UP);
        match client.add_member(request).await {
            Ok(_) => Ok(()),
            Err(status) => {
                let leader = roadstead_client::leader_of(&status);
                Err((status.message().to_owned(), leader))
            }
        }
    }

    /// Returns each member's applied index, or an error if it does not respond within a second.
    ///
    /// Operators and scripts take a voter to mean that the join is complete, so a server counts as one only after its
    /// promotion.
    pub(crate) async fn survey(&self) -> Vec<(Member, Result<u64, String>)> {
        let queries = self.members().into_iter().map(async |mut member| {
            member.votes &= !self.is_being_promoted(member.id);
            let progress = if member.id == self.id() {
                Ok(self.progress().1)
            } else {
                self.ask_progress(member.id, &member.endpoint).await
            };
            (member, progress)
        });
        let mut members = futures_util::future::join_all(queries).await;

        // A voter that responds would have called this server too.
        let is_other_voter = |member: &Member| member.id != self.id() && member.votes;
        if self.startup.is_bypassed()
            && members
                .iter()
                .any(|(member, progress)| is_other_voter(member) && progress.is_ok())
            && let Some((_, own)) = members
                .iter_mut()
                .find(|(member, _)| member.id == self.id())
        {
            *own = Err("no server reaches this process at that address, so it is a clone, has moved, or is behind a firewall".to_owned());
        }
        members
    }

    /// A promotion is two entries: a joint membership, then the final one. Until a second server has the final one, an election
    /// still needs a majority of the old voters. The leader knows that this has happened when it applies the entry.
    fn is_being_promoted(&self, id: MemberId) -> bool {
        let newest = Arc::clone(&self.raft.metrics().borrow().membership_config);
        let applied = self.applied_membership.borrow();
        adds_voter(newest.membership(), id) || adds_voter(applied.membership(), id)
    }

    async fn ask_progress(&self, id: MemberId, endpoint: &str) -> Result<u64, String> {
        let endpoint = endpoint.parse();
        let endpoint = endpoint.map_err(|error: EndpointError| error.to_string())?;
        let mut client = self.client(&endpoint).map_err(|error| error.to_string())?;
        match timeout(SURVEY, client.progress(request_for(id, ProgressRequest {}))).await {
            Ok(Ok(answer)) if answer.get_ref().format < MIN_RUNNING_FORMAT => {
                let endpoint = endpoint.to_string();
                Err(RaftError::UnsupportedServer { endpoint }.to_string())
            }
            Ok(Ok(answer)) => Ok(answer.into_inner().applied_index),
            Ok(Err(status)) => Err(roadstead_client::with_causes(&status)),
            Err(_) => Err(format!("it does not answer within {} s", SURVEY.as_secs())),
        }
    }

    fn is_voter(&self) -> bool {
        let mut members = self.members().into_iter();
        members.any(|member| member.id == self.id() && member.votes)
    }
}

/// Returns whether this is a joint membership in which only the new set of voters contains `id`.
fn adds_voter(membership: &Membership<MemberId, BasicNode>, id: MemberId) -> bool {
    matches!(membership.get_joint_config().as_slice(), [old, new] if !old.contains(&id) && new.contains(&id))
}

/// Returns a receiver of all server endpoints. Unlike the metrics, which change with every entry, it only changes with
/// the membership.
pub(super) fn follow(
    mut metrics: watch::Receiver<RaftMetrics<MemberId, BasicNode>>,
) -> watch::Receiver<Endpoints> {
    let (sender, servers) = watch::channel(Endpoints::default());
    roadstead_client::spawn(async move {
        let mut known = None;
        loop {
            let membership = Arc::clone(&metrics.borrow_and_update().membership_config);
            if *membership.log_id() != known {
                let nodes = membership.nodes();
                sender.send_replace(nodes.map(|(_, node)| node.addr.clone()).collect());
                known = *membership.log_id();
            }
            if metrics.changed().await.is_err() {
                return;
            }
        }
    });
    servers
}

/// Completes membership changes that a previous leader left in the joint state, which needs both the old and the new
/// majority. Changes started by this leader are left to their callers.
pub(super) async fn finish_changes(raft: openraft::Raft<TypeConfig>) {
    let mut metrics = raft.metrics();
    loop {
        if is_left_over(&metrics.borrow_and_update()) {
            // An empty change commits the final membership.
            let nothing_new = ChangeMembers::AddVoterIds(BTreeSet::new());
            match timeout(CATCH_UP, raft.change_membership(nothing_new, false)).await {
                Ok(Ok(_)) => {
                    info!("finished a change of the membership that another leader had begun");
                }
                Ok(Err(error)) => warn!(
                    error = &error as &dyn std::error::Error,
                    "cannot finish a change of the membership yet"
                ),
                Err(_elapsed) => warn!("no majority to finish a change of the membership"),
            }
            sleep(FIRST_PAUSE).await;
        } else if metrics.changed().await.is_err() {
            return;
        }
    }
}

fn is_left_over(metrics: &RaftMetrics<MemberId, BasicNode>) -> bool {
    let membership = &metrics.membership_config;
    let of_this_term = |id: &LogId<MemberId>| id.leader_id.term == metrics.current_term;
    metrics.current_leader == Some(metrics.id)
        && membership.membership().get_joint_config().len() > 1
        && !membership.log_id().as_ref().is_some_and(of_this_term)
}

type MembershipChangeResult =
    Result<(), OpenraftError<MemberId, ClientWriteError<MemberId, BasicNode>>>;

/// Suppresses this server's heartbeats until dropped.
struct HeartbeatPause<'a>(&'a openraft::Raft<TypeConfig>);

impl<'a> HeartbeatPause<'a> {
    fn keep(raft: &'a openraft::Raft<TypeConfig>) -> Self {
        raft.runtime_config().heartbeat(false);
        Self(raft)
    }
}

impl Drop for HeartbeatPause<'_> {
    fn drop(&mut self) {
        self.0.runtime_config().heartbeat(true);
    }
}

fn outcome(
    changed: Result<MembershipChangeResult, Elapsed>,
) -> Result<Result<(), Leader>, RaftError> {
    match changed {
        Ok(Ok(())) => Ok(Ok(())),
        Ok(Err(OpenraftError::APIError(ClientWriteError::ForwardToLeader(leader)))) => {
            Ok(Err(Leader(leader)))
        }
        // Another change is in progress, or this one would remove the last member.
        Ok(Err(OpenraftError::APIError(ClientWriteError::ChangeMembershipError(error)))) => {
            Err(RaftError::Membership(error.into()))
        }
        Ok(Err(OpenraftError::Fatal(fatal))) => Err(RaftError::Stopped(fatal.into())),
        Err(_) => Err(RaftError::NoQuorum(CATCH_UP)),
    }
}
