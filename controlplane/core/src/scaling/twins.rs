//! Counts the requests of a service whose deployments move them between two target groups.
//!
//! A policy names one group. After every other deployment that group is idle, and the policy would shrink a busy service
//! to its minimum. So the requests per target of both groups are added.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use crate::ClusterState;
use crate::alarm::{Metric, Read, Series, Window};
use crate::arn::name_id;
use crate::state::keys::ServiceKey;

const GROUP: &str = "TargetGroup";

/// Maps each paired target group to its partner. Computed on first use in a pass.
#[derive(Default)]
pub(super) struct Twins<'a>(OnceCell<BTreeMap<&'a str, &'a str>>);

impl<'a> Twins<'a> {
    pub(super) fn read(
        &self,
        state: &'a ClusterState,
        read: Read<'_>,
        metric: &Metric,
        window: Window,
    ) -> Result<Series, String> {
        let own = read(metric, window)?;
        let group = metric
            .dimensions
            .get(GROUP)
            .filter(|_| metric.name == "RequestCountPerTarget");
        let name = group.and_then(|group| group.split('/').nth(1));
        let Some(twin) = name.and_then(|name| self.0.get_or_init(|| pairs(state)).get(name)) else {
            return Ok(own);
        };
        let mut other = metric.clone();
        other.dimensions.insert(
            GROUP.to_owned(),
            format!("targetgroup/{twin}/{}", name_id(twin)),
        );
        let both = own.into_iter().zip(read(&other, window)?);
        Ok(both
            .map(|(own, other)| {
                own.into_iter()
                    .chain(other)
                    .reduce(|own, other| own + other)
            })
            .collect())
    }
}

fn pairs(state: &ClusterState) -> BTreeMap<&str, &str> {
    let mut pairs = BTreeMap::new();
    let services = state
        .services
        .find(ServiceKey::Paired)
        .filter(|service| service.is_scalable());
    for balancer in services.flat_map(|service| &service.spec.load_balancers) {
        if let Some(advanced) = &balancer.advanced {
            let one = balancer.target_group.as_str();
            let other = advanced.alternate_target_group.as_str();
            pairs.extend([(one, other), (other, one)]);
        }
    }
    pairs
}
