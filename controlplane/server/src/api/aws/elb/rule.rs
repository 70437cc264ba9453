//! Operations on the rules of a listener.

use roadstead_core::id::{ListenerRef, RuleId};
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use roadstead_proto::elb::{
    CreateRuleRequest, CreateRuleResponse, DeleteRuleRequest, DeleteRuleResponse,
    DescribeRulesRequest, DescribeRulesResponse, ModifyRuleRequest, ModifyRuleResponse, Rule,
    SetRulePrioritiesRequest, SetRulePrioritiesResponse,
};

use super::action;
use crate::api::Api;
use crate::convert::{listener as convert, name, transform, within};
use crate::error::ApiError;
use crate::id;

pub(super) async fn create(
    api: &Api,
    request: CreateRuleRequest,
) -> Result<CreateRuleResponse, ApiError> {
    let listener = name::listener(request.listener_arn.as_deref())?;
    let action = action::read(api, &listener.load_balancer, &request.actions, None).await?;
    let rule = convert::rule_from_request(&request, action)?;
    let id = id::rule();
    let command = Command::CreateRule {
        listener: listener.clone(),
        id: id.clone(),
        rule,
    };
    let state = api.write(command).await?;
    Ok(CreateRuleResponse {
        rules: described(&state, &listener, &[id])?,
    })
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeRulesRequest,
) -> Result<DescribeRulesResponse, ApiError> {
    let state = api.read().await?;
    let weights = super::listener::described_weights(api, &state);
    if !request.rule_arns.is_empty() {
        within(request.rule_arns.len(), 100, "ruleArns")?;
        let one = |arn: &String| {
            let (listener, id) = name::rule(Some(arn))?;
            let listener = state.listeners.get(&listener);
            let rules = listener.map(|listener| {
                convert::rules_to_proto(&state.arns(), &weights.described(listener))
            });
            let mut rules = rules.into_iter().flatten();
            let found = rules.find(|rule| {
                let own = name::rule(rule.rule_arn.as_deref());
                own.is_ok_and(|(_, own)| own == id)
            });
            found.ok_or_else(|| {
                let text = format!("Rule '{id}' not found");
                ApiError::from(Rejection::new(Exception::RuleNotFound, text))
            })
        };
        let rules = request.rule_arns.iter().map(one);
        return Ok(DescribeRulesResponse {
            rules: rules.collect::<Result<_, _>>()?,
        });
    }
    let listener = name::listener(request.listener_arn.as_deref())?;
    Ok(DescribeRulesResponse {
        rules: convert::rules_to_proto(
            &state.arns(),
            &weights.described(state.listener(&listener)?),
        ),
    })
}

/// Updates only the fields set in the request.
pub(super) async fn modify(
    api: &Api,
    request: ModifyRuleRequest,
) -> Result<ModifyRuleResponse, ApiError> {
    let (listener, id) = name::rule(request.rule_arn.as_deref())?;
    let conditions = match request.conditions.as_slice() {
        [] => None,
        conditions => Some(convert::conditions(conditions)?),
    };
    let mut action = None;
    if !request.actions.is_empty() {
        let state = api.read().await?;
        let rules = state.listeners.get(&listener).map(|stored| &stored.rules);
        let current = rules.and_then(|rules| rules.iter().find(|(other, _)| *other == id));
        let current = current.map(|(_, rule)| &rule.action);
        action = Some(action::read(api, &listener.load_balancer, &request.actions, current).await?);
    }
    let transforms = match (request.transforms.as_slice(), request.reset_transforms()) {
        ([], false) => None,
        ([_, ..], true) => {
            return Err(Rejection::validation("set either Transforms or ResetTransforms").into());
        }
        (transforms, _) => Some(transform::from_proto(transforms)?),
    };
    let command = Command::ModifyRule {
        listener: listener.clone(),
        id: id.clone(),
        conditions,
        action,
        transforms,
        force: api.context.dialect.forces_deletes(),
    };
    let state = api.write(command).await?;
    Ok(ModifyRuleResponse {
        rules: described(&state, &listener, &[id])?,
    })
}

pub(super) async fn set_priorities(
    api: &Api,
    request: SetRulePrioritiesRequest,
) -> Result<SetRulePrioritiesResponse, ApiError> {
    within(request.rule_priorities.len(), 100, "rulePriorities")?;
    let mut priorities = Vec::with_capacity(request.rule_priorities.len());
    for pair in &request.rule_priorities {
        let (listener, id) = name::rule(pair.rule_arn.as_deref())?;
        priorities.push((listener, id, convert::priority(pair.priority)?));
    }
    let command = Command::SetRulePriorities {
        priorities: priorities.clone(),
    };
    let state = api.write(command).await?;
    let ids: Vec<_> = priorities.iter().map(|(_, id, _)| id.clone()).collect();
    let rules = match priorities.first() {
        Some((listener, ..)) => described(&state, listener, &ids)?,
        None => Vec::new(),
    };
    Ok(SetRulePrioritiesResponse { rules })
}

/// Describes the given rules of a listener, in evaluation order.
fn described(
    state: &ClusterState,
    listener: &ListenerRef,
    ids: &[RuleId],
) -> Result<Vec<Rule>, ApiError> {
    let listener = state.listener(listener)?;
    let arns = state.arns();
    let rules = listener.rules.iter().filter(|(id, _)| ids.contains(id));
    let described = rules.map(|(id, rule)| convert::rule_to_proto(&arns, listener, id, rule));
    Ok(described.collect())
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteRuleRequest,
) -> Result<DeleteRuleResponse, ApiError> {
    let (listener, id) = name::rule(request.rule_arn.as_deref())?;
    let command = Command::DeleteRule {
        listener,
        id,
        force: api.context.dialect.forces_deletes(),
    };
    api.write(command).await?;
    Ok(DeleteRuleResponse {})
}
