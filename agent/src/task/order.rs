//! The start order of a task's containers. They stop in reverse order.

use std::time::{Duration, Instant};

use super::{Now, Phase, Task};
use crate::task::health;

/// The state that a dependency must reach before its dependent container starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Condition {
    Start,
    Complete,
    Success,
    Healthy,
}

impl Condition {
    fn parse(text: &str) -> Self {
        match text {
            "COMPLETE" => Self::Complete,
            "SUCCESS" => Self::Success,
            "HEALTHY" => Self::Healthy,
            _ => Self::Start,
        }
    }
}

/// Whether a container may start.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Readiness {
    Ready,
    Waiting,
    /// A dependency's condition can no longer be met.
    Never(String),
}

impl Task {
    /// Returns the next container to start. Containers launch one at a time, in definition order, once their dependency
    /// conditions are met.
    #[must_use]
    pub(crate) fn next_to_start(&self) -> Option<usize> {
        let launching = |container: &super::Container| container.phase == Phase::Launching;
        if self.containers.iter().any(launching) {
            return None;
        }
        let ready = |container: &usize| {
            self.containers[*container].phase == Phase::Pending
                && self.readiness(*container) == Readiness::Ready
        };
        (0..self.containers.len()).find(ready)
    }

    /// Returns a pending container whose dependency conditions can no longer be met, and the reason.
    pub(super) fn unsatisfiable_dependency(&self) -> Option<(usize, String)> {
        let pending = |container: &usize| self.containers[*container].phase == Phase::Pending;
        let mut pending = (0..self.containers.len()).filter(pending);
        pending.find_map(|container| match self.readiness(container) {
            Readiness::Never(reason) => Some((container, reason)),
            Readiness::Ready | Readiness::Waiting => None,
        })
    }

    /// Returns whether a container still has a dependent, which must stop first.
    #[must_use]
    pub(crate) fn is_needed(&self, container: usize) -> bool {
        let others = self.containers.iter().enumerate();
        let mut others = others.filter(|(_, other)| other.phase < Phase::Stopped);
        others.any(|(other, _)| self.dependencies(other).any(|(on, _)| on == container))
    }

    /// Returns a container's `startTimeout` deadline, or `None` if no dependent is waiting for a condition beyond
    /// `START`.
    #[must_use]
    pub(crate) fn start_timeout(&self, container: usize, now: Now) -> Option<Instant> {
        let timeout = self.containers[container].definition.start_timeout?;
        let timeout = Duration::from_secs(timeout.try_into().ok()?);
        if self.containers[container].phase != Phase::Running || !self.is_awaited(container) {
            return None;
        }
        let age = now.since(self.containers[container].started_at);
        Some(now.monotonic + timeout.saturating_sub(age))
    }

    /// Fails the pending containers that timed out waiting for `awaited`.
    pub(crate) fn give_up(&mut self, awaited: usize, now: Now) {
        let name = self.containers[awaited].name().to_owned();
        let timeout = self.containers[awaited].definition.start_timeout;
        let seconds = timeout.unwrap_or(0);
        for container in 0..self.containers.len() {
            if self.containers[container].phase == Phase::Pending && self.awaits(container, awaited)
            {
                let reason = format!(
                    "TaskDependencyError: container {name} did not come far enough within its startTimeout of {seconds} s"
                );
                self.fail(container, reason);
            }
        }
        self.settle(now);
    }

    fn is_awaited(&self, container: usize) -> bool {
        let others = self.containers.iter().enumerate();
        let mut pending = others.filter(|(_, other)| other.phase == Phase::Pending);
        pending.any(|(other, _)| self.awaits(other, container))
    }

    fn awaits(&self, container: usize, on: usize) -> bool {
        let mut dependencies = self.dependencies(container);
        dependencies.any(|(other, condition)| {
            other == on && condition != Condition::Start && !self.is_met(other, condition)
        })
    }

    fn readiness(&self, container: usize) -> Readiness {
        let mut waiting = false;
        for (on, condition) in self.dependencies(container) {
            let other = &self.containers[on];
            let name = other.name();
            let ended = other.phase >= Phase::Stopped;
            match condition {
                Condition::Success if ended && other.exit_code != Some(0) => {
                    let how = match other.exit_code {
                        Some(code) => format!("exited with code {code}"),
                        None => "did not run".to_owned(),
                    };
                    return Readiness::Never(format!(
                        "TaskDependencyError: container {name} must succeed first, and {how}"
                    ));
                }
                Condition::Healthy if ended => {
                    return Readiness::Never(format!(
                        "TaskDependencyError: container {name} must be healthy first, and stopped"
                    ));
                }
                Condition::Start
                | Condition::Complete
                | Condition::Success
                | Condition::Healthy => {}
            }
            waiting |= !self.is_met(on, condition);
        }
        if waiting {
            Readiness::Waiting
        } else {
            Readiness::Ready
        }
    }

