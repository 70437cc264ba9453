//! Web ACLs, their IP sets, and their association with load balancers.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};

use super::tags::{Tags, style};
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress};
use crate::value::{at, fields, text};

const TAGS: Tags = style(
    "wafv2:TagResource",
    "wafv2:UntagResource",
    |change| json!({"ResourceARN": change.attribute("Arn")}),
);

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::WAFv2::IPSet",
        properties: properties! {
            Replacing: Name, Scope;
            Unchangeable: IPAddressVersion;
            Updatable: Description, Addresses;
        },
        attributes: &["Arn", "Id"],
        tags: Some(TAGS),
        put: |change| {
            let calls = ["wafv2:CreateIPSet", "wafv2:GetIPSet", "wafv2:UpdateIPSet"];
            put(change, calls)
        },
        delete: |change| delete(change, "wafv2:GetIPSet", "wafv2:DeleteIPSet"),
        ..BASE
    },
    ResourceType {
        name: "AWS::WAFv2::WebACL",
        properties: properties! {
            Replacing: Name, Scope;
            Updatable: Description, DefaultAction, Rules, VisibilityConfig;
        },
        attributes: &["Arn", "Id"],
        tags: Some(TAGS),
        put: |change| {
            let calls = [
                "wafv2:CreateWebACL",
                "wafv2:GetWebACL",
                "wafv2:UpdateWebACL",
            ];
            put(change, calls)
        },
        delete: |change| delete(change, "wafv2:GetWebACL", "wafv2:DeleteWebACL"),
        ..BASE
    },
    ResourceType {
        name: "AWS::WAFv2::WebACLAssociation",
        properties: properties! { Replacing: ResourceArn, WebACLArn; },
        put: |change| {
            change.join_id(&["ResourceArn", "WebACLArn"]);
            change.send("wafv2:AssociateWebACL", change.new.clone())
        },
        // A replacement has already attached its own web ACL, which must stay.
        delete: |change| {
            let resource = change.values(&["ResourceArn"]);
            let attached = change.call("wafv2:GetWebACLForResource", resource.clone())?;
            if attached["WebACL"]["ARN"] == change["WebACLArn"] {
                change.send("wafv2:DisassociateWebACL", resource)?;
            }
            Ok(())
        },
        ..BASE
    },
];

fn put(change: &mut Change<'_>, [create, get, update]: [&'static str; 3]) -> Progress {
    change.name("Name", 128);
    let rules = for_api(&change.new["Rules"]);
    let request = change.new.except(&["Tags"]).with("Rules", rules);

    if change.is_new() {
        let created = change.create(create, request, "Summary.Id")?;
        for name in ["Name", "Id", "Arn"] {
            change.set(name, at(&created["Summary"], name));
        }
        change.id = [change.text("Name"), change.id.clone(), change.text("Scope")].join("|");
        return Ok(());
    }
    let reference = locked_reference(change, get)?;
    change.send(
        update,
        request.except(&["IPAddressVersion"]).merged(&reference),
    )
}

fn delete(change: &mut Change<'_>, get: &'static str, delete: &'static str) -> Progress {
    let reference = locked_reference(change, get)?;
    change.send(delete, reference)
}

/// Returns the fields that name the resource in a write.
fn locked_reference(change: &mut Change<'_>, get: &'static str) -> Progress<Value> {
    let reference = json!({"Name": change.attribute("Name"), "Scope": change["Scope"], "Id": change.attribute("Id")});
    let response = change.call(get, reference.clone())?;
    Ok(reference.with("LockToken", &response["LockToken"]))
}

/// A template's rules differ from the API's in a few fields, and can have numbers as text.
fn for_api(value: &Value) -> Value {
    match value {
        Value::Array(items) => items.iter().map(for_api).collect(),
        Value::Object(_) => fields(value)
            .map(|(name, field)| field_for_api(name, field))
            .collect(),
        other => other.clone(),
    }
}

fn field_for_api<'a>(name: &'a str, field: &Value) -> (&'a str, Value) {
    match (name, text(field)) {
        ("Arn", _) => ("ARN", field.clone()),
        ("SearchString", Some(plain)) => (name, BASE64_STANDARD.encode(plain).into()),
        ("SearchStringBase64", _) => ("SearchString", field.clone()),
        ("Priority" | "Limit" | "EvaluationWindowSec" | "ResponseCode", Some(number)) => (
            name,
            number
                .parse::<u64>()
                .map_or_else(|_| field.clone(), Value::from),
        ),
        _ => (name, for_api(field)),
    }
}
