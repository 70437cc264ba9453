//! What went wrong when a task was asked to stop, and how its owner can avoid it.

use serde::{Deserialize, Serialize};

use crate::state::task_definition::NewTaskDefinition;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UncleanStop {
    /// A container outlasted its stop timeout.
    pub killed: bool,
    /// Connections that were in use when the task was killed, or exited without closing them gracefully.
    pub busy_connections: u32,
    pub pre_stop_failure: Option<String>,
}

impl UncleanStop {
    /// Describes the stops of a service's tasks, with one line for each kind of problem.
    #[must_use]
    pub fn describe(stops: &[&Self], definition: &NewTaskDefinition) -> Vec<String> {
        let (timeout, init) = match definition.compose_project() {
            Some(_) => ("stop_grace_period", "init: true"),
            None => ("stopTimeout", "initProcessEnabled"),
        };
        let mut lines = Vec::new();

        let killed = stops.iter().filter(|stop| stop.killed).count();
        if killed > 0 {
            let tasks = if killed == 1 {
                "1 task was".to_owned()
            } else {
                format!("{killed} tasks were")
            };
            lines.push(format!("{tasks} killed at the stop timeout; raise `{timeout}` if the work needs longer, or else handle SIGTERM or set `{init}`"));
        }

        let busy: u64 = stops
            .iter()
            .map(|stop| u64::from(stop.busy_connections))
            .sum();
        if busy > 0 {
            let connections = if busy == 1 {
                "1 busy connection was".to_owned()
            } else {
                format!("{busy} busy connections were")
            };
            lines.push(format!("{connections} cut when a task exited, so requests may have failed; on SIGTERM, the server should close each connection after its next response"));
        }

        let failure = stops.iter().find_map(|stop| stop.pre_stop_failure.as_ref());
        lines.extend(failure.map(|failure| format!("a pre-stop command failed: {failure}")));
        lines
    }
}
