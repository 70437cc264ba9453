//! Posts spans to a collector in batches, by OTLP/HTTP with JSON. A batch that fails is counted as lost, and is not sent again.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, UNIX_EPOCH};

use http::header::CONTENT_TYPE;
use reqwest::{Client, Url, redirect};
use roadstead_client::http::Trust;
use roadstead_client::with_causes;
use serde::Serialize;
use serde_json::json;
use tokio::sync::mpsc::Receiver;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tracing::{info, warn};

use super::{Context, Outcome};

const BATCH: usize = 512;
/// The delay between batches, unless the next one is already full.
const PAUSE: Duration = Duration::from_millis(200);
/// The timeout for one batch, and for the final flush.
const DEADLINE: Duration = Duration::from_secs(3);
const SPAN_KIND_SERVER: u8 = 2;
const STATUS_CODE_ERROR: u8 = 2;

/// The value of an attribute.
#[derive(Debug, Serialize)]
pub(crate) enum Value {
    #[serde(rename = "stringValue")]
    Text(String),
    #[serde(rename = "intValue")]
    Number(u32),
}

/// The task that sends spans.
#[derive(Debug)]
pub(crate) struct Exporter {
    task: AbortOnDropHandle<()>,
    stop: CancellationToken,
}

impl Exporter {
    pub(super) fn start(
        endpoint: Url,
        queue: Receiver<(Context, Outcome)>,
        lost: Arc<AtomicU64>,
    ) -> reqwest::Result<Self> {
        let client = roadstead_client::http::builder(Trust::Host)
            .timeout(DEADLINE)
            .no_proxy()
            .redirect(redirect::Policy::none());
        let stop = CancellationToken::new();
        let task = tokio::spawn(export(client.build()?, endpoint, queue, lost, stop.clone()));
        Ok(Self {
            task: AbortOnDropHandle::new(task),
            stop,
        })
    }

    /// Flushes queued spans and stops the exporter.
    pub(crate) async fn finish(self) {
        self.stop.cancel();
        if !matches!(timeout(DEADLINE, self.task).await, Ok(Ok(()))) {
            warn!("the last spans were not sent");
        }
    }
}

async fn export(
    client: Client,
    endpoint: Url,
    mut queue: Receiver<(Context, Outcome)>,
    lost: Arc<AtomicU64>,
    stop: CancellationToken,
) {
    let mut is_failing = false;
    loop {
        let mut batch = Vec::new();
        tokio::select! {
            biased;
            count = queue.recv_many(&mut batch, BATCH) => if count == 0 { return },
            () = stop.cancelled() => return,
        }
        let request = client
            .post(endpoint.clone())
            .header(CONTENT_TYPE, "application/json");
        let failure = match request.body(encode(&batch)).send().await {
            Ok(answer) if answer.status().is_success() => None,
            Ok(answer) => Some(format!("the collector answers {}", answer.status())),
            // The URL may have a password.
            Err(error) => Some(with_causes(&error.without_url())),
        };
        match (&failure, is_failing) {
            (Some(error), false) => warn!(
                error,
                "cannot send spans to otlp_endpoint; they are lost until that works again"
            ),
            (None, true) => info!("spans are sent again"),
            (Some(_), true) | (None, false) => {}
        }
        is_failing = failure.is_some();
        if is_failing {
            lost.fetch_add(batch.len() as u64, Relaxed);
        }
        if is_failing || queue.len() < BATCH {
            stop.run_until_cancelled(sleep(PAUSE)).await;
        }
    }
}

fn encode(batch: &[(Context, Outcome)]) -> String {
    let attribute = |(key, value): &(&str, Value)| json!({"key": key, "value": value});
    let spans = batch.iter().map(|(context, outcome)| {
        let began = outcome.began.duration_since(UNIX_EPOCH).unwrap_or_default();
        json!({
            "traceId": format!("{:032x}", context.trace),
            "spanId": format!("{:016x}", context.span),
            "parentSpanId": context.parent.map(|id| format!("{id:016x}")).unwrap_or_default(),
            "name": outcome.name,
            "kind": SPAN_KIND_SERVER,
            "startTimeUnixNano": began.as_nanos().to_string(),
            "endTimeUnixNano": (began + outcome.took).as_nanos().to_string(),
            "attributes": Vec::from_iter(outcome.attributes.iter().map(attribute)),
            "status": {"code": if outcome.failed { STATUS_CODE_ERROR } else { 0 }},
        })
    });
    let name = env!("CARGO_PKG_NAME");
    let request = json!({"resourceSpans": [{
        "resource": {"attributes": [attribute(&("service.name", Value::Text(name.to_owned())))]},
        "scopeSpans": [{
            "scope": {"name": name, "version": env!("CARGO_PKG_VERSION")},
            "spans": Vec::from_iter(spans),
        }],
    }]});
    request.to_string()
}
