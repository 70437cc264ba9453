//! A minimal fake registry that counts requests and requires a token, as large public registries do.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use rustls::pki_types::PrivateKeyDer;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use crate::image::digest;

/// `user:secret`.
pub(crate) const CREDENTIALS: &str = "dXNlcjpzZWNyZXQ=";
const MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";

pub(crate) struct Registry {
    pub(crate) address: String,
    tls: Option<TlsAcceptor>,
    pub(crate) manifests_served: AtomicUsize,
    /// The number of manifest requests that will fail, alternating between a 503 and a dropped connection.
    pub(crate) faults: AtomicUsize,
    /// The number of token requests that will fail with a 503.
    pub(crate) token_faults: AtomicUsize,
    content: Mutex<Content>,
}

/// The blobs by their digests, and the manifest of `IMAGE:v1`.
#[derive(Default)]
struct Content {
    blobs: BTreeMap<String, Vec<u8>>,
    manifest: Vec<u8>,
}

impl Content {
    fn read(archive: &Path) -> Self {
        let mut content = Self::default();
        let mut archive = tar::Archive::new(std::fs::File::open(archive).unwrap());
        for entry in archive.entries().unwrap() {
            let mut entry = entry.unwrap();
            let path = entry.path().unwrap().display().to_string();
            let mut bytes = Vec::new();
            entry.read_to_end(&mut bytes).unwrap();
            if let Some(hash) = path.strip_prefix("blobs/sha256/") {
                if bytes.starts_with(b"{\"schemaVersion\"") {
                    content.manifest.clone_from(&bytes);
                }
                content.blobs.insert(format!("sha256:{hash}"), bytes);
            }
        }
        content
    }
}

impl Registry {
    /// Serves the image of an archive as `IMAGE:v1`, whatever the image's name.
    pub(crate) async fn start(archive: &Path) -> Arc<Self> {
        Self::on("127.0.0.1:0", archive, None).await
    }

    /// Like `start`, but over TLS with a self-signed certificate.
    pub(crate) async fn start_with_tls(archive: &Path) -> Arc<Self> {
        let own = rcgen::generate_simple_self_signed(["registry".to_owned()]).unwrap();
        let key = PrivateKeyDer::try_from(own.signing_key.serialize_der()).unwrap();
        let ring = Arc::new(roadstead_client::crypto::provider());
        let config = rustls::ServerConfig::builder_with_provider(ring)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![own.cert.der().clone()], key)
            .unwrap();
        Self::on("127.0.0.1:0", archive, Some(Arc::new(config).into())).await
    }

    pub(crate) async fn on(address: &str, archive: &Path, tls: Option<TlsAcceptor>) -> Arc<Self> {
        let listener = TcpListener::bind(address).await.unwrap();
        let this = Arc::new(Self {
            address: listener.local_addr().unwrap().to_string(),
            tls,
            manifests_served: AtomicUsize::new(0),
            faults: AtomicUsize::new(0),
            token_faults: AtomicUsize::new(0),
            content: Mutex::new(Content::read(archive)),
        });
        let server = Arc::clone(&this);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let server = Arc::clone(&server);
                tokio::spawn(async move {
                    match &server.tls {
                        None => server.serve(stream).await,
                        Some(tls) => {
                            if let Ok(stream) = tls.accept(stream).await {
                                server.serve(stream).await;
                            }
                        }
                    }
                });
            }
        });
        this
    }

    /// Replaces the served image.
    pub(crate) fn push(&self, archive: &Path) {
        *self.content.lock() = Content::read(archive);
    }

    /// Makes the tag refer to an index that lists the image.
    pub(crate) fn add_index(&self) {
        let mut content = self.content.lock();
        let entry = serde_json::json!({"mediaType": MANIFEST, "digest": digest(&content.manifest), "size": content.manifest.len()});
        content.manifest = format!(r#"{{"schemaVersion":2,"manifests":[{entry}]}}"#).into_bytes();
    }

    /// Serves one request and closes the connection.
    async fn serve(&self, stream: impl AsyncRead + AsyncWrite + Unpin) {
        let mut stream = BufReader::new(stream);
        let (mut path, mut authorization) = (String::new(), String::new());
        let (mut line, mut is_head) = (String::new(), false);
        // A TLS handshake is not valid UTF-8.
        while let Ok(length) = stream.read_line(&mut line).await
            && length > 2
        {
            let text = line.trim();
            if path.is_empty() {
                is_head = text.starts_with("HEAD ");
                path = text.split(' ').nth(1).unwrap_or("?").to_owned();
            } else if let Some((name, value)) = text.split_once(": ")
                && name.eq_ignore_ascii_case("authorization")
            {
                value.clone_into(&mut authorization);
            }
            line.clear();
        }
        if !path.starts_with('/') {
            let answer = b"HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTPS request to an HTTP server.\n";
            stream.write_all(answer).await.ok();
            // Closing with unread input would reset the connection and discard the response.
            tokio::io::copy(&mut stream, &mut tokio::io::sink())
                .await
                .ok();
            return;
        }
        let Some((status, headers, body)) = self.answer(&path, &authorization) else {
            return;
        };
        if !is_head && status == "200 OK" && path.contains("/manifests/") {
            self.manifests_served.fetch_add(1, Ordering::Relaxed);
        }
        let head = format!(
            "HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n{headers}\r\n",
            body.len()
        );
        stream.write_all(head.as_bytes()).await.unwrap();
        // The client may disconnect early.
        if !is_head {
            stream.write_all(&body).await.ok();
        }
        stream.shutdown().await.ok();
    }

    /// Returns status, headers and body; `None` breaks the connection.
    fn answer(&self, path: &str, authorization: &str) -> Option<(&str, String, Vec<u8>)> {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let realm = format!(
            "www-authenticate: Bearer realm=\"{scheme}://{}/token\",service=\"test\"\r\n",
            self.address
        );
        let fault = |left: usize| left.checked_sub(1);
        let order = Ordering::Relaxed;
        if path.starts_with("/token") {
            if self.token_faults.try_update(order, order, fault).is_ok() {
                return Some(("503 Service Unavailable", String::new(), Vec::new()));
            }
            return Some(match authorization.strip_prefix("Basic ") {
                Some(CREDENTIALS) => (
                    "200 OK",
                    "content-type: application/json\r\n".to_owned(),
                    b"{\"token\":\"open-sesame\"}".to_vec(),
                ),
                _ => ("401 Unauthorized", String::new(), Vec::new()),
            });
        }
        if authorization != "Bearer open-sesame" {
            return Some(("401 Unauthorized", realm, Vec::new()));
        }
        let content = self.content.lock();
        if path == "/v2/box/manifests/v1" {
            match self.faults.try_update(order, order, fault) {
                Ok(left) if left % 2 == 0 => {
                    return Some(("503 Service Unavailable", String::new(), Vec::new()));
                }
                Ok(_) => return None,
                Err(_) => {}
            }
            let kind = format!(
                "content-type: {MANIFEST}\r\ndocker-content-digest: {}\r\n",
                digest(&content.manifest)
            );
            return Some(("200 OK", kind, content.manifest.clone()));
        }
        let blob = path.rsplit('/').next();
        Some(match blob.and_then(|digest| content.blobs.get(digest)) {
            Some(blob) => ("200 OK", String::new(), blob.clone()),
            None => ("404 Not Found", String::new(), Vec::new()),
        })
    }
}
