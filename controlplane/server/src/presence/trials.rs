//! The evidence about each deployment's errors. Load balancers and agents report totals, and this module adds up their growth.

use std::collections::BTreeMap;
use std::time::Duration;

use roadstead_core::deployment::analysis::Rate;
use roadstead_core::deployment::trial::{Sample, Source, Trial};
use roadstead_core::deployment::waits::{self, Wait};
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::service::{Deployment, Service, TrafficAnalysis};
use roadstead_core::{ClusterState, Timestamp};
use roadstead_proto::agent::NetworkReport;
use roadstead_proto::lb::{NodeReport, TrialCounts};

use super::Presence;
use crate::clock;

/// A deployment is forgotten when it has not been reported for this long.
const RETENTION: Duration = Duration::from_mins(10);

/// By deployment.
#[derive(Debug, Default)]
pub(super) struct Trials(BTreeMap<String, Entry>);

#[derive(Debug, Default)]
struct Entry {
    trial: Trial,
    reported_at: Timestamp,
    /// The latest totals of each load balancer process or agent.
    totals: BTreeMap<String, TrialCounts>,
}

impl Trials {
    pub(super) fn add_node(&mut self, report: &NodeReport) {
        for counts in &report.counts {
            if let Some(totals) = counts.trial {
                self.add(
                    &counts.deployment,
                    Source::LoadBalancers,
                    &report.incarnation,
                    totals,
                );
            }
        }
    }

    fn add(&mut self, deployment: &str, source: Source, reporter: &str, totals: TrialCounts) {
        let now = clock::now();
        if !self.0.contains_key(deployment) {
            self.0
                .retain(|_, entry| now.distance(entry.reported_at) < RETENTION);
        }
        let entry = self.0.entry(deployment.to_owned()).or_default();
        (entry.reported_at, entry.trial.source) = (now, source);

        let before = entry
            .totals
            .insert(reporter.to_owned(), totals)
            .unwrap_or_default();
        let growth = |count: fn(&TrialCounts) -> u64| {
            count(&totals)
                .saturating_sub(count(&before))
                .min(u32::MAX.into())
        };
        let new = Rate {
            count: growth(|counts| counts.errors),
            of: growth(|counts| counts.requests),
        };
        let control = Rate {
            count: growth(|counts| counts.control_errors),
            of: growth(|counts| counts.control_requests),
        };
        let suspect = Rate {
            count: growth(|counts| counts.suspect_errors),
            of: growth(|counts| counts.suspect_requests),
        };
        entry.trial.add(
            Sample {
                new,
                suspect,
                control,
            },
            now,
        );
        if growth(|counts| counts.old_scripts) > 0 {
            entry.trial.last_old_script = Some(now);
        }
    }
}

impl Presence {
    /// An agent can report only on the services that it runs.
    pub(crate) fn note_responses(
        &self,
        state: &ClusterState,
        host: &ContainerInstanceId,
        report: &NetworkReport,
    ) {
        for (deployment, totals) in &report.responses {
            let mut services = state
                .live_tasks_on(host)
                .filter_map(|task| state.service_of(task)?.deployment_in_progress());
            if services.any(|own| own.id.to_string() == *deployment) {
                self.inner
                    .lock()
                    .trials
                    .add(deployment, Source::Agents, host.as_str(), *totals);
            }
        }
    }

    pub(crate) fn trial(&self, deployment: &Deployment) -> Option<Trial> {
        let inner = self.inner.lock();
        let mut trial = inner
            .trials
            .0
            .get(&deployment.id.to_string())?
            .trial
            .clone();
        if trial.source == Source::LoadBalancers
            && let Some(comparison) = inner
                .windows
                .compare(deployment, TrafficAnalysis::default())
        {
            trial.baseline = Rate {
                count: comparison.old.errors,
                of: comparison.old.requests,
            };
        }
        Some(trial)
    }

    /// Returns what a service's deployment is waiting for, if its tasks are not the reason.
    pub(crate) fn wait_of(
        &self,
        state: &ClusterState,
        service: &Service,
        now: Timestamp,
    ) -> Option<Wait> {
        waits::current(
            state,
            service,
            self.trial(service.deployment_in_progress()?).as_ref(),
            now,
        )
    }
}
