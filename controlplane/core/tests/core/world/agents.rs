//! Simulated agent and load balancer reports.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::id::TaskId;
use roadstead_core::resources::Protocol;
use roadstead_core::state::task::{
    Container, DesiredStatus, HealthStatus, LastStatus, PortBinding, StopCode, TargetHealth, Task,
    TaskStateChange, TaskTimes,
};
use roadstead_core::{Command, Rejection, Timestamp, targets};

use super::{SERVICES, Step, World, group, revision, service_id};

impl World {
    /// Advances a task to RUNNING, or to STOPPED if it was told to stop or its revision is broken.
    pub(super) fn progress(&mut self, index: usize) {
        let waits = |task: &Task| {
            task.last_status == LastStatus::Pending || task.instruction() == DesiredStatus::Stopped
        };
        let Some(task) = self.pick(index, waits) else {
            return;
        };
        let broken = self.broken.contains(&task.task_definition.revision.get());
        let stops = broken || task.instruction() == DesiredStatus::Stopped;
        self.report(
            &task,
            if stops {
                LastStatus::Stopped
            } else {
                LastStatus::Running
            },
        );
    }

    pub(super) fn die(&mut self, index: usize) {
        if let Some(task) = self.pick(index, |_| true) {
            self.report(&task, LastStatus::Stopped);
        }
    }

    pub(super) fn end(&mut self, task: &Task) {
        self.report(task, LastStatus::Stopped);
    }

    pub(crate) fn end_task(&mut self, task: &TaskId) {
        let task = self.state.tasks[task].clone();
        self.report(&task, LastStatus::Stopped);
    }

    /// A task of `web` ends before it was RUNNING, or soon after.
    pub(crate) fn fail_a_task_of_web(&mut self) {
        let of_web = |task: &Task| task.service_id() == Some(service_id(0));
        let task = self.pick(0, of_web).expect("web has a task");
        self.report(&task, LastStatus::Stopped);
    }

    /// Fails a task of a service's second revision, preferring one that is still PENDING.
    pub(crate) fn fail_a_new_task_of(&mut self, service: usize) {
        let new = |task: &Task| task.task_definition == revision(SERVICES[service], 2);
        let waits = |task: &Task| new(task) && task.last_status == LastStatus::Pending;
        let task = self.pick(0, waits).or_else(|| self.pick(0, new));
        let task = task.expect("the rollout has begun");
        self.report(&task, LastStatus::Stopped);
    }

    /// Stops a second-revision task of `web` in two reports, as if its containers exited at different times.
    pub(crate) fn end_a_new_task_of_web_slowly(&mut self) {
        let new = |task: &Task| task.task_definition == revision("web", 2);
        for status in [LastStatus::Stopping, LastStatus::Stopped] {
            let task = self.pick(0, new).expect("the rollout has begun");
            self.report(&task, status);
        }
    }

    /// Pushes a new image under the tag that all definitions use.
    pub(crate) fn push_an_image(&mut self) {
        self.pushed += 1;
    }

    /// Moves tasks to their desired status.
    pub(crate) fn start_tasks(&mut self) {
        for index in 0..24 {
            self.progress(index);
        }
    }

    /// Finishes draining the tasks that are stopping.
    pub(crate) fn end_drains(&mut self) {
        for index in 0..24 {
            self.take(&Step::DrainEnds(index));
        }
    }

    pub(crate) fn answer_targets(&mut self) {
        for index in 0..24 {
            self.target(index, TargetHealth::Healthy);
        }
    }

    /// Fails the load balancer health check of every running task of this revision of `web`.
    pub(crate) fn fail_targets_of(&mut self, number: u32) {
        let web = service_id(0);
        let tasks = self.state.live_tasks_of(&web);
        let fails = |task: &&Arc<Task>| {
            task.task_definition == revision("web", number)
                && task.last_status == LastStatus::Running
        };
        let failing: Vec<_> = tasks.filter(fails).map(|task| task.id.clone()).collect();
        for task in failing {
            self.must(&Command::SetTargetHealth {
                task,
                target_group: group(),
                health: unhealthy(),
                at: self.now,
            });
        }
    }

