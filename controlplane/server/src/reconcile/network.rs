//! Reconciles the task network: derives links from probe results and sends each agent its view.

use std::sync::Arc;
use std::time::Duration;

use roadstead_client::tick;
use roadstead_core::network::links::LinkEvaluator;
use roadstead_core::network::names;
use roadstead_core::state::network::NetworkChange;
use roadstead_core::{ClusterState, Command, Timestamp};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::{TICK, targets};
use crate::blocking::blocking;
use crate::clock;
use crate::leader::LeaderTerm;
use crate::network::{IssuedView, ViewSender, Views, has_other_fixed_names};
use crate::raft::log::Log;

/// Coalesces bursts of changes.
const MIN_PAUSE: Duration = Duration::from_millis(20);
/// The pause after a pass, as a multiple of its duration. Up to `MAX_PAUSE`, views use at most a quarter of a core.
const PAUSE_FACTOR: u32 = 3;
/// A task waits at most 30 s for its view.
const MAX_PAUSE: Duration = Duration::from_secs(2);
const VIEWS_AT_ONCE: usize = 16;
/// How long a silent load balancer stays in its security groups.
const TRUSTED_WHILE_SILENT: Duration = Duration::from_hours(24);

pub(super) fn decide(
    state: &ClusterState,
    leader_term: &LeaderTerm,
    links: &mut LinkEvaluator,
) -> Vec<Command> {
    let now = clock::now();
    let mut commands = links.decide(state, &leader_term.network.probes(), now);
    let former = state.network.former_nodes.keys();
    let gone =
        former.filter(|node| leader_term.presence.node_silence(node) >= TRUSTED_WHILE_SILENT);
    commands.extend(
        gone.map(|node| Command::ChangeNetwork(NetworkChange::ForgetFormerNode(node.clone()))),
    );
    commands
}

pub(super) async fn issue_views<L: Log>(log: Arc<L>, leader_term: Arc<LeaderTerm>) {
    let mut newest = log.watch();
    let (mut issued, mut margin_end) = (None, None::<Timestamp>);
    let (mut earlier, mut names_version) = (log.newest(), 0);
    let passes = async {
        loop {
            // Read the state last, so that no view predates its agent's registration or its own timestamp.
            let (began, now, agents) = (Instant::now(), clock::now(), leader_term.network.agents());
            let state = Arc::clone(&newest.borrow_and_update());
            names_version += u64::from(has_other_fixed_names(&earlier, &state));
            earlier = Arc::clone(&state);

            let silent = targets::silent_nodes(&state, &leader_term);
            let current = Some((state.version, silent.clone()));
            let is_due = agents.iter().any(|(id, view)| {
                state.member(id).is_some() && (issued != current || view.is_awaited())
            });
            if is_due {
                let state = Arc::clone(&state);
                let changed = blocking(move || {
                    let views = Views::from_state(&state, &silent);
                    Vec::from_iter(agents.into_iter().filter_map(|(id, agent)| {
                        let host = state.member(&id)?;
                        let view = IssuedView {
                            view: views.for_host(&host),
                            peer_digest: views.peer_digest(&host),
                            names_version,
                            state: Arc::clone(&state),
                        };
                        agent.issue(view, now).then_some(agent)
                    }))
                });
                // A new host changes every view. Requests and heartbeats are served in between.
                for agents in changed.await.chunks(VIEWS_AT_ONCE) {
                    agents.iter().for_each(ViewSender::wake_session);
                    tokio::task::yield_now().await;
                }
                issued = current;
            }
            leader_term.network.note_issued(&state, now, clock::now());

            // A draining task would otherwise wait for this loop's next tick, and then for that of `targets`.
            if margin_end.is_some_and(|end| end <= now) {
                leader_term.presence.wake_watchers();
            }
            margin_end = names::next_margin_end(&state, now);
            let tick = tick::next(TICK);
            let wake = margin_end.map_or(tick, |end| tick.min(began + end.since(now)));

            let resume =
                Instant::now() + (began.elapsed() * PAUSE_FACTOR).clamp(MIN_PAUSE, MAX_PAUSE);
            if let Ok(Err(_)) = timeout_at(wake, newest.changed()).await {
                return;
            }
            sleep_until(resume).await;
        }
    };
    leader_term.ended.run_until_cancelled(passes).await;
}
