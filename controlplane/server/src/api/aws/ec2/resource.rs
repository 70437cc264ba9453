//! Finds, changes, lists and deletes EC2 resources of any type.

use std::fmt::Display;
use std::str::FromStr;

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_proto::ecs;
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::{self, Filter, FilterPaths};
use super::not_found;
use crate::api::Api;
use crate::convert::tag::{TagPairs, Tags};
use crate::error::{ApiError, fault, in_use};
use crate::store::document::{self, Document};

pub(in crate::api) trait Resource: Document + Identified + Clone + Sync {
    /// The error code for an unknown ID, and the noun in its message.
    const NOT_FOUND: (&str, &str);
    const FILTERS: FilterPaths;

    /// Returns the resources that exist without being created.
    fn implicit(_state: &ClusterState) -> Result<Vec<Self>, ApiError> {
        Ok(Vec::new())
    }

    /// Returns the fields of EC2's description, except the tags.
    fn fields(&self, context: &Context<'_>) -> Value;
}

pub(in crate::api) trait Identified {
    fn id(&self) -> &str;
    fn tags(&mut self) -> &mut TagPairs;
}

/// The state, and lookups that the descriptions in one response share.
pub(in crate::api) struct Context<'a> {
    pub(super) state: &'a ClusterState,
    pub(super) subnets: Vec<roadstead_core::state::document::vpc::Subnet>,
    pub(super) zones: Vec<super::zone::Zone>,
}

impl<'a> Context<'a> {
    fn new(state: &'a ClusterState) -> Result<Self, ApiError> {
        Ok(Self {
            state,
            subnets: all(state)?,
            zones: super::zone::zones(state),
        })
    }

    fn describe<T: Resource>(&self, mut resource: T) -> Value {
        let mut fields = resource.fields(self);
        // EC2 writes `key` and `value`, as ECS does.
        let tags: Vec<ecs::Tag> = Tags::print(resource.tags());
        if !tags.is_empty() {
            fields["tagSet"] = json!(tags);
        }
        fields
    }
}

pub(super) fn all<T: Resource>(state: &ClusterState) -> Result<Vec<T>, ApiError> {
    let mut resources = T::implicit(state)?;
    resources.retain(|resource| !document::is_stored::<T>(state, resource.id()));
    resources.extend(document::readable(state));
    Ok(resources)
}

pub(in crate::api) fn find<T: Resource>(state: &ClusterState, id: &str) -> Result<T, ApiError> {
    if let Some(stored) = document::find(state, id)? {
        return Ok(stored);
    }
    let implicit = T::implicit(state)?
        .into_iter()
        .find(|resource| resource.id() == id);
    implicit.ok_or_else(|| not_found(T::NOT_FOUND.0, T::NOT_FOUND.1, id))
}

/// Stores a new resource and returns its description. If a repeated client token has produced its ID again, the first one stays.
pub(super) async fn create<T: Resource>(api: &Api, resource: T) -> Result<Value, ApiError> {
    let state = document::change(api, resource.id(), |_, stored| {
        Ok(stored.or_else(|| Some(resource.clone())))
    })
    .await?;
    describe_one::<T>(&state, resource.id())
}

pub(super) async fn change<T: Resource>(
    api: &Api,
    id: &str,
    change: &(dyn Fn(&ClusterState, &mut T) -> Result<(), ApiError> + Sync),
) -> Result<Value, ApiError> {
    let decide = |state: &ClusterState, _| {
        let mut resource = find(state, id)?;
        change(state, &mut resource)?;
        Ok(Some(resource))
    };
    document::change(api, id, decide).await?;
    Ok(done())
}

/// Deletes a resource unless `dependent` names something that uses it.
pub(super) async fn delete<T: Resource>(
    api: &Api,
    id: &str,
    dependent: fn(&ClusterState, &T) -> Result<Option<String>, ApiError>,
) -> Result<Value, ApiError> {
    let decide = |state: &ClusterState, _: Option<T>| {
        if T::implicit(state)?
            .iter()
            .any(|resource| resource.id() == id)
        {
            return Err(fault(
                "OperationNotPermitted",
                format!("{id} is a default resource and cannot be deleted"),
            ));
        }
        match dependent(state, &find(state, id)?)? {
            Some(user) => Err(in_use(
                "DependencyViolation",
                format!("{id} cannot be deleted because {user} depends on it"),
            )),
            None => Ok(None),
        }
    };
    document::change(api, id, decide).await?;
    Ok(done())
}

