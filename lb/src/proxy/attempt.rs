//! Sends a request to successive targets, using their HTTP version.

use std::io;
use std::pin::pin;
use std::task::Poll;
use std::time::{Duration, Instant};

use http::{Method, request};
use roadstead_http1::client::{ExchangeError, Outgoing, SendFailure};
use roadstead_http1::{Clock, body};
use tokio::time::{sleep, timeout};
use tracing::debug;

use super::TargetAnswer;
use super::kind::Kind;
use super::refusal::{Failure, Refusal};
use super::tried::RetryState;
use crate::client::Responder;
use crate::protocol::Protocol;
use crate::request_body::RequestBody;
use crate::target::{Target, Ticket};
use crate::upstream::{Http2Answer, Http2Connection, Http2Request, TargetBody, connect};

/// The maximum idle time of a pooled connection used for a request that cannot be retried.
const MAX_IDLE_WITHOUT_RETRY: Duration = Duration::from_secs(1);
/// A live host accepts a connection within this time, even if the first packet is lost and sent again after a second.
const CONNECT_STALL: Duration = Duration::from_millis(1500);

/// The attempts to send one request.
pub(super) struct Attempts<'a> {
    responder: &'a Responder,
    head: &'a request::Parts,
    kind: Kind,
    has_body: bool,
    /// Kept here until the first attempt moves it into `form`.
    body: Option<RequestBody>,
    form: Option<Form>,
}

/// The request, prepared for the target's HTTP version.
enum Form {
    Http1(Outgoing<RequestBody>),
    Http2(Http2Request),
}

impl<'a> Attempts<'a> {
    pub(super) fn new(
        responder: &'a Responder,
        head: &'a request::Parts,
        body: Option<RequestBody>,
        kind: Kind,
    ) -> Self {
        Self {
            responder,
            head,
            kind,
            has_body: body.is_some(),
            body,
            form: None,
        }
    }

    /// Returns a copy of a request that can be for an asset.
    pub(super) fn repetition(&self) -> Option<Self> {
        let is_read_only = !self.has_body && matches!(self.head.method, Method::GET | Method::HEAD);
        is_read_only.then(|| Self::new(self.responder, self.head, None, self.kind))
    }

    /// Must be called before the first attempt.
    pub(super) fn replace_head(&mut self, head: &'a request::Parts) {
        self.head = head;
    }

    /// Sends the request to the ticket's target. Returns `None` if it may be retried on another target.
    pub(super) async fn send(
        &mut self,
        ticket: Ticket,
        now: Instant,
        tried: &mut RetryState,
    ) -> Result<Option<TargetAnswer>, Refusal> {
        let clock = &self.responder.progress.clock;
        match self.kind {
            // A gRPC call may be silent for any time between two messages. Pings and the kernel find out
            // whether both sides are still there.
            Kind::Call => clock.stop(),
            Kind::Http2Post | Kind::Request | Kind::Connection if self.has_body => clock.upload(),
            Kind::Http2Post | Kind::Request | Kind::Connection => {}
        }
        let protocol = ticket.target().protocol();
        let (head, client) = (self.head, &self.responder.client);
        let body = &mut self.body;
        let form = self.form.get_or_insert_with(|| match protocol {
            Protocol::Http2 => Form::Http2(Http2Request::new(head, body.take())),
            Protocol::Http1 => Form::Http1(Outgoing::new(
                head,
                body.take(),
                &client.forwarded(tried.may_leave),
            )),
        });
        match (protocol, form) {
            (Protocol::Http1, Form::Http1(outgoing)) => {
                send_http1(self.responder, outgoing, ticket, now, tried).await
            }
            (Protocol::Http2, Form::Http2(outgoing)) => {
                Box::pin(send_http2(self.responder, head, outgoing, ticket, tried)).await
            }
            // A new table has changed the protocol of the group, or leads to a group with another one.
            (Protocol::Http1 | Protocol::Http2, _) => Err(fail(ticket, Failure::Changed)),
        }
    }
}

