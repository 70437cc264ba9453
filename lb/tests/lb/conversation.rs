//! Tests how client connections are kept alive and closed.

use std::io::ErrorKind;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::harness::{
    Backend, Connection, Lb, SHORT_TIMEOUT, body_of, free_address, get, request, target, text,
    within,
};

/// Reads until the load balancer closes; fails if it resets the connection.
async fn rest(connection: &mut Connection) -> String {
    let mut rest = String::new();
    let read = connection.stream.read_to_string(&mut rest);
    within(read).await.expect("the connection is not reset");
    rest
}

#[tokio::test]
async fn a_client_that_still_sends_gets_its_answer_and_no_reset() {
    let lb = Lb::start(&[]).await;
    let mut connection = lb.connect().await;
    let length = 512 * 1024;
    connection
        .send(format!(
            "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: {length}\r\n\r\n"
        ))
        .await;
    // Send in parts, so that the response arrives mid-upload.
    for _ in 0..length / 4096 {
        let part = within(connection.stream.write_all(&[b'x'; 4096])).await;
        // The load balancer may finish reading and close first, so allow a broken pipe.
        assert!(part.is_ok() || part.is_err_and(|error| error.kind() == ErrorKind::BrokenPipe));
    }
    let answer = rest(&mut connection).await;
    assert!(answer.starts_with("HTTP/1.1 503 "), "{answer}");
    assert!(answer.contains("\r\nconnection: close\r\n"), "{answer}");
}

#[tokio::test]
async fn expect_continue_gets_an_early_final_response() {
    let lb = Lb::start(&[]).await;
    let mut connection = lb.connect().await;
    connection
        .send("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n")
        .await;
    let answer = rest(&mut connection).await;
    assert!(answer.starts_with("HTTP/1.1 503 "), "{answer}");
}

#[tokio::test]
async fn an_older_client_keeps_its_connection_if_it_asks_for_that() {
    let backend = Backend::text("hello").await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let mut connection = lb.connect().await;
    for _ in 0..3 {
        connection
            .send("GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")
            .await;
        let answer = connection.answer().await;
        assert_eq!(answer.header("connection"), Some("keep-alive"));
        assert_eq!(answer.text(), "hello");
    }
    connection.send("GET / HTTP/1.0\r\n\r\n").await;
    assert_eq!(connection.answer().await.header("connection"), None);
    connection.closed().await;
}

#[tokio::test]
async fn requests_wait_behind_bodies_of_either_framing() {
    let backend = Backend::http(|request| async move { text(body_of(request).await) }).await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let mut connection = lb.connect().await;
    let length = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\none";
    let chunks =
        "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n3\r\ntwo\r\n0\r\n\r\n";
    connection.send([length, chunks].concat().repeat(20)).await;
    for _ in 0..20 {
        assert_eq!(connection.answer().await.text(), "one");
        assert_eq!(connection.answer().await.text(), "two");
    }
    assert_eq!(get(lb.address, "/").await.text(), "");
}

/// Starts a load balancer that responds without a target and has a short client timeout.
async fn answering_itself() -> Lb {
    let change = |config: &mut roadstead_lb::Config| {
        config.client_timeout = 2 * SHORT_TIMEOUT;
    };
    let mut lb = Lb::start_with(&[], change).await;
    lb.answer_itself().await;
    lb
}

#[tokio::test]
async fn a_client_that_asks_for_much_at_once_still_has_its_time_to_keep() {
    let lb = answering_itself().await;
    let mut connection = lb.connect().await;
    // Wait for the connection to free its buffers, so that its task handles all further input in one poll.
    for _ in 0..20 {
        assert_eq!(get(lb.address, "/").await.status, 200);
    }
    let requests = "GET / HTTP/1.1\r\nHost:a\r\n\r\n".repeat(300);
    connection.send(requests + "GET / HT").await;
    for _ in 0..300 {
        assert_eq!(connection.answer().await.status, 200);
    }
    assert_eq!(connection.answer().await.status, 408);
    connection.closed().await;
}

#[tokio::test]
async fn empty_lines_are_no_request_that_takes_too_long() {
    let lb = answering_itself().await;
    let mut connection = lb.connect().await;
    assert_eq!(connection.get("/").await.status, 200);
    connection.send("\r\n\r\n").await;
    assert_eq!(rest(&mut connection).await, "");
}

#[tokio::test]
async fn a_rejected_request_with_a_buffered_body_keeps_its_connection() {
    let lb = Lb::start(&[]).await;
    let mut connection = lb.connect().await;
    for _ in 0..3 {
        let answer = connection.post("/", "a short body").await;
        assert_eq!((answer.status, answer.header("connection")), (503, None));
    }
}

#[tokio::test]
async fn every_response_has_a_date_and_only_our_own_have_a_server_header() {
    let backend = Backend::raw(|mut stream, _number| async move {
        request(&mut stream).await;
        let answer = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
        stream.write_all(answer.as_bytes()).await.unwrap();
    })
    .await;
    let mut lb = Lb::start(&[target("b", backend.address)]).await;
    let relayed = get(lb.address, "/").await;
    assert!(relayed.header("date").is_some() && relayed.header("server").is_none());
    lb.retarget(&[]).await;
    let own = get(lb.address, "/").await;
    assert!(own.header("date").is_some());
    assert_eq!(own.header("server"), Some("roadstead"));
    let mut connection = lb.connect().await;
    connection.send("nonsense\r\n\r\n").await;
    let refused = connection.answer().await;
    assert_eq!(
        (refused.status, refused.header("connection")),
        (400, Some("close"))
    );
    assert!(refused.header("date").is_some());
}

#[tokio::test]
async fn a_withdrawn_node_serves_but_fails_its_health_check_and_ends_keep_alive() {
    let (backend, metrics) = (Backend::text("hello").await, free_address());
    let mut lb = Lb::start_with(&[target("a", backend.address)], |config| {
        config.metrics = Some(metrics);
    })
    .await;
    let mut earlier = lb.connect().await;
    assert_eq!(earlier.get("/").await.header("connection"), None);

    lb.apply(|table| table.is_withdrawn = true).await;
    assert_eq!(get(metrics, "/healthz").await.status, 503);
    for mut connection in [earlier, lb.connect().await] {
        let answer = connection.get("/").await;
        assert_eq!(
            (answer.text(), answer.header("connection")),
            ("hello", Some("close"))
        );
        connection.closed().await;
    }

    lb.apply(|table| table.is_withdrawn = false).await;
    assert_eq!(get(metrics, "/healthz").await.status, 200);
    assert_eq!(lb.connect().await.get("/").await.header("connection"), None);
}
