//! Conformance tests for an HTTP/1.1 intermediary (RFC 9110 and RFC 9112). Each table row tests one rule and is named
//! after its section.
//!
//! Known deviations, which the tables omit:
//!
//! - No `Via` header is sent to targets (9110 7.6.3), because some would disable compression. ALB omits it too.
//! - Higher minor versions (9110 2.5) and empty elements in a list of codings (9110 5.6.1) are rejected.
//! - An HTTP/1.1 client gets no interim responses (9110 15.2; see `interim.rs`), except the load balancer's own 100
//!   (9110 10.1.1), and that only if `100-continue` is its last expectation, on a line of its own.
//! - `OPTIONS http://a` is forwarded as `OPTIONS /`, not `OPTIONS *` (9112 3.2.4).

mod answers;
mod bodies;
mod connections;
mod passed_on;
mod recorder;
mod refused;
mod whole_answers;

use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::harness::{Backend, Connection, Lb, body_of, request, target, text, within};
use answers::answers;
use recorder::Recorder;
use refused::refused;

/// Returns everything received until the connection is closed or reset.
async fn all_of(connection: &mut Connection) -> String {
    let mut bytes = Vec::new();
    drop(within(connection.stream.read_to_end(&mut bytes)).await);
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Reports all failures together, so that one run shows them all.
fn assert_none(failures: &[String]) {
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

/// Prints the current rule's name if the test panics, for example on a timeout.
struct Rule(&'static str);

impl Drop for Rule {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the rule is {}", self.0);
        }
    }
}

/// Checks that the next response has `status` and closes the connection. The error holds the unexpected data.
async fn last_is(connection: &mut Connection, status: u16) -> Result<(), String> {
    let answer = connection.head().await;
    let is_it = answer.as_ref().is_some_and(|answer| {
        // RFC 9110 15.5.6: a 405 must include `Allow`.
        let says_what_may_be = status != 405 || answer.header("allow").is_some();
        answer.status == status && answer.header("connection") == Some("close") && says_what_may_be
    });
    // Return early, because reading to EOF would hang on an open connection.
    if !is_it {
        return Err(format!("{answer:?}"));
    }
    let rest = all_of(connection).await;
    match rest.contains("HTTP/1.1") {
        true => Err(rest),
        false => Ok(()),
    }
}

#[tokio::test]
async fn an_invalid_request_is_rejected_and_closes_its_connection() {
    let backend = Backend::text("hello").await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let mut failures = Vec::new();
    for (name, request, status) in refused() {
        let _rule = Rule(name);
        let mut connection = lb.connect().await;
        connection.send(&request).await;
        if let Err(answer) = last_is(&mut connection, status).await {
            let start = String::from_utf8_lossy(&request[..request.len().min(200)]).into_owned();
            failures.push(format!("{name}: {start:?} is answered {answer}"));
        }
    }
    assert_none(&failures);
    assert_eq!(backend.connections(), 0);
}

/// Sends a request and returns it as the target received it, or an error if it was not forwarded.
async fn passed(recorder: &mut Recorder, lb: &Lb, request: &str) -> Result<String, String> {
    recorder.forget();
    let mut connection = lb.connect().await;
    connection.send(request).await;
    let answer = connection.head().await;
    if !matches!(&answer, Some(answer) if answer.status == 204) {
        return Err(format!("it is answered {answer:?}"));
    }
    Ok(recorder.next().await)
}

#[tokio::test]
async fn a_target_receives_the_request_without_hop_by_hop_headers() {
    let mut recorder = Recorder::start().await;
    let lb = Lb::start(&[target("b", recorder.address())]).await;
    let mut failures = Vec::new();
    let fields = passed_on::FIELDS.map(|(name, fields, sees)| {
        let request = format!("GET / HTTP/1.1\r\nHost: a\r\n{fields}\r\n\r\n");
        (name, request, sees)
    });
    let others = passed_on::OTHERS.map(|(name, request, sees)| (name, request.to_owned(), sees));
    for (name, request, sees) in fields.into_iter().chain(others) {
        let _rule = Rule(name);
        match passed(&mut recorder, &lb, &request).await {
            Ok(seen) => {
                let failed = sees.iter().filter_map(|sees| sees.fails(&seen));
                failures.extend(failed.map(|failed| format!("{name}: {failed}")));
            }
            Err(failed) => failures.push(format!("{name}: {failed}")),
        }
    }
    assert_none(&failures);
}

#[tokio::test]
async fn a_target_gets_the_first_line_in_the_form_that_is_for_it() {
    let mut recorder = Recorder::start().await;
    let lb = Lb::start(&[target("b", recorder.address())]).await;
    let mut failures = Vec::new();
    for (name, line, expected) in passed_on::LINES {
        let _rule = Rule(name);
        let request = format!("{line}\r\nHost: a\r\n\r\n");
        let seen = passed(&mut recorder, &lb, &request).await;
        let is_expected = seen.as_ref().is_ok_and(|seen| {
            seen.starts_with(&format!("{expected}\r\n")) && seen.matches("host: a\r\n").count() == 1
        });
        if !is_expected {
            failures.push(format!("{name}: {seen:?}"));
        }
    }
    assert_none(&failures);
}

#[tokio::test]
async fn a_target_gets_the_whole_body_in_a_framing_of_its_own() {
    let mut recorder = Recorder::start().await;
    let lb = Lb::start(&[target("b", recorder.address())]).await;
    let mut failures = Vec::new();
    for (name, fields, body, sees, expected) in bodies::BODIES {
        let _rule = Rule(name);
        let request = format!("POST / HTTP/1.1\r\nHost: a\r\n{fields}\r\n\r\n{body}");
        match passed(&mut recorder, &lb, &request).await {
            Ok(seen) => {
                let failed = sees.iter().filter_map(|sees| sees.fails(&seen));
                failures.extend(failed.map(|failed| format!("{name}: {failed}")));
                if !seen.ends_with(&format!("\r\n\r\n{expected}")) {
                    failures.push(format!("{name}: {seen:?} does not end with {expected:?}"));
                }
            }
            Err(failed) => failures.push(format!("{name}: {failed}")),
        }
    }
    for (name, head, line) in bodies::OF_OTHERS {
        let _rule = Rule(name);
        let request = format!("{head}\r\nContent-Length: 2\r\n\r\nhi");
        let seen = passed(&mut recorder, &lb, &request).await;
        let is_whole = |seen: &String| seen.contains(line) && seen.ends_with("\r\n\r\nhi");
        if !seen.as_ref().is_ok_and(is_whole) {
            failures.push(format!("{name}: {seen:?}"));
        }
    }
    assert_none(&failures);
}

/// Starts a target that responds to `/N` with `answers[N]` and then closes the connection.
async fn answering(answers: Vec<String>) -> Backend {
    let answers = std::sync::Arc::new(answers);
    Backend::raw(move |mut stream, _| {
        let answers = std::sync::Arc::clone(&answers);
        async move {
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                if matches!(stream.read_buf(&mut head).await, Ok(0) | Err(_)) {
                    return;
                }
            }
            let path = str::from_utf8(&head).unwrap().split(' ').nth(1).unwrap();
            let number: usize = path[1..].parse().unwrap();
            stream.write_all(answers[number].as_bytes()).await.unwrap();
        }
    })
    .await
}

