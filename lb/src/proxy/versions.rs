//! Keeps each client on one version during a rollout, without changing any response. See docs/design/0044.
//!
//! A request that a task has answered is never sent again, unless it is for an asset that the task's version lacks. After errors of the
//! new version, the route's next request goes to the old one. Its answer shows whether the new version is at fault.

mod request;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use http::StatusCode;

use super::TargetAnswer;
use super::attempt::Attempts;
use super::body::{has_content_type, is_maintenance};
use super::record::Record;
use super::refusal::Refusal;
use super::tried::RetryState;
use crate::balance::{self, Standing, Targets};
use crate::counts::trial::{ClientId, Route, Trial};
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

/// What a request means for the page that a browser shows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Page {
    /// The client is no browser, or gets its pages from another service.
    Unknown,
    Navigation(ClientId),
    Old(ClientId),
    New,
}

impl Page {
    fn from_request(group: &TargetGroup, request: &RequestAttributes<'_>) -> Self {
        let Some(counts) = group
            .counts
            .as_ref()
            .filter(|_| request::is_from_browser(request))
        else {
            return Self::Unknown;
        };

        let browser = request::client(request);
        if request::is_navigation(request) {
            Self::Navigation(browser)
        } else if counts.trial.has_new_page(browser) {
            Self::New
        } else if counts.serves_pages.load(Relaxed) {
            Self::Old(browser)
        } else {
            Self::Unknown
        }
    }

    /// Returns whether the client should get the new version, or `None` if either will do.
    fn wants_new(self, rollout: &Rollout, request: &RequestAttributes<'_>) -> Option<bool> {
        let settings = &rollout.settings;
        match self {
            Self::Old(_) => Some(false),
            Self::New => Some(settings.new_permille > 0),
            Self::Unknown | Self::Navigation(_) => {
                let is_steered = settings.steers_all_clients || request::is_from_browser(request);
                is_steered.then(|| request::position(request) < settings.new_permille.into())
            }
        }
    }
}

/// Remembers that browsers load pages and scripts from a group, with or without a rollout.
#[inline]
pub(super) fn note_open_page(
    group: &TargetGroup,
    request: &RequestAttributes<'_>,
    worker: usize,
    now: Instant,
) {
    let Some(counts) = &group.counts else { return };
    if request::is_page_script(request) {
        counts.note_open_page(worker, now);
    } else if !counts.serves_pages.load(Relaxed)
        && request::is_from_browser(request)
        && request::is_navigation(request)
    {
        counts.serves_pages.store(true, Relaxed);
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
    let wants_new = Page::from_request(drawn, request).wants_new(rollout, request);
    match (other_group(shares, rollout), wants_new) {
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
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct Visit {
    group: Arc<TargetGroup>,
    /// The group that has the other version, which may be the same one.
    other: Arc<TargetGroup>,
    is_new: bool,
    /// The old version gets the request because the new one has failed.
    is_control: bool,
    is_health_path: bool,
    is_asset: bool,
    is_code: bool,
    is_page_script: bool,
    page: Page,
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
        let page = Page::from_request(group, request);
        let wants_new = page
            .wants_new(rollout, request)
            .filter(|_| sticky.is_none());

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
            is_asset: request::is_asset(request),
            is_code: request::is_code(request),
            page,
            is_page_script: request::is_page_script(request),
            route,
        };
        Some((index, Box::new(visit)))
    }

    /// Counts the attempt, and gets an asset that is missing from the other version.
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

        let has_failed = match &first {
            Ok(Some(answer)) => {
                answer.head.status.is_server_error() && !is_maintenance(&answer.head)
            }
            Ok(None) | Err(Refusal::Target(_)) => true,
            Err(_) => return first,
        };
        let is_missing = matches!(&first, Ok(Some(answer)) if self.is_missing(answer));
        // Until a new task is ready, it gets requests only for lack of another.
        if settings.checks_errors && settings.new_permille > 0 {
            self.count(trial, has_failed, is_missing);
        }
        if let Page::Navigation(browser) = self.page {
            trial.note_navigation(browser, self.is_new);
        }
        if self.is_page_script && !self.is_new {
            trial.count_old_script();
        }

        // A version without traffic has not been released.
        let needs_asset = self.is_asset && is_missing && (self.is_new || settings.new_permille > 0);
        let (first, repetition) = match (first, repetition) {
            (Ok(Some(first)), Some(repetition)) if needs_asset => (first, repetition),
            (first, _) => return first,
        };
        let Some(ticket) = self.other_ticket(first.ticket.worker()) else {
            return Ok(Some(first));
        };
        let Some(second) = self.repeat(repetition, ticket).await else {
            return Ok(Some(first));
        };

        if self.is_page_script && self.is_new {
            trial.count_old_script();
        }
        record.discard(first.head.status, first.ticket);
        record.enter(second.ticket.target());
        Ok(Some(second))
    }

    fn count(&self, trial: &Trial, has_failed: bool, is_missing: bool) {
        if self.is_control {
            // A route that the old version lacks cannot have worked before.
            trial.count_control(has_failed || is_missing);
        }
        let is_excused = || matches!(self.page, Page::Old(browser) if has_failed && !trial.note_failed_old_page(browser));
        if !self.is_new || is_excused() {
            return;
        }

        trial.count_new(self.route, has_failed, self.is_health_path);
        if has_failed {
            trial.request_control(self.route);
        }
    }

    /// Returns the other version's response, unless it is no better.
    async fn repeat(&self, mut attempts: Attempts<'_>, ticket: Ticket) -> Option<TargetAnswer> {
        let answer = attempts
            .send(ticket, Instant::now(), &mut RetryState::default())
            .await
            .ok()??;
        if answer.head.status.is_server_error() || self.is_missing(&answer) {
            answer.ticket.declined();
            return None;
        }
        Some(answer)
    }

    /// The server of a single-page application answers every unknown path with its page, in place of a 404.
    fn is_missing(&self, answer: &TargetAnswer) -> bool {
        let head = &answer.head;
        head.status == StatusCode::NOT_FOUND
            || (self.is_code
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
