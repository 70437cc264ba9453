//! Trusted OpenID Connect providers, such as GitHub Actions. These operations have no gRPC clients, so their messages
//! are defined here.

use roadstead_core::policy::Context;
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::identity_provider::Provider;
use roadstead_core::{ClusterState, Exception, Rejection};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::aws::{Nothing, without_nulls};
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::tag::{Tag, Tags};
use crate::convert::{date, given};
use crate::error::{ApiError, fault};
use crate::issuer::{self, Claims, TokenError};
use crate::store::document;

operations! {
    [aws(Iam)] {
        CreateOpenIDConnectProvider: create, write(Global(Admin)).on(&[on::iam::provider]);
        GetOpenIDConnectProvider: get, read(Global(Admin)).on(&[on::iam::provider]);
        ListOpenIDConnectProviders: list, read(Global(Admin));
        UpdateOpenIDConnectProviderThumbprint: update_thumbprint, write(Global(Admin)).on(&[on::iam::provider]);
        AddClientIDToOpenIDConnectProvider: add_client, write(Global(Admin)).on(&[on::iam::provider]);
        RemoveClientIDFromOpenIDConnectProvider: remove_client, write(Global(Admin)).on(&[on::iam::provider]);
        DeleteOpenIDConnectProvider: delete, write(Global(Admin)).on(&[on::iam::provider]);
        TagOpenIDConnectProvider: add_tags, write(Global(Admin)).on(&[on::iam::provider]);
        UntagOpenIDConnectProvider: remove_tags, write(Global(Admin)).on(&[on::iam::provider]);
    }
}

const MAX_CLIENTS: usize = 100;

/// The identity that a token asserts.
pub(in crate::api) struct Identity {
    /// The ARN of the issuer, which trust policies name.
    pub(in crate::api) provider: String,
    pub(in crate::api) subject: String,
    pub(in crate::api) context: Context,
}

/// Verifies a token against its issuer's published keys and returns its identity.
pub(in crate::api) async fn identify(
    api: &Api,
    state: &ClusterState,
    token: &str,
) -> Result<Identity, ApiError> {
    let invalid = |text: &str| fault("InvalidIdentityToken", text);
    let issuer =
        issuer::claimed(token).ok_or_else(|| invalid("The token is not a JSON Web Token"))?;
    let url = issuer.trim_start_matches("https://");
    let url = url.trim_end_matches('/').to_owned();
    let provider = document::find::<Provider>(state, &url)?;
    let provider = provider.ok_or_else(|| {
        let text = format!("No OpenIDConnect provider found in your account for {issuer}");
        invalid(&text)
    })?;
    let claims = api.services.issuers.verify(&provider.url, token).await;
    let claims: Claims = claims.map_err(|error| match error {
        TokenError::Expired => fault("ExpiredTokenException", error.to_string()),
        TokenError::Unreachable(_) => fault("IDPCommunicationError", error.to_string()),
        TokenError::Invalid(_) => invalid(&error.to_string()),
    })?;
    let audience = claims.texts("aud");
    if !audience
        .iter()
        .any(|client| provider.clients.contains(client))
    {
        return Err(invalid("Incorrect token audience"));
    }
    let keys = ["aud", "sub", "amr", "azp"].into_iter();
    let known = keys.map(|key| (format!("{url}:{key}"), claims.texts(key)));
    Ok(Identity {
        provider: arn(state, &url),
        subject: claims.texts("sub").pop().unwrap_or_default(),
        context: known.filter(|(_, values)| !values.is_empty()).collect(),
    })
}

fn arn(state: &ClusterState, url: &str) -> String {
    let account = &state.identity.account;
    format!("arn:aws:iam::{account}:oidc-provider/{url}")
}

fn of_arn(arn: Option<&str>) -> Result<&str, Rejection> {
    let arn = given(arn, "OpenIDConnectProviderArn")?;
    Ok(arn
        .split_once(":oidc-provider/")
        .map_or(arn, |(_, url)| url))
}

pub(super) fn find(state: &ClusterState, arn: Option<&str>) -> Result<Provider, ApiError> {
    let url = of_arn(arn)?;
    document::find(state, url)?.ok_or_else(|| unknown(url))
}