    /// Returns the tasks whose desired status is RUNNING.
    pub(crate) fn wanted(&self) -> BTreeSet<TaskId> {
        let tasks = self.state.tasks.values();
        let wanted = tasks.filter(|task| task.desired_status == DesiredStatus::Running);
        wanted.map(|task| task.id.clone()).collect()
    }

    /// Returns the index of an instance that runs a task of `api`.
    pub(crate) fn instance_of_a_task_of_api(&self) -> usize {
        let of_api = |task: &Task| task.service_id() == Some(service_id(1));
        let task = self.pick(0, of_api).expect("api has a task");
        let mut instances = self.instances.iter();
        instances
            .position(|id| *id == task.container_instance)
            .expect("the instance is there")
    }

    /// Pauses a service, or resumes it if `pause` is `None`. Returns when the pause ends.
    pub(crate) fn pause(
        &mut self,
        service: usize,
        pause: Option<Duration>,
    ) -> Result<Option<Timestamp>, Rejection> {
        let until = pause.map(|pause| self.now.after(pause));
        let (id, at) = (service_id(service), self.now);
        self.apply(&Command::PauseService { id, until, at })?;
        Ok(until)
    }

    /// Returns until when load balancers are told to hold requests.
    pub(crate) fn paused_until(&self) -> Option<Timestamp> {
        let groups = self.state.target_groups.values();
        let groups = groups.map(|group| targets::of_group(&self.state, group));
        groups.filter_map(|group| group.paused_until).max()
    }

    /// Returns the remaining start backoff of `web`.
    pub(crate) fn pause_of_web(&self) -> Duration {
        let retry_at = self.state.services[&service_id(0)].retry_at;
        retry_at.map_or(Duration::ZERO, |retry_at| retry_at.since(self.now))
    }

    fn report(&mut self, task: &Task, status: LastStatus) {
        let started = task
            .times
            .started
            .or((status == LastStatus::Running).then_some(self.now));
        let port = u16::try_from(self.log.len() % 20_000).expect("below 20,000") + 20_000;
        let container = Container {
            name: "app".into(),
            last_status: status,
            exit_code: (status == LastStatus::Stopped).then_some(1),
            reason: None,
            runtime_id: None,
            image_digest: Some(digest(self.pushed)),
            health: HealthStatus::Unknown,
            primary_since: None,
            port_bindings: vec![PortBinding {
                container_port: 80,
                host_port: port,
                protocol: Protocol::Tcp,
            }],
        };
        let change = TaskStateChange {
            task: task.id.clone(),
            container_instance: task.container_instance.clone(),
            last_status: status,
            containers: vec![container],
            health: HealthStatus::Unknown,
            times: TaskTimes {
                started,
                ..TaskTimes::default()
            },
            stop_code: (status == LastStatus::Stopped)
                .then_some(StopCode::EssentialContainerExited),
            stopped_reason: (status == LastStatus::Stopped)
                .then(|| "Essential container in task exited".into()),
            address: None,
            ports: None,
            unclean_stop: None,
        };
        self.must(&Command::SubmitTaskStateChanges {
            changes: vec![change],
            at: self.now,
        });
    }

    pub(super) fn target(&mut self, index: usize, health: TargetHealth) {
        let serves = |task: &Task| {
            task.service_id() == Some(service_id(0))
                && task.desired_status == DesiredStatus::Running
                && task.last_status == LastStatus::Running
        };
        if let Some(task) = self.pick(index, serves) {
            let own = self.state.target_groups_of(&task).next().cloned();
            self.must(&Command::SetTargetHealth {
                task: task.id,
                target_group: own.expect("web has a target group"),
                health,
                at: self.now,
            });
        }
    }
}

/// Returns the image digest after `pushed` pushes.
pub(crate) fn digest(pushed: u32) -> String {
    format!("sha256:{pushed:064x}")
}

pub(super) fn unhealthy() -> TargetHealth {
    TargetHealth::Unhealthy {
        reason: "Target.Timeout".into(),
        description: "Request timed out".into(),
    }
}
