//! Security groups and their rules.

use roadstead_wire::ErrorKind;
use serde_json::{Value, json};

use super::tags::EC2;
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress, failure, filter, tolerate};
use crate::value::{fields, is_same, items, text};

const GROUP: &str = "AWS::EC2::SecurityGroup";

/// Each peer that a rule can name, and its list and field in EC2's requests.
const PEERS: [(&str, &str, &str); 6] = [
    ("CidrIp", "IpRanges", "CidrIp"),
    ("CidrIpv6", "Ipv6Ranges", "CidrIpv6"),
    ("SourceSecurityGroupId", "Groups", "GroupId"),
    ("DestinationSecurityGroupId", "Groups", "GroupId"),
    ("SourcePrefixListId", "PrefixListIds", "PrefixListId"),
    ("DestinationPrefixListId", "PrefixListIds", "PrefixListId"),
];
/// The fields of a rule that select traffic, apart from its peer.
const TRAFFIC: &[&str] = &["IpProtocol", "FromPort", "ToPort"];
const OTHER_FIELDS: &[&str] = &["GroupId", "Description", "SourceSecurityGroupOwnerId"];

#[derive(Clone, Copy)]
pub(super) struct Direction {
    /// The group's list of rules.
    property: &'static str,
    /// The type of a rule that is a resource of its own.
    rule_type: &'static str,
    authorize: &'static str,
    revoke: &'static str,
    describe: &'static str,
}

pub(super) const INGRESS: Direction = Direction {
    property: "SecurityGroupIngress",
    rule_type: "AWS::EC2::SecurityGroupIngress",
    authorize: "ec2:AuthorizeSecurityGroupIngress",
    revoke: "ec2:RevokeSecurityGroupIngress",
    describe: "ec2:UpdateSecurityGroupRuleDescriptionsIngress",
};
pub(super) const EGRESS: Direction = Direction {
    property: "SecurityGroupEgress",
    rule_type: "AWS::EC2::SecurityGroupEgress",
    authorize: "ec2:AuthorizeSecurityGroupEgress",
    revoke: "ec2:RevokeSecurityGroupEgress",
    describe: "ec2:UpdateSecurityGroupRuleDescriptionsEgress",
};

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: GROUP,
        properties: properties! {
            Replacing: GroupName, GroupDescription, VpcId;
            Updatable: SecurityGroupIngress, SecurityGroupEgress;
        },
        attributes: &["GroupId", "VpcId"],
        id_attribute: Some("Id"),
        tags: Some(EC2),
        put: put_group,
        delete: |change| change.send_id("ec2:DeleteSecurityGroup", "GroupId"),
        ..BASE
    },
    ResourceType {
        name: INGRESS.rule_type,
        properties: properties! {
            Replacing: GroupId, IpProtocol, FromPort, ToPort, CidrIp, CidrIpv6, SourceSecurityGroupId, SourcePrefixListId,
                SourceSecurityGroupOwnerId;
            Updatable: Description;
        },
        id_attribute: Some("Id"),
        put: |change| put_rule(change, INGRESS),
        delete: |change| delete_rule(change, INGRESS),
        ..BASE
    },
    ResourceType {
        name: EGRESS.rule_type,
        properties: properties! {
            Replacing: GroupId, IpProtocol, FromPort, ToPort, CidrIp, CidrIpv6, DestinationSecurityGroupId, DestinationPrefixListId;
            Updatable: Description;
        },
        id_attribute: Some("Id"),
        put: |change| {
            if change.is_new() {
                revoke_default_egress(change, &change.text("GroupId"))?;
            }
            put_rule(change, EGRESS)
        },
        delete: |change| delete_rule(change, EGRESS),
        ..BASE
    },
];

