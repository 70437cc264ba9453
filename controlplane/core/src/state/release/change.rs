//! The commands that change releases.
//!
//! A step's own commands and its [`Progress`] are one atomic write, so a step takes effect once, whichever leader applies it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{
    Declarations, Exemption, Failure, ProjectId, Release, ReleaseId, Removal, Status, Step,
};
use crate::id::{ClusterName, TaskDefinitionId, TaskId};
use crate::{Command, Timestamp};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReleaseChange {
    StartRelease {
        release: Box<Release>,
        /// The version of the project's newest release in the state that the plan was made from.
        after: Option<u32>,
    },
    AdvanceRelease {
        id: ReleaseId,
        version: u32,
        progress: Box<Progress>,
    },
    MarkCrashLoop {
        id: ReleaseId,
        failure: Box<Failure>,
    },
    /// Adds declarations that no step applies, because they already match the cluster.
    Declare {
        project: ProjectId,
        declarations: Declarations,
    },
    ForgetDeclarations(ProjectId),
    /// Is rejected unless the project's removal equals `before`.
    ChangeRemoval {
        project: ProjectId,
        before: Option<Arc<Removal>>,
        after: Option<Arc<Removal>>,
    },
    /// Deletes those of these revisions that are still [due](crate::retirement::Users::is_due).
    RetireRevisions(Vec<TaskDefinitionId>),
    /// Also stops a release that is running.
    DeleteReleases {
        cluster: ClusterName,
        project: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Progress {
    /// This many steps were applied.
    Applied(usize),
    /// This many steps of a rollback were rejected. It continues with the others.
    Skipped(usize, Failure),
    JobStarted(TaskId),
    JobEnded,
    /// The job's step is applied again.
    RetryJob,
    RollBack {
        failure: Failure,
        steps: Vec<Arc<Step>>,
        /// The services that return, including those that are already rolling back by themselves.
        services: BTreeSet<String>,
        exemptions: BTreeMap<String, Exemption>,
    },
    End(Vec<Failure>),
}

impl ReleaseChange {
    #[must_use]
    pub fn at(self, at: Timestamp) -> Command {
        Command::ChangeReleases { change: self, at }
    }
}

impl Release {
    /// Returns a command that is rejected if the release has changed since this snapshot.
    #[must_use]
    pub fn advance(&self, progress: Progress, at: Timestamp) -> Command {
        let change = ReleaseChange::AdvanceRelease {
            id: self.id.clone(),
            version: self.version,
            progress: Box::new(progress),
        };
        Command::ChangeReleases { change, at }
    }

    pub(crate) fn finish(&mut self, status: Status, at: Timestamp) {
        (self.status, self.finished_at, self.job) = (status, Some(at), None);
        for step in &mut self.steps {
            Arc::make_mut(step).action = None;
        }
    }
}
