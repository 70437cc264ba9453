//! Route 53's private zones, as the hosts' resolvers receive them.

use hickory_proto::rr::RecordType;
use roadstead_core::ClusterState;
use roadstead_core::network::vpc::Subnets;
use roadstead_core::network::zones;
use roadstead_core::state::document;
use roadstead_core::state::document::zone::{Record, Zone};
use roadstead_proto::agent::{PrivateRecord, PrivateZone};

use crate::convert::dns::encode;

pub(super) fn from_state(state: &ClusterState) -> Vec<PrivateZone> {
    let mut private = document::readable::<Zone>(state);
    private.retain(Zone::is_private);
    if private.is_empty() {
        return Vec::new();
    }
    let subnets = Subnets::from_state(state);
    let tasks = subnets.task_addresses(state);
    let convert = |zone: &Zone| {
        let sees = |vpc: &String| zone.vpcs().any(|associated| associated == vpc);
        // The default VPC includes `bridge` and `host` tasks, whose addresses only their host knows.
        let all_except = sees(&subnets.default_vpc);
        let listed = tasks.iter().filter(|(vpc, _)| sees(vpc) != all_except);
        PrivateZone {
            name: zone.name.clone(),
            clients: listed
                .flat_map(|(_, tasks)| tasks)
                .map(|task| task.to_bits())
                .collect(),
            all_except,
            records: zones::without_local_aliases(zone)
                .iter()
                .filter_map(to_proto)
                .collect(),
        }
    };
    private.iter().map(convert).collect()
}

/// Tasks reach load balancers only over IPv4, so an AAAA alias has no record.
fn to_proto(record: &Record) -> Option<PrivateRecord> {
    let alias =
        zones::target_balancer(record).map(roadstead_core::state::load_balancer::of_load_balancer);
    let (kind, data) = match alias {
        Some(_) => (record.r#type == "A").then(|| (RecordType::A.into(), Vec::new()))?,
        None => encode(record).ok()?,
    };
    Some(PrivateRecord {
        name: record.name.clone(),
        r#type: kind.into(),
        data,
        ttl: record.ttl.unwrap_or(1),
        alias: alias.unwrap_or_default(),
    })
}
