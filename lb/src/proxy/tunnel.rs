//! Relays bytes in both directions on an upgraded connection.
//!
//! A tunnel holds its ticket until it closes, so draining waits for tunnels as it does for requests, and aborts them at
//! the deadline. An idle tunnel closes after the target timeout. On a TCP listener, keep-alive probes from either side
//! count as activity, as on NLB.

mod keep_alive;
mod pump;

use std::pin::pin;
use std::task::{Poll, ready};
use std::time::Instant;

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::sleep_until;
use tracing::debug;

use crate::access_log::Entry;
use crate::client::Responder;
use crate::clock::{Due, Timer};
use crate::target::Ticket;
use crate::upstream::Stream;
use keep_alive::{CHECKS_PER_TIMEOUT, Probes};
use pump::Pump;

/// A tunnel and the resources inherited from its request.
#[derive(Debug)]
pub(crate) struct Tunnel {
    pub(super) stream: Stream,
    /// Bytes already read from the target.
    pub(super) input: BytesMut,
    pub(super) ticket: Ticket,
    pub(super) entry: Option<Box<Entry>>,
}

/// One side of a relayed connection.
///
/// If dropped before both directions finish, for example at process exit, the connection is aborted. An orderly close
/// would make truncated data look complete.
pub(super) struct Side<S> {
    pub(super) stream: S,
    break_off: fn(&S),
    pub(super) is_whole: bool,
}

impl<S> Side<S> {
    pub(super) fn new(stream: S, break_off: fn(&S)) -> Self {
        Self {
            stream,
            break_off,
            is_whole: false,
        }
    }
}

impl<S> Drop for Side<S> {
    fn drop(&mut self) {
        if !self.is_whole {
            (self.break_off)(&self.stream);
        }
    }
}

impl Tunnel {
    /// Relays until both directions reach EOF, one fails, or the tunnel times out. Returns whether both reached EOF.
    /// `read` holds bytes already read from the client. `tcp` returns the client's socket, if keep-alive probes count.
    pub(crate) async fn run<S>(
        self,
        responder: &Responder,
        near: &mut S,
        read: BytesMut,
        tcp: Option<fn(&S) -> &TcpStream>,
    ) -> bool
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let Self {
            stream,
            input,
            mut ticket,
            mut entry,
        } = self;
        let mut far = Side::new(stream, Stream::break_off);
        let (mut up, mut down) = (Pump::new(read), Pump::new(input));
        let clock = &responder.progress.clock;
        let (mut client_probes, mut target_probes) = (Probes::default(), Probes::default());
        let probe_interval =
            tcp.map(|_| responder.client.shared.config.tcp_timeout / CHECKS_PER_TIMEOUT);
        let next_check = |now: Instant, due: Instant| {
            probe_interval.map_or(due, |interval| due.min(now + interval))
        };

        let began = clock.begin();
        let mut timer = pin!(sleep_until(next_check(began, clock.latest(began)).into()));
        let mut timer = Timer::new(timer.as_mut());
        let is_whole = std::future::poll_fn(|cx| {
            loop {
                let before = (up.moved(), down.moved());
                let polled = (
                    up.poll(near, &mut far.stream, cx),
                    down.poll(&mut far.stream, near, cx),
                );
                if up.moved() > before.0 {
                    clock.touch();
                }
                if down.moved() > before.1 {
                    clock.wrote(&Poll::Ready(Ok(down.moved() - before.1)));
                }
                if down.is_blocked() {
                    clock.wrote(&Poll::Pending);
                }
                match polled {
                    (Poll::Ready(Err(error)), _) | (_, Poll::Ready(Err(error))) => {
                        debug!(client = %responder.client.address, error = &error as &dyn std::error::Error, "tunnel broke");
                        return Poll::Ready(false);
                    }
                    (Poll::Ready(Ok(())), Poll::Ready(Ok(()))) => return Poll::Ready(true),
                    (Poll::Pending, _) | (_, Poll::Pending) => {}
                }
                // The drain deadline aborts a tunnel. Closing the listener does not.
                if ticket.target().is_cut() {
                    return Poll::Ready(false);
                }
                ready!(timer.poll(cx));

                let now = Instant::now();
                if let Some(tcp) = tcp.filter(|_| !down.is_blocked()) {
                    let from_client = client_probes.have_arrived(tcp(near), now);
                    if target_probes.have_arrived(far.stream.tcp(), now) || from_client {
                        clock.touch();
                    }
                }
                match clock.due(now) {
                    Due::At(moment) => timer.set(next_check(now, moment)),
                    Due::Expired(_) | Due::Over(_) => return Poll::Ready(false),
                }
            }
        })
        .await;
        far.is_whole = is_whole;
        if !ticket.target().is_cut() {
            ticket.served();
        }
        if let Some(entry) = &mut entry {
            entry.received(up.moved() as u64);
            entry.sent(down.moved());
        }
        clock.end();
        is_whole
    }
}
