//! The leader's reconcile loops. They are level-triggered: each pass reads the latest snapshot, and the next pass is
//! the retry. Restarts, failovers and missed events therefore need no special handling.

pub(crate) mod capacity;
mod hooks;
mod idle;
mod leadership;
mod liveness;
mod network;
mod outages;
mod reaper;
mod scaling;
mod schedules;
mod service;
mod sessions;
mod targets;

use std::sync::Arc;
use std::time::Duration;

use roadstead_client::tick::Ticks;
use roadstead_core::network::links::LinkEvaluator;
use roadstead_core::{ClusterState, Command, volumes};
use tokio::time::{Instant, sleep_until};
use tokio_util::task::TaskTracker;
use tracing::warn;

use crate::blocking::blocking;
use crate::leader::LeaderTerm;
use crate::metrics::Reader;
use crate::raft::log::Log;
use crate::raft::split_into_entries;
use crate::{Config, sealed_url};
use LoopTrigger::{Often, Seldom, WithChanges};
pub(crate) use leadership::follow;
pub(crate) use liveness::check_server_hosts;
pub(crate) use outages::Outages;

/// The interval between periodic passes, which handle time-based changes.
const TICK: Duration = Duration::from_millis(250);
/// The interval for low-frequency loops, which changes do not wake.
const SLOW_TICK: Duration = Duration::from_secs(1);
/// After a pass longer than this, passes start `PASS_INTERVAL_FACTOR` times its duration apart, with a pause of at most one
/// tick. This leaves CPU time for requests and reports.
const LONG_PASS: Duration = Duration::from_millis(5);
const PASS_INTERVAL_FACTOR: u32 = 6;
/// With more tasks than this, passes run on another thread, so that requests and heartbeats do not wait for them.
const MANY_TASKS: usize = 10_000;
/// Maximum number of commands per log entry.
const MAX_COMMANDS: usize = 256;

/// The parts of the server that loops use, apart from the log.
#[derive(Debug, Default)]
pub(crate) struct Dependencies {
    pub(crate) metrics: Reader,
    pub(crate) webhooks: sealed_url::Client,
    pub(crate) outages: Outages,
}

/// Starts the loops of one leader term.
struct Loops<'a, L> {
    log: &'a Arc<L>,
    leader_term: &'a Arc<LeaderTerm>,
    tasks: &'a TaskTracker,
}

impl<L: Log> Loops<'_, L> {
    fn start<F>(&self, name: &'static str, wakes: LoopTrigger, decide: F)
    where
        F: FnMut(&Arc<ClusterState>, &LeaderTerm) -> Vec<Command> + Send + 'static,
    {
        let log = Arc::clone(self.log);
        let leader_term = Arc::clone(self.leader_term);
        self.tasks
            .spawn(run(name, log, leader_term, wakes, Box::new(decide)));
    }
}