/// Strips the `date` and `connection: close` headers added by the load balancer. The response must have exactly one
/// date.
fn without_ours(answer: &str) -> String {
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or((answer, ""));
    let dates = head.to_ascii_lowercase().matches("\r\ndate: ").count();
    if dates != 1 {
        return answer.to_owned();
    }
    let is_ours = |line: &&str| {
        !line.starts_with("date: ") && !line.eq_ignore_ascii_case("connection: close")
    };
    let lines: Vec<&str> = head.split("\r\n").filter(is_ours).collect();
    format!("{}\r\n\r\n{body}", lines.join("\r\n"))
}

#[tokio::test]
async fn a_client_receives_the_targets_response_or_an_error() {
    let cases = answers();
    let given = cases.iter().map(|case| case.answer.clone());
    let backend = answering(given.collect()).await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let mut failures = Vec::new();
    for (number, case) in cases.iter().enumerate() {
        let _rule = Rule(case.name);
        let mut connection = lb.connect().await;
        connection.send(case.form.request(number)).await;
        let got = without_ours(&all_of(&mut connection).await);
        if !case.gets.is(&got) {
            let (name, answer) = (case.name, &case.answer);
            failures.push(format!("{name}: {answer:?} comes as {got:?}"));
        }
    }
    assert_none(&failures);
}

