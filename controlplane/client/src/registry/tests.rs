use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use futures_util::TryStreamExt as _;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;

use super::*;

/// Starts a server and returns its address. `respond` maps a request's text to a status and a body, which is the location for a 307.
async fn serve(respond: impl Fn(&str) -> (u16, String) + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (mut stream, mut request) = (BufReader::new(stream), String::new());
            while stream.read_line(&mut request).await.unwrap() > 2 {}
            let length = request
                .lines()
                .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            (&mut stream)
                .take(length.unwrap_or(0))
                .read_to_string(&mut request)
                .await
                .unwrap();
            let (status, body) = respond(&request);
            let header = match status {
                307 => format!("location: {body}\r\n"),
                401 => format!(
                    "www-authenticate: Bearer realm=\"http://{address}/token\",service=\"r\"\r\n"
                ),
                // These carry up to four bytes of a blob of ten.
                203 | 206 => {
                    let offset = body.get(..1).unwrap_or("8").parse::<u8>().unwrap();
                    format!(
                        "content-range: bytes {offset}-9/10\r\ncontent-length: {}\r\n",
                        10 - offset
                    )
                }
                _ => String::new(),
            };
            let response =
                format!("HTTP/1.1 {status} x\r\n{header}connection: close\r\n\r\n{body}");
            stream.write_all(response.as_bytes()).await.ok();
        }
    });
    address.to_string()
}

async fn connect(address: String, user: &str) -> Result<RemoteRepository, RepositoryError> {
    let image = Reference::with_tag(address, "shop/web".into(), "1".into());
    RemoteRepository::connect(
        &image,
        RegistryAuth::Basic(user.into(), "t&1".into()),
        Transport::Http,
    )
    .await
}

#[tokio::test]
async fn an_outage_of_the_token_service_is_not_a_rejection() {
    for (status, is_rejection) in [
        (503, false),
        (429, false),
        (200, false),
        (401, true),
        (403, true),
    ] {
        let address = serve(move |request| {
            (
                if request.starts_with("GET /token") {
                    status
                } else {
                    401
                },
                String::new(),
            )
        })
        .await;
        let error = connect(address, "user").await.unwrap_err();
        assert!(
            error.to_string().starts_with("the token service returned"),
            "{error}"
        );
        assert_eq!(error.is_rejection(), is_rejection, "{error}");
    }
}

#[tokio::test]
async fn an_identity_token_is_exchanged_again_when_access_expires() {
    const FORM: &str = "scope=repository%3Ashop%2Fweb%3Apull&service=r&grant_type=refresh_token&client_id=roadstead&refresh_token=t%261";
    // Each token is valid for one request.
    let valid = AtomicU32::new(1);
    let address = serve(move |request| {
        let token = valid.load(Relaxed);
        if request.starts_with("POST /token ") && request.ends_with(FORM) {
            (200, format!(r#"{{"access_token":"{token}"}}"#))
        } else if request.contains(&format!("Bearer {token}")) {
            valid.fetch_add(1, Relaxed);
            (200, "{}".to_owned())
        } else {
            (401, String::new())
        }
    });
    let repository = connect(address.await, IDENTITY_TOKEN).await.unwrap();
    let digest = repository.manifest("1").await.unwrap().digest;
    let blob = repository.blob(&digest).await.unwrap();
    assert_eq!(blob.map_ok(Vec::from).try_concat().await.unwrap(), b"{}");
}

#[tokio::test]
async fn a_manifest_must_match_its_digest_and_the_size_limit() {
    let address = serve(|request| {
        (
            200,
            " ".repeat(if request.contains("/large") {
                MAX_BODY_BYTES + 1
            } else {
                1
            }),
        )
    });
    let repository = connect(address.await, "user").await.unwrap();
    assert_eq!(repository.digest("1").await.unwrap(), None);
    let digest = format_digest("sha512", &Sha512::digest(" "));
    assert_eq!(repository.manifest(&digest).await.unwrap().digest, digest);
    for (reference, expected) in [("sha256:00", "not sha256:00"), ("large", "is larger than")] {
        let error = repository.manifest(reference).await.unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[tokio::test]
async fn the_target_of_a_redirect_gets_no_credentials() {
    let storage = serve(|request| {
        (
            if request.contains("authorization") {
                500
            } else {
                401
            },
            String::new(),
        )
    })
    .await;
    let address = serve(move |request| {
        if request.starts_with("GET /token") {
            (200, r#"{"token":"t"}"#.to_owned())
        } else if request.contains("Bearer t") {
            (307, format!("http://{storage}/object"))
        } else {
            (401, String::new())
        }
    });
    let repository = connect(address.await, "user").await.unwrap();
    let error = repository.manifest("1").await.unwrap_err();
    let expected =
        "the registry returned 401 Unauthorized; check the image's name and the credentials";
    assert_eq!(error.to_string(), expected);
}

#[tokio::test]
async fn a_broken_download_continues_only_at_its_offset_and_while_it_advances() {
    async fn download(respond: fn(usize) -> (u16, &'static str)) -> Option<Vec<u8>> {
        let address = serve(move |request| {
            let range = request.split_once("range: bytes=");
            let (status, body) = respond(range.map_or(0, |(_, rest)| rest[..1].parse().unwrap()));
            (status, body.to_owned())
        });
        let repository = connect(address.await, "user").await.unwrap();
        let chunks = repository.blob("sha256:0").await.unwrap();
        chunks.map_ok(Vec::from).try_concat().await.ok()
    }

    let whole = download(|offset| (206, &"0123456789"[offset..10.min(offset + 4)]));
    assert_eq!(whole.await.unwrap(), b"0123456789");
    assert_eq!(download(|_| (203, "0123")).await, None);
    assert_eq!(download(|_| (206, "0123")).await, None);
    let stalls = download(|offset| (206, ["0123", "4567", ""][offset / 4]));
    assert_eq!(stalls.await, None);
}
