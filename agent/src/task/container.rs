//! The identity of a container, and the states in which a runtime can find it.

use std::fmt;

use crate::task::TaskId;

/// Identifies a container by its task ID and its index in the task definition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ContainerId {
    task: TaskId,
    index: usize,
}

impl ContainerId {
    #[must_use]
    pub fn new(task: &TaskId, index: usize) -> Self {
        let task = task.clone();
        Self { task, index }
    }

    /// Parses the `Display` form, `TASK-INDEX`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (task, index) = text.split_once('-')?;
        let task = TaskId::parse(task)?;
        let index = index.parse().ok()?;
        Some(Self { task, index })
    }

    #[must_use]
    pub fn task(&self) -> &TaskId {
        &self.task
    }

    /// Returns the container's index in the task's definition.
    #[must_use]
    pub fn index(&self) -> usize {
        self.index
    }
}

impl fmt::Display for ContainerId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.task, self.index)
    }
}

/// A container's runtime state after an agent restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContainerProgress {
    /// Created, but never started.
    Prepared,
    /// Running, or exited with a status that has not been collected.
    Begun,
}

/// How a container's process ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    Code {
        code: i32,
        out_of_memory: Option<OutOfMemory>,
    },
    /// The exit status is no longer available.
    Vanished,
}

/// The reason for a kill by the kernel's OOM killer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutOfMemory {
    OwnLimit,
    Host,
}

impl OutOfMemory {
    /// Every task's OOM score is centred on this value, above that of the host's own processes.
    pub(crate) const BASE_SCORE: i32 = 500;

    /// Both begin with ECS's text, which tools match on.
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Self::OwnLimit => "OutOfMemoryError: Container killed due to memory usage",
            Self::Host => {
                "OutOfMemoryError: Container killed due to memory usage, because the host ran out of memory"
            }
        }
    }
}
