//! The resources of Elastic Load Balancing requests.

use roadstead_core::ClusterState;

use super::{Subject, to_arns};
use crate::convert::name;

pub(crate) fn prioritized_rule(subject: &Subject<'_>) -> Vec<String> {
    let texts = subject.members.within("RulePriorities", "RuleArn");
    to_arns(texts, &|text| rule_arn(subject.state, text))
}

pub(crate) fn rule(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["RuleArn", "RuleArns"], |text| {
        rule_arn(subject.state, text)
    })
}

pub(crate) fn listener(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["ListenerArn", "ListenerArns"], |text| {
        listener_arn(subject.state, text)
    })
}

pub(crate) fn target_group(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["TargetGroupArn", "TargetGroupArns"], |text| {
        target_group_arn(subject.state, text)
    })
}

pub(crate) fn load_balancer(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["LoadBalancerArn", "LoadBalancerArns"], |text| {
        load_balancer_arn(subject.state, text)
    })
}

pub(crate) fn any(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["ResourceArns"], |text| {
        let kinds = [rule_arn, listener_arn, target_group_arn, load_balancer_arn];
        kinds.iter().find_map(|to_arn| to_arn(subject.state, text))
    })
}

fn rule_arn(state: &ClusterState, text: &str) -> Option<String> {
    let (listener, id) = name::rule(Some(text)).ok()?;
    Some(state.arns().rule(&listener, &id))
}

fn listener_arn(state: &ClusterState, text: &str) -> Option<String> {
    Some(state.arns().listener(&name::listener(Some(text)).ok()?))
}

fn target_group_arn(state: &ClusterState, text: &str) -> Option<String> {
    Some(
        state
            .arns()
            .target_group(&name::target_group(Some(text)).ok()?),
    )
}

pub(super) fn load_balancer_arn(state: &ClusterState, text: &str) -> Option<String> {
    Some(
        state
            .arns()
            .load_balancer(&name::load_balancer(Some(text)).ok()?),
    )
}
