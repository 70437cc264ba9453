//! A complete `ctl` command that a problem or an error recommends.
//!
//! A step gets its cluster from its resource's ID, so a message cannot send the reader to a resource of the same name elsewhere.

use std::fmt;

use crate::id::{ClusterName, ContainerInstanceId, ServiceId, TaskId, VolumeId};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    CreateRecoveryKey,
    DeleteServer(i64),
    DeleteUnreadable(String),
    DescribeAlarm(String),
    /// Takes the name of a service, task or host.
    Why(ClusterName, String),
    Logs(ClusterName, String),
    RunSchedule(ClusterName, String),
    RollBackProject(ClusterName, String),
    RollBackService(ServiceId),
    StopTask(ClusterName, TaskId),
    MoveTask(ClusterName, TaskId),
    Deregister(ClusterName, ContainerInstanceId),
    ListCopies(ClusterName),
    Volume(VolumeId, VolumeStep),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VolumeStep {
    Snapshot,
    ScheduleSnapshots,
    ListSnapshots,
    DeleteSnapshot(String),
    Move,
    FailOver,
    FailOverFrom(String),
    AcknowledgeLoss,
    UseCopy(u64),
    DeleteCopy(u64),
    Delete,
}

impl VolumeId {
    #[must_use]
    pub fn step(&self, step: VolumeStep) -> Step {
        Step::Volume(self.clone(), step)
    }
}

impl Step {
    /// Returns the command as a line of shell.
    #[must_use]
    pub fn command(&self) -> String {
        let (verb, cluster, name, flags) = match self {
            Self::CreateRecoveryKey => return "ctl backup key".to_owned(),
            Self::DeleteServer(id) => return format!("ctl server delete {id}"),
            Self::DeleteUnreadable(label) => {
                return format!("ctl doctor --delete-unreadable {}", quoted(label));
            }
            Self::DescribeAlarm(name) => return line("alarm describe", name, ""),
            Self::ListCopies(cluster) => return format!("ctl volume copies{}", self.flag(cluster)),
            Self::RollBackProject(cluster, name) => {
                return format!("ctl rollback --project {name}{}", self.flag(cluster));
            }
            Self::Volume(id, step) => {
                let (verb, flags) = step.words();
                return line(
                    &format!("volume {verb}"),
                    &id.name,
                    &(flags + &self.flag(&id.cluster)),
                );
            }
            Self::RollBackService(id) => ("service rollback", &id.cluster, id.service.as_str(), ""),
            Self::Why(cluster, name) => ("why", cluster, name.as_str(), ""),
            Self::Logs(cluster, name) => ("logs", cluster, name.as_str(), " --since 15m"),
            Self::RunSchedule(cluster, name) => ("schedule run", cluster, name.as_str(), ""),
            Self::StopTask(cluster, id) => ("task stop", cluster, id.as_str(), ""),
            Self::MoveTask(cluster, id) => ("task move", cluster, id.as_str(), ""),
            Self::Deregister(cluster, id) => {
                ("instance deregister", cluster, id.as_str(), " --force")
            }
        };
        line(verb, name, &format!("{flags}{}", self.flag(cluster)))
    }

    /// The reader's current cluster may be another one, so a command that changes something names even the default cluster.
    fn flag(&self, cluster: &ClusterName) -> String {
        let only_reads = matches!(
            self,
            Self::Why(..)
                | Self::Logs(..)
                | Self::ListCopies(_)
                | Self::Volume(_, VolumeStep::ListSnapshots)
        );
        if only_reads && cluster.as_str() == "default" {
            return String::new();
        }
        format!(" --cluster {cluster}")
    }
}

impl VolumeStep {
    /// Returns the subcommand of `ctl volume`, and the words that follow the volume's name.
    fn words(&self) -> (&'static str, String) {
        match self {
            Self::Snapshot => ("snapshot", String::new()),
            Self::ScheduleSnapshots => ("configure", " --snapshot-every 1h".to_owned()),
            Self::ListSnapshots => ("snapshots", String::new()),
            Self::DeleteSnapshot(id) => ("delete", format!(" --snapshot {id:.8}")),
            Self::Move => ("move", String::new()),
            Self::FailOver => ("failover", String::new()),
            Self::FailOverFrom(id) => ("failover", format!(" --snapshot {id:.8}")),
            Self::AcknowledgeLoss => ("failover", " --acknowledge".to_owned()),
            Self::UseCopy(copy) => ("use", format!(" {copy}")),
            Self::DeleteCopy(copy) => ("delete", format!(" --copy {copy}")),
            Self::Delete => ("delete", String::new()),
        }
    }
}

/// Shows the command in backticks, for use in a sentence.
impl fmt::Display for Step {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "`{}`", self.command())
    }
}

/// A name that starts with a hyphen must come last, after `--`. A volume's name never does.
fn line(verb: &str, name: &str, flags: &str) -> String {
    if name.starts_with('-') {
        format!("ctl {verb}{flags} -- {}", quoted(name))
    } else {
        format!("ctl {verb} {}{flags}", quoted(name))
    }
}

/// Only a name with a NUL byte cannot be quoted, and no command line can carry that.
fn quoted(name: &str) -> String {
    shlex::try_quote(name).unwrap_or_default().into_owned()
}
