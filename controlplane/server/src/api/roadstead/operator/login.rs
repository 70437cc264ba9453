//! Logins by OpenID Connect, with the device flow (RFC 8628): it works in a terminal on any host.
//!
//! The server speaks with the provider, so the client's secret stays here. The provider says who somebody is, and only an operator of that
//! name gets in.

use std::time::Duration;

use roadstead_client::join::written_digest;
use roadstead_core::document::login_provider::Provider;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console as wire;
use roadstead_proto::join::BeginLoginResponse;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tonic::Status;

use crate::api::Api;
use crate::api::aws::iam::user::User;
use crate::convert::given;
use crate::error::Refusal;
use crate::pki::{self, Holder};
use crate::store::document::{self};
use crate::{clock, issuer};

/// So long the certificate of a login lasts.
pub(in crate::api) const LIFETIME: Duration = Duration::from_hours(12);
/// There is one.
const NAME: &str = "login-provider";
const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
/// RFC 8628 3.2 and 3.5.
const INTERVAL_SECONDS: u64 = 5;

#[derive(Deserialize)]
struct Discovered {
    device_authorization_endpoint: Option<String>,
    token_endpoint: String,
}

pub(super) async fn put_provider(
    api: &Api,
    request: wire::PutLoginProviderRequest,
) -> Result<wire::LoginProvider, Refusal> {
    let provider = match &request.issuer {
        Some(url) => Some(discover(api, url, &request).await?),
        None => None,
    };
    let state = document::change(api, NAME, |_, _| Ok(provider.clone())).await?;
    described(api, &state)
}

async fn discover(
    api: &Api,
    url: &str,
    request: &wire::PutLoginProviderRequest,
) -> Result<Provider, Refusal> {
    let issuer = url
        .strip_prefix("https://")
        .ok_or_else(|| Rejection::invalid("The issuer must begin with https://."))?;
    let issuer = issuer.trim_end_matches('/');
    let client_id = given(request.client_id.as_deref(), "clientId")?;
    let found: Result<Discovered, _> = issuer::configuration(issuer).await;
    let found = found.map_err(|why| {
        Rejection::client(format!(
            "{url:.200} does not answer as a provider of OpenID Connect: {why}."
        ))
    })?;
    let device_endpoint = found.device_authorization_endpoint.ok_or_else(|| {
        Rejection::client(format!(
            "{url:.200} has no device flow (RFC 8628); switch it on there."
        ))
    })?;
    let client_secret = match &request.client_secret {
        Some(secret) => Some(api.services.sealing.seal(NAME, secret.as_bytes()).await?),
        None => None,
    };
    Ok(Provider {
        issuer: issuer.to_owned(),
        client_id: client_id.to_owned(),
        client_secret,
        claim: request.claim.clone().unwrap_or_else(|| "email".to_owned()),
        device_endpoint,
        token_endpoint: found.token_endpoint,
    })
}

pub(super) async fn describe_provider(
    api: &Api,
    _: wire::DescribeLoginProviderRequest,
) -> Result<wire::LoginProvider, Refusal> {
    described(api, &*api.read().await?)
}

fn described(api: &Api, state: &ClusterState) -> Result<wire::LoginProvider, Refusal> {
    let Some(provider) = document::find::<Provider>(state, NAME)? else {
        return Ok(wire::LoginProvider::default());
    };
    Ok(wire::LoginProvider {
        issuer: Some(format!("https://{}", provider.issuer)),
        client_id: Some(provider.client_id),
        claim: Some(provider.claim),
        server: api
            .services
            .config
            .remote
            .as_ref()
            .map(|remote| remote.endpoint.to_string()),
        authority_digest: Some(written_digest(pki::digest(pki::authority(state)?)?)),
    })
}

/// What either endpoint answers.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Answer {
    error: Option<String>,
    device_code: String,
    user_code: String,
    /// Google has another name for it.
    #[serde(alias = "verification_url")]
    verification_uri: String,
    interval: Option<u64>,
    id_token: String,
}

