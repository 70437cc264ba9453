//! Subscription filters. Their destinations are in AWS, so they are only stored, and only after an admin has accepted that.

use roadstead_core::Rejection;
use roadstead_core::difference::SUBSCRIPTION_FILTERS;
use roadstead_core::state::document::logs::SubscriptionFilter;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::Api;
use crate::api::aws::{Nothing, without_nulls};
use crate::convert::given;
use crate::error::{ApiError, not_found};
use crate::store::document;

fn key(group: &str, name: &str) -> String {
    format!("{group}:{name}")
}

pub(super) async fn put(api: &Api, filter: SubscriptionFilter) -> Result<Nothing, ApiError> {
    let (group, name) = (
        &filter.log_group_name,
        given(Some(&filter.filter_name), "filterName")?,
    );
    given(Some(&filter.destination_arn), "destinationArn")?;

    document::change(api, &key(group, name), |state, _| {
        let accepted = state
            .settings
            .require_accepted(&SUBSCRIPTION_FILTERS, "A subscription filter");
        accepted.map_err(Rejection::invalid)?;
        if !state.has_named_log_group(group) {
            return Err(not_found(
                "ResourceNotFoundException",
                "The specified log group does not exist.",
            ));
        }
        Ok(Some(filter.clone()))
    })
    .await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DescribeRequest {
    log_group_name: String,
    filter_name_prefix: String,
}

pub(super) async fn describe(api: &Api, request: DescribeRequest) -> Result<Value, ApiError> {
    let mut filters = document::readable::<SubscriptionFilter>(&*api.read().await?);
    filters.retain(|filter| {
        filter.log_group_name == request.log_group_name
            && filter.filter_name.starts_with(&request.filter_name_prefix)
    });
    let filters = filters
        .into_iter()
        .map(|filter| without_nulls(json!(filter)));
    Ok(json!({"subscriptionFilters": Vec::from_iter(filters)}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DeleteRequest {
    log_group_name: String,
    filter_name: String,
}

pub(super) async fn delete(api: &Api, request: DeleteRequest) -> Result<Nothing, ApiError> {
    let key = key(&request.log_group_name, &request.filter_name);
    super::delete_document::<SubscriptionFilter>(api, &key).await?;
    Ok(Nothing {})
}
