//! Changes to an in-progress deployment: steps, hooks, pauses and load balancer reports.

use serde::{Deserialize, Serialize};

use super::{Deployment, Failure, HookStatus, PrefetchChange, Withheld};
use crate::id::DeploymentId;
use crate::state::service::comparison::Comparison;
use crate::{Exception, Rejection, Timestamp};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeploymentChange {
    /// The next step begins.
    FinishStep {
        step: usize,
    },
    /// A step's hook has finished. The next pass acts on the result.
    EndHook {
        step: usize,
        status: HookStatus,
        reason: Option<String>,
    },
    Pause,
    Resume,
    Prefetch(PrefetchChange),
    /// The new revision's responses have regressed compared with the old revision's.
    ReportWorse(Comparison),
    /// Takes the requests away from the new tasks, or gives them back.
    Withhold(Option<Withheld>),
    /// `rollback` is the deployment that brings the old revision back.
    Fail {
        failure: Failure,
        rollback: Option<DeploymentId>,
    },
}

impl Deployment {
    /// Returns the service event message.
    pub(crate) fn begin_next_step(&mut self, routing_version: u64, at: Timestamp) -> String {
        self.progress.step += 1;
        self.progress.since = at;
        self.progress.routing_version = routing_version;
        self.progress.describe()
    }

    /// Returns the service event message.
    pub(crate) fn end_hook(
        &mut self,
        step: usize,
        status: HookStatus,
        reason: Option<String>,
    ) -> Result<String, Rejection> {
        let progress = &mut self.progress;
        if step != progress.step || progress.awaited_hook().is_none() {
            return Err(conflict(format!(
                "Deployment {} does not wait for this hook: it {}.",
                self.id,
                progress.describe()
            )));
        }
        progress.ended_hooks.push((step, status));
        let end = match status {
            HookStatus::Succeeded => "succeeded",
            HookStatus::Failed => "failed",
            HookStatus::TimedOut => "timed out",
        };
        let reason = reason
            .map(|reason| format!(": {reason}"))
            .unwrap_or_default();
        Ok(format!("hook at {} {end}{reason}", progress.stage().name()))
    }
}

pub(crate) fn conflict(message: impl Into<String>) -> Rejection {
    Rejection::new(Exception::ConflictException, message)
}
