//! Hosted zones, their VPCs and their tags.

use roadstead_core::ClusterState;
use roadstead_core::network::zones::default_name_server;
use roadstead_core::state::document::vpc::Vpc;
use roadstead_core::state::document::zone::{MAX_ZONES, Route53Settings, Zone, is_in};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{IdRequest, change_info, find, page_size, record_set, short_id, sort_key, update};
use crate::api::Api;
use crate::api::aws::ec2::resource;
use crate::convert::dns::{host_name, require};
use crate::convert::tag::{Tag, TagChange, Tags};
use crate::error::{ApiError, already_exists, fault, limit_exceeded, not_found};
use crate::store::document;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateHostedZoneRequest {
    name: String,
    caller_reference: String,
    vpc: Option<VpcReference>,
    hosted_zone_config: HostedZoneConfig,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct HostedZoneConfig {
    comment: Option<String>,
    private_zone: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct VpcReference {
    vpc_id: String,
    vpc_region: Option<String>,
}

/// The zone with the longest name answers a query, whether or not its parent delegates to it.
fn check_hides_no_record(state: &ClusterState, zone: &Zone) -> Result<(), ApiError> {
    if zone.is_private() {
        return Ok(());
    }
    for parent in Zone::public(state)?
        .iter()
        .filter(|parent| is_in(&zone.name, &parent.name))
    {
        if let Some(record) = parent
            .records
            .iter()
            .find(|record| record.r#type != "NS" && is_in(&record.name, &zone.name))
        {
            return Err(fault(
                "ConflictingDomainExists",
                format!(
                    "The zone would hide the record {} of the zone {}. Delete that record first.",
                    record.name, parent.name
                ),
            ));
        }
    }
    Ok(())
}

pub(super) async fn create(api: &Api, request: CreateHostedZoneRequest) -> Result<Value, ApiError> {
    let config = request.hosted_zone_config;
    require(
        !config.private_zone || request.vpc.is_some(),
        "A private zone needs a VPC.",
    )?;
    require(
        !request.caller_reference.is_empty(),
        "CallerReference is required.",
    )?;
    let state = api.read().await?;
    let name = host_name(&request.name)?;
    // Reuses the name servers that the operator has named with `ctl dns`. Those of another project could be destroyed with it.
    let existing = Zone::public(&state)?
        .into_iter()
        .find(|zone| zone.caller_reference() == zone.name);
    let mut zone = Zone {
        name_servers: existing.map_or_else(
            || vec![default_name_server(&name)],
            |zone| zone.name_servers,
        ),
        name,
        records: Vec::new(),
        route53: Some(Route53Settings {
            caller_reference: Some(request.caller_reference),
            comment: config.comment,
            ..Route53Settings::default()
        }),
    };
    if let Some(vpc) = &request.vpc {
        add_vpc(&state, &mut zone, vpc)?;
    }
    let key = zone.key();
    let state = document::change(api, &key, |state, stored: Option<Zone>| {
        if let Some(other) = stored.or_else(|| find(state, &zone.id()).ok()) {
            return Err(already_exists(
                "HostedZoneAlreadyExists",
                format!(
                    "The zone {} already exists with the ID {}.",
                    other.name,
                    other.id()
                ),
            ));
        }
        if document::readable::<Zone>(state).len() >= MAX_ZONES {
            return Err(limit_exceeded(
                "TooManyHostedZones",
                format!("There can be at most {MAX_ZONES} zones."),
            ));
        }
        check_hides_no_record(state, &zone)?;
        Ok(Some(zone.clone()))
    });
    let mut response = change_info(state.await?.routing_version, "PENDING");
    response["HostedZone"] = describe(&zone);
    response["DelegationSet"] = delegation_set(&zone).into();
    response["VPC"] = vpcs(&zone).pop().into();
    Ok(response)
}

fn add_vpc(state: &ClusterState, zone: &mut Zone, vpc: &VpcReference) -> Result<(), ApiError> {
    let id = &vpc.vpc_id;
    resource::find::<Vpc>(state, id)
        .map_err(|error| fault("InvalidVPCId", error.into_message()))?;
    if document::readable::<Zone>(state)
        .iter()
        .any(|other| other.name == zone.name && other.vpcs().any(|other| other == id))
    {
        return Err(fault(
            "ConflictingDomainExists",
            format!("{id} already has a private zone named {}.", zone.name),
        ));
    }
    let region = vpc.vpc_region.as_ref().unwrap_or(&state.identity.region);
    zone.route53
        .get_or_insert_default()
        .vpcs
        .insert(id.clone(), region.clone());
    Ok(())
}

fn describe(zone: &Zone) -> Value {
    let comment = zone
        .route53
        .as_ref()
        .and_then(|settings| settings.comment.as_ref());
    json!({
        "Id": format!("/hostedzone/{}", zone.id()),
        "Name": format!("{}.", zone.name),
        "CallerReference": zone.caller_reference(),
        "Config": {"Comment": comment, "PrivateZone": zone.is_private()},
        "ResourceRecordSetCount": record_set::all(zone).len(),
    })
}

fn delegation_set(zone: &Zone) -> Option<Value> {
    (!zone.is_private()).then(|| json!({"NameServers": zone.name_servers}))
}

fn vpcs(zone: &Zone) -> Vec<Value> {
    let vpcs = zone.route53.iter().flat_map(|settings| &settings.vpcs);
    vpcs.map(|(id, region)| json!({"VPCId": id, "VPCRegion": region}))
        .collect()
}

pub(super) async fn get(api: &Api, request: IdRequest) -> Result<Value, ApiError> {
    let zone = find(&*api.read().await?, &request.id)?;
    Ok(json!({
        "HostedZone": describe(&zone),
        "DelegationSet": delegation_set(&zone),
        "VPCs": zone.is_private().then(|| vpcs(&zone)),
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListHostedZonesRequest {
    marker: String,
    max_items: Option<u32>,
}

pub(super) async fn list(api: &Api, request: ListHostedZonesRequest) -> Result<Value, ApiError> {
    let mut zones = document::readable::<Zone>(&*api.read().await?);
    zones.retain(|zone| zone.id() >= request.marker);
    zones.sort_by_cached_key(Zone::id);
    let (mut response, next) = page(&zones, request.max_items);
    response["NextMarker"] = next.map(Zone::id).into();
    Ok(response)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListHostedZonesByNameRequest {
    dns_name: String,
    hosted_zone_id: String,
    max_items: Option<u32>,
}

pub(super) async fn list_by_name(
    api: &Api,
    request: ListHostedZonesByNameRequest,
) -> Result<Value, ApiError> {
    let key = |zone: &Zone| (sort_key(&zone.name), zone.id());
    let start = (
        sort_key(&request.dns_name),
        short_id(&request.hosted_zone_id).to_owned(),
    );
    let mut zones = document::readable::<Zone>(&*api.read().await?);
    zones.retain(|zone| key(zone) >= start);
    zones.sort_by_cached_key(key);
    let (mut response, next) = page(&zones, request.max_items);
    response["NextDNSName"] = next.map(|zone| format!("{}.", zone.name)).into();
    response["NextHostedZoneId"] = next.map(Zone::id).into();
    Ok(response)
}

/// Returns the first page, and the first zone after it.
fn page(zones: &[Zone], max_items: Option<u32>) -> (Value, Option<&Zone>) {
    let size = page_size(max_items, MAX_ZONES);
    let page = Vec::from_iter(zones.iter().take(size).map(describe));
    (
        json!({"HostedZones": page, "IsTruncated": zones.len() > size, "MaxItems": size}),
        zones.get(size),
    )
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UpdateZoneRequest {
    id: String,
    comment: Option<String>,
    vpc: VpcReference,
}

pub(super) async fn update_comment(
    api: &Api,
    request: UpdateZoneRequest,
) -> Result<Value, ApiError> {
    update(api, &request.id, |_, zone| {
        zone.route53
            .get_or_insert_default()
            .comment
            .clone_from(&request.comment);
        Ok(())
    })
    .await?;
    Ok(json!({"HostedZone": describe(&find(&api.newest(), &request.id)?)}))
}

pub(super) async fn associate(api: &Api, request: UpdateZoneRequest) -> Result<Value, ApiError> {
    update(api, &request.id, |state, zone| {
        if !zone.is_private() {
            return Err(fault(
                "PublicZoneVPCAssociation",
                "A public zone cannot be associated with a VPC.",
            ));
        }
        add_vpc(state, zone, &request.vpc)
    })
    .await
}

pub(super) async fn disassociate(api: &Api, request: UpdateZoneRequest) -> Result<Value, ApiError> {
    update(api, &request.id, |_, zone| {
        match zone
            .route53
            .get_or_insert_default()
            .vpcs
            .remove(&request.vpc.vpc_id)
        {
            None => Err(not_found(
                "VPCAssociationNotFound",
                "The VPC is not associated with the zone.",
            )),
            Some(_) if !zone.is_private() => Err(fault(
                "LastVPCAssociation",
                "A private zone needs at least one VPC.",
            )),
            Some(_) => Ok(()),
        }
    })
    .await
}

/// Zones are never signed. Terraform checks that before it empties one.
pub(super) async fn dnssec(api: &Api, request: IdRequest) -> Result<Value, ApiError> {
    find(&*api.read().await?, &request.id)?;
    Ok(json!({"Status": {"ServeSignature": "NOT_SIGNING"}, "KeySigningKeys": []}))
}

pub(super) async fn delete(api: &Api, request: IdRequest) -> Result<Value, ApiError> {
    let key = find(&*api.read().await?, &request.id)?.key();
    let state = document::change::<Zone>(api, &key, |state, _| {
        match find(state, &request.id)?.records.first() {
            Some(record) => Err(fault(
                "HostedZoneNotEmpty",
                format!("The zone still has records, such as {}.", record.name),
            )),
            None => Ok(None),
        }
    });
    Ok(change_info(state.await?.routing_version, "PENDING"))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TagsRequest {
    resource_type: String,
    resource_id: String,
    add_tags: Tags,
    remove_tag_keys: Vec<String>,
}

pub(super) async fn list_tags(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    let zone = find(&*api.read().await?, &request.resource_id)?;
    let tags = zone
        .route53
        .iter()
        .flat_map(|settings| Tags::print::<Vec<Tag>>(&settings.tags));
    Ok(
        json!({"ResourceTagSet": {"ResourceType": request.resource_type, "ResourceId": zone.id(), "Tags": Vec::from_iter(tags)}}),
    )
}

pub(super) async fn change_tags(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    let change = TagChange {
        added: request.add_tags.into_pairs(),
        removed: request.remove_tag_keys,
    };
    update(api, &request.resource_id, |_, zone| {
        Ok(change.apply(&mut zone.route53.get_or_insert_default().tags)?)
    })
    .await?;
    Ok(json!({}))
}
