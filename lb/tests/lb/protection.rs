//! Limits on slow or greedy clients, and queueing of requests that wait for a target.

use std::time::{Duration, Instant};

use roadstead_lb::Config;
use roadstead_proto::lb;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};

use crate::harness::frames::{
    DATA, END_STREAM, Frame, Frames, RST_STREAM, SETTINGS, WINDOW_UPDATE, frame, get as get_frame,
};
use crate::harness::{
    Answer, Backend, Connection, Http2, Lb, SHORT_TIMEOUT, body_of, get, target, text, within,
};

const GET: &str = "GET / HTTP/1.1\r\nHost: lb\r\n\r\n";
const POST: &str = "POST / HTTP/1.1\r\nHost: lb\r\nContent-Length: 1000\r\n\r\n";

async fn with_group(change: impl FnOnce(&mut lb::TargetGroup), targets: &[lb::Target]) -> Lb {
    let mut lb = Lb::start_with(targets, |config| config.workers = 1).await;
    let revision = lb.change(|table| change(&mut table.target_groups[0]));
    lb.until(|report| report.table_revision == revision).await;
    lb
}

async fn with_listener(change: impl FnOnce(&mut lb::Listener)) -> (Lb, Backend) {
    let backend = Backend::text("hello").await;
    let mut lb = Lb::start(&[target("b", backend.address)]).await;
    let revision = lb.change(|table| change(&mut table.listeners[0]));
    lb.until(|report| report.table_revision == revision).await;
    (lb, backend)
}

fn slow_clients(config: &mut Config) {
    config.target_timeout = SHORT_TIMEOUT;
    config.min_client_rate = 1000;
}

#[tokio::test]
async fn a_body_that_stops_half_way_is_a_408_and_no_failure_of_the_target() {
    let backend = Backend::http(|request| async move { text(body_of(request).await) }).await;
    let mut lb = Lb::start_with(&[target("b", backend.address)], slow_clients).await;
    let mut connection = lb.connect().await;
    connection.send(format!("{POST}half")).await;
    let answer = connection.answer().await;
    assert_eq!(answer.status, 408);
    assert_eq!(answer.header("connection"), Some("close"));
    connection.closed().await;
    assert_eq!(lb.connect().await.post("/", "whole").await.status, 200);
    lb.until_counts([1, 0, 0, 0]).await;
}

#[tokio::test]
async fn a_body_that_trickles_in_below_the_least_rate_is_a_408() {
    let backend = Backend::http(|request| async move { text(body_of(request).await) }).await;
    let lb = Lb::start_with(&[target("b", backend.address)], slow_clients).await;
    let mut connection = lb.connect().await;
    connection.send(POST).await;
    // At this pace the whole body would take twenty seconds.
    let trickle = async {
        while !connection.has_answer(Duration::from_millis(20)).await {
            connection.send("x").await;
        }
    };
    within(trickle).await;
    assert_eq!(connection.answer().await.status, 408);
}

/// Reads an HTTP/2 response at `part` bytes every 5 ms. Returns the number of bytes received and the last frame.
async fn take(lb: &Lb, part: u32) -> (usize, Frame) {
    let mut connection = Frames::open(lb.address).await;
    // RFC 9113 6.9.2: start with a window of `part` bytes, and replenish it after each DATA frame.
    let window = [&[0, 4][..], &part.to_be_bytes()].concat();
    connection.send(frame(SETTINGS, 0, 0, window).bytes()).await;
    connection.send(get_frame(1).bytes()).await;
    let mut taken = 0;
    let mut pace = tokio::time::interval(Duration::from_millis(5));
    loop {
        let next = connection.next_of(&[DATA, RST_STREAM], "an answer").await;
        if next.kind == RST_STREAM || next.flags & END_STREAM > 0 {
            return (taken + next.payload.len(), next);
        }
        taken += next.payload.len();
        pace.tick().await;
        let more = frame(WINDOW_UPDATE, 0, 1, part.to_be_bytes());
        connection.send(more.bytes()).await;
    }
}

#[tokio::test]
async fn an_answer_over_http_2_may_be_taken_as_slowly_as_the_least_rate_and_no_slower() {
    const LENGTH: usize = 12_000;
    let backend = Backend::http(|_request| async { text(vec![b'x'; LENGTH]) }).await;
    let slow = |config: &mut Config| {
        config.target_timeout = SHORT_TIMEOUT;
        config.min_client_rate = 400;
    };
    let lb = Lb::start_with(&[target("b", backend.address)], slow).await;
    // At 4,000 bytes per second, the response takes twice the inactivity timeout.
    let (taken, end) = take(&lb, 20).await;
    assert_eq!((taken, end.kind), (LENGTH, DATA));
    // 200 bytes per second is too slow.
    let (taken, end) = take(&lb, 1).await;
    assert!(taken < LENGTH && end.kind == RST_STREAM, "{taken}");
}

