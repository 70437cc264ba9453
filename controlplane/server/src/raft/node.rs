//! This server's raft node: proposals and leadership. Reads are in `read`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use openraft::error::{ForwardToLeader, InitializeError};
use openraft::{BasicNode, Raft, StoredMembership};
use roadstead_client::{Backoff, Credentials, Endpoint};
use roadstead_core::state::encoding::encode_commands;
use roadstead_core::state::trust::Trust;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::raft::Payload;
use roadstead_proto::raft::raft_client::RaftClient;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tonic::Request;
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;

use super::consistency::Consistency;
use super::election::{Elections, quorum_silence};
use super::error::{Leader, leader_error, leader_refusal, log_error};
use super::formats::Formats;
use super::log_store::{LogEnd, LogError, LogStore};
use super::network::Peers;
use super::proposer::{CommittedProposal, ProposeResult, Proposer};
use super::read::Reader;
use super::snapshot::SnapshotError;
use super::startup::Startup;
use super::state_machine::StateMachine;
use super::thread::Thread;
use super::{AUTHOR, MemberId, RaftError, TypeConfig, decode, membership, settings};
use crate::Config;
use crate::actions::trail::Trail;
use crate::actions::{ActionLog, author};
use crate::raft::log::{Endpoints, Leadership};

/// The timeout for writes and linearizable reads, after which quorum is presumed lost.
pub(super) const DEADLINE: Duration = Duration::from_secs(5);
/// The initial retry delay while no leader is known.
pub(super) const FIRST_PAUSE: Duration = Duration::from_millis(20);
pub(super) const MAX_PAUSE: Duration = Duration::from_millis(200);

/// A server of the control plane.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub(crate) id: MemberId,
    pub(crate) endpoint: String,
    pub(crate) leads: bool,
    /// False while the member is catching up.
    pub(crate) votes: bool,
}

/// This server's raft node.
pub(crate) struct Node {
    id: MemberId,
    pub(super) raft: Raft<TypeConfig>,
    proposer: Proposer,
    pub(super) reader: Reader,
    pub(crate) actions: ActionLog,
    pub(crate) trail: Trail,
    pub(super) elections: Elections,
    pub(super) peers: Peers,
    formats: Formats,
    pub(crate) consistency: Consistency,
    trust: watch::Receiver<Arc<Trust>>,
    newest: watch::Receiver<Arc<ClusterState>>,
    servers: watch::Receiver<Endpoints>,
    pub(super) applied_membership: watch::Receiver<StoredMembership<MemberId, BasicNode>>,
    pub(super) startup: Startup,
    pub(super) log_end: LogEnd,
    max_wait: Duration,
    _thread: Thread,
}

impl std::fmt::Debug for Node {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Node")
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

impl Node {
    /// Opens the log, starts raft, and initializes the membership if the log is empty.
    pub(crate) async fn start(config: &Config) -> Result<Self, RaftError> {
        let directory = &config.data_dir;
        let log =
            LogStore::open(directory).map_err(|error: LogError| log_error(directory, error))?;
        let actions = ActionLog::open(directory);
        let (machine, newest) = StateMachine::open(directory.clone(), actions.clone())
            .map_err(|error: SnapshotError| log_error(directory, error))?;
        let log = log.with_snapshot(machine.snapshot_end());
        let log = log.map_err(|error| log_error(directory, error))?;
        log.resign(config.id)
            .map_err(|error| log_error(directory, error))?;

        let trust = machine.trust();
        let consistency = machine.consistency();
        let applied_membership = machine.membership();
        let settings = Arc::new(settings::of(config)?);
        let thread = Thread::start().map_err(|error| RaftError::Start(error.into()))?;
        let credentials = Credentials::load(&Credentials::directory(directory));
        let credentials = credentials.map_err(|error| RaftError::Start(error.into()))?;
        let peers = Peers::on(thread.handle.clone(), credentials);

        let log_end = log.end();
        let raft = Raft::new(config.id, settings, peers.clone(), log, machine);
        let raft = thread.handle.spawn(raft).await;
        let raft = raft.map_err(|error| RaftError::Start(error.into()))?;
        let raft = raft.map_err(|error| RaftError::Start(error.into()))?;
        let max_wait = config.election_timeout;

        let (proposer, reader, servers, formats, startup, elections) = {
            let _there = thread.handle.enter();
            let proposer = Proposer::start(raft.clone());
            let reader = Reader::start(raft.clone());
            let servers = membership::follow(raft.metrics());
            roadstead_client::spawn(membership::finish_changes(raft.clone()));
            roadstead_client::spawn(consistency.clone().check(raft.metrics(), peers.clone()));
            let formats = Formats::start(&raft, peers.clone(), servers.clone());
            let startup = Startup::begin(config.id, raft.clone(), log_end.clone(), peers.clone());
            let elections = Elections::start(
                raft.clone(),
                log_end.clone(),
                peers.clone(),
                formats.clone(),
                startup.clone(),
                max_wait,
            );
            (proposer, reader, servers, formats, startup, elections)
        };

        let node = Self {
            _thread: thread,
            id: config.id,
            raft,
            proposer,
            reader,
            actions,
            trail: Trail::default(),
            elections,
            peers,
            formats,
            consistency,
            trust,
            newest,
            servers,
            applied_membership,
            startup,
            log_end,
            max_wait,
        };
        node.make_first_membership(config).await?;
        Ok(node)
    }

