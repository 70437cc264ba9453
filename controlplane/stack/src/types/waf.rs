//! Web ACLs, their IP sets, and their association with load balancers.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};

use super::tags::{Tags, style};
use super::vpc::join;
use super::{BASE, ResourceType};
use crate::change::{Change, Progress};
use crate::value::{fields, text};

const TAGS: Option<Tags> = Some(style(
    "wafv2:TagResource",
    "wafv2:UntagResource",
    "ResourceARN=$Arn",
));
const REFERENCE: &str = "Name=$Name Scope Id=$Id";

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::WAFv2::IPSet",
        fixed: "Name Scope IPAddressVersion",
        mutable: "Description Addresses",
        attributes: "Arn Id",
        tags: TAGS,
        put: |change| {
            put(
                change,
                ["wafv2:CreateIPSet", "wafv2:GetIPSet", "wafv2:UpdateIPSet"],
            )
        },
        delete: |change| delete(change, "wafv2:GetIPSet", "wafv2:DeleteIPSet"),
    },
    ResourceType {
        name: "AWS::WAFv2::WebACL",
        fixed: "Name Scope",
        mutable: "Description DefaultAction Rules VisibilityConfig",
        attributes: "Arn Id",
        tags: TAGS,
        put: |change| {
            put(
                change,
                [
                    "wafv2:CreateWebACL",
                    "wafv2:GetWebACL",
                    "wafv2:UpdateWebACL",
                ],
            )
        },
        delete: |change| delete(change, "wafv2:GetWebACL", "wafv2:DeleteWebACL"),
    },
    ResourceType {
        name: "AWS::WAFv2::WebACLAssociation",
        fixed: "ResourceArn WebACLArn",
        put: |change| {
            change.id = join(change, "ResourceArn WebACLArn");
            change.send("wafv2:AssociateWebACL", "*")
        },
        // A replacement has already attached its own web ACL, which must stay.
        delete: |change| {
            let attached = change.call("wafv2:GetWebACLForResource", "ResourceArn")?;
            if attached["WebACL"]["ARN"] == change.old["WebACLArn"] {
                change.send("wafv2:DisassociateWebACL", "ResourceArn")?;
            }
            Ok(())
        },
        ..BASE
    },
];

fn put(change: &mut Change<'_>, [create, get, update]: [&'static str; 3]) -> Progress {
    if change.is_new() {
        change.name("Name", 128);
        let created = change.call_with(create, "* -Tags -Rules", rules(change))?;
        change.keep(&created, "Name=Summary.Name Id=Summary.Id Arn=Summary.ARN");
        let id = text(&created["Summary"]["Id"]).unwrap_or_default();
        change.id = format!("{}|{id}|{}", change.id, change.text("Scope"));
        return Ok(());
    }

    let mut extra = rules(change);
    extra["LockToken"] = change.call(get, REFERENCE)?["LockToken"].take();
    let request = format!("* -Tags -IPAddressVersion {REFERENCE}");
    change.call_with(update, &request, extra).map(drop)
}

fn delete(change: &mut Change<'_>, get: &'static str, delete: &'static str) -> Progress {
    let token = change.call(get, REFERENCE)?["LockToken"].take();
    change
        .call_with(delete, REFERENCE, json!({"LockToken": token}))
        .map(drop)
}

fn rules(change: &Change<'_>) -> Value {
    match &change.new["Rules"] {
        Value::Null => json!({}),
        rules => json!({"Rules": for_api(rules)}),
    }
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
