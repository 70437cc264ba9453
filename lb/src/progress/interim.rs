//! Queues interim (1xx) responses for an HTTP/2 client (RFC 9110 15.2). hyper's HTTP/1.1 server cannot send them.

use std::task::{Context, Waker};

use http::Response;
use parking_lot::Mutex;

/// Maximum bytes of interim responses forwarded per request, because the client might not read them. Each counts as at
/// least `MIN_BYTES`.
const MAX_BYTES: usize = 16 * 1024;
const MIN_BYTES: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct Interim(Mutex<Queue>);

#[derive(Debug, Default)]
struct Queue {
    bytes: usize,
    responses: Vec<Response<()>>,
    /// The task that sends the responses, if another task may add one.
    sender: Option<Waker>,
}

impl Interim {
    /// Registers the current task to be woken when a response is added.
    pub(crate) fn wake(&self, cx: &Context<'_>) {
        self.0.lock().sender = Some(cx.waker().clone());
    }

    /// Queues a response, unless it exceeds the byte limit.
    pub(crate) fn add(&self, response: Response<()>) {
        let headers = response.headers().iter();
        let bytes: usize = headers
            .map(|(name, value)| name.as_str().len() + value.len())
            .sum();

        let mut queue = self.0.lock();
        let total = queue.bytes + bytes.max(MIN_BYTES);
        if total <= MAX_BYTES {
            queue.bytes = total;
            queue.responses.push(response);
            queue.sender.iter().for_each(Waker::wake_by_ref);
        }
    }

    /// Drains the queue.
    pub(crate) fn take(&self) -> Vec<Response<()>> {
        std::mem::take(&mut self.0.lock().responses)
    }
}
