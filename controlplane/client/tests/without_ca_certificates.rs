//! HTTP clients on a host without the ca-certificates package.

use std::process::Command;
use std::sync::Arc;

use reqwest::Certificate;
use roadstead_client::http::{self, Trust};
use roadstead_client::with_causes;
use rustls::pki_types::PrivateKeyDer;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

/// Set in the child process, to the path of its empty trust store.
const STORE: &str = "ROADSTEAD_TEST_TRUST_STORE";

async fn respond(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> std::io::Result<()> {
    if stream.read(&mut [0; 1024]).await? > 0 {
        stream
            .write_all(b"HTTP/1.1 204 x\r\nconnection: close\r\n\r\n")
            .await?;
    }
    stream.shutdown().await
}

#[tokio::test]
async fn only_https_with_the_hosts_authorities_needs_the_package() {
    // The environment selects the trust store, and a process cannot safely change its own.
    let Some(store) = std::env::var_os(STORE) else {
        let store = tempfile::NamedTempFile::new().unwrap();
        let mut child = Command::new(std::env::current_exe().unwrap());
        child
            .env_clear()
            .envs([(STORE, store.path()), ("SSL_CERT_FILE", store.path())]);
        assert!(child.status().unwrap().success());
        return;
    };
    let client = |trust| http::builder(trust).build().unwrap();
    let host = client(Trust::Host);
    let [own, other] =
        [(); 2].map(|()| rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap());
    let key = PrivateKeyDer::try_from(own.signing_key.serialize_der()).unwrap();
    let config =
        rustls::ServerConfig::builder_with_provider(roadstead_client::crypto::provider().into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![own.cert.der().clone()], key);
    let tls = TlsAcceptor::from(Arc::new(config.unwrap()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        respond(listener.accept().await.unwrap().0).await.ok();
        while let Ok((stream, _)) = listener.accept().await {
            if let Ok(stream) = tls.accept(stream).await {
                respond(stream).await.ok();
            }
        }
    });
    host.get(format!("http://{address}")).send().await.unwrap();
    let https = |client: &reqwest::Client| client.get(format!("https://{address}")).send();
    let private = Certificate::from_der(own.cert.der()).unwrap();
    https(&client(Trust::HostAnd(vec![private.clone()])))
        .await
        .unwrap();
    https(&client(Trust::Only(vec![private]))).await.unwrap();
    https(&client(Trust::Unverified)).await.unwrap();
    let error = with_causes(&https(&host).await.unwrap_err());
    assert!(
        error.ends_with("install the ca-certificates package"),
        "{error}"
    );

    std::fs::write(&store, other.cert.pem()).unwrap();
    let error = with_causes(&https(&client(Trust::Host)).await.unwrap_err());
    assert!(error.contains("invalid peer certificate"), "{error}");
    std::fs::write(&store, own.cert.pem()).unwrap();
    https(&host).await.unwrap();
}
