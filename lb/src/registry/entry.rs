//! What the registry knows about one target, besides what the target itself knows.

use std::sync::Arc;
use std::time::{Duration, Instant};

use roadstead_proto::lb::TargetReport;
use tokio_util::task::AbortOnDropHandle;

use super::GroupContext;
use crate::handover::TargetName;
use crate::health::{HealthCheck, State};
use crate::table::TargetDraft;
use crate::target::Target;

/// How long cut requests have to end, before the target counts as drained anyway.
pub(super) const CUT_GRACE: Duration = Duration::from_millis(500);
/// How long a drain past its deadline waits for the disk. One that is full or stuck must not stop every rollout.
pub(super) const TIME_TO_SAVE: Duration = Duration::from_secs(10);

/// A target of the newest table, with its probes and its drain.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) target: Arc<Target>,
    /// The same target before its address or protocol changed, with the requests that are still there.
    pub(super) former: Vec<Arc<Target>>,
    pub(super) check: Option<HealthCheck>,
    /// The number of the table that first said that it drains, and when that came.
    pub(super) draining_since: Option<(u64, Instant)>,
    /// When the requests of a draining target are cut.
    pub(super) deadline: Option<Instant>,
    pub(super) prober: Option<AbortOnDropHandle<()>>,
}

/// Returns whether a target still has the address and the protocols that the table says.
pub(super) fn is_spoken_to_as(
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
    /// Returns the target and its former versions, as far as they have requests.
    pub(super) fn busy(&self) -> impl Iterator<Item = &Arc<Target>> {
        let all = self.former.iter().chain([&self.target]);
        all.filter(|target| target.requests() > 0)
    }

    /// Returns its state. `saved` is the number of the table on disk; `is_alone` says that no other process has requests at it.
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
