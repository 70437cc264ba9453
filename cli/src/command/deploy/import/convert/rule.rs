//! Converts rules and actions.
//!
//! A rule that cannot be converted returns 403. Omitting it would pass its requests to a later rule, which may be unrestricted.

use anyhow::{Result, ensure};
use roadstead_client::proto::elb::{
    Action, CreateRuleRequest, CreateTargetGroupRequest, FixedResponseActionConfig, RuleCondition,
};
use roadstead_core::difference::COGNITO_LOGIN;
use serde_json::Value as Json;

use super::fields;
use crate::command::deploy::import::{Report, items, text};
use crate::views::arn::target_group_name;

pub(super) fn convert(
    source: &Json,
    groups: &[CreateTargetGroupRequest],
    listener: &str,
    report: &mut Report,
) -> Result<CreateRuleRequest> {
    let priority: i32 = text(&source["priority"]).parse()?;
    let resource = format!("{listener}, rule {priority}");
    let converted =
        fields::exact::<CreateRuleRequest>(source, &["ruleArn", "isDefault", "actions"]).and_then(
            |mut rule| {
                rule.actions = actions(&source["actions"], groups, &resource, report)?;
                Ok(rule)
            },
        );
    let mut rule = converted.unwrap_or_else(|error| {
        // With fewer conditions, the rule matches at least the same requests.
        let original = items(&source["conditions"]);
        let mut conditions: Vec<RuleCondition> = original
            .iter()
            .filter_map(|condition| fields::exact(condition, &[]).ok())
            .collect();
        let scope = if conditions.is_empty() {
            conditions.push(RuleCondition {
                field: Some("path-pattern".to_owned()),
                values: vec!["*".to_owned()],
                ..Default::default()
            });
            " for all requests that reach it"
        } else if conditions.len() < original.len() {
            " for all requests that match its other conditions"
        } else {
            ""
        };
        report.note(&resource, format!("returns 403{scope}: {error}"));
        CreateRuleRequest {
            priority: Some(priority),
            conditions,
            actions: deny(),
            ..Default::default()
        }
    });
    // A description has both forms of these conditions, but a request can have only one.
    for condition in &mut rule.conditions {
        if condition.host_header_config.is_some() || condition.path_pattern_config.is_some() {
            condition.values.clear();
            condition.regex_values.clear();
        }
    }
    Ok(rule)
}

pub(super) fn actions(
    source: &Json,
    groups: &[CreateTargetGroupRequest],
    resource: &str,
    report: &mut Report,
) -> Result<Vec<Action>> {
    let mut actions = Vec::new();
    for source in items(source) {
        let kind = text(&source["type"]);
        if ["authenticate-cognito", "jwt-validation"].contains(&kind) {
            report.difference(resource, &COGNITO_LOGIN);
        }
        ensure!(
            ["forward", "redirect", "fixed-response"].contains(&kind),
            "the action {kind} cannot be imported"
        );
        let mut action: Action = fields::exact(source, &["order"])?;
        use_name(&mut action.target_group_arn);
        for group in action
            .forward_config
            .iter_mut()
            .flat_map(|config| &mut config.target_groups)
        {
            use_name(&mut group.target_group_arn);
            action.target_group_arn = None;
        }
        for name in targets(&action) {
            ensure!(
                groups.iter().any(|group| group.name() == name),
                "target group {name} is not part of this import"
            );
        }
        if source["redirectConfig"]["query"]
            .as_str()
            .is_some_and(str::is_empty)
        {
            report.note(
                resource,
                "the redirect keeps the query string instead of removing it",
            );
        }
        actions.push(action);
    }
    ensure!(!actions.is_empty(), "it has no action");
    Ok(actions)
}

pub(super) fn deny() -> Vec<Action> {
    let response = FixedResponseActionConfig {
        status_code: Some("403".to_owned()),
        content_type: Some("text/plain".to_owned()),
        ..Default::default()
    };
    vec![Action {
        r#type: Some("fixed-response".to_owned()),
        fixed_response_config: Some(response),
        ..Default::default()
    }]
}

/// Returns the target groups to which an action forwards.
pub(super) fn targets(action: &Action) -> Vec<&str> {
    let weighted = action
        .forward_config
        .iter()
        .flat_map(|config| &config.target_groups);
    weighted
        .filter_map(|group| group.target_group_arn.as_deref())
        .chain(action.target_group_arn.as_deref())
        .collect()
}

/// Replaces a target group's ARN with its name.
pub(super) fn use_name(group: &mut Option<String>) {
    *group = group
        .as_deref()
        .map(|arn| target_group_name(arn).to_owned());
}
