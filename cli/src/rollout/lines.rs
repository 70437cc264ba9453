//! A rollout as plain lines with the elapsed time, for output that is not a terminal.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_base::output::terminal::plain;
use roadstead_client::proto::console::{ServiceView, TaskView};
use roadstead_client::proto::ecs::Deployment;

use super::progress;
use crate::views;
use crate::views::deployment::verdict;

const QUIET_TIME: Duration = Duration::from_secs(20);

/// Prints each step once.
#[derive(Debug, Default)]
pub(crate) struct Lines {
    verbose: bool,
    /// Nothing is printed before this time, unless a task fails.
    quiet_time: Duration,
    /// Event IDs and lines that are already printed.
    printed: BTreeSet<String>,
    /// The share of new tasks that were healthy at the last report, in quarters.
    healthy_quarters: usize,
    /// The step, weights and verdict, which can return to an earlier value.
    standing: String,
}

impl Lines {
    pub(crate) fn new(verbose: bool) -> Self {
        Self {
            verbose,
            ..Self::default()
        }
    }

    pub(crate) fn brief(self, is_brief: bool) -> Self {
        let quiet_time = if is_brief { QUIET_TIME } else { Duration::ZERO };
        Self { quiet_time, ..self }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.printed.is_empty()
    }

    /// Returns the lines that this view adds, oldest first.
    pub(crate) fn after(
        &mut self,
        view: &ServiceView,
        deployment: &str,
        elapsed: Duration,
    ) -> Vec<String> {
        let service = view.service.clone().unwrap_or_default();
        let Some(ours) = progress::find(&service, deployment) else {
            return Vec::new();
        };
        if elapsed < self.quiet_time && views::deployment::newest_failure(ours).is_none() {
            return Vec::new();
        }

        let mut lines = Vec::from_iter(self.printed.is_empty().then(|| {
            format!(
                "deploying {} to {} ({})",
                progress::short(ours.task_definition.as_deref()),
                service.service_name(),
                tasks(ours.desired_count().max(0).unsigned_abs() as usize, "")
            )
        }));
        lines.extend(self.health(view, ours));
        lines.extend(progress::waits_for_health(ours, view));
        let is_old = |task: &&TaskView| task.deployment() != deployment;
        let mut old = view.tasks.iter().filter(is_old);
        if ours.rollout_state() != "FAILED" && old.any(|task| task.desired_status() == "STOPPED") {
            lines.push("draining and stopping the old tasks".to_owned());
        }
        lines.extend(
            views::deployment::newest_failure(ours)
                .map(|failure| progress::told(failure, &service)),
        );
        lines.retain(|line| self.printed.insert(line.clone()));

        for event in progress::events_since(&service, deployment).rev() {
            let Some(line) = progress::event_line(event, self.verbose) else {
                continue;
            };
            let key = if self.verbose { event.id() } else { &line };
            if self.printed.insert(key.to_owned()) {
                lines.push(line);
            }
        }
        let standing = standing(view, deployment);
        if !standing.is_empty() && standing != self.standing {
            lines.push(standing.clone());
            self.standing = standing;
        }
        lines
            .iter()
            .map(|line| timed(elapsed, &plain(line)))
            .collect()
    }

    /// Reports the first healthy task and then each further quarter, so that a large service needs no more lines than a small one.
    fn health(&mut self, view: &ServiceView, ours: &Deployment) -> Option<String> {
        let is_healthy = |task: &&TaskView| {
            let healthy = task.healthy.unwrap_or(task.target_health() == "healthy");
            healthy && task.deployment == ours.id && task.desired_status() == "RUNNING"
        };
        let healthy = view.tasks.iter().filter(is_healthy).count();
        let desired = usize::try_from(ours.desired_count()).ok()?;
        let quarters = (4 * healthy).checked_div(desired)?.max(healthy.min(1));
        (quarters > self.healthy_quarters).then(|| {
            self.healthy_quarters = quarters;
            format!("{healthy} of {} healthy", tasks(desired, "new "))
        })
    }
}

fn tasks(count: usize, adjective: &str) -> String {
    format!(
        "{count} {adjective}task{}",
        if count == 1 { "" } else { "s" }
    )
}

/// Returns a line that begins with the elapsed time.
pub(crate) fn timed(elapsed: Duration, text: &str) -> String {
    format!("{:>7.1}s  {text}", elapsed.as_secs_f64())
}

fn standing(view: &ServiceView, deployment: &str) -> String {
    let standing = progress::standing(view, deployment).into_iter();
    let mut parts = Vec::from_iter(standing.map(|(label, text)| format!("{label} {text}")));
    // Without steps, the result shows the verdict.
    let comparison = progress::comparison(view, deployment).filter(|_| !parts.is_empty());
    parts.extend(comparison.map(|comparison| format!("verdict: {}", verdict(comparison))));
    parts.join("; ")
}
