//! Cloud Map services. Their instances are not stored, but derived from the discoverable tasks of the ECS services
//! registered with them.

use roadstead_core::ClusterState;
use roadstead_core::network::names::{address, named_tasks, registered_port};
use roadstead_core::state::document::cloud_map::{DnsConfig, HealthCheckCustomConfig, Settings};
use roadstead_core::state::service::{Service, ServiceRegistry};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    IdRequest, Kind, ListRequest, Operation, Resource, Summary, active_services, find, id_of,
    invalid, namespace, new_resource, store, summary,
};
use crate::api::Api;
use crate::convert::tag::Tags;
use crate::error::{ApiError, in_use, not_found};
use crate::store::document;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateServiceRequest {
    name: String,
    namespace_id: Option<String>,
    dns_config: Option<DnsConfig>,
    health_check_custom_config: Option<HealthCheckCustomConfig>,
    description: Option<String>,
    creator_request_id: Option<String>,
    tags: Tags,
    /// Ignored: the type is inferred from whether there are DNS records.
    _type: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UpdateServiceRequest {
    id: String,
    service: ServiceChange,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ServiceChange {
    description: Option<String>,
    dns_config: Option<DnsConfig>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListInstancesRequest {
    service_id: String,
    _max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct CloudMapServiceDescription {
    #[serde(flatten)]
    summary: Summary,
    #[serde(flatten)]
    settings: Option<Settings>,
    r#type: &'static str,
    instance_count: usize,
}

pub(super) async fn create(api: &Api, request: CreateServiceRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let mut dns_config = request.dns_config;
    let named = request
        .namespace_id
        .or_else(|| Some(dns_config.as_ref()?.namespace_id.clone()));
    let namespace = namespace::existing(&state, &named.unwrap_or_default())?;
    if let Some(config) = &mut dns_config {
        if namespace.kind != Kind::DnsNamespace {
            return Err(invalid(
                "DnsConfig needs a DNS namespace; create one with CreatePrivateDnsNamespace.",
            ));
        }
        check(config)?;
        config.namespace_id.clone_from(&namespace.id);
        config
            .routing_policy
            .get_or_insert_with(|| "MULTIVALUE".to_owned());
    }
    let kind = Kind::Service(Settings {
        namespace_id: namespace.id,
        dns_config,
        health_check_custom_config: request.health_check_custom_config,
    });
    let service = Resource {
        description: request.description,
        creator_request_id: request.creator_request_id,
        ..new_resource(kind, request.name, &request.tags)?
    };
    let service = store(service, api, "ServiceAlreadyExists").await?;
    Ok(json!({"Service": describe(&state, &service)}))
}

pub(super) async fn get(api: &Api, request: IdRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    Ok(json!({"Service": describe(&state, &existing(&state, &request.id)?)}))
}

pub(super) async fn list(api: &Api, request: ListRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let found: Vec<_> = request
        .select(&state, true)?
        .iter()
        .map(|service| describe(&state, service))
        .collect();
    Ok(json!({"Services": found}))
}

pub(super) async fn update(
    api: &Api,
    request: UpdateServiceRequest,
) -> Result<Operation, ApiError> {
    let (id, change) = (id_of(&request.id), &request.service);
    let changed = document::change(api, id, |state, _| {
        let mut service = existing(state, id)?;
        service.description.clone_from(&change.description);
        if let Some(wanted) = &change.dns_config {
            check(wanted)?;
            let Kind::Service(Settings {
                dns_config: Some(config),
                ..
            }) = &mut service.kind
            else {
                return Err(invalid(
                    "DnsConfig cannot be added to an existing service; recreate the service.",
                ));
            };
            config.dns_records.clone_from(&wanted.dns_records);
        }
        Ok(Some(service))
    });
    changed.await?;
    Ok(Operation::of("UPDATE_SERVICE", id))
}

pub(super) async fn delete(api: &Api, request: IdRequest) -> Result<Value, ApiError> {
    let id = id_of(&request.id);
    let deleted = document::change(api, id, |state, _: Option<Resource>| {
        existing(state, id)?;
        match registered(state, id).next() {
            Some((user, _)) => Err(in_use(
                "ResourceInUse",
                format!(
                    "Service {} registers its tasks with {id}; update or delete it first.",
                    user.id
                ),
            )),
            None => Ok(None),
        }
    });
    deleted.await.map(|_| json!({}))
}

pub(super) async fn list_instances(
    api: &Api,
    request: ListInstancesRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let mut instances = Vec::new();
    for (service, registry) in registered(&state, &existing(&state, &request.service_id)?.id) {
        for task in named_tasks(&state, service) {
            let mut attributes = json!({
                "AWS_INSTANCE_IPV4": address(&state, task),
                "ECS_CLUSTER_NAME": task.cluster,
                "ECS_SERVICE_NAME": service.id.service,
                "ECS_TASK_DEFINITION_FAMILY": task.task_definition.family,
            });
            if let Some(port) = registered_port(task, registry) {
                attributes["AWS_INSTANCE_PORT"] = port.to_string().into();
            }
            instances.push(json!({"Id": task.id, "Attributes": attributes}));
        }
    }
    Ok(json!({"Instances": instances}))
}

fn registered<'a>(
    state: &'a ClusterState,
    id: &str,
) -> impl Iterator<Item = (&'a Service, &'a ServiceRegistry)> {
    active_services(state).filter_map(move |service| {
        Some((
            service,
            service
                .spec
                .settings
                .registries
                .iter()
                .find(|registry| id_of(&registry.arn) == id)?,
        ))
    })
}

fn check(config: &DnsConfig) -> Result<(), ApiError> {
    let records = &config.dns_records;
    if (1..=2).contains(&records.len())
        && records
            .iter()
            .all(|record| matches!(record.r#type.as_str(), "A" | "SRV"))
    {
        return Ok(());
    }
    Err(invalid(
        "DnsRecords must have the type A, SRV or both: tasks have IPv4 addresses.",
    ))
}

fn existing(state: &ClusterState, id: &str) -> Result<Resource, ApiError> {
    let found = find(state, id)?.filter(|resource| resource.service().is_some());
    found.ok_or_else(|| {
        not_found(
            "ServiceNotFound",
            format!("Cloud Map has no service {id:?}."),
        )
    })
}

fn describe(state: &ClusterState, service: &Resource) -> CloudMapServiceDescription {
    let settings = service.service().cloned();
    let has_records = settings
        .as_ref()
        .is_some_and(|settings| settings.dns_config.is_some());
    CloudMapServiceDescription {
        summary: summary(service, state),
        instance_count: registered(state, &service.id)
            .flat_map(|(service, _)| named_tasks(state, service))
            .count(),
        settings,
        r#type: if has_records { "DNS_HTTP" } else { "HTTP" },
    }
}