    /// All initial members propose the same membership, and raft lets exactly one win.
    async fn make_first_membership(&self, config: &Config) -> Result<(), RaftError> {
        if config.members.is_empty() {
            // A joining server learns the membership from the others.
            return Ok(());
        }
        // openraft would log an error at every restart.
        if matches!(self.raft.is_initialized().await, Ok(true)) {
            return Ok(());
        }
        let members: BTreeMap<MemberId, BasicNode> = config
            .members
            .iter()
            .map(|(id, endpoint)| (*id, BasicNode::new(endpoint.to_string())))
            .collect();
        match self.raft.initialize(members).await {
            Ok(()) | Err(openraft::error::RaftError::APIError(InitializeError::NotAllowed(_))) => {
                Ok(())
            }
            Err(error) => Err(RaftError::Start(error.into())),
        }
    }

    /// Returns a receiver of the newest applied state.
    pub(crate) fn watch(&self) -> watch::Receiver<Arc<ClusterState>> {
        self.newest.clone()
    }

    /// Returns a receiver that wakes only when the trust changes.
    pub(crate) fn trust(&self) -> watch::Receiver<Arc<Trust>> {
        self.trust.clone()
    }

    /// Returns the newest state that this server has applied; it may be behind the leader's.
    pub(crate) fn newest(&self) -> Arc<ClusterState> {
        Arc::clone(&self.newest.borrow())
    }

    /// Writes one command, forwarding to the leader if needed, and waits until it is applied locally.
    ///
    /// The outer error is a log failure, and the inner one is the state machine's rejection.
    pub(crate) async fn write(&self, command: Command) -> Result<Result<(), Rejection>, RaftError> {
        let mut results = self.propose(vec![command]).await?;
        Ok(results.pop().unwrap_or(Ok(())))
    }

    /// Writes several commands in one entry. Each is accepted or rejected independently.
    pub(crate) fn propose(
        &self,
        commands: Vec<Command>,
    ) -> BoxFuture<'_, Result<Vec<Result<(), Rejection>>, RaftError>> {
        Box::pin(async move {
            // Leader loops have no author and skip the check, because they cannot wait for an upgrade. Elections favor
            // older members instead.
            if author().is_some()
                && let Err(rejection) = self.formats.check(&commands)
            {
                return Ok(vec![Err(rejection); commands.len()]);
            }
            let before = self.newest();
            let mut pauses = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
            let mut proposed = true;
            let written = timeout(DEADLINE, async {
                loop {
                    proposed = true;
                    match self.propose_anywhere(&commands).await {
                        // Nothing was proposed: an election is under way.
                        Err(RaftError::NoLeader) => {
                            proposed = false;
                            sleep(pauses.pause()).await;
                        }
                        written => return written,
                    }
                }
            });
            let (index, results) = match written.await {
                Ok(written) => written?,
                Err(_) if proposed => return Err(RaftError::Undecided(DEADLINE)),
                Err(_) => return Err(RaftError::NoQuorum(DEADLINE)),
            };
            let accepted = commands
                .iter()
                .zip(&results)
                .filter(|(_, result)| result.is_ok());
            for command in accepted.flat_map(|(command, _)| command.parts()) {
                self.trail.note(&before, command);
            }
            self.wait_applied(index)
                .await
                .map_err(|_| RaftError::Undecided(DEADLINE))?;
            Ok(results)
        })
    }

    async fn propose_anywhere(&self, commands: &[Command]) -> Result<CommittedProposal, RaftError> {
        match self.propose_here(commands.to_vec(), author()).await? {
            Ok(written) => Ok(written),
            Err(leader) => {
                let body = encode_commands(commands).map_err(leader_error)?;
                let mut request = Request::new(Payload { body });
                request.set_timeout(DEADLINE);
                if let Some(author) = author() {
                    let author = MetadataValue::from_bytes(author.as_bytes());
                    request.metadata_mut().insert_bin(AUTHOR, author);
                }
                let answer = self
                    .leader_client(&leader)?
                    .propose(request)
                    .await
                    .map_err(|status| leader_refusal(&status))?;
                decode(&answer.into_inner().body).map_err(leader_error)
            }
        }
    }

    /// Writes without forwarding. On a follower, the inner error identifies the leader.
    pub(super) async fn propose_here(
        &self,
        commands: Vec<Command>,
        author: Option<String>,
    ) -> ProposeResult {
        let silence = quorum_silence(&self.raft.metrics().borrow());
        if silence.is_some_and(|silence| silence >= self.forsaken()) {
            return Ok(Err(Leader(ForwardToLeader::empty())));
        }
        self.proposer.propose(commands, author).await
    }

    /// A leader without a quorum acknowledgement for this long stops acting as leader, because another may have been
    /// elected.
    fn forsaken(&self) -> Duration {
        self.max_wait * 2
    }

