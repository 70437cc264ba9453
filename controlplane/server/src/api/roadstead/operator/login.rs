//! OpenID Connect login, with the device flow (RFC 8628) or the browser flow (RFC 8252).
//!
//! The server calls the provider, so the client secret never reaches `ctl`. The provider authenticates the user, and
//! the login succeeds if the user or one of their groups has a role.

use std::time::Duration;

use reqwest::Url;
use roadstead_client::join::REDIRECT_URI;
use roadstead_core::ClusterState;
use roadstead_core::state::document::login_provider::{Flow, NAME, Provider, group_grants};
use roadstead_core::state::document::user::stored_name;
use roadstead_proto::join::{BeginLoginRequest, BeginLoginResponse, FinishLoginRequest};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tonic::Status;
use tracing::warn;

use super::group;
use super::provider::{Discovered, parse_flow};
use crate::api::Api;
use crate::api::aws::iam::user::User;
use crate::clock;
use crate::error::ApiError;
use crate::issuer::{self, Claims};
use crate::pki::Holder;
use crate::store::document;

/// Lifetime of a login certificate.
pub(in crate::api) const LIFETIME: Duration = Duration::from_hours(12);
const DEFAULT_SCOPES: [&str; 3] = ["openid", "email", "profile"];
/// For each code and each PKCE parameter.
const MAX_PARAMETER_BYTES: usize = 8192;
const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
/// RFC 8628 3.2 and 3.5.
const INTERVAL_SECONDS: u64 = 5;

/// A response from the device authorization endpoint or the token endpoint.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Answer {
    error: Option<String>,
    error_description: Option<String>,
    device_code: String,
    user_code: String,
    /// Google calls this `verification_url`.
    #[serde(alias = "verification_url")]
    verification_uri: String,
    interval: Option<u64>,
    id_token: String,
    access_token: String,
}

/// The result of polling a login.
pub(in crate::api) enum Login {
    /// The user has not confirmed the code yet. Increase the polling interval by this many seconds.
    Pending(u64),
    /// The provider authenticated the user, but no operator has this name.
    Stranger(String),
    Known(Holder),
}

pub(in crate::api) async fn begin(
    api: &Api,
    request: &BeginLoginRequest,
) -> Result<BeginLoginResponse, Status> {
    check_lengths(&[&request.code_challenge, &request.state])?;
    let provider = provider(&api.newest())?;
    let mut scopes = DEFAULT_SCOPES.to_vec();
    scopes.extend(provider.scopes.iter().map(String::as_str));
    let scope = scopes.join(" ");

    let supports_browser = !request.code_challenge.is_empty();
    let flow = parse_flow(&request.flow).map_err(ApiError::from)?;
    match flow.or(provider.flow) {
        Some(Flow::Browser) if supports_browser => {
            begin_in_browser(&provider, &scope, request).await
        }
        None if supports_browser => match begin_on_device(api, &provider, &scope).await {
            // The provider has the device flow, but not for this client.
            Err(denial) if denial.code() == tonic::Code::PermissionDenied => {
                let begun = begin_in_browser(&provider, &scope, request).await;
                begun.map_err(|_| denial)
            }
            begun => begun,
        },
        Some(Flow::Browser | Flow::Device) | None => begin_on_device(api, &provider, &scope).await,
    }
}

async fn begin_on_device(
    api: &Api,
    provider: &Provider,
    scope: &str,
) -> Result<BeginLoginResponse, Status> {
    if provider.device_endpoint.is_empty() {
        return Err(Status::failed_precondition(
            "the identity provider has no device flow; run `ctl login --flow browser`",
        ));
    }
    let answer: Answer = post(
        provider,
        api,
        &provider.device_endpoint,
        &[("scope", scope)],
    )
    .await?;
    if let Some(error) = answer.error {
        return Err(refused(&error, answer.error_description.as_deref()));
    }
    Ok(BeginLoginResponse {
        device_code: answer.device_code,
        user_code: answer.user_code,
        verification_uri: answer.verification_uri,
        interval_seconds: answer.interval.unwrap_or(INTERVAL_SECONDS).max(1),
        authorization_url: String::new(),
    })
}

async fn begin_in_browser(
    provider: &Provider,
    scope: &str,
    request: &BeginLoginRequest,
) -> Result<BeginLoginResponse, Status> {
    let endpoints: Discovered = issuer::configuration(&provider.issuer)
        .await
        .map_err(|why| unreachable(&why))?;
    let url = endpoints.authorization_endpoint;
    let url = url.and_then(|url| Url::parse(&url).ok());
    let mut url = url.filter(|url| url.scheme() == "https").ok_or_else(|| {
        Status::failed_precondition("the identity provider has no HTTPS authorization endpoint")
    })?;

    url.query_pairs_mut().extend_pairs([
        ("response_type", "code"),
        ("client_id", &provider.client_id),
        ("redirect_uri", REDIRECT_URI),
        ("scope", scope),
        ("state", &request.state),
        ("code_challenge", &request.code_challenge),
        ("code_challenge_method", "S256"),
    ]);
    Ok(BeginLoginResponse {
        authorization_url: url.into(),
        ..BeginLoginResponse::default()
    })
}

fn check_lengths(parameters: &[&str]) -> Result<(), Status> {
    if parameters
        .iter()
        .any(|text| text.len() > MAX_PARAMETER_BYTES)
    {
        return Err(Status::invalid_argument(format!(
            "a login parameter may have at most {MAX_PARAMETER_BYTES} bytes"
        )));
    }
    Ok(())
}

