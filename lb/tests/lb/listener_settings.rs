//! A listener's idle timeout and header filter, TLS listeners, and health checks on a separate port.

use std::time::Duration;

use crate::harness::{
    Backend, Http2, Lb, TlsClient, certificate, free_address, https, target, text,
};

async fn set_idle_timeout(lb: &mut Lb, seconds: u32) {
    let revision = lb.change(|table| table.listeners[0].idle_timeout_seconds = seconds);
    lb.until(|report| report.table_revision == revision).await;
}

#[tokio::test]
async fn a_short_idle_timeout_ends_requests_and_idle_connections() {
    let (backend, _requests, _release) = Backend::slow().await;
    let mut lb = Lb::start(&[target("b", backend.address)]).await;
    set_idle_timeout(&mut lb, 1).await;
    let mut idle = lb.connect().await;
    assert_eq!(lb.connect().await.get("/").await.status, 504);
    assert_eq!(Http2::connect(lb.address).await.get("/").await.0, 504);
    idle.closed().await;
}

#[tokio::test]
async fn a_long_idle_timeout_overrides_the_nodes_timeout() {
    let (backend, _requests, release) = Backend::slow().await;
    let timeout = Duration::from_millis(100);
    let mut lb = Lb::start_with(&[target("b", backend.address)], |config| {
        config.target_timeout = timeout;
    })
    .await;
    set_idle_timeout(&mut lb, 120).await;
    let mut connection = lb.connect().await;
    connection
        .send("GET / HTTP/1.1\r\nhost: shop\r\n\r\n")
        .await;
    assert!(!connection.has_answer(5 * timeout).await);
    release.send(true).unwrap();
    assert_eq!(connection.answer().await.status, 200);
}

#[tokio::test]
async fn a_tls_listener_passes_decrypted_bytes_on() {
    let backend = Backend::text("hello").await;
    let mut lb = Lb::start(&[target("b", backend.address)]).await;
    let revision = lb.change(|table| {
        https(table, &[certificate("shop", &["shop.example"])]);
        table.listeners[0].protocol = "TLS".to_owned();
    });
    lb.until(|report| report.table_revision == revision).await;
    // An HTTPS listener would choose HTTP/2.
    let client = TlsClient::new().offering(&[b"h2"]);
    assert_eq!(
        client.connect(lb.address).await.get("/").await.text(),
        "hello"
    );
}

#[tokio::test]
async fn headers_with_invalid_names_are_dropped_on_request() {
    let backend = Backend::http(|request| async move {
        let arrived = ["x-user", "x_user"].map(|name| request.headers().contains_key(name));
        text(format!("{arrived:?}"))
    })
    .await;
    let mut lb = Lb::start(&[target("b", backend.address)]).await;
    for (drops, expected) in [(false, "[true, true]"), (true, "[true, false]")] {
        let revision = lb.change(|table| table.listeners[0].drops_invalid_headers = drops);
        lb.until(|report| report.table_revision == revision).await;
        let mut connection = lb.connect().await;
        connection
            .send("GET / HTTP/1.1\r\nhost: shop\r\nx-user: a\r\nx_user: b\r\n\r\n")
            .await;
        assert_eq!(connection.answer().await.text(), expected);
    }
}

#[tokio::test]
async fn health_checks_use_their_own_port() {
    let backend = Backend::text("healthy").await;
    let mut lb = Lb::start(&[]).await;
    let mut closed = target("b", free_address());
    closed.address = backend.address.ip().to_string();
    closed.health_check_port = backend.address.port().into();
    lb.change(|table| {
        table.target_groups[0].health_check = Some(Default::default());
        table.target_groups[0].targets = vec![closed];
    });
    lb.until_state("b", "healthy").await;
    assert_eq!(lb.connect().await.get("/").await.status, 502);
}
