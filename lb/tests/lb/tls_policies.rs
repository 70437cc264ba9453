//! A listener's security policy restricts protocol versions, cipher suites and key exchange groups.

use roadstead_proto::lb;
use rustls::version::{TLS12, TLS13};
use rustls::{CipherSuite, HandshakeKind, NamedGroup};

use crate::harness::{Backend, Connection, Lb, TlsClient, certificate, https, target};

const TLS_1_3_SUITES: [u32; 3] = [0x1301, 0x1302, 0x1303];
const P_384: u32 = 24;

fn policy(cipher_suites: &[u32], groups: &[u32]) -> Option<lb::TlsPolicy> {
    Some(lb::TlsPolicy {
        cipher_suites: cipher_suites.to_vec(),
        key_exchange_groups: groups.to_vec(),
    })
}

async fn change(lb: &mut Lb, change: impl FnOnce(&mut lb::Table)) {
    let revision = lb.change(change);
    lb.until(|report| report.table_revision == revision).await;
}

/// Starts a load balancer with one HTTPS listener, which has no policy.
async fn start(backend: &Backend) -> Lb {
    let mut lb = Lb::start(&[target("b", backend.address)]).await;
    let certificates = [certificate("shop", &["shop.example"])];
    change(&mut lb, |table| https(table, &certificates)).await;
    lb
}

#[tokio::test]
async fn a_policy_for_tls_1_3_rejects_tls_1_2_on_new_open_and_resumed_connections() {
    let backend = Backend::text("hello").await;
    let mut lb = start(&backend).await;
    let (old, new) = (TlsClient::of_version(&TLS12), TlsClient::of_version(&TLS13));
    let (mut open_old, mut open_new) =
        (old.connect(lb.address).await, new.connect(lb.address).await);
    assert_eq!(open_old.get("/").await.status, 200);

    change(&mut lb, |table| {
        table.listeners[0].tls_policy = policy(&TLS_1_3_SUITES, &[]);
    })
    .await;
    assert_eq!(open_old.get("/").await.status, 421);
    assert_eq!(open_new.get("/").await.status, 200);
    for protocol in ["HTTPS", "TLS"] {
        change(&mut lb, |table| {
            protocol.clone_into(&mut table.listeners[0].protocol);
        })
        .await;
        // This client has a ticket from its first connection.
        assert!(
            old.shake(lb.address, "shop.example").await.is_err(),
            "{protocol}"
        );
        assert_eq!(new.connect(lb.address).await.get("/").await.status, 200);
    }
}

#[tokio::test]
async fn a_handshake_uses_only_the_listed_suites_and_groups() {
    let backend = Backend::text("hello").await;
    let mut lb = start(&backend).await;
    change(&mut lb, |table| {
        table.listeners[0].tls_policy = policy(&[0x1302, 0xc02c], &[P_384]);
    })
    .await;
    for (version, expected) in [
        (&TLS13, CipherSuite::TLS13_AES_256_GCM_SHA384),
        (&TLS12, CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384),
    ] {
        let mut connection = TlsClient::of_version(version).connect(lb.address).await;
        assert_eq!(connection.get("/").await.status, 200);
        let (_, session) = connection.stream.get_ref().get_ref();
        assert_eq!(session.negotiated_cipher_suite().unwrap().suite(), expected);
        let group = session.negotiated_key_exchange_group().unwrap();
        assert_eq!(group.name(), NamedGroup::secp384r1);
    }
}

#[tokio::test]
async fn a_session_is_resumed_only_under_the_policy_of_its_key_exchange() {
    let backend = Backend::text("hello").await;
    let mut lb = start(&backend).await;
    let client = TlsClient::of_version(&TLS12);
    assert_eq!(client.connect(lb.address).await.get("/").await.status, 200);
    change(&mut lb, |table| {
        table.listeners[0].tls_policy = policy(&[], &[P_384]);
    })
    .await;
    for expected in [HandshakeKind::Full, HandshakeKind::Resumed] {
        let mut connection = client.connect(lb.address).await;
        assert_eq!(connection.get("/").await.status, 200);
        let (_, session) = connection.stream.get_ref().get_ref();
        assert_eq!(session.handshake_kind(), Some(expected));
    }
}

#[tokio::test]
async fn a_policy_cannot_be_skipped_with_the_server_name_of_another_listener() {
    let backend = Backend::text("hello").await;
    let mut lb = start(&backend).await;
    change(&mut lb, |table| {
        let strict = lb::Listener {
            listener_arn: "bank".to_owned(),
            host_names: vec!["bank.example".to_owned()],
            tls_policy: policy(&TLS_1_3_SUITES, &[]),
            ..table.listeners[0].clone()
        };
        table.listeners.push(strict);
    })
    .await;
    let old = TlsClient::of_version(&TLS12);
    assert!(old.shake(lb.address, "bank.example").await.is_err());
    for (version, host, expected) in [
        (&TLS12, "shop.example", 200),
        (&TLS12, "bank.example", 421),
        (&TLS13, "bank.example", 200),
    ] {
        let client = TlsClient::of_version(version);
        let mut connection =
            Connection::over(client.shake(lb.address, "shop.example").await.unwrap());
        connection
            .send(format!("GET / HTTP/1.1\r\nhost: {host}\r\n\r\n"))
            .await;
        assert_eq!(connection.answer().await.status, expected, "{host}");
    }
}
