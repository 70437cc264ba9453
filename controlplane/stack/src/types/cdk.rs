//! Nested stacks, the bucket of `cdk bootstrap`, and the custom resources of CDK that Roadstead implements without their functions.

use roadstead_wire::ErrorKind;
use serde_json::{Value, json};

use super::monitoring::sync_retention;
use super::security_groups::{EGRESS, INGRESS, allow_all, authorize, revoke};
use super::tags::{self, Tags};
use super::{BASE, NESTED_STACK, ResourceType, properties};
use crate::change::{Change, Fields, Progress, Stop, failure, tolerate};
use crate::resource::Wait;
use crate::value::{at, fields, items};

/// The code of the error for an update that changes nothing, when a stack makes the call.
pub const NO_UPDATES: &str = "NoUpdates";

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: NESTED_STACK,
        properties: properties! { Updatable: TemplateURL, Parameters, TimeoutInMinutes; },
        attributes: &["Outputs.*"],
        // The tags are part of the nested stack's definition.
        tags: Some(Tags::INLINE),
        put: put_nested_stack,
        delete: |change| {
            change.wait = Some(Wait::NestedDeletion(change.id.clone()));
            change.send_id("cloudformation:DeleteStack", "StackName")
        },
        ..BASE
    },
    ResourceType {
        // It is always private and encrypted, and its files expire. `mixed` admits only the bucket of the bootstrap stack.
        name: "AWS::S3::Bucket",
        properties: properties! {
            Replacing: BucketName;
            Updatable: AccessControl, BucketEncryption, PublicAccessBlockConfiguration, VersioningConfiguration, LifecycleConfiguration;
        },
        attributes: &["Arn", "RegionalDomainName"],
        put: |change| {
            change.id = change.text("BucketName");
            change.set("Arn", format!("arn:aws:s3:::{}", change.id));
            let region = &change.context.place.region;
            let domain = format!("{}.s3.{region}.amazonaws.com", change.id);
            change.set("RegionalDomainName", domain);
            change.send_id("s3:CreateBucket", "Bucket")
        },
        delete: |change| change.send_id("s3:DeleteBucket", "Bucket"),
        ..BASE
    },
    ResourceType {
        name: "AWS::S3::BucketPolicy",
        properties: properties! {
            Replacing: Bucket;
            Updatable: PolicyDocument;
        },
        put: |change| {
            change.id = change.text("Bucket");
            let requires_tls = |statement: &Value| {
                statement["Effect"] == "Deny"
                    && !at(statement, "Condition.Bool.aws:SecureTransport").is_null()
            };
            if items(at(&change.new, "PolicyDocument.Statement"))
                .iter()
                .all(requires_tls)
            {
                return Ok(());
            }
            Err(failure(
                "The policy of a staging bucket can only require TLS. Restrict access in the policies of users and roles.",
            ))
        },
        ..BASE
    },
    ResourceType {
        name: "Custom::VpcRestrictDefaultSG",
        properties: properties! {
            Replacing: DefaultSecurityGroupId;
            Updatable: ServiceToken, Account;
        },
        put: |change| {
            change.id = change.text("DefaultSecurityGroupId");
            let group = change.id.clone();
            revoke(change, INGRESS, &group, &from_itself(&group))?;
            revoke(change, EGRESS, &group, &allow_all())
        },
        delete: |change| {
            let group = change.id.clone();
            authorize(change, INGRESS, &group, &from_itself(&group))?;
            authorize(change, EGRESS, &group, &allow_all())
        },
        ..BASE
    },
    ResourceType {
        name: "Custom::LogRetention",
        properties: properties! {
            Replacing: LogGroupName;
            Updatable: ServiceToken, RetentionInDays, RemovalPolicy, SdkRetry;
        },
        id_attribute: Some("LogGroupName"),
        put: |change| {
            change.id = change.text("LogGroupName");
            let created = change.call("logs:CreateLogGroup", json!({"logGroupName": change.id}));
            tolerate(ErrorKind::AlreadyExists, created)?;
            sync_retention(change)
        },
        delete: |change| match change.text("RemovalPolicy").as_str() {
            "destroy" => change.send_id("logs:DeleteLogGroup", "logGroupName"),
            _ => Ok(()),
        },
        ..BASE
    },
    ResourceType {
        name: "Custom::ECRAutoDeleteImages",
        properties: properties! {
            Replacing: RepositoryName;
            Updatable: ServiceToken;
        },
        put: |change| {
            change.id = change.text("RepositoryName");
            Ok(())
        },
        delete: empty_repository,
        ..BASE
    },
];

fn from_itself(group: &str) -> Value {
    json!({"IpProtocol": "-1", "SourceSecurityGroupId": group})
}

fn put_nested_stack(change: &mut Change<'_>) -> Progress {
    let parameters = fields(&change.new["Parameters"])
        .map(|(name, value)| json!({"ParameterKey": name, "ParameterValue": value}));
    let request = json!({
        "Parameters": Vec::from_iter(parameters),
        "Capabilities": change.context.capabilities,
        "Tags": change.new["Tags"],
        "LogicalResourceId": change.context.logical_id,
    });

    if change.is_new() {
        change.name("StackName", 128);
        let stack = change.values(&["StackName", "TemplateURL", "TimeoutInMinutes"]);
        change.create(
            "cloudformation:CreateStack",
            request.merged(&stack),
            "StackId",
        )?;
    } else if !change.context.is_rollback {
        // The nested stack follows a rollback by itself. Its template may have expired from the bucket.
        let stack = if change.changed(&["TemplateURL"]) {
            json!({"StackName": change.id, "TemplateURL": change["TemplateURL"]})
        } else {
            json!({"StackName": change.id, "UsePreviousTemplate": true})
        };
        // A request without tags would keep the old ones.
        let request = request.merged(&stack).with_default("Tags", "");
        match change.call("cloudformation:UpdateStack", request) {
            Err(Stop::Failed(failure)) if failure.code == NO_UPDATES => return Ok(()),
            result => result?,
        };
    }

    change.wait = Some(Wait::NestedStack(change.id.clone()));
    Ok(())
}

/// As in CDK, the repository's tag must still ask for it. Otherwise turning the option off would delete the images.
fn empty_repository(change: &mut Change<'_>) -> Progress {
    let arn = change.arn("ecr", &format!("repository/{}", change.id));
    let repository = change.call("ecr:ListTagsForResource", json!({"resourceArn": arn}))?;
    if !tags::read(&repository["tags"]).contains_key("aws-cdk:auto-delete-images") {
        return Ok(());
    }

    // Deleting images is not part of the transaction, so the list does not shrink. It is safe to repeat.
    let mut next = Value::Null;
    loop {
        let request = json!({"repositoryName": change.id, "maxResults": 100, "nextToken": next});
        let page = change.call("ecr:ListImages", request)?;
        let images = items(&page["imageIds"]).iter();
        let digests = Vec::from_iter(images.map(|id| id.only(&["imageDigest"])));
        let repository = json!({"repositoryName": change.id});
        change.send_list("ecr:BatchDeleteImage", &repository, "imageIds", &digests)?;

        next = page["nextToken"].clone();
        if next.is_null() {
            return Ok(());
        }
    }
}
