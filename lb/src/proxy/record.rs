//! Tracks a request in the counters, the clock and the access log, until the last byte of its response.

use std::sync::Arc;
use std::time::Instant;

use http::{Method, StatusCode, Version, request};

use super::refusal::Refusal;
use crate::access_log::Entry;
use crate::client::Responder;
use crate::reason::Reason;
use crate::target::{Target, Ticket};
use crate::traffic::{CountedAnswer, ResponseOrigin};

/// Accounting for one request, finalized on drop.
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct Record {
    responder: Responder,
    pub(super) entry: Option<Box<Entry>>,
    /// A HEAD request, whose response has no body regardless of its headers.
    pub(super) is_head: bool,
    pub(super) is_get: bool,
    /// The response is a maintenance page.
    pub(super) is_maintenance: bool,
    pub(super) is_http2: bool,
    is_one_too_many: bool,
    begun: Instant,
    /// Set during a rollout, so that the wait for a new task is not charged to its version.
    pub(super) picked_at: Option<Instant>,
    /// Response body bytes sent.
    pub(super) sent: u64,
}

impl Record {
    pub(super) fn new(
        responder: Responder,
        head: &request::Parts,
        entry: Option<Box<Entry>>,
        begun: Instant,
    ) -> Self {
        let client = &responder.client;
        let under_way = client.shared.under_way[client.worker].begin();
        Self {
            is_one_too_many: under_way > client.shared.most_under_way(),
            responder,
            entry,
            is_head: head.method == Method::HEAD,
            is_get: head.method == Method::GET,
            is_maintenance: false,
            is_http2: head.version == Version::HTTP_2,
            begun,
            picked_at: None,
            sent: 0,
        }
    }

    /// Returns whether this request exceeds the limit on in-flight requests.
    pub(super) fn is_one_too_many(&self) -> bool {
        self.is_one_too_many
    }

    pub(super) fn responder(&self) -> &Responder {
        &self.responder
    }

    /// Records an attempt to send the request to `target`.
    pub(super) fn enter(&mut self, target: &Arc<Target>) {
        if let Some(entry) = &mut self.entry {
            entry.target(target.address(), target.group());
        }
    }

    /// Records the response status. `ticket` is set if the response came from a target.
    pub(super) fn answered(&mut self, status: StatusCode, ticket: Option<&Ticket>) {
        let now = Instant::now();
        let took = now.saturating_duration_since(self.begun);
        let client = &self.responder.client;
        let worker = client.worker;
        let by = match ticket {
            Some(_) => ResponseOrigin::Target,
            None => ResponseOrigin::LoadBalancer,
        };
        let answer = CountedAnswer::new(by, status, took);
        client.arrival.listener.traffic.answered(worker, answer);
        if let Some(ticket) = ticket {
            let answer = self
                .picked_at
                .map_or(answer, |at| CountedAnswer::new(by, status, now - at));
            ticket
                .target()
                .has_answered(worker, answer, self.is_maintenance);
        }
        if let Some(entry) = &mut self.entry {
            entry.status(status, by);
        }
    }

    /// Records a target's response that the client does not get, because another target had a better one.
    pub(super) fn discard(&self, status: StatusCode, ticket: Ticket) {
        let answer = CountedAnswer::new(ResponseOrigin::Target, status, self.begun.elapsed());
        ticket.target().has_answered(ticket.worker(), answer, false);
        ticket.declined();
    }

    /// Records that the load balancer rejected the request.
    pub(super) fn refused(&mut self, refusal: Refusal) {
        if let Some(reason) = refusal.reason() {
            let client = &self.responder.client;
            client
                .arrival
                .listener
                .traffic
                .refused(client.worker, reason);
            self.fell_short(reason);
        }
    }

    /// Records why no target delivered a complete response.
    pub(super) fn fell_short(&mut self, reason: Reason) {
        if let Some(entry) = &mut self.entry {
            entry.fell_short(reason);
        }
    }

    /// Records the matched rule.
    pub(super) fn followed(&mut self, priority: u32, action: &'static str) {
        if let Some(entry) = &mut self.entry {
            entry.rule(priority, action);
        }
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        // The access log's entry writes its line when it is dropped.
        let Responder { client, progress } = &self.responder;
        if let Some(entry) = &mut self.entry {
            entry.received(progress.received());
        }
        client
            .arrival
            .listener
            .traffic
            .sent(client.worker, self.sent);
        client.shared.under_way[client.worker].end();
        progress.clock.end();
    }
}
