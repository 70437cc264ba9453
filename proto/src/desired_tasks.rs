//! Restores the task definitions that a server omits because the agent already has them.

use std::collections::HashMap;

use crate::agent::{DesiredTask, DesiredTasks, KnownTasks};

impl KnownTasks {
    pub fn from_tasks(tasks: &[DesiredTask]) -> Self {
        let task_ids = tasks.iter().map(|task| task.task_id.clone()).collect();
        Self { task_ids }
    }
}

impl DesiredTasks {
    /// Moves `running_task_ids` into `tasks`. Returns `None` if the previous set lacks one of them.
    pub fn expand(mut self, previous: &[DesiredTask]) -> Option<Self> {
        let known: HashMap<_, _> = previous.iter().map(|task| (&task.task_id, task)).collect();
        for id in self.running_task_ids.drain(..) {
            self.tasks.push(DesiredTask {
                desired_status: "RUNNING".to_owned(),
                known_status: "RUNNING".to_owned(),
                secrets_error: String::new(),
                ..(*known.get(&id)?).clone()
            });
        }
        Some(self)
    }
}
