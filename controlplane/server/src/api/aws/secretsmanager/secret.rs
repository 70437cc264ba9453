//! Operations on secrets. A value is sealed before it is stored, and unsealed only on request.

mod filter;
pub(in crate::api) mod several;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::id::SecretName;
use roadstead_core::state::document::kms::KmsKey;
use roadstead_core::state::document::project::sealed_hash;
use roadstead_core::state::sealed::MAX_VALUE_BYTES;
use roadstead_core::state::secret::{CURRENT, Secret, SecretProtection, SecretVersion};
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use roadstead_proto::secretsmanager::{
    CreateSecretRequest, CreateSecretResponse, DeleteSecretRequest, DeleteSecretResponse,
    DescribeSecretRequest, DescribeSecretResponse, GetSecretValueRequest, GetSecretValueResponse,
    ListSecretsRequest, ListSecretsResponse, PutSecretValueRequest, PutSecretValueResponse,
    RestoreSecretRequest, RestoreSecretResponse, UpdateSecretVersionStageRequest,
    UpdateSecretVersionStageResponse,
};

use crate::api::Api;
use crate::api::aws::{keyed_page, kms};
use crate::api::page::PaginationParams;
use crate::api::roadstead::project::sealed::RESERVED_NAME;
use crate::convert::tag::Tags;
use crate::convert::{given, is_name, seconds, secret as convert};
use crate::error::{ApiError, in_use, not_found};
use crate::{clock, id, sealing};

/// The default recovery window of a deleted secret, in days.
const DEFAULT_RECOVERY_DAYS: i64 = 30;
/// The recovery window after `ctl secret delete`, which is that of a deleted volume.
const NATIVE_RECOVERY_DAYS: i64 = 7;

/// A plaintext value from a request.
struct Value {
    bytes: Vec<u8>,
    binary: bool,
}

pub(super) async fn create(
    api: &Api,
    request: CreateSecretRequest,
) -> Result<CreateSecretResponse, ApiError> {
    let name = SecretName::new(given(request.name.as_deref(), "Name")?);
    if sealed_hash(name.as_str()).is_some() && !api.context.is_planned {
        return Err(Rejection::invalid(RESERVED_NAME).into());
    }
    let token = version_id(request.client_request_token)?;
    if let Ok(known) = api.read().await?.secret(&name) {
        known.check_name_is_free()?;
        // Fail before sealing the value.
        return Err(Rejection::new(
            Exception::ResourceExistsException,
            format!("A secret named {name} exists; use PutSecretValue to change its value."),
        )
        .into());
    }
    let key = kms::resolve(&api.newest(), request.kms_key_id.as_deref())?;
    let version = match value(request.secret_string, request.secret_binary)? {
        Some(value) => Some(version(api, &name, key, token, value).await?),
        None => None,
    };
    let version_id = version.as_ref().map(|version| version.id.clone());
    let mut commands = vec![Command::CreateSecret {
        name: name.clone(),
        description: request.description.filter(|text| !text.is_empty()),
        version,
        at: clock::now(),
    }];
    if request.kms_key_id.is_some() {
        let protection = SecretProtection::Key {
            kms_key_id: request.kms_key_id,
            reencrypted: BTreeMap::new(),
        };
        commands.push(Command::ProtectSecret {
            name: name.clone(),
            protection,
        });
    }
    commands.extend(Tags::new(&request.tags).into_command(TaggedResource::Secret(name.clone())));
    let state = api.write_all(commands).await?;
    Ok(CreateSecretResponse {
        arn: Some(state.arns().secret(&name)),
        name: Some(name.to_string()),
        version_id,
    })
}

pub(super) async fn put_value(
    api: &Api,
    request: PutSecretValueRequest,
) -> Result<PutSecretValueResponse, ApiError> {
    let value = value(request.secret_string, request.secret_binary)?
        .ok_or_else(|| Rejection::invalid("SecretString or SecretBinary is required."))?;
    let id = version_id(request.client_request_token)?;
    let state = api.read().await?;
    let secret = found(&state, request.secret_id.as_deref())?;
    secret.check_not_pending_deletion()?;
    let name = secret.name.clone();
    let mut stages = request.version_stages;
    if stages.is_empty() {
        stages.push(CURRENT.to_owned());
    }
    // Retries of the same request are idempotent.
    let repeated = match secret.version(&id) {
        Some(known) => open(api, &name, known).await? == value.bytes,
        None => false,
    };
    let state = if repeated {
        state
    } else {
        let key = kms::resolve(&state, secret.kms_key_id.as_deref())?;
        let version = version(api, &name, key, id.clone(), value).await?;
        let name = name.clone();
        api.write(Command::PutSecretValue {
            name,
            version,
            stages,
        })
        .await?
    };
    Ok(PutSecretValueResponse {
        arn: Some(state.arns().secret(&name)),
        version_stages: state.secret(&name)?.stages_of(&id),
        name: Some(name.to_string()),
        version_id: Some(id),
    })
}

