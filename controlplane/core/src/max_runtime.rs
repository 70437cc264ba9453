//! Stops tasks that have run longer than their task definition allows.

use crate::state::keys::RevisionKey;
use crate::state::task::{DesiredStatus, StopCode, Task};
use crate::wording::EXCEEDED;
use crate::{ClusterState, Command, Timestamp};

#[must_use]
pub fn stop_overdue(state: &ClusterState, now: Timestamp) -> Vec<Command> {
    if !state.task_definitions.has(RevisionKey::HasMaxRuntime) {
        return Vec::new();
    }

    let stop = |task: &Task| {
        let definition = state.task_definitions.get(&task.task_definition)?;
        let seconds = definition
            .content
            .extensions
            .as_ref()?
            .max_runtime_seconds?;
        let is_overdue = task.desired_status == DesiredStatus::Running
            && now.since(task.running_since?).as_secs() >= seconds.into();
        is_overdue.then(|| Command::StopTasks {
            tasks: vec![task.id.clone()],
            // A service recycles its task. For a standalone task, it is a failure.
            code: if task.service.is_some() {
                StopCode::UserInitiated
            } else {
                StopCode::EssentialContainerExited
            },
            reason: format!("{EXCEEDED} of {seconds} s"),
            at: now,
        })
    };
    state
        .container_instances
        .keys()
        .flat_map(|host| state.live_tasks_on(host))
        .filter_map(|task| stop(task))
        .collect()
}
