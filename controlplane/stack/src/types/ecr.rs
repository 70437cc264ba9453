//! ECR's repositories.

use serde_json::json;

use super::tags::style;
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress};
use crate::value::at;

pub(super) const TYPES: &[ResourceType] = &[ResourceType {
    name: "AWS::ECR::Repository",
    properties: properties! {
        Replacing: RepositoryName, EncryptionConfiguration = {"EncryptionType": "AES256"};
        Updatable: ImageTagMutability = "MUTABLE", ImageScanningConfiguration = {"ScanOnPush": false}, LifecyclePolicy,
            RepositoryPolicyText, EmptyOnDelete = false;
    },
    attributes: &["Arn", "RepositoryUri"],
    tags: Some(style(
        "ecr:TagResource",
        "ecr:UntagResource",
        |change| json!({"resourceArn": change.attribute("Arn")}),
    )),
    put: put_repository,
    delete: |change| {
        let request = json!({"repositoryName": change.id, "force": change["EmptyOnDelete"]});
        change.send("ecr:DeleteRepository", request)
    },
    ..BASE
}];

fn put_repository(change: &mut Change<'_>) -> Progress {
    let is_generated = !change.has("RepositoryName");
    change.name("RepositoryName", 255);
    if is_generated {
        change.new["RepositoryName"] = change.text("RepositoryName").to_lowercase().into();
    }

    let request = change
        .new
        .only(&["RepositoryName", "EncryptionConfiguration"]);
    let created = change.create("ecr:CreateRepository", request, "repository.repositoryName")?;
    change.set("Arn", at(&created, "repository.repositoryArn"));
    change.set("RepositoryUri", at(&created, "repository.repositoryUri"));

    let name = json!({"repositoryName": change.id});
    change.sync(&["ImageTagMutability"], "ecr:PutImageTagMutability", &name)?;
    let action = "ecr:PutImageScanningConfiguration";
    change.sync(&["ImageScanningConfiguration"], action, &name)?;

    let calls = ["ecr:PutLifecyclePolicy", "ecr:DeleteLifecyclePolicy"];
    let property = "LifecyclePolicy.LifecyclePolicyText";
    change.put_or_remove(property, calls, &name, "lifecyclePolicyText")?;
    let calls = ["ecr:SetRepositoryPolicy", "ecr:DeleteRepositoryPolicy"];
    change.put_or_remove("RepositoryPolicyText", calls, &name, "policyText")
}
