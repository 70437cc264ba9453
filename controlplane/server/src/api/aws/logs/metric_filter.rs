//! Metric filters, which count new log events as custom metrics.

use std::collections::BTreeMap;

use roadstead_core::Rejection;
use roadstead_core::alarm::builtin;
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::logs::{MetricFilter, MetricTransformation};
use roadstead_logs::Pattern;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{DEFAULT_PAGE, Nothing, group, limit, pattern};
use crate::api::Api;
use crate::api::aws::without_nulls;
use crate::clock;
use crate::convert::{passes, within};
use crate::error::ApiError;
use crate::store::document;

/// CloudWatch's limits.
const MAX_FILTERS: usize = 100;
const MAX_DIMENSIONS: usize = 3;
const MAX_TEST_EVENTS: usize = 50;

fn key(group: &str, name: &str) -> String {
    format!("{group}:{name}")
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct PutMetricFilterRequest {
    log_group_name: Option<String>,
    filter_name: String,
    filter_pattern: String,
    metric_transformations: Vec<MetricTransformation>,
    apply_on_transformed_logs: bool,
}

pub(super) async fn put(api: &Api, request: PutMetricFilterRequest) -> Result<Nothing, ApiError> {
    let (Ok([transformation]), false) = (
        <[_; 1]>::try_from(request.metric_transformations),
        request.apply_on_transformed_logs,
    ) else {
        return Err(Rejection::invalid("metricTransformations must have one entry, and applyOnTransformedLogs is not supported.").into());
    };
    let group = group(&*api.read().await?, request.log_group_name, None)?;
    let filter = MetricFilter {
        group,
        name: request.filter_name,
        pattern: request.filter_pattern,
        transformation,
        created_at: clock::now(),
    };
    check(&filter, &pattern(&filter.pattern)?).map_err(Rejection::invalid)?;
    let key = key(&filter.group, &filter.name);
    document::change(api, &key, |state, known: Option<MetricFilter>| {
        let filters = state.documents_in(DocumentKind::MetricFilter, &filter.group);
        let count = filters.count() + usize::from(known.is_none());
        within(count, MAX_FILTERS, "A log group's list of metric filters")?;
        Ok(Some(filter.clone()))
    })
    .await?;
    Ok(Nothing {})
}

fn check(filter: &MetricFilter, pattern: &Pattern) -> Result<(), String> {
    let MetricTransformation {
        metric_namespace,
        metric_name,
        metric_value,
        default_value,
        dimensions,
        ..
    } = &filter.transformation;
    let names = [
        ("filterName", &filter.name, 512),
        ("metricNamespace", metric_namespace, 255),
        ("metricName", metric_name, 255),
    ];
    for (field, name, max) in names
        .into_iter()
        .chain(dimensions.keys().map(|name| ("A dimension", name, 255)))
    {
        if !(1..=max).contains(&name.len())
            || name.contains([':', '*'])
            || name.contains(char::is_control)
        {
            return Err(format!(
                "{field} must have 1 to {max} characters, without : or *."
            ));
        }
    }
    if builtin::is_reserved(metric_namespace) {
        return Err(format!(
            "The control plane writes the metricNamespace {metric_namespace}. Choose another."
        ));
    }
    if dimensions.len() > MAX_DIMENSIONS || !dimensions.is_empty() && default_value.is_some() {
        return Err(format!(
            "A filter can have up to {MAX_DIMENSIONS} dimensions or a defaultValue, but not both."
        ));
    }
    let value = Some(metric_value).filter(|value| !value.parse().is_ok_and(f64::is_finite));
    match dimensions
        .values()
        .chain(value)
        .find(|selector| !pattern.has_selector(selector))
    {
        Some(selector) => Err(format!(
            "The filterPattern has no field '{selector:.100}'. Use $.field with a JSON pattern, or $name with a space-delimited one."
        )),
        None => Ok(()),
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DeleteMetricFilterRequest {
    log_group_name: String,
    filter_name: String,
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteMetricFilterRequest,
) -> Result<Nothing, ApiError> {
    let key = key(&request.log_group_name, &request.filter_name);
    let text = "The specified metric filter does not exist.";
    document::delete::<MetricFilter>(api, &key, "ResourceNotFoundException", text).await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DescribeMetricFiltersRequest {
    log_group_name: Option<String>,
    filter_name_prefix: String,
    metric_namespace: Option<String>,
    metric_name: Option<String>,
    next_token: String,
    limit: Option<i32>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeMetricFiltersRequest,
) -> Result<Value, ApiError> {
    let (state, max) = (api.read().await?, limit(request.limit, DEFAULT_PAGE)?);
    let group = request
        .log_group_name
        .map(|name| group(&state, Some(name), None))
        .transpose()?;
    let mut filters = document::readable::<MetricFilter>(&state);
    filters.retain(|filter| {
        let metric = &filter.transformation;
        passes(group.as_ref(), &filter.group)
            && passes(request.metric_namespace.as_ref(), &metric.metric_namespace)
            && passes(request.metric_name.as_ref(), &metric.metric_name)
            && filter.name.starts_with(&request.filter_name_prefix)
            && key(&filter.group, &filter.name) >= request.next_token
    });
    let page = filters.iter().take(max).map(|filter| {
        json!({
            "filterName": filter.name,
            "filterPattern": filter.pattern,
            "logGroupName": filter.group,
            "metricTransformations": [filter.transformation],
            "creationTime": filter.created_at.0,
            "applyOnTransformedLogs": false,
        })
    });
    let next = filters.get(max).map(|next| key(&next.group, &next.name));
    Ok(without_nulls(
        json!({"metricFilters": Vec::from_iter(page), "nextToken": next}),
    ))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct TestMetricFilterRequest {
    filter_pattern: String,
    log_event_messages: Vec<String>,
}

pub(super) async fn test(_api: &Api, request: TestMetricFilterRequest) -> Result<Value, ApiError> {
    within(
        request.log_event_messages.len(),
        MAX_TEST_EVENTS,
        "logEventMessages",
    )?;
    let pattern = pattern(&request.filter_pattern)?;
    let matches = crate::blocking::blocking(move || {
        let matching = (1..)
            .zip(request.log_event_messages)
            .filter(|(_, message)| pattern.matcher.matches(message.as_bytes()));
        Vec::from_iter(matching.map(|(number, message)| {
            let values = BTreeMap::from_iter(pattern.columns(&message));
            json!({"eventNumber": number, "eventMessage": message, "extractedValues": values})
        }))
    })
    .await;
    Ok(json!({"matches": matches}))
}