pub(super) async fn get_value(
    api: &Api,
    request: GetSecretValueRequest,
) -> Result<GetSecretValueResponse, ApiError> {
    let state = api.read().await?;
    value_in(api, &state, request).await
}

async fn value_in(
    api: &Api,
    state: &Arc<ClusterState>,
    request: GetSecretValueRequest,
) -> Result<GetSecretValueResponse, ApiError> {
    let secret = found(state, request.secret_id.as_deref())?;
    secret.check_not_pending_deletion()?;
    let id = request.version_id.filter(|id| !id.is_empty());
    let stage = request.version_stage.filter(|stage| !stage.is_empty());
    let (version, what) = match (&id, &stage) {
        (Some(id), None) => (secret.version(id), id.as_str()),
        (Some(id), Some(stage)) => {
            let staged = secret.staged(stage).filter(|version| version.id == *id);
            (staged, id.as_str())
        }
        (None, stage) => {
            let stage = stage.as_deref().unwrap_or(CURRENT);
            (secret.staged(stage), stage)
        }
    };
    let version = version.ok_or_else(|| {
        Rejection::new(
            Exception::ResourceNotFoundException,
            format!("Secret {} has no version {what}.", secret.name),
        )
    })?;
    let value = open(api, &secret.name, version).await?;
    let (secret_string, secret_binary) = if version.binary {
        (None, Some(value))
    } else {
        (Some(String::from_utf8_lossy(&value).into_owned()), None)
    };
    Ok(GetSecretValueResponse {
        arn: Some(state.arns().secret(&secret.name)),
        name: Some(secret.name.to_string()),
        version_id: Some(version.id.clone()),
        secret_binary,
        secret_string,
        version_stages: secret.stages_of(&version.id),
        created_date: Some(seconds(version.created_at)),
    })
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeSecretRequest,
) -> Result<DescribeSecretResponse, ApiError> {
    let state = api.read().await?;
    let secret = found(&state, request.secret_id.as_deref())?;
    Ok(convert::description(&state, secret))
}

pub(super) async fn list(
    api: &Api,
    request: ListSecretsRequest,
) -> Result<ListSecretsResponse, ApiError> {
    let state = api.read().await?;
    let wanted = PaginationParams::hundred(request.next_token.as_deref(), request.max_results);
    let mut entries = Vec::new();
    let first = SecretName::new(wanted.after()?.unwrap_or_default());
    for (_, secret) in state.secrets.range(first..) {
        if entries.len() == wanted.max_items_read() {
            break;
        }
        if secret.delete_at.is_none() && filter::fits(&request.filters, secret)? {
            entries.push((secret.name.to_string(), convert::entry(&state, secret)));
        }
    }
    let (secret_list, next_token) = keyed_page(entries, &wanted)?;
    Ok(ListSecretsResponse {
        secret_list,
        next_token,
    })
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteSecretRequest,
) -> Result<DeleteSecretResponse, ApiError> {
    let state = api.read().await?;
    let force = request.force_delete_without_recovery.unwrap_or(false);
    let secret = match found(&state, request.secret_id.as_deref()) {
        // A forced delete is idempotent, as in AWS.
        Err(gone) if force && api.context.dialect.is_aws() => {
            let name = request.secret_id.filter(|id| !id.is_empty()).ok_or(gone)?;
            return Ok(DeleteSecretResponse {
                arn: Some(state.arns().secret(&SecretName::new(name.clone()))),
                name: Some(name),
                deletion_date: Some(seconds(clock::now())),
            });
        }
        secret => secret?,
    };
    let name = secret.name.clone();
    let (force, days) = if api.context.dialect.is_aws() {
        (force, request.recovery_window_in_days)
    } else {
        check_unused(&state, &name)?;
        // The `ctl` of 0.5.0 forces every deletion, so the flag is not its user's choice.
        let days = request.recovery_window_in_days;
        (false, days.or(Some(NATIVE_RECOVERY_DAYS)))
    };
    let (command, at) = match (force, days) {
        (true, Some(_)) => {
            let what = "You can't use ForceDeleteWithoutRecovery in conjunction with RecoveryWindowInDays.";
            return Err(Rejection::invalid(what).into());
        }
        (true, None) => {
            let (name, due) = (name.clone(), None);
            (Command::DeleteSecret { name, due }, clock::now())
        }
        (false, days) => {
            let days = days.unwrap_or(DEFAULT_RECOVERY_DAYS);
            let days = u64::try_from(days)
                .ok()
                .filter(|days| (7..=30).contains(days));
            let days = days
                .ok_or_else(|| Rejection::invalid("RecoveryWindowInDays must be 7 to 30 days."))?;
            secret
                .check_not_pending_deletion()
                .map_err(|error| not_found(error.exception.name(), error.message))?;
            let at = clock::now().after(Duration::from_secs(days * 24 * 60 * 60));
            let delete_at = Some(at);
            let name = name.clone();
            (Command::ScheduleSecretDeletion { name, delete_at }, at)
        }
    };
    api.write(command).await?;
    Ok(DeleteSecretResponse {
        arn: Some(state.arns().secret(&name)),
        name: Some(name.to_string()),
        deletion_date: Some(seconds(at)),
    })
}

