//! Validates and normalizes DNS names and records. Performs no I/O.

use std::net::IpAddr;

use ipnet::IpNet;
use reqwest::Url;
use roadstead_core::Rejection;
use roadstead_core::state::document::zone::{MAX_RECORDS, Record, Zone};
use roadstead_proto::console::DnsRecord;

use crate::convert::dns::{host_name, require, wildcard_name};
use crate::webhook;

const DEFAULT_RECORD_TTL: u32 = 30;

pub(super) fn read(record: DnsRecord) -> Result<Record, Rejection> {
    let address = record.value().parse::<IpAddr>().ok();
    let (kind, value) = match (record.r#type(), address) {
        ("" | "A", Some(IpAddr::V4(address))) => ("A", address.to_string()),
        ("" | "AAAA", Some(IpAddr::V6(address))) => ("AAAA", address.to_string()),
        ("CNAME", _) => ("CNAME", host_name(record.value())?),
        ("TXT", _) => ("TXT", record.value().to_owned()),
        _ => {
            return Err(Rejection::validation(
                "the value must be an IP address, unless the type is CNAME or TXT",
            ));
        }
    };
    let is_text = |text: &str, max| text.len() <= max && !text.contains(char::is_control);
    require(
        is_text(&value, 255),
        "a TXT value may have at most 255 bytes, and no control characters",
    )?;
    require(
        is_text(record.region(), 64),
        "a region may have at most 64 bytes, and no control characters",
    )?;
    require(record.ttl() <= 86_400, "the TTL must be 0 to 86400 seconds")?;
    require(record.weight() <= 255, "the weight must be 0 to 255")?;
    require(
        record.near.len() <= 16
            && record
                .near
                .iter()
                .all(|network| network.parse::<IpNet>().is_ok()),
        "near takes up to 16 networks like 192.0.2.0/24",
    )?;
    let is_plain = record.weight.is_none()
        && !record.standby()
        && record.region.is_none()
        && record.near.is_empty()
        && record.health_check.is_none();
    require(
        is_plain || ["A", "AAAA"].contains(&kind),
        "weight, standby, region, near and health check apply only to A and AAAA records",
    )?;
    if let Some((url, address)) = record.health_check.as_deref().zip(address) {
        require(
            is_text(url, 512) && Url::parse(url).is_ok_and(|url| is_health_check(&url)),
            "a health check is a URL of up to 512 bytes, like https://shop.example/health or tcp://shop.example:22",
        )?;
        webhook::check_address(address).map_err(Rejection::validation)?;
    }
    Ok(Record {
        name: wildcard_name(record.name())?,
        r#type: kind.to_owned(),
        value,
        ttl: record.ttl.or(Some(DEFAULT_RECORD_TTL)),
        weight: record.weight,
        standby: record.standby,
        region: record.region,
        near: record.near,
        health_check: record.health_check,
        ..Record::default()
    })
}

fn is_health_check(url: &Url) -> bool {
    ["http", "https", "tcp"].contains(&url.scheme()) && url.port_or_known_default() > Some(0)
}

/// Adds a validated record, replacing any with the same name and value. A CNAME replaces the name's existing CNAME.
pub(super) fn put(zone: &mut Zone, new: Record) -> Result<(), Rejection> {
    let is_alias = |record: &Record| record.r#type == "CNAME";
    let is_replaced = |old: &Record| old.value == new.value || (is_alias(old) && is_alias(&new));
    zone.records
        .retain(|old| old.name != new.name || !is_replaced(old));
    let mut beside = zone.records.iter().filter(|old| old.name == new.name);
    let fits = match is_alias(&new) {
        true => beside.next().is_none() && new.name != zone.name,
        false => !beside.any(is_alias),
    };
    require(
        fits,
        "a CNAME must be the only record of its name, which cannot be the zone's own",
    )?;
    require(
        zone.records.len() < MAX_RECORDS,
        &format!("a zone may have {MAX_RECORDS} records"),
    )?;
    zone.records.push(new);
    zone.records
        .sort_by_key(|record| (record.name.clone(), record.value.clone()));
    Ok(())
}