    fn is_met(&self, on: usize, condition: Condition) -> bool {
        let other = &self.containers[on];
        let ended = other.phase >= Phase::Stopped;
        match condition {
            Condition::Start => other.phase >= Phase::Running,
            Condition::Complete => ended,
            Condition::Success => ended && other.exit_code == Some(0),
            Condition::Healthy => {
                let health = other.health.as_ref();
                let healthy = health.is_some_and(|health| health.status == health::Status::Healthy);
                other.phase == Phase::Running && healthy
            }
        }
    }

    /// Returns a container's dependencies and the condition that each must meet.
    fn dependencies(&self, container: usize) -> impl Iterator<Item = (usize, Condition)> {
        let definition = &self.containers[container].definition;
        let conditions = definition.depends_on.iter().map(|dependency| {
            let condition = dependency.condition.as_deref().unwrap_or_default();
            (
                dependency.container_name.as_deref(),
                Condition::parse(condition),
            )
        });
        let volumes = definition.volumes_from.iter();
        let volumes = volumes.map(|source| (source.source_container.as_deref(), Condition::Start));
        let links = definition.links.iter();
        let links = links.map(|link| (link.split(':').next(), Condition::Start));
        let all = conditions.chain(volumes).chain(links);
        all.filter_map(|(name, condition)| {
            let name = name?;
            let mut containers = self.containers.iter();
            Some((
                containers.position(|container| container.name() == name)?,
                condition,
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::Exit;
    use crate::task::fixture::{desired, now};
    use crate::task::{Attachment, Image};
    use roadstead_client::proto::ecs::{ContainerDependency, HealthCheck};

    fn image() -> Image {
        Image {
            digest: "sha256:1".into(),
            pull_error: None,
            health_check: None,
            stop_signal: 15,
            volumes: Vec::new(),
        }
    }

    /// `app` depends on `first`, which is defined after it.
    fn task(condition: &str) -> Task {
        let mut desired = desired("a1", &["app", "first"]);
        desired.containers[0].depends_on = vec![ContainerDependency {
            container_name: Some("first".into()),
            condition: Some(condition.into()),
        }];
        desired.containers[1].essential = Some(false);
        desired.containers[1].start_timeout = Some(30);
        desired.containers[1].health_check = Some(HealthCheck {
            command: vec!["CMD".into(), "true".into()],
            ..HealthCheck::default()
        });
        let mut task = Task::admit(&desired, now()).unwrap();
        task.pulled(vec![Ok(image()), Ok(image())], now());
        task
    }

    fn launch(task: &mut Task, container: usize) {
        assert_eq!(task.next_to_start(), Some(container));
        task.launch_begins(container, Attachment::default());
        assert_eq!(task.next_to_start(), None);
        task.launched(container, now());
    }

    fn exit(task: &mut Task, container: usize, code: i32) {
        let exit = Exit::Code {
            code,
            out_of_memory: None,
        };
        task.exited(container, exit, now());
    }

    #[test]
    fn a_container_starts_when_those_that_it_depends_on_have_come_far_enough() {
        for condition in ["COMPLETE", "SUCCESS"] {
            let mut task = task(condition);
            launch(&mut task, 1);
            assert_eq!(task.next_to_start(), None, "{condition}");
            exit(&mut task, 1, 0);
            launch(&mut task, 0);
            assert!(!task.is_ending());
        }
        let mut task = task("START");
        launch(&mut task, 1);
        launch(&mut task, 0);
    }

    #[test]
    fn health_is_waited_for() {
        let mut task = task("HEALTHY");
        launch(&mut task, 1);
        assert_eq!(task.next_to_start(), None);
        task.probed(1, &health::ProbeResult::Passed, now());
        launch(&mut task, 0);
    }

    #[test]
    fn a_task_stops_when_a_dependency_can_no_longer_be_met() {
        let mut task = task("SUCCESS");
        launch(&mut task, 1);
        exit(&mut task, 1, 3);
        let cause = task.cause.clone().unwrap();
        assert_eq!(
            cause.reason,
            "TaskDependencyError: container first must succeed first, and exited with code 3"
        );
        assert!(task.has_stopped());
    }

    #[test]
    fn waiting_has_an_end() {
        let mut task = task("COMPLETE");
        assert_eq!(task.start_timeout(1, now()), None);
        launch(&mut task, 1);
        let later = Now {
            wall: now().wall + 10_000,
            ..now()
        };
        let due = task.start_timeout(1, later).unwrap();
        assert_eq!(due - later.monotonic, Duration::from_secs(20));
        task.give_up(1, now());
        assert!(task.cause.unwrap().reason.contains("startTimeout of 30 s"));
    }

    #[test]
    fn the_start_timeout_ends_when_the_dependency_is_met() {
        let mut task = task("HEALTHY");
        launch(&mut task, 1);
        assert!(task.start_timeout(1, now()).is_some());
        task.probed(1, &health::ProbeResult::Passed, now());
        assert_eq!(task.start_timeout(1, now()), None);
    }

    #[test]
    fn dependencies_stop_last() {
        let mut task = task("START");
        launch(&mut task, 1);
        assert!(!task.is_needed(0) && task.is_needed(1));
        launch(&mut task, 0);
        exit(&mut task, 0, 0);
        assert!(!task.is_needed(1));
    }
}
