//! Live rollout display for terminals: a single frame, redrawn in place.
//!
//! A frame is a pure function of the first and newest views and the elapsed time. Line wrapping is disabled while drawing, so the cursor
//! can move up by the number of lines written, regardless of terminal width.

use std::time::Duration;

use roadstead_base::output::terminal::{paragraphs, plain};
use roadstead_client::proto::console::ServiceView;
use roadstead_client::proto::ecs::{Deployment, Service};

use super::lines::Earlier;
use super::{Rollout, progress};
use crate::views;

const BAR: usize = 24;
const NEWEST_EVENTS: usize = 5;

/// State of the terminal display.
#[derive(Debug, Default)]
pub(crate) struct Screen {
    view: Option<ServiceView>,
    note: Option<String>,
    lines: usize,
    verbose: bool,
    earlier: Option<Earlier>,
}

impl Screen {
    pub(crate) fn new(verbose: bool) -> Self {
        Self {
            verbose,
            ..Self::default()
        }
    }

    /// Replaces the view and clears any connection note.
    pub(crate) fn set_view(&mut self, view: ServiceView) {
        self.view = Some(view);
        self.note = None;
    }

    /// Sets the note shown below the frame.
    pub(crate) fn set_note(&mut self, note: String) {
        self.note = Some(note);
    }

    /// Returns the text and escape sequences that replace the previous frame.
    pub(crate) fn redraw(&mut self, rollout: &Rollout, elapsed: Duration) -> String {
        let mut text = match &self.view {
            Some(view) => {
                let earlier = self
                    .earlier
                    .get_or_insert_with(|| Earlier::from_first_view(view, &rollout.deployment));
                frame(rollout, view, earlier, elapsed, self.verbose)
            }
            None => format!("{} is waiting for the control plane\n", rollout.service),
        };
        if let Some(note) = &self.note {
            text.push_str(&format!("\n  {note}\n"));
        }
        let text = paragraphs(&text);
        let erase = self.erase();
        self.lines = text.lines().count();
        format!("\x1b[?7l{erase}{text}\x1b[?7h")
    }

    /// Returns the escape sequences that remove the frame.
    pub(crate) fn erase(&mut self) -> String {
        match std::mem::take(&mut self.lines) {
            0 => "\x1b[J".to_owned(),
            lines => format!("\x1b[{lines}F\x1b[J"),
        }
    }
}

/// Renders one frame. Every line ends with a newline.
pub(crate) fn frame(
    rollout: &Rollout,
    view: &ServiceView,
    earlier: &Earlier,
    elapsed: Duration,
    verbose: bool,
) -> String {
    let service = view.service.clone().unwrap_or_default();
    let state = progress::find(&service, &rollout.deployment)
        .and_then(|ours| ours.rollout_state.as_deref())
        .unwrap_or("-");
    let mut frame = format!(
        "{} to {}  {}  {state}  {:.1} s\n\n",
        rollout.service,
        rollout.task_definition,
        rollout.deployment,
        elapsed.as_secs_f64(),
    );
    let widest = service
        .deployments
        .iter()
        .map(|deployment| name(deployment).len())
        .max();
    for deployment in &service.deployments {
        frame.push_str(&bar(deployment, &service, widest.unwrap_or(0)));
    }
    frame.push_str(&tallies(view));
    for (label, text) in progress::standing(view, &rollout.deployment) {
        frame.push_str(&format!("  {label:<7}  {text}\n"));
    }
    if let Some(comparison) = progress::comparison(view, &rollout.deployment) {
        frame.push_str(&format!(
            "\n{}\n",
            views::deployment::comparison(comparison)
        ));
    }
    let ours = progress::find(&service, &rollout.deployment);
    if let Some(failure) = ours.and_then(|ours| earlier.failure_line(ours, &service)) {
        frame.push_str(&format!("\n  {}\n", plain(&failure)));
    }
    if let Some(waits) = ours.and_then(|ours| progress::waits_for_health(ours, view)) {
        frame.push_str(&format!("\n  {waits}\n"));
    }
    let mut events: Vec<String> = progress::events_since(&service, &rollout.deployment)
        .filter_map(|event| earlier.event_line(event, verbose))
        .take(NEWEST_EVENTS)
        .collect();
    events.dedup();
    events.reverse();
    if !events.is_empty() {
        frame.push('\n');
    }
    for event in events {
        frame.push_str(&format!("  {}\n", plain(&event)));
    }
    frame
}

fn name(deployment: &Deployment) -> &str {
    progress::short(deployment.task_definition.as_deref())
}

/// Scales the bar to the service's desired count, so that old and new deployments are comparable.
fn bar(deployment: &Deployment, service: &Service, widest: usize) -> String {
    let whole = at_least_zero(service.desired_count);
    let running = at_least_zero(deployment.running_count);
    let pending = at_least_zero(deployment.pending_count);
    let cells = |count: usize| (count * BAR).checked_div(whole).unwrap_or(0).min(BAR);
    let full = cells(running);
    let half = cells(running + pending) - full;
    format!(
        "  {:<widest$}  {}{}{}  {running} running, {pending} pending of {}\n",
        name(deployment),
        "█".repeat(full),
        "▒".repeat(half),
        "░".repeat(BAR - full - half),
        at_least_zero(deployment.desired_count),
    )
}

fn at_least_zero(count: Option<i32>) -> usize {
    count
        .and_then(|count| usize::try_from(count).ok())
        .unwrap_or(0)
}

fn tallies(view: &ServiceView) -> String {
    let mut text = String::from("\n");
    let rows = [
        ("tasks", progress::task_states(view)),
        ("targets", progress::target_health(view)),
    ];
    for (name, counts) in rows {
        if !counts.is_empty() {
            text.push_str(&format!("  {name:<7}  {}\n", progress::tally(&counts)));
        }
    }
    text
}
