//! Selects a target for a request and acquires a `Ticket` for it.

use std::sync::Arc;
use std::time::Instant;

use super::kind::Kind;
use super::refusal::Refusal;
use super::stickiness::{self, Sticky};
use super::tried::RetryState;
use super::turn::Turn;
use super::versions::{self, Visit};
use super::{LocalResponse, elsewhere, filter, rule, select};
use crate::balance::{self, Standing, Targets};
use crate::client::Responder;
use crate::routing::{self, Action, Filters, RequestAttributes};
use crate::table::Shares;
use crate::table::TargetGroup;
use crate::target::{Target, Ticket};

const AMBIGUOUS_PATH: Refusal =
    Refusal::BadRequest("the path is ambiguous, and its interpretations match different rules");

/// The selected target.
pub(super) struct Picked {
    pub(super) ticket: Ticket,
    pub(super) sticky: Option<Sticky>,
    /// The target is a listener in another region.
    pub(super) is_remote: bool,
}

pub(super) enum Step {
    Send(Picked),
    /// The filters of the rule with this priority must run first. This happens at most once, before any attempt.
    Filter(u32, Arc<Filters>),
}

/// The result of one routing table lookup.
enum Decision {
    Filter(u32, Arc<Filters>),
    Go(Picked),
    /// No target is available yet. Holds the waiting room's notification count at the time of the lookup.
    Wait(Arc<TargetGroup>, u64),
    /// The group has no target for the request.
    Refuse(Arc<TargetGroup>, Refusal),
}

/// The search for a target of one request.
pub(super) struct Search<'a> {
    responder: &'a Responder,
    request: RequestAttributes<'a>,
    kind: Kind,
    /// A random number, for choices between groups and between targets.
    draw: u32,
    turn: Turn,
    pub(super) tried: RetryState,
    pub(super) passed_filters: Option<Arc<Filters>>,
    /// Set if the picked target's group is in a rollout.
    pub(super) visit: Option<Box<Visit>>,
}

impl<'a> Search<'a> {
    /// Starts a search for a request that arrived at `begun`.
    pub(super) fn new(
        responder: &'a Responder,
        request: RequestAttributes<'a>,
        kind: Kind,
        begun: Instant,
    ) -> Self {
        Self {
            responder,
            request,
            kind,
            draw: rand::random(),
            turn: Turn::at(begun),
            tried: RetryState::default(),
            passed_filters: None,
            visit: None,
        }
    }

    /// Returns when the latest lookup started.
    pub(super) fn now(&self) -> Instant {
        self.turn.now()
    }

    /// Acquires a ticket for a target, queueing if necessary, unless the rule responds directly.
    pub(super) async fn next(&mut self) -> Result<Step, LocalResponse> {
        loop {
            match self.look() {
                Ok(Decision::Go(picked)) => {
                    self.tried.passed_on();
                    self.turn.end();
                    return Ok(Step::Send(picked));
                }
                Ok(Decision::Filter(priority, filters)) => {
                    return Ok(Step::Filter(priority, filters));
                }
                Ok(Decision::Wait(group, calls)) => {
                    // Release the previous ticket, so that its target can drain during the wait.
                    self.tried.passed_on();
                    let (clock, again_at) = (&self.responder.progress.clock, self.tried.again_at());
                    if let Err(refusal) = self.turn.wait(clock, &group, calls, again_at).await {
                        self.count_gateway_error(&group);
                        return Err(refusal.into());
                    }
                    self.tried.forget_unreachable(self.turn.now());
                }
                // The request's own previous ticket may be holding the target at its limit.
                Ok(Decision::Refuse(_, Refusal::Overload)) if self.tried.may_fill_a_target() => {
                    self.tried.passed_on();
                }
                Ok(Decision::Refuse(group, refusal)) => {
                    self.count_gateway_error(&group);
                    return Err(self.tried.final_refusal(refusal).into());
                }
                Err(LocalResponse::Refusal(refusal)) => {
                    return Err(self.tried.final_refusal(refusal).into());
                }
                Err(answer) => return Err(answer),
            }
        }
    }

    /// Counts the error response against the last target that was tried, or else against the group.
    #[cold]
    fn count_gateway_error(&self, group: &TargetGroup) {
        // A TCP connection gets no response.
        if matches!(self.kind, Kind::Connection) {
            return;
        }
        let worker = self.responder.client.worker;
        match &self.tried.last {
            Some(ticket) => ticket.target().count_gateway_error(worker),
            None => group.count_gateway_error(worker),
        }
    }

