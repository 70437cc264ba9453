//! The next step of each kind of problem, for notifications, `ctl status` and `ctl doctor`.

use super::{Health, Kind, Row, Topic};
use crate::advice::{Step, VolumeStep};
use crate::id::{ClusterName, VolumeId};

impl Row {
    /// Returns `None` if the reason has all that is known.
    #[must_use]
    pub fn next_step(&self) -> Option<String> {
        let cluster = || {
            self.cluster
                .clone()
                .unwrap_or_else(|| ClusterName::new("default"))
        };
        let name = || self.name.clone();
        let why = Step::Why(cluster(), self.id.clone());

        Some(match (self.kind, &self.remedy) {
            (Kind::Instance, Some(remedy)) => {
                format!("Check its power, network and agent. If it is lost, run {remedy}.")
            }
            (Kind::Instance, None) if self.health == Health::Down => {
                "Check its power, network and agent. If it is lost, first fail over its volumes.".to_owned()
            }
            (Kind::Server, Some(remedy)) => format!(
                "Check its power, network and journal. If it is lost, run {remedy}, and add another server."
            ),
            (Kind::Server, None) if self.health == Health::Down => {
                "Start it. If most servers are lost, run `ctl server recover` on a remaining one.".to_owned()
            }
            (Kind::Server, None) => "Free some space on its disk.".to_owned(),
            (Kind::Volume, _) => self.next_step_of_volume(&VolumeId::new(&cluster(), name())),
            (Kind::Service, _) => format!("Run {why} and {}.", Step::Logs(cluster(), name())),
            (Kind::Instance | Kind::Task, None) => format!("Run {why}."),
            (Kind::Schedule, None) => format!(
                "Fix the cause, then repeat the job with {}.",
                Step::RunSchedule(cluster(), name())
            ),
            (Kind::Backup, _) => "Fix the cause, or change the destination with `ctl backup schedule`. The backup is retried within 5 minutes.".to_owned(),
            (Kind::Stack, _) => format!(
                "Run `aws cloudformation describe-stack-events --stack-name {}`.",
                self.id
            ),
            (Kind::Alarm, _) => format!("Run {}.", Step::DescribeAlarm(name())),
            (Kind::Certificate, _) => "Run `ctl certificate list`.".to_owned(),
            (_, Some(remedy @ Step::StopTask(..))) => format!("When you know that the task does not run, run {remedy}."),
            (_, Some(remedy)) => format!("If the cause remains, run {remedy}."),
            (Kind::LoadBalancer | Kind::ControlPlane, None) => return None,
        })
    }

    fn next_step_of_volume(&self, id: &VolumeId) -> String {
        let snapshots = id.step(VolumeStep::ListSnapshots);
        match self.topic {
            Some(Topic::Loss(_)) => format!(
                "Recover what you need from the kept copy, then run {}.",
                id.step(VolumeStep::AcknowledgeLoss)
            ),
            Some(Topic::FailedFailover) => {
                format!("Choose a snapshot with {snapshots}, and pass it to `ctl volume failover`.")
            }
            Some(Topic::Dispute) => format!(
                "Run {}, and choose a copy with `ctl volume use`.",
                Step::ListCopies(id.cluster.clone())
            ),
            None => format!("Run {snapshots}."),
        }
    }
}
