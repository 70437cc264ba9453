//! CodeDeploy's applications and deployment groups. A deployment needs no document, because it is a deployment of the group's service.

use serde::{Deserialize, Serialize};

use super::TagPairs;
use super::compute::Settings;
use crate::id::{ServiceId, TargetGroupName};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CodeDeployApplication {
    pub name: String,
    pub tags: TagPairs,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DeploymentGroup {
    pub application: String,
    pub name: String,
    pub service: ServiceId,
    /// The fields of `CreateDeploymentGroup`.
    pub settings: Settings,
    pub tags: TagPairs,
}

impl DeploymentGroup {
    /// Returns the name of its document, which also ends its ARN.
    #[must_use]
    pub fn key(&self) -> String {
        format!("{}/{}", self.application, self.name)
    }

    /// Returns the target groups between which it shifts traffic.
    #[must_use]
    pub fn target_groups(&self) -> Vec<TargetGroupName> {
        let info = self.settings.get("loadBalancerInfo");
        let groups =
            info.and_then(|info| info["targetGroupPairInfoList"][0]["targetGroups"].as_array());
        let names = groups
            .into_iter()
            .flatten()
            .filter_map(|group| group["name"].as_str());
        names.map(TargetGroupName::new).collect()
    }

    #[must_use]
    pub fn has_triggers(&self) -> bool {
        self.settings
            .get("triggerConfigurations")
            .is_some_and(|triggers| triggers.get(0).is_some())
    }
}
