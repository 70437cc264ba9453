//! The CloudWatch Logs API over container log groups. It has no gRPC clients, so its messages are defined here.

mod declared_stream;
mod event;
mod insights;
mod metric_filter;
mod policy;
mod saved_query;
mod stream;

use std::collections::BTreeMap;

use roadstead_core::state::document::{Document, DocumentKind};
use roadstead_core::state::log_group::LogGroup as Kept;
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use serde::{Deserialize, Serialize};

use crate::api::aws::Nothing;
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::given;
use crate::error::{ApiError, fault};
use crate::store::document;

operations! {
    [aws(Logs)] {
        CreateLogGroup: create, write(Global(Operator)).on(&[on::log_group]);
        DeleteLogGroup: delete, write(Global(Operator)).on(&[on::log_group]);
        DescribeLogGroups: describe, read(Global(Viewer)).on(&[on::log_group]);
        PutRetentionPolicy: put_retention_policy, write(Global(Operator)).on(&[on::log_group]);
        DeleteRetentionPolicy: delete_retention_policy, write(Global(Operator)).on(&[on::log_group]);
        ListTagsForResource: list_tags, read(Global(Viewer)).on(&[on::log_group]);
        TagResource: tag, write(Global(Operator)).on(&[on::log_group]);
        UntagResource: untag, write(Global(Operator)).on(&[on::log_group]);
        CreateLogStream: declared_stream::create, write(Global(Operator)).on(&[on::log_stream]);
        // Not audited: every batch would add a record.
        PutLogEvents: declared_stream::put_events, read(Global(Operator)).on(&[on::log_stream]);
        DeleteLogStream: declared_stream::delete, write(Global(Operator)).on(&[on::log_group]);
        DescribeLogStreams: stream::describe, read(Global(Viewer)).on(&[on::log_group]);
        FilterLogEvents: event::filter, read(Global(Viewer)).on(&[on::log_group]);
        GetLogEvents: event::get, read(Global(Viewer)).on(&[on::log_group]);
        StartQuery: insights::start, read(Global(Viewer)).on(&[on::log_group]);
        GetQueryResults: insights::results, read(Global(Viewer));
        StopQuery: insights::stop, read(Global(Viewer));
        PutQueryDefinition: saved_query::put, write(Global(Operator));
        DescribeQueryDefinitions: saved_query::describe, read(Global(Viewer));
        DeleteQueryDefinition: saved_query::delete, write(Global(Operator));
        PutResourcePolicy: policy::put, write(Global(Operator));
        DescribeResourcePolicies: policy::describe, read(Global(Viewer));
        DeleteResourcePolicy: policy::delete, write(Global(Operator));
        PutMetricFilter: metric_filter::put, write(Global(Operator)).on(&[on::log_group]);
        DeleteMetricFilter: metric_filter::delete, write(Global(Operator)).on(&[on::log_group]);
        DescribeMetricFilters: metric_filter::describe, read(Global(Viewer)).on(&[on::log_group]);
        TestMetricFilter: metric_filter::test, read(Global(Viewer));
    }
}

const DEFAULT_PAGE: usize = 50;

