//! Resource policies. They are stored but not evaluated, so a denial is rejected, and `ctl doctor` lists the others.

use roadstead_core::Rejection;
use roadstead_core::state::document::logs::LogPolicy;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::Api;
use crate::convert::given;
use crate::error::ApiError;
use crate::store::document;

pub(super) async fn put(api: &Api, policy: LogPolicy) -> Result<Value, ApiError> {
    let parsed: Value = serde_json::from_str(&policy.policy_document).map_err(|error| {
        Rejection::invalid(format!("policyDocument is not valid JSON: {error}."))
    })?;
    let statements = parsed["Statement"]
        .as_array()
        .map_or(std::slice::from_ref(&parsed["Statement"]), Vec::as_slice);
    if statements
        .iter()
        .any(|statement| statement["Effect"] != "Allow")
    {
        return Err(Rejection::invalid("A resource policy of logs can only have Allow statements. Put denials in IAM policies.").into());
    }
    document::change(
        api,
        given(Some(&policy.policy_name), "policyName")?,
        |_, _| Ok(Some(policy.clone())),
    )
    .await?;
    Ok(json!({"resourcePolicy": policy}))
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct DescribeRequest {}

pub(super) async fn describe(api: &Api, _request: DescribeRequest) -> Result<Value, ApiError> {
    Ok(json!({"resourcePolicies": document::readable::<LogPolicy>(&*api.read().await?)}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DeleteRequest {
    policy_name: String,
}

pub(super) async fn delete(api: &Api, request: DeleteRequest) -> Result<Value, ApiError> {
    super::delete_document::<LogPolicy>(api, &request.policy_name).await?;
    Ok(json!({}))
}
