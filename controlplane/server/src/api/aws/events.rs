//! EventBridge rules on the default bus: for ECS's events, and for tasks that run at set times.

mod target;
pub(super) mod timed_task;

use roadstead_core::calendar::Calendar;
use roadstead_core::event_bus::Pattern;
use roadstead_core::state::author::Automation;
use roadstead_core::state::document::event_rule::{EventRule, Target};
use roadstead_core::{ClusterState, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use self::timed_task::TimedTask;
use super::without_nulls;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::tag::Tags;
use crate::convert::{named, simple_name, within};
use crate::error::{ApiError, fault, not_found};
use crate::store::document;

operations! {
    [aws(Events)] {
        PutRule: put, write(Global(Operator)).on(&[on::event_rule]);
        DescribeRule: describe, read(Global(Viewer)).on(&[on::event_rule]);
        ListRules: list, read(Global(Viewer));
        DeleteRule: delete, write(Global(Operator)).on(&[on::event_rule]);
        EnableRule: set_enabled::<true>, write(Global(Operator)).on(&[on::event_rule]);
        DisableRule: set_enabled::<false>, write(Global(Operator)).on(&[on::event_rule]);
        PutTargets: target::put, write(Global(Operator)).on(&[on::event_rule]);
        RemoveTargets: target::remove, write(Global(Operator)).on(&[on::event_rule]);
        ListTargetsByRule: target::list, read(Global(Viewer)).on(&[on::event_rule]);
        DescribeEventBus: describe_bus, read(Global(Viewer));
        TestEventPattern: test_pattern, read(Global(Viewer));
        ListTagsForResource: list_tags, read(Global(Viewer)).on(&[on::event_rule]);
        TagResource: add_tags, write(Global(Operator)).on(&[on::event_rule]);
        UntagResource: remove_tags, write(Global(Operator)).on(&[on::event_rule]);
    }
}

/// EventBridge's limit for one bus.
const MAX_RULES: usize = 300;

tag_handlers!(tagged);

fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    let rule = find(state, arn)?;
    Ok(Tagged::document(rule.name.clone(), rule, |rule| {
        &mut rule.tags
    }))
}

fn find(state: &ClusterState, reference: &str) -> Result<EventRule, ApiError> {
    let name = reference
        .split_once(":rule/")
        .filter(|_| reference.starts_with("arn:"))
        .map_or(reference, |(_, name)| name);
    document::find(state, name)?.ok_or_else(|| unknown_rule(name))
}

fn unknown_rule(rule: &str) -> ApiError {
    not_found(
        "ResourceNotFoundException",
        format!("Rule {rule:.64} does not exist on EventBus default."),
    )
}

fn check_bus(bus: &str) -> Result<(), ApiError> {
    match bus.rsplit('/').next() {
        Some("" | "default") => Ok(()),
        _ => Err(not_found(
            "ResourceNotFoundException",
            format!("Event bus {bus:.100} does not exist. Roadstead has only the default bus."),
        )),
    }
}

/// EventBridge also allows dots.
pub(super) fn check_name(name: &str, field: &str) -> Result<(), Rejection> {
    simple_name(&name.replace('.', "_"), 64, field).map(drop)
}

pub(super) fn is_enabled(state: Option<&str>) -> Result<bool, Rejection> {
    named(
        "State",
        [("ENABLED", true), ("DISABLED", false)],
        state.unwrap_or("ENABLED"),
    )
}

fn pattern(text: &str) -> Result<Pattern, ApiError> {
    Pattern::parse(text).map_err(|reason| {
        fault(
            "InvalidEventPatternException",
            format!("Event pattern is not valid: {reason}."),
        )
    })
}

/// `stored` are the rule's targets before the request.
fn timed_tasks<'a>(
    state: &'a ClusterState,
    rule: &'a EventRule,
    stored: &[Target],
) -> Vec<TimedTask<'a>> {
    let author = |target: &Target| {
        let automation = Automation::RuleTarget {
            rule: rule.name.clone(),
            target: target.id.clone(),
        };
        state
            .authors
            .get(&automation)
            .filter(|_| stored.contains(target))
            .map(AsRef::as_ref)
    };
    let targets = rule
        .schedule
        .iter()
        .flat_map(|expression| rule.targets.iter().map(move |target| (expression, target)));
    targets
        .map(|(expression, target)| TimedTask {
            name: &rule.name,
            scope: format!("target {}", target.id),
            target,
            author: author(target),
            expression,
            timezone: None,
            is_enabled: rule.is_enabled,
            start: None,
            end: None,
        })
        .collect()
}

type Edit<'a> =
    &'a (dyn Fn(&ClusterState, Option<EventRule>) -> Result<Option<EventRule>, ApiError> + Sync);

