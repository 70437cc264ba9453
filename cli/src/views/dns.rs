//! Text output for DNS zones.

use roadstead_base::output::grid::{ABSENT, grid, joined, number, text};
use roadstead_client::proto::console::{AddressHealth, DnsRecord, ListZonesResponse};

/// Returns one row for each name server and each record.
pub(crate) fn zones(listed: &ListZonesResponse) -> String {
    let mut rows = Vec::new();
    for zone in &listed.zones {
        for server in &zone.name_servers {
            rows.push([zone.name(), "NS", server, ABSENT, ABSENT, ABSENT].map(str::to_owned));
        }
        rows.extend(zone.records.iter().map(|record| {
            [
                text(record.name.as_ref()),
                text(record.r#type.as_ref()),
                text(record.value.as_ref()),
                number(record.ttl),
                routing(record),
                health(record, &listed.health),
            ]
        }));
    }
    grid(["NAME", "TYPE", "VALUE", "TTL", "ROUTING", "HEALTH"], rows)
}

fn routing(record: &DnsRecord) -> String {
    let mut parts = Vec::from_iter(record.standby().then(|| "standby".to_owned()));
    parts.extend(record.weight.map(|weight| format!("weight {weight}")));
    parts.extend(record.region.iter().map(|region| format!("in {region}")));
    parts.extend(record.near.iter().map(|network| format!("near {network}")));
    joined(&parts)
}

fn health(record: &DnsRecord, all: &[AddressHealth]) -> String {
    let is_own = |health: &&AddressHealth| {
        health.address == record.value && health.health_check == record.health_check
    };
    let (well, unhealthy): (Vec<_>, Vec<_>) = all
        .iter()
        .filter(is_own)
        .partition(|health| health.healthy());
    match unhealthy.first() {
        Some(first) => {
            let why = first.last_probe.as_deref().unwrap_or("not probed yet");
            format!(
                "unhealthy for {} of {}: {why}",
                unhealthy.len(),
                well.len() + unhealthy.len()
            )
        }
        None if record.health_check.is_none() => ABSENT.to_owned(),
        None if well.is_empty() => "no name server reports".to_owned(),
        None => "healthy".to_owned(),
    }
}
