//! A simulated replicated log that provides raft's guarantees and no more.
//!
//! Three servers elect one leader per term by majority. A proposal commits while its leader has a majority. If the
//! leader fails first, the proposal is either lost or committed by the next leader, and the proposer does not learn
//! which. Followers apply entries with a delay. A deposed leader keeps believing that it leads for a while, and for as
//! long as it is unreachable.

mod election;
mod replica;
mod snapshot;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use roadstead_core::{ClusterState, Command, Event, Rejection};
use roadstead_server::simulation::{Endpoints, Leadership};
use tokio::sync::{Notify, oneshot, watch};
use tokio::time::{Instant, sleep_until};

use crate::invariants;
use crate::network::Peer;
use crate::planted::Plant;
use crate::random::Random;
use crate::world::{SERVERS, World};
pub(crate) use election::server_at;
pub(crate) use replica::Replica;

/// The result of each command in an entry.
pub(crate) type Results = Vec<Result<(), Rejection>>;

struct Entry {
    commands: Vec<Command>,
    results: Results,
}

/// A proposal in the leader's log that has not reached a majority yet.
struct Pending {
    server: usize,
    term: u64,
    ready: Instant,
    commands: Vec<Command>,
    answer: oneshot::Sender<(usize, Results)>,
}

/// One server's view of the log.
struct Member {
    up: bool,
    /// Incremented on each start, to distinguish this process's proposals and waits from an earlier one's.
    life: u64,
    applied: usize,
    /// The entries up to this one are no longer in its log on disk.
    purged: usize,
    is_receiving_snapshot: bool,
    state: Arc<ClusterState>,
    /// One channel per watcher, because receivers of a shared channel wake in nondeterministic order.
    watchers: Vec<watch::Sender<Arc<ClusterState>>>,
    belief: Leadership,
    /// The server does not learn of a new leader before this time.
    deaf_until: Instant,
}

impl Member {
    fn publish(&mut self) {
        for watcher in &self.watchers {
            watcher.send_replace(Arc::clone(&self.state));
        }
        self.watchers.retain(|watcher| !watcher.is_closed());
    }
}

struct Inner {
    random: Random,
    entries: Vec<Entry>,
    /// The state with every committed entry applied.
    canonical: Arc<ClusterState>,
    /// A follower that lacks one of the entries up to this one receives a snapshot.
    compacted: usize,
    term: u64,
    leader: Option<usize>,
    /// The leader's process has exited and no successor has been elected yet.
    fallen: bool,
    pending: Vec<Pending>,
    members: Vec<Member>,
}

impl Inner {
    fn leading(&self) -> Option<usize> {
        self.leader.filter(|_| !self.fallen)
    }
}

/// A global view of all servers' logs.
pub(crate) struct Ensemble {
    inner: Mutex<Inner>,
    changed: Notify,
    /// Constant, because membership and address changes are not simulated.
    servers: watch::Sender<Endpoints>,
}