fn check_unused(state: &ClusterState, name: &SecretName) -> Result<(), ApiError> {
    let Some(user) = state.user_of_secret(name) else {
        return Ok(());
    };
    let message = format!(
        "{user} needs secret {name}. First remove the reference to the secret. For a project's variable, run `ctl env unset`."
    );
    Err(in_use("InvalidRequestException", message))
}

pub(super) async fn restore(
    api: &Api,
    request: RestoreSecretRequest,
) -> Result<RestoreSecretResponse, ApiError> {
    let state = api.read().await?;
    let name = found(&state, request.secret_id.as_deref())?.name.clone();
    let command = Command::ScheduleSecretDeletion {
        name: name.clone(),
        delete_at: None,
    };
    api.write(command).await?;
    Ok(RestoreSecretResponse {
        arn: Some(state.arns().secret(&name)),
        name: Some(name.to_string()),
    })
}

pub(super) async fn update_version_stage(
    api: &Api,
    request: UpdateSecretVersionStageRequest,
) -> Result<UpdateSecretVersionStageResponse, ApiError> {
    let state = api.read().await?;
    let name = found(&state, request.secret_id.as_deref())?.name.clone();
    let stage = given(request.version_stage.as_deref(), "VersionStage")?;
    let command = Command::UpdateSecretVersionStage {
        name: name.clone(),
        stage: stage.to_owned(),
        remove_from: request.remove_from_version_id.filter(|id| !id.is_empty()),
        move_to: request.move_to_version_id.filter(|id| !id.is_empty()),
        at: clock::now(),
    };
    api.write(command).await?;
    Ok(UpdateSecretVersionStageResponse {
        arn: Some(state.arns().secret(&name)),
        name: Some(name.to_string()),
    })
}

pub(super) fn found<'a>(
    state: &'a ClusterState,
    secret_id: Option<&str>,
) -> Result<&'a Secret, Rejection> {
    let reference = given(secret_id, "SecretId")?;
    state.find_secret(reference).ok_or_else(|| {
        Rejection::new(
            Exception::ResourceNotFoundException,
            format!("There is no secret {reference}."),
        )
    })
}

fn value(text: Option<String>, binary: Option<Vec<u8>>) -> Result<Option<Value>, Rejection> {
    let value = match (text, binary) {
        (Some(_), Some(_)) => {
            return Err(Rejection::invalid(
                "A secret has SecretString or SecretBinary, not both.",
            ));
        }
        (None, None) => return Ok(None),
        (Some(text), None) => Value {
            bytes: text.into_bytes(),
            binary: false,
        },
        (None, Some(bytes)) => Value {
            bytes,
            binary: true,
        },
    };
    check_value(&value.bytes)?;
    Ok(Some(value))
}

/// Rejects an empty or oversized value.
pub(in crate::api) fn check_value(value: &[u8]) -> Result<(), Rejection> {
    let length = value.len();
    if (1..=MAX_VALUE_BYTES).contains(&length) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "The value has {length} bytes; it must have 1 to {MAX_VALUE_BYTES}."
    )))
}

fn version_id(token: Option<String>) -> Result<String, Rejection> {
    let Some(token) = token.filter(|token| !token.is_empty()) else {
        return Ok(id::hex32());
    };
    if is_name(&token, 32..=64, "-") {
        return Ok(token);
    }
    Err(Rejection::invalid(
        "ClientRequestToken must have 32 to 64 letters, digits and hyphens.",
    ))
}

async fn version(
    api: &Api,
    secret: &SecretName,
    key: Option<KmsKey>,
    id: String,
    value: Value,
) -> Result<SecretVersion, ApiError> {
    let name = sealing::secret(secret, &id);
    Ok(SecretVersion {
        value: kms::seal(api, key.as_ref(), &name, &value.bytes).await?,
        id,
        binary: value.binary,
        created_at: clock::now(),
    })
}

async fn open(
    api: &Api,
    secret: &SecretName,
    version: &SecretVersion,
) -> Result<Vec<u8>, ApiError> {
    let name = sealing::secret(secret, &version.id);
    Ok(api.services.sealing.open(&name, &version.value).await?)
}
