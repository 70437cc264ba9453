//! Keeps each client on one version during a rollout, without changing any response. See docs/design/0044.
//!
//! A request goes to the other version only as a second attempt: for an asset that its own version lacks, or after a server error of the
//! new version. The old version's answers to those requests show whether the new one is at fault.

mod request;

use std::sync::Arc;
use std::time::Instant;

use http::StatusCode;

use super::TargetAnswer;
use super::attempt::Attempts;
use super::body::has_content_type;
use super::record::Record;
use super::refusal::Refusal;
use super::tried::RetryState;
use crate::balance::{self, Standing, Targets};
use crate::counts::trial::Route;
use crate::routing::RequestAttributes;
use crate::table::{Rollout, Shares, TargetGroup};
use crate::target::Ticket;

/// One client can outweigh all others. It is balanced as usual while its version has this many more requests for each target, on top of
/// twice the other version's.
const MAX_IMBALANCE: u64 = 8;

/// The result of one attempt. `None` means that the request is retried.
type Attempt = Result<Option<TargetAnswer>, Refusal>;

/// Returns the group that has the other version, if that is another one and the rule leads to it.
fn other_group<'a>(shares: Shares<'a>, rollout: &Rollout) -> Option<(&'a Arc<TargetGroup>, u32)> {
    shares
        .groups()
        .find(|(group, _)| group.arn == rollout.settings.other_group_arn)
}

/// Returns whether the client should get the new version, or `None` if either will do.
fn wants_new(rollout: &Rollout, request: &RequestAttributes<'_>) -> Option<bool> {
    let is_steered = rollout.settings.steers_all_clients || request::is_from_browser(request);
    is_steered.then(|| request::position(request) < rollout.settings.new_permille.into())
}

/// Remembers a browser's request for a script, with or without a rollout.
#[inline]
pub(super) fn note_open_page(
    group: &TargetGroup,
    request: &RequestAttributes<'_>,
    worker: usize,
    now: Instant,
) {
    if request::is_page_script(request)
        && let Some(counts) = &group.counts
    {
        counts.note_open_page(worker, now);
    }
}

/// Corrects a random choice between the two groups of a canary or linear deployment.
#[cold]
pub(super) fn steer_group<'a>(
    shares: Shares<'a>,
    drawn: &'a Arc<TargetGroup>,
    rollout: &Rollout,
    request: &RequestAttributes<'_>,
) -> &'a Arc<TargetGroup> {
    match (other_group(shares, rollout), wants_new(rollout, request)) {
        (Some((other, 1..)), Some(is_new)) if !rollout.is_new.contains(&is_new) => other,
        _ => drawn,
    }
}

/// The targets of one version.
struct Version<'a> {
    all: &'a dyn Targets,
    rollout: &'a Rollout,
    is_new: bool,
}

impl Targets for Version<'_> {
    fn count(&self) -> usize {
        self.all.count()
    }

    fn standing(&self, index: usize) -> Standing {
        match self.all.standing(index) {
            ready @ (Standing::Healthy | Standing::Far)
                if self.rollout.is_new[index] == self.is_new =>
            {
                ready
            }
            _ => Standing::Out,
        }
    }

    fn weight(&self, index: usize) -> u32 {
        self.all.weight(index)
    }

    fn requests(&self, index: usize) -> u64 {
        self.all.requests(index)
    }
}

/// One attempt of a request during a rollout.
pub(super) struct Visit {
    group: Arc<TargetGroup>,
    /// The group that has the other version, which may be the same one.
    other: Arc<TargetGroup>,
    is_new: bool,
    /// The old version gets the request because the new one has failed.
    is_control: bool,
    is_health_path: bool,
    is_asset: bool,
    is_page_script: bool,
    route: Route,
}

