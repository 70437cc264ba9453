//! Adds, revokes and modifies security group rules, either individually or as permissions, the form that older clients
//! use.

use roadstead_core::ClusterState;
use roadstead_core::state::document::security_group::{Peer, Rule};
use serde::Deserialize;
use serde_json::{Value, json};

use super::permission::{Permission, describe_rule, to_rules};
use super::{TagSpecification, change, groups, named};
use crate::api::Api;
use crate::api::aws::ec2::filter::{Filter, fits, of_tags};
use crate::api::aws::ec2::not_found;
use crate::api::aws::ec2::tag::Edit;
use crate::error::{ApiError, already_exists, fault, limit_exceeded};

const MAX_RULES: usize = 200;

fn missing() -> ApiError {
    let text = "The specified rule does not exist in this security group.";
    crate::error::not_found("InvalidPermission.NotFound", text)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::api::aws::ec2) struct DescribeSecurityGroupRulesRequest {
    security_group_rule_id: Vec<String>,
    filter: Vec<Filter>,
    #[serde(rename = "MaxResults")]
    _max_results: Option<i32>,
}

pub(in crate::api::aws::ec2) async fn describe_rules(
    api: &Api,
    request: DescribeSecurityGroupRulesRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let wanted = &request.security_group_rule_id;
    let mut found = Vec::new();
    for group in groups(&state)? {
        for rule in &group.rules {
            let fits = fits(&request.filter, |name| match name {
                "group-id" => Some(vec![group.id.clone()]),
                "security-group-rule-id" => Some(vec![rule.id.clone()]),
                _ => of_tags(&rule.tags, name),
            })?;
            if fits && (wanted.is_empty() || wanted.contains(&rule.id)) {
                found.push(describe_rule(rule, &group.id, &state));
            }
        }
    }
    let unknown = |id: &&String| found.iter().all(|rule| !rule.is(id));
    if let Some(id) = wanted.iter().find(unknown) {
        let code = "InvalidSecurityGroupRuleId.NotFound";
        return Err(not_found(code, "security group rule ID", id));
    }
    Ok(json!({"securityGroupRuleSet": found}))
}

/// A request to change a group's rules. Old clients use the top-level protocol, port and CIDR fields, which form one
/// permission in addition to `IpPermissions`.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::api::aws::ec2) struct PermissionsRequest {
    group_id: Option<String>,
    group_name: Option<String>,
    ip_permissions: Vec<Permission>,
    ip_protocol: Option<String>,
    from_port: Option<i32>,
    to_port: Option<i32>,
    cidr_ip: Option<String>,
    security_group_rule_id: Vec<String>,
    tag_specification: Vec<TagSpecification>,
}

impl PermissionsRequest {
    /// Returns the group ID and the rules in the request.
    fn read(self, state: &ClusterState, egress: bool) -> Result<(String, Vec<Rule>), ApiError> {
        let mut rules = Vec::new();
        for permission in self.ip_permissions {
            rules.extend(permission.rules(egress)?);
        }
        if self.ip_protocol.is_some() || self.cidr_ip.is_some() {
            let peers = Vec::from_iter(self.cidr_ip.map(|range| (Peer::Ipv4(range), None)));
            let ports = (self.from_port, self.to_port);
            rules.extend(to_rules(self.ip_protocol.as_deref(), ports, peers, egress)?);
        }
        Ok((named(state, self.group_id, self.group_name)?, rules))
    }
}

pub(in crate::api::aws::ec2) async fn authorize<const IS_EGRESS: bool>(
    api: &Api,
    mut request: PermissionsRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let tags = crate::api::aws::ec2::tag::initial(std::mem::take(&mut request.tag_specification))?;
    let (id, mut rules) = request.read(&state, IS_EGRESS)?;
    for rule in &mut rules {
        rule.tags.clone_from(&tags);
    }
    let added = change(api, &id, |group| {
        for rule in &rules {
            if group.rules.iter().any(|known| known.allows_the_same(rule)) {
                let text = format!("the specified rule \"{rule}\" already exists");
                return Err(already_exists("InvalidPermission.Duplicate", text));
            }
            group.rules.push(rule.clone());
        }
        if group.rules.len() > MAX_RULES {
            let text = format!("A security group may have {MAX_RULES} rules");
            return Err(limit_exceeded("RulesPerSecurityGroupLimitExceeded", text));
        }
        Ok(())
    });
    added.await?;
    let descriptions = rules.iter().map(|rule| describe_rule(rule, &id, &state));
    Ok(json!({"return": true, "securityGroupRuleSet": descriptions.collect::<Vec<_>>()}))
}

