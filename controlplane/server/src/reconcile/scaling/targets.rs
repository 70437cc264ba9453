//! Reads the scalable targets and their policies from the state.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::id::ServiceId;
use roadstead_core::scaling::{Policy, Target};
use roadstead_core::state::document;
use roadstead_core::state::document::scalable_target::ScalableTarget;
use roadstead_core::state::document::scaling_policy::ScalingPolicy;
use roadstead_core::state::service::scaling::service_of;
use tracing::warn;

/// Returns the services that scale, with their policies.
pub(super) fn targets(state: &ClusterState) -> BTreeMap<ServiceId, Target> {
    let mut policies = by_resource(state);
    let targets = document::readable::<ScalableTarget>(state)
        .into_iter()
        .filter_map(|scalable| {
            let target = Target {
                bounds: scalable.bounds(),
                scale_out_suspended: scalable.suspended.dynamic_scaling_out_suspended,
                scale_in_suspended: scalable.suspended.dynamic_scaling_in_suspended,
                policies: policies.remove(&scalable.resource).unwrap_or_default(),
            };
            Some((service_of(&scalable.resource)?, target))
        });
    targets.collect()
}

/// Returns the policies of each target, by their names.
fn by_resource(state: &ClusterState) -> BTreeMap<String, BTreeMap<String, Policy>> {
    let mut all = BTreeMap::<_, BTreeMap<_, _>>::new();
    for policy in document::readable::<ScalingPolicy>(state) {
        match policy.rule() {
            Ok(rule) => drop(
                all.entry(policy.resource)
                    .or_default()
                    .insert(policy.name, rule),
            ),
            // Older versions stored policies unchecked.
            Err(why) => warn!(
                policy.resource,
                policy.name, why, "this scaling policy has no effect; put it again"
            ),
        }
    }
    all
}
