//! The CloudWatch Logs API over container log groups. It has no gRPC clients, so its messages are defined here.

mod declared_stream;
mod event;
mod insights;
mod metric_filter;
mod policy;
mod saved_query;
mod stream;
mod subscription_filter;

use roadstead_core::state::document::{Document, DocumentKind};
use roadstead_core::state::log_group::{LogGroup, LogGroupChange, unknown};
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::{ClusterState, Command, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::aws::{Nothing, without_nulls};
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::tag::{TagChange, TagMap, Tags};
use crate::convert::{given, within};
use crate::error::ApiError;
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
        ListTagsLogGroup: list_tags_by_name, read(Global(Viewer)).on(&[on::log_group]);
        TagLogGroup: tag_by_name, write(Global(Operator)).on(&[on::log_group]);
        UntagLogGroup: untag_by_name, write(Global(Operator)).on(&[on::log_group]);
        AssociateKmsKey: associate_key, write(Global(Operator)).on(&[on::log_group]);
        DisassociateKmsKey: disassociate_key, write(Global(Operator)).on(&[on::log_group]);
        PutLogGroupDeletionProtection: protect, write(Global(Operator)).on(&[on::log_group]);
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
        PutSubscriptionFilter: subscription_filter::put, write(Global(Operator)).on(&[on::log_group]);
        DeleteSubscriptionFilter: subscription_filter::delete, write(Global(Operator)).on(&[on::log_group]);
        DescribeSubscriptionFilters: subscription_filter::describe, read(Global(Viewer)).on(&[on::log_group]);
        TestMetricFilter: metric_filter::test, read(Global(Viewer));
    }
}

const DEFAULT_PAGE: usize = 50;

