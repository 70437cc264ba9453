//! Nested stacks, the bucket of `cdk bootstrap`, and the custom resources of CDK that Roadstead implements without their functions.

use serde_json::{Value, json};

use super::monitoring::sync_retention;
use super::security_groups::{EGRESS, INGRESS, allow_all, authorize, revoke};
use super::tags::{self, Tags};
use super::{BASE, NESTED_STACK, ResourceType};
use crate::change::{Change, Progress, Stop, failure};
use crate::resource::Wait;
use crate::value::{at, fields, items};

/// The code of the error for an update that changes nothing, when a stack makes the call.
pub const NO_UPDATES: &str = "NoUpdates";

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: NESTED_STACK,
        mutable: "TemplateURL Parameters TimeoutInMinutes",
        attributes: "Outputs.*",
        // The tags are part of the nested stack's definition.
        tags: Some(Tags::INLINE),
        put: put_nested_stack,
        delete: |change| {
            change.wait = Some(Wait::NestedDeletion(change.id.clone()));
            change.send("cloudformation:DeleteStack", "StackName=$")
        },
        ..BASE
    },
    ResourceType {
        // It is always private and encrypted, and its files expire. `mixed` admits only the bucket of the bootstrap stack.
        name: "AWS::S3::Bucket",
        fixed: "BucketName",
        mutable: "AccessControl BucketEncryption PublicAccessBlockConfiguration VersioningConfiguration LifecycleConfiguration",
        attributes: "Arn RegionalDomainName",
        put: |change| {
            change.id = change.text("BucketName");
            change.set("Arn", format!("arn:aws:s3:::{}", change.id));
            change.set(
                "RegionalDomainName",
                format!(
                    "{}.s3.{}.amazonaws.com",
                    change.id, change.context.place.region
                ),
            );
            change.send("s3:CreateBucket", "Bucket=$")
        },
        delete: |change| change.send("s3:DeleteBucket", "Bucket=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::S3::BucketPolicy",
        fixed: "Bucket",
        mutable: "PolicyDocument",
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
        fixed: "DefaultSecurityGroupId",
        mutable: "ServiceToken Account",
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
        fixed: "LogGroupName",
        mutable: "ServiceToken RetentionInDays RemovalPolicy SdkRetry",
        attributes: "LogGroupName=$",
        put: |change| {
            change.id = change.text("LogGroupName");
            match change.send("logs:CreateLogGroup", "LogGroupName") {
                Err(Stop::Failed(failure)) if failure.code.contains("AlreadyExists") => {}
                result => result?,
            }
            sync_retention(change)
        },
        delete: |change| match change.text("RemovalPolicy").as_str() {
            "destroy" => change.send("logs:DeleteLogGroup", "LogGroupName"),
            _ => Ok(()),
        },
        ..BASE
    },
    ResourceType {
        name: "Custom::ECRAutoDeleteImages",
        fixed: "RepositoryName",
        mutable: "ServiceToken",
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
    let request = json!({"Parameters": Vec::from_iter(parameters), "Capabilities": change.context.capabilities});

    if change.is_new() {
        change.name("StackName", 128);
        let stack = change.call_with(
            "cloudformation:CreateStack",
            "StackName TemplateURL TimeoutInMinutes Tags",
            request,
        )?;
        change.take_id(&stack, "StackId")?;
    } else if !change.context.is_rollback {
        // The nested stack follows a rollback by itself. Its template may have expired from the bucket.
        let template = if change.changed("TemplateURL") {
            "TemplateURL"
        } else {
            "UsePreviousTemplate='true"
        };
        let fields = format!("StackName=$ Tags {template}");
        match change.call_with("cloudformation:UpdateStack", &fields, request) {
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
    let repository =
        change.call_with("ecr:ListTagsForResource", "", json!({"resourceArn": arn}))?;
    if !tags::read(&repository["tags"]).contains_key("aws-cdk:auto-delete-images") {
        return Ok(());
    }

    // Deleting images is not part of the transaction, so the list does not shrink. It is safe to repeat.
    let mut next = Value::Null;
    loop {
        let page = change.call_with(
            "ecr:ListImages",
            "RepositoryName maxResults='100",
            json!({"nextToken": next}),
        )?;
        let digests = Vec::from_iter(
            items(&page["imageIds"])
                .iter()
                .map(|id| json!({"imageDigest": id["imageDigest"]})),
        );
        if !digests.is_empty() {
            change.call_with(
                "ecr:BatchDeleteImage",
                "RepositoryName",
                json!({"imageIds": digests}),
            )?;
        }

        next = page["nextToken"].clone();
        if next.is_null() {
            return Ok(());
        }
    }
}