/// What has become of a login.
pub(in crate::api) enum Login {
    /// The person has not confirmed the code; ask so many seconds less often.
    Pending(u64),
    /// The provider knows them, and no operator has this name.
    Stranger(String),
    Known(Holder),
}

pub(in crate::api) async fn begin(api: &Api) -> Result<BeginLoginResponse, Status> {
    let provider = provider(&api.newest())?;
    let answer: Answer = post(
        &provider,
        api,
        &provider.device_endpoint,
        &[("scope", "openid email profile")],
    )
    .await?;
    if let Some(error) = answer.error {
        return Err(refused(&error));
    }
    Ok(BeginLoginResponse {
        device_code: answer.device_code,
        user_code: answer.user_code,
        verification_uri: answer.verification_uri,
        interval_seconds: answer.interval.unwrap_or(INTERVAL_SECONDS).max(1),
    })
}

pub(in crate::api) async fn finish(api: &Api, device_code: &str) -> Result<Login, Status> {
    let provider = provider(&api.newest())?;
    let form = [("grant_type", DEVICE_GRANT), ("device_code", device_code)];
    let answer: Answer = post(&provider, api, &provider.token_endpoint, &form).await?;
    match answer.error.as_deref() {
        Some("authorization_pending") => return Ok(Login::Pending(0)),
        Some("slow_down") => return Ok(Login::Pending(INTERVAL_SECONDS)),
        Some(error) => return Err(refused(error)),
        None => {}
    }
    let claims = api
        .services
        .issuers
        .verify(&provider.issuer, &answer.id_token, clock::system_time())
        .await;
    let claims = claims.map_err(|error| Status::permission_denied(error.to_string()))?;
    if !claims.texts("aud").contains(&provider.client_id) {
        return Err(Status::permission_denied(
            "the provider's token is for another client",
        ));
    }
    if provider.claim == "email" && claims.is_false("email_verified") {
        return Err(Status::permission_denied(
            "the provider has not verified this email address",
        ));
    }
    let name = claims.texts(&provider.claim).pop();
    let name = name.ok_or_else(|| {
        Status::permission_denied(format!(
            "the provider's token has no claim {}",
            provider.claim
        ))
    })?;
    let state = api.read().await?;
    // A user without a role is a program's, and nobody logs in as it.
    let user = document::find::<User>(&state, &name)
        .map_err(Refusal::from)?
        .filter(|user| !user.grants.is_empty());
    Ok(user.map_or(Login::Stranger(name), |user| {
        Login::Known(Holder {
            has_logged_in: true,
            ..Holder::of_user(&state, &user.name, &user.id)
        })
    }))
}

fn provider(state: &ClusterState) -> Result<Provider, Status> {
    let found = document::find(state, NAME).map_err(Refusal::from)?;
    found.ok_or_else(|| {
        Status::failed_precondition(
            "there is no identity provider; an admin names one with `ctl operator provider`",
        )
    })
}

fn refused(error: &str) -> Status {
    Status::permission_denied(format!("the identity provider says {error:.100}"))
}

async fn post<T: DeserializeOwned>(
    provider: &Provider,
    api: &Api,
    url: &str,
    form: &[(&str, &str)],
) -> Result<T, Status> {
    let secret = match &provider.client_secret {
        Some(sealed) => Some(
            String::from_utf8_lossy(&api.services.sealing.open(NAME, sealed).await?).into_owned(),
        ),
        None => None,
    };
    let client = [
        ("client_id", Some(&provider.client_id)),
        ("client_secret", secret.as_ref()),
    ];
    let client = client
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)));
    let body = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(form)
        .extend_pairs(client)
        .finish();
    let answer = issuer::post(url, body).await;
    answer.map_err(|why| {
        Status::failed_precondition(format!("the identity provider does not answer: {why}"))
    })
}
