//! Zones for which load balancers answer. A zone is one document.

mod record;

use roadstead_core::state::document::zone::{MAX_ZONES, Zone, is_in};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console as wire;

use crate::api::aws::elb::report;
use crate::api::{Api, operations};
use crate::convert::dns::{host_name, to_proto, wildcard_name};
use crate::convert::within;
use crate::error::ApiError;
use crate::store::document::{self, Document};

const MAX_NAME_SERVERS: usize = 8;

operations! {
    [grpc(console::dns_rpc)] {
        PutZone: put_zone, write(Global(Operator));
        DeleteZone: delete_zone, write(Global(Operator));
        ListZones: list_zones, read(Global(Viewer));
        PutRecord: put_record, write(Global(Operator));
        DeleteRecord: delete_record, write(Global(Operator));
    }
}

async fn put_zone(api: &Api, request: wire::PutZoneRequest) -> Result<wire::Zone, ApiError> {
    let name = host_name(request.name())?;
    if !(1..=MAX_NAME_SERVERS).contains(&request.name_servers.len()) {
        return Err(Rejection::validation(format!(
            "a zone needs 1 to {MAX_NAME_SERVERS} name servers"
        ))
        .into());
    }
    let servers: Result<Vec<_>, _> = request
        .name_servers
        .iter()
        .map(|server| host_name(server))
        .collect();
    let servers = servers?;
    let state = document::change(api, &name, |state, known: Option<Zone>| {
        let others: Vec<_> = names(state).filter(|other| *other != name).collect();
        within(others.len() + 1, MAX_ZONES, "The list of zones")?;
        if let Some(other) = others
            .iter()
            .find(|other| known.is_none() && (is_in(&name, other) || is_in(other, &name)))
        {
            return Err(
                Rejection::validation(format!("zone {name} would overlap zone {other}")).into(),
            );
        }
        Ok(Some(Zone {
            name: name.clone(),
            name_servers: servers.clone(),
            ..known.unwrap_or_default()
        }))
    })
    .await?;
    Ok(to_proto(
        document::find(&state, &name)?.ok_or_else(|| no_zone(&name))?,
    ))
}

async fn delete_zone(
    api: &Api,
    request: wire::DeleteZoneRequest,
) -> Result<wire::DeleteZoneResponse, ApiError> {
    let name = host_name(request.name())?;
    document::change(api, &name, |_, zone: Option<Zone>| {
        if zone.ok_or_else(|| no_zone(&name))?.records.is_empty() {
            return Ok(None);
        }
        Err(Rejection::validation(format!("zone {name} has records; delete them first")).into())
    })
    .await?;
    Ok(wire::DeleteZoneResponse {})
}

async fn list_zones(
    api: &Api,
    _: wire::ListZonesRequest,
) -> Result<wire::ListZonesResponse, ApiError> {
    let zones = Zone::public(&*api.read().await?)?;
    let zones = zones.into_iter().map(to_proto).collect();
    let reports = report::newest(&api.node, &api.services.leader_terms).await;
    let health = reports
        .into_iter()
        .flat_map(|report| report.addresses)
        .collect();
    Ok(wire::ListZonesResponse { zones, health })
}

async fn put_record(api: &Api, request: wire::PutRecordRequest) -> Result<wire::Zone, ApiError> {
    let new = record::read(request.record.unwrap_or_default())?;
    change_zone_of(api, &new.name, |zone| record::put(zone, new.clone())).await
}

async fn delete_record(
    api: &Api,
    request: wire::DeleteRecordRequest,
) -> Result<wire::Zone, ApiError> {
    let name = wildcard_name(request.name())?;
    change_zone_of(api, &name, |zone| {
        let mut records = zone.records.iter();
        let at = records.position(|record| {
            record.name == name && Some(&record.value) == request.value.as_ref()
        });
        let missing = || not_found(&format!("{name} has no record with this value"));
        zone.records.remove(at.ok_or_else(missing)?);
        Ok(())
    })
    .await
}

async fn change_zone_of(
    api: &Api,
    name: &str,
    change: impl Fn(&mut Zone) -> Result<(), Rejection> + Sync,
) -> Result<wire::Zone, ApiError> {
    let state = api.read().await?;
    let apex = Zone::hosting(&state, name);
    let apex = apex.ok_or_else(|| no_zone(name))?;
    let changed = document::change(api, apex, |_, zone| {
        let mut zone = zone.ok_or_else(|| no_zone(name))?;
        change(&mut zone)?;
        Ok(Some(zone))
    })
    .await?;
    Ok(to_proto(
        document::find(&changed, apex)?.ok_or_else(|| no_zone(name))?,
    ))
}

fn names(state: &ClusterState) -> impl Iterator<Item = &str> {
    state.documents_of(Zone::KIND).map(|(name, _)| name)
}

fn no_zone(name: &str) -> Rejection {
    not_found(&format!("there is no zone for {name}"))
}

fn not_found(what: &str) -> Rejection {
    Rejection::validation(format!("{what}; see `ctl dns list`"))
}