#[tokio::test]
async fn an_answer_to_the_end_of_its_connection_does_not_end_with_a_reset() {
    let backend = Backend::raw(|mut stream, _| async move {
        assert!(request(&mut stream).await);
        let answer = b"HTTP/1.1 200 OK\r\n\r\nhi";
        stream.write_all(answer).await.unwrap();
        socket2::SockRef::from(&stream)
            .set_linger(Some(Duration::ZERO))
            .unwrap();
    })
    .await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let mut connection = lb.connect().await;
    connection
        .send("GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
        .await;
    // RFC 9112 8: the response must not look complete. If the reset arrives first, the result is a 502.
    let answer = all_of(&mut connection).await;
    assert!(!answer.ends_with("\r\n0\r\n\r\n"), "{answer:?}");
}

/// Sends a request head, then the body once the target has received the head.
async fn begun(recorder: &mut Recorder, lb: &Lb, fields: &str, body: &str) -> Connection {
    recorder.forget();
    let mut connection = lb.connect().await;
    let head = format!("POST / HTTP/1.1\r\nHost: a\r\n{fields}\r\n\r\n");
    connection.send(head).await;
    recorder.next().await;
    connection.send(body).await;
    connection
}

#[tokio::test]
async fn a_body_that_is_none_is_refused_and_never_whole_for_its_target() {
    let mut recorder = Recorder::of_parts().await;
    let lb = Lb::start(&[target("b", recorder.address())]).await;
    let mut failures = Vec::new();
    for (name, fields, body, max) in bodies::BROKEN {
        let _rule = Rule(name);
        let mut connection = begun(&mut recorder, &lb, fields, body).await;
        let answer = last_is(&mut connection, 400).await;
        let got = recorder.next().await;
        if answer.is_err() || !max.starts_with(&got) {
            failures.push(format!(
                "{name}: the target gets {got:?}, and the client {answer:?}"
            ));
        }
    }
    assert_none(&failures);
}

#[tokio::test]
async fn a_body_that_breaks_off_is_never_whole_for_its_target() {
    let mut recorder = Recorder::of_parts().await;
    let lb = Lb::start(&[target("b", recorder.address())]).await;
    let mut failures = Vec::new();
    for (name, fields, body, max) in bodies::SHORT {
        let _rule = Rule(name);
        drop(begun(&mut recorder, &lb, fields, body).await);
        let got = recorder.next().await;
        if !max.starts_with(&got) {
            failures.push(format!("{name}: the target gets {got:?}"));
        }
    }
    assert_none(&failures);
}

#[tokio::test]
async fn only_clients_that_expect_100_continue_receive_it() {
    let mut recorder = Recorder::of_parts().await;
    let lb = Lb::start(&[target("b", recorder.address())]).await;
    let mut failures = Vec::new();
    for (name, head, sent, is_supported_key) in bodies::EXPECTATIONS {
        let _rule = Rule(name);
        recorder.forget();
        let mut connection = lb.connect().await;
        connection.send(format!("{head}\r\n\r\n{sent}")).await;
        let rest = match head.contains("Content-Length") {
            true => &"hi"[sent.len()..],
            false => "",
        };
        // Any unexpected 100 (Continue) has been sent by the time the target has the head.
        let head = recorder.next().await;
        let mut statuses = Vec::new();
        if is_supported_key {
            statuses.push(connection.head().await.map(|answer| answer.status));
        }
        connection.send(rest).await;
        statuses.push(connection.head().await.map(|answer| answer.status));
        let expected = [Some(100), Some(204)];
        if statuses != expected[usize::from(!is_supported_key)..] {
            failures.push(format!("{name}: {statuses:?}"));
            continue;
        }
        let body = recorder.next().await;
        if head.contains("expect: ") || body != format!("{sent}{rest}") {
            failures.push(format!("{name}: {head:?} {body:?}"));
        }
    }
    assert_none(&failures);
}

#[tokio::test]
async fn pipelined_requests_are_answered_completely_and_in_order() {
    let backend = Backend::http(|request| async move {
        let line = format!("{} {} ", request.method(), request.uri().path());
        text([line.as_bytes(), &body_of(request).await].concat())
    })
    .await;
    let lb = Lb::start(&[target("b", backend.address)]).await;
    let mut failures = Vec::new();
    for (name, requests, expected) in connections::SEQUENCES {
        let _rule = Rule(name);
        let mut connection = lb.connect().await;
        connection
            .send(format!("{requests}{}", connections::REFUSED))
            .await;
        let mut answers = Vec::new();
        while let Some(answer) = connection.try_answer().await {
            answers.push(format!("{} {}", answer.status, answer.text()));
        }
        if answers != expected {
            failures.push(format!("{name}: {answers:?}"));
        }
    }
    assert_none(&failures);
}

#[tokio::test]
async fn a_targets_connection_is_used_again_as_its_answer_lets_it() {
    let mut failures = Vec::new();
    for (name, answer, is_used_again) in connections::OF_TARGETS {
        let _rule = Rule(name);
        let backend = Backend::raw(move |mut stream, _| async move {
            while request(&mut stream).await {
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
        })
        .await;
        let lb = Lb::start(&[target("b", backend.address)]).await;
        let mut connection = lb.connect().await;
        let first = connection.get("/").await.status;
        let second = connection.get("/").await.status;
        let is_one = backend.connections() == 1;
        if is_one != is_used_again || first != second {
            failures.push(format!(
                "{name}: {first}, {second}; one connection: {is_one}"
            ));
        }
    }
    assert_none(&failures);
}
