//! Asks EC2's instance metadata service (IMDSv2) whether this spot instance is about to be interrupted.

use std::io;
use std::net::SocketAddr;

use reqwest::{Client, RequestBuilder, StatusCode, redirect};
use serde::Deserialize;

/// Far more than a token or a notice has.
const LONGEST_ANSWER: usize = 1024;

#[derive(Deserialize)]
struct InstanceAction {
    /// `terminate`, `stop` or `hibernate`.
    action: String,
    time: String,
}

pub(super) async fn ask(address: SocketAddr) -> io::Result<Option<String>> {
    // It may be there already: one provider serves the whole process.
    let _ = rustls::crypto::ring::default_provider().install_default();
    // The token must reach nobody else.
    let client = Client::builder()
        .no_proxy()
        .redirect(redirect::Policy::none());
    let client = client
        .tls_certs_only([])
        .build()
        .map_err(io::Error::other)?;
    let request = client
        .put(format!("http://{address}/latest/api/token"))
        .header("content-length", 0);
    let token = fetch(request.header("x-aws-ec2-metadata-token-ttl-seconds", 60)).await?;
    let token = token.ok_or_else(|| io::Error::other("the metadata service gives no token"))?;
    let request = client.get(format!(
        "http://{address}/latest/meta-data/spot/instance-action"
    ));
    let Some(notice) = fetch(request.header("x-aws-ec2-metadata-token", token)).await? else {
        return Ok(None);
    };
    let InstanceAction { action, time } = serde_json::from_slice(&notice)?;
    Ok(Some(format!(
        "EC2 will {action} this spot instance at {time}"
    )))
}

/// Returns the body of the answer; `None` for 404.
async fn fetch(request: RequestBuilder) -> io::Result<Option<Vec<u8>>> {
    let mut answer = request.send().await.map_err(io::Error::other)?;
    match answer.status() {
        StatusCode::OK => {}
        StatusCode::NOT_FOUND => return Ok(None),
        status => {
            return Err(io::Error::other(format!(
                "{} answers {status}",
                answer.url()
            )));
        }
    }
    let mut body = Vec::new();
    while let Some(chunk) = answer.chunk().await.map_err(io::Error::other)? {
        body.extend(chunk);
        if body.len() > LONGEST_ANSWER {
            return Err(io::Error::other(format!(
                "the answer has more than {LONGEST_ANSWER} bytes"
            )));
        }
    }
    Ok(Some(body))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    /// Asks a metadata service on loopback, which gives this answer only for its token.
    async fn asked(status: u16, body: &str) -> io::Result<Option<String>> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let serve = async {
            for (line, header, status, body) in [
                (
                    "PUT /latest/api/token ",
                    "x-aws-ec2-metadata-token-ttl-seconds: 60",
                    200,
                    "t0ken",
                ),
                (
                    "GET /latest/meta-data/spot/instance-action ",
                    "x-aws-ec2-metadata-token: t0ken",
                    status,
                    body,
                ),
            ] {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut head = String::new();
                while !head.ends_with("\r\n\r\n") {
                    head.push(stream.read_u8().await.unwrap().into());
                }
                assert!(head.starts_with(line) && head.contains(header), "{head}");
                let answer = format!("HTTP/1.1 {status} X\r\nconnection: close\r\n\r\n{body}");
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
        };
        tokio::join!(ask(listener.local_addr().unwrap()), serve).0
    }

    #[tokio::test]
    async fn only_an_instance_action_is_a_notice() {
        let action = r#"{"action": "stop", "time": "2026-09-18T08:22:00Z"}"#;
        let notice = asked(200, action).await.unwrap().unwrap();
        assert_eq!(
            notice,
            "EC2 will stop this spot instance at 2026-09-18T08:22:00Z"
        );
        assert_eq!(asked(404, "not found").await.unwrap(), None);
        assert!(asked(401, action).await.is_err());
        assert!(asked(200, "<html>").await.is_err());
        assert!(asked(200, &format!("{action:2000}")).await.is_err());
    }
}