#[tokio::test]
async fn a_client_may_trickle_once_its_target_answers() {
    let talks = |mut stream: TcpStream, _number| async move {
        let mut upload = Vec::new();
        while !upload.ends_with(b"0\r\n\r\n") {
            if upload.ends_with(b"first\r\n") {
                let head = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
                stream.write_all(head).await.unwrap();
            }
            stream.read_buf(&mut upload).await.unwrap();
        }
        stream.write_all(b"3\r\nend\r\n0\r\n\r\n").await.unwrap();
    };
    let backend = Backend::raw(talks).await;
    let lb = Lb::start_with(&[target("b", backend.address)], slow_clients).await;
    let mut connection = lb.connect().await;
    let head = "POST / HTTP/1.1\r\nHost: lb\r\nTransfer-Encoding: chunked\r\n\r\n";
    connection.send(format!("{head}5\r\nfirst\r\n")).await;
    assert_eq!(connection.head().await.unwrap().status, 200);
    // Trickle for twice the inactivity timeout.
    let mut pace = tokio::time::interval(Duration::from_millis(50));
    for _ in 0..60 {
        pace.tick().await;
        connection.send("1\r\nx\r\n").await;
    }
    connection.send("0\r\n\r\n").await;
    let mut rest = [0; 13];
    within(connection.stream.read_exact(&mut rest))
        .await
        .unwrap();
    assert_eq!(&rest, b"3\r\nend\r\n0\r\n\r\n");
}

#[tokio::test]
async fn an_answer_over_http_1_reaches_a_client_that_takes_it_slowly() {
    const LENGTH: usize = 8 * 1024 * 1024;
    let backend = Backend::http(|_request| async { text(vec![b'x'; LENGTH]) }).await;
    let lb = Lb::start_with(&[target("b", backend.address)], slow_clients).await;
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(16 * 1024).unwrap();
    let stream = within(socket.connect(lb.address)).await.unwrap();
    let mut connection = Connection::over(stream);
    connection.send(GET).await;
    let head = connection.head().await.unwrap();
    assert_eq!(head.header("content-length"), Some(&*LENGTH.to_string()));
    // Read 800,000 bytes in twice the inactivity timeout. The total is far less than the kernel could
    // buffer.
    let mut taken = 0;
    let mut pace = tokio::time::interval(SHORT_TIMEOUT / 50);
    for _ in 0..100 {
        pace.tick().await;
        let mut part = vec![0; 8000];
        taken += within(connection.stream.read(&mut part)).await.unwrap();
    }
    let mut rest = vec![0; LENGTH - taken];
    within(connection.stream.read_exact(&mut rest))
        .await
        .unwrap();
}

#[tokio::test]
async fn half_a_head_is_a_408_and_silence_is_nothing() {
    let change = |config: &mut Config| config.client_timeout = SHORT_TIMEOUT;
    let lb = Lb::start_with(&[], change).await;
    let mut halting = lb.connect().await;
    halting.send("GET / HTTP/1.1\r\nHost:").await;
    let mut silent = lb.connect().await;
    assert_eq!(halting.answer().await.status, 408);
    assert!(silent.try_answer().await.is_none());
}

#[tokio::test]
async fn one_address_has_no_more_connections_than_it_may() {
    let backend = Backend::text("hello").await;
    let change = |config: &mut Config| config.max_connections_per_address = 2;
    let lb = Lb::start_with(&[target("b", backend.address)], change).await;
    let (mut first, mut second) = (lb.connect().await, lb.connect().await);
    assert_eq!(first.get("/").await.status, 200);
    assert_eq!(second.get("/").await.status, 200);
    lb.connect().await.closed().await;
    drop(first);
    let again = async {
        loop {
            let mut third = lb.connect().await;
            third.try_send(GET).await;
            if let Some(answer) = third.try_answer().await {
                return answer.status;
            }
        }
    };
    assert_eq!(within(again).await, 200);
}