fn unknown(url: &str) -> ApiError {
    let text = format!("OpenIDConnect Provider not found for {url}");
    Rejection::new(Exception::NoSuchEntity, text).into()
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct CreateOpenIDConnectProviderRequest {
    url: Option<String>,
    #[serde(rename = "ClientIDList")]
    client_ids: Vec<String>,
    thumbprint_list: Vec<String>,
    tags: Tags,
}

async fn create(api: &Api, request: CreateOpenIDConnectProviderRequest) -> Result<Value, ApiError> {
    let given = given(request.url.as_deref(), "Url")?;
    let url = given
        .strip_prefix("https://")
        .map(|url| url.trim_end_matches('/'));
    let url = url.filter(|url| !url.is_empty() && url.len() <= 255);
    let url = url.ok_or_else(|| {
        Rejection::validation(format!("Url must begin with https://, but is {given}."))
    })?;
    let provider = Provider {
        url: url.to_owned(),
        clients: request.client_ids,
        thumbprints: request.thumbprint_list,
        created_at: clock::now(),
        tags: request.tags.checked()?,
    };
    check(&provider)?;
    let text = format!("Provider with url {given} already exists.");
    let state = document::create(api, url, &provider, "EntityAlreadyExists", &text).await?;
    let tags: Vec<Tag> = Tags::print(&provider.tags);
    Ok(without_nulls(json!({
        "OpenIDConnectProviderArn": arn(&state, url),
        "Tags": (!tags.is_empty()).then_some(tags),
    })))
}

fn check(provider: &Provider) -> Result<(), Rejection> {
    if provider.clients.len() <= MAX_CLIENTS && provider.thumbprints.len() <= 5 {
        return Ok(());
    }
    let text = format!("A provider may have {MAX_CLIENTS} client IDs and 5 thumbprints.");
    Err(Rejection::new(Exception::LimitExceeded, text))
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ProviderRequest {
    #[serde(rename = "OpenIDConnectProviderArn")]
    arn: Option<String>,
}

async fn get(api: &Api, request: ProviderRequest) -> Result<Value, ApiError> {
    let provider = find(&*api.read().await?, request.arn.as_deref())?;
    Ok(json!({
        "Url": provider.url,
        "ClientIDList": provider.clients,
        "ThumbprintList": provider.thumbprints,
        "CreateDate": date(provider.created_at),
        "Tags": Tags::print::<Vec<Tag>>(&provider.tags),
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ListOpenIDConnectProvidersRequest {}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    arn: String,
}

async fn list(api: &Api, _request: ListOpenIDConnectProvidersRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let urls = state.documents_of(DocumentKind::IdentityProvider);
    let entry = |(url, _): (&str, &str)| Entry {
        arn: arn(&state, url),
    };
    Ok(json!({"OpenIDConnectProviderList": urls.map(entry).collect::<Vec<_>>()}))
}

async fn change(
    api: &Api,
    arn: Option<&str>,
    change: impl Fn(&mut Provider) + Sync,
) -> Result<Nothing, ApiError> {
    let url = of_arn(arn)?;
    let changed = document::change(api, url, |_, known: Option<Provider>| {
        let mut provider = known.ok_or_else(|| unknown(url))?;
        change(&mut provider);
        check(&provider)?;
        Ok(Some(provider))
    });
    changed.await.map(|_| Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct UpdateOpenIDConnectProviderThumbprintRequest {
    #[serde(rename = "OpenIDConnectProviderArn")]
    arn: Option<String>,
    thumbprint_list: Vec<String>,
}

async fn update_thumbprint(
    api: &Api,
    request: UpdateOpenIDConnectProviderThumbprintRequest,
) -> Result<Nothing, ApiError> {
    let thumbprints = request.thumbprint_list;
    change(api, request.arn.as_deref(), |provider| {
        provider.thumbprints.clone_from(&thumbprints);
    })
    .await
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ClientIdRequest {
    #[serde(rename = "OpenIDConnectProviderArn")]
    arn: Option<String>,
    #[serde(rename = "ClientID")]
    client_id: Option<String>,
}

async fn add_client(api: &Api, request: ClientIdRequest) -> Result<Nothing, ApiError> {
    let client = given(request.client_id.as_deref(), "ClientID")?;
    change(api, request.arn.as_deref(), |provider| {
        if !provider.clients.iter().any(|existing| existing == client) {
            provider.clients.push(client.to_owned());
        }
    })
    .await
}

async fn remove_client(api: &Api, request: ClientIdRequest) -> Result<Nothing, ApiError> {
    let client = given(request.client_id.as_deref(), "ClientID")?;
    change(api, request.arn.as_deref(), |provider| {
        provider.clients.retain(|existing| existing != client);
    })
    .await
}

async fn delete(api: &Api, request: ProviderRequest) -> Result<Nothing, ApiError> {
    let url = of_arn(request.arn.as_deref())?;
    let deleted = document::change::<Provider>(api, url, |_, _| Ok(None));
    deleted.await.map(|_| Nothing {})
}

tag_handlers!(tagged, "OpenIDConnectProviderArn", Vec<Tag>);

pub(super) fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    let provider = find(state, Some(arn))?;
    Ok(Tagged::document(
        provider.url.clone(),
        provider,
        |provider| &mut provider.tags,
    ))
}
