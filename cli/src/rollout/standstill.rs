//! Detects stalled rollouts.

use std::time::Duration;

use roadstead_client::proto::console::{ServiceView, TaskView};

use super::progress;

/// Tracks a rollout's best progress so far, and when it last progressed.
#[derive(Debug, Default)]
pub(crate) struct StallDetector {
    /// Peak number of healthy tasks in the deployment.
    healthy: usize,
    /// Lowest number of tasks seen in older deployments.
    older: Option<usize>,
    since: Duration,
    /// Whether the rollout is waiting for a bake time, hook, pause or grace period, which does not count as a stall.
    waits: bool,
}

impl StallDetector {
    pub(crate) fn update(&mut self, view: &ServiceView, deployment: &str, elapsed: Duration) {
        let ours = |task: &&TaskView| task.deployment.as_deref() == Some(deployment);
        let healthy = view.tasks.iter().filter(ours).filter(|task| serves(task));
        let healthy = healthy.count();
        let older = || view.tasks.iter().filter(|task| !ours(task));
        let left = older().count();
        // Draining counts as progress: an old task may use its target group's whole deregistration delay.
        let drains = older().any(|task| task.target_health.as_deref() == Some("draining"));
        if healthy > self.healthy
            || self.older.is_none_or(|older| left < older)
            || drains
            || self.waits
        {
            self.since = elapsed;
        }
        self.healthy = self.healthy.max(healthy);
        self.waits = view.waiting_for.is_some()
            || progress::reported(view, deployment).is_some_and(|(_, report)| report.waits());
        self.older = Some(self.older.map_or(left, |older| older.min(left)));
    }

    /// Returns whether the rollout has been stalled for at least `limit`.
    pub(crate) fn lasts(&self, limit: Duration, elapsed: Duration) -> bool {
        !self.waits && elapsed.saturating_sub(self.since) >= limit
    }
}

fn serves(task: &TaskView) -> bool {
    let wanted = task.desired_status.as_deref() == Some("RUNNING");
    wanted
        && match task.target_health.as_deref() {
            Some(health) => health == "healthy",
            None => task.last_status.as_deref() == Some("RUNNING"),
        }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(60);

    fn view(tasks: &[(&str, &str)]) -> ServiceView {
        let tasks = tasks.iter().map(|&(deployment, health)| TaskView {
            deployment: Some(deployment.into()),
            last_status: Some("RUNNING".into()),
            desired_status: Some("RUNNING".into()),
            target_health: Some(health.into()),
            ..TaskView::default()
        });
        ServiceView {
            tasks: tasks.collect(),
            ..ServiceView::default()
        }
    }

    /// Feeds in the views one minute apart, and returns whether the rollout ends up stalled.
    fn stands_still(views: &[&[(&str, &str)]]) -> bool {
        let mut standstill = StallDetector::default();
        let mut elapsed = Duration::ZERO;
        for tasks in views {
            elapsed += LIMIT;
            standstill.update(&view(tasks), "new", elapsed);
        }
        standstill.lasts(LIMIT, elapsed)
    }

    #[test]
    fn a_task_that_fails_again_and_again_is_no_progress() {
        let (old, waits) = (("old", "healthy"), ("new", "initial"));
        assert!(stands_still(&[
            &[old],
            &[old, waits],
            &[old],
            &[old, waits]
        ]));
        let flaps = ("new", "healthy");
        assert!(stands_still(&[
            &[old],
            &[old, flaps],
            &[old],
            &[old, flaps]
        ]));
    }

    #[test]
    fn each_new_healthy_task_and_each_old_one_that_is_gone_is_progress() {
        let (old, new) = (("old", "healthy"), ("new", "healthy"));
        assert!(!stands_still(&[&[old, old], &[old, old, new]]));
        assert!(!stands_still(&[&[old, old, new], &[old, new]]));
    }

    #[test]
    fn an_old_task_that_finishes_its_requests_is_waited_for() {
        let (drains, new) = (("old", "draining"), ("new", "healthy"));
        assert!(!stands_still(&[&[drains, new], &[drains, new]]));
    }
}
