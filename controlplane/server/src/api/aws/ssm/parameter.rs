//! Operations on parameters. Values of every type are sealed.

pub(in crate::api) mod filter;
mod public;
pub(in crate::api) mod tag;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use roadstead_core::id::ParameterName;
use roadstead_core::state::document::kms::KmsKey;
use roadstead_core::state::parameter::{
    DeclaredParameterSettings, NewParameter, Parameter, ParameterKind,
};
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::ssm::{
    self, DeleteParameterRequest, DeleteParameterResponse, DescribeParametersRequest,
    DescribeParametersResponse, GetParameterRequest, GetParameterResponse, GetParametersRequest,
    GetParametersResponse, PutParameterRequest, PutParameterResponse,
};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::Api;
use crate::api::aws::secretsmanager::secret::check_value;
use crate::api::aws::{keyed_page, kms, without_nulls};
use crate::api::page::{PaginationParams, page};
use crate::convert::tag::Tags;
use crate::convert::{parameter as convert, within};
use crate::error::{ApiError, not_found};
use crate::{clock, sealing};

const MAX_NAMES: usize = 10;
const MAX_NAMES_ON_A_PAGE: i32 = 10;

pub(super) async fn put(
    api: &Api,
    request: PutParameterRequest,
) -> Result<PutParameterResponse, ApiError> {
    let (name, written) = convert::name(request.name.as_deref())?;
    within(request.data_type().len(), 128, "The bytes of DataType")?;
    let value = request.value.unwrap_or_default();
    check_value(value.as_bytes())?;
    let kind = request.r#type.as_deref().filter(|kind| !kind.is_empty());
    if kind.is_none() && api.context.dialect.is_aws() && api.read().await?.parameter(&name).is_err()
    {
        let what = "A parameter type is required when you create a parameter.";
        return Err(Rejection::validation(what).into());
    }
    let kind = kind.map(convert::kind).transpose()?;
    let sealed_as = sealing::parameter(&name);
    let key = key_for(&*api.read().await?, &name, kind, request.key_id.as_deref())?;
    let caller = api.context.caller.arn(&api.newest());
    let parameter = NewParameter {
        written,
        kind,
        description: request.description,
        value: kms::seal(api, key.as_ref(), &sealed_as, value.as_bytes()).await?,
        keeps_history: true,
        changed_by: Some(caller),
        declared: DeclaredParameterSettings {
            tier: request.tier,
            key_id: request.key_id,
            data_type: request.data_type,
        },
    };
    let overwrite = request.overwrite.unwrap_or(false);
    let mut commands = vec![Command::PutParameter {
        name: name.clone(),
        parameter,
        overwrite,
        at: clock::now(),
    }];
    if overwrite && !request.tags.is_empty() {
        let what = "Tags and Overwrite can't be used together. To create a parameter with tags, leave out Overwrite.";
        return Err(Rejection::validation(what).into());
    }
    commands.extend(Tags::new(&request.tags).into_command(TaggedResource::Parameter(name.clone())));
    let state = api.write_all(commands).await?;
    let parameter = state.parameter(&name)?;
    Ok(PutParameterResponse {
        version: Some(parameter.version.into()),
        tier: Some(convert::tier(parameter)),
    })
}

/// Without a `KeyId`, a parameter keeps the KMS key that protects it.
fn key_for(
    state: &ClusterState,
    name: &ParameterName,
    kind: Option<ParameterKind>,
    requested: Option<&str>,
) -> Result<Option<KmsKey>, Rejection> {
    let current = state.parameters.get(name);
    let is_secure = kind
        .or(current.map(|current| current.kind))
        .is_none_or(|kind| kind == ParameterKind::SecureString);
    let inherited = current
        .filter(|current| is_secure && current.value.kms_key.is_some())
        .and_then(|current| current.declared.key_id.as_deref());
    match kms::resolve(state, requested.filter(|key| !key.is_empty()).or(inherited)) {
        Ok(Some(_)) if !is_secure => {
            Err(Rejection::validation("KeyId needs the type SecureString."))
        }
        resolved => resolved,
    }
}

pub(super) async fn get(
    api: &Api,
    request: GetParameterRequest,
) -> Result<GetParameterResponse, ApiError> {
    let written = request.name.unwrap_or_default();
    let (written, version) = convert::versioned(&written);
    let (name, _) = convert::name(Some(written))?;
    let state = api.read().await?;
    if let Some(public) = public::find(&state, written)
        .filter(|_| version.is_none() && !state.parameters.contains_key(&name))
    {
        return Ok(GetParameterResponse {
            parameter: Some(public),
        });
    }
    let known = state.parameter(&name)?;
    if let Some(version) = version.filter(|_| known.value_at(version).is_none()) {
        let text = format!(
            "Systems Manager could not find version {version} of {written}. It has {}.",
            known.version_range()
        );
        return Err(not_found("ParameterVersionNotFound", text));
    }
    let decrypt = request.with_decryption.unwrap_or(false);
    let parameter = open_version(api, &state, &name, version, decrypt).await?;
    Ok(GetParameterResponse {
        parameter: Some(parameter),
    })
}

