//! Route 53, on the zones that `ctl dns` also manages.

mod record_set;
mod text;
mod zone;

use roadstead_core::ClusterState;
use roadstead_core::state::document::zone::Zone;
use serde::Deserialize;
use serde_json::{Value, json};

use super::elb::report;
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::date;
use crate::error::{ApiError, not_found};
use crate::store::document;

operations! {
    [aws(Route53)] {
        CreateHostedZone: zone::create, write(Global(Operator));
        GetHostedZone: zone::get, read(Global(Viewer)).on(&[on::hosted_zone]);
        ListHostedZones: zone::list, read(Global(Viewer));
        ListHostedZonesByName: zone::list_by_name, read(Global(Viewer));
        UpdateHostedZoneComment: zone::update_comment, write(Global(Operator)).on(&[on::hosted_zone]);
        AssociateVPCWithHostedZone: zone::associate, write(Global(Operator)).on(&[on::hosted_zone]).direct(ResultFromLog);
        DisassociateVPCFromHostedZone: zone::disassociate, write(Global(Operator)).on(&[on::hosted_zone]).direct(ResultFromLog);
        GetDNSSEC: zone::dnssec, read(Global(Viewer)).on(&[on::hosted_zone]);
        DeleteHostedZone: zone::delete, write(Global(Operator)).on(&[on::hosted_zone]).direct(ResultFromLog);
        ListTagsForResource: zone::list_tags, read(Global(Viewer)).on(&[on::hosted_zone]);
        ChangeTagsForResource: zone::change_tags, write(Global(Operator)).on(&[on::hosted_zone]);
        ChangeResourceRecordSets: record_set::change, write(Global(Operator)).on(&[on::hosted_zone]).direct(ResultFromLog);
        ListResourceRecordSets: record_set::list, read(Global(Viewer)).on(&[on::hosted_zone]);
        GetChange: get_change, read(Global(Viewer)).on(&[on::dns_change]);
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct IdRequest {
    id: String,
}

fn find(state: &ClusterState, id: &str) -> Result<Zone, ApiError> {
    let zone = document::readable::<Zone>(state)
        .into_iter()
        .find(|zone| zone.id() == short_id(id));
    zone.ok_or_else(|| {
        not_found(
            "NoSuchHostedZone",
            format!("No hosted zone found with ID: {id}"),
        )
    })
}

/// Changes a zone, and returns the `ChangeInfo` response.
async fn update(
    api: &Api,
    id: &str,
    change: impl Fn(&ClusterState, &mut Zone) -> Result<(), ApiError> + Sync,
) -> Result<Value, ApiError> {
    let key = find(&*api.read().await?, id)?.key();
    let state = document::change(api, &key, |state, _| {
        let mut zone = find(state, id)?;
        zone.route53.get_or_insert_default();
        change(state, &mut zone)?;
        Ok(Some(zone))
    });
    Ok(change_info(state.await?.routing_version, "PENDING"))
}

/// A change is identified by the first routing table that has it.
fn change_info(revision: u64, status: &str) -> Value {
    json!({"ChangeInfo": {"Id": format!("/change/C{revision}"), "Status": status, "SubmittedAt": date(clock::now())}})
}

async fn get_change(api: &Api, request: IdRequest) -> Result<Value, ApiError> {
    let newest = api.read().await?.routing_version;
    let revision = short_id(&request.id)
        .strip_prefix('C')
        .and_then(|number| number.parse().ok());
    let revision = revision
        .filter(|revision| *revision <= newest)
        .ok_or_else(|| {
            not_found(
                "NoSuchChange",
                format!("No change found with ID: {}", request.id),
            )
        })?;
    let reports = report::newest(&api.node, &api.services.leader_terms).await;
    let is_served = reports
        .iter()
        .all(|report| report.table_revision >= revision);
    Ok(change_info(
        revision,
        if is_served { "INSYNC" } else { "PENDING" },
    ))
}

/// Route 53 sorts names by their labels from the right.
fn sort_key(name: &str) -> Vec<String> {
    name.rsplit('.')
        .filter(|label| !label.is_empty())
        .map(|label| label.replace(r"\052", "*").to_ascii_lowercase())
        .collect()
}

fn page_size(requested: Option<u32>, max: usize) -> usize {
    requested.map_or(max, |size| (size as usize).clamp(1, max))
}

/// Clients write an ID with or without a prefix such as `/hostedzone/`.
pub(in crate::api) fn short_id(id: &str) -> &str {
    id.rsplit('/').next().unwrap_or(id)
}
