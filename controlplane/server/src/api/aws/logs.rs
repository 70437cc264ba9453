//! CloudWatch Logs over the log groups that containers write to. Nobody calls it by gRPC: its messages are here.

mod declared_stream;
mod event;

use std::collections::BTreeMap;

use roadstead_core::state::log_group::LogGroup as Kept;
use roadstead_core::state::tagged::Tagged;
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use serde::{Deserialize, Serialize};

use crate::api::{Api, operations};
use crate::clock;
use crate::convert::given;
use crate::error::Refusal;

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
        DescribeLogStreams: event::describe_streams, read(Global(Viewer)).on(&[on::log_group]);
        FilterLogEvents: event::filter, read(Global(Viewer)).on(&[on::log_group]);
        GetLogEvents: event::stream::get, read(Global(Viewer)).on(&[on::log_group]);
    }
}

const DEFAULT_PAGE: usize = 50;

#[derive(Debug, Serialize)]
pub(in crate::api) struct Nothing {}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(in crate::api) struct CreateLogGroupRequest {
    log_group_name: Option<String>,
    tags: BTreeMap<String, String>,
    log_group_class: Option<String>,
}

async fn create(api: &Api, request: CreateLogGroupRequest) -> Result<Nothing, Refusal> {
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

async fn delete(api: &Api, request: DeleteLogGroupRequest) -> Result<Nothing, Refusal> {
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
    metric_filter_count: u32,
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
) -> Result<DescribeLogGroupsResponse, Refusal> {
    let state = api.read().await?;
    let most = request.limit.map_or(Ok(DEFAULT_PAGE), usize::try_from);
    let most = most.ok().filter(|most| (1..=DEFAULT_PAGE).contains(most));
    let most = most.ok_or_else(|| Rejection::invalid("limit must be 1 to 50."))?;
    let groups = state.named_log_groups();
    let is_deleted = |name: &String| {
        let said = state.log_groups.get(name);
        said.is_some_and(|one| one.deleted_at.is_some() && one.created_at.is_none())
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
        .map(|(name, group)| told(&state, name, group.as_ref()))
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
) -> Result<Nothing, Refusal> {
    let days = request.retention_in_days.map(u32::try_from);
    let days = days.and_then(Result::ok);
    let days = days.ok_or_else(|| Rejection::invalid("retentionInDays is a number of days."))?;
    retain(api, request.log_group_name.as_deref(), Some(days)).await
}

type DeleteRetentionPolicyRequest = DeleteLogGroupRequest;

async fn delete_retention_policy(
    api: &Api,
    request: DeleteRetentionPolicyRequest,
) -> Result<Nothing, Refusal> {
    retain(api, request.log_group_name.as_deref(), None).await
}

async fn retain(api: &Api, group: Option<&str>, days: Option<u32>) -> Result<Nothing, Refusal> {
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
) -> Result<ListTagsForResourceResponse, Refusal> {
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

async fn tag(api: &Api, request: TagResourceRequest) -> Result<Nothing, Refusal> {
    let command = Command::Tag {
        resource: Tagged::LogGroup(of_arn(request.resource_arn.as_deref())?),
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

async fn untag(api: &Api, request: UntagResourceRequest) -> Result<Nothing, Refusal> {
    let command = Command::Tag {
        resource: Tagged::LogGroup(of_arn(request.resource_arn.as_deref())?),
        added: Vec::new(),
        removed: request.tag_keys,
    };
    api.write(command).await?;
    Ok(Nothing {})
}

/// Returns the name of a group by its ARN, with or without the `:*` that stands for its streams.
pub(in crate::api) fn of_arn(arn: Option<&str>) -> Result<String, Rejection> {
    let arn = given(arn, "resourceArn")?;
    let name = arn
        .split_once(":log-group:")
        .map(|(_, name)| name.trim_end_matches(":*"));
    Ok(name.ok_or_else(unknown)?.to_owned())
}

fn told(state: &ClusterState, name: &str, group: Option<&Kept>) -> LogGroup {
    let arn = state.arns().log_group(name);
    LogGroup {
        log_group_name: name.to_owned(),
        creation_time: group.and_then(|group| group.created_at).map(|at| at.0),
        retention_in_days: group.and_then(|group| group.retention_in_days),
        metric_filter_count: 0,
        arn: format!("{arn}:*"),
        log_group_arn: arn,
        log_group_class: "STANDARD",
    }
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
