//! Validates and applies a batch of changes to record sets.

use roadstead_core::network::zones::{balancer_names, is_local_alias};
use roadstead_core::state::document::zone::{
    Alias, MAX_RECORDS, Record, Zone, is_in, load_balancer_zone_id,
};
use roadstead_core::{ClusterState, Rejection};
use serde::Deserialize;
use serde_json::Value;

use super::super::{short_id, text, update};
use super::{RecordSet, usual_form};
use crate::api::Api;
use crate::convert::dns::{encode, host_name, require, wildcard_name};
use crate::error::{ApiError, fault};

const TYPES: [&str; 8] = ["A", "AAAA", "CAA", "CNAME", "MX", "NS", "SRV", "TXT"];
const MAX_VALUE_BYTES: usize = 4000;
const MAX_BATCH: usize = 1000;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(in super::super) struct ChangeResourceRecordSetsRequest {
    id: String,
    change_batch: ChangeBatch,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ChangeBatch {
    comment: Option<String>,
    changes: Vec<Change>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Change {
    action: String,
    resource_record_set: RecordSet,
}

/// Applies all changes of a batch, or none.
pub(in super::super) async fn change(
    api: &Api,
    request: ChangeResourceRecordSetsRequest,
) -> Result<Value, ApiError> {
    let ChangeBatch { comment, changes } = request.change_batch;
    let size: usize = changes
        .iter()
        .map(|change| change.resource_record_set.resource_records.len().max(1))
        .sum();
    require(
        (1..=MAX_BATCH).contains(&size),
        &format!("A batch must have 1 to {MAX_BATCH} records."),
    )?;
    let mut response = update(api, &request.id, |state, zone| {
        for Change {
            action,
            resource_record_set: set,
        } in &changes
        {
            apply(state, zone, action, set).map_err(|error| {
                fault(
                    "InvalidChangeBatch",
                    format!(
                        "Cannot {action} the {} record {}: {}",
                        set.r#type, set.name, error.message
                    ),
                )
            })?;
        }
        zone.records
            .sort_by(|first, second| first.name.cmp(&second.name));
        check(zone).map_err(|error| fault("InvalidChangeBatch", error.message))
    })
    .await?;
    response["ChangeInfo"]["Comment"] = comment.into();
    Ok(response)
}

fn apply(
    state: &ClusterState,
    zone: &mut Zone,
    action: &str,
    set: &RecordSet,
) -> Result<(), Rejection> {
    let mut new = set.records(zone)?;
    let is_in_set = |old: &mut Record| {
        new.first().is_some_and(|new| {
            (&old.name, &old.r#type, &old.set_identifier)
                == (&new.name, &new.r#type, &new.set_identifier)
        })
    };
    let old = Vec::from_iter(zone.records.extract_if(.., is_in_set));
    match action {
        "CREATE" => require(old.is_empty(), "it already exists")?,
        "UPSERT" => require(
            !old.iter().any(has_ctl_settings),
            "it has health checks or routing settings that would be lost; change it with `ctl dns`",
        )?,
        "DELETE" => {
            require(!old.is_empty(), "it was not found")?;
            let is_same = old.len() == new.len()
                && old
                    .iter()
                    .all(|old| new.iter().any(|new| new.value == old.value));
            return require(is_same, "the values do not match the current ones");
        }
        _ => {
            return Err(Rejection::validation(
                "the action must be CREATE, UPSERT or DELETE",
            ));
        }
    }
    for record in &mut new {
        resolve_alias(state, zone, record)?;
    }
    zone.records.extend(new);
    Ok(())
}

/// Returns whether the record has settings that a Route 53 request cannot express here.
fn has_ctl_settings(record: &Record) -> bool {
    record.health_check.is_some()
        || record.standby == Some(true)
        || record.region.is_some()
        || !record.near.is_empty()
        || (record.weight.is_some() && record.set_identifier.is_none())
}

impl RecordSet {
    fn records(&self, zone: &Zone) -> Result<Vec<Record>, Rejection> {
        let (name, kind) = (
            wildcard_name(&self.name.replace(r"\052", "*"))?,
            self.r#type.as_str(),
        );
        require(
            is_in(&name, &zone.name),
            &format!("the name is not in the zone {}", zone.name),
        )?;
        require(
            TYPES.contains(&kind),
            &format!("the supported types are {}", TYPES.join(", ")),
        )?;
        require(
            kind != "NS" || name != zone.name,
            "use `ctl dns` to change the name servers of a zone",
        )?;
        require(
            kind != "NS" || !zone.is_private(),
            "a private zone cannot delegate names",
        )?;
        require(
            self.set_identifier.is_some() == self.weight.is_some(),
            "SetIdentifier and Weight go together",
        )?;
        let can_weigh =
            ["A", "AAAA"].contains(&kind) && self.resource_records.len() == 1 && !zone.is_private();
        require(
            self.weight.is_none_or(|weight| can_weigh && weight <= 255),
            "a weighted set needs a public zone, one IP address and a weight up to 255",
        )?;
        let record = Record {
            name,
            r#type: kind.to_owned(),
            ttl: self.ttl,
            weight: self.weight,
            set_identifier: self.set_identifier.clone(),
            ..Record::default()
        };
        match (
            &self.alias_target,
            self.ttl,
            self.resource_records.as_slice(),
        ) {
            (Some(target), None, []) => Ok(vec![Record {
                value: target.dns_name.trim_end_matches('.').to_ascii_lowercase(),
                alias: Some(Alias {
                    zone_id: short_id(&target.hosted_zone_id).to_owned(),
                    load_balancer: None,
                    evaluate_target_health: target.evaluate_target_health,
                }),
                ..record
            }]),
            (None, Some(_), values @ [_, ..]) => values
                .iter()
                .map(|entry| with_value(record.clone(), &entry.value))
                .collect(),
            _ => Err(Rejection::validation(
                "it needs either an AliasTarget, or a TTL and ResourceRecords",
            )),
        }
    }
}

/// A value that load balancers could not parse would make them reject their whole routing table.
fn with_value(mut record: Record, value: &str) -> Result<Record, Rejection> {
    require(
        value.len() <= MAX_VALUE_BYTES && !value.contains(char::is_control),
        &format!("a value can have {MAX_VALUE_BYTES} bytes, and no control characters"),
    )?;
    let invalid =
        |expected: &str| Rejection::validation(format!("'{value:.100}' is not {expected}"));
    let address = value.parse::<std::net::IpAddr>();
    record.value = match (record.r#type.as_str(), value.split_whitespace().count()) {
        ("A" | "AAAA", _) => address.map_err(|_| invalid("an IP address"))?.to_string(),
        ("CNAME", _) if address.is_ok() => {
            return Err(invalid(
                "a name. To give load balancers names, run `ctl setting set load-balancer-domain DOMAIN`",
            ));
        }
        ("CNAME" | "NS", _) => host_name(value)?,
        ("TXT", _) => {
            text::unquote(value).ok_or_else(|| invalid("printable text in double quotes"))?
        }
        ("MX", 2) | ("SRV", 4) | ("CAA", 3..) => value.to_owned(),
        _ => return Err(invalid("valid: it has the wrong number of fields")),
    };
    encode(&record).map_err(|error| invalid(&format!("valid: {error}")))?;
    record.original = (usual_form(&record) != value).then(|| value.to_owned());
    Ok(record)
}

fn resolve_alias(state: &ClusterState, zone: &Zone, record: &mut Record) -> Result<(), Rejection> {
    let Some(alias) = &mut record.alias else {
        return Ok(());
    };
    if alias.zone_id == zone.id() {
        let is_target =
            |other: &Record| other.name == record.value && other.r#type == record.r#type;
        return require(
            zone.records.iter().any(is_target),
            "the zone has no record of this type for the alias target",
        );
    }
    let by_name = balancer_names(state)
        .get(record.value.trim_start_matches("dualstack."))
        .copied();
    alias.load_balancer = by_name
        .or_else(|| {
            state
                .load_balancers
                .keys()
                .find(|name| load_balancer_zone_id(name) == alias.zone_id)
        })
        .cloned();
    require(
        alias.load_balancer.is_some(),
        "an alias must point to a Roadstead load balancer or a record of this zone. Use a CNAME for other targets",
    )?;
    require(
        ["A", "AAAA"].contains(&record.r#type.as_str()),
        "an alias to a load balancer must have the type A or AAAA",
    )
}

/// Checks the rules that concern several records.
fn check(zone: &Zone) -> Result<(), Rejection> {
    require(
        zone.records.len() <= MAX_RECORDS,
        &format!("A zone can have at most {MAX_RECORDS} records."),
    )?;
    require(
        roadstead_core::network::zones::without_local_aliases(zone).len() <= MAX_RECORDS,
        &format!(
            "A zone can have at most {MAX_RECORDS} records, counting each value that an alias points to."
        ),
    )?;
    for Record { name, .. } in zone
        .records
        .iter()
        .filter(|record| record.r#type == "CNAME")
    {
        let is_alone = *name != zone.name
            && zone
                .records
                .iter()
                .filter(|other| other.name == *name)
                .count()
                == 1;
        require(
            is_alone,
            &format!(
                "The CNAME {name} must be the only record of its name, and cannot be at the zone's apex."
            ),
        )?;
    }
    let aliases = Vec::from_iter(zone.records.iter().filter(|record| is_local_alias(record)));
    for alias in &aliases {
        let is_chained = aliases
            .iter()
            .any(|other| other.name == alias.value && other.r#type == alias.r#type);
        require(
            !is_chained,
            &format!(
                "The alias {} points to another alias within the zone. Point it to the final target.",
                alias.name
            ),
        )?;
    }
    Ok(())
}