/// Deletes resources that nothing depends on. An unknown ID fails the request before anything is deleted.
pub(super) async fn delete_all<T: Resource>(api: &Api, ids: &[String]) -> Result<Value, ApiError> {
    describe::<T>(&*api.read().await?, ids, &[])?;
    for id in ids {
        delete::<T>(api, id, |_, _| Ok(None)).await?;
    }
    Ok(json!({"unsuccessful": []}))
}

/// Returns the ID of the first resource that satisfies a condition.
pub(super) fn first<T: Resource>(
    state: &ClusterState,
    condition: impl Fn(&T) -> bool,
) -> Result<Option<String>, ApiError> {
    Ok(all(state)?
        .into_iter()
        .find(condition)
        .map(|resource| resource.id().to_owned()))
}

pub(in crate::api) fn describe_one<T: Resource>(
    state: &ClusterState,
    id: &str,
) -> Result<Value, ApiError> {
    Ok(Context::new(state)?.describe(find::<T>(state, id)?))
}

/// Describes the resources that match the filters, out of those with the given IDs, or out of all.
pub(super) fn describe<T: Resource>(
    state: &ClusterState,
    ids: &[String],
    filters: &[Filter],
) -> Result<Vec<Value>, ApiError> {
    crate::convert::within(ids.len(), 1000, "The list of IDs")?;
    let resources: Vec<T> = if ids.is_empty() {
        all(state)?
    } else {
        ids.iter()
            .map(|id| find(state, id))
            .collect::<Result<_, _>>()?
    };
    let context = Context::new(state)?;
    let descriptions = resources
        .into_iter()
        .map(|resource| context.describe(resource));
    Ok(filter::select(descriptions.collect(), filters, T::FILTERS)?)
}

/// Declares a `Describe` handler: its name, the resource type, the request's field of IDs, and the response's list.
macro_rules! describe_handler {
    ($handler:ident, $type:ty, $ids:ident, $list:literal) => {
        mod $handler {
            #[derive(Debug, Default, serde::Deserialize)]
            #[serde(rename_all = "PascalCase", default)]
            pub(in crate::api) struct Request {
                pub(super) $ids: Vec<String>,
                pub(super) filter: Vec<$crate::api::aws::ec2::filter::Filter>,
                /// The response is always complete.
                #[serde(rename = "MaxResults")]
                _max_results: Option<i32>,
            }
        }

        pub(super) async fn $handler(api: &Api, request: $handler::Request) -> Result<Value, ApiError> {
            let state = api.read().await?;
            Ok(json!({$list: resource::describe::<$type>(&state, &request.$ids, &request.filter)?}))
        }
    };
}
pub(super) use describe_handler;

/// The request that creates a route table, an ACL or an egress-only gateway.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateInVpcRequest {
    pub(super) vpc_id: String,
    pub(super) client_token: Option<String>,
    pub(super) tag_specification: Vec<super::tag::TagSpecification>,
}

/// A boolean attribute in a `Modify` request.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Flag {
    value: Option<bool>,
}

impl Flag {
    pub(super) fn apply(&self, field: &mut bool) {
        *field = self.value.unwrap_or(*field);
    }
}

/// Returns the ID of the association between a VPC or subnet and something else. Permission checks read the owner back from it.
pub(super) fn association_id(prefix: &str, owner: &str, other: impl Display) -> String {
    let digits = owner.rsplit('-').next().unwrap_or(owner);
    format!("{prefix}assoc-{digits}{}", name_id(&other.to_string()))
}

pub(super) fn parse_range<T: FromStr>(text: &str) -> Result<T, ApiError> {
    text.parse()
        .map_err(|_| invalid(format!("'{text:.100}' is not a valid CIDR block")))
}

pub(super) fn invalid(message: impl Into<String>) -> ApiError {
    fault("InvalidParameterValue", message)
}

pub(super) fn done() -> Value {
    json!({"return": true})
}
