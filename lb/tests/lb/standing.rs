//! Passive health checks: how the outcome of a request affects later requests to the same target.

use std::time::Duration;

use roadstead_proto::lb;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use crate::harness::{Backend, Lb, SHORT_TIMEOUT, free_address, get, target, within};
use crate::sight::metric;

const GET: &str = "GET / HTTP/1.1\r\nHost: lb\r\n\r\n";

#[tokio::test]
async fn requests_that_wait_together_do_not_use_up_their_attempts_on_a_target_that_is_away() {
    let away = free_address();
    let mut lb = Lb::start(&[target("b", away)]).await;
    let revision = lb.change(|table| {
        table.target_groups[0].waiting = 10;
        table.target_groups[0].waiting_seconds = 60;
    });
    lb.until(|report| report.table_revision == revision).await;
    let mut waiting = Vec::new();
    for _ in 0..3 {
        let mut connection = lb.connect().await;
        connection.send(GET).await;
        waiting.push(connection);
    }
    for connection in &mut waiting {
        assert!(!connection.has_answer(Duration::from_millis(700)).await);
    }
    // The target comes back.
    let listener = TcpListener::bind(away).await.unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut head = [0; 1024];
                while matches!(stream.read(&mut head).await, Ok(1..)) {
                    let answer = b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nback";
                    stream.write_all(answer).await.unwrap();
                }
            });
        }
    });
    for connection in &mut waiting {
        assert_eq!(connection.answer().await.text(), "back");
    }
}

#[tokio::test]
async fn a_target_that_lets_requests_wait_one_after_the_other_gets_none_for_a_while() {
    let hangs = Backend::raw(|mut stream, _| async move {
        let mut head = [0; 1024];
        while matches!(stream.read(&mut head).await, Ok(1..)) {}
    })
    .await;
    let answers = Backend::text("hello").await;
    let metrics = free_address();
    let targets = [
        target("hangs", hangs.address),
        target("answers", answers.address),
    ];
    let mut lb = Lb::start_with(&targets, |config| {
        config.workers = 1;
        config.target_timeout = SHORT_TIMEOUT;
        config.metrics = Some(metrics);
    })
    .await;
    let series = format!(
        "roadstead_lb_target_ejected{{target_group=\"web\",target=\"{}\"}}",
        hangs.address
    );
    assert_eq!(metric(metrics, &series).await, "0");
    let mut statuses = Vec::new();
    for _ in 0..10 {
        statuses.push(get(lb.address, "/").await.status);
    }
    statuses.sort_unstable();
    assert_eq!(statuses, [[200; 5], [504; 5]].concat());
    assert_eq!(metric(metrics, &series).await, "1");
    for _ in 0..10 {
        assert_eq!(get(lb.address, "/").await.status, 200);
    }
    let is_supported_key = |report: &lb::TargetReport| {
        report.target_id == "hangs" && report.last_probe.contains("ejected for")
    };
    lb.until(|report| report.targets.iter().any(is_supported_key))
        .await;
}

/// Returns a listener whose queue is full, so that the kernel drops further attempts to connect, as a lost host does.
async fn unresponsive() -> (TcpListener, TcpStream) {
    let socket = TcpSocket::new_v4().unwrap();
    // An earlier test may have left connections on the port in TIME_WAIT.
    socket.set_reuseaddr(true).unwrap();
    socket.bind(free_address()).unwrap();
    let listener = socket.listen(0).unwrap();
    let queued = TcpStream::connect(listener.local_addr().unwrap()).await;
    (listener, queued.unwrap())
}

#[tokio::test]
async fn a_request_leaves_a_target_that_answers_no_connection() {
    let (lost, _queued) = unresponsive().await;
    let (lost, live) = (lost.local_addr().unwrap(), Backend::text("hello").await);
    let metrics = free_address();
    let targets = [target("lost", lost), target("live", live.address)];
    let lb = Lb::start_with(&targets, |config| {
        config.workers = 1;
        config.connect_timeout = Duration::from_hours(1);
        config.metrics = Some(metrics);
    })
    .await;

    let mut client = lb.connect().await;
    for _ in 0..10 {
        assert_eq!(client.post("/", "body").await.text(), "hello");
    }
    let labels = format!("{{target_group=\"web\",target=\"{lost}\"}}");
    for name in ["ejected", "retried_requests_total"] {
        let series = format!("roadstead_lb_target_{name}{labels}");
        assert_eq!(metric(metrics, &series).await, "1", "{name}");
    }
}

#[tokio::test]
async fn a_request_keeps_waiting_for_the_only_target() {
    let (slow, _queued) = unresponsive().await;
    let lb = Lb::start(&[target("slow", slow.local_addr().unwrap())]).await;
    let mut client = lb.connect().await;
    client.send(GET).await;
    assert!(!client.has_answer(Duration::from_secs(2)).await);

    slow.accept().await.unwrap();
    let (mut stream, _) = within(slow.accept()).await.unwrap();
    assert_ne!(stream.read(&mut [0; 1024]).await.unwrap(), 0);
    let answer = b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nlate";
    stream.write_all(answer).await.unwrap();
    assert_eq!(client.answer().await.text(), "late");
}

#[tokio::test]
async fn overflow_from_a_full_target_is_rejected_and_not_sent_to_a_failing_one() {
    let (slow, mut arrivals, release) = Backend::slow().await;
    let gone = free_address();
    let mut lb = Lb::start(&[target("slow", slow.address)]).await;
    let mut first = lb.connect().await;
    first.send(GET).await;
    within(arrivals.wait_for(|arrived| *arrived == 1))
        .await
        .unwrap();
    let check = lb::HealthCheck {
        protocol: "TCP".to_owned(),
        interval_seconds: 1,
        timeout_seconds: 1,
        healthy_threshold: 2,
        unhealthy_threshold: 2,
        ..lb::HealthCheck::default()
    };
    lb.change(|table| {
        let group = &mut table.target_groups[0];
        group.targets.push(target("gone", gone));
        group.requests_per_target = 1;
        group.health_check = Some(check);
    });
    lb.until_state("slow", "healthy").await;
    lb.until_state("gone", "unhealthy").await;
    let answer = get(lb.address, "/").await;
    assert_eq!(
        (answer.status, answer.header("retry-after")),
        (503, Some("1"))
    );
    release.send_replace(true);
    assert_eq!(first.answer().await.status, 200);
}
