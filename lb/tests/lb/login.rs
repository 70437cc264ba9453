//! The `authenticate-oidc` action, against a small identity provider.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use bytes::Bytes;
use futures_util::future::join_all;
use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use hyper::body::Incoming;
use roadstead_proto::lb;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::harness::{Answer, Backend, Lb, body_of, target, text};

const HOST: &str = "host: shop";

fn parameters(form: &[u8]) -> BTreeMap<String, String> {
    form_urlencoded::parse(form).into_owned().collect()
}

/// The authorization code is the ID token's payload, so each test decides what the provider asserts. The refresh token
/// `valid` works once.
async fn provider() -> Backend {
    let is_spent = Arc::new(AtomicBool::new(false));
    Backend::http(move |request| provide(request, Arc::clone(&is_spent))).await
}

async fn provide(
    request: Request<Incoming>,
    is_spent: Arc<AtomicBool>,
) -> Response<UnsyncBoxBody<Bytes, Infallible>> {
    if request.uri().path() == "/user" {
        return text(json!({"sub": "user-1", "groups": "g".repeat(5000)}).to_string());
    }
    let authorization = request.headers().get("authorization").cloned();
    let form = parameters(&body_of(request).await);
    match (authorization, form.get("client_secret")) {
        (None, Some(secret)) => assert_eq!(secret, "s&cret"),
        // shop:s%26cret
        (Some(header), None) => assert_eq!(header, "Basic c2hvcDpzJTI2Y3JldA=="),
        other => panic!("expected exactly one secret: {other:?}"),
    }
    let Some(code) = form.get("code") else {
        let is_valid = form["refresh_token"] == "valid" && !is_spent.swap(true, Ordering::Relaxed);
        return text(if is_valid {
            r#"{"access_token": "second"}"#
        } else {
            "{}"
        });
    };
    let claims: Value =
        serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(code).unwrap()).unwrap();
    if claims["basic_only"] == true && form.contains_key("client_secret") {
        return text(r#"{"error": "invalid_client"}"#);
    }
    assert_eq!(
        claims["challenge"],
        BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(&form["code_verifier"]))
    );
    text(json!({"access_token": "first", "id_token": format!("h.{code}.s"), "refresh_token": claims["refresh"], "expires_in": 0}).to_string())
}

struct Site {
    lb: Lb,
    _backends: [Backend; 2],
}

impl Site {
    /// Only `/private*` needs a login. The application answers with the request's headers and body.
    async fn start() -> Self {
        let application = Backend::http(|request| async move {
            let (headers, logs_out) = (
                request.headers().clone(),
                request.uri() == "/private/logout",
            );
            let mut response = text(format!("{headers:?} {:?}", body_of(request).await));
            if logs_out {
                response
                    .headers_mut()
                    .insert("set-cookie", "Session-0=; Max-Age=0".parse().unwrap());
            }
            response
        })
        .await;
        let (mut lb, provider) = (
            Lb::start(&[target("a", application.address)]).await,
            provider().await,
        );
        let login = lb::Login {
            issuer: "https://idp".to_owned(),
            authorization_endpoint: "https://idp/authorize".to_owned(),
            token_endpoint: format!("http://{}/token", provider.address),
            user_info_endpoint: format!("http://{}/user", provider.address),
            client_id: "shop".to_owned(),
            client_secret: "s&cret".to_owned(),
            cookie_name: "Session".to_owned(),
            session_seconds: 3600,
            session_key: vec![1; 32],
            ..Default::default()
        };
        lb.apply(|table| {
            let rules = &mut table.listeners[0].rules;
            rules.insert(
                0,
                lb::Rule {
                    login: Some(login),
                    path_patterns: vec!["/private*".to_owned()],
                    ..rules[0].clone()
                },
            );
        })
        .await;
        Self {
            lb,
            _backends: [application, provider],
        }
    }

    /// Returns the callback's URL and the browser's cookies. `change` replaces one claim.
    async fn begin_login(&self, change: (&str, Value)) -> (String, String) {
        let redirect = self.lb.get_with("/private?a=1", &[HOST]).await;
        let query = parameters(
            redirect
                .header("location")
                .unwrap()
                .strip_prefix("https://idp/authorize?")
                .unwrap()
                .as_bytes(),
        );
        assert_eq!(query["redirect_uri"], "https://shop/oauth2/idpresponse");
        let mut claims = json!({"iss": "https://idp", "aud": ["shop"], "sub": "user-1", "exp": u32::MAX, "challenge": query["code_challenge"]});
        claims[change.0] = change.1;
        (
            format!(
                "/oauth2/idpresponse?state={}&code={}",
                query["state"],
                BASE64_URL_SAFE_NO_PAD.encode(claims.to_string())
            ),
            cookies(&redirect),
        )
    }

    async fn log_in(&self, change: (&str, Value)) -> Answer {
        let (callback, cookies) = self.begin_login(change).await;
        self.lb.get_with(&callback, &[HOST, &cookies]).await
    }

    async fn private(&self, cookies: &str) -> Answer {
        self.lb
            .get_with("/private", &[HOST, cookies, "x-amzn-oidc-identity: forged"])
            .await
    }

    async fn configure(&mut self, change: impl FnOnce(&mut lb::Login)) {
        self.lb
            .apply(|table| change(table.listeners[0].rules[0].login.as_mut().unwrap()))
            .await;
    }
}

fn cookies(answer: &Answer) -> String {
    let set = answer.headers.iter().filter(|(name, value)| {
        name.eq_ignore_ascii_case("set-cookie") && !value.contains("Max-Age=0")
    });
    format!(
        "cookie: cart=3; {}",
        Vec::from_iter(set.map(|(_, value)| value.split(';').next().unwrap())).join("; ")
    )
}