/// Returns the request that authorizes or revokes one rule.
fn permission(group: &str, rule: &Value) -> Progress<Value> {
    let peers = rule.except(TRAFFIC).except(OTHER_FIELDS);
    let mut permission = rule.only(TRAFFIC);

    for (name, peer) in fields(&peers) {
        let Some(&(_, list, field)) = PEERS.iter().find(|(known, ..)| *known == name.as_str())
        else {
            return Err(failure(format!(
                "A rule has the unknown or unsupported field {name:.100}."
            )));
        };
        if !peer.is_null() {
            permission[list] = json!([{field: peer, "Description": rule["Description"]}]);
        }
    }
    Ok(json!({"GroupId": group, "IpPermissions": [permission]}))
}

/// Returns the fields by which EC2 tells the rules of a group apart.
fn identity(rule: &Value) -> Value {
    let protocol = text(&rule["IpProtocol"]).unwrap_or_default().to_lowercase();
    let rule = rule.except(OTHER_FIELDS);
    match protocol.as_str() {
        "-1" => rule.except(TRAFFIC),
        "1" => rule.with("IpProtocol", "icmp"),
        "6" => rule.with("IpProtocol", "tcp"),
        "17" => rule.with("IpProtocol", "udp"),
        name => rule.with("IpProtocol", name),
    }
}

/// Returns whether another logical ID declares the rule, as it does once the rule has moved into or out of its group.
fn has_other_owner(change: &Change<'_>, direction: Direction, group: &str, rule: &Value) -> bool {
    let mut declared = change
        .others()
        .flat_map(|other| match other.type_name.as_str() {
            GROUP if other.id == group => items(&other.sent()[direction.property]),
            name if name == direction.rule_type && other.sent()["GroupId"] == group => {
                items(other.sent())
            }
            _ => &[],
        });
    declared.any(|other| is_same(&identity(other), &identity(rule)))
}

pub(super) fn authorize(
    change: &mut Change<'_>,
    direction: Direction,
    group: &str,
    rule: &Value,
) -> Progress {
    let response = change.call(direction.authorize, permission(group, rule)?);
    tolerate(ErrorKind::AlreadyExists, response).map(drop)
}

pub(super) fn revoke(
    change: &mut Change<'_>,
    direction: Direction,
    group: &str,
    rule: &Value,
) -> Progress {
    change.remove(direction.revoke, permission(group, rule)?)
}

pub(super) fn allow_all() -> Value {
    json!({"IpProtocol": "-1", "CidrIp": "0.0.0.0/0"})
}

/// The first egress rule takes the place of the one that allows everything. A declared one with a description stays.
fn revoke_default_egress(change: &mut Change<'_>, group: &str) -> Progress {
    let rules = change.call("ec2:DescribeSecurityGroupRules", filter("group-id", group))?;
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
    let request = change.new.only(&["GroupName", "GroupDescription", "VpcId"]);
    change.create("ec2:CreateSecurityGroup", request, "groupId")?;
    let group = change.id.clone();
    change.set("GroupId", &group);
    change.set("VpcId", change.text("VpcId"));

    if change.has(EGRESS.property) && items(&change.old[EGRESS.property]).is_empty() {
        revoke_default_egress(change, &group)?;
    }

    // As in AWS, the default rule does not return when the last egress rule is removed.
    for direction in [INGRESS, EGRESS] {
        let (mut removed, added) = change.difference(direction.property);
        removed.retain(|rule| !has_other_owner(change, direction, &group, rule));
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
    let request = permission(&change.text("GroupId"), &change.new)?;
    let calls = [direction.authorize, direction.describe];
    let response = change.create_or_update(calls, request)?;
    if change.is_new() {
        change.take_id(&response, "securityGroupRuleSet.0.securityGroupRuleId")?;
    }
    Ok(())
}

fn delete_rule(change: &mut Change<'_>, direction: Direction) -> Progress {
    let group = change.text("GroupId");
    if has_other_owner(change, direction, &group, &change.old) {
        return Ok(());
    }
    let request = json!({"GroupId": group, "SecurityGroupRuleId": [change.id]});
    change.send(direction.revoke, request)
}
