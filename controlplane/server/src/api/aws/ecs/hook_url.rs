//! The URLs of lifecycle hooks. Descriptions redact them, and only callers who may update the service get the full URLs.

use roadstead_core::id::ServiceId;
use roadstead_core::state::service::{Hook, RolloutConfiguration};
use roadstead_proto::ecs;
use serde_json::json;

use crate::api::{Api, webhook_url};
use crate::convert::service::history::{Entry, hook_id};
use crate::error::ApiError;

fn hooks(rollout: &RolloutConfiguration) -> &[Hook] {
    rollout.hooks.as_deref().unwrap_or_default()
}

/// Seals the URLs of a request. `current` is the configuration that the request changes.
pub(super) async fn seal(
    api: &Api,
    requested: &mut RolloutConfiguration,
    current: Option<&RolloutConfiguration>,
) -> Result<(), ApiError> {
    let current = current.map(hooks).unwrap_or_default();
    let stored = Vec::from_iter(current.iter().filter_map(|hook| hook.url.clone()));
    let requested = requested.hooks.as_deref_mut().unwrap_or_default();
    let urls = Vec::from_iter(requested.iter_mut().filter_map(|hook| hook.url.as_mut()));
    webhook_url::seal(api, urls, &stored).await
}

fn may_update(api: &Api, id: &ServiceId) -> bool {
    let input = json!({"cluster": id.cluster.as_str(), "service": id.service.as_str()});
    api.require("ecs:UpdateService", &input).is_ok()
}

/// Puts the full URLs into the description of `rollout`, if the caller may update the service.
pub(super) async fn reveal(
    api: &Api,
    id: &ServiceId,
    rollout: &RolloutConfiguration,
    described: Option<&mut ecs::DeploymentConfiguration>,
) {
    let Some(described) = described else { return };
    for (index, hook) in hooks(rollout).iter().enumerate() {
        if let Some(url) = &hook.url
            && may_update(api, id)
            && let Some(target) = described.lifecycle_hooks.get_mut(index)
        {
            target.hook_target_arn = Some(webhook_url::reveal(api, url).await);
        }
    }
}

/// Like [`reveal`], for a deployment and the hooks that it has reached.
pub(super) async fn reveal_in_deployment(
    api: &Api,
    entry: Entry<'_>,
    described: &mut ecs::ServiceDeployment,
) {
    let (id, progress) = (&entry.service.id, &entry.deployment.progress);
    let configuration = described.deployment_configuration.as_mut();
    reveal(api, id, &entry.spec.rollout, configuration).await;
    for detail in &mut described.lifecycle_hook_details {
        let step = (0..=progress.step).find(|step| hook_id(*step) == detail.hook_id());
        let url = step.and_then(|step| progress.hook_of(step)?.url.as_deref());
        if let Some(url) = url
            && may_update(api, id)
        {
            detail.target_arn = Some(webhook_url::reveal(api, url).await);
        }
    }
}
