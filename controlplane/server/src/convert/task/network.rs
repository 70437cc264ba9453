//! The zones, subnets and network interfaces that AWS clients expect. They are derived from the state and never stored.

use std::net::Ipv4Addr;

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_core::state::container_instance::ContainerInstance;
use roadstead_core::state::document;
use roadstead_core::state::document::vpc::{Subnet, default_vpc_id};
use roadstead_core::state::task::Task;

pub(crate) struct Location {
    pub(crate) zone: String,
    pub(crate) subnet: String,
    pub(crate) vpc: String,
}

impl Location {
    /// Returns `None` while the task waits for a host.
    pub(crate) fn of_task(state: &ClusterState, task: &Task) -> Option<Self> {
        let host = state.container_instances.get(&task.container_instance)?;
        Some(Self::new(state, host, &task.settings.subnets))
    }

    /// Chooses the subnet as security groups do: a created one, and preferably one in the host's zone. A host without a zone
    /// appears to be in the subnet's zone, or else in the region's first.
    pub(crate) fn new(state: &ClusterState, host: &ContainerInstance, subnets: &[String]) -> Self {
        let zone = host.attribute("ecs.availability-zone");
        let zone = zone.filter(|zone| !zone.is_empty());
        let created = subnets
            .iter()
            .filter_map(|id| document::find::<Subnet>(state, id).ok()?)
            .filter(|subnet| !subnet.is_default);
        if let Some(subnet) = created.min_by_key(|subnet| zone != Some(&subnet.zone)) {
            return Self {
                zone: zone.map_or(subnet.zone, str::to_owned),
                subnet: subnet.id,
                vpc: subnet.vpc,
            };
        }
        let default_in = |zone: &str| format!("subnet-0{}", name_id(zone));
        let standard = |letter: char| default_in(&format!("{}{letter}", state.home_region()));
        let own = zone.map_or_else(|| standard('a'), default_in);
        let named = subnets.iter().min_by_key(|id| **id != own);
        let subnet = named.cloned().unwrap_or(own);
        let letter = ('b'..='c').find(|letter| standard(*letter) == subnet);
        let subnet_zone = format!("{}{}", state.identity.region, letter.unwrap_or('a'));
        Self {
            zone: zone.map_or(subnet_zone, str::to_owned),
            subnet,
            vpc: default_vpc_id(state),
        }
    }
}

/// The network interface of an `awsvpc` task.
pub(crate) struct Interface {
    pub(crate) id: String,
    pub(crate) address: Ipv4Addr,
    pub(crate) mac: String,
    pub(crate) dns_name: String,
}

impl Interface {
    pub(crate) fn of_task(state: &ClusterState, task: &Task) -> Option<Self> {
        let address = address(task)?;
        let [a, b, c, d] = address.octets();
        Some(Self {
            id: format!("eni-0{}", name_id(task.id.as_str())),
            address,
            // The agent derives the real one in the same way.
            mac: format!("02:52:{a:02x}:{b:02x}:{c:02x}:{d:02x}"),
            dns_name: match state.identity.region.as_str() {
                "us-east-1" => format!("ip-{a}-{b}-{c}-{d}.ec2.internal"),
                region => format!("ip-{a}-{b}-{c}-{d}.{region}.compute.internal"),
            },
        })
    }
}

/// A container can ask for its address before its agent has reported it.
pub(super) fn address(task: &Task) -> Option<Ipv4Addr> {
    task.address.or(task.assigned_address)
}
