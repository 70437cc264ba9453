//! Tags of EC2 resources.

use roadstead_core::state::document::compute::{KeyPair, LaunchTemplate};
use roadstead_core::state::document::security_group::SecurityGroup;
use roadstead_core::state::document::vpc::{
    DhcpOptions, EgressOnlyGateway, ElasticIp, FlowLog, InternetGateway, NatGateway, NetworkAcl,
    PeeringConnection, PrefixList, RouteTable, Subnet, Vpc, VpcEndpoint,
};
use roadstead_core::{ClusterState, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::{self, Filter};
use super::resource::{self, Identified};
use super::security_group::{self, rule};
use crate::api::Api;
use crate::convert::tag::{Tag, TagPairs, Tags};
use crate::error::{ApiError, fault};
use crate::store::document;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TagSpecification {
    _resource_type: String,
    tag: Vec<Tag>,
}

/// Returns the tags of a `Create` request.
pub(super) fn initial(specifications: Vec<TagSpecification>) -> Result<TagPairs, Rejection> {
    let tags = specifications
        .into_iter()
        .flat_map(|specification| specification.tag);
    Tags::from(Vec::from_iter(tags)).checked()
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TagsRequest {
    resource_id: Vec<String>,
    tag: Vec<Tag>,
}

pub(super) async fn create(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    let addition = Tags::new(&request.tag).into_change();
    change(api, &request.resource_id, &|tags| addition.apply(tags)).await
}

/// A tag with a value is deleted only if the value matches. A request without tags deletes them all.
pub(super) async fn delete(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    let stays = |(key, value): &(String, String)| {
        let matches = |tag: &Tag| tag.key == *key && (tag.value.is_empty() || tag.value == *value);
        !request.tag.is_empty() && !request.tag.iter().any(matches)
    };
    let remove = |tags: &mut TagPairs| -> Result<(), Rejection> {
        tags.retain(stays);
        Ok(())
    };
    change(api, &request.resource_id, &remove).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeTagsRequest {
    filter: Vec<Filter>,
    /// The response is always complete.
    _max_results: Option<i32>,
}

pub(super) async fn describe(api: &Api, request: DescribeTagsRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let mut resources = all(&state);
    for group in document::readable::<SecurityGroup>(&state) {
        resources.push(("security-group", group.id, group.tags));
        let rules = group.rules.into_iter();
        resources.extend(rules.map(|rule| ("security-group-rule", rule.id, rule.tags)));
    }
    let mut entries = Vec::new();
    for (kind, id, tags) in resources {
        for tag @ (key, value) in &tags {
            let values = |name: &str| match name {
                "resource-id" => Some(vec![id.clone()]),
                "resource-type" => Some(vec![kind.to_owned()]),
                "key" => Some(vec![key.clone()]),
                "value" => Some(vec![value.clone()]),
                _ => filter::of_tags(std::slice::from_ref(tag), name),
            };
            if filter::fits(&request.filter, values)? {
                entries.push(
                    json!({"resourceId": id, "resourceType": kind, "key": key, "value": value}),
                );
            }
        }
    }
    Ok(json!({"tagSet": entries}))
}

pub(super) type Edit<'a> = &'a (dyn Fn(&mut TagPairs) -> Result<(), Rejection> + Sync);

async fn change(api: &Api, resources: &[String], edit: Edit<'_>) -> Result<Value, ApiError> {
    if let Some(id) = resources.iter().find(|id| !PREFIXES.contains(&prefix(id))) {
        return Err(fault("InvalidID", format!("The ID '{id}' is not valid")));
    }
    for id in resources {
        change_one(api, id, edit).await?;
    }
    Ok(resource::done())
}

fn prefix(id: &str) -> &str {
    id.split_once('-').map_or("", |(prefix, _)| prefix)
}

/// Declares the resource types by the prefix of their IDs and their name in EC2.
macro_rules! tagged {
    ($($prefix:literal $name:literal: $type:ty,)+) => {
        const PREFIXES: &[&str] = &["sg", "sgr", $($prefix),+];

        $(impl Identified for $type {
            fn id(&self) -> &str {
                &self.id
            }

            fn tags(&mut self) -> &mut TagPairs {
                &mut self.tags
            }
        })+

        /// Returns the type, ID and tags of each resource.
        fn all(state: &ClusterState) -> Vec<(&'static str, String, TagPairs)> {
            let mut all = Vec::new();
            $(for resource in document::readable::<$type>(state) {
                all.push(($name, resource.id, resource.tags));
            })+
            all
        }

        async fn change_one(api: &Api, id: &str, edit: Edit<'_>) -> Result<(), ApiError> {
            match prefix(id) {
                $($prefix => resource::change::<$type>(api, id, &|_, found| Ok(edit(&mut found.tags)?)).await.map(drop),)+
                "sgr" => rule::tag(api, id, edit).await,
                _ => security_group::tag(api, id, edit).await,
            }
        }
    };
}

tagged! {
    "vpc" "vpc": Vpc,
    "subnet" "subnet": Subnet,
    "rtb" "route-table": RouteTable,
    "acl" "network-acl": NetworkAcl,
    "igw" "internet-gateway": InternetGateway,
    "eigw" "egress-only-internet-gateway": EgressOnlyGateway,
    "nat" "natgateway": NatGateway,
    "eipalloc" "elastic-ip": ElasticIp,
    "vpce" "vpc-endpoint": VpcEndpoint,
    "fl" "vpc-flow-log": FlowLog,
    "pcx" "vpc-peering-connection": PeeringConnection,
    "pl" "prefix-list": PrefixList,
    "dopt" "dhcp-options": DhcpOptions,
    "key" "key-pair": KeyPair,
    "lt" "launch-template": LaunchTemplate,
}