async fn send_http1(
    responder: &Responder,
    outgoing: &mut Outgoing<RequestBody>,
    ticket: Ticket,
    now: Instant,
    tried: &mut RetryState,
) -> Result<Option<TargetAnswer>, Refusal> {
    let Responder { client, progress } = responder;
    let target = ticket.target();
    // After a reused connection has failed, the others to that target may be broken as well.
    let reused = if tried.attempts > 0 {
        None
    } else {
        let pool_timeout = client.shared.config.pool_timeout;
        let age = if outgoing.is_replayable() {
            pool_timeout
        } else {
            pool_timeout.min(MAX_IDLE_WITHOUT_RETRY)
        };
        let reused = target.pool().take(client.worker, now, age);
        reused.filter(|connection| outgoing.is_replayable() || connection.transport_ref().is_open())
    };
    let mut connection = match reused {
        Some(connection) => connection,
        None => {
            let connecting = connect(target.address(), target.connector());
            // Boxed, because most requests do not need it.
            match Box::pin(connected(responder, target, tried, connecting)).await {
                Ok(Ok(connection)) => connection,
                Ok(Err(why)) => return Ok(tried.unreachable(ticket, why)),
                Err(interrupted) => return Err(interrupt(ticket, interrupted)),
            }
        }
    };
    let mut announce = |interim| progress.interim.add(interim);
    let sent_at = Instant::now();
    let sent = connection.send(outgoing, &mut announce);
    match guard(&progress.clock, target, sent).await {
        Ok(Ok(head)) => Ok(Some(TargetAnswer {
            head,
            body: TargetBody::Http1(connection),
            ticket,
        })),
        // The client aborted its upload and will not read a response. This is not a target failure.
        Ok(Err(SendFailure {
            error: ExchangeError::Client(error),
            ..
        })) => {
            debug!(client = %client.address, error = &error as &dyn std::error::Error, "the request is incomplete");
            Err(Refusal::BadRequest("the request's body is incomplete"))
        }
        Ok(Err(failure)) => {
            debug!(target = %target.address(), error = &failure.error as &dyn std::error::Error, "no answer");
            let repeatable = outgoing.is_replayable() && !failure.answered;
            let is_suspect = sent_at.elapsed() >= client.shared.config.crash_suspect_after;
            let can_advance_step =
                !failure.sent || (repeatable && tried.may_repeat(target, is_suspect));
            let why = Failure::from_error(&failure.error);
            if !can_advance_step {
                return Err(fail(ticket, why));
            }
            tried.give_up(ticket, why);
            Ok(None)
        }
        // The client has stopped sending, so the target cannot answer yet.
        Err(Interrupted::Expired) if outgoing.waits_for_client() => Err(Refusal::RequestTimeout),
        Err(interrupted) => Err(interrupt(ticket, interrupted)),
    }
}

async fn send_http2(
    responder: &Responder,
    head: &request::Parts,
    outgoing: &mut Http2Request,
    ticket: Ticket,
    tried: &mut RetryState,
) -> Result<Option<TargetAnswer>, Refusal> {
    let Responder { client, progress } = responder;
    let target = ticket.target();
    let reused = target.http2_pool().take(client.worker);
    // After one connection has failed, the others to that target may be broken as well.
    let mut connection = match reused.filter(|_| tried.attempts == 0 || tried.declined) {
        Some(connection) => connection,
        None => {
            let connecting = Http2Connection::connect(target.address(), target.connector());
            match connected(responder, target, tried, connecting).await {
                Ok(Ok(connection)) => {
                    let pool = target.http2_pool();
                    pool.share(client.worker, &connection, || target.is_draining());
                    connection
                }
                Ok(Err(why)) => return Ok(tried.unreachable(ticket, why)),
                Err(interrupted) => return Err(interrupt(ticket, interrupted)),
            }
        }
    };
    let sent_at = Instant::now();
    let sent = connection.send(outgoing, head, client.forwarded(tried.may_leave));
    match guard(&progress.clock, target, sent).await {
        Ok(Ok(response)) => {
            let (answer, incoming) = response.into_parts();
            let is_bodiless = head.method == Method::HEAD || body::has_no_body(answer.status);
            let body = Http2Answer::new(incoming, is_bodiless, outgoing, connection);
            Ok(Some(TargetAnswer {
                head: Box::new(answer.into()),
                body: TargetBody::Http2(Box::new(body)),
                ticket,
            }))
        }
        Ok(Err(failure)) => {
            debug!(target = %target.address(), error = &failure.error as &dyn std::error::Error, "no answer");
            if outgoing.broke_off() {
                return Err(Refusal::BadRequest("the request's body is incomplete"));
            }
            let repeatable = outgoing.is_replayable() && !failure.answered;
            let is_suspect = sent_at.elapsed() >= client.shared.config.crash_suspect_after;
            let can_advance_step =
                failure.untouched || (repeatable && tried.may_repeat(target, is_suspect));
            if !can_advance_step {
                return Err(fail(ticket, Failure::Closed));
            }
            tried.give_up(ticket, Failure::Closed);
            tried.declined = failure.untouched;
            Ok(None)
        }
        Err(Interrupted::Expired) if outgoing.waits_for_client() => Err(Refusal::RequestTimeout),
        Err(interrupted) => Err(interrupt(ticket, interrupted)),
    }
}

