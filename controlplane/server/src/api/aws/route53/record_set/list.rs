//! Lists a zone's records as record sets.

use std::collections::BTreeMap;

use roadstead_core::state::document::zone::{Record, Zone};
use serde::Deserialize;
use serde_json::{Value, json};

use super::super::{find, page_size, sort_key};
use super::{AliasTarget, RecordSet, ResourceRecord, usual_form};
use crate::api::Api;
use crate::error::ApiError;

/// A set's name, type and identifier, in the order of a listing.
type SetKey = (Vec<String>, String, Option<String>);

/// Returns a zone's sets, including the NS and SOA records of its apex.
pub(in super::super) fn all(zone: &Zone) -> BTreeMap<SetKey, RecordSet> {
    let apex = |kind: &str, ttl, value| Record {
        name: zone.name.clone(),
        r#type: kind.to_owned(),
        ttl: Some(ttl),
        value,
        ..Record::default()
    };
    let servers = zone
        .name_servers
        .iter()
        .map(|server| apex("NS", 3600, format!("{server}.")));
    let soa = zone.name_servers.first().map(|primary| {
        apex(
            "SOA",
            30,
            format!("{primary}. hostmaster.{}. 1 7200 900 1209600 30", zone.name),
        )
    });
    let mut sets = BTreeMap::new();
    for record in servers.chain(soa).chain(zone.records.iter().cloned()) {
        let value = record
            .original
            .clone()
            .unwrap_or_else(|| usual_form(&record));
        let key = (
            sort_key(&record.name),
            record.r#type.clone(),
            record.set_identifier.clone(),
        );
        let set = sets.entry(key).or_insert_with(|| RecordSet {
            name: format!("{}.", record.name.replace('*', r"\052")),
            r#type: record.r#type,
            ttl: record.ttl,
            weight: record.weight.filter(|_| record.set_identifier.is_some()),
            set_identifier: record.set_identifier,
            ..RecordSet::default()
        });
        match record.alias {
            Some(alias) => {
                set.alias_target = Some(AliasTarget {
                    hosted_zone_id: alias.zone_id,
                    dns_name: format!("{}.", record.value),
                    evaluate_target_health: alias.evaluate_target_health,
                });
            }
            None => set.resource_records.push(ResourceRecord { value }),
        }
    }
    sets
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in super::super) struct ListResourceRecordSetsRequest {
    id: String,
    name: String,
    r#type: String,
    identifier: Option<String>,
    max_items: Option<u32>,
}

pub(in super::super) async fn list(
    api: &Api,
    request: ListResourceRecordSetsRequest,
) -> Result<Value, ApiError> {
    let sets = all(&find(&*api.read().await?, &request.id)?);
    let size = page_size(request.max_items, 300);
    let mut sets = sets
        .range((sort_key(&request.name), request.r#type, request.identifier)..)
        .map(|(_, set)| set);
    let page = Vec::from_iter(sets.by_ref().take(size));
    let next = sets.next();
    Ok(json!({
        "ResourceRecordSets": page,
        "MaxItems": size,
        "IsTruncated": next.is_some(),
        "NextRecordName": next.map(|set| &set.name),
        "NextRecordType": next.map(|set| &set.r#type),
        "NextRecordIdentifier": next.map(|set| &set.set_identifier),
    }))
}
