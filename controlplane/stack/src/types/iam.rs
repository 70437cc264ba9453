//! Roles, users, policies and instance profiles.

use serde_json::{Value, json};

use super::tags::style;
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress, json_text};
use crate::value::{at, items};

const POLICY: &str = "AWS::IAM::Policy";
const ROLE_POLICY: &str = "AWS::IAM::RolePolicy";

/// A kind of identity that can have policies.
#[derive(Clone, Copy)]
struct Holder {
    type_name: &'static str,
    /// The property in which a policy lists them.
    list: &'static str,
    /// The request field for the name of one.
    field: &'static str,
    put_policy: &'static str,
    delete_policy: &'static str,
    /// The calls that detach and attach a managed policy.
    attachment: [&'static str; 2],
    /// The calls that put and delete the permissions boundary.
    boundary: [&'static str; 2],
}

const ROLE: Holder = Holder {
    type_name: "AWS::IAM::Role",
    list: "Roles",
    field: "RoleName",
    put_policy: "iam:PutRolePolicy",
    delete_policy: "iam:DeleteRolePolicy",
    attachment: ["iam:DetachRolePolicy", "iam:AttachRolePolicy"],
    boundary: [
        "iam:PutRolePermissionsBoundary",
        "iam:DeleteRolePermissionsBoundary",
    ],
};
const USER: Holder = Holder {
    type_name: "AWS::IAM::User",
    list: "Users",
    field: "UserName",
    put_policy: "iam:PutUserPolicy",
    delete_policy: "iam:DeleteUserPolicy",
    attachment: ["iam:DetachUserPolicy", "iam:AttachUserPolicy"],
    boundary: [
        "iam:PutUserPermissionsBoundary",
        "iam:DeleteUserPermissionsBoundary",
    ],
};

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: ROLE.type_name,
        properties: properties! {
            Replacing: RoleName, Path = "/";
            Updatable: AssumeRolePolicyDocument, Description = "", MaxSessionDuration = 3600, PermissionsBoundary, ManagedPolicyArns,
                Policies;
        },
        attributes: &["Arn", "RoleId"],
        tags: Some(style(
            "iam:TagRole",
            "iam:UntagRole",
            |change| json!({"RoleName": change.id}),
        )),
        put: put_role,
        delete: |change| delete_holder(change, ROLE, "iam:DeleteRole"),
        ..BASE
    },
    ResourceType {
        name: USER.type_name,
        properties: properties! {
            Replacing: UserName;
            Updatable: Path = "/", PermissionsBoundary, ManagedPolicyArns, Policies;
        },
        attributes: &["Arn"],
        tags: Some(style(
            "iam:TagUser",
            "iam:UntagUser",
            |change| json!({"UserName": change.id}),
        )),
        put: put_user,
        delete: |change| delete_holder(change, USER, "iam:DeleteUser"),
        ..BASE
    },
    ResourceType {
        name: POLICY,
        properties: properties! { Updatable: PolicyName, PolicyDocument, Roles, Users; },
        id_attribute: Some("Id"),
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
        name: ROLE_POLICY,
        properties: properties! {
            Replacing: RoleName, PolicyName;
            Updatable: PolicyDocument;
        },
        put: |change| {
            change.join_id(&["PolicyName", "RoleName"]);
            let names = change.values(&["RoleName", "PolicyName"]);
            change.require_absent("iam:GetRolePolicy", names, "PolicyName")?;
            let policy = change.new.clone();
            put_policy(change, ROLE, &policy["RoleName"], &policy)
        },
        delete: |change| {
            let policy = change.old.clone();
            remove_policy(change, ROLE, &policy["RoleName"], &policy)
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::IAM::ManagedPolicy",
        properties: properties! {
            Replacing: ManagedPolicyName, Path = "/", Description;
            Updatable: PolicyDocument, Roles, Users;
        },
        id_attribute: Some("PolicyArn"),
        put: put_managed_policy,
        delete: |change| {
            change.new = json!({});
            sync_attachments(change)?;
            change.send_id("iam:DeletePolicy", "PolicyArn")
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::IAM::InstanceProfile",
        properties: properties! {
            Replacing: InstanceProfileName, Path = "/";
            Updatable: Roles;
        },
        attributes: &["Arn"],
        put: |change| {
            change.name("InstanceProfileName", 128);
            let request = change.new.except(&["Roles"]);
            let id = "InstanceProfile.InstanceProfileName";
            let created = change.create("iam:CreateInstanceProfile", request, id)?;
            change.set("Arn", at(&created, "InstanceProfile.Arn"));
            sync_profile_roles(change)
        },
        delete: |change| {
            change.new = json!({});
            sync_profile_roles(change)?;
            change.send_id("iam:DeleteInstanceProfile", "InstanceProfileName")
        },
        ..BASE
    },
];

/// Removes and adds the items of a list one at a time. The requests have one field for the resource's ID, and one for the item.
fn sync_each(
    change: &mut Change<'_>,
    property: &str,
    [remove, add]: [&'static str; 2],
    [id_field, item_field]: [&str; 2],
) -> Progress {
    let (removed, added) = change.difference(property);
    for item in removed {
        change.remove(remove, json!({id_field: change.id, item_field: item}))?;
    }
    for item in added {
        change.send(add, json!({id_field: change.id, item_field: item}))?;
    }
    Ok(())
}

fn put_role(change: &mut Change<'_>) -> Progress {
    change.name("RoleName", 64);
    let trust = json_text(&change["AssumeRolePolicyDocument"]);
    let request = change
        .new
        .except(&["Tags", "ManagedPolicyArns", "Policies"]);
    let request = request.with("AssumeRolePolicyDocument", &trust);
    let created = change.create("iam:CreateRole", request, "Role.RoleName")?;
    change.set("Arn", at(&created, "Role.Arn"));
    change.set("RoleId", at(&created, "Role.RoleId"));

    if change.updated(&["AssumeRolePolicyDocument"]) {
        let request = json!({"RoleName": change.id, "PolicyDocument": trust});
        change.send("iam:UpdateAssumeRolePolicy", request)?;
    }
    if !change.is_new() {
        let role = json!({"RoleName": change.id});
        change.sync(
            &["Description", "MaxSessionDuration"],
            "iam:UpdateRole",
            &role,
        )?;
        sync_boundary(change, ROLE)?;
    }
    sync_policies(change, ROLE)
}

fn put_user(change: &mut Change<'_>) -> Progress {
    change.name("UserName", 64);
    let request = change
        .new
        .only(&["UserName", "Path", "PermissionsBoundary"]);
    let mut response = change.create("iam:CreateUser", request, "User.UserName")?;

    // The path is part of the ARN.
    if change.updated(&["Path"]) {
        let user = json!({"UserName": change.id});
        change.send(
            "iam:UpdateUser",
            user.clone().with("NewPath", &change["Path"]),
        )?;
        response = change.call("iam:GetUser", user)?;
    }
    change.set("Arn", at(&response, "User.Arn"));

    if !change.is_new() {
        sync_boundary(change, USER)?;
    }
    sync_policies(change, USER)
}

fn delete_holder(change: &mut Change<'_>, holder: Holder, action: &'static str) -> Progress {
    change.new = json!({});
    sync_policies(change, holder)?;
    change.send(action, json!({holder.field: change.id}))
}

fn sync_boundary(change: &mut Change<'_>, holder: Holder) -> Progress {
    const BOUNDARY: &str = "PermissionsBoundary";
    let name = json!({holder.field: change.id});
    change.put_or_remove(BOUNDARY, holder.boundary, &name, BOUNDARY)
}

fn sync_policies(change: &mut Change<'_>, holder: Holder) -> Progress {
    let fields = [holder.field, "PolicyArn"];
    sync_each(change, "ManagedPolicyArns", holder.attachment, fields)?;

    let name = json!(change.id);
    let (removed, added) = change.difference("Policies");
    for policy in &removed {
        remove_policy(change, holder, &name, policy)?;
    }
    for policy in &added {
        put_policy(change, holder, &name, policy)?;
    }
    Ok(())
}

/// Gives an inline policy to the holder with this name.
fn put_policy(change: &mut Change<'_>, holder: Holder, name: &Value, policy: &Value) -> Progress {
    let document = json_text(at(policy, "PolicyDocument"));
    let request = json!({holder.field: name, "PolicyName": at(policy, "PolicyName"), "PolicyDocument": document});
    change.send(holder.put_policy, request)
}

/// If another logical ID declares an inline policy of the same name, the holder keeps that one.
fn remove_policy(
    change: &mut Change<'_>,
    holder: Holder,
    name: &Value,
    policy: &Value,
) -> Progress {
    let mut declared = change.others().flat_map(|other| {
        let properties = other.sent();
        match other.type_name.as_str() {
            POLICY if items(&properties[holder.list]).contains(name) => items(properties),
            ROLE_POLICY if properties[holder.field] == *name => items(properties),
            kind if kind == holder.type_name && *name == other.id => items(&properties["Policies"]),
            _ => &[],
        }
    });

    let policy_name = at(policy, "PolicyName");
    match declared.find(|other| at(other, "PolicyName") == policy_name) {
        Some(other) => put_policy(change, holder, name, other),
        None => change.remove(
            holder.delete_policy,
            json!({holder.field: name, "PolicyName": policy_name}),
        ),
    }
}

fn sync_inline_policy(change: &mut Change<'_>) -> Progress {
    let (old, new) = (change.old.clone(), change.new.clone());
    for holder in [ROLE, USER] {
        for name in items(&old[holder.list]) {
            remove_policy(change, holder, name, &old)?;
        }
        for name in items(&new[holder.list]) {
            put_policy(change, holder, name, &new)?;
        }
    }
    Ok(())
}

fn put_managed_policy(change: &mut Change<'_>) -> Progress {
    change.name("ManagedPolicyName", 128);
    let document = json_text(&change["PolicyDocument"]);
    let request = json!({
        "PolicyName": change["ManagedPolicyName"],
        "Path": change["Path"],
        "Description": change["Description"],
        "PolicyDocument": document,
    });
    change.create("iam:CreatePolicy", request, "Policy.Arn")?;

    // A policy has at most five versions, so the old one is deleted.
    if change.updated(&["PolicyDocument"]) {
        let old = change.call("iam:GetPolicy", json!({"PolicyArn": change.id}))?;
        let version =
            json!({"PolicyArn": change.id, "PolicyDocument": document, "SetAsDefault": true});
        change.send("iam:CreatePolicyVersion", version)?;
        let version =
            json!({"PolicyArn": change.id, "VersionId": at(&old, "Policy.DefaultVersionId")});
        change.remove("iam:DeletePolicyVersion", version)?;
    }
    sync_attachments(change)
}

fn sync_attachments(change: &mut Change<'_>) -> Progress {
    for holder in [ROLE, USER] {
        let fields = ["PolicyArn", holder.field];
        sync_each(change, holder.list, holder.attachment, fields)?;
    }
    Ok(())
}

fn sync_profile_roles(change: &mut Change<'_>) -> Progress {
    let calls = [
        "iam:RemoveRoleFromInstanceProfile",
        "iam:AddRoleToInstanceProfile",
    ];
    sync_each(change, "Roles", calls, ["InstanceProfileName", "RoleName"])
}