/// Changes a rule together with the schedules of its targets.
async fn change(api: &Api, name: &str, bus: &str, edit: Edit<'_>) -> Result<Value, ApiError> {
    check_bus(bus)?;
    timed_task::write(api, &|state| {
        let before: Option<EventRule> = document::find(state, name)?;
        let after = edit(state, before.clone())?.map(|rule| EventRule {
            failure: None,
            ..rule
        });
        let stored = before.as_ref().map_or(&[][..], |rule| &rule.targets);
        let [old, new] = [&before, &after].map(|rule| {
            rule.as_ref()
                .map_or_else(Vec::new, |rule| timed_tasks(state, rule, stored))
        });
        let own = after.as_ref().map_or_else(
            || Ok(document::removal::<EventRule>(state, name)),
            |rule| document::replacement(state, name, rule),
        )?;
        Ok([vec![own], timed_task::commands(state, &old, &new)?].concat())
    })
    .await?;
    Ok(json!({}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PutRuleRequest {
    name: String,
    event_bus_name: String,
    description: Option<String>,
    event_pattern: Option<String>,
    schedule_expression: Option<String>,
    state: Option<String>,
    role_arn: Option<String>,
    tags: Tags,
}

async fn put(api: &Api, request: PutRuleRequest) -> Result<Value, ApiError> {
    check_name(&request.name, "Name")?;
    let calendar = request
        .schedule_expression
        .as_ref()
        .map(|expression| Calendar::parse(expression, None, clock::now()))
        .transpose()
        .map_err(Rejection::validation)?;
    if request
        .event_pattern
        .as_deref()
        .map(pattern)
        .transpose()?
        .is_none()
        && calendar.is_none()
    {
        return Err(
            Rejection::validation("A rule needs an EventPattern or a ScheduleExpression.").into(),
        );
    }
    let new = EventRule {
        name: request.name,
        description: request.description,
        pattern: request.event_pattern,
        schedule: request.schedule_expression,
        is_enabled: is_enabled(request.state.as_deref())?,
        role_arn: request.role_arn,
        tags: request.tags.checked()?,
        ..EventRule::default()
    };
    change(api, &new.name, &request.event_bus_name, &|state, known| {
        let Some(EventRule { targets, tags, .. }) = known else {
            within(
                document::readable::<EventRule>(state).len() + 1,
                MAX_RULES,
                "The list of rules",
            )?;
            return Ok(Some(new.clone()));
        };
        Ok(Some(EventRule {
            targets,
            tags,
            ..new.clone()
        }))
    })
    .await?;
    Ok(json!({"RuleArn": summary(&api.newest(), &new)["Arn"]}))
}

fn summary(state: &ClusterState, rule: &EventRule) -> Value {
    without_nulls(json!({
        "Name": rule.name,
        "Arn": state.arns().of("events", &format!("rule/{}", rule.name)),
        "EventBusName": "default",
        "Description": rule.description,
        "EventPattern": rule.pattern,
        "ScheduleExpression": rule.schedule,
        "State": if rule.is_enabled { "ENABLED" } else { "DISABLED" },
        "RoleArn": rule.role_arn,
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct RuleRequest {
    name: String,
    event_bus_name: String,
    /// It applies only to rules that AWS manages.
    _force: bool,
}

async fn describe(api: &Api, request: RuleRequest) -> Result<Value, ApiError> {
    check_bus(&request.event_bus_name)?;
    let state = api.read().await?;
    Ok(summary(&state, &find(&state, &request.name)?))
}

async fn delete(api: &Api, request: RuleRequest) -> Result<Value, ApiError> {
    change(
        api,
        &request.name,
        &request.event_bus_name,
        &|_, known| match known {
            Some(rule) if !rule.targets.is_empty() => {
                Err(Rejection::validation("Rule can't be deleted since it has targets.").into())
            }
            Some(_) | None => Ok(None),
        },
    )
    .await
}

async fn set_enabled<const ENABLED: bool>(
    api: &Api,
    request: RuleRequest,
) -> Result<Value, ApiError> {
    change(api, &request.name, &request.event_bus_name, &|_, known| {
        Ok(Some(EventRule {
            is_enabled: ENABLED,
            ..known.ok_or_else(|| unknown_rule(&request.name))?
        }))
    })
    .await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListRulesRequest {
    name_prefix: String,
    event_bus_name: String,
    next_token: String,
    limit: Option<i32>,
}

async fn list(api: &Api, request: ListRulesRequest) -> Result<Value, ApiError> {
    check_bus(&request.event_bus_name)?;
    let state = api.read().await?;
    let rules = document::readable::<EventRule>(&state)
        .into_iter()
        .filter(|rule| rule.name.starts_with(&request.name_prefix));
    page(
        "Rules",
        rules
            .map(|rule| (rule.name.clone(), summary(&state, &rule)))
            .collect(),
        &request.next_token,
        request.limit,
    )
}

/// Returns a response with one page of a list. A token is the key of the page's first item.
pub(super) fn page(
    field: &str,
    mut items: std::collections::BTreeMap<String, Value>,
    token: &str,
    limit: Option<i32>,
) -> Result<Value, ApiError> {
    let Ok(limit @ 1..=100) = usize::try_from(limit.unwrap_or(100)) else {
        return Err(Rejection::validation("A page can have 1 to 100 items.").into());
    };
    let items = items.split_off(token);
    Ok(without_nulls(
        json!({field: Vec::from_iter(items.values().take(limit)), "NextToken": items.keys().nth(limit)}),
    ))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DescribeEventBusRequest {
    name: String,
}

async fn describe_bus(api: &Api, request: DescribeEventBusRequest) -> Result<Value, ApiError> {
    check_bus(&request.name)?;
    Ok(json!({"Name": "default", "Arn": api.newest().arns().of("events", "event-bus/default")}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct TestEventPatternRequest {
    event_pattern: String,
    event: String,
}

async fn test_pattern(_api: &Api, request: TestEventPatternRequest) -> Result<Value, ApiError> {
    let event = serde_json::from_str(&request.event)
        .map_err(|error| Rejection::validation(format!("Event is not valid JSON: {error}.")))?;
    let pattern = pattern(&request.event_pattern)?;
    Ok(json!({"Result": crate::blocking::blocking(move || pattern.matches(&event)).await}))
}