impl Ensemble {
    pub(crate) fn new(seed: u64, first: Command) -> Self {
        let mut state = ClusterState::default();
        let named = state.apply(first.clone()).map(drop);
        let state = Arc::new(state);
        let member = |_| Member {
            up: false,
            life: 0,
            applied: 1,
            purged: 0,
            is_receiving_snapshot: false,
            state: Arc::clone(&state),
            watchers: Vec::new(),
            belief: Leadership::Elsewhere(None),
            deaf_until: Instant::now(),
        };
        let inner = Inner {
            random: Random::new(seed, "log"),
            entries: vec![Entry {
                commands: vec![first],
                results: vec![named],
            }],
            canonical: Arc::clone(&state),
            compacted: 0,
            term: 0,
            leader: None,
            fallen: false,
            pending: Vec::new(),
            members: (0..SERVERS).map(member).collect(),
        };
        Self {
            inner: Mutex::new(inner),
            changed: Notify::new(),
            servers: watch::Sender::default(),
        }
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn servers(&self) -> watch::Receiver<Endpoints> {
        self.servers.subscribe()
    }

    /// Returns the state that holds every committed entry.
    pub(crate) fn canonical(&self) -> Arc<ClusterState> {
        Arc::clone(&self.inner().canonical)
    }

    /// Returns how many entries are committed.
    pub(crate) fn length(&self) -> usize {
        self.inner().entries.len()
    }

    /// Returns the actual leader, regardless of each server's belief.
    pub(crate) fn leader(&self) -> Option<usize> {
        self.inner().leading()
    }

    /// Returns each server's applied entry count and state.
    pub(crate) fn states(&self) -> Vec<(usize, Arc<ClusterState>)> {
        let inner = self.inner();
        let members = inner.members.iter();
        members
            .map(|member| (member.applied, Arc::clone(&member.state)))
            .collect()
    }

    /// Starts a server and returns its incarnation number.
    pub(crate) fn start(&self, server: usize) -> u64 {
        let mut inner = self.inner();
        let member = &mut inner.members[server];
        member.up = true;
        member.life += 1;
        // It can replay only the entries that its log still has.
        member.applied = member.applied.max(member.purged);
        member.belief = Leadership::Elsewhere(None);
        member.watchers.clear();
        member.life
    }

    /// Stops a server. It keeps its log and loses its volatile state.
    pub(crate) fn stop(&self, server: usize) {
        let mut inner = self.inner();
        let member = &mut inner.members[server];
        member.up = false;
        member.is_receiving_snapshot = false;
        member.belief = Leadership::Elsewhere(None);
        inner.fallen |= inner.leader == Some(server);
        drop(inner);
        self.changed.notify_waiters();
    }

    fn has_majority(&self, world: &World, inner: &Inner, server: usize) -> bool {
        let reached = (0..SERVERS).filter(|other| {
            inner.members[*other].up
                && world
                    .network
                    .connects(Peer::Server(server), Peer::Server(*other))
        });
        inner.members[server].up && reached.count() > SERVERS / 2
    }

    /// Commits proposals as they become ready, until the simulation ends.
    pub(crate) async fn run(&self, world: &Arc<World>) {
        loop {
            let changed = self.changed.notified();
            let next = self.commit_ready(world);
            tokio::select! {
                biased;
                () = changed => {}
                () = sleep_until(next) => {}
            }
        }
    }

    fn commit_ready(&self, world: &Arc<World>) -> Instant {
        let now = Instant::now();
        let mut inner = self.inner();
        let idle = now + Duration::from_millis(20);
        let Some(leader) = inner.leading() else {
            return idle;
        };
        if !self.has_majority(world, &inner, leader) {
            return idle;
        }
        let term = inner.term;
        let due = |proposal: &mut Pending| {
            proposal.server == leader && proposal.term == term && proposal.ready <= now
        };
        for pending in inner.pending.extract_if(.., due).collect::<Vec<_>>() {
            let results = commit(world, &mut inner, leader, pending.commands);
            let index = inner.entries.len();
            // The proposer may have given up.
            drop(pending.answer.send((index, results)));
        }
        let mine = inner
            .pending
            .iter()
            .filter(|proposal| proposal.server == leader && proposal.term == term);
        mine.map(|proposal| proposal.ready)
            .min()
            .unwrap_or(now + Duration::from_secs(3600))
    }

    /// Applies committed entries on one server until the simulation ends.
    pub(crate) async fn follow(&self, world: &Arc<World>, server: usize) {
        let mut random = Random::new(world.seed, &format!("follower {server}"));
        loop {
            let changed = self.changed.notified();
            let behind = {
                let inner = self.inner();
                let member = &inner.members[server];
                let reached = inner.leading().is_some_and(|leader| {
                    world
                        .network
                        .connects(Peer::Server(leader), Peer::Server(server))
                });
                member.up && reached && member.applied < inner.entries.len()
            };
            if behind && self.needs_snapshot(server) {
                self.send_snapshot(world, server, &mut random).await;
            } else if behind {
                let delay = if random.chance(2) {
                    (100, 400)
                } else {
                    (1, 15)
                };
                tokio::time::sleep(random.milliseconds(delay.0, delay.1)).await;
                let mut inner = self.inner();
                if inner.members[server].up {
                    let length = inner.entries.len();
                    catch_up(world, &mut inner, server, length);
                }
            } else {
                // Network changes do not wake this task, so poll.
                let again = sleep_until(Instant::now() + Duration::from_millis(50));
                tokio::select! {
                    biased;
                    () = changed => {}
                    () = again => {}
                }
            }
        }
    }
}

/// Appends an entry and applies it on `server`.
fn commit(world: &Arc<World>, inner: &mut Inner, server: usize, commands: Vec<Command>) -> Results {
    let index = inner.entries.len() + 1;
    let mut results = Results::new();
    let mut taken = Vec::new();
    for command in commands {
        let command = world.plan.plant.command(&inner.canonical, command);
        let before = Arc::clone(&inner.canonical);
        let applied = Arc::make_mut(&mut inner.canonical).apply(command.clone());
        note(world, index, server, inner.term, &applied);
        if world.plan.plant == Plant::StatusMovesBackwards {
            crate::planted::move_back(Arc::make_mut(&mut inner.canonical));
        }
        if world.plan.plant == Plant::ShiftsTooEarly {
            crate::planted::hurry(Arc::make_mut(&mut inner.canonical));
        }
        let result = applied.map(drop);
        invariants::committed(world, &before, &command, &result, &inner.canonical);
        results.push(result);
        taken.push(command);
    }
    inner.entries.push(Entry {
        commands: taken,
        results: results.clone(),
    });
    let length = inner.entries.len();
    catch_up(world, inner, server, length);
    world.log.changed.notify_waiters();
    results
}

fn note(
    world: &World,
    index: usize,
    server: usize,
    term: u64,
    applied: &Result<Vec<Event>, Rejection>,
) {
    match applied {
        Ok(events) => {
            for event in events {
                world.note(format_args!(
                    "entry {index} by server {server} in term {term}: {event:?}"
                ));
            }
        }
        Err(rejection) => world.note(format_args!(
            "entry {index} by server {server} in term {term}: refused, {rejection}"
        )),
    }
}

fn catch_up(world: &World, inner: &mut Inner, server: usize, length: usize) {
    let member = &mut inner.members[server];
    if member.applied >= length {
        return;
    }
    let state = Arc::make_mut(&mut member.state);
    for entry in &inner.entries[member.applied..length] {
        if world.plan.plant == Plant::FollowerSkipsEntry && server == 2 && entry.results.len() > 1 {
            continue;
        }
        for (command, expected) in entry.commands.iter().zip(&entry.results) {
            let result = state.apply(command.clone()).map(drop);
            invariants::replicas_agree::same_result(world, server, command, &result, expected);
        }
    }
    member.applied = length;
    member.publish();
}
