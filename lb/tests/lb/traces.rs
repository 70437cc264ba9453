//! Trace ids reach the target, and spans reach a collector.

use roadstead_lb::Traces;
use serde_json::{Value, json};
use tokio::sync::mpsc;

use crate::harness::{Backend, Lb, body_of, get, target, text, within};

/// Starts a load balancer in front of a target that echoes the trace headers.
async fn traced(sample_percent: f64, collector: Option<&Backend>) -> (Lb, Backend) {
    let backend = Backend::http(|request| async move {
        let header = |name: &str| request.headers()[name].to_str().unwrap();
        text([header("traceparent"), header("x-amzn-trace-id")].join(" "))
    })
    .await;
    let otlp_endpoint = collector.map(|collector| {
        format!("http://{}/v1/traces", collector.address)
            .parse()
            .unwrap()
    });
    let traces = Some(Traces {
        sample_percent,
        otlp_endpoint,
    });
    let lb = Lb::start_with(&[target("b", backend.address)], |config| {
        config.traces = traces;
    })
    .await;
    (lb, backend)
}

#[tokio::test]
async fn each_request_gets_a_trace_of_its_own_in_both_headers() {
    let (lb, _backend) = traced(100.0, None).await;
    let (first, second) = (get(lb.address, "/").await, get(lb.address, "/").await);
    let (first, second) = (first.text(), second.text());
    let trace = &first[3..35];
    assert!(
        first.ends_with(&format!("-01 Root=1-{}-{}", &trace[..8], &trace[8..])),
        "{first}"
    );
    assert!(!second.contains(trace));
}

#[tokio::test]
async fn the_span_of_a_sampled_request_stands_between_client_and_target() {
    let (posted, mut batches) = mpsc::unbounded_channel();
    let collector = Backend::http(move |request| {
        let posted = posted.clone();
        async move {
            posted.send(body_of(request).await).unwrap();
            text("{}")
        }
    })
    .await;
    let (lb, _backend) = traced(0.0, Some(&collector)).await;
    let mut connection = lb.connect().await;
    assert!(connection.get("/unsampled").await.text().contains("-00 "));
    let (trace, parent) = ("0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331");
    let request = format!(
        "GET /a?key=secret HTTP/1.1\r\nHost: h\r\ntraceparent: 00-{trace}-{parent}-01\r\n\r\n"
    );
    connection.send(&request).await;
    let answer = connection.answer().await;
    let batch: Value = serde_json::from_slice(&within(batches.recv()).await.unwrap()).unwrap();
    let span = &batch["resourceSpans"][0]["scopeSpans"][0]["spans"][0];
    assert_eq!(span["traceId"], trace);
    assert_eq!(span["parentSpanId"], parent);
    assert_eq!(span["spanId"], answer.text()[36..52]);
    let path = json!({"key": "url.path", "value": {"stringValue": "/a"}});
    assert!(
        span["attributes"].as_array().unwrap().contains(&path),
        "{span}"
    );
}

#[tokio::test]
async fn a_collector_that_never_answers_holds_up_neither_requests_nor_the_end() {
    let (collector, _arrivals, _release) = Backend::slow().await;
    let (lb, _backend) = traced(100.0, Some(&collector)).await;
    let mut connection = lb.connect().await;
    // More than the queue holds.
    for _ in 0..5000 {
        assert_eq!(connection.get("/").await.status, 200);
    }
    drop(connection);
    lb.stop.cancel();
    within(lb.task).await.unwrap().unwrap();
}
