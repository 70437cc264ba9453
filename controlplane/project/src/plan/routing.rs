//! Target groups, load balancers, listeners and rules.

use roadstead_core::state::release::Kind;
use roadstead_proto::console::SwitchProtocolRequest;
use roadstead_proto::elb::{
    Action as Target, CreateLoadBalancerRequest, CreateRuleRequest, CreateTargetGroupRequest,
    ForwardActionConfig, Listener, ListenerAttribute, ModifyListenerRequest, ModifyRuleRequest,
    ModifyTargetGroupRequest, RedirectActionConfig, Rule, RuleCondition,
    TargetGroupStickinessConfig, TargetGroupTuple,
};
use serde_json::Value as Json;

use super::{Change, json};
use crate::Action;
use crate::arn::target_group_name;
use crate::current::Current;
use crate::difference::{self, Scope};
use crate::spec::{self, Spec};

pub(super) fn plan(project: &Spec, current: &Current) -> Vec<Change> {
    let groups = project.target_groups.iter();
    let mut changes: Vec<Change> = groups.map(|group| target_group(group, current)).collect();
    for balancer in &project.load_balancers {
        let there = current.load_balancers.get(&balancer.name);
        let action = match there {
            Some(_) => missing_restriction(&balancer.name, &balancer.settings, current)
                .map_or(Action::Keep, Action::Impossible),
            None => Action::CreateLoadBalancer(Box::new(balancer.settings.clone())),
        };
        changes.push(Change::of(Kind::LoadBalancer, &balancer.name, action));
        let there = there.map_or(&[][..], Vec::as_slice);
        for wanted in &balancer.listeners {
            let port = wanted.request.port;
            let there = there.iter().find(|(listener, _)| listener.port == port);
            changes.extend(listener(&balancer.name, wanted, there));
        }
    }
    for (listener, wanted) in project.rollback.iter().flat_map(|rollback| &rollback.rules) {
        changes.push(rule(
            listener,
            wanted,
            current.rule(&format!("{listener}:{}", wanted.priority())),
        ));
    }
    changes
}

/// These settings apply only when a load balancer is created, so a file must not appear to restrict an existing one.
fn missing_restriction(
    name: &str,
    wanted: &CreateLoadBalancerRequest,
    current: &Current,
) -> Option<String> {
    let existing = current
        .load_balancer_settings
        .iter()
        .find(|balancer| balancer.load_balancer_name() == name)?;
    let groups = [&wanted.security_groups, &existing.security_groups]
        .map(std::collections::BTreeSet::from_iter);
    if wanted.scheme.is_some() && wanted.scheme != existing.scheme {
        Some(format!(
            "its scheme is {}, and cannot be changed: delete the load balancer, and apply the file again",
            existing.scheme()
        ))
    } else if !wanted.security_groups.is_empty() && groups[0] != groups[1] {
        Some("its security groups differ from the file's: change them with `aws elbv2 set-security-groups`".to_owned())
    } else {
        None
    }
}

fn target_group(wanted: &CreateTargetGroupRequest, current: &Current) -> Change {
    let name = wanted.name.as_deref().unwrap_or_default();
    let Some(group) = current.target_groups.get(name) else {
        let create = Action::CreateTargetGroup(Box::new(wanted.clone()));
        return Change::of(Kind::TargetGroup, name, create);
    };
    let mut said = wanted.clone();
    said.name = None;
    let differences = difference::between(&json(group), &json(&said), Scope::Said);
    let switches = matches!(
        (group.protocol(), wanted.protocol()),
        ("TCP", "HTTP") | ("HTTP", "TCP")
    ) && [group.protocol_version(), wanted.protocol_version()]
        .iter()
        .all(|version| ["", "HTTP1"].contains(version));
    let fixed = ["protocol", "protocolVersion"];
    if !switches
        && differences
            .iter()
            .any(|difference| fixed.contains(&difference.path.as_str()))
    {
        let what = format!(
            "the protocol of a target group cannot be changed: delete its service and the listeners and rules that forward to it, run \
             `ctl target-group delete {name}`, and apply the file again; or give the new target group another name"
        );
        let mut change = Change::of(Kind::TargetGroup, name, Action::Impossible(what));
        change.differences = differences;
        return change;
    }
    let modify = ModifyTargetGroupRequest {
        target_group_arn: group.target_group_arn.clone(),
        health_check_path: said.health_check_path,
        health_check_interval_seconds: said.health_check_interval_seconds,
        health_check_timeout_seconds: said.health_check_timeout_seconds,
        healthy_threshold_count: said.healthy_threshold_count,
        unhealthy_threshold_count: said.unhealthy_threshold_count,
        matcher: said.matcher,
        attributes: said.attributes,
        health_check_protocol: said.health_check_protocol,
        ..ModifyTargetGroupRequest::default()
    };
    let modify = if switches {
        let switch = SwitchProtocolRequest {
            target_group_arn: group.target_group_arn.clone(),
            protocol: said.protocol,
        };
        Action::SwitchProtocol(Box::new(switch), Box::new(modify))
    } else {
        Action::ModifyTargetGroup(Box::new(modify))
    };
    Change::unless_equal(Kind::TargetGroup, name, differences, modify)
}

