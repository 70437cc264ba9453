//! Security groups and their rules.

use serde_json::{Value, json};

use super::tags::EC2;
use super::{BASE, ResourceType};
use crate::change::{Change, Progress, Stop, failure, filter, unless_missing};
use crate::value::{fields, items};

/// Each peer that a rule can name, and its list and field in EC2's requests.
const PEERS: [(&str, &str); 6] = [
    ("CidrIp", "IpRanges[].CidrIp"),
    ("CidrIpv6", "Ipv6Ranges[].CidrIpv6"),
    ("SourceSecurityGroupId", "Groups[].GroupId"),
    ("DestinationSecurityGroupId", "Groups[].GroupId"),
    ("SourcePrefixListId", "PrefixListIds[].PrefixListId"),
    ("DestinationPrefixListId", "PrefixListIds[].PrefixListId"),
];
const RULE_FIELDS: [&str; 6] = [
    "GroupId",
    "IpProtocol",
    "FromPort",
    "ToPort",
    "Description",
    "SourceSecurityGroupOwnerId",
];

#[derive(Clone, Copy)]
pub(super) struct Direction {
    authorize: &'static str,
    pub(super) revoke: &'static str,
    describe: &'static str,
}

pub(super) const INGRESS: Direction = Direction {
    authorize: "ec2:AuthorizeSecurityGroupIngress",
    revoke: "ec2:RevokeSecurityGroupIngress",
    describe: "ec2:UpdateSecurityGroupRuleDescriptionsIngress",
};
pub(super) const EGRESS: Direction = Direction {
    authorize: "ec2:AuthorizeSecurityGroupEgress",
    revoke: "ec2:RevokeSecurityGroupEgress",
    describe: "ec2:UpdateSecurityGroupRuleDescriptionsEgress",
};

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::EC2::SecurityGroup",
        fixed: "GroupName GroupDescription VpcId",
        mutable: "SecurityGroupIngress SecurityGroupEgress",
        attributes: "GroupId=$ Id=$ VpcId",
        tags: Some(EC2),
        put: put_group,
        delete: |change| change.send("ec2:DeleteSecurityGroup", "GroupId=$"),
    },
    ResourceType {
        name: "AWS::EC2::SecurityGroupIngress",
        fixed: "GroupId IpProtocol FromPort ToPort CidrIp CidrIpv6 SourceSecurityGroupId SourcePrefixListId SourceSecurityGroupOwnerId",
        mutable: "Description",
        attributes: "Id=$",
        put: |change| put_rule(change, INGRESS),
        delete: |change| change.send(INGRESS.revoke, "GroupId SecurityGroupRuleId[]=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::SecurityGroupEgress",
        fixed: "GroupId IpProtocol FromPort ToPort CidrIp CidrIpv6 DestinationSecurityGroupId DestinationPrefixListId",
        mutable: "Description",
        attributes: "Id=$",
        put: |change| {
            if change.is_new() {
                revoke_default_egress(change, &change.text("GroupId"))?;
            }
            put_rule(change, EGRESS)
        },
        delete: |change| change.send(EGRESS.revoke, "GroupId SecurityGroupRuleId[]=$"),
        ..BASE
    },
];

/// Returns the request that authorizes or revokes one rule.
fn permission(change: &Change<'_>, group: &str, rule: &Value) -> Progress<Value> {
    let is_known =
        |name: &str| RULE_FIELDS.contains(&name) || PEERS.iter().any(|(peer, _)| *peer == name);
    if let Some((name, _)) = fields(rule).find(|(name, _)| !is_known(name)) {
        return Err(failure(format!(
            "A rule has the unknown or unsupported field {name:.100}."
        )));
    }

    let mut request = "IpProtocol FromPort ToPort".to_owned();
    for (peer, target) in PEERS.iter().filter(|(peer, _)| !rule[peer].is_null()) {
        let (list, _) = target.split_once('.').expect("a peer is a field of a list");
        request += &format!(" {target}={peer} {list}.Description=Description");
    }
    Ok(json!({"GroupId": group, "IpPermissions": [change.request(&request, rule)]}))
}

pub(super) fn authorize(
    change: &mut Change<'_>,
    direction: Direction,
    group: &str,
    rule: &Value,
) -> Progress {
    match change.call_with(direction.authorize, "", permission(change, group, rule)?) {
        Err(Stop::Failed(failure)) if failure.code == "InvalidPermission.Duplicate" => Ok(()),
        result => result.map(drop),
    }
}

pub(super) fn revoke(
    change: &mut Change<'_>,
    direction: Direction,
    group: &str,
    rule: &Value,
) -> Progress {
    unless_missing(change.call_with(direction.revoke, "", permission(change, group, rule)?))
        .map(drop)
}

pub(super) fn allow_all() -> Value {
    json!({"IpProtocol": "-1", "CidrIp": "0.0.0.0/0"})
}

/// The first egress rule takes the place of the one that allows everything. A declared one with a description stays.
fn revoke_default_egress(change: &mut Change<'_>, group: &str) -> Progress {
    let rules = change.call_with(
        "ec2:DescribeSecurityGroupRules",
        "",
        filter(&[("group-id", group)]),
    )?;
    let is_default = |rule: &Value| {
        rule["isEgress"] == true
            && rule["ipProtocol"] == "-1"
            && rule["cidrIpv4"] == "0.0.0.0/0"
            && rule["description"].is_null()
    };
    if items(&rules["securityGroupRuleSet"]).iter().any(is_default) {
        revoke(change, EGRESS, group, &allow_all())?;
    }
    Ok(())
}

/// All calls are one transaction, so traffic never meets a group between two of them.
fn put_group(change: &mut Change<'_>) -> Progress {
    change.name("GroupName", 255);
    change.create(
        "ec2:CreateSecurityGroup",
        "GroupName GroupDescription VpcId",
        "groupId",
    )?;
    change.set("VpcId", change.text("VpcId"));

    let group = change.id.clone();
    let [had_egress, has_egress] =
        [&change.old, &change.new].map(|group| !items(&group["SecurityGroupEgress"]).is_empty());
    if has_egress && !had_egress {
        revoke_default_egress(change, &group)?;
    }

    // As in AWS, the default rule does not return when the last egress rule is removed.
    for (property, direction) in [
        ("SecurityGroupIngress", INGRESS),
        ("SecurityGroupEgress", EGRESS),
    ] {
        let (removed, added) = change.difference(property);
        for rule in &removed {
            revoke(change, direction, &group, rule)?;
        }
        for rule in &added {
            authorize(change, direction, &group, rule)?;
        }
    }
    Ok(())
}

fn put_rule(change: &mut Change<'_>, direction: Direction) -> Progress {
    let request = permission(change, &change.text("GroupId"), &change.new)?;
    if !change.is_new() {
        return change.call_with(direction.describe, "", request).map(drop);
    }
    let response = change.call_with(direction.authorize, "", request)?;
    change.take_id(&response, "securityGroupRuleSet.0.securityGroupRuleId")
}