/// Why waiting for a target was interrupted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Interrupted {
    /// The target timeout elapsed without any traffic.
    Expired,
    /// The target's deregistration delay is over.
    Cut,
}

/// Awaits `future`, unless the request times out or the deregistration delay of `target` expires.
async fn guard<F: Future>(
    clock: &Clock,
    target: &Target,
    future: F,
) -> Result<F::Output, Interrupted> {
    let mut future = pin!(future);
    std::future::poll_fn(|cx| {
        if let Poll::Ready(output) = future.as_mut().poll(cx) {
            return Poll::Ready(Ok(output));
        }
        if target.is_cut() {
            return Poll::Ready(Err(Interrupted::Cut));
        }
        if clock.is_expired() {
            return Poll::Ready(Err(Interrupted::Expired));
        }
        Poll::Pending
    })
    .await
}

/// Connects within the connect timeout, or gives up earlier in favour of another target.
pub(super) async fn connected<T>(
    responder: &Responder,
    target: &Target,
    tried: &RetryState,
    connecting: impl Future<Output = io::Result<T>>,
) -> Result<Result<T, Failure>, Interrupted> {
    let deadline = responder.client.shared.config.connect_timeout;
    let connecting = timeout(deadline, async {
        tokio::select! {
            biased;
            connection = connecting => connection,
            () = stall(responder, target, tried) => Err(io::ErrorKind::TimedOut.into()),
        }
    });
    let connected = guard(&responder.progress.clock, target, connecting).await?;
    let connected = connected.unwrap_or_else(|_elapsed| Err(io::ErrorKind::TimedOut.into()));
    Ok(connected.map_err(|error| {
        debug!(target = %target.address(), error = &error as &dyn std::error::Error, "cannot connect");
        match error.kind() {
            io::ErrorKind::TimedOut => Failure::ConnectTimeout,
            _ => Failure::Connect,
        }
    }))
}

/// Ejects a target that does not answer a connection, and returns if another target can take the request.
///
/// The control plane reports a lost host too, but not in time if its leader was on that host.
async fn stall(responder: &Responder, target: &Target, tried: &RetryState) {
    sleep(CONNECT_STALL).await;
    target.eject();

    let has_alternative = {
        let (table, now) = (responder.client.shared.table.load(), Instant::now());
        let mut targets = table
            .group(target.group())
            .into_iter()
            .flat_map(|group| &group.targets);
        targets.any(|other| tried.can_use(other, now) && !other.is_full())
    };
    if !has_alternative {
        std::future::pending::<()>().await;
    }
}

fn fail(mut ticket: Ticket, why: Failure) -> Refusal {
    ticket.failed();
    ticket.target().count_gateway_error(ticket.worker());
    Refusal::Target(why)
}

/// Returns the error response for an interrupted request.
fn interrupt(ticket: Ticket, interrupted: Interrupted) -> Refusal {
    let why = match interrupted {
        // The ticket counts this as cut, not as failed.
        Interrupted::Cut => Failure::Cut,
        Interrupted::Expired => Failure::Silent,
    };
    fail(ticket, why)
}
