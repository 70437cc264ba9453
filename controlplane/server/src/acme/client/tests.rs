//! Calls a CA that is a table of responses. The end-to-end tests in `regions` obtain certificates from Pebble.

use std::convert::Infallible;

use http_body_util::Full;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use instant_acme::{CertificateIdentifier, NewOrder};
use serde_json::json;
use tokio::net::TcpListener;

use super::*;

/// Starts a CA whose responses all have the largest possible `Retry-After`. `change` edits its directory.
async fn authority(change: impl FnOnce(&mut Value)) -> Client {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let base = format!("http://{}", listener.local_addr().unwrap());
    let mut directory = json!({
        "newNonce": format!("{base}/nonce"),
        "newAccount": format!("{base}/account"),
        "newOrder": format!("{base}/order"),
        "renewalInfo": format!("{base}/renewal"),
        "meta": {"termsOfService": "terms.pdf"},
    });
    change(&mut directory);

    let service = hyper::service::service_fn(move |request: Request<Incoming>| {
        let window = json!({"start": "2027-01-01T00:00:00Z", "end": "2027-01-02T00:00:00Z"});
        let (status, body) = match request.uri().path() {
            "/directory" => (200, directory.to_string()),
            "/nonce" | "/account" => (200, String::new()),
            "/renewal/a.b" => (200, json!({"suggestedWindow": window}).to_string()),
            _ => (503, "<html>".to_owned()),
        };
        let response = http::Response::builder()
            .status(status)
            .header("replay-nonce", "nonce")
            .header("location", "account-1")
            .header(RETRY_AFTER, u64::MAX)
            .body(Full::new(Bytes::from(body)))
            .unwrap();
        async move {
            request.into_body().collect().await.unwrap();
            Ok::<_, Infallible>(response)
        }
    });
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let server = hyper::server::conn::http1::Builder::new();
            tokio::spawn(server.serve_connection(TokioIo::new(stream), service.clone()));
        }
    });

    let http = roadstead_client::http::builder(Trust::Host).no_proxy();
    Client {
        http: http.build().unwrap(),
        directory: format!("{base}/directory").parse().unwrap(),
        retry_after: RetryAfter::default(),
    }
}

/// Opens an account whose key was generated as version 0.5.0 did.
async fn stored_account(client: &Client) -> Result<Account, RequestError> {
    let key = roadstead_client::crypto::generate_key().unwrap();
    client.account("account-1", key.serialize_der()).await
}

#[tokio::test]
async fn registration_needs_agreement_to_the_terms() {
    let client = authority(|_| {}).await;
    let error = client.register(None, false).await.unwrap_err();
    assert!(error.to_string().contains("terms.pdf"), "{error}");

    let (url, key) = client.register(Some("a@shop.test"), true).await.unwrap();
    assert_eq!(url, "account-1");
    assert_eq!(client.register_again(key).await.unwrap().id(), url);
}

#[tokio::test]
async fn an_error_page_is_a_busy_authority_with_a_retry_time() {
    let client = authority(|_| {}).await;
    let account = stored_account(&client).await.unwrap();
    let error = account.new_order(&NewOrder::new(&[])).await.err().unwrap();
    assert!(matches!(RequestError::from(error), RequestError::Busy(_)));
    assert!(client.retry_after.of_error().unwrap() > clock::now());
}

#[tokio::test]
async fn a_huge_retry_after_is_limited() {
    let client = authority(|_| {}).await;
    let id = CertificateIdentifier {
        authority_key_identifier: "a".into(),
        serial: "b".into(),
    };
    let account = stored_account(&client).await.unwrap();
    let (_, pause) = account.renewal_info(&id).await.unwrap();
    assert!(pause <= MAX_REQUESTED_PAUSE);
}

#[tokio::test]
async fn a_malformed_directory_is_an_error() {
    let client = authority(|directory| directory["newNonce"] = "not a URL".into()).await;
    let error = stored_account(&client).await.err().unwrap();
    assert!(error.to_string().contains("not a valid URL"), "{error}");
}

#[tokio::test]
async fn requests_stay_on_the_host_of_the_directory() {
    let other = authority(|_| {}).await.directory.join("account").unwrap();
    let client = authority(|directory| directory["newAccount"] = other.as_str().into()).await;
    let error = client.register(None, true).await.unwrap_err();
    assert!(error.to_string().contains("directory's host"), "{error}");
}