#[tokio::test]
async fn a_connection_ends_after_its_requests_with_notice() {
    let backend = Backend::text("hello").await;
    let change = |config: &mut Config| config.max_requests_per_connection = 2;
    let lb = Lb::start_with(&[target("b", backend.address)], change).await;
    let mut connection = lb.connect().await;
    assert_eq!(connection.get("/").await.header("connection"), None);
    let last = connection.get("/").await;
    assert_eq!(
        (last.status, last.header("connection")),
        (200, Some("close"))
    );
    connection.closed().await;

    let mut http2 = Http2::connect(lb.address).await;
    for _ in 0..2 {
        assert_eq!(http2.get("/").await.0, 200);
    }
    http2.closed().await;
}

#[tokio::test]
async fn a_connection_ends_at_its_age_with_notice() {
    let backend = Backend::text("hello").await;
    let change = |config: &mut Config| config.max_connection_age = Duration::from_nanos(1);
    let lb = Lb::start_with(&[target("b", backend.address)], change).await;
    let answer = get(lb.address, "/").await;
    assert_eq!(
        (answer.status, answer.header("connection")),
        (200, Some("close"))
    );
}

#[tokio::test]
async fn requests_above_the_concurrency_limit_are_rejected() {
    let (backend, mut arrivals, release) = Backend::slow().await;
    let change = |config: &mut Config| {
        config.workers = 1;
        config.max_requests = 1;
    };
    let lb = Lb::start_with(&[target("b", backend.address)], change).await;
    let address = lb.address;
    let first = tokio::spawn(async move { get(address, "/").await.status });
    within(arrivals.wait_for(|number| *number == 1))
        .await
        .unwrap();
    let shed = get(address, "/").await;
    assert_eq!((shed.status, shed.header("retry-after")), (503, Some("1")));
    release.send_replace(true);
    assert_eq!(within(first).await.unwrap(), 200);
    assert_eq!(get(address, "/").await.status, 200);
}

/// Sends requests until one gets a 429, and returns that response. `remaining` must succeed, and at most one more for each second
/// after `since`.
async fn use_up_allowance(lb: &Lb, since: Instant, remaining: u64) -> Answer {
    let mut successes = 0;
    loop {
        let answer = get(lb.address, "/").await;
        if answer.status == 429 {
            assert!(successes >= remaining, "only {successes} succeeded");
            return answer;
        }
        assert_eq!(answer.status, 200);
        successes += 1;
        assert!(successes <= remaining + since.elapsed().as_secs());
    }
}

#[tokio::test]
async fn a_rate_limited_client_gets_a_429_with_retry_after() {
    let (lb, _backend) = with_listener(|listener| {
        listener.requests_per_second = 1;
        listener.burst = 2;
    })
    .await;
    // A new connection still counts as the same client.
    let answer = use_up_allowance(&lb, Instant::now(), 2).await;
    assert_eq!(answer.header("retry-after"), Some("1"));
}

#[tokio::test]
async fn a_rate_limit_that_counts_another_region_as_one_client_is_reported() {
    for is_trusted in [false, true] {
        let (mut lb, _backend) = with_listener(|listener| {
            (listener.requests_per_second, listener.burst) = (1, 1);
        })
        .await;
        let proxies = Vec::from_iter(is_trusted.then(|| "127.0.0.1/32".to_owned()));
        let revision = lb.change(|table| table.listeners[0].trusted_proxies = proxies);
        lb.until(|report| report.table_revision == revision).await;

        let mut rejected = 0;
        for client in 0..50 {
            let mut connection = lb.connect().await;
            let request = format!(
                "GET / HTTP/1.1\r\nhost: a\r\nx-roadstead-stay: 1\r\nx-forwarded-for: 192.0.2.{client}\r\n\r\n"
            );
            connection.try_send(&request).await;
            rejected += u32::from(connection.try_answer().await.unwrap().status == 429);
        }

        let revision = lb.change(|_table| {});
        let report = lb.until(|report| report.table_revision == revision).await;
        assert_eq!(rejected == 0, is_trusted);
        assert_eq!(report.warning().contains("--trusted-proxies"), !is_trusted);
        assert_eq!(report.trouble, "");
    }
}

#[tokio::test]
async fn a_new_table_does_not_reset_a_clients_rate_limit() {
    let (mut lb, _backend) = with_listener(|listener| {
        listener.requests_per_second = 1;
        listener.burst = 1;
    })
    .await;
    let started = Instant::now();
    assert_eq!(get(lb.address, "/").await.status, 200);
    lb.apply(|_table| {}).await;
    use_up_allowance(&lb, started, 0).await;
}