fn listener(
    balancer: &str,
    wanted: &spec::Listener,
    there: Option<&(Listener, Vec<Rule>)>,
) -> Vec<Change> {
    let port = wanted.request.port.unwrap_or_default();
    let name = format!("{balancer}:{port}");
    let (change, rules) = match there {
        None => {
            let mut request = wanted.request.clone();
            request.load_balancer_arn = Some(balancer.to_owned());
            let create = Action::CreateListener(Box::new(request));
            (Change::of(Kind::Listener, &name, create), &[][..])
        }
        Some((listener, rules)) => {
            let mut said = wanted.request.clone();
            said.load_balancer_arn = None;
            said.share_port = None;
            let outdated = wanted.outdated.iter();
            let outdated = outdated.filter(|attribute| listener.attributes.contains(attribute));
            said.attributes
                .extend(outdated.map(|attribute| ListenerAttribute {
                    key: attribute.key.clone(),
                    value: Some(String::new()),
                }));
            let actions = (
                actions(&listener.default_actions),
                actions(&said.default_actions),
            );
            let mut differences = difference::between(&actions.0, &actions.1, Scope::Everything);
            let default_actions = std::mem::take(&mut said.default_actions);
            differences.extend(difference::between(
                &json(listener),
                &json(&said),
                Scope::Said,
            ));
            let modify = ModifyListenerRequest {
                listener_arn: listener.listener_arn.clone(),
                default_actions,
                protocol: said.protocol,
                certificates: said.certificates,
                mutual_authentication: said.mutual_authentication,
                ssl_policy: said.ssl_policy,
                attributes: said.attributes,
                ..ModifyListenerRequest::default()
            };
            let modify = Action::ModifyListener(Box::new(modify));
            let change = Change::unless_equal(Kind::Listener, &name, differences, modify);
            (change, rules.as_slice())
        }
    };
    let mut changes = Vec::new();
    for wanted in &wanted.rules {
        let priority = wanted.priority.unwrap_or_default().to_string();
        let there = rules
            .iter()
            .find(|rule| rule.priority.as_ref() == Some(&priority));
        changes.push(rule(&name, wanted, there));
    }
    // A new rule may take over the requests of the listener's old default action.
    let is_replaced =
        wanted.request.share_port() && matches!(change.action, Action::ModifyListener(_));
    changes.insert(if is_replaced { changes.len() } else { 0 }, change);
    changes
}

