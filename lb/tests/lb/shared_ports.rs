//! Several listeners on one port.

use std::net::SocketAddr;

use roadstead_proto::lb;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::harness::{Authority, Connection, Lb, TlsClient, certificate};

/// Returns a listener that answers with its name, and claims `NAME.example`.
fn named(name: &str, port: u16) -> lb::Listener {
    let response = lb::FixedResponse {
        status_code: 200,
        content_type: String::new(),
        body: name.to_owned(),
        asks_for_password: false,
    };
    lb::Listener {
        listener_arn: name.to_owned(),
        port: port.into(),
        protocol: "HTTP".to_owned(),
        rules: vec![lb::Rule {
            fixed_response: Some(response),
            ..lb::Rule::default()
        }],
        host_names: vec![format!("{name}.example")],
        ..lb::Listener::default()
    }
}

async fn change(lb: &mut Lb, change: impl FnOnce(&mut lb::Table)) {
    let revision = lb.change(change);
    lb.until(|report| report.table_revision == revision).await;
}

/// Starts a load balancer with the listeners `shop`, `blog` and `office`, in that order.
async fn start(adjust: impl FnOnce(&mut lb::Table)) -> Lb {
    let mut lb = Lb::start_with(&[], |config| config.bind = [0, 0, 0, 0].into()).await;
    let port = lb.address.port();
    change(&mut lb, |table| {
        table.listeners = ["shop", "blog", "office"]
            .map(|name| named(name, port))
            .into();
        adjust(table);
    })
    .await;
    lb
}

/// Returns the name of the listener that answered, or else the status.
async fn ask<S: AsyncRead + AsyncWrite + Unpin>(
    connection: &mut Connection<S>,
    host: &str,
) -> String {
    connection
        .send(format!("GET / HTTP/1.1\r\nhost: {host}\r\n\r\n"))
        .await;
    let answer = connection.answer().await;
    match answer.status {
        200 => answer.text().to_owned(),
        status => status.to_string(),
    }
}

#[tokio::test]
async fn each_request_gets_the_rules_access_list_and_counters_of_its_host() {
    let mut lb =
        start(|table| table.listeners[2].allowed_source_ips = vec!["192.0.2.0/24".to_owned()])
            .await;
    let mut connection = lb.connect().await;
    for (host, expected) in [
        ("blog.example", "blog"),
        ("unknown.example", "shop"),
        ("BLOG.example.:80", "blog"),
        ("office.example", "403"),
    ] {
        assert_eq!(ask(&mut connection, host).await, expected, "{host}");
    }
    connection
        .send("GET http://office.example/ HTTP/1.1\r\nhost: blog.example\r\n\r\n")
        .await;
    assert_eq!(connection.answer().await.status, 403);
    lb.until(|report| {
        let counts = report.listeners.iter().map(|listener| {
            (
                listener.arn.as_str(),
                listener.by_load_balancer.iter().sum::<u64>(),
            )
        });
        counts.eq([("blog", 2), ("office", 2), ("shop", 1)])
    })
    .await;
}

#[tokio::test]
async fn a_connection_outlives_the_first_listener_and_gains_no_access_by_that() {
    let mut lb =
        start(|table| table.listeners[2].allowed_source_ips = vec!["192.0.2.0/24".to_owned()])
            .await;
    let (mut first, mut second) = (lb.connect().await, lb.connect().await);
    for connection in [&mut first, &mut second] {
        assert_eq!(ask(connection, "blog.example").await, "blog");
    }
    change(&mut lb, |table| drop(table.listeners.remove(0))).await;
    assert_eq!(ask(&mut first, "blog.example").await, "blog");
    assert_eq!(ask(&mut lb.connect().await, "shop.example").await, "blog");
    change(&mut lb, |table| drop(table.listeners.remove(0))).await;
    assert_eq!(ask(&mut second, "office.example").await, "403");
}

#[tokio::test]
async fn a_client_certificate_cannot_be_skipped_with_another_server_name() {
    let authority = Authority::new();
    let lb = start(|table| {
        for listener in &mut table.listeners {
            let name = &listener.listener_arn;
            table
                .certificates
                .push(certificate(name, &[&format!("{name}.example")]));
            listener.certificate_arns = vec![name.clone()];
            "HTTPS".clone_into(&mut listener.protocol);
        }
        table.listeners[2]
            .client_authority
            .clone_from(&authority.pem);
    })
    .await;
    let connect = async |client: &TlsClient, name| {
        Connection::over(client.shake(lb.address, name).await.unwrap())
    };
    let (anyone, employee) = (TlsClient::new(), TlsClient::known_to(&authority));

    let mut connection = connect(&anyone, "blog.example").await;
    assert_eq!(ask(&mut connection, "shop.example").await, "shop");
    assert_eq!(ask(&mut connection, "unknown.example").await, "blog");
    assert_eq!(ask(&mut connection, "office.example").await, "421");

    let mut connection = connect(&employee, "office.example").await;
    assert_eq!(ask(&mut connection, "office.example").await, "office");
    let mut connection = connect(&anyone, "office.example").await;
    connection
        .try_send("GET / HTTP/1.1\r\nhost: office.example\r\n\r\n")
        .await;
    assert!(connection.try_answer().await.is_none());
}

#[tokio::test]
async fn a_listener_with_an_address_is_reached_only_there() {
    let lb = start(|table| table.listeners[1].addresses = vec!["127.0.0.2".to_owned()]).await;
    let mut own = Connection::open(SocketAddr::from(([127, 0, 0, 2], lb.address.port()))).await;
    assert_eq!(ask(&mut own, "shop.example").await, "blog");
    assert_eq!(ask(&mut lb.connect().await, "blog.example").await, "shop");
}
