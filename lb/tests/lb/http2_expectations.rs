//! HTTP/2 clients that send `Expect: 100-continue` (RFC 9110 10.1.1).

use crate::harness::frames::{
    CONTINUE, DATA, END_STREAM, Frame, Frames, HEADERS, OK, RST_STREAM, SERVICE_UNAVAILABLE, frame,
    headers,
};
use crate::harness::{Backend, Lb, body_of, target, text};

/// Builds a request head with these `expect` headers.
fn waiting(expectations: &[&str]) -> Frame {
    let expectations = expectations.iter().map(|expected| ("expect", *expected));
    let fields: Vec<_> = expectations.chain([("content-length", "2")]).collect();
    headers(1, 0, &fields)
}

fn body() -> Frame {
    frame(DATA, END_STREAM, 1, *b"ok")
}

/// Sends the body after 100 Continue, and checks that it is echoed.
async fn exchange(lb: &Lb, expectations: &[&str]) {
    let mut connection = Frames::open(lb.address).await;
    connection.send(waiting(expectations).bytes()).await;
    let interim = connection
        .next_of(&[HEADERS, RST_STREAM], "an interim answer")
        .await;
    assert_eq!((interim.kind, interim.flags & END_STREAM), (HEADERS, 0));
    assert!(interim.payload.starts_with(CONTINUE), "{interim:?}");
    connection.send(body().bytes()).await;
    let answer = connection
        .next_of(&[HEADERS, RST_STREAM], "an answer")
        .await;
    assert!(answer.payload.starts_with(OK), "{answer:?}");
    assert_eq!(connection.next_of(&[DATA], "a body").await.payload, b"ok");
}

#[tokio::test]
async fn continue_is_sent_when_a_target_accepts_the_body() {
    let backend = Backend::echo().await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    for expectations in [
        &["100-continue"][..],
        &["x, 100-Continue"],
        &["x", "100-continue"],
    ] {
        exchange(&lb, expectations).await;
    }
}

#[tokio::test]
async fn continue_is_sent_when_an_http_2_target_accepts_the_body() {
    let backend =
        Backend::http2(usize::MAX, |request| async { text(body_of(request).await) }).await;
    let mut lb = Lb::start(&[]).await;
    let revision = lb.change(|table| {
        table.target_groups[0].protocol_version = "HTTP2".to_owned();
        table.target_groups[0].targets = vec![target("b", backend.address)];
    });
    lb.until(|report| report.table_revision == revision).await;
    exchange(&lb, &["100-continue"]).await;
}

#[tokio::test]
async fn an_early_final_response_replaces_continue() {
    let lb = Lb::start(&[]).await;
    let mut connection = Frames::open(lb.address).await;
    connection.send(waiting(&["100-continue"]).bytes()).await;
    let answer = connection
        .next_of(&[HEADERS, RST_STREAM], "an answer")
        .await;
    assert!(
        answer.payload.starts_with(SERVICE_UNAVAILABLE),
        "{answer:?}"
    );
}

#[tokio::test]
async fn continue_is_not_sent_if_the_body_has_arrived() {
    let backend = Backend::echo().await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let mut connection = Frames::open(lb.address).await;
    connection
        .send([waiting(&["100-continue"]).bytes(), body().bytes()].concat())
        .await;
    let answer = connection
        .next_of(&[HEADERS, RST_STREAM], "an answer")
        .await;
    assert!(answer.payload.starts_with(OK), "{answer:?}");
}