impl Visit {
    /// Chooses a target. `sticky` is the one that the client's cookie names, and `turn` and `draw` are those of [`balance::pick`].
    #[cold]
    pub(super) fn begin(
        shares: Shares<'_>,
        group: &Arc<TargetGroup>,
        all: &impl Targets,
        request: &RequestAttributes<'_>,
        sticky: Option<usize>,
        (turn, draw): (usize, u32),
    ) -> Option<(usize, Box<Self>)> {
        let (rollout, route) = (group.rollout.as_deref()?, request::route(request));
        let pick = |is_new| {
            balance::pick(
                &Version {
                    all,
                    rollout,
                    is_new,
                },
                group.algorithm,
                turn,
                draw,
            )
        };
        let is_diverted = sticky.is_none()
            && group
                .counts
                .as_ref()
                .is_some_and(|counts| counts.trial.take_control(route));
        let wants_new = wants_new(rollout, request).filter(|_| sticky.is_none());

        let load = |index: usize| group.targets[index].finite_requests();
        let is_split = (1..1000).contains(&rollout.settings.new_permille);
        let steered = is_diverted
            .then_some(false)
            .or(wants_new)
            .and_then(|is_new| {
                let own = pick(is_new)?;
                let is_overloaded = is_split
                    && pick(!is_new)
                        .is_some_and(|other| load(own) > 2 * load(other) + MAX_IMBALANCE);
                (!is_overloaded).then_some(own)
            });
        let index = sticky
            .or(steered)
            .or_else(|| balance::pick(all, group.algorithm, turn, draw))?;

        let is_new = rollout.is_new[index];
        let visit = Self {
            group: Arc::clone(group),
            other: Arc::clone(other_group(shares, rollout).map_or(group, |(other, _)| other)),
            is_new,
            is_control: !is_new
                && (is_diverted || (wants_new == Some(true) && pick(true).is_none())),
            is_health_path: rollout.health_path.as_deref() == Some(request.path),
            is_asset: request::is_asset(request.path),
            is_page_script: request::is_page_script(request),
            route,
        };
        Some((index, Box::new(visit)))
    }

    /// Counts the attempt, and replaces its response if the other version has a better one.
    pub(super) async fn finish(
        &self,
        first: Attempt,
        repetition: Option<Attempts<'_>>,
        record: &mut Record,
    ) -> Attempt {
        let Some((rollout, counts)) = self.group.rollout.as_ref().zip(self.group.counts.as_ref())
        else {
            return first;
        };
        let (settings, trial) = (&rollout.settings, &counts.trial);

        // Until a new task is ready, it gets requests only for lack of another.
        let is_judged = settings.checks_errors && settings.new_permille > 0;
        let has_failed = match &first {
            Ok(Some(answer)) => answer.head.status.is_server_error(),
            Ok(None) | Err(Refusal::Target(_)) => true,
            Err(_) => return first,
        };
        if is_judged && self.is_new {
            trial.count_new(self.route, has_failed, self.is_health_path);
        } else if is_judged && self.is_control {
            trial.count_control(
                has_failed || matches!(&first, Ok(Some(answer)) if self.is_missing(answer)),
            );
        }
        if self.is_page_script && !self.is_new {
            trial.count_old_script();
        }

        let needs_control = is_judged && self.is_new && has_failed;
        let (first, repetition) = match (first, repetition) {
            (Ok(Some(first)), Some(repetition)) => (first, repetition),
            (first, _) => {
                if needs_control {
                    trial.request_control(self.route);
                }
                return first;
            }
        };
        // A version without traffic has not been released.
        let needs_asset =
            self.is_asset && self.is_missing(&first) && (self.is_new || settings.new_permille > 0);
        let Some(ticket) = (needs_control || needs_asset)
            .then(|| self.other_ticket(first.ticket.worker()))
            .flatten()
        else {
            return Ok(Some(first));
        };

        let second = self.repeat(repetition, ticket).await;
        if needs_control {
            trial.count_control(second.is_none());
        } else if self.is_page_script && self.is_new && second.is_some() {
            trial.count_old_script();
        }
        let Some(second) = second else {
            return Ok(Some(first));
        };
        record.discard(first.head.status, first.ticket);
        record.enter(second.ticket.target());
        Ok(Some(second))
    }

    /// Returns the other version's response, unless it is no better.
    async fn repeat(&self, mut attempts: Attempts<'_>, ticket: Ticket) -> Option<TargetAnswer> {
        let answer = attempts
            .send(ticket, Instant::now(), &mut RetryState::default())
            .await
            .ok()??;
        (!answer.head.status.is_server_error() && !self.is_missing(&answer)).then_some(answer)
    }

    /// The server of a single-page application answers every unknown path with its page.
    fn is_missing(&self, answer: &TargetAnswer) -> bool {
        let head = &answer.head;
        head.status == StatusCode::NOT_FOUND
            || (self.is_asset
                && head.status == StatusCode::OK
                && has_content_type(head, "text/html"))
    }

    fn other_ticket(&self, worker: usize) -> Option<Ticket> {
        let targets = self
            .other
            .targets
            .iter()
            .zip(&self.other.rollout.as_ref()?.is_new);
        let candidates = targets.filter(|(target, is_new)| {
            **is_new != self.is_new && target.is_healthy() && !target.is_draining()
        });
        let (target, _) = candidates.min_by_key(|(target, _)| target.finite_requests())?;
        Ticket::begin(target, self.other.counts.as_ref(), worker)
    }
}
