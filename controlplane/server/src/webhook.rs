//! Calls user-provided URLs for alarms and deployment hooks.
//!
//! Requests originate on a server, so they must not reach its cloud's metadata service. Addresses are checked after DNS
//! resolution, connections are pinned to those addresses, and redirects and proxies are disabled.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::LazyLock;
use std::time::Duration;

use reqwest::Url;
use roadstead_client::delivery::Sender;
use roadstead_client::http::Trust;
use roadstead_client::with_causes;

pub(crate) const JSON: (&str, &str) = ("content-type", "application/json");
const DEADLINE: Duration = Duration::from_secs(10);
const MAX_ANSWER_SIZE: usize = 64 * 1024;
const MAX_URL_LENGTH: usize = 1024;
/// EC2's metadata service in IPv6, which is not link-local.
const EC2_METADATA: Ipv6Addr = Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254);

/// For hooks, alarm URLs, capacity providers and the audit log.
static SENDER: LazyLock<Sender> = LazyLock::new(Sender::without_error_text);

/// Parses a URL and runs the checks that need no DNS lookup.
pub(crate) fn check(url: &str) -> Result<Url, String> {
    if url.len() > MAX_URL_LENGTH {
        return Err(format!(
            "a URL may have at most {MAX_URL_LENGTH} characters"
        ));
    }
    let url = Url::parse(url).map_err(|error| format!("the URL cannot be read: {error}"))?;
    if !["http", "https"].contains(&url.scheme()) {
        return Err("a URL must begin with http:// or https://".to_owned());
    }
    if let Ok(address) = host(&url).parse() {
        check_address(address)?;
    }
    Ok(url)
}

/// Returns a URL's scheme, host and port. The rest is often a secret.
pub(crate) fn public_part(url: &str) -> String {
    Url::parse(url).map_or_else(
        |_| "****".to_owned(),
        |url| {
            format!(
                "{}://{}",
                url.scheme(),
                url.authority().rsplit('@').next().unwrap_or_default()
            )
        },
    )
}

/// Keeps text from becoming a link or a mention in a chat service.
pub(crate) fn escape_chat(text: &str) -> String {
    let text = text
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;");
    ["all", "channel", "everyone", "here"]
        .iter()
        .fold(text, |text, group| {
            text.replace(&format!("@{group}"), &format!("@\u{200b}{group}"))
        })
}

/// Posts JSON and returns the body of a 2xx answer. Errors leave the URL out, because its path is often a secret.
pub(crate) async fn post(url: &str, body: &serde_json::Value) -> Result<Vec<u8>, String> {
    in_time(exchange(check(url)?, body)).await
}

/// Sends a POST, or a GET if there is no body. Any 2xx status is a success, and the response body is ignored.
pub(crate) async fn send(
    sender: &Sender,
    url: &str,
    headers: &[(&str, &str)],
    body: Option<String>,
) -> Result<(), String> {
    in_time(async {
        let request = request(check(url)?, headers, body).await?;
        sender
            .send(request)
            .await
            .map(drop)
            .map_err(|failure| failure.message)
    })
    .await
}

async fn in_time<T>(request: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    let response = tokio::time::timeout(DEADLINE, request).await;
    response.map_err(|_| format!("no answer within {} s", DEADLINE.as_secs()))?
}

/// Returns a client builder that pins the URL's host to its checked addresses.
pub(crate) async fn client(url: &Url, trust: Trust) -> Result<reqwest::ClientBuilder, String> {
    let addresses = resolve(url).await?;
    Ok(roadstead_client::http::builder(trust)
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .resolve_to_addrs(host(url), &addresses))
}

pub(crate) fn failed(error: reqwest::Error) -> String {
    with_causes(&error.without_url())
}

/// Like [`post`], for a caller that has checked the URL and sets its own timeout.
pub(crate) async fn exchange(url: Url, body: &serde_json::Value) -> Result<Vec<u8>, String> {
    let request = request(url, &[JSON], Some(body.to_string())).await?;
    let response = SENDER
        .send(request)
        .await
        .map_err(|failure| failure.message)?;
    body_of(response).await
}

async fn request(
    url: Url,
    headers: &[(&str, &str)],
    body: Option<String>,
) -> Result<reqwest::RequestBuilder, String> {
    let client = client(&url, Trust::Host).await?.build().map_err(failed)?;
    let request = match body {
        Some(body) => client.post(url).body(body),
        None => client.get(url),
    };
    Ok(headers.iter().fold(request, |request, (name, value)| {
        request.header(*name, value.as_bytes())
    }))
}

/// Reads a response body, enforcing the size limit.
pub(crate) async fn body_of(mut response: reqwest::Response) -> Result<Vec<u8>, String> {
    let mut answer = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(failed)? {
        answer.extend_from_slice(&chunk);
        if answer.len() > MAX_ANSWER_SIZE {
            return Err(format!("the answer has more than {MAX_ANSWER_SIZE} bytes"));
        }
    }
    Ok(answer)
}

pub(crate) async fn resolve(url: &Url) -> Result<Vec<SocketAddr>, String> {
    let (host, port) = (host(url), url.port_or_known_default().unwrap_or_default());
    let found = tokio::net::lookup_host((host, port)).await;
    let found = found.map_err(|error| format!("cannot resolve {host}: {error}"))?;
    found
        .map(|address| check_address(address.ip()).map(|()| address))
        .collect()
}

fn host(url: &Url) -> &str {
    url.host_str().unwrap_or_default().trim_matches(['[', ']'])
}

pub(crate) fn check_address(address: IpAddr) -> Result<(), String> {
    let refused = match address.to_canonical() {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local() || address == EC2_METADATA,
    };
    if refused {
        return Err(format!(
            "{address} is a link-local or metadata address, and those are never called"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    /// `check` opens no connection.
    #[test]
    fn link_local_addresses_are_refused_however_they_are_written() {
        for host in [
            "169.254.0.1",
            "0xa9fe0001",
            "[::ffff:169.254.0.1]",
            "[fe80::1]",
        ] {
            let refusal = check(&format!("http://{host}/")).unwrap_err();
            assert!(refusal.contains("link-local"), "{host}: {refusal}");
        }
        assert!(check_address(EC2_METADATA.into()).is_err());
        assert!(check("ftp://hooks.example/").is_err());
        assert!(check("https://hooks.example/a?b").is_ok());
    }

    async fn answered_with(status: &str, body: &str) -> Result<Vec<u8>, String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let length = body.len();
        let answer = format!(
            "HTTP/1.1 {status}\r\nlocation: /other\r\ncontent-length: {length}\r\n\r\n{body}"
        );
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            while stream.read_u8().await.unwrap() != b'}' {}
            stream.write_all(answer.as_bytes()).await
        });
        post(&url, &serde_json::json!({})).await
    }

    #[tokio::test]
    async fn only_a_short_answer_of_success_counts() {
        assert_eq!(answered_with("200 OK", "yes").await.unwrap(), b"yes");
        let redirected = answered_with("302 Found", "a private page").await;
        assert_eq!(redirected.unwrap_err(), "the response is 302 Found");
        let busy = answered_with("429 Too Many Requests\r\nretry-after: 1", "").await;
        assert!(busy.unwrap_err().ends_with("asked to wait 1 s)"));
        let long = answered_with("200 OK", &"x".repeat(MAX_ANSWER_SIZE + 1)).await;
        assert!(long.unwrap_err().contains("more than"));
    }
}
