//! OpenID Connect login with the device flow (RFC 8628), which works in a terminal on any host.
//!
//! The server calls the provider, so the client secret never reaches `ctl`. The provider authenticates the user, and
//! the login succeeds if the user or one of their groups has a role.

use std::collections::BTreeMap;
use std::time::Duration;

use roadstead_client::join::encode_digest;
use roadstead_core::state::document::login_provider::{NAME, Provider, group_grants};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console as wire;
use roadstead_proto::join::BeginLoginResponse;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tonic::Status;
use tracing::warn;

use super::group;
use crate::api::Api;
use crate::api::aws::iam::user::User;
use crate::clock;
use crate::convert::given;
use crate::error::ApiError;
use crate::issuer::{self, Claims};
use crate::pki::{self, Holder};
use crate::store::document;

/// Lifetime of a login certificate.
pub(in crate::api) const LIFETIME: Duration = Duration::from_hours(12);
const DEFAULT_SCOPES: [&str; 3] = ["openid", "email", "profile"];
const MAX_SCOPES: usize = 20;
const MAX_NAME_BYTES: usize = 256;
const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";
/// RFC 8628 3.2 and 3.5.
const INTERVAL_SECONDS: u64 = 5;

#[derive(Deserialize)]
struct Discovered {
    device_authorization_endpoint: Option<String>,
    token_endpoint: String,
    userinfo_endpoint: Option<String>,
}

pub(super) async fn put_provider(
    api: &Api,
    request: wire::PutLoginProviderRequest,
) -> Result<wire::LoginProvider, ApiError> {
    let provider = match &request.issuer {
        Some(url) => Some(discover(api, url, &request).await?),
        None => None,
    };
    let state = document::change(api, NAME, |_, old: Option<Provider>| {
        let mut provider = provider.clone();
        // Group names are specific to an issuer, so keep them only if the issuer is unchanged.
        if let (Some(new), Some(old)) = (&mut provider, old)
            && new.issuer == old.issuer
        {
            new.groups = old.groups;
        }
        Ok(provider)
    })
    .await?;
    described(api, &state)
}

async fn discover(
    api: &Api,
    url: &str,
    request: &wire::PutLoginProviderRequest,
) -> Result<Provider, ApiError> {
    let issuer = url
        .strip_prefix("https://")
        .ok_or_else(|| Rejection::invalid("The issuer must begin with https://."))?;
    let issuer = issuer.trim_end_matches('/');
    let client_id = given(request.client_id.as_deref(), "clientId")?;
    let is_name = |name: &String| {
        (1..=MAX_NAME_BYTES).contains(&name.len())
            && name.bytes().all(|byte| byte.is_ascii_graphic())
    };
    if request.scopes.len() > MAX_SCOPES
        || !request
            .scopes
            .iter()
            .chain(&request.groups_claim)
            .all(is_name)
    {
        return Err(Rejection::invalid(format!(
            "The groups claim, and each of up to {MAX_SCOPES} scopes, must have 1 to {MAX_NAME_BYTES} ASCII characters without spaces."
        )).into());
    }
    let found: Result<Discovered, _> = issuer::configuration(issuer).await;
    let found = found.map_err(|why| {
        Rejection::client(format!(
            "{url:.200} does not respond as an OpenID Connect provider: {why}."
        ))
    })?;
    let device_endpoint = found.device_authorization_endpoint.ok_or_else(|| {
        Rejection::client(format!(
            "{url:.200} has no device flow (RFC 8628); enable it at the provider."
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
        scopes: request.scopes.clone(),
        groups_claim: request.groups_claim.clone(),
        groups: BTreeMap::new(),
    })
}

pub(super) async fn describe_provider(
    api: &Api,
    _: wire::DescribeLoginProviderRequest,
) -> Result<wire::LoginProvider, ApiError> {
    described(api, &*api.read().await?)
}

fn described(api: &Api, state: &ClusterState) -> Result<wire::LoginProvider, ApiError> {
    let Some(provider) = document::find::<Provider>(state, NAME)? else {
        return Ok(wire::LoginProvider::default());
    };
    Ok(wire::LoginProvider {
        issuer: Some(format!("https://{}", provider.issuer)),
        groups_claim: Some(provider.groups_claim().to_owned()),
        scopes: provider.scopes,
        client_id: Some(provider.client_id),
        claim: Some(provider.claim),
        server: api
            .services
            .config
            .remote
            .as_ref()
            .map(|remote| remote.endpoint.to_string()),
        authority_digest: Some(encode_digest(pki::digest(pki::authority(state)?)?)),
    })
}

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

pub(in crate::api) async fn begin(api: &Api) -> Result<BeginLoginResponse, Status> {
    let provider = provider(&api.newest())?;
    let mut scopes = DEFAULT_SCOPES.to_vec();
    scopes.extend(provider.scopes.iter().map(String::as_str));
    let answer: Answer = post(
        &provider,
        api,
        &provider.device_endpoint,
        &[("scope", scopes.join(" ").as_str())],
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
    })
}

pub(in crate::api) async fn finish(api: &Api, device_code: &str) -> Result<Login, Status> {
    let provider = provider(&api.newest())?;
    let form = [("grant_type", DEVICE_GRANT), ("device_code", device_code)];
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
        Some(sealed) => Some(
            String::from_utf8_lossy(&api.services.sealing.open(NAME, sealed).await?).into_owned(),
        ),
        None => None,
    };
    let answer = issuer::post(url, form, &provider.client_id, secret.as_deref()).await;
    answer.map_err(|why| {
        Status::failed_precondition(format!("the identity provider does not answer: {why}"))
    })
}
