//! Roles, policies and instance profiles.

use serde_json::{Value, json};

use super::tags::style;
use super::{BASE, ResourceType};
use crate::change::{Change, Progress, unless_missing};
use crate::value::{at, items};

/// For each kind of identity: the property that lists them, the request field, and the calls that put, delete, attach and detach a policy.
const HOLDERS: [(&str, &str, [&str; 4]); 2] = [
    (
        "Roles",
        "RoleName",
        [
            "iam:PutRolePolicy",
            "iam:DeleteRolePolicy",
            "iam:AttachRolePolicy",
            "iam:DetachRolePolicy",
        ],
    ),
    (
        "Users",
        "UserName",
        [
            "iam:PutUserPolicy",
            "iam:DeleteUserPolicy",
            "iam:AttachUserPolicy",
            "iam:DetachUserPolicy",
        ],
    ),
];
const DOCUMENT: &str = "PolicyDocument=~PolicyDocument";

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::IAM::Role",
        fixed: "RoleName Path",
        mutable: "AssumeRolePolicyDocument Description MaxSessionDuration PermissionsBoundary ManagedPolicyArns Policies",
        attributes: "Arn RoleId",
        tags: Some(style("iam:TagRole", "iam:UntagRole", "RoleName=$")),
        put: put_role,
        delete: |change| {
            change.new = json!({});
            sync_role_policies(change)?;
            change.send("iam:DeleteRole", "RoleName=$")
        },
    },
    ResourceType {
        name: "AWS::IAM::Policy",
        mutable: "PolicyName PolicyDocument Roles Users",
        attributes: "Id=$",
        put: |change| {
            change.name("Id", 128);
            sync_inline_policy(change)
        },
        delete: |change| {
            change.new = json!({});
            sync_inline_policy(change)
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::IAM::RolePolicy",
        fixed: "RoleName PolicyName",
        mutable: "PolicyDocument",
        put: |change| {
            change.id = super::vpc::join(change, "PolicyName RoleName");
            change.require_absent("iam:GetRolePolicy", "RoleName PolicyName", "PolicyName")?;
            change.send(
                "iam:PutRolePolicy",
                "RoleName PolicyName PolicyDocument=~PolicyDocument",
            )
        },
        delete: |change| change.send("iam:DeleteRolePolicy", "RoleName PolicyName"),
        ..BASE
    },
    ResourceType {
        name: "AWS::IAM::ManagedPolicy",
        fixed: "ManagedPolicyName Path Description",
        mutable: "PolicyDocument Roles Users",
        attributes: "PolicyArn=$",
        put: put_managed_policy,
        delete: |change| {
            change.new = json!({});
            sync_attachments(change)?;
            change.send("iam:DeletePolicy", "PolicyArn=$")
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::IAM::InstanceProfile",
        fixed: "InstanceProfileName Path",
        mutable: "Roles",
        attributes: "Arn",
        put: |change| {
            change.name("InstanceProfileName", 128);
            let profile = change.create(
                "iam:CreateInstanceProfile",
                "InstanceProfileName Path",
                "InstanceProfile.InstanceProfileName",
            )?;
            change.keep(&profile, "Arn=InstanceProfile.Arn");
            sync_profile_roles(change)
        },
        delete: |change| {
            change.new = json!({});
            sync_profile_roles(change)?;
            change.send("iam:DeleteInstanceProfile", "InstanceProfileName=$")
        },
        ..BASE
    },
];

/// Removes and adds the items of a list one at a time. `field` is the request's field for an item.
fn sync_each(
    change: &mut Change<'_>,
    property: &str,
    [remove, add]: [&'static str; 2],
    resource: &str,
    field: &str,
) -> Progress {
    let (removed, added) = change.difference(property);
    for item in removed {
        unless_missing(change.call_with(remove, resource, json!({field: item})))?;
    }
    for item in added {
        change.call_with(add, resource, json!({field: item}))?;
    }
    Ok(())
}

fn put_role(change: &mut Change<'_>) -> Progress {
    change.name("RoleName", 64);
    let fields = "RoleName Path Description MaxSessionDuration PermissionsBoundary AssumeRolePolicyDocument=~AssumeRolePolicyDocument";
    let role = change.create("iam:CreateRole", fields, "Role.RoleName")?;
    change.keep(&role, "Arn=Role.Arn RoleId=Role.RoleId");

    if !change.is_new() {
        change.sync(
            "AssumeRolePolicyDocument",
            "iam:UpdateAssumeRolePolicy",
            "RoleName=$ PolicyDocument=~AssumeRolePolicyDocument",
        )?;
        change.sync(
            "Description MaxSessionDuration",
            "iam:UpdateRole",
            "RoleName=$ Description| MaxSessionDuration|3600",
        )?;
        change.put_or_remove(
            "PermissionsBoundary",
            (
                "iam:PutRolePermissionsBoundary",
                "RoleName=$ PermissionsBoundary",
            ),
            ("iam:DeleteRolePermissionsBoundary", "RoleName=$"),
        )?;
    }
    sync_role_policies(change)
}

fn sync_role_policies(change: &mut Change<'_>) -> Progress {
    sync_each(
        change,
        "ManagedPolicyArns",
        ["iam:DetachRolePolicy", "iam:AttachRolePolicy"],
        "RoleName=$",
        "PolicyArn",
    )?;

    let (removed, added) = change.difference("Policies");
    for policy in &removed {
        unless_missing(change.call_with(
            "iam:DeleteRolePolicy",
            "RoleName=$",
            change.request("PolicyName", policy),
        ))?;
    }
    for policy in &added {
        change.call_with(
            "iam:PutRolePolicy",
            "RoleName=$",
            change.request("* PolicyDocument=~PolicyDocument", policy),
        )?;
    }
    Ok(())
}

fn sync_inline_policy(change: &mut Change<'_>) -> Progress {
    let (old, new) = (change.old.clone(), change.new.clone());
    for (property, field, [put, delete, ..]) in HOLDERS {
        for holder in items(&old[property]) {
            unless_missing(change.call_with(
                delete,
                "",
                json!({field: holder, "PolicyName": old["PolicyName"]}),
            ))?;
        }
        for holder in items(&new[property]) {
            change.call_with(
                put,
                &format!("PolicyName {DOCUMENT}"),
                json!({field: holder}),
            )?;
        }
    }
    Ok(())
}

fn put_managed_policy(change: &mut Change<'_>) -> Progress {
    change.name("ManagedPolicyName", 128);
    change.create(
        "iam:CreatePolicy",
        &format!("PolicyName=ManagedPolicyName Path Description {DOCUMENT}"),
        "Policy.Arn",
    )?;

    // A policy has at most five versions, so the old one goes.
    if change.updated("PolicyDocument") {
        let version: Value = at(
            &change.call("iam:GetPolicy", "PolicyArn=$")?,
            "Policy.DefaultVersionId",
        )
        .clone();
        change.send(
            "iam:CreatePolicyVersion",
            &format!("PolicyArn=$ SetAsDefault='true {DOCUMENT}"),
        )?;
        unless_missing(change.call_with(
            "iam:DeletePolicyVersion",
            "PolicyArn=$",
            json!({"VersionId": version}),
        ))?;
    }
    sync_attachments(change)
}

fn sync_attachments(change: &mut Change<'_>) -> Progress {
    for (property, field, [.., attach, detach]) in HOLDERS {
        sync_each(change, property, [detach, attach], "PolicyArn=$", field)?;
    }
    Ok(())
}

fn sync_profile_roles(change: &mut Change<'_>) -> Progress {
    let calls = [
        "iam:RemoveRoleFromInstanceProfile",
        "iam:AddRoleToInstanceProfile",
    ];
    sync_each(change, "Roles", calls, "InstanceProfileName=$", "RoleName")
}
