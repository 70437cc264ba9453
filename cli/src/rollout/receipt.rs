//! Summary of a rollout's effect on traffic, from the load balancers' counters.

use std::time::Duration;

use roadstead_base::output;
use roadstead_client::proto::console::ServiceView;
use roadstead_client::proto::ecs::TrafficComparison;
use serde::Serialize;

use super::{Rollout, progress};
use crate::views;

/// The receipt, in the form that `-o json` prints.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Receipt {
    duration_ms: i64,
    /// Requests that a target answered.
    served: i64,
    /// Requests that were sent to a second target.
    retried: i64,
    /// Requests whose failure was visible to the client.
    failed: i64,
    /// Requests aborted when the deregistration delay expired.
    cut: i64,
    /// 5xx responses of the deployment's tasks, which `served` includes.
    server_errors: i64,
    deployment: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    rollout_state: Option<String>,
    /// Why the rollout has not completed, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    rollout_state_reason: Option<String>,
    /// The deployment that superseded this one, such as a rollback.
    #[serde(skip_serializing_if = "Option::is_none")]
    replaced_by: Option<String>,
    /// Comparison of the new and old revisions' responses.
    #[serde(skip_serializing_if = "Option::is_none")]
    comparison: Option<TrafficComparison>,
    /// Where clients reach the service.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    urls: Vec<String>,
    /// What was cut or killed, each with the setting that avoids it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<String>,
    /// The old tasks have not stopped yet, so the counts are not final.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    retiring: bool,
}

impl Receipt {
    /// Extracts the rollout's receipt from a view. Missing counters default to 0.
    pub(crate) fn from_view(rollout: &Rollout, view: &ServiceView) -> Self {
        let counted = view
            .receipts
            .iter()
            .find(|receipt| receipt.deployment.as_deref() == Some(rollout.deployment.as_str()))
            .cloned()
            .unwrap_or_default();
        let service = view.service.as_ref();
        let deployment = service.and_then(|service| progress::find(service, &rollout.deployment));
        Self {
            duration_ms: counted.duration_ms.unwrap_or(0),
            served: counted.served.unwrap_or(0),
            retried: counted.retried.unwrap_or(0),
            failed: counted.failed.unwrap_or(0),
            cut: counted.cut.unwrap_or(0),
            server_errors: counted.server_errors.unwrap_or(0),
            deployment: rollout.deployment.clone(),
            rollout_state: deployment.and_then(|deployment| deployment.rollout_state.clone()),
            rollout_state_reason: deployment
                .filter(|deployment| {
                    deployment.rollout_state() == "FAILED"
                        || views::deployment::newest_failure(deployment).is_some()
                })
                .and_then(|deployment| deployment.rollout_state_reason.clone()),
            comparison: progress::comparison(view, &rollout.deployment).cloned(),
            urls: view.urls.clone(),
            warnings: counted.warnings,
            retiring: view.verdict() == "RETIRING" && view.receipts.len() > 1,
            replaced_by: service
                .and_then(|service| progress::successor(service, &rollout.deployment))
                .and_then(|next| next.id.clone()),
        }
    }

    /// Returns whether the deployment's state is known.
    pub(crate) fn is_known(&self) -> bool {
        self.rollout_state.is_some()
    }

    /// Returns whether load balancers have found the new revision worse than the old one.
    pub(crate) fn is_worse(&self) -> bool {
        progress::is_worse(self.comparison.as_ref())
    }

    /// Updates the receipt from a newer view. Keeps the last known counts if the deployment is no longer listed.
    pub(crate) fn update(&mut self, rollout: &Rollout, view: &ServiceView) {
        let service = view.service.as_ref();
        if service.is_some_and(|s| progress::find(s, &rollout.deployment).is_some()) {
            *self = Self::from_view(rollout, view);
        } else if let Some(reason) = progress::rolled_back(view, &rollout.deployment) {
            // The rollback finished between two views.
            self.rollout_state = Some("FAILED".to_owned());
            self.rollout_state_reason = Some(reason.to_owned());
            self.comparison = progress::comparison(view, &rollout.deployment).cloned();
        }
    }

    /// Returns an empty receipt, for an update that started no deployment or has no view yet.
    pub(crate) fn nothing(current: &Rollout, rollout_state: Option<String>) -> Self {
        let nothing = Self::from_view(current, &ServiceView::default());
        Self {
            rollout_state,
            ..nothing
        }
    }

    /// Formats the receipt as one line, unless it has something that needs attention.
    pub(crate) fn line(&self, rollout: &Rollout) -> Option<String> {
        let is_clean = [self.failed, self.cut, self.server_errors] == [0; 3]
            && self.warnings.is_empty()
            && !self.is_worse();
        let seconds = Duration::from_millis(self.duration_ms.unsigned_abs()).as_secs_f64();
        let requests = match self.served {
            0 => String::new(),
            served => format!("; served {served}, failed 0"),
        };
        let background = if self.retiring {
            "; the old tasks stop in the background"
        } else {
            ""
        };
        (is_clean && self.rollout_state.as_deref() == Some("COMPLETED")).then(|| {
            format!(
                "{} is at {} after {seconds:.1} s{requests}{background}",
                rollout.service, rollout.task_definition
            )
        })
    }

    /// Formats the receipt as text.
    pub(crate) fn text(&self, rollout: &Rollout) -> String {
        let mut text = self.result(rollout);
        for warning in &self.warnings {
            text.push_str(&format!("\n  warning: {}", output::terminal::line(warning)));
        }
        if self.retiring {
            text.push_str("\n  the old tasks stop in the background");
        }
        if self.rollout_state.as_deref() == Some("COMPLETED") {
            for url in &self.urls {
                text.push_str(&format!("\n  {}", output::terminal::plain(url)));
            }
        }
        text
    }

    fn result(&self, rollout: &Rollout) -> String {
        let duration = Duration::from_millis(self.duration_ms.unsigned_abs());
        let Rollout {
            service,
            task_definition,
            ..
        } = rollout;
        let end = if self.rollout_state.as_deref() == Some("COMPLETED") {
            format!(
                "{service} is at {task_definition} after {:.1} s ({})",
                duration.as_secs_f64(),
                self.deployment
            )
        } else {
            // Omit the duration: it comes from the last view, which may be stale.
            format!(
                "{service} did not reach {task_definition} ({})",
                self.deployment
            )
        };
        // Most services without a load balancer have nothing to count.
        if [self.served, self.retried, self.failed, self.cut] == [0; 4] {
            return end;
        }
        let errors = match self.server_errors {
            0 => String::new(),
            errors => format!(" ({errors} with 5xx)"),
        };
        let compared = self
            .comparison
            .as_ref()
            .map(|traffic| format!("\n{}", views::deployment::comparison(traffic)))
            .unwrap_or_default();
        format!(
            "{end}\n  served {}{errors}   retried {}   failed {}   cut at the deadline {}{compared}",
            self.served, self.retried, self.failed, self.cut,
        )
    }
}