pub(in crate::api::aws::ec2) async fn revoke<const IS_EGRESS: bool>(
    api: &Api,
    mut request: PermissionsRequest,
) -> Result<Value, ApiError> {
    let ids = std::mem::take(&mut request.security_group_rule_id);
    let (id, rules) = request.read(&*api.read().await?, IS_EGRESS)?;
    let revoked = change(api, &id, |group| {
        for rule in &rules {
            let known = |existing: &Rule| existing.allows_the_same(rule);
            let at = group.rules.iter().position(known).ok_or_else(missing)?;
            group.rules.remove(at);
        }
        for id in &ids {
            let known = |existing: &Rule| existing.id == *id;
            let at = group.rules.iter().position(known).ok_or_else(missing)?;
            group.rules.remove(at);
        }
        Ok(())
    });
    revoked.await
}

/// A rule with a single peer, as sent to the per-rule operations.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct SecurityGroupRule {
    ip_protocol: Option<String>,
    from_port: Option<i32>,
    to_port: Option<i32>,
    cidr_ipv4: Option<String>,
    cidr_ipv6: Option<String>,
    prefix_list_id: Option<String>,
    referenced_group_id: Option<String>,
    description: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct SecurityGroupRuleUpdate {
    security_group_rule_id: String,
    security_group_rule: SecurityGroupRule,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::api::aws::ec2) struct ModifySecurityGroupRulesRequest {
    group_id: String,
    security_group_rule: Vec<SecurityGroupRuleUpdate>,
}

/// Replaces rules by ID.
pub(in crate::api::aws::ec2) async fn modify(
    api: &Api,
    request: ModifySecurityGroupRulesRequest,
) -> Result<Value, ApiError> {
    let mut wanted = Vec::new();
    for update in request.security_group_rule {
        let rule = update.security_group_rule;
        let peers = [
            rule.cidr_ipv4.map(Peer::Ipv4),
            rule.cidr_ipv6.map(Peer::Ipv6),
            rule.referenced_group_id.map(Peer::Group),
            rule.prefix_list_id.map(Peer::PrefixList),
        ];
        let peers = peers.into_iter().flatten();
        let peers = Vec::from_iter(peers.map(|peer| (peer, rule.description.clone())));
        let ports = (rule.from_port, rule.to_port);
        let rules = to_rules(rule.ip_protocol.as_deref(), ports, peers, false)?;
        wanted.push((update.security_group_rule_id, rules));
    }
    let modified = change(api, &request.group_id, |group| {
        for (id, rules) in &wanted {
            let [rule] = rules.as_slice() else {
                let text = format!("Rule {id} must have exactly one source or destination");
                return Err(fault("InvalidParameterValue", text));
            };
            let mut known = group.rules.iter_mut();
            let known = known
                .find(|existing| existing.id == *id)
                .ok_or_else(missing)?;
            known.copy_permissions_from(rule);
        }
        Ok(())
    });
    modified.await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct SecurityGroupRuleDescription {
    security_group_rule_id: String,
    description: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::api::aws::ec2) struct RuleDescriptionsRequest {
    group_id: Option<String>,
    group_name: Option<String>,
    ip_permissions: Vec<Permission>,
    security_group_rule_description: Vec<SecurityGroupRuleDescription>,
}

pub(in crate::api::aws::ec2) async fn update_descriptions<const IS_EGRESS: bool>(
    api: &Api,
    request: RuleDescriptionsRequest,
) -> Result<Value, ApiError> {
    let mut rules = Vec::new();
    for permission in request.ip_permissions {
        rules.extend(permission.rules(IS_EGRESS)?);
    }
    let by_id = request.security_group_rule_description;
    let id = named(&*api.read().await?, request.group_id, request.group_name)?;
    let described = change(api, &id, |group| {
        for rule in &rules {
            let mut known = group.rules.iter_mut();
            let known = known.find(|existing| existing.allows_the_same(rule));
            known.ok_or_else(missing)?.copy_permissions_from(rule);
        }
        for one in &by_id {
            let mut known = group.rules.iter_mut();
            let known = known.find(|rule| rule.id == one.security_group_rule_id);
            let description = one.description.clone();
            known.ok_or_else(missing)?.description = description.filter(|text| !text.is_empty());
        }
        Ok(())
    });
    described.await
}

/// Finds the group that owns a rule and updates the rule's tags.
pub(in crate::api::aws::ec2) async fn tag(
    api: &Api,
    id: &str,
    edit: Edit<'_>,
) -> Result<(), ApiError> {
    let all = groups(&*api.read().await?)?.into_iter();
    let mut owners = all.filter(|group| group.rules.iter().any(|rule| rule.id == id));
    let unknown = || {
        let code = "InvalidSecurityGroupRuleId.NotFound";
        not_found(code, "security group rule ID", id)
    };
    let owner = owners.next().ok_or_else(unknown)?;
    let tagged = change(api, &owner.id, |group| {
        let mut rules = group.rules.iter_mut();
        let rule = rules.find(|rule| rule.id == id).ok_or_else(unknown)?;
        Ok(edit(&mut rule.tags)?)
    });
    tagged.await.map(drop)
}
