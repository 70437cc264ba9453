//! Host names, and DNS zones for the wire.

use std::net::IpAddr;

use roadstead_core::Rejection;
use roadstead_core::document::zone::{Record, Zone};
use roadstead_proto::console as wire;

/// Returns a name in lower case, without its final dot.
pub(crate) fn host_name(text: &str) -> Result<String, Rejection> {
    let name = text.strip_suffix('.').unwrap_or(text);
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(allowed)
            && label.trim_matches('-') == label
    };
    require(name.len() <= 240, "a name may have at most 240 characters")?;
    require(
        name.split('.').all(is_label) && name.parse::<IpAddr>().is_err(),
        &format!(
            "{text:?} is not a name like shop.example, with 1 to 63 letters, digits or hyphens between dots"
        ),
    )?;
    Ok(name.to_ascii_lowercase())
}

pub(crate) fn require(holds: bool, why: &str) -> Result<(), Rejection> {
    holds
        .then_some(())
        .ok_or_else(|| Rejection::validation(why))
}

pub(crate) fn to_proto(zone: Zone) -> wire::Zone {
    let record = |record: Record| wire::DnsRecord {
        name: Some(record.name),
        r#type: Some(record.r#type),
        value: Some(record.value),
        ttl: record.ttl,
        weight: record.weight,
        standby: record.standby,
        region: record.region,
        near: record.near,
        health_check: record.health_check,
    };
    wire::Zone {
        name: Some(zone.name),
        name_servers: zone.name_servers,
        records: zone.records.into_iter().map(record).collect(),
    }
}
