//! Host names, and DNS zones for the wire.

use std::net::IpAddr;

use hickory_proto::rr::rdata::{CNAME, NS, TXT};
use hickory_proto::rr::{Name, RData};
use hickory_proto::serialize::binary::BinEncodable as _;
use roadstead_core::Rejection;
use roadstead_core::state::document::zone::{Record, Zone};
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

/// Like [`host_name`], but the first label may be `*`.
pub(crate) fn wildcard_name(text: &str) -> Result<String, Rejection> {
    match text.strip_prefix("*.") {
        Some(parent) => Ok(format!("*.{}", host_name(parent)?)),
        None => host_name(text),
    }
}

/// Returns the number of a record's type, and its data in DNS's wire format.
pub(crate) fn encode(record: &Record) -> Result<(u16, Vec<u8>), Box<dyn std::error::Error>> {
    let value = record.value.as_str();
    let name = || Name::from_labels(value.split('.').map(str::as_bytes));
    let data = match record.r#type.as_str() {
        "CNAME" => RData::CNAME(CNAME(name()?)),
        "NS" => RData::NS(NS(name()?)),
        "TXT" if value.is_empty() => RData::TXT(TXT::try_from(String::new())?),
        "TXT" => RData::TXT(TXT::try_new(value.as_bytes().chunks(255))?),
        other => RData::try_from_str(other.parse()?, value)?,
    };
    Ok((data.record_type().into(), data.to_bytes()?))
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