async fn delete_document<T: Document>(api: &Api, name: &str) -> Result<(), ApiError> {
    let missing = || {
        fault(
            "ResourceNotFoundException",
            format!("{name:.100} does not exist."),
        )
    };
    document::change::<T>(api, name, |_, known| {
        known.map(|_| None).ok_or_else(missing)
    })
    .await
    .map(drop)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(in crate::api) struct CreateLogGroupRequest {
    log_group_name: Option<String>,
    tags: BTreeMap<String, String>,
    log_group_class: Option<String>,
}

async fn create(api: &Api, request: CreateLogGroupRequest) -> Result<Nothing, ApiError> {
    if let Some(class) = request.log_group_class.filter(|class| class != "STANDARD") {
        let text = format!("logGroupClass may be STANDARD, not {class}.");
        return Err(Rejection::invalid(text).into());
    }
    let command = Command::CreateLogGroup {
        group: named(request.log_group_name.as_deref())?,
        tags: request.tags.into_iter().collect(),
        at: clock::now(),
    };
    api.write(command).await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(in crate::api) struct DeleteLogGroupRequest {
    log_group_name: Option<String>,
}

async fn delete(api: &Api, request: DeleteLogGroupRequest) -> Result<Nothing, ApiError> {
    let command = Command::DeleteLogGroup {
        group: named(request.log_group_name.as_deref())?,
        at: clock::now(),
    };
    api.write(command).await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(in crate::api) struct DescribeLogGroupsRequest {
    log_group_name_prefix: Option<String>,
    log_group_name_pattern: Option<String>,
    /// The name after which the page begins.
    next_token: Option<String>,
    limit: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct LogGroup {
    log_group_name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    creation_time: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    retention_in_days: Option<u32>,
    metric_filter_count: usize,
    stored_bytes: u64,
    arn: String,
    log_group_arn: String,
    log_group_class: &'static str,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::api) struct DescribeLogGroupsResponse {
    log_groups: Vec<LogGroup>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_token: Option<String>,
}

async fn describe(
    api: &Api,
    request: DescribeLogGroupsRequest,
) -> Result<DescribeLogGroupsResponse, ApiError> {
    let state = api.read().await?;
    let most = limit(request.limit, DEFAULT_PAGE)?;
    let groups = state.named_log_groups();
    let is_deleted = |name: &String| {
        let said = state.log_groups.get(name);
        said.is_some_and(|group| group.deleted_at.is_some() && group.created_at.is_none())
    };
    let mut groups = groups.iter().filter(|(name, _)| {
        if is_deleted(name) {
            return false;
        }
        let starts = |prefix: &String| name.starts_with(prefix);
        let has = |pattern: &String| name.contains(pattern);
        request.log_group_name_prefix.as_ref().is_none_or(starts)
            && request.log_group_name_pattern.as_ref().is_none_or(has)
            && request
                .next_token
                .as_ref()
                .is_none_or(|after| *name > after)
    });
    let page: Vec<LogGroup> = groups
        .by_ref()
        .take(most)
        .map(|(name, group)| told(api, &state, name, group.as_ref()))
        .collect();
    let more = groups.next().is_some();
    let last = page.last().map(|group| group.log_group_name.clone());
    Ok(DescribeLogGroupsResponse {
        log_groups: page,
        next_token: last.filter(|_| more),
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(in crate::api) struct PutRetentionPolicyRequest {
    log_group_name: Option<String>,
    retention_in_days: Option<i32>,
}

async fn put_retention_policy(
    api: &Api,
    request: PutRetentionPolicyRequest,
) -> Result<Nothing, ApiError> {
    let days = request.retention_in_days.map(u32::try_from);
    let days = days.and_then(Result::ok);
    let days =
        days.ok_or_else(|| Rejection::invalid("retentionInDays must be a number of days."))?;
    retain(api, request.log_group_name.as_deref(), Some(days)).await
}

type DeleteRetentionPolicyRequest = DeleteLogGroupRequest;

async fn delete_retention_policy(
    api: &Api,
    request: DeleteRetentionPolicyRequest,
) -> Result<Nothing, ApiError> {
    retain(api, request.log_group_name.as_deref(), None).await
}

async fn retain(api: &Api, group: Option<&str>, days: Option<u32>) -> Result<Nothing, ApiError> {
    let group = named(group)?;
    if !api.read().await?.named_log_groups().contains_key(&group) {
        return Err(unknown().into());
    }
    let command = Command::PutRetentionPolicy {
        group,
        retention_in_days: days,
    };
    api.write(command).await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(in crate::api) struct ListTagsForResourceRequest {
    resource_arn: Option<String>,
}

#[derive(Debug, Serialize)]
pub(in crate::api) struct ListTagsForResourceResponse {
    tags: BTreeMap<String, String>,
}

async fn list_tags(
    api: &Api,
    request: ListTagsForResourceRequest,
) -> Result<ListTagsForResourceResponse, ApiError> {
    let name = of_arn(request.resource_arn.as_deref())?;
    let state = api.read().await?;
    let groups = state.named_log_groups();
    let group = groups.get(&name).ok_or_else(unknown)?;
    let tags = group.iter().flat_map(|group| group.tags.clone());
    Ok(ListTagsForResourceResponse {
        tags: tags.collect(),
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct TagResourceRequest {
    resource_arn: Option<String>,
    tags: BTreeMap<String, String>,
}

async fn tag(api: &Api, request: TagResourceRequest) -> Result<Nothing, ApiError> {
    let command = Command::Tag {
        resource: TaggedResource::LogGroup(of_arn(request.resource_arn.as_deref())?),
        added: request.tags.into_iter().collect(),
        removed: Vec::new(),
    };
    api.write(command).await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct UntagResourceRequest {
    resource_arn: Option<String>,
    tag_keys: Vec<String>,
}

async fn untag(api: &Api, request: UntagResourceRequest) -> Result<Nothing, ApiError> {
    let command = Command::Tag {
        resource: TaggedResource::LogGroup(of_arn(request.resource_arn.as_deref())?),
        added: Vec::new(),
        removed: request.tag_keys,
    };
    api.write(command).await?;
    Ok(Nothing {})
}

/// Extracts a group name from an ARN, with or without the `:*` stream suffix.
pub(in crate::api) fn of_arn(arn: Option<&str>) -> Result<String, Rejection> {
    let arn = given(arn, "resourceArn")?;
    let name = arn
        .split_once(":log-group:")
        .map(|(_, name)| name.trim_end_matches(":*"));
    Ok(name.ok_or_else(unknown)?.to_owned())
}

fn told(api: &Api, state: &ClusterState, name: &str, group: Option<&Kept>) -> LogGroup {
    let arn = state.arns().log_group(name);
    LogGroup {
        log_group_name: name.to_owned(),
        creation_time: group.and_then(|group| group.created_at).map(|at| at.0),
        retention_in_days: group.and_then(|group| group.retention_in_days),
        metric_filter_count: state.documents_in(DocumentKind::MetricFilter, name).count(),
        stored_bytes: api
            .services
            .logs
            .summary()
            .groups
            .get(name)
            .map_or(0, |usage| usage.local_bytes + usage.archived_bytes),
        arn: format!("{arn}:*"),
        log_group_arn: arn,
        log_group_class: "STANDARD",
    }
}

/// Returns the existing group that a request names by its name or its ARN.
fn group(
    state: &ClusterState,
    name: Option<String>,
    identifier: Option<String>,
) -> Result<String, Rejection> {
    let group = match (name, identifier) {
        (Some(given), None) | (None, Some(given)) if given.starts_with("arn:") => {
            of_arn(Some(&given))?
        }
        (Some(given), None) | (None, Some(given)) => given,
        _ => {
            return Err(Rejection::invalid(
                "Specify either logGroupName or logGroupIdentifier, but not both.",
            ));
        }
    };
    let is_created = state
        .log_groups
        .get(&group)
        .is_some_and(|group| group.created_at.is_some());
    if is_created || state.named_log_groups().contains_key(&group) {
        Ok(group)
    } else {
        Err(unknown())
    }
}

fn pattern(text: &str) -> Result<roadstead_logs::Pattern, Rejection> {
    roadstead_logs::Pattern::parse(text)
        .map_err(|error| Rejection::invalid(format!("Invalid filterPattern: {error}.")))
}

/// Returns a request's `limit`, which defaults to its maximum.
fn limit(given: Option<i32>, max: usize) -> Result<usize, Rejection> {
    let limit = given
        .map_or(Ok(max), usize::try_from)
        .ok()
        .filter(|limit| (1..=max).contains(limit));
    limit.ok_or_else(|| Rejection::invalid(format!("limit must be 1 to {max}.")))
}

fn named(group: Option<&str>) -> Result<String, Rejection> {
    Ok(given(group, "logGroupName")?.to_owned())
}

pub(in crate::api) fn unknown() -> Rejection {
    Rejection::new(
        Exception::ResourceNotFoundException,
        "The specified log group does not exist.",
    )
}
