//! What the leader has observed of a deployment: its own errors, those of its site, and its progress.
//!
//! It is in the leader's memory, so a new leader starts from zero.

use std::collections::BTreeMap;
use std::time::Duration;

use super::analysis::Rate;
use super::trial::{Sample, Source, Trial};
use super::waits;
use crate::fitness::passes_checks;
use crate::id::DeploymentId;
use crate::state::service::{Activity, Service, Withheld};
use crate::{ClusterState, Timestamp};

/// Responses that are reported this soon after a switch may be from before it.
pub(super) const SETTLING_TIME: Duration = Duration::from_secs(2);
/// Load balancers watch only healthy targets, so this many earlier checks stand for the fact that the site has worked.
const PASSED_CHECKS: Rate = Rate { count: 0, of: 20 };
/// Limits how often a large service's tasks are counted for its progress. At 5,000 tasks, a stall is noticed up to 10 s later.
const TASKS_COUNTED_PER_SECOND: u32 = 500;

#[derive(Debug, Clone, Default)]
pub struct Evidence {
    /// The responses of the service's own tasks.
    pub trial: Trial,
    /// The responses of the other services in its project or stack that have routes.
    pub site: Trial,
    /// For how long the deployment has made no progress.
    pub stalled_for: Duration,
    seen: BTreeMap<DeploymentId, Traffic>,
    /// A health check that works is no evidence, and would hide the errors of real requests.
    counts_checks: bool,
    mark: Option<Mark>,
    next_count: Duration,
}

/// The responses of one deployment that serves a route.
#[derive(Debug, Clone, Copy, Default)]
pub struct Traffic {
    pub total: Rate,
    /// The most recent part of `total`, where load balancers have counted it.
    pub latest: Rate,
    /// The total of the extra health checks.
    pub checks: Rate,
}

/// The farthest that a deployment has come. A task that keeps failing and recovering is therefore no progress.
#[derive(Debug, Clone, Copy)]
struct Mark {
    max_healthy: usize,
    min_older: usize,
    since: Duration,
}

impl Evidence {
    /// Adds the site's responses since the last call. `traffic` also gets whether load balancers read the deployment's responses.
    pub fn observe_site(
        &mut self,
        state: &ClusterState,
        service: &Service,
        traffic: &dyn Fn(DeploymentId, bool) -> Traffic,
        now: Timestamp,
    ) {
        if !service.fails_on_errors() {
            return;
        }
        let (mut requests, mut checks, is_first) =
            (Rate::default(), Rate::default(), self.seen.is_empty());
        self.site.source = Source::Site;

        for front in state.fronts_of(service) {
            for deployment in &front.deployments {
                let traffic = traffic(deployment.id, state.serves_http(front));
                let before = self.seen.insert(deployment.id, traffic).unwrap_or(traffic);
                requests = requests + traffic.total.since(before.total);
                checks = checks + traffic.checks.since(before.checks);
                if is_first {
                    self.site.baseline = self.site.baseline + traffic.latest;
                }
            }
        }

        let (primary, has_old_tasks) = (service.primary(), waits::has_old_tasks(state, service));
        let Some(ready_since) = waits::ready_since(state, service) else {
            // Without any task, the errors come from the restart.
            if has_old_tasks {
                self.site.baseline = self.site.baseline + requests;
            }
            return;
        };
        let has_settled =
            now.distance(ready_since.max(primary.switched_at.unwrap_or_default())) >= SETTLING_TIME;

        let mut sample = Sample::default();
        let side = match primary.withheld {
            None if has_old_tasks || has_settled => &mut sample.new,
            Some(Withheld::Control) if has_settled => &mut sample.control,
            None | Some(Withheld::Control | Withheld::Dependencies) => return,
        };
        if checks.count > 0 && !std::mem::replace(&mut self.counts_checks, true) {
            self.site.baseline = self.site.baseline + PASSED_CHECKS;
        }
        *side = if self.counts_checks {
            requests + checks
        } else {
            requests
        };
        self.site.add(sample, now);
    }

    /// Updates `stalled_for`. `elapsed` is from a monotonic clock, so a step of the time causes no rollback.
    pub fn observe_progress(
        &mut self,
        state: &ClusterState,
        service: &Service,
        now: Timestamp,
        elapsed: Duration,
    ) {
        if elapsed < self.next_count {
            return;
        }
        let pause = service.spec.desired_count / TASKS_COUNTED_PER_SECOND;
        self.next_count = elapsed + Duration::from_secs(pause.into());

        let (own, older): (Vec<_>, Vec<_>) = state
            .live_tasks_of(&service.id)
            .partition(|task| service.is_primary(task));
        let healthy = own
            .iter()
            .filter(|task| passes_checks(state, service, task))
            .count();

        let progress = &service.primary().progress;
        let waits_on_purpose = progress.paused
            || matches!(
                progress.activity(),
                Some(Activity::Bake { .. } | Activity::Hook(_))
            )
            || older
                .iter()
                .any(|task| task.draining_until.is_some() || task.protection(now).is_some())
            || state.is_being_restored()
            || waits::current(state, service, self, now).is_some();

        let mark = self.mark.get_or_insert(Mark {
            max_healthy: healthy,
            min_older: older.len(),
            since: elapsed,
        });
        if waits_on_purpose || healthy > mark.max_healthy || older.len() < mark.min_older {
            *mark = Mark {
                max_healthy: healthy.max(mark.max_healthy),
                min_older: older.len().min(mark.min_older),
                since: elapsed,
            };
        }

        // A short timeout must not roll back tasks that are healthy and only being monitored.
        let daemon_bake = service
            .spec
            .settings
            .managed_daemon()
            .map(|daemon| Duration::from_mins(daemon.bake_minutes.into()));
        let monitoring = service.min_ready().max(daemon_bake).filter(|_| healthy > 0);
        self.stalled_for = elapsed.saturating_sub(mark.since + monitoring.unwrap_or_default());
    }
}
