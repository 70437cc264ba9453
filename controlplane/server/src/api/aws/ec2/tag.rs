//! Tags of EC2 resources.

use roadstead_core::state::document::Tags;
use roadstead_core::state::document::compute::{KeyPair, LaunchTemplate};
use roadstead_core::state::document::vpc::{
    EgressOnlyGateway, ElasticIp, FlowLog, InternetGateway, NatGateway, NetworkAcl, RouteTable,
    Subnet, Vpc, VpcEndpoint,
};
use serde::{Deserialize, Serialize};

use super::resource::{self, Identified};
use super::security_group::{self, rule};
use crate::api::Api;
use crate::convert::tag::{self, Tag, pairs};
use crate::error::{ApiError, fault};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TagSpecification {
    #[serde(rename = "ResourceType")]
    _resource_type: String,
    tag: Vec<Tag>,
}

/// Returns the tags of a `Create` request.
pub(super) fn initial(specifications: Vec<TagSpecification>) -> Tags {
    specifications
        .into_iter()
        .flat_map(|specification| pairs(specification.tag))
        .collect()
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateTagsRequest {
    resource_id: Vec<String>,
    tag: Vec<Tag>,
}

#[derive(Debug, Serialize)]
pub(super) struct Done {
    #[serde(rename = "return")]
    pub(super) done: bool,
}

pub(super) async fn create(api: &Api, request: CreateTagsRequest) -> Result<Done, ApiError> {
    let added = pairs(request.tag);
    change(api, &request.resource_id, &added, &[]).await
}

pub(super) type DeleteTagsRequest = CreateTagsRequest;

pub(super) async fn delete(api: &Api, request: DeleteTagsRequest) -> Result<Done, ApiError> {
    let removed: Vec<String> = request.tag.into_iter().map(|tag| tag.key).collect();
    change(api, &request.resource_id, &[], &removed).await
}

async fn change(
    api: &Api,
    resources: &[String],
    added: &[(String, String)],
    removed: &[String],
) -> Result<Done, ApiError> {
    if let Some(id) = resources.iter().find(|id| !PREFIXES.contains(&prefix(id))) {
        return Err(fault("InvalidID", format!("The ID '{id}' is not valid")));
    }
    for id in resources {
        change_one(api, id, added, removed).await?;
    }
    Ok(Done { done: true })
}

fn prefix(id: &str) -> &str {
    id.split_once('-').map_or("", |(prefix, _)| prefix)
}

/// Declares the resource types by the prefix of their IDs.
macro_rules! tagged {
    ($($prefix:literal: $type:ty,)+) => {
        const PREFIXES: &[&str] = &["sg", "sgr", $($prefix),+];

        $(impl Identified for $type {
            fn id(&self) -> &str {
                &self.id
            }

            fn tags(&mut self) -> &mut Tags {
                &mut self.tags
            }
        })+

        async fn change_one(api: &Api, id: &str, added: &[(String, String)], removed: &[String]) -> Result<(), ApiError> {
            let update = |tags: &mut Tags| {
                tag::change(tags, added.to_vec(), removed);
                Ok(())
            };
            match prefix(id) {
                $($prefix => resource::change::<$type>(api, id, &|_, found| update(&mut found.tags)).await.map(drop),)+
                "sgr" => rule::tag(api, id, added, removed).await,
                _ => security_group::tag(api, id, added, removed).await,
            }
        }
    };
}

tagged! {
    "vpc": Vpc,
    "subnet": Subnet,
    "rtb": RouteTable,
    "acl": NetworkAcl,
    "igw": InternetGateway,
    "eigw": EgressOnlyGateway,
    "nat": NatGateway,
    "eipalloc": ElasticIp,
    "vpce": VpcEndpoint,
    "fl": FlowLog,
    "key": KeyPair,
    "lt": LaunchTemplate,
}