pub(super) async fn get_several(
    api: &Api,
    request: GetParametersRequest,
) -> Result<GetParametersResponse, ApiError> {
    within(request.names.len(), MAX_NAMES, "Names")?;
    let state = api.read().await?;
    let decrypt = request.with_decryption.unwrap_or(false);
    let mut response = GetParametersResponse::default();
    for written in request.names {
        let (name, version) = convert::versioned(&written);
        let (name, _) = convert::name(Some(name))?;
        match state
            .parameters
            .get(&name)
            .and_then(|parameter| parameter.value_at(version))
        {
            Some(_) => {
                let opened = open_version(api, &state, &name, version, decrypt).await?;
                response.parameters.push(opened);
            }
            None => match public::find(&state, &written) {
                Some(public) => response.parameters.push(public),
                None => response.invalid_parameters.push(written),
            },
        }
    }
    Ok(response)
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeParametersRequest,
) -> Result<DescribeParametersResponse, ApiError> {
    let state = api.read().await?;
    let wanted = PaginationParams::hundred(request.next_token.as_deref(), request.max_results);
    let mut fitting = Vec::new();
    let first = ParameterName::new(wanted.after()?.unwrap_or_default());
    for (name, parameter) in state.parameters.range(first..) {
        if fitting.len() == wanted.max_items_read() {
            break;
        }
        let tags = state.tags(&TaggedResource::Parameter(name.clone()))?;
        if filter::fits(&request.parameter_filters, parameter, tags)? {
            fitting.push((name.to_string(), convert::metadata(&state, name, parameter)));
        }
    }
    let (parameters, next_token) = keyed_page(fitting, &wanted)?;
    Ok(DescribeParametersResponse {
        parameters,
        next_token,
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct GetParametersByPathRequest {
    path: Option<String>,
    recursive: Option<bool>,
    with_decryption: Option<bool>,
    max_results: Option<i32>,
    next_token: Option<String>,
}

pub(super) async fn get_by_path(
    api: &Api,
    request: GetParametersByPathRequest,
) -> Result<Value, ApiError> {
    let path = request.path.unwrap_or_default();
    if !path.starts_with('/') {
        return Err(Rejection::validation("Path must begin with a slash.").into());
    }
    let path = path.trim_matches('/');
    let state = api.read().await?;
    let deep = request.recursive.unwrap_or(false);
    let below = state.parameters.keys();
    let below = below.filter(|name| filter::is_below(name.as_str(), path, deep));
    let max = request.max_results.or(Some(MAX_NAMES_ON_A_PAGE));
    let wanted = PaginationParams::hundred(request.next_token.as_deref(), max);
    let (names, next_token) = page(below.map(ToString::to_string), &wanted)?;
    let mut parameters = Vec::new();
    for name in names.into_iter().map(ParameterName::new) {
        let decrypt = request.with_decryption.unwrap_or(false);
        let parameter = state.parameter(&name)?;
        parameters.push(open(api, &state, &name, parameter, decrypt).await?);
    }
    Ok(without_nulls(
        json!({"Parameters": parameters, "NextToken": next_token}),
    ))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct GetParameterHistoryRequest {
    name: Option<String>,
    with_decryption: bool,
    max_results: Option<i32>,
    next_token: Option<String>,
}

async fn get_history(api: &Api, request: GetParameterHistoryRequest) -> Result<Value, ApiError> {
    let (name, _) = convert::name(request.name.as_deref())?;
    let state = api.read().await?;
    let newest = state.parameter(&name)?;
    let numbers = newest.history.iter().map(|earlier| earlier.version);
    // Pages are sorted as text.
    let selectors = numbers.chain([newest.version]).map(|n| format!("{n:010}"));
    let max = request.max_results.or(Some(MAX_NAMES_ON_A_PAGE));
    let wanted = PaginationParams::hundred(request.next_token.as_deref(), max);
    let (selectors, token) = page(selectors, &wanted)?;
    let mut versions = Vec::new();
    for selector in selectors {
        let earlier = newest.as_of(&selector);
        let parameter = earlier.as_ref().unwrap_or(newest);
        let opened = open(api, &state, &name, parameter, request.with_decryption).await?;
        let mut metadata = convert::metadata(&state, &name, parameter);
        metadata.arn = None;
        let mut version = json!(metadata);
        version["Value"] = opened.value.into();
        version["Labels"] = json!([]);
        versions.push(version);
    }
    Ok(without_nulls(
        json!({"Parameters": versions, "NextToken": token}),
    ))
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteParameterRequest,
) -> Result<DeleteParameterResponse, ApiError> {
    let (name, _) = convert::name(request.name.as_deref())?;
    api.write(Command::DeleteParameter { name }).await?;
    Ok(DeleteParameterResponse {})
}

/// The selected version must exist.
async fn open_version(
    api: &Api,
    state: &ClusterState,
    name: &ParameterName,
    selector: Option<&str>,
    decrypt: bool,
) -> Result<ssm::Parameter, ApiError> {
    let newest = state.parameter(name)?;
    let earlier = selector.and_then(|selector| newest.as_of(selector));
    let mut parameter = open(
        api,
        state,
        name,
        earlier.as_ref().unwrap_or(newest),
        decrypt,
    )
    .await?;
    parameter.selector = selector.map(|version| format!(":{version}"));
    Ok(parameter)
}

async fn open(
    api: &Api,
    state: &ClusterState,
    name: &ParameterName,
    parameter: &Parameter,
    decrypt: bool,
) -> Result<ssm::Parameter, ApiError> {
    let value = if decrypt || !convert::is_secure(parameter) {
        let sealed_as = sealing::parameter(name);
        let value = api
            .services
            .sealing
            .open(&sealed_as, &parameter.value)
            .await?;
        Some(String::from_utf8_lossy(&value).into_owned())
    } else {
        // AWS clients expect ciphertext when they do not request decryption.
        let sealed = &parameter.value.bytes;
        api.context
            .dialect
            .is_aws()
            .then(|| BASE64_STANDARD.encode(sealed))
    };
    Ok(convert::parameter(state, name, parameter, value))
}
