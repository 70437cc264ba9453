//! Calls an identity provider's token and user info endpoints.

use std::sync::OnceLock;
use std::time::Duration;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use http::header::ACCEPT;
use reqwest::{Client, RequestBuilder, StatusCode, redirect};
use roadstead_client::http::Trust;
use roadstead_client::{oauth, with_causes};
use roadstead_proto::lb;
use serde_json::Value;

use super::LoginError::{self, Provider};
use super::{Refresh, Session, now};

const TIMEOUT: Duration = Duration::from_secs(5);
const MAX_RESPONSE_BYTES: usize = 64 * 1024;
/// A token that is due at once would be refreshed in an endless loop.
const MIN_REFRESHED_SECONDS: u64 = 60;

pub(super) async fn redeem(
    config: &lb::Login,
    code: &str,
    code_verifier: &str,
    redirect_uri: &str,
) -> Result<Session, LoginError> {
    let grant = [
        ("grant_type", "authorization_code"),
        ("code", code),
        ("code_verifier", code_verifier),
        ("redirect_uri", redirect_uri),
    ];
    let tokens = request_tokens(config, &grant).await?;
    let subject = subject(config, text(&tokens, "id_token")?)?;
    new_session(config, &tokens, subject).await
}

pub(super) async fn refresh(
    config: &lb::Login,
    session: &Session,
    refresh: &Refresh,
) -> Result<Session, LoginError> {
    let tokens = request_tokens(
        config,
        &[
            ("grant_type", "refresh_token"),
            ("refresh_token", &refresh.token),
        ],
    )
    .await?;
    let refresh = Refresh {
        token: tokens["refresh_token"]
            .as_str()
            .unwrap_or(&refresh.token)
            .to_owned(),
        due_at: due_at(&tokens).max(now() + MIN_REFRESHED_SECONDS),
    };
    Ok(Session {
        refresh: Some(refresh),
        started_at: session.started_at,
        ..new_session(config, &tokens, session.subject.clone()).await?
    })
}

async fn request_tokens(config: &lb::Login, grant: &[(&str, &str)]) -> Result<Value, LoginError> {
    let (url, id, secret) = (
        &config.token_endpoint,
        &config.client_id,
        config.client_secret.as_str(),
    );
    let (mut status, mut body) = send(
        "token",
        oauth::with_secret_in_form(client()?.post(url), grant, id, Some(secret)),
    )
    .await?;
    if body["error"] == oauth::INVALID_CLIENT {
        (status, body) = send(
            "token",
            oauth::with_secret_in_header(client()?.post(url), grant, id, secret),
        )
        .await?;
    }
    check("token", status, body)
}

async fn new_session(
    config: &lb::Login,
    tokens: &Value,
    subject: String,
) -> Result<Session, LoginError> {
    let access_token = text(tokens, "access_token")?.to_owned();
    let (status, body) = send(
        "user info",
        client()?
            .get(&config.user_info_endpoint)
            .bearer_auth(&access_token),
    )
    .await?;
    let claims = match check("user info", status, body)? {
        Value::Object(claims) if claims.get("sub").is_some_and(|sub| *sub == subject) => claims,
        _ => {
            return Err(Provider(
                "the user info is not about the subject of the ID token".to_owned(),
            ));
        }
    };
    let refresh = tokens["refresh_token"].as_str().map(|token| Refresh {
        token: token.to_owned(),
        due_at: due_at(tokens),
    });
    Ok(Session {
        subject,
        claims,
        access_token,
        refresh,
        started_at: now(),
    })
}

/// Some providers send `expires_in` as text, and some omit it.
fn due_at(tokens: &Value) -> u64 {
    let seconds = &tokens["expires_in"];
    now().saturating_add(
        seconds
            .as_u64()
            .or_else(|| seconds.as_str()?.parse().ok())
            .unwrap_or(3600),
    )
}

/// TLS to the token endpoint stands in for the token's signature (OpenID Connect Core 3.1.3.7).
fn subject(config: &lb::Login, id_token: &str) -> Result<String, LoginError> {
    let payload = id_token.split('.').nth(1).and_then(|payload| {
        BASE64_URL_SAFE_NO_PAD
            .decode(payload.trim_end_matches('='))
            .ok()
    });
    let claims: Value = payload
        .and_then(|payload| serde_json::from_slice(&payload).ok())
        .ok_or_else(|| Provider("the ID token is not a JWT".to_owned()))?;
    let (issuer, audience) = (&claims["iss"], &claims["aud"]);
    if *issuer != config.issuer {
        return Err(Provider(format!(
            "the ID token's issuer is {issuer}, not {:?}",
            config.issuer
        )));
    }
    if !audience
        .as_array()
        .into_iter()
        .flatten()
        .chain([audience])
        .any(|client| *client == config.client_id)
    {
        return Err(Provider(format!(
            "the ID token is for the client {audience}, not {:?}",
            config.client_id
        )));
    }
    if claims["exp"]
        .as_f64()
        .is_none_or(|expires_at| expires_at <= now() as f64)
    {
        return Err(Provider(
            "the ID token has expired; check this host's clock".to_owned(),
        ));
    }
    text(&claims, "sub").map(str::to_owned)
}

fn text<'v>(object: &'v Value, field: &str) -> Result<&'v str, LoginError> {
    object[field]
        .as_str()
        .ok_or_else(|| Provider(format!("the token response has no {field}")))
}

async fn send(endpoint: &str, request: RequestBuilder) -> Result<(StatusCode, Value), LoginError> {
    let failed = |error: reqwest::Error| {
        Provider(format!(
            "cannot call the {endpoint} endpoint: {}",
            with_causes(&error)
        ))
    };
    let mut response = request
        .header(ACCEPT, "application/json")
        .send()
        .await
        .map_err(failed)?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(failed)? {
        body.extend_from_slice(&chunk);
        if body.len() > MAX_RESPONSE_BYTES {
            return Err(Provider(format!(
                "the {endpoint} endpoint sent more than {MAX_RESPONSE_BYTES} bytes"
            )));
        }
    }
    let status = response.status();
    let body = serde_json::from_slice(&body).map_err(|_| {
        Provider(format!(
            "the {endpoint} endpoint answered {status} without JSON"
        ))
    })?;
    Ok((status, body))
}

fn check(endpoint: &str, status: StatusCode, body: Value) -> Result<Value, LoginError> {
    if status.is_success() {
        Ok(body)
    } else if body["error"] == "invalid_grant" {
        Err(LoginError::Unauthorized(
            "the login code has expired or was already used; open the page again",
        ))
    } else {
        Err(Provider(format!(
            "the {endpoint} endpoint answered {status} with the error {:.100}",
            body["error"].to_string()
        )))
    }
}

/// It keeps no idle connections, because each worker has a runtime of its own.
fn client() -> Result<&'static Client, LoginError> {
    static CLIENT: OnceLock<Client> = OnceLock::new();
    if let Some(client) = CLIENT.get() {
        return Ok(client);
    }
    let client = roadstead_client::http::builder(Trust::Host)
        .timeout(TIMEOUT)
        .redirect(redirect::Policy::none())
        .pool_max_idle_per_host(0)
        .build();
    let client = client.map_err(|error| {
        Provider(format!(
            "cannot create an HTTPS client: {}",
            with_causes(&error)
        ))
    })?;
    Ok(CLIENT.get_or_init(|| client))
}
