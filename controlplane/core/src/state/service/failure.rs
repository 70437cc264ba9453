//! Deployment failure and rollback.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{
    Attempts, Connectivity, Deployment, ResolvedImage, RolloutState, Routing, Service, Stage,
    Terms, Withheld,
};
use crate::Timestamp;
use crate::id::{DeploymentId, TaskDefinitionId};
use crate::state::service::comparison::{Comparison, Verdict};
use crate::state::task::Task;

const OVERRULE: &str = "; --ignore-errors deploys it anyway";

/// Why a deployment failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Failure {
    CircuitBreaker,
    Alarm(String),
    Worse(Comparison),
    HookFailed(Stage),
    HookTimedOut(Stage),
    /// By a user.
    Stopped,
    /// A task has crashed after it was ready, and so has its replacement.
    Crashes,
    /// A pull has failed with this error, and the host has started the image of the old tasks.
    OldImage(String),
    /// It has made no progress. The text has the timeout and the obstacle, which a rollback would remove.
    Timeout(String),
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CircuitBreaker => formatter.write_str("tasks failed to start"),
            Self::Alarm(name) => write!(formatter, "alarm {name} went off"),
            Self::Worse(Comparison {
                verdict: Verdict::TooFewRequests,
                ..
            }) => write!(
                formatter,
                "the same version has failed with errors before, and too few requests show that it works now{OVERRULE}"
            ),
            Self::Worse(comparison) => write!(formatter, "the new revision {comparison}{OVERRULE}"),
            Self::Crashes => formatter.write_str("its tasks keep crashing"),
            Self::OldImage(error) => write!(
                formatter,
                "its tasks run the old image from the cache: {error}{OVERRULE}"
            ),
            Self::Timeout(text) => formatter.write_str(text),
            Self::HookFailed(stage) => write!(formatter, "the hook at {} failed", stage.name()),
            Self::HookTimedOut(stage) => {
                write!(formatter, "the hook at {} timed out", stage.name())
            }
            Self::Stopped => formatter.write_str("a user stopped it"),
        }
    }
}

/// The target of a rollback.
pub(crate) struct RollbackTarget {
    pub(crate) task_definition: TaskDefinitionId,
    /// The digests that its tags resolved to. The tags may now point to the failing image.
    pub(crate) images: Vec<ResolvedImage>,
    /// The deployment whose tasks may still run.
    pub(crate) deployment: Option<DeploymentId>,
    pub(crate) connectivity: Option<Arc<Connectivity>>,
    pub(crate) routing: Option<Arc<Routing>>,
}

impl Service {
    /// Returns whether its last reported problem is that a task fits on no host.
    #[must_use]
    pub fn lacks_room(&self) -> bool {
        self.problem
            .as_ref()
            .is_some_and(|problem| problem.starts_with(crate::wording::UNABLE_TO_PLACE))
    }

    /// Records why a task stopped unexpectedly. Increments the failure count if `counts` is set, unless a dependency may be the cause.
    pub(crate) fn note_failure(
        &mut self,
        task: &Task,
        counts: bool,
        reason: String,
        at: Timestamp,
    ) {
        let of = task.deployment();
        let mut deployments = self.deployments.iter_mut();
        if let Some(deployment) = deployments.find(|deployment| Some(deployment.id) == of) {
            let more = u32::from(counts && deployment.withheld != Some(Withheld::Dependencies));
            deployment.failed_tasks = deployment.failed_tasks.saturating_add(more);
            deployment.newest_failure = Some(reason);
            deployment.failed_at = Some(at);
        }
    }

    /// Handles a healthy primary task. Resets the backoff and, unless `reset_on_healthy_task` is false, the failure
    /// count.
    pub(crate) fn note_healthy(&mut self) {
        self.forgive();
        let breaker = self.spec.deployment_configuration.circuit_breaker;
        let resets = breaker.and_then(|breaker| breaker.reset_on_healthy_task) != Some(false);
        let primary = &mut self.deployments[0];
        if resets && primary.rollout_state == RolloutState::InProgress {
            primary.failed_tasks = 0;
        }
    }

    /// A rollback has no steps: it waits for no hook and no bake time.
    pub(crate) fn begin_rollback(
        &mut self,
        id: DeploymentId,
        way_back: RollbackTarget,
        at: Timestamp,
    ) {
        self.spec.task_definition = way_back.task_definition;
        if let Some(connectivity) = way_back.connectivity {
            self.spec.settings = connectivity.within(&self.spec.settings);
        }
        if let Some(routing) = way_back.routing {
            self.spec.load_balancers.clone_from(&routing.load_balancers);
        }
        self.problem = None;
        self.forgive();
        self.older_starts = Attempts::default();
        self.deployments.push_front(Deployment {
            rolls_back: true,
            images: way_back.images,
            request_id: self.primary().request_id.clone(),
            // A short timeout of the failed deployment must not fail its rollback.
            terms: Terms {
                progress_timeout: None,
                ..self.primary().terms.clone()
            },
            ..self.next_deployment(id, self.spec.desired_count, at)
        });
    }
}