#[tokio::test]
async fn a_denied_client_is_disconnected_without_a_response() {
    let (mut lb, _backend) = with_listener(|listener| {
        listener.denied_source_ips = vec!["127.0.0.0/8".to_owned()];
    })
    .await;
    let mut refused = lb.connect().await;
    refused.try_send(GET).await;
    assert!(refused.try_answer().await.is_none());
    let revision = lb.change(|table| {
        table.listeners[0].denied_source_ips.clear();
        table.listeners[0].allowed_source_ips = vec!["127.0.0.1/32".to_owned()];
    });
    lb.until(|report| report.table_revision == revision).await;
    assert_eq!(get(lb.address, "/").await.status, 200);
}

#[tokio::test]
async fn a_full_target_makes_requests_wait_and_no_more_of_them_than_may() {
    let (backend, mut arrivals, release) = Backend::slow().await;
    let change = |group: &mut lb::TargetGroup| {
        group.requests_per_target = 1;
        group.waiting = 1;
        group.waiting_seconds = 60;
    };
    let lb = with_group(change, &[target("b", backend.address)]).await;
    let address = lb.address;
    let both = [0, 1].map(|_| tokio::spawn(async move { get(address, "/").await.status }));
    within(arrivals.wait_for(|number| *number == 1))
        .await
        .unwrap();
    // One of the two requests is queued now, or will be shortly. The queue is then full.
    let shed = async {
        loop {
            let mut third = Connection::open(address).await;
            third.send(GET).await;
            if third.has_answer(Duration::from_millis(100)).await {
                return third.answer().await;
            }
        }
    };
    let shed = within(shed).await;
    assert_eq!((shed.status, shed.header("retry-after")), (503, Some("1")));
    assert_eq!(*arrivals.borrow(), 1, "the target has one request");
    release.send_replace(true);
    for one in both {
        assert_eq!(within(one).await.unwrap(), 200);
    }
}

#[tokio::test]
async fn a_full_target_without_a_queue_is_a_503() {
    let (backend, mut arrivals, release) = Backend::slow().await;
    let change = |group: &mut lb::TargetGroup| group.requests_per_target = 1;
    let lb = with_group(change, &[target("b", backend.address)]).await;
    let address = lb.address;
    let first = tokio::spawn(async move { get(address, "/").await.status });
    within(arrivals.wait_for(|number| *number == 1))
        .await
        .unwrap();
    let answer = get(address, "/").await;
    assert_eq!(
        (answer.status, answer.header("retry-after")),
        (503, Some("1"))
    );
    release.send_replace(true);
    assert_eq!(within(first).await.unwrap(), 200);
}

#[tokio::test]
async fn a_request_that_has_no_target_waits_for_one_to_come() {
    let change = |group: &mut lb::TargetGroup| {
        group.waiting = 10;
        group.waiting_seconds = 60;
    };
    let mut lb = with_group(change, &[]).await;
    let mut waiting = lb.connect().await;
    waiting.send(GET).await;
    let backend = Backend::text("at last").await;
    lb.retarget(&[target("b", backend.address)]).await;
    assert_eq!(waiting.answer().await.text(), "at last");
    lb.until_counts([1, 0, 0, 0]).await;
}

#[tokio::test]
async fn a_queued_request_times_out_after_the_groups_limit() {
    let change = |group: &mut lb::TargetGroup| {
        group.waiting = 10;
        group.waiting_seconds = 1;
    };
    let mut lb = with_group(change, &[]).await;
    assert_eq!(get(lb.address, "/").await.status, 503);
    lb.until_counts([0, 0, 1, 0]).await;
}

/// Returns the `paused_until` value for a pause that starts now, in milliseconds since the epoch.
fn pause(duration: Duration) -> i64 {
    let end = std::time::SystemTime::now() + duration;
    let end = end.duration_since(std::time::UNIX_EPOCH).unwrap();
    i64::try_from(end.as_millis()).unwrap()
}

#[tokio::test]
async fn a_paused_group_holds_its_requests_until_it_goes_on() {
    let backend = Backend::text("hello").await;
    let change = |group: &mut lb::TargetGroup| {
        group.waiting = 10;
        group.paused_until = pause(Duration::from_secs(3600));
    };
    let mut lb = with_group(change, &[target("b", backend.address)]).await;
    let mut held = lb.connect().await;
    held.send(GET).await;
    // A request that was sent later, on the same thread, is held as well.
    let mut second = lb.connect().await;
    second.send(GET).await;
    assert_eq!(backend.connections(), 0);
    let revision = lb.change(|table| table.target_groups[0].paused_until = 0);
    lb.until(|report| report.table_revision == revision).await;
    assert_eq!(held.answer().await.status, 200);
    assert_eq!(second.answer().await.status, 200);
}