/// Starts all loops, which run until the leader term ends.
fn spawn<L: Log>(
    log: &Arc<L>,
    config: &Arc<Config>,
    leader_term: &Arc<LeaderTerm>,
    dependencies: &Dependencies,
    tasks: &TaskTracker,
) {
    let loops = Loops {
        log,
        leader_term,
        tasks,
    };
    let mut passes = service::Passes::default();
    loops.start("service", WithChanges, move |state, leader_term| {
        passes.decide(state, leader_term)
    });
    loops.start("monitor", Seldom, |state, leader_term| {
        service::monitor(state, leader_term)
    });
    let (mut calls, webhooks) = (hooks::Calls::default(), dependencies.webhooks.clone());
    loops.start("hooks", Seldom, move |state, _| {
        calls.decide(state, &webhooks)
    });
    loops.start("targets", WithChanges, |state, leader_term| {
        targets::decide(state, leader_term)
    });
    let settings = Arc::clone(config);
    loops.start("liveness", Often, move |state, leader_term| {
        liveness::decide(state, leader_term, &settings)
    });
    let own_log = Arc::clone(log);
    loops.start("activations", Seldom, move |state, _| {
        // First, because an activation ends the grants.
        let mut commands = crate::effects::upgrade::decide(state);
        let activations = state.activations().into_iter();
        commands.extend(activations.filter(|command| own_log.is_known_to_all(command)));
        commands
    });
    loops.start("crash-loops", Seldom, |state, _| {
        roadstead_core::release::mark_crash_loops(state, crate::clock::now())
    });
    let (retention, mut reaper) = (config.retention, reaper::Reaper::default());
    loops.start("reaper", Seldom, move |state, leader_term| {
        reaper.decide(state, leader_term, retention)
    });
    tasks.spawn(scaling::run(
        Arc::clone(log),
        Arc::clone(leader_term),
        dependencies.metrics.clone(),
    ));
    loops.start("schedules", Seldom, |state, _| {
        // A run that is due at the upgrade waits for its author's grants.
        match crate::effects::upgrade::decide(state).is_empty() {
            true => schedules::decide(state),
            false => Vec::new(),
        }
    });
    let policies = Vec::from_iter(
        config
            .capacity_providers
            .iter()
            .map(|provider| provider.policy.clone()),
    );
    loops.start("provisioning", Seldom, move |state, leader_term| {
        service::provisioning(state, leader_term, &policies)
    });
    let mut timers = roadstead_core::scaling::idle::IdleTimers::default();
    loops.start("idle", WithChanges, move |state, leader_term| {
        idle::decide(state, leader_term, &mut timers)
    });
    loops.start("max-runtime", Seldom, |state, _| {
        roadstead_core::max_runtime::stop_overdue(state, crate::clock::now())
    });
    let outages = dependencies.outages.clone();
    loops.start("volume-schedule", Seldom, move |state, _| {
        let conditions = volumes::Conditions {
            now: crate::clock::now(),
            outage: &|host| outages.length(host),
        };
        volumes::start_due_jobs(state, &conditions, &mut crate::id::volume_generation)
    });
    loops.start("volume-jobs", WithChanges, |state, _| {
        volumes::advance_jobs(state, crate::clock::now())
    });
    let mut links = LinkEvaluator::default();
    loops.start("network", Seldom, move |state, leader_term| {
        network::decide(state, leader_term, &mut links)
    });
    let own = Arc::clone(leader_term);
    tasks.spawn(async move {
        own.ended
            .run_until_cancelled(own.presence.keep_time())
            .await
    });
    tasks.spawn(sessions::wake(Arc::clone(log), Arc::clone(leader_term)));
    tasks.spawn(network::issue_views(
        Arc::clone(log),
        Arc::clone(leader_term),
    ));
}

/// The trigger for a loop's passes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LoopTrigger {
    /// On every state change, report and tick.
    WithChanges,
    /// On every tick.
    Often,
    /// Once a second.
    Seldom,
}

type Decide = Box<dyn FnMut(&Arc<ClusterState>, &LeaderTerm) -> Vec<Command> + Send>;

async fn run<L: Log>(
    name: &'static str,
    log: Arc<L>,
    leader_term: Arc<LeaderTerm>,
    wakes: LoopTrigger,
    mut decide: Decide,
) {
    let mut newest = log.watch();
    let mut reports = leader_term.presence.watch();
    let with_changes = wakes == WithChanges;
    let mut tick = Ticks::new(if wakes == Seldom { SLOW_TICK } else { TICK });
    loop {
        tokio::select! {
            // A fixed order keeps simulations deterministic. Starvation is harmless, because all branches except
            // cancellation run the same pass.
            biased;
            () = leader_term.ended.cancelled() => return,
            () = tick.tick() => {}
            changed = newest.changed(), if with_changes => if changed.is_err() { return },
            changed = reports.changed(), if with_changes => if changed.is_err() { return },
        }
        let snapshot = Arc::clone(&newest.borrow_and_update());
        reports.borrow_and_update();
        let began = Instant::now();
        let (is_large, own) = (snapshot.tasks.len() > MANY_TASKS, Arc::clone(&leader_term));
        let pass = move || (decide(&snapshot, &own), decide);
        let commands;
        (commands, decide) = if is_large {
            blocking(pass).await
        } else {
            pass()
        };
        let length = began.elapsed();
        if length > crate::trace::SLOW {
            tracing::info!(name, elapsed = ?length, "slow pass");
        }
        propose(name, &*log, &commands).await;
        if length > LONG_PASS {
            sleep_until(began + (length * PASS_INTERVAL_FACTOR).min(length + TICK)).await;
        }
    }
}

/// Proposes the commands from one pass of the loop `name`.
async fn propose(name: &'static str, log: &impl Log, commands: &[Command]) {
    for some in commands.chunks(MAX_COMMANDS).flat_map(split_into_entries) {
        match log.propose(some).await {
            Ok(results) => {
                for rejection in results.into_iter().filter_map(Result::err) {
                    tracing::debug!(name, %rejection, "came too late; the next pass decides afresh");
                }
            }
            Err(error) => {
                let error: &dyn std::error::Error = &error;
                warn!(name, error, "proposal failed; the next pass decides afresh");
                break;
            }
        }
    }
}
