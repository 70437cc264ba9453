//! The registry's bookkeeping for one target.

use std::sync::Arc;
use std::time::{Duration, Instant};

use roadstead_proto::lb::TargetReport;
use tokio_util::task::AbortOnDropHandle;

use super::GroupContext;
use crate::handover::TargetName;
use crate::health::{HealthCheck, State};
use crate::table::TargetDraft;
use crate::target::Target;

/// How long aborted requests have to finish before the target counts as drained anyway.
pub(super) const CUT_GRACE: Duration = Duration::from_millis(500);
/// How long an overdue drain waits for the table to be saved. A full or stuck disk must not block every rollout.
pub(super) const TIME_TO_SAVE: Duration = Duration::from_secs(10);

/// A target of the newest table, with its probes and its drain.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) target: Arc<Target>,
    /// Earlier versions of the target, from before an address or protocol change, kept for their in-flight requests.
    pub(super) former: Vec<Arc<Target>>,
    pub(super) check: Option<HealthCheck>,
    /// The number and arrival time of the first table that marked the target as draining.
    pub(super) draining_since: Option<(u64, Instant)>,
    /// When a draining target's requests are aborted.
    pub(super) deadline: Option<Instant>,
    pub(super) prober: Option<AbortOnDropHandle<()>>,
}

/// Returns whether a target's address and protocols still match the table.
pub(super) fn has_same_endpoint(
    target: &Target,
    draft: &TargetDraft,
    group_context: &GroupContext,
) -> bool {
    target.address() == draft.address
        && target.protocol() == group_context.protocol
        && target.transport() == group_context.transport
        && target.proxy_protocol() == group_context.proxy_protocol
}

impl Entry {
    /// Returns the current and former versions of the target that have requests in flight.
    pub(super) fn busy(&self) -> impl Iterator<Item = &Arc<Target>> {
        let all = self.former.iter().chain([&self.target]);
        all.filter(|target| target.requests() > 0)
    }

    /// Reports the target's state. `saved` is the number of the table on disk. `is_alone` means that no other process
    /// has requests in flight to the target.
    pub(super) fn report(
        &self,
        (group, id): &TargetName,
        now: Instant,
        saved: u64,
        is_alone: bool,
    ) -> TargetReport {
        let traffic = self.target.traffic().sum();
        let mut report = TargetReport {
            target_group_arn: group.clone(),
            target_id: id.clone(),
            last_probe: self.target.last_probe(now),
            answered: traffic.by_target.iter().sum(),
            failed: traffic.failed,
            under_way: self.busy().map(|target| target.requests()).sum(),
            microseconds: traffic.microseconds,
            ..TargetReport::default()
        };
        if self.target.is_draining() {
            let given_up = self
                .deadline
                .is_some_and(|deadline| deadline + CUT_GRACE <= now);
            "draining".clone_into(&mut report.state);
            "Target.DeregistrationInProgress".clone_into(&mut report.reason);
            "Target deregistration is in progress".clone_into(&mut report.description);
            let since = self.draining_since;
            let kept = since.is_some_and(|(number, _)| number <= saved);
            report.saving = !kept && since.is_some_and(|(_, at)| now < at + TIME_TO_SAVE);
            let is_over = |target: &Arc<Target>| given_up && target.is_cut();
            report.drained = kept && is_alone && self.busy().all(is_over);
            report.has_only_streams =
                kept && is_alone && self.busy().all(|target| target.finite_requests() == 0);
            return report;
        }
        let health = self.target.health();
        let (reason, description) = health.reason();
        let state = match health.state() {
            State::Initial => "initial",
            State::Healthy => "healthy",
            State::Unhealthy => "unhealthy",
        };
        state.clone_into(&mut report.state);
        reason.clone_into(&mut report.reason);
        report.description = description;
        report
    }
}
