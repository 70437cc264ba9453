//! Regions and availability zones.

use std::collections::BTreeSet;

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_core::state::document::vpc::Subnet;
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::{self, Filter, FilterPaths};
use super::resource::invalid;
use crate::api::Api;
use crate::error::ApiError;

/// Projects choose the first two or three zones, and every region has those.
const LETTERS: [char; 3] = ['a', 'b', 'c'];
const OPT_IN: &str = "opt-in-not-required";

pub(super) struct Zone {
    pub(super) name: String,
    pub(super) id: String,
    /// The ID of its default subnet, which is the same in every region.
    pub(super) subnet: String,
    /// A host's zone that is also one of the usual zones of the client's region. Its subnet is valid, but not listed.
    pub(super) is_duplicate: bool,
}

/// Returns the region's standard zones and any other zones that contain hosts.
pub(super) fn zones(state: &ClusterState) -> Vec<Zone> {
    let [usual, home] = [state.identity.region.as_str(), state.home_region()]
        .map(|region| LETTERS.map(|letter| format!("{region}{letter}")));
    let hosts = state.container_instances.values();
    let named = hosts.filter_map(|host| host.attribute("ecs.availability-zone"));
    let own: BTreeSet<&str> = named.filter(|name| !name.is_empty()).collect();
    let own = own.into_iter().map(str::to_owned);
    let own = own.filter(|name| !home.contains(name)).collect::<Vec<_>>();
    let all = usual.iter().zip(&home).chain(own.iter().zip(&own));
    let zone = |(number, (name, key)): (usize, (&String, &String))| Zone {
        subnet: format!("subnet-0{}", name_id(key)),
        name: name.clone(),
        id: aws_id(name).unwrap_or_else(|| format!("az{}", number + 1)),
        is_duplicate: number >= LETTERS.len() && usual.contains(name),
    };
    all.enumerate().map(zone).collect()
}

/// Returns the ID of a zone that is named like AWS's: `apse2-az3` for `ap-southeast-2c`.
fn aws_id(name: &str) -> Option<String> {
    let (area, rest) = name.split_once('-')?;
    let (place, end) = rest.rsplit_once('-')?;
    let &[digit @ b'1'..=b'9', letter @ b'a'..=b'z'] = end.as_bytes() else {
        return None;
    };
    let words = place.replace("north", "n-").replace("south", "s-");
    let initials = String::from_iter(words.split('-').filter_map(|word| word.get(..1)));
    let (region, zone) = (char::from(digit), letter - b'a' + 1);
    Some(format!("{area}{initials}{region}-az{zone}"))
}

pub(in crate::api) fn names(state: &ClusterState) -> Vec<String> {
    zones(state).into_iter().map(|zone| zone.name).collect()
}

pub(super) fn id(zones: &[Zone], name: &str) -> Option<String> {
    aws_id(name).or_else(|| Some(zones.iter().find(|zone| zone.name == name)?.id.clone()))
}

/// The zone of a default subnet is named after the client's region.
pub(in crate::api) fn of_subnet(state: &ClusterState, subnet: &Subnet) -> String {
    let mut zones = subnet
        .is_default
        .then(|| zones(state))
        .into_iter()
        .flatten();
    let default = zones.find(|zone| zone.subnet == subnet.id);
    default.map_or_else(|| subnet.zone.clone(), |zone| zone.name)
}

/// Accepts any zone name, because the zone's hosts may join later.
pub(super) fn requested(
    state: &ClusterState,
    name: Option<&str>,
    id: Option<&str>,
) -> Result<Option<String>, ApiError> {
    let Some(id) = id else {
        return Ok(name.map(str::to_owned));
    };
    let listed = zones(state).into_iter().find(|zone| zone.id == id);
    let mut others = ('a'..='z').map(|letter| format!("{}{letter}", state.identity.region));
    let other = others.find(|name| aws_id(name).as_deref() == Some(id));
    match (name, listed.map(|zone| zone.name).or(other)) {
        (None, Some(name)) => Ok(Some(name)),
        _ => Err(invalid(
            "Specify either AvailabilityZone, or an AvailabilityZoneId that DescribeAvailabilityZones lists.",
        )),
    }
}

fn is_selected(names: &[String], name: &String) -> bool {
    names.is_empty() || names.contains(name)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeAvailabilityZonesRequest {
    zone_name: Vec<String>,
    zone_id: Vec<String>,
    filter: Vec<Filter>,
    #[serde(rename = "AllAvailabilityZones")]
    _all: Option<bool>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeAvailabilityZonesRequest,
) -> Result<Value, ApiError> {
    const FILTERS: FilterPaths = &[
        ("zone-name", "zoneName"),
        ("zone-id", "zoneId"),
        ("state", "zoneState"),
        ("region-name group-name", "regionName"),
        ("opt-in-status", "optInStatus"),
        ("zone-type", "zoneType"),
    ];
    let state = api.read().await?;
    let region = &state.identity.region;
    let mut zones = zones(&state);
    zones.retain(|zone| {
        !zone.is_duplicate
            && is_selected(&request.zone_name, &zone.name)
            && is_selected(&request.zone_id, &zone.id)
    });
    let zones = zones.iter().map(|zone| {
        json!({
            "zoneName": zone.name,
            "zoneId": zone.id,
            "zoneState": "available",
            "zoneType": "availability-zone",
            "regionName": region,
            "groupName": region,
            "networkBorderGroup": region,
            "optInStatus": OPT_IN,
        })
    });
    Ok(json!({"availabilityZoneInfo": filter::select(zones.collect(), &request.filter, FILTERS)?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeRegionsRequest {
    region_name: Vec<String>,
    filter: Vec<Filter>,
    #[serde(rename = "AllRegions")]
    _all: Option<bool>,
}

/// A client sees only one region, because all regions would name the same resources.
pub(super) async fn describe_regions(
    api: &Api,
    request: DescribeRegionsRequest,
) -> Result<Value, ApiError> {
    const FILTERS: FilterPaths = &[
        ("region-name", "regionName"),
        ("opt-in-status", "optInStatus"),
    ];
    let state = api.read().await?;
    let name = &state.identity.region;
    let region = is_selected(&request.region_name, name)
        .then(|| json!({"regionName": name, "optInStatus": OPT_IN}));
    Ok(json!({"regionInfo": filter::select(Vec::from_iter(region), &request.filter, FILTERS)?}))
}