    /// Routes the request once and acquires a ticket, unless the rule responds directly or the request must wait.
    fn look(&mut self) -> Result<Decision, LocalResponse> {
        let client = &self.responder.client;
        let (request, tried, turn) = (&self.request, &mut self.tried, &self.turn);
        let now = turn.now();
        let shared = &client.shared;
        let is_head_final = tried.attempts > 0 || self.passed_filters.is_some();
        let mut measured = turn.has_waited() || is_head_final;
        loop {
            tried.rule = None;
            let table = shared.table.load();
            let listener = select::current(&table, client).ok_or(Refusal::NoTarget)?;
            self.responder
                .progress
                .clock
                .set_timeout(listener.idle_timeout_seconds);
            if let Some(meter) = listener.meter.as_ref().filter(|_| !measured) {
                let taken = meter.take(client.address, now);
                taken
                    .inspect_err(|_| elsewhere::note_rate_limit(client, request.headers, now))
                    .map_err(Refusal::TooManyRequests)?;
            }
            if let Some(block) = listener
                .web_acl
                .as_ref()
                .filter(|_| !measured)
                .and_then(|acl| acl.blocks(request, now))
            {
                if block.is_rate_limit {
                    elsewhere::note_rate_limit(client, request.headers, now);
                }
                return Err(Refusal::WebAcl(block.status).into());
            }
            measured = true;
            let rule = routing::route(&listener.rules, request);
            let rule = rule.map_err(|_ambiguous| AMBIGUOUS_PATH)?;
            let rule = rule.ok_or(Refusal::NoTarget)?;
            if rule.filters != self.passed_filters {
                let rule = filter::rule_of_callback(&listener.rules, request).unwrap_or(rule);
                // If the head is final, a new table has changed the rule, and the request has passed the wrong filters.
                let filters = rule
                    .filters
                    .clone()
                    .filter(|_| !is_head_final)
                    .ok_or(Refusal::NoTarget)?;
                return Ok(Decision::Filter(rule.priority, filters));
            }
            let shares = match &rule.action {
                Action::Forward(forward) => Shares {
                    forward,
                    table: &table,
                },
                Action::Redirect(redirect) => {
                    return Err(rule::redirect(redirect, request, client, rule.priority));
                }
                Action::Fixed(response) => return Err(rule::fixed(response, rule.priority)),
            };
            tried.rule = Some(rule.priority);
            let is_available = |target: &Arc<Target>| tried.can_use(target, now);
            let mut group = stickiness::group(request.headers, shares)
                .or_else(|| stickiness::group_of_target(request.headers, shares, is_available))
                .or_else(|| {
                    let drawn = shares.choose(self.draw)?;
                    Some(drawn.rollout.as_ref().map_or(drawn, |rollout| {
                        versions::steer_group(shares, drawn, rollout, request)
                    }))
                })
                .ok_or(Refusal::NoTarget)?;
            if group.remote || group.failover.is_some() {
                let stays = elsewhere::must_stay(request.headers);
                tried.may_leave = !stays;
                if stays && group.remote {
                    group = elsewhere::own_group(shares, self.draw).ok_or(Refusal::NoTarget)?;
                }
                group = elsewhere::failover(&table, group, tried, now).unwrap_or(group);
            }
            if !self.kind.is_compatible_with(group.protocol_version) {
                return Err(Refusal::IncompatibleProtocol.into());
            }
            let calls = group.room.calls();
            let may_wait = turn.may_wait(group);
            if may_wait && turn.is_behind(group) {
                return Ok(Decision::Wait(Arc::clone(group), calls));
            }
            let tried: &RetryState = tried;
            let seen = TargetView { group, tried, now };
            let enough = tried.is_exhausted();
            let sticky = stickiness::target(request.headers, group).filter(|index| {
                [Standing::Healthy, Standing::Far].contains(&seen.usual_standing(*index))
            });
            versions::note_open_page(group, request, client.worker, now);

            // Rotated, so that the choice of the target does not depend on that of the group.
            let draw = self.draw.rotate_left(16);
            let (chosen, visit) = if group.rollout.is_some() {
                Visit::begin(
                    shares,
                    group,
                    &seen,
                    request,
                    sticky,
                    (group.round(client.worker), draw),
                )
                .unzip()
            } else {
                (
                    sticky.or_else(|| {
                        balance::pick(&seen, group.algorithm, group.round(client.worker), draw)
                    }),
                    None,
                )
            };
            // A request that may wait takes only a target that is ready.
            let chosen = chosen.filter(|index| !may_wait || seen.is_ready(*index));
            match chosen {
                Some(_) if tried.must_avoid_last_target() && seen.untouched() < 2 => {
                    return Ok(Decision::Refuse(Arc::clone(group), Refusal::NoTarget));
                }
                Some(index) if !enough => {
                    let target = &group.targets[index];
                    // Fails if the target just started draining or reached its limit. The next iteration sees the
                    // change.
                    if let Some(ticket) =
                        Ticket::begin(target, group.counts.as_ref(), client.worker)
                    {
                        self.visit = visit;
                        let sticky = Sticky::to(shares, group, target);
                        return Ok(Decision::Go(Picked {
                            ticket,
                            sticky,
                            is_remote: group.remote,
                        }));
                    }
                }
                // The targets of an old table may drain once a new one is in place, so the new one is tried first.
                Some(_) | None if !enough && !Arc::ptr_eq(&table, &shared.table.load()) => {}
                Some(_) | None if may_wait && enough && tried.again_at().is_some() => {
                    return Ok(Decision::Wait(Arc::clone(group), calls));
                }
                None if may_wait && !enough => return Ok(Decision::Wait(Arc::clone(group), calls)),
                Some(_) | None => {
                    if tried.last.is_none()
                        && let Some(counts) = &group.counts
                    {
                        counts.of(client.worker).failed.add(1);
                    }
                    let full = [Standing::Full, Standing::Crowded];
                    let is_full =
                        (0..seen.count()).any(|index| full.contains(&seen.standing(index)));
                    let refusal = if is_full {
                        Refusal::Overload
                    } else {
                        Refusal::NoTarget
                    };
                    return Ok(Decision::Refuse(Arc::clone(group), refusal));
                }
            }
        }
    }
}