async fn delete_document<T: Document>(api: &Api, name: &str) -> Result<(), ApiError> {
    let text = format!("{name:.100} does not exist.");
    document::delete::<T>(api, name, "ResourceNotFoundException", &text).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(in crate::api) struct CreateLogGroupRequest {
    log_group_name: Option<String>,
    tags: TagMap,
    log_group_class: Option<String>,
    kms_key_id: Option<String>,
    deletion_protection_enabled: bool,
}

async fn create(api: &Api, request: CreateLogGroupRequest) -> Result<Nothing, ApiError> {
    let group = named(request.log_group_name.as_deref())?;
    let class = match request.log_group_class.as_deref() {
        None | Some("STANDARD") => None,
        Some("INFREQUENT_ACCESS") => Some(LogGroupChange::InfrequentAccess),
        Some(other) => {
            let text =
                format!("logGroupClass may be STANDARD or INFREQUENT_ACCESS, not {other:.40}.");
            return Err(Rejection::invalid(text).into());
        }
    };
    let key = request.kms_key_id.map(Some).map(LogGroupChange::KmsKey);
    let protection = request
        .deletion_protection_enabled
        .then_some(LogGroupChange::DeletionProtection(true));
    let mut commands = vec![Command::CreateLogGroup {
        group: group.clone(),
        tags: Tags::new(&request.tags).into_pairs(),
        at: clock::now(),
    }];
    for change in [class, key, protection].into_iter().flatten() {
        let group = group.clone();
        commands.push(Command::ConfigureLogGroup { group, change });
    }
    api.write_all(commands).await?;
    Ok(Nothing {})
}

/// Writes a command that needs a stored group, which a group that only task definitions name is not yet.
async fn write_to(api: &Api, name: String, command: Command) -> Result<Nothing, ApiError> {
    let state = api.read().await?;
    let creation = state.log_group_creation(&existing(&state, name)?, clock::now());
    api.write_all(creation.into_iter().chain([command]).collect())
        .await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct LogGroupRequest {
    log_group_name: Option<String>,
}

async fn delete(api: &Api, request: LogGroupRequest) -> Result<Nothing, ApiError> {
    let (group, at) = (named(request.log_group_name.as_deref())?, clock::now());
    if !api.read().await?.has_named_log_group(&group) {
        return write_to(api, group.clone(), Command::DeleteLogGroup { group, at }).await;
    }
    api.write(Command::DeleteLogGroup { group, at }).await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct AssociateKmsKeyRequest {
    log_group_name: Option<String>,
    kms_key_id: String,
}

async fn associate_key(api: &Api, request: AssociateKmsKeyRequest) -> Result<Nothing, ApiError> {
    let change = LogGroupChange::KmsKey(Some(request.kms_key_id));
    configure(api, named(request.log_group_name.as_deref())?, change).await
}

async fn disassociate_key(api: &Api, request: LogGroupRequest) -> Result<Nothing, ApiError> {
    let change = LogGroupChange::KmsKey(None);
    configure(api, named(request.log_group_name.as_deref())?, change).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ProtectionRequest {
    log_group_identifier: Option<String>,
    deletion_protection_enabled: Option<bool>,
}

async fn protect(api: &Api, request: ProtectionRequest) -> Result<Nothing, ApiError> {
    let group = group(&*api.read().await?, None, request.log_group_identifier)?;
    let missing = || Rejection::invalid("deletionProtectionEnabled is required.");
    let on = request.deletion_protection_enabled.ok_or_else(missing)?;
    configure(api, group, LogGroupChange::DeletionProtection(on)).await
}

async fn configure(api: &Api, name: String, change: LogGroupChange) -> Result<Nothing, ApiError> {
    let group = name.clone();
    write_to(api, name, Command::ConfigureLogGroup { group, change }).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(in crate::api) struct DescribeLogGroupsRequest {
    log_group_name_prefix: Option<String>,
    log_group_name_pattern: Option<String>,
    log_group_identifiers: Vec<String>,
    log_group_class: Option<String>,
    /// The name after which the page begins.
    next_token: Option<String>,
    limit: Option<i32>,
}

async fn describe(api: &Api, request: DescribeLogGroupsRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let max = limit(request.limit, DEFAULT_PAGE)?;
    let identifiers = request.log_group_identifiers;
    within(identifiers.len(), DEFAULT_PAGE, "logGroupIdentifiers")?;
    let names = Vec::from_iter(
        identifiers
            .into_iter()
            .map(|id| of_arn(Some(&id)).unwrap_or(id)),
    );
    let prefix = request.log_group_name_prefix.as_deref().unwrap_or_default();
    let groups = state
        .visible_log_groups_from(prefix.max(request.next_token.as_deref().unwrap_or_default()));
    let groups = groups.take_while(|(name, _)| name.starts_with(prefix));
    let groups = groups.map(|(name, group)| (name, group.unwrap_or_default()));
    let mut groups = groups.filter(|(name, group)| {
        let deleted_at = state.log_groups.get(name).and_then(|old| old.deleted_at);
        let has = |pattern: &String| name.contains(pattern);
        let has_class = |wanted: &String| wanted == class(group);
        (deleted_at.is_none() || group.created_at.is_some())
            && (names.is_empty() || names.contains(name))
            && request.log_group_name_pattern.as_ref().is_none_or(has)
            && request.log_group_class.as_ref().is_none_or(has_class)
            && request.next_token.as_ref() < Some(name)
    });
    let page = groups.by_ref().take(max);
    let page = Vec::from_iter(page.map(|(name, group)| description(api, &state, &name, &group)));
    let last = groups.next().and(page.last());
    let token = last.map(|group| &group["logGroupName"]);
    Ok(without_nulls(
        json!({"logGroups": page, "nextToken": token}),
    ))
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

async fn delete_retention_policy(api: &Api, request: LogGroupRequest) -> Result<Nothing, ApiError> {
    retain(api, request.log_group_name.as_deref(), None).await
}

async fn retain(api: &Api, group: Option<&str>, days: Option<u32>) -> Result<Nothing, ApiError> {
    let group = existing(&*api.read().await?, named(group)?)?;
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

async fn list_tags(api: &Api, request: ListTagsForResourceRequest) -> Result<Value, ApiError> {
    let log_group_name = Some(of_arn(request.resource_arn.as_deref())?);
    list_tags_by_name(api, LogGroupRequest { log_group_name }).await
}

async fn list_tags_by_name(api: &Api, request: LogGroupRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let name = existing(&state, named(request.log_group_name.as_deref())?)?;
    let group = state.log_groups.get(&name).cloned().unwrap_or_default();
    Ok(json!({"tags": Tags::print::<TagMap>(&group.tags)}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct TagResourceRequest {
    resource_arn: Option<String>,
    tags: TagMap,
}

async fn tag(api: &Api, request: TagResourceRequest) -> Result<Nothing, ApiError> {
    let name = of_arn(request.resource_arn.as_deref())?;
    change_tags(api, name, Tags::new(&request.tags).into_change()).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct TagLogGroupRequest {
    log_group_name: Option<String>,
    tags: TagMap,
}

async fn tag_by_name(api: &Api, request: TagLogGroupRequest) -> Result<Nothing, ApiError> {
    let name = named(request.log_group_name.as_deref())?;
    change_tags(api, name, Tags::new(&request.tags).into_change()).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct UntagResourceRequest {
    resource_arn: Option<String>,
    tag_keys: Vec<String>,
}

async fn untag(api: &Api, request: UntagResourceRequest) -> Result<Nothing, ApiError> {
    let name = of_arn(request.resource_arn.as_deref())?;
    change_tags(api, name, TagChange::remove(request.tag_keys)).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct UntagLogGroupRequest {
    log_group_name: Option<String>,
    tags: Vec<String>,
}

async fn untag_by_name(api: &Api, request: UntagLogGroupRequest) -> Result<Nothing, ApiError> {
    let name = named(request.log_group_name.as_deref())?;
    change_tags(api, name, TagChange::remove(request.tags)).await
}

async fn change_tags(api: &Api, name: String, change: TagChange) -> Result<Nothing, ApiError> {
    let command = change.into_command(TaggedResource::LogGroup(name.clone()));
    write_to(api, name, command).await
}

/// Extracts a group name from an ARN, with or without the `:*` stream suffix. Grafana removes only the `*`.
pub(in crate::api) fn of_arn(arn: Option<&str>) -> Result<String, Rejection> {
    let arn = given(arn, "resourceArn")?;
    let name = arn
        .split_once(":log-group:")
        .map(|(_, name)| name.trim_end_matches([':', '*']));
    Ok(name.ok_or_else(unknown)?.to_owned())
}

fn class(group: &LogGroup) -> &'static str {
    if group.infrequent_access {
        "INFREQUENT_ACCESS"
    } else {
        "STANDARD"
    }
}

fn description(api: &Api, state: &ClusterState, name: &str, group: &LogGroup) -> Value {
    let arn = state.arns().log_group(name);
    let usage = api.services.logs.summary().groups.get(name).copied();
    without_nulls(json!({
        "logGroupName": name,
        "creationTime": group.created_at.map(|at| at.0),
        "retentionInDays": group.retention_in_days,
        "metricFilterCount": state.documents_in(DocumentKind::MetricFilter, name).count(),
        "storedBytes": usage.map_or(0, |usage| usage.local_bytes + usage.archived_bytes),
        "arn": format!("{arn}:*"),
        "logGroupArn": arn,
        "logGroupClass": class(group),
        "kmsKeyId": group.kms_key_id,
        "deletionProtectionEnabled": group.deletion_protection,
    }))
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
    existing(state, group)
}

fn existing(state: &ClusterState, group: String) -> Result<String, Rejection> {
    let is_created = state
        .log_groups
        .get(&group)
        .is_some_and(|group| group.created_at.is_some());
    if is_created || state.has_visible_log_group(&group) {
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
