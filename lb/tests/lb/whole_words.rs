//! Everything sent reaches the other side, even if a client or target closes early or sends an unusually large message.

use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::harness::frames::{
    DATA, END_STREAM, Frames, HEADERS, PING, RST_STREAM, SERVICE_UNAVAILABLE, frame, get, headers,
};
use crate::harness::{Backend, Connection, Lb, request, target, within};

/// Returns a target that sends this and closes the connection.
async fn saying(answer: impl Into<Vec<u8>>) -> Backend {
    let answer = answer.into();
    Backend::raw(move |mut stream, _number| {
        let answer = answer.clone();
        async move {
            if request(&mut stream).await {
                stream.write_all(&answer).await.unwrap();
            }
        }
    })
    .await
}

const CUT_SHORT: &str = "HTTP/1.1 500 Oops\r\nContent-Length: 100\r\n\r\nwhat went wrong is";

#[tokio::test]
async fn an_answer_that_its_target_cuts_short_comes_as_far_as_it_came() {
    let backend = saying(CUT_SHORT).await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    for _ in 0..20 {
        let mut connection = lb.connect().await;
        connection.send("GET / HTTP/1.1\r\nHost: lb\r\n\r\n").await;
        let mut answer = String::new();
        let read = connection.stream.read_to_string(&mut answer);
        within(read).await.unwrap();
        assert!(answer.starts_with("HTTP/1.1 500 Oops\r\n"), "{answer}");
        assert!(answer.ends_with("\r\n\r\nwhat went wrong is"), "{answer}");
    }
}

#[tokio::test]
async fn an_answer_that_its_target_cuts_short_comes_as_far_as_it_came_over_http_2_too() {
    let backend = saying(CUT_SHORT).await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let mut connection = Frames::open(lb.address).await;
    for stream in [1, 3, 5, 7] {
        connection.send(get(stream).bytes()).await;
        let kinds = [HEADERS, DATA, RST_STREAM];
        let head = connection.next_of(&kinds, "a head").await;
        let part = connection.next_of(&kinds, "a part of the body").await;
        let end = connection.next_of(&kinds, "a reset").await;
        assert_eq!([head.kind, part.kind, end.kind], kinds);
        assert_eq!(part.payload, b"what went wrong is");
    }
}

#[tokio::test]
async fn an_answer_before_the_end_of_an_upload_does_not_reset_its_stream() {
    const PARTS: usize = 40;
    let lb = Lb::start(&[]).await;
    let mut connection = Frames::open(lb.address).await;
    connection.send(headers(1, 0, &[]).bytes()).await;
    let answer = connection.next_of(&[HEADERS], "an answer").await;
    assert!(answer.payload.starts_with(SERVICE_UNAVAILABLE));
    let end = connection.next_of(&[DATA, RST_STREAM], "its end").await;
    assert_eq!((end.kind, end.flags), (DATA, END_STREAM));
    // The client can still send the whole body, although it exceeds the flow-control window.
    for part in 0..PARTS {
        let flags = if part + 1 == PARTS { END_STREAM } else { 0 };
        connection
            .send(frame(DATA, flags, 1, [0; 8192]).bytes())
            .await;
        connection.send(frame(PING, 0, 0, [0; 8]).bytes()).await;
        let next = connection
            .next_of(&[PING, RST_STREAM], "an acknowledgement")
            .await;
        assert_eq!(next.kind, PING, "part {part}");
    }
}

#[tokio::test]
async fn a_client_that_ends_its_side_behind_its_request_gets_the_answer() {
    let (backend, mut arrivals, release) = Backend::slow().await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let mut connection = lb.connect().await;
    connection.send("GET / HTTP/1.1\r\nHost: lb\r\n\r\n").await;
    connection.stream.shutdown().await.unwrap();
    within(arrivals.wait_for(|arrived| *arrived == 1))
        .await
        .unwrap();
    // Give the load balancer time to see the half-close.
    assert!(!connection.has_answer(Duration::from_millis(100)).await);
    release.send_replace(true);
    assert_eq!(connection.answer().await.text(), "slow");
    connection.closed().await;
}

#[tokio::test]
async fn an_answer_may_have_as_many_headers_as_its_target_likes() {
    let many: String = (0..1500)
        .map(|number| format!("x-{number}: {number}\r\n"))
        .collect();
    let answer = format!("HTTP/1.1 200 OK\r\n{many}Content-Length: 2\r\n\r\nok");
    let backend = saying(answer).await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let mut connection = lb.connect().await;
    let answer = connection.get("/").await;
    assert_eq!((answer.status, answer.text()), (200, "ok"));
    assert_eq!(answer.header("x-1499"), Some("1499"));
}

#[tokio::test]
async fn a_426_response_keeps_its_upgrade_header() {
    let backend = saying(
        "HTTP/1.1 426 Upgrade Required\r\nConnection: upgrade, close\r\nUpgrade: websocket\r\nContent-Length: 0\r\n\r\n",
    )
    .await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let answer = Connection::open(lb.address).await.get("/").await;
    assert_eq!(answer.status, 426);
    assert_eq!(answer.header("upgrade"), Some("websocket"));
    assert_eq!(answer.header("connection"), Some("upgrade"));
    // HTTP/2 forbids these headers, and a client would reject them.
    let mut connection = Frames::open(lb.address).await;
    connection.send(get(1).bytes()).await;
    let answer = connection
        .next_of(&[HEADERS, RST_STREAM], "an answer")
        .await;
    assert_eq!(
        (answer.kind, answer.flags & END_STREAM),
        (HEADERS, END_STREAM)
    );
}
