//! Looks names up in the private zones that a client sees.

use std::net::{IpAddr, Ipv4Addr};

use hickory_proto::op::Query;
use hickory_proto::rr::rdata::A;
use hickory_proto::rr::{RData, Record, RecordType};
use hickory_proto::serialize::binary::{BinDecoder, Restrict};
use roadstead_client::proto::agent::{Names, PrivateRecord, PrivateZone};

use super::answer::within;

fn is_in(name: &str, zone: &str) -> bool {
    name == zone || within(name, zone).is_some()
}

/// Returns the most specific zone that contains the name.
pub(super) fn find<'a>(names: &'a Names, name: &str, client: IpAddr) -> Option<&'a PrivateZone> {
    let is_visible = |zone: &&PrivateZone| {
        zone.clients
            .iter()
            .any(|address| client == Ipv4Addr::from_bits(*address))
            != zone.all_except
    };
    let zones = names
        .private_zones
        .iter()
        .filter(|zone| is_in(name, &zone.name));
    zones.filter(is_visible).max_by_key(|zone| zone.name.len())
}

/// Returns the name's records of the requested type, or its CNAME. `None` means that the name does not exist.
pub(super) fn records(
    zone: &PrivateZone,
    names: &Names,
    name: &str,
    query: &Query,
) -> Option<Vec<Record>> {
    let owner = owner(zone, name)?;
    let own = zone.records.iter().filter(|record| record.name == owner);
    let all = own.flat_map(|record| {
        data(record, names)
            .into_iter()
            .flatten()
            .map(|data| Record::from_rdata(query.name.clone(), record.ttl, data))
    });
    Some(
        all.filter(|record| [query.query_type, RecordType::CNAME].contains(&record.record_type()))
            .collect(),
    )
}

/// Returns the name itself, or the wildcard below its closest ancestor that exists (RFC 4592).
fn owner(zone: &PrivateZone, name: &str) -> Option<String> {
    let exists = |name: &str| {
        name == zone.name || zone.records.iter().any(|record| is_in(&record.name, name))
    };
    if exists(name) {
        return Some(name.to_owned());
    }
    let closest = name
        .match_indices('.')
        .map(|(dot, _)| &name[dot + 1..])
        .find(|ancestor| exists(ancestor))?;
    Some(format!("*.{closest}")).filter(|wildcard| exists(wildcard))
}

fn data(record: &PrivateRecord, names: &Names) -> Option<Vec<RData>> {
    if !record.alias.is_empty() {
        let addresses = names.records.get(&record.alias)?.addresses.iter();
        return Some(
            addresses
                .map(|address| RData::A(A((*address).into())))
                .collect(),
        );
    }
    let (kind, length) = (
        u16::try_from(record.r#type).ok()?,
        u16::try_from(record.data.len()).ok()?,
    );
    Some(vec![
        RData::read(
            &mut BinDecoder::new(&record.data),
            kind.into(),
            Restrict::new(length),
        )
        .ok()?,
    ])
}
