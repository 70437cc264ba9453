//! Reads the AppSpec of a deployment, in YAML or JSON.

use std::collections::BTreeMap;

use roadstead_proto::ecs;
use roadstead_wire::{request, yaml};
use serde::Deserialize;
use sha2::{Digest as _, Sha256};

use crate::api::table::handler::console_problems;
use crate::error::{ApiError, fault};

const MAX_BYTES: usize = 64 * 1024;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(in crate::api) struct Revision {
    /// Implied by the field that has the content.
    _revision_type: String,
    app_spec_content: Option<Content>,
    string: Option<Content>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Content {
    content: String,
    sha256: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct AppSpec {
    #[serde(rename = "version")]
    _version: String,
    resources: Vec<BTreeMap<String, Resource>>,
    hooks: Vec<serde_json::Value>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Resource {
    r#type: String,
    properties: Target,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in crate::api) struct Target {
    pub(in crate::api) task_definition: String,
    pub(super) load_balancer_info: Container,
    pub(super) platform_version: Option<String>,
    pub(super) network_configuration: Option<ecs::NetworkConfiguration>,
    pub(super) capacity_provider_strategy: Vec<ecs::CapacityProviderStrategyItem>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Container {
    pub(super) container_name: Option<String>,
    pub(super) container_port: Option<i32>,
}

impl Revision {
    pub(in crate::api) fn target(self) -> Result<Target, ApiError> {
        self.parse().map_err(|cause| {
            fault(
                "InvalidRevisionException",
                format!("The AppSpec is invalid: {cause}"),
            )
        })
    }

    fn parse(self) -> Result<Target, String> {
        let Content { content, sha256 } = self
            .app_spec_content
            .xor(self.string)
            .ok_or("pass it as revision.appSpecContent")?;
        if content.len() > MAX_BYTES {
            return Err(format!("it can have at most {MAX_BYTES} bytes"));
        }
        let digest = hex::encode(Sha256::digest(&content));
        if sha256.is_some_and(|expected| !expected.eq_ignore_ascii_case(&digest)) {
            return Err("its SHA-256 digest does not match".to_owned());
        }
        let spec: AppSpec = request::read(&yaml::parse(&content)?)
            .map_err(|problems| console_problems(&problems))?;
        if !spec.hooks.is_empty() {
            return Err("Hooks name Lambda functions, which Roadstead cannot call. Remove them. To test a release before it \
                gets traffic, give the group's deploymentReadyOption the action STOP_DEPLOYMENT and a wait time, and call ContinueDeployment."
                .to_owned());
        }
        let mut resources = spec.resources.into_iter().flat_map(BTreeMap::into_values);
        match (resources.next(), resources.next()) {
            (Some(resource), None) if resource.r#type.eq_ignore_ascii_case("AWS::ECS::Service") => {
                Ok(resource.properties)
            }
            _ => Err(
                "Resources must have exactly one entry, of the type AWS::ECS::Service".to_owned(),
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_resource_type_ignores_case() {
        let content =
            "Resources: [{Web: {Type: AWS::ECS::SERVICE, Properties: {TaskDefinition: web}}}]";
        let revision = Revision {
            app_spec_content: Some(Content {
                content: content.to_owned(),
                sha256: None,
            }),
            ..Revision::default()
        };
        assert_eq!(revision.parse().unwrap().task_definition, "web");
    }
}