    pub(super) async fn wait_applied(&self, index: u64) -> Result<(), RaftError> {
        // openraft's own `wait` copies and formats all metrics for each call.
        let mut metrics = self.raft.metrics();
        let applied =
            metrics.wait_for(|metrics| metrics.last_applied.is_some_and(|id| id.index >= index));
        match timeout(DEADLINE, applied).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(_)) | Err(_) => Err(RaftError::NoQuorum(DEADLINE)),
        }
    }

    pub(super) fn leader_client(&self, leader: &Leader) -> Result<RaftClient<Channel>, RaftError> {
        // A clone of a follower remembers the leader, and must not write in the follower's name.
        let endpoint = leader.endpoint().filter(|_| self.startup.is_reached());
        self.client(&endpoint.ok_or(RaftError::NoLeader)?)
    }

    /// Returns a receiver of every server's endpoint.
    pub(crate) fn servers(&self) -> watch::Receiver<Endpoints> {
        self.servers.clone()
    }

    /// Rejects the commands if an older member would misread any of them.
    pub(crate) fn check_formats(&self, commands: &[Command]) -> Result<(), Rejection> {
        self.formats.check(commands)
    }

    /// Unlike [`Self::check_formats`], this assumes that a member which has never answered runs the last release.
    pub(crate) fn is_known_to_all(&self, command: &Command) -> bool {
        let metrics = self.raft.metrics().borrow().clone();
        let members = metrics.membership_config.nodes().map(|(id, _)| *id);
        roadstead_core::format::unknown_to(roadstead_core::format::MIN_RUNNING_FORMAT, command)
            .is_none()
            || self
                .formats
                .is_known_to(members.filter(|id| *id != metrics.id), command)
    }

    pub(crate) fn id(&self) -> MemberId {
        self.id
    }

    /// Returns the current leader.
    pub(crate) fn leadership(&self) -> Leadership {
        self.led(&self.raft.metrics().borrow())
    }

    /// Waits until the leadership differs from `known`. Returns `None` if raft has stopped.
    pub(crate) async fn leadership_changed(&self, known: &Leadership) -> Option<Leadership> {
        let mut metrics = self.raft.metrics();
        let changed = metrics
            .wait_for(|metrics| self.led(metrics) != *known)
            .await
            .ok()?;
        Some(self.led(&changed))
    }

    /// Like `leadership_changed`, but does not wake on every log entry, so it suits many concurrent waiters.
    pub(crate) async fn wait_for_leader_change(&self, known: &Leadership) {
        let mut metrics = self.raft.server_metrics();
        while self.leadership() == *known && metrics.changed().await.is_ok() {}
    }

    fn led(&self, metrics: &openraft::RaftMetrics<MemberId, BasicNode>) -> Leadership {
        if quorum_silence(metrics).is_some_and(|silence| silence >= self.forsaken()) {
            return Leadership::Elsewhere(None);
        }
        match metrics.current_leader {
            Some(leader) if leader == self.id => Leadership::Here {
                term: metrics.current_term,
            },
            Some(leader) if self.startup.is_reached() => {
                let mut nodes = metrics.membership_config.nodes();
                let node = nodes.find(|(id, _)| **id == leader);
                Leadership::Elsewhere(node.and_then(|(_, node)| node.addr.parse().ok()))
            }
            Some(_) | None => Leadership::Elsewhere(None),
        }
    }

    /// Returns the current term and the last applied index.
    pub(crate) fn progress(&self) -> (u64, u64) {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        (
            metrics.current_term,
            metrics.last_applied.map_or(0, |id| id.index),
        )
    }

    pub(crate) fn members(&self) -> Vec<Member> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow();
        let membership = metrics.membership_config.membership();
        let voters: BTreeSet<MemberId> = membership.voter_ids().collect();
        let forsaken = quorum_silence(&metrics).is_some_and(|silence| silence >= self.forsaken());
        let member = |(id, node): (&MemberId, &BasicNode)| Member {
            id: *id,
            endpoint: node.addr.clone(),
            leads: metrics.current_leader == Some(*id) && !forsaken,
            votes: voters.contains(id),
        };
        membership.nodes().map(member).collect()
    }

    /// Returns the endpoints of all members but this one.
    pub(crate) fn other_endpoints(&self) -> Vec<Endpoint> {
        let members = self.members().into_iter();
        let others = members.filter(|member| member.id != self.id());
        others
            .filter_map(|member| member.endpoint.parse().ok())
            .collect()
    }

    /// Waits until raft has stopped for good, and returns why.
    pub(crate) async fn failed(&self) -> RaftError {
        let mut metrics = self.raft.metrics();
        let failed = metrics
            .wait_for(|metrics| metrics.running_state.is_err())
            .await;
        let fatal = failed
            .ok()
            .and_then(|found| found.running_state.as_ref().err().cloned());
        RaftError::Stopped(fatal.map_or_else(|| "raft is gone".into(), Into::into))
    }

    /// Stops raft, leaving the log on disk.
    pub(crate) async fn shutdown(&self) {
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(
                error = &error as &dyn std::error::Error,
                "raft did not shut down cleanly"
            );
        }
        self.actions.flush().await;
    }
}
