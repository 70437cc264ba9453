//! Control messages between the leader and the agents: flushes, forwarding destinations and forwarding problems.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use roadstead_core::ClusterState;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::document;
use roadstead_core::state::document::logs::LogDestination;
use roadstead_proto::agent::agent_instruction::Instruction;
use roadstead_proto::agent::{AgentInstruction, ForwardingTarget, ForwardingTargets};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::ContainerLogs;
use crate::leader::LeaderTerm;

/// Longer than the interval at which an agent that ignores flushes sends its lines.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
const REPORT_VALID: Duration = Duration::from_secs(30);
const MAX_PROBLEMS: usize = 20;

#[derive(Debug, Default)]
pub(super) struct Hosts {
    last_flush: AtomicU64,
    /// By container instance.
    reports: watch::Sender<BTreeMap<String, Report>>,
}

#[derive(Debug)]
struct Report {
    at: Instant,
    flushed: u64,
    problems: Vec<(String, String)>,
}

impl Hosts {
    pub(super) fn record_report(
        &self,
        instance: String,
        flushed: u64,
        problems: BTreeMap<String, String>,
    ) {
        let problems = problems
            .into_iter()
            .take(MAX_PROBLEMS)
            .map(|(name, problem)| (format!("{name:.300}"), format!("{problem:.300}")))
            .collect();
        self.reports.send_modify(|reports| {
            drop(reports.insert(
                instance,
                Report {
                    at: Instant::now(),
                    flushed,
                    problems,
                },
            ));
        });
    }

    /// Returns a sentence for each host that has a problem, by destination.
    pub(super) fn forwarding_problems(
        &self,
        state: &ClusterState,
    ) -> BTreeMap<String, Vec<String>> {
        self.reports
            .send_modify(|reports| reports.retain(|_, report| report.at.elapsed() < REPORT_VALID));
        let mut problems = BTreeMap::<_, Vec<_>>::new();
        for (id, report) in self.reports.borrow().iter() {
            let Some(host) = state.container_instances.get(&ContainerInstanceId::new(id)) else {
                continue;
            };
            for (name, problem) in &report.problems {
                problems
                    .entry(name.clone())
                    .or_default()
                    .push(format!("From {} to {name}: {problem}.", host.host_name));
            }
        }
        problems
    }
}

/// Returns the name under which a destination's URL and headers are sealed.
pub(crate) fn destination_secret(name: &str) -> String {
    format!("log-destination/{name}")
}

impl ContainerLogs {
    /// Has the connected hosts send their newest lines. Returns those that did not confirm it in time.
    pub(crate) async fn flush(
        &self,
        leader_term: &LeaderTerm,
        mut hosts: BTreeSet<ContainerInstanceId>,
    ) -> BTreeSet<ContainerInstanceId> {
        let number = self.hosts.last_flush.fetch_add(1, Relaxed) + 1;
        let instruction = AgentInstruction {
            instruction: Some(Instruction::FlushLogs(number)),
        };
        hosts.retain(|host| {
            leader_term
                .presence
                .agent(host)
                .map(|agent| drop(agent.try_send(instruction.clone())))
                .is_some()
        });
        let mut reports = self.hosts.reports.subscribe();
        let confirmed = reports.wait_for(|reports| {
            hosts.retain(|host| {
                reports
                    .get(host.as_str())
                    .is_none_or(|report| report.flushed < number)
            });
            hosts.is_empty()
        });
        drop(timeout(FLUSH_TIMEOUT, confirmed).await);
        hosts
    }

    pub(super) async fn forwarding_targets(
        &self,
        state: &ClusterState,
    ) -> Option<ForwardingTargets> {
        let mut targets = Vec::new();
        for LogDestination {
            name,
            secret,
            groups,
            created_at,
            ..
        } in document::readable(state)
        {
            let opened = self
                .sealing
                .open(&destination_secret(&name), &secret)
                .await
                .map_err(tonic::Status::from);
            self.note("open the secrets of log destinations", &opened);
            let (url, headers) = serde_json::from_slice(&opened.ok()?).ok()?;
            targets.push(ForwardingTarget {
                name,
                url,
                headers,
                groups,
                since: created_at.0,
            });
        }
        Some(ForwardingTargets { targets })
    }
}