/// Clients retry unanswered requests, so the abandoned request must not run in addition to the retry.
#[tokio::test]
async fn a_held_request_whose_client_has_gone_reaches_no_target() {
    let backend = Backend::http(|request| async move { text(body_of(request).await) }).await;
    let change = |group: &mut lb::TargetGroup| {
        group.waiting = 10;
        group.paused_until = pause(Duration::from_secs(3600));
    };
    let mut lb = with_group(change, &[target("b", backend.address)]).await;
    let waiting = |report: &lb::NodeReport| report.target_groups[0].waiting;
    let mut gone = lb.connect().await;
    gone.send(format!("{POST}{}", "x".repeat(1000))).await;
    lb.until(|report| waiting(report) == 1).await;
    drop(gone);
    lb.until(|report| waiting(report) == 0).await;
    let revision = lb.change(|table| table.target_groups[0].paused_until = 0);
    lb.until(|report| report.table_revision == revision).await;
    assert_eq!(lb.connect().await.post("/", "again").await.status, 200);
    lb.until_counts([1, 0, 0, 0]).await;
    assert_eq!(backend.connections(), 1);
}

#[tokio::test]
async fn of_a_paused_group_no_more_requests_wait_than_may() {
    let backend = Backend::text("hello").await;
    let change = |group: &mut lb::TargetGroup| {
        group.waiting = 1;
        group.paused_until = pause(Duration::from_secs(3600));
    };
    let lb = with_group(change, &[target("b", backend.address)]).await;
    let (mut first, mut second) = (lb.connect().await, lb.connect().await);
    first.send(GET).await;
    second.send(GET).await;
    let answer = tokio::select! {
        answer = first.answer() => answer,
        answer = second.answer() => answer,
    };
    assert_eq!(answer.status, 503);
    assert_eq!(answer.header("retry-after"), Some("1"));
    assert_eq!(backend.connections(), 0);
}

#[tokio::test]
async fn a_pause_ends_by_itself() {
    let backend = Backend::text("hello").await;
    let change = |group: &mut lb::TargetGroup| group.waiting = 10;
    let mut lb = with_group(change, &[target("b", backend.address)]).await;
    // A busy machine may miss the short pause, so fall back to a longer one.
    for length in [300, 3000] {
        let until = pause(Duration::from_millis(length));
        let revision = lb.change(|table| table.target_groups[0].paused_until = until);
        lb.until(|report| report.table_revision == revision).await;
        let came_in_time = pause(Duration::ZERO) < until;
        assert_eq!(get(lb.address, "/").await.status, 200);
        assert!(pause(Duration::ZERO) >= until, "it was sent on too early");
        if came_in_time {
            return;
        }
    }
    panic!("each pause was over before its request came");
}

/// Returns the address that the target sees for a client of the dual-stack listener, or `None` if the client is rejected.
async fn forwarded_for(lb: &Lb, address: &str) -> Option<String> {
    let address = std::net::SocketAddr::new(address.parse().unwrap(), lb.address.port());
    let mut connection = Connection::open(address).await;
    connection.try_send(GET).await;
    let answer = connection.try_answer().await?;
    Some(answer.text().to_owned())
}

#[tokio::test]
async fn allow_and_deny_lists_cover_both_address_families_of_a_listener() {
    let backend = Backend::http(|request| async move {
        text(request.headers()["x-forwarded-for"].as_bytes().to_vec())
    })
    .await;
    let targets = [target("a", backend.address)];
    let mut lb = Lb::start_with(&targets, |config| config.bind = "::".parse().unwrap()).await;

    for (allowed, denied, ipv4, ipv6) in [
        ("", "", true, true),
        ("192.0.2.0/24", "", false, false),
        ("::1/128", "", false, true),
        ("", "::/0", true, false),
        // `localhost` resolves to both.
        ("127.0.0.1/32", "", true, true),
        ("", "127.0.0.0/8", false, false),
    ] {
        let list = |range: &str| Vec::from_iter(range.split_whitespace().map(str::to_owned));
        lb.apply(|table| {
            table.listeners[0].allowed_source_ips = list(allowed);
            table.listeners[0].denied_source_ips = list(denied);
        })
        .await;
        for (address, is_admitted) in [("127.0.0.1", ipv4), ("::1", ipv6)] {
            assert_eq!(
                forwarded_for(&lb, address).await.as_deref(),
                is_admitted.then_some(address),
                "allowed: {allowed}, denied: {denied}"
            );
        }
    }
}
