//! Decides when a new task's load is that of its work, and no longer that of its start.
//!
//! A runtime such as the JVM uses a whole core while it starts. If a policy counted that, every deployment would scale
//! the service out, and every scale-out would cause the next one.

use std::time::Duration;

use crate::fitness::{Fitness, fitness, passes_checks};
use crate::state::service::scaling::ScalingActivity;
use crate::state::task::{DesiredStatus, Task};
use crate::{ClusterState, Timestamp};

const WARM_UP: Duration = Duration::from_secs(60);
/// Added tasks that never become ready hold back the next scale-out for this long at most.
const MAX_WAIT: Duration = Duration::from_secs(300);

/// Returns whether a task counts towards the CPU metric on which target tracking scales out.
#[must_use]
pub fn is_warm(state: &ClusterState, task: &Task, now: Timestamp) -> bool {
    let is_old_enough = |since| now.distance(since) >= WARM_UP;
    task.running_since.is_some_and(is_old_enough) && !is_starting(state, task, now)
}

/// Returns whether a task has yet to pass its checks, and has not failed them either.
pub(super) fn is_starting(state: &ClusterState, task: &Task, now: Timestamp) -> bool {
    state.service_of(task).is_some_and(|service| {
        task.desired_status == DesiredStatus::Running
            && !passes_checks(state, service, task)
            && fitness(state, service, task, now) == Fitness::Pending
    })
}

/// Returns whether the tasks that a scale-out added may not have taken their share of the load by `time`.
pub(super) fn is_warming_up(scale_out: &ScalingActivity, time: Timestamp) -> bool {
    time.distance(scale_out.change.at) < MAX_WAIT
        && scale_out.end.is_none_or(|(_, at)| time < at.after(WARM_UP))
}
