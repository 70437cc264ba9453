//! AWS Cloud Map namespaces and services, whose instances are the tasks of ECS services. The DNS resolvers serve both.

pub(crate) mod namespace;
pub(crate) mod service;

use roadstead_core::ClusterState;
use roadstead_core::state::document::cloud_map::{Kind, Resource, find, id_of};
use roadstead_core::state::service::{Service, ServiceStatus, is_dns_name};
use serde::{Deserialize, Serialize};

use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::{Api, operations};
use crate::convert::seconds;
use crate::convert::tag::Tags;
use crate::error::{ApiError, already_exists, fault, not_found};
use crate::store::document;
use crate::{clock, id};

operations! {
    [aws(CloudMap)] {
        CreateHttpNamespace: namespace::create_http, write(Global(Operator));
        CreatePrivateDnsNamespace: namespace::create_private, write(Global(Operator));
        GetNamespace: namespace::get, read(Global(Viewer)).on(&[on::cloud_map]);
        ListNamespaces: namespace::list, read(Global(Viewer));
        UpdateHttpNamespace: namespace::update, write(Global(Operator)).on(&[on::cloud_map]);
        UpdatePrivateDnsNamespace: namespace::update, write(Global(Operator)).on(&[on::cloud_map]);
        DeleteNamespace: namespace::delete, write(Global(Operator)).on(&[on::cloud_map]);
        GetOperation: namespace::get_operation, read(Global(Viewer));
        CreateService: service::create, write(Global(Operator)).on(&[on::cloud_map]);
        GetService: service::get, read(Global(Viewer)).on(&[on::cloud_map]);
        ListServices: service::list, read(Global(Viewer));
        UpdateService: service::update, write(Global(Operator)).on(&[on::cloud_map]);
        DeleteService: service::delete, write(Global(Operator)).on(&[on::cloud_map]);
        ListInstances: service::list_instances, read(Global(Viewer)).on(&[on::cloud_map]);
        ListTagsForResource: list_tags, read(Global(Viewer)).on(&[on::cloud_map]);
        TagResource: add_tags, write(Global(Operator)).on(&[on::cloud_map]);
        UntagResource: remove_tags, write(Global(Operator)).on(&[on::cloud_map]);
    }
}

const NAMESPACE: &str = "ns";

tag_handlers!(tagged);

fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    let resource = find(state, arn)?.ok_or_else(|| {
        not_found(
            "ResourceNotFoundException",
            format!("{arn} does not exist."),
        )
    })?;
    Ok(Tagged::document(
        resource.id.clone(),
        resource,
        |resource| &mut resource.tags,
    ))
}

/// Fields common to namespace and service descriptions.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Summary {
    id: String,
    arn: String,
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<String>,
    create_date: f64,
}

fn new_resource(kind: Kind, name: String, tags: &Tags) -> Result<Resource, ApiError> {
    if !is_dns_name(&name) {
        return Err(invalid(
            "Name must have letters, digits, hyphens, underscores and dots: 1 to 63 between dots, 253 in all.",
        ));
    }
    let id = id::cloud_map(if matches!(kind, Kind::Service(_)) {
        "srv"
    } else {
        NAMESPACE
    });
    Ok(Resource {
        id,
        name,
        description: None,
        creator_request_id: None,
        created_at: clock::now(),
        tags: tags.checked()?,
        kind,
    })
}

/// Stores a resource, unless the request is a retry. Returns the stored resource.
async fn store(resource: Resource, api: &Api, taken: &'static str) -> Result<Resource, ApiError> {
    let namesake = |state: &ClusterState| {
        let mut all = document::readable::<Resource>(state).into_iter();
        Ok::<_, ApiError>(all.find(|existing| {
            existing.namespace_id() == resource.namespace_id()
                && existing.name.eq_ignore_ascii_case(&resource.name)
        }))
    };
    let state = document::change(api, &resource.id, |state, _| match namesake(state)? {
        None => Ok(Some(resource.clone())),
        Some(known)
            if known.creator_request_id.is_some()
                && known.creator_request_id == resource.creator_request_id =>
        {
            Ok(None)
        }
        Some(known) => Err(already_exists(
            taken,
            format!("{} exists already, as {}.", known.name, known.id),
        )),
    });
    Ok(namesake(&*state.await?)?.unwrap_or(resource))
}

fn summary(resource: &Resource, state: &ClusterState) -> Summary {
    Summary {
        id: resource.id.clone(),
        arn: arn(state, &resource.id),
        name: resource.name.clone(),
        description: resource.description.clone(),
        create_date: seconds(resource.created_at),
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct IdRequest {
    id: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListRequest {
    filters: Vec<Filter>,
    _max_results: Option<i32>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Filter {
    name: String,
    values: Vec<String>,
    condition: Option<String>,
}

impl ListRequest {
    /// Returns the services or namespaces that match every filter.
    fn select(&self, state: &ClusterState, services: bool) -> Result<Vec<Resource>, ApiError> {
        let mut all = document::readable::<Resource>(state);
        all.retain(|resource| resource.service().is_some() == services);
        for filter in &self.filters {
            let value: fn(&Resource) -> &str = match (filter.name.as_str(), services) {
                ("NAME" | "HTTP_NAME", false) => |one| &one.name,
                ("TYPE", false) => namespace::type_name,
                ("NAMESPACE_ID", true) => |one| one.namespace_id().unwrap_or_default(),
                _ => {
                    return Err(invalid(
                        "Namespaces are filtered by NAME, HTTP_NAME or TYPE, and services by NAMESPACE_ID.",
                    ));
                }
            };
            let begins = filter.condition.as_deref() == Some("BEGINS_WITH");
            all.retain(|resource| {
                filter.values.iter().any(|wanted| {
                    value(resource) == id_of(wanted)
                        || (begins && value(resource).starts_with(wanted))
                })
            });
        }
        Ok(all)
    }
}

/// Operations complete synchronously, so the ID encodes everything about one.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Operation {
    operation_id: String,
}

impl Operation {
    fn of(kind: &str, target: &str) -> Self {
        Self {
            operation_id: format!("{kind}-{target}"),
        }
    }
}

/// Returns the ARN of a namespace or service, given its ID or ARN.
pub(crate) fn arn(state: &ClusterState, named: &str) -> String {
    let id = id_of(named);
    let kind = if id.starts_with(NAMESPACE) {
        "namespace"
    } else {
        "service"
    };
    state.arns().of("servicediscovery", &format!("{kind}/{id}"))
}

fn active_services(state: &ClusterState) -> impl Iterator<Item = &Service> {
    state
        .services
        .values()
        .map(AsRef::as_ref)
        .filter(|service| service.status == ServiceStatus::Active)
}

fn invalid(text: &str) -> ApiError {
    fault("InvalidInput", text)
}
