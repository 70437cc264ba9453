//! The resource policies of secrets.

use roadstead_core::Command;
use roadstead_core::state::secret::SecretProtection;
use serde::Deserialize;
use serde_json::{Value, json};

use super::secret;
use crate::api::aws::iam::policy_document;
use crate::api::{Api, operations};
use crate::error::{ApiError, fault};

operations! {
    [aws(SecretsManager)] {
        GetResourcePolicy: get, read(Global(Operator)).on(&[on::secret]);
        PutResourcePolicy: put, write(Global(Admin)).on(&[on::secret]);
        DeleteResourcePolicy: delete, write(Global(Admin)).on(&[on::secret]);
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PolicyRequest {
    secret_id: Option<String>,
    resource_policy: String,
    block_public_policy: bool,
}

async fn get(api: &Api, request: PolicyRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let secret = secret::found(&state, request.secret_id.as_deref())?;
    let mut response = json!({"ARN": state.arns().secret(&secret.name), "Name": secret.name});
    if let Some(policy) = &secret.policy {
        response["ResourcePolicy"] = policy.as_str().into();
    }
    Ok(response)
}

async fn put(api: &Api, request: PolicyRequest) -> Result<Value, ApiError> {
    let policy = policy_document::check_resource_policy(&request.resource_policy)?;
    if request.block_public_policy && policy.is_public() {
        return Err(fault(
            "PublicPolicyException",
            "BlockPublicPolicy is set, and the policy allows access to every principal.",
        ));
    }
    set(
        api,
        request.secret_id.as_deref(),
        Some(request.resource_policy),
    )
    .await
}

async fn delete(api: &Api, request: PolicyRequest) -> Result<Value, ApiError> {
    set(api, request.secret_id.as_deref(), None).await
}

async fn set(
    api: &Api,
    secret_id: Option<&str>,
    policy: Option<String>,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let name = &secret::found(&state, secret_id)?.name;
    api.write(Command::ProtectSecret {
        name: name.clone(),
        protection: SecretProtection::Policy(policy),
    })
    .await?;
    Ok(json!({"ARN": state.arns().secret(name), "Name": name}))
}
