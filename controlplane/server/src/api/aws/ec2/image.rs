//! Placeholders for Amazon's machine images, so that a project can look one up for its launch template.

use roadstead_core::arn::name_id;
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::{self, Filter, FilterPaths};
use crate::api::Api;
use crate::convert::within;
use crate::error::ApiError;

const MAX_IDS: usize = 100;
/// Amazon's naming patterns. `{}` is the architecture.
const NAMES: [&str; 8] = [
    "al2023-ami-ecs-hvm-2023.0.0-kernel-6.1-{}",
    "amzn2-ami-ecs-hvm-2.0.20230101-{}-ebs",
    "al2023-ami-2023.0.0-kernel-6.1-{}",
    "amzn2-ami-hvm-2.0.20230101-{}-gp2",
    "amzn2-ami-hvm-2.0.20230101-{}-ebs",
    "amzn2-ami-kernel-5.10-hvm-2.0.20230101-{}-gp2",
    "amzn2-ami-kernel-5.10-hvm-2.0.20230101-{}-ebs",
    "amzn-ami-2018.03.{}-amazon-ecs-optimized",
];
/// Amazon's alias, and its accounts for Amazon Linux and for ECS.
const OWNERS: [&str; 3] = ["amazon", "137112412989", "591542846629"];
const FILTERS: FilterPaths = &[
    ("name", "name"),
    ("image-id", "imageId"),
    ("architecture", "architecture"),
    ("owner-alias", "imageOwnerAlias"),
    ("owner-id", "imageOwnerId"),
    ("state", "imageState"),
    ("image-type", "imageType"),
    ("root-device-type", "rootDeviceType"),
    ("virtualization-type", "virtualizationType"),
];

fn image_id(name: &str) -> String {
    format!("ami-0{}", name_id(name))
}

/// Returns the name and ID of the image that a public SSM parameter refers to.
pub(in crate::api) fn for_parameter(path: &str) -> (String, String) {
    let index = usize::from(!path.starts_with("ecs/")) * 2 + usize::from(!path.contains("2023"));
    let name = NAMES[index].replace(
        "{}",
        if path.contains("arm64") {
            "arm64"
        } else {
            "x86_64"
        },
    );
    let id = image_id(&name);
    (name, id)
}

fn description(pattern: &str, architecture: &str) -> Value {
    let name = pattern.replace("{}", architecture);
    json!({
        "imageId": image_id(&name),
        "name": name,
        "description": "A Roadstead placeholder. It cannot be launched.",
        "architecture": architecture,
        "imageOwnerAlias": OWNERS[0],
        "imageOwnerId": if name.contains("-ecs-") { OWNERS[2] } else { OWNERS[1] },
        "imageState": "available",
        "imageType": "machine",
        "creationDate": "2023-01-01T00:00:00.000Z",
        "rootDeviceType": "ebs",
        "rootDeviceName": "/dev/xvda",
        "blockDeviceMapping": [{"deviceName": "/dev/xvda", "ebs": {"volumeSize": 30}}],
        "virtualizationType": "hvm",
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeImagesRequest {
    image_id: Vec<String>,
    owner: Vec<String>,
    filter: Vec<Filter>,
    /// No image is deprecated.
    _include_deprecated: bool,
}

pub(super) async fn describe(_: &Api, request: DescribeImagesRequest) -> Result<Value, ApiError> {
    let images = NAMES.iter().flat_map(|pattern| {
        ["x86_64", "arm64"].map(|architecture| description(pattern, architecture))
    });
    let mut images = Vec::from_iter(images);
    within(request.image_id.len(), MAX_IDS, "ImageId")?;
    // Terraform looks up the image of a launch configuration, which is often an ID from AWS.
    for id in &request.image_id {
        if images.iter().all(|image| image["imageId"] != *id) {
            let mut image = description(id, "x86_64");
            image["imageId"] = id.as_str().into();
            images.push(image);
        }
    }
    let is_amazon = request.owner.is_empty()
        || request
            .owner
            .iter()
            .any(|owner| OWNERS.contains(&owner.as_str()));
    images.retain(|image| {
        is_amazon
            && (request.image_id.is_empty()
                || request.image_id.iter().any(|id| image["imageId"] == *id))
    });
    Ok(json!({"imagesSet": filter::select(images, &request.filter, FILTERS)?}))
}
