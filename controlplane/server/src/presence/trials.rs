//! The evidence about each deployment. Load balancers and agents report totals, and this module adds up their growth.

use std::collections::BTreeMap;
use std::time::Duration;

use roadstead_core::deployment::analysis::Rate;
use roadstead_core::deployment::evidence::{Evidence, Traffic};
use roadstead_core::deployment::trial::{Sample, Source};
use roadstead_core::id::{ContainerInstanceId, DeploymentId};
use roadstead_core::state::service::{Deployment, Service, TrafficAnalysis};
use roadstead_core::{ClusterState, Timestamp};
use roadstead_proto::agent::NetworkReport;
use roadstead_proto::lb::{NodeReport, TrialCounts};

use super::{Inner, Presence};
use crate::clock;

/// A deployment is forgotten when it has not been reported for this long.
const RETENTION: Duration = Duration::from_mins(10);

/// By deployment.
#[derive(Debug, Default)]
pub(super) struct Trials(BTreeMap<String, Entry>);

#[derive(Debug, Default)]
struct Entry {
    evidence: Evidence,
    /// The responses that agents have counted, and the extra health checks. They are evidence about the site's other services.
    traffic: Traffic,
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

    fn entry(&mut self, deployment: &str, now: Timestamp) -> &mut Entry {
        if !self.0.contains_key(deployment) {
            self.0
                .retain(|_, entry| now.distance(entry.reported_at) < RETENTION);
        }
        let entry = self.0.entry(deployment.to_owned()).or_default();
        entry.reported_at = now;
        entry
    }

    fn add(&mut self, deployment: &str, source: Source, reporter: &str, totals: TrialCounts) {
        let now = clock::now();
        let entry = self.entry(deployment, now);
        let before = entry
            .totals
            .insert(reporter.to_owned(), totals)
            .unwrap_or_default();
        let growth = |pair: fn(&TrialCounts) -> (u64, u64)| {
            let [now, before] =
                [pair(&totals), pair(&before)].map(|(count, of)| Rate { count, of });
            now.since(before)
        };

        let sample = Sample {
            new: growth(|counts| (counts.errors, counts.requests)),
            suspect: growth(|counts| (counts.suspect_errors, counts.suspect_requests)),
            control: growth(|counts| (counts.control_errors, counts.control_requests)),
        };
        let trial = &mut entry.evidence.trial;
        trial.source = source;
        trial.add(sample, now);
        if totals.old_scripts > before.old_scripts {
            trial.last_old_script = Some(now);
        }

        let traffic = &mut entry.traffic;
        traffic.checks = traffic.checks + growth(|counts| (counts.failed_probes, counts.probes));
        if source == Source::Agents {
            traffic.total = traffic.total + sample.new + sample.control;
        }
    }
}

impl Inner {
    fn traffic(&self, deployment: DeploymentId, is_http: bool) -> Traffic {
        let entry = self.trials.0.get(&deployment.to_string());
        let mut traffic = entry.map(|entry| entry.traffic).unwrap_or_default();
        if let Some(window) = self.windows.get(deployment).filter(|_| is_http) {
            (traffic.total, traffic.latest) = (window.total(), window.latest());
        }
        traffic
    }

    fn evidence(&self, deployment: &Deployment) -> Evidence {
        let entry = self.trials.0.get(&deployment.id.to_string());
        let mut evidence = entry
            .map(|entry| entry.evidence.clone())
            .unwrap_or_default();
        if evidence.trial.source == Source::LoadBalancers
            && let Some(comparison) = self.windows.compare(deployment, TrafficAnalysis::default())
        {
            evidence.trial.baseline = Rate {
                count: comparison.old.errors,
                of: comparison.old.requests,
            };
        }
        evidence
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
        let trials = &mut self.inner.lock().trials;
        // An agent counts from zero when it observes a deployment again.
        for (_, entry) in trials
            .0
            .iter_mut()
            .filter(|(id, _)| !report.responses.contains_key(*id))
        {
            entry.totals.remove(host.as_str());
        }

        for (deployment, totals) in &report.responses {
            let mut services = state
                .live_tasks_on(host)
                .filter_map(|task| state.service_of(task));
            if services.any(|service| service.primary().id.to_string() == *deployment) {
                trials.add(deployment, Source::Agents, host.as_str(), *totals);
            }
        }
    }

    /// Adds the latest responses of their sites, and their progress, to the evidence about the services that are changing their version.
    pub(crate) fn observe(&self, state: &ClusterState, services: &[&Service], now: Timestamp) {
        for service in services {
            if !service.is_changing_version() {
                continue;
            }

            // These steps read all of the service's tasks. They must not hold the lock, which every heartbeat needs.
            let deployment = service.primary();
            let mut evidence = self.evidence(deployment);
            let traffic = |id, is_http| self.inner.lock().traffic(id, is_http);
            evidence.observe_site(state, service, &traffic, now);
            let elapsed = self.inner.lock().clock.now();
            evidence.observe_progress(state, service, now, elapsed);

            // Reports may have added to the trial meanwhile.
            let inner = &mut *self.inner.lock();
            evidence.trial = inner.evidence(deployment).trial;
            inner.trials.entry(&deployment.id.to_string(), now).evidence = evidence;
        }
    }

    pub(crate) fn evidence(&self, deployment: &Deployment) -> Evidence {
        self.inner.lock().evidence(deployment)
    }
}