/// Returns the token request. The server fixes the redirect URI and always sends a verifier, so a code that was issued
/// for another application or without PKCE is useless here.
fn token_form(request: &FinishLoginRequest) -> Result<Vec<(&'static str, &str)>, Status> {
    let (code, verifier) = (&*request.authorization_code, &*request.code_verifier);
    check_lengths(&[&request.device_code, code, verifier])?;
    match (code, verifier) {
        ("", _) => Ok(vec![
            ("grant_type", DEVICE_GRANT),
            ("device_code", &request.device_code),
        ]),
        (_, "") => Err(Status::invalid_argument("the code verifier is missing")),
        _ => Ok(vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("code_verifier", verifier),
            ("redirect_uri", REDIRECT_URI),
        ]),
    }
}

pub(in crate::api) async fn finish(
    api: &Api,
    request: &FinishLoginRequest,
) -> Result<Login, Status> {
    let provider = provider(&api.newest())?;
    let form = token_form(request)?;
    let answer: Answer = post(&provider, api, &provider.token_endpoint, &form).await?;
    match answer.error.as_deref() {
        Some("authorization_pending") => return Ok(Login::Pending(0)),
        Some("slow_down") => return Ok(Login::Pending(INTERVAL_SECONDS)),
        Some(error) => return Err(refused(error, answer.error_description.as_deref())),
        None => {}
    }
    let claims = Box::pin(claims(api, &provider, &answer)).await?;
    if provider.claim == "email" && claims.is_false("email_verified") {
        return Err(Status::permission_denied(
            "the provider has not verified this email address",
        ));
    }
    let name = claims
        .texts(&provider.claim)
        .pop()
        .filter(|name| !name.is_empty());
    let name = name.ok_or_else(|| {
        Status::permission_denied(format!(
            "the provider returned no claim {}; an admin can set --scope or --claim with `ctl operator provider`",
            provider.claim
        ))
    })?;
    // Other claims may be case-sensitive IDs, even if they look like email addresses.
    let name = match &*provider.claim {
        "email" | "preferred_username" | "upn" => {
            stored_name(&*api.read().await?, &name).to_owned()
        }
        _ => name,
    };

    group::record(
        api,
        &provider,
        &name,
        &claims.texts(provider.groups_claim()),
    )
    .await?;
    let state = api.read().await?;
    // A user without a role is for programmatic access and cannot log in.
    let user = document::find::<User>(&state, &name)
        .map_err(ApiError::from)?
        .filter(|user| {
            !user.grants.is_empty() || !group_grants(&state, user, clock::now()).is_empty()
        });
    Ok(user.map_or(Login::Stranger(name), |user| {
        Login::Known(Holder {
            has_logged_in: true,
            ..Holder::of_user(&state, &user.name, &user.id)
        })
    }))
}

/// Returns the ID token's claims. Many providers return the name or the groups only from their UserInfo endpoint.
async fn claims(api: &Api, provider: &Provider, tokens: &Answer) -> Result<Claims, Status> {
    let denied = |error: issuer::TokenError| Status::permission_denied(error.to_string());
    let mut claims = api
        .services
        .issuers
        .verify(&provider.issuer, &tokens.id_token)
        .await
        .map_err(denied)?;
    if !claims.texts("aud").contains(&provider.client_id) {
        return Err(Status::permission_denied(
            "the provider's token is for another client",
        ));
    }
    if claims.contains(&provider.claim)
        && (provider.groups.is_empty() || claims.contains(provider.groups_claim()))
    {
        return Ok(claims);
    }
    match user_info(provider, &tokens.access_token).await {
        Ok(Some(user_info)) => claims.add_user_info(user_info).map_err(denied)?,
        Ok(None) => {}
        // Users with a role of their own must not be locked out.
        Err(error) if claims.contains(&provider.claim) => warn!(
            error,
            "cannot read UserInfo; the login continues without groups"
        ),
        Err(error) => {
            return Err(Status::failed_precondition(format!(
                "cannot read the user's name from the identity provider: {error}"
            )));
        }
    }
    Ok(claims)
}

async fn user_info(provider: &Provider, access_token: &str) -> Result<Option<Claims>, String> {
    let endpoints: Discovered = issuer::configuration(&provider.issuer).await?;
    match endpoints.userinfo_endpoint {
        Some(url) => issuer::user_info(&url, access_token).await.map(Some),
        None => Ok(None),
    }
}

fn provider(state: &ClusterState) -> Result<Provider, Status> {
    let found = document::find(state, NAME).map_err(ApiError::from)?;
    found.ok_or_else(|| {
        Status::failed_precondition(
            "there is no identity provider; an admin can set one with `ctl operator provider`",
        )
    })
}

fn refused(error: &str, description: Option<&str>) -> Status {
    Status::permission_denied(match description {
        Some(description) => format!("the identity provider says {error:.100}: {description:.300}"),
        None => format!("the identity provider says {error:.100}"),
    })
}

async fn post<T: DeserializeOwned>(
    provider: &Provider,
    api: &Api,
    url: &str,
    form: &[(&str, &str)],
) -> Result<T, Status> {
    let secret = match &provider.client_secret {
        Some(sealed) => Some(api.services.sealing.open_text(NAME, sealed).await?),
        None => None,
    };
    let answer = issuer::post(url, form, &provider.client_id, secret.as_deref()).await;
    answer.map_err(|why| unreachable(&why))
}

fn unreachable(cause: &str) -> Status {
    Status::failed_precondition(format!("the identity provider does not answer: {cause}"))
}