fn rule(listener: &str, wanted: &CreateRuleRequest, there: Option<&Rule>) -> Change {
    let name = format!("{listener}:{}", wanted.priority.unwrap_or_default());
    let Some(rule) = there else {
        let mut request = wanted.clone();
        request.listener_arn = Some(listener.to_owned());
        return Change::of(Kind::Rule, &name, Action::CreateRule(Box::new(request)));
    };
    let whole = |conditions: Json, actions: Json, transforms: Json| serde_json::json!({"conditions": conditions, "actions": actions, "transforms": transforms});
    let differences = difference::between(
        &whole(
            conditions(&rule.conditions),
            actions(&rule.actions),
            json(&rule.transforms),
        ),
        &whole(
            conditions(&wanted.conditions),
            actions(&wanted.actions),
            json(&wanted.transforms),
        ),
        Scope::Everything,
    );
    let modify = ModifyRuleRequest {
        rule_arn: rule.rule_arn.clone(),
        conditions: wanted.conditions.clone(),
        actions: wanted.actions.clone(),
        transforms: wanted.transforms.clone(),
        reset_transforms: (wanted.transforms.is_empty() && !rule.transforms.is_empty())
            .then_some(true),
    };
    let modify = Action::ModifyRule(Box::new(modify));
    Change::unless_equal(Kind::Rule, &name, differences, modify)
}

fn conditions(given: &[RuleCondition]) -> Json {
    json(&Vec::from_iter(given.iter().map(plain_condition)))
}

/// A host or path condition has two forms, and a description has both. This returns one.
pub(crate) fn plain_condition(condition: &RuleCondition) -> RuleCondition {
    let mut condition = condition.clone();
    let host = condition
        .host_header_config
        .take()
        .map(|config| (config.values, config.regex_values));
    let path = condition
        .path_pattern_config
        .take()
        .map(|config| (config.values, config.regex_values));
    if let Some(values) = host.or(path) {
        (condition.values, condition.regex_values) = values;
    }
    condition
}

/// Normalizes actions for comparison by filling in server defaults and replacing target group ARNs with names.
fn actions(given: &[Target]) -> Json {
    let one = |action: &Target| {
        let mut action = action.clone();
        action.order = None;
        if let Some(login) = &mut action.authenticate_oidc_config {
            // The server never returns the secret, so one in the file always counts as a change.
            login.client_secret = login.client_secret.as_ref().map(|_| "(hidden)".to_owned());
            login.use_existing_client_secret = None;
            login
                .session_cookie_name
                .get_or_insert_with(|| "AWSELBAuthSessionCookie".to_owned());
            login.scope.get_or_insert_with(|| "openid".to_owned());
            login.session_timeout.get_or_insert(604_800);
            login
                .on_unauthenticated_request
                .get_or_insert_with(|| "authenticate".to_owned());
        }
        let alone = action.target_group_arn.take();
        if action.r#type.as_deref() == Some("forward") {
            let config = action.forward_config.take();
            let tuple = |arn| TargetGroupTuple {
                target_group_arn: Some(arn),
                weight: None,
            };
            let config = config.unwrap_or_else(|| ForwardActionConfig {
                target_groups: alone.map(tuple).into_iter().collect(),
                target_group_stickiness_config: None,
            });
            action.forward_config = Some(forward(config));
        }
        if let Some(redirect) = action.redirect_config.take() {
            let or = |given: Option<String>, own: &str| given.or_else(|| Some(own.to_owned()));
            action.redirect_config = Some(RedirectActionConfig {
                protocol: or(redirect.protocol, "#{protocol}"),
                port: or(redirect.port, "#{port}"),
                host: or(redirect.host, "#{host}"),
                path: or(redirect.path, "/#{path}"),
                query: or(redirect.query, "#{query}"),
                status_code: redirect.status_code,
            });
        }
        json(&action)
    };
    Json::Array(given.iter().map(one).collect())
}

fn forward(config: ForwardActionConfig) -> ForwardActionConfig {
    let groups = config
        .target_groups
        .into_iter()
        .map(|group| TargetGroupTuple {
            target_group_arn: group
                .target_group_arn
                .map(|arn| target_group_name(&arn).to_owned()),
            weight: group.weight.or(Some(1)),
        });
    let sticky = config.target_group_stickiness_config;
    let sticky = sticky.filter(|stickiness| stickiness.enabled == Some(true));
    ForwardActionConfig {
        target_groups: groups.collect(),
        target_group_stickiness_config: sticky.map(|stickiness| TargetGroupStickinessConfig {
            enabled: Some(true),
            duration_seconds: stickiness.duration_seconds.or(Some(3600)),
        }),
    }
}
