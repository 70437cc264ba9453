//! Distributed tracing: assigns trace IDs to requests and exports a span for each sampled one.
//!
//! The span queue is bounded and never blocks, so a slow collector causes dropped spans but no added latency.

mod context;
mod otlp;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, SystemTime};

use http::HeaderMap;
use tokio::sync::mpsc;

use crate::config::Traces;
use context::Context;
pub(crate) use otlp::{Exporter, Value};

const QUEUE: usize = 4096;

/// Begins and continues traces.
#[derive(Debug)]
pub(crate) struct Tracer {
    sample_percent: f64,
    queue: Option<Queue>,
}

#[derive(Debug, Clone)]
struct Queue {
    spans: mpsc::Sender<(Context, Outcome)>,
    lost: Arc<AtomicU64>,
}

/// The span of an in-flight request.
#[derive(Debug)]
pub(crate) struct Span {
    context: Context,
    queue: Queue,
}

/// The data recorded in a finished span.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) name: &'static str,
    pub(crate) began: SystemTime,
    pub(crate) took: Duration,
    pub(crate) failed: bool,
    pub(crate) attributes: Vec<(&'static str, Value)>,
}

impl Tracer {
    /// Creates a tracer, and an exporter if an OTLP endpoint is configured.
    pub(crate) fn start(traces: &Traces) -> reqwest::Result<(Self, Option<Exporter>)> {
        let mut tracer = Self {
            sample_percent: traces.sample_percent,
            queue: None,
        };
        let Some(endpoint) = &traces.otlp_endpoint else {
            return Ok((tracer, None));
        };
        let ((spans, queued), lost) = (mpsc::channel(QUEUE), Arc::default());
        let exporter = Exporter::start(endpoint.clone(), queued, Arc::clone(&lost))?;
        tracer.queue = Some(Queue { spans, lost });
        Ok((tracer, Some(exporter)))
    }

    /// Gives a request its trace headers; returns its span, if one is to be sent.
    pub(crate) fn begin(&self, headers: &mut HeaderMap) -> Option<Span> {
        let is_drawn = rand::random_range(0.0..100.0) < self.sample_percent;
        let context = Context::pass_on(headers, Context::random(is_drawn), self.queue.is_some());
        let queue = self.queue.as_ref().filter(|_| context.is_sampled())?;
        Some(Span {
            context,
            queue: queue.clone(),
        })
    }

    /// Returns how many spans were lost since the start.
    pub(crate) fn lost(&self) -> u64 {
        self.queue
            .as_ref()
            .map_or(0, |queue| queue.lost.load(Relaxed))
    }
}

impl Span {
    pub(crate) fn end(self, outcome: Outcome) {
        if self.queue.spans.try_send((self.context, outcome)).is_err() {
            self.queue.lost.fetch_add(1, Relaxed);
        }
    }
}
