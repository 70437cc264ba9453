//! A rollout as plain lines with the elapsed time, for output that is not a terminal.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_base::output::terminal::plain;
use roadstead_client::proto::console::{ServiceView, TaskView};
use roadstead_client::proto::ecs::{Deployment, Service, ServiceEvent};

use super::progress;
use crate::views;
use crate::views::deployment::verdict;

const QUIET_TIME: Duration = Duration::from_secs(20);
/// A deployment that is older than this at the first view was started by an earlier command.
const MAX_NEW_DEPLOYMENT_MS: i64 = 5_000;

/// The service at the start of a watch that joins a deployment late. Its failures and events are labelled, because their causes may be gone.
#[derive(Debug, Default)]
pub(crate) struct Earlier(Service);

impl Earlier {
    pub(crate) fn from_first_view(view: &ServiceView, deployment: &str) -> Self {
        // The server measures this duration, so the client's clock does not matter.
        let is_late = view.receipts.iter().any(|receipt| {
            receipt.deployment() == deployment && receipt.duration_ms() > MAX_NEW_DEPLOYMENT_MS
        });
        Self(view.service.clone().filter(|_| is_late).unwrap_or_default())
    }

    pub(crate) fn failure_line(&self, ours: &Deployment, service: &Service) -> Option<String> {
        let failure = views::deployment::newest_failure(ours)?;
        let is_earlier = progress::find(&self.0, ours.id()).is_some_and(|first| {
            first.failed_tasks >= ours.failed_tasks
                && views::deployment::newest_failure(first) == Some(failure)
        });
        Some(labelled(
            is_earlier,
            &progress::failure_message(failure, service),
        ))
    }

    pub(crate) fn event_line(&self, event: &ServiceEvent, verbose: bool) -> Option<String> {
        let line = progress::event_line(event, verbose)?;
        Some(labelled(self.0.events.contains(event), &line))
    }
}

fn labelled(is_earlier: bool, line: &str) -> String {
    format!("{}{line}", if is_earlier { "earlier: " } else { "" })
}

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
    earlier: Option<Earlier>,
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
        let earlier = self
            .earlier
            .get_or_insert_with(|| Earlier::from_first_view(view, deployment));
        if elapsed < self.quiet_time && views::deployment::newest_failure(ours).is_none() {
            return Vec::new();
        }
        let failure = earlier.failure_line(ours, &service);
        let events = progress::events_since(&service, deployment).rev();
        let events = Vec::from_iter(
            events.filter_map(|event| Some((event, earlier.event_line(event, self.verbose)?))),
        );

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
        lines.extend(failure);
        lines.retain(|line| self.printed.insert(line.clone()));

        for (event, line) in events {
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