#[tokio::test]
async fn a_session_carries_the_identity_for_its_own_host_until_it_expires() {
    let mut site = Site::start().await;
    let done = site.log_in(("aud", json!("shop"))).await;
    assert_eq!(done.header("location"), Some("https://shop/private?a=1"));
    let session = cookies(&done);
    let answer = site.private(&session).await;
    for expected in [
        r#""x-amzn-oidc-identity": "user-1""#,
        r#""x-amzn-oidc-accesstoken": "first""#,
        r#""cookie": "cart=3""#,
    ] {
        assert!(answer.text().contains(expected), "{}", answer.text());
    }
    assert_eq!(
        site.private(&session.replace("Session-1=", "Session-1=AAAA"))
            .await
            .status,
        302
    );
    assert_eq!(
        site.lb
            .get_with("/private", &["host: other", &session])
            .await
            .status,
        302
    );
    assert_eq!(
        site.lb
            .get_with(
                "/private",
                &[HOST, &session, "connection: x-amzn-oidc-identity"]
            )
            .await
            .status,
        400
    );
    site.configure(|login| login.session_seconds = 0).await;
    assert_eq!(site.private(&session).await.status, 302);
}

#[tokio::test]
async fn a_wrong_token_or_another_browser_gets_no_session() {
    let site = Site::start().await;
    for change in [
        ("iss", json!("https://other")),
        ("aud", json!(["other"])),
        ("exp", json!(1)),
        ("sub", json!("user-2")),
    ] {
        let answer = site.log_in(change).await;
        assert_eq!((answer.status, answer.header("set-cookie")), (561, None));
    }
    let (callback, _) = site.begin_login(("aud", json!("shop"))).await;
    let answer = site.lb.get_with(&callback, &[HOST]).await;
    assert!(
        answer.status == 401 && answer.text().contains("another browser"),
        "{answer:?}"
    );
}

#[tokio::test]
async fn an_expired_access_token_is_refreshed_unless_the_provider_has_revoked_it() {
    let site = Site::start().await;
    let refreshed = site
        .private(&cookies(&site.log_in(("refresh", json!("valid"))).await))
        .await;
    assert_eq!(refreshed.status, 200);
    assert!(
        site.private(&cookies(&refreshed))
            .await
            .text()
            .contains("\"second\"")
    );
    assert_eq!(
        site.private(&cookies(&site.log_in(("refresh", json!("revoked"))).await))
            .await
            .status,
        302
    );
}

#[tokio::test]
async fn an_anonymous_client_cannot_supply_an_identity() {
    let mut site = Site::start().await;
    site.configure(|login| login.on_unauthenticated = "deny".to_owned())
        .await;
    assert_eq!(site.private("cookie: a=b").await.status, 401);
    site.configure(|login| login.on_unauthenticated = "allow".to_owned())
        .await;
    for path in ["/private", "/open"] {
        let answer = site
            .lb
            .get_with(
                path,
                &[
                    HOST,
                    "x-amzn-oidc-data: forged",
                    "X_Amzn_Oidc_Identity: forged",
                ],
            )
            .await;
        assert!(
            answer.status == 200 && !answer.text().contains("forged"),
            "{}",
            answer.text()
        );
    }
}

#[tokio::test]
async fn a_provider_can_require_basic_authentication() {
    let site = Site::start().await;
    let response = site.log_in(("basic_only", json!(true))).await;
    assert_eq!(
        response.header("location"),
        Some("https://shop/private?a=1")
    );
}

#[tokio::test]
async fn parallel_and_late_requests_share_one_refresh() {
    let mut site = Site::start().await;
    let old = cookies(&site.log_in(("refresh", json!("valid"))).await);
    let mut responses = join_all((0..12).map(|_| site.private(&old))).await;
    site.configure(|login| login.session_seconds += 1).await;
    responses.push(site.private(&old).await);
    let new = cookies(&responses[0]);
    for response in &responses {
        assert!(response.text().contains("\"second\""), "{response:?}");
        assert_eq!(response.header("cache-control"), Some("no-store"));
        assert_eq!(cookies(response), new);
    }
    let next = site.private(&new).await;
    assert_eq!((next.status, next.header("set-cookie")), (200, None));
    site.configure(|login| login.session_seconds = 0).await;
    assert_eq!(site.private(&old).await.status, 302);
}

#[tokio::test]
async fn a_post_that_refreshes_the_session_reaches_the_target() {
    let site = Site::start().await;
    let old = cookies(&site.log_in(("refresh", json!("valid"))).await);
    let mut connection = site.lb.connect().await;
    let head = format!("POST /private HTTP/1.1\r\n{HOST}\r\n{old}\r\ncontent-length: 5");
    connection.send(format!("{head}\r\n\r\norder")).await;
    let response = connection.answer().await;
    assert!(response.text().ends_with("b\"order\""), "{response:?}");
}

#[tokio::test]
async fn an_error_carries_the_refreshed_session_but_a_logout_does_not() {
    let mut site = Site::start().await;
    let old = cookies(&site.log_in(("refresh", json!("valid"))).await);
    let logout = site.lb.get_with("/private/logout", &[HOST, &old]).await;
    assert!(logout.status == 200 && !cookies(&logout).contains("Session"));
    site.lb.retarget(&[]).await;
    let error = site.private(&old).await;
    assert!(error.status == 503 && cookies(&error).contains("Session-1="));
}
