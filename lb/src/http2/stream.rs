//! The in-flight requests of one HTTP/2 connection.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Instant;

use bytes::Bytes;
use h2::RecvStream;
use h2::server::SendResponse;
use http::Request;
use http_body::Body as _;
use parking_lot::Mutex;
use slab::Slab;
use tracing::debug;

use super::answer::{self, BodySender, Broken};
use crate::client::Responder;
use crate::clock::{Due, Stage};
use crate::hop;
use crate::progress::Progress;
use crate::proxy::{self, Reply};
use crate::request_body::{Http2Upload, RequestBody};

/// Starts a task for each request, and keeps track of them. All of them run on the connection's thread.
#[derive(Clone)]
pub(super) struct Streams {
    /// The connection's progress. Each request has its own.
    connection: Arc<Progress>,
    open: Arc<Mutex<Open>>,
}

#[derive(Default)]
struct Open {
    begun: u64,
    tasks: Slab<(Waker, Arc<Progress>)>,
}

impl Streams {
    pub(super) fn new(connection: &Arc<Progress>) -> Self {
        Self {
            connection: Arc::clone(connection),
            open: Arc::default(),
        }
    }

    /// Returns the number of requests started so far.
    pub(super) fn begun(&self) -> u64 {
        self.open.lock().begun
    }

    /// Wakes every request.
    pub(super) fn wake(&self) {
        for (_, (task, _)) in &self.open.lock().tasks {
            task.wake_by_ref();
        }
    }

    /// Wakes timed-out requests and returns the next deadline, or `None` if no request is in flight.
    pub(super) fn due(&self, now: Instant) -> Option<Due> {
        let open = self.open.lock();
        let moments =
            open.tasks
                .iter()
                .map(|(_, (task, progress))| match progress.clock.due(now) {
                    Due::At(moment) => moment,
                    Due::Expired(moment) => {
                        task.wake_by_ref();
                        moment
                    }
                    Due::Over(_) => {
                        task.wake_by_ref();
                        progress.clock.latest(now)
                    }
                });
        moments.min().map(Due::At)
    }

    /// Starts a task for a request.
    pub(super) fn begin(
        &self,
        responder: Responder,
        request: Request<RecvStream>,
        respond: SendResponse<Bytes>,
    ) {
        self.connection.clock.touch();
        self.open.lock().begun += 1;
        let streams = self.clone();
        tokio::spawn(async move {
            let progress = &responder.progress;
            let open = std::future::poll_fn(|cx| Poll::Ready(streams.remember(progress, cx)));
            let _open = open.await;
            if let Err(error) = answer(&responder, request, respond).await {
                debug!(
                    error = &error as &dyn std::error::Error,
                    "an answer was not sent"
                );
            }
        });
    }

    fn remember(&self, progress: &Arc<Progress>, cx: &Context<'_>) -> StreamGuard<'_> {
        let task = (cx.waker().clone(), Arc::clone(progress));
        let place = self.open.lock().tasks.insert(task);
        StreamGuard {
            streams: self,
            place,
        }
    }
}

/// Unregisters a request when its task ends.
struct StreamGuard<'a> {
    streams: &'a Streams,
    place: usize,
}

impl Drop for StreamGuard<'_> {
    fn drop(&mut self) {
        let mut open = self.streams.open.lock();
        open.tasks.remove(self.place);
        if open.tasks.is_empty() {
            // The connection is now idle, so the client timeout applies.
            self.streams.connection.clock.end();
        }
    }
}

async fn answer(
    responder: &Responder,
    request: Request<RecvStream>,
    mut respond: SendResponse<Bytes>,
) -> Result<(), Broken> {
    let progress = &responder.progress;
    let (mut head, body) = request.into_parts();
    hop::trim(&mut head.headers);
    let body = Http2Upload::new(body, &head.headers, progress);
    let waits = body.as_ref().is_some_and(|body| body.waits);
    let answer = {
        let mut answering = pin!(proxy::answer(
            responder.clone(),
            Box::new(head),
            body.map(RequestBody::Http2)
        ));
        std::future::poll_fn(|cx| {
            if waits {
                // If another task takes the body, that task adds the 100 (Continue), and this one must send it.
                progress.interim.wake(cx);
            }
            let answered = answering.as_mut().poll(cx);
            for interim in progress.interim.take() {
                progress.clock.wrote(&Poll::Ready(Ok(0)));
                if let Err(error) = respond.send_informational(interim) {
                    debug!(
                        error = &error as &dyn std::error::Error,
                        "an interim answer was not sent"
                    );
                }
            }
            match answered {
                Poll::Ready(answer) => Poll::Ready(Ok(answer)),
                // A client that has reset its request does not wait for an answer.
                Poll::Pending => match respond.poll_reset(cx) {
                    Poll::Ready(reset) => {
                        Poll::Ready(Err(reset.map_or_else(Broken::from, Broken::Reset)))
                    }
                    Poll::Pending if progress.clock.stage() == Stage::Over => {
                        Poll::Ready(Err(Broken::Over))
                    }
                    Poll::Pending => Poll::Pending,
                },
            }
        })
        .await?
    };
    let Reply { head, body, .. } = answer;
    let head = answer::head(head, &body);
    let is_end = body.is_end_stream();
    let stream = respond.send_response(head, is_end)?;
    progress.clock.wrote(&Poll::Ready(Ok(0)));
    if is_end {
        return Ok(());
    }
    let mut sending = BodySender::new(&progress.clock, stream, body);
    std::future::poll_fn(|cx| sending.poll(cx)).await
}
