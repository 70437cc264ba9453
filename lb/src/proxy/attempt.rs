//! Sends a request to successive targets, using their HTTP version.

use std::io;
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::{Duration, Instant};

use http::{Method, request};
use tokio::time::{sleep, timeout};
use tracing::debug;

use super::TargetAnswer;
use super::kind::Kind;
use super::refusal::{Failure, Refusal};
use super::tried::RetryState;
use crate::client::Responder;
use crate::clock::Clock;
use crate::protocol::Protocol;
use crate::request_body::RequestBody;
use crate::target::{Target, Ticket};
use crate::upstream::{Reach, ReplayableBody, SendFailure, TargetConnection, TargetRequest};

/// The maximum idle time of a pooled connection used for a request that cannot be retried.
const MAX_IDLE_WITHOUT_RETRY: Duration = Duration::from_secs(1);
/// A live host accepts a connection within this time, even if the first packet is lost and sent again after a second.
const CONNECT_STALL: Duration = Duration::from_millis(1500);

/// The attempts to send one request.
pub(super) struct Attempts<'a> {
    responder: &'a Responder,
    head: &'a request::Parts,
    kind: Kind,
    body: Option<ReplayableBody>,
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
            body: body.map(ReplayableBody::new),
        }
    }

    /// Returns a copy of a request that can be for an asset.
    pub(super) fn repetition(&self) -> Option<Self> {
        let is_read_only =
            self.body.is_none() && matches!(self.head.method, Method::GET | Method::HEAD);
        is_read_only.then(|| Self::new(self.responder, self.head, None, self.kind))
    }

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
        let Responder { client, progress } = self.responder;
        match self.kind {
            // A gRPC call may be silent for any time between two messages. Pings and the kernel find out
            // whether both sides are still there.
            Kind::Call => progress.clock.stop(),
            _ if self.body.is_some() => progress.clock.upload(),
            _ => {}
        }

        let target = ticket.target();
        let connection = match self.reuse(target, now, tried) {
            Some(connection) => connection,
            // Boxed, because most requests do not need it.
            None => match Box::pin(self.connect(target, tried)).await {
                Ok(Ok(connection)) => connection,
                Ok(Err(why)) => return Ok(tried.unreachable(ticket, why)),
                Err(interrupted) => return Err(interrupt(ticket, interrupted)),
            },
        };

        let request = TargetRequest {
            head: self.head,
            body: self.body.as_ref(),
            forwarded: client.forwarded(tried.may_leave),
            progress,
        };
        let sent_at = Instant::now();
        let result = guard(&progress.clock, target, pin!(connection.send(&request))).await;
        match result {
            Ok(Ok((head, body))) => Ok(Some(TargetAnswer { head, body, ticket })),
            Ok(Err(failure)) => self
                .recover(ticket, &failure, sent_at, tried)
                .map(|()| None),
            // The client has stopped sending, so the target cannot answer yet.
            Err(Interrupted::Expired) if self.body.iter().any(ReplayableBody::waits_for_client) => {
                Err(Refusal::RequestTimeout)
            }
            Err(interrupted) => Err(interrupt(ticket, interrupted)),
        }
    }

    /// Returns whether the request may be sent again after a target may have acted on it (RFC 9110 9.2.1).
    fn is_read_only(&self) -> bool {
        self.head.method.is_safe() && self.body.is_none()
    }

    /// Returns a pooled connection.
    fn reuse(&self, target: &Target, now: Instant, tried: &RetryState) -> Option<TargetConnection> {
        // After one connection has failed, the others to that target may be broken as well.
        if tried.attempts > 0 && !tried.declined {
            return None;
        }

        let worker = self.responder.client.worker;
        let pool_timeout = self.responder.client.shared.config.pool_timeout;
        let connection = match target.protocol() {
            Protocol::Http2 => {
                return target
                    .http2_pool()
                    .take(worker)
                    .map(TargetConnection::Http2);
            }
            Protocol::Http1 if self.is_read_only() => target.pool().take(worker, now, pool_timeout),
            Protocol::Http1 => {
                let age = pool_timeout.min(MAX_IDLE_WITHOUT_RETRY);
                let mut connection = target.pool().take(worker, now, age)?;
                connection.is_confirmed_idle().then_some(connection)
            }
        };
        connection.map(TargetConnection::Http1)
    }

    async fn connect(
        &self,
        target: &Target,
        tried: &RetryState,
    ) -> Result<Result<TargetConnection, Failure>, Interrupted> {
        let connecting =
            TargetConnection::connect(target.address(), target.connector(), target.protocol());
        let connection = connected(self.responder, target, tried, connecting).await?;
        if let Ok(TargetConnection::Http2(connection)) = &connection {
            let worker = self.responder.client.worker;
            target
                .http2_pool()
                .share(worker, connection, || target.is_draining());
        }
        Ok(connection)
    }

    /// Prepares another attempt after a failure.
    ///
    /// # Errors
    /// Fails if the request must not be sent again.
    fn recover(
        &self,
        ticket: Ticket,
        failure: &SendFailure,
        sent_at: Instant,
        tried: &mut RetryState,
    ) -> Result<(), Refusal> {
        let target = ticket.target();
        debug!(target = %target.address(), error = &failure.error as &dyn std::error::Error, "no answer");
        // The client aborted its upload. This is not a target failure.
        if self.body.iter().any(ReplayableBody::broke_off) {
            return Err(Refusal::BadRequest("the request's body is incomplete"));
        }

        let is_suspect =
            sent_at.elapsed() >= self.responder.client.shared.config.crash_suspect_after;
        let may_retry = match failure.reach {
            Reach::Unsent | Reach::Declined => self.body.iter().all(ReplayableBody::is_whole),
            Reach::Sent => self.is_read_only() && tried.may_repeat(target, is_suspect),
            Reach::Answered => false,
        };
        let why = match failure.error.is_malformed() {
            true => Failure::Malformed,
            false => Failure::Closed,
        };
        if !may_retry {
            return Err(fail(ticket, why));
        }

        tried.give_up(ticket, why);
        tried.declined = failure.reach == Reach::Declined;
        Ok(())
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
    mut future: Pin<&mut F>,
) -> Result<F::Output, Interrupted> {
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
    let connected = guard(&responder.progress.clock, target, pin!(connecting)).await?;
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
