//! The parameters under `/aws/service/` that ECS projects read.

use roadstead_core::ClusterState;
use roadstead_proto::ssm::Parameter;
use serde_json::json;

use crate::api::aws::ec2::image;

/// A stored parameter of the same name takes precedence.
pub(super) fn find(state: &ClusterState, name: &str) -> Option<Parameter> {
    Some(Parameter {
        value: Some(value(name.strip_prefix("/aws/service/")?)?),
        name: Some(name.to_owned()),
        r#type: Some("String".to_owned()),
        version: Some(1),
        arn: Some(format!(
            "arn:aws:ssm:{}::parameter{name}",
            state.identity.region
        )),
        ..Parameter::default()
    })
}

fn value(path: &str) -> Option<String> {
    let (image_name, image_id) = image::for_parameter(path);
    match Vec::from_iter(path.split('/')).as_slice() {
        ["aws-for-fluent-bit", tag] => Some(format!(
            "public.ecr.aws/aws-observability/aws-for-fluent-bit:{tag}"
        )),
        ["ecs", "optimized-ami", .., "recommended"] => {
            Some(json!({"image_id": image_id, "image_name": image_name}).to_string())
        }
        ["ecs", "optimized-ami", .., "image_name"] => Some(image_name),
        ["ecs", "optimized-ami", .., "image_id"]
        | ["bottlerocket", .., "image_id"]
        | ["ami-amazon-linux-latest", _] => Some(image_id),
        _ => None,
    }
}