/// The targets of a group, as one request sees them.
struct TargetView<'a> {
    group: &'a TargetGroup,
    tried: &'a RetryState,
    now: Instant,
}

impl TargetView<'_> {
    /// Returns the standing of a target for a request that was not sent there yet.
    fn usual_standing(&self, index: usize) -> Standing {
        let target = &self.group.targets[index];
        if target.is_draining() || self.tried.excludes(target) {
            Standing::Out
        } else if !target.is_healthy() || target.is_ejected(self.now) {
            match target.is_healthy() {
                _ if target.is_full() => Standing::Crowded,
                true => Standing::Ejected,
                false => Standing::Doubtful,
            }
        } else if target.is_full() {
            Standing::Full
        } else if self.group.prefers_own_zone && !target.is_near() {
            Standing::Far
        } else {
            Standing::Healthy
        }
    }

    /// Counts the healthy targets that this request has not tried.
    fn untouched(&self) -> usize {
        let is_untouched = |target: &&Arc<Target>| {
            self.tried.can_use(target, self.now) && !self.tried.was_sent_to(target)
        };
        self.group.targets.iter().filter(is_untouched).count()
    }

    fn is_ready(&self, index: usize) -> bool {
        [Standing::Healthy, Standing::Far, Standing::Ejected].contains(&self.standing(index))
    }
}

impl Targets for TargetView<'_> {
    fn count(&self) -> usize {
        self.group.targets.len()
    }

    fn standing(&self, index: usize) -> Standing {
        match self.usual_standing(index) {
            // The target may be exiting. Its connections close before its listening socket does, and the kernel accepts
            // new ones in between.
            Standing::Healthy | Standing::Far
                if self.tried.was_sent_to(&self.group.targets[index]) =>
            {
                Standing::Ejected
            }
            standing => standing,
        }
    }

    fn weight(&self, index: usize) -> u32 {
        let slow_start = self.group.slow_start;
        slow_start.map_or(balance::FULL_WEIGHT, |duration| {
            self.group.targets[index].weight(self.now, duration)
        })
    }

    fn requests(&self, index: usize) -> u64 {
        self.group.targets[index].requests()
    }
}
