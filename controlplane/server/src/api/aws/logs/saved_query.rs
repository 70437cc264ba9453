//! Saved Insights queries. As in CloudWatch, a query is parsed only when it runs.

use roadstead_core::state::document::logs::QueryDefinition;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::Api;
use crate::convert::given;
use crate::error::{ApiError, not_found};
use crate::id;
use crate::store::document;

pub(super) async fn put(api: &Api, mut query: QueryDefinition) -> Result<Value, ApiError> {
    given(Some(&query.name), "name").and(given(Some(&query.query_string), "queryString"))?;
    let is_new = query.query_definition_id.is_empty();
    if is_new {
        query.query_definition_id = query
            .client_token
            .as_deref()
            .map_or_else(id::request, id::derived);
        // Terraform imports only an ID with the version and variant digits of a UUID.
        query.query_definition_id.replace_range(14..15, "4");
        query.query_definition_id.replace_range(19..20, "8");
    }
    document::change(api, &query.query_definition_id, |_, known| match known {
        None if !is_new => Err(not_found(
            "ResourceNotFoundException",
            "The query definition does not exist.",
        )),
        None | Some(_) => Ok(Some(query.clone())),
    })
    .await?;
    Ok(json!({"queryDefinitionId": query.query_definition_id}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DescribeRequest {
    query_definition_name_prefix: String,
}

pub(super) async fn describe(api: &Api, request: DescribeRequest) -> Result<Value, ApiError> {
    let mut queries = document::readable::<QueryDefinition>(&*api.read().await?);
    queries.retain(|query| {
        query
            .name
            .starts_with(&request.query_definition_name_prefix)
    });
    Ok(json!({"queryDefinitions": queries}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DeleteRequest {
    query_definition_id: String,
}

pub(super) async fn delete(api: &Api, request: DeleteRequest) -> Result<Value, ApiError> {
    super::delete_document::<QueryDefinition>(api, &request.query_definition_id).await?;
    Ok(json!({"success": true}))
}
