//! Cloud Map namespaces. A DNS namespace is a resolver zone. Service Connect accepts both DNS and HTTP namespaces.

use roadstead_core::state::document::cloud_map::namespace_named;
use roadstead_core::{ClusterState, Command};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    IdRequest, Kind, ListRequest, Operation, Resource, Summary, active_services, arn, find, id_of,
    new_resource, store, summary,
};
use crate::api::Api;
use crate::convert::tag::Tags;
use crate::error::{ApiError, in_use, not_found};
use crate::store::document;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateNamespaceRequest {
    name: String,
    description: Option<String>,
    creator_request_id: Option<String>,
    tags: Tags,
    /// Ignored: there is only one network.
    _vpc: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct NamespaceDescription {
    #[serde(flatten)]
    summary: Summary,
    r#type: String,
    properties: Value,
}

pub(super) async fn create_http(
    api: &Api,
    request: CreateNamespaceRequest,
) -> Result<Operation, ApiError> {
    create(api, Kind::HttpNamespace, request).await
}

pub(super) async fn create_private(
    api: &Api,
    request: CreateNamespaceRequest,
) -> Result<Operation, ApiError> {
    create(api, Kind::DnsNamespace, request).await
}

async fn create(
    api: &Api,
    kind: Kind,
    request: CreateNamespaceRequest,
) -> Result<Operation, ApiError> {
    let namespace = Resource {
        description: request.description,
        creator_request_id: request.creator_request_id,
        ..new_resource(kind, request.name, &request.tags)?
    };
    Ok(Operation::of(
        "CREATE_NAMESPACE",
        &store(namespace, api, "NamespaceAlreadyExists").await?.id,
    ))
}

pub(super) async fn get(api: &Api, request: IdRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    Ok(json!({"Namespace": describe(&state, &existing(&state, &request.id)?)}))
}

pub(super) async fn list(api: &Api, request: ListRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let found: Vec<_> = request
        .select(&state, false)?
        .iter()
        .map(|namespace| describe(&state, namespace))
        .collect();
    Ok(json!({"Namespaces": found}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UpdateNamespaceRequest {
    id: String,
    namespace: NamespaceChange,
    /// A repeated update changes nothing.
    #[serde(rename = "UpdaterRequestId")]
    _token: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct NamespaceChange {
    description: Option<String>,
}

pub(super) async fn update(
    api: &Api,
    request: UpdateNamespaceRequest,
) -> Result<Operation, ApiError> {
    let id = id_of(&request.id);
    let changed = document::change(api, id, |state, _| {
        let mut namespace = existing(state, id)?;
        namespace
            .description
            .clone_from(&request.namespace.description);
        Ok(Some(namespace))
    });
    changed.await?;
    Ok(Operation::of("UPDATE_NAMESPACE", id))
}

pub(super) async fn delete(api: &Api, request: IdRequest) -> Result<Operation, ApiError> {
    let id = id_of(&request.id);
    let deleted = document::change(api, id, |state, _: Option<Resource>| {
        let name = existing(state, id)?.name;
        let within = document::readable::<Resource>(state)
            .into_iter()
            .find(|resource| resource.namespace_id() == Some(id));
        let connected =
            active_services(state).find(|service| service.spec.settings.namespace() == Some(&name));
        match within
            .map(|resource| resource.name)
            .or_else(|| connected.map(|service| service.id.to_string()))
        {
            Some(user) => Err(in_use(
                "ResourceInUse",
                format!("Namespace {name} has service {user}; delete that first."),
            )),
            None => Ok(None),
        }
    });
    deleted.await?;
    Ok(Operation::of("DELETE_NAMESPACE", id))
}

pub(super) async fn get_operation(api: &Api, request: Operation) -> Result<Value, ApiError> {
    let id = request.operation_id;
    let (kind, target) = id.split_once('-').unwrap_or_default();
    let of = match (kind, find(&*api.read().await?, target)?) {
        ("CREATE_NAMESPACE" | "UPDATE_NAMESPACE", Some(_)) | ("DELETE_NAMESPACE", None) => {
            "NAMESPACE"
        }
        ("UPDATE_SERVICE", Some(_)) => "SERVICE",
        _ => {
            return Err(not_found(
                "OperationNotFound",
                format!("There is no operation {id}."),
            ));
        }
    };
    Ok(json!({"Operation": {"Id": id, "Type": kind, "Status": "SUCCESS", "Targets": {of: target}}}))
}

/// Returns the ARN of a cluster's default namespace, and a command to create it if the name is new.
pub(crate) fn for_cluster(
    state: &ClusterState,
    text: &str,
) -> Result<(String, Option<Command>), ApiError> {
    match namespace_named(state, text)? {
        Some(known) => Ok((arn(state, &known.id), None)),
        None if text.starts_with("arn:") => Err(not_found(
            "NamespaceNotFoundException",
            format!("There is no namespace {text}."),
        )),
        None => {
            let new = new_resource(Kind::HttpNamespace, text.to_owned(), &Tags::default())?;
            Ok((
                arn(state, &new.id),
                Some(document::replacement(state, &new.id, &new)?),
            ))
        }
    }
}

pub(super) fn existing(state: &ClusterState, id: &str) -> Result<Resource, ApiError> {
    let found = find(state, id)?.filter(|resource| resource.service().is_none());
    found.ok_or_else(|| {
        not_found(
            "NamespaceNotFound",
            format!("There is no namespace {id:?}."),
        )
    })
}

pub(super) fn type_name(namespace: &Resource) -> &str {
    if namespace.kind == Kind::DnsNamespace {
        "DNS_PRIVATE"
    } else {
        "HTTP"
    }
}

fn describe(state: &ClusterState, namespace: &Resource) -> NamespaceDescription {
    NamespaceDescription {
        summary: summary(namespace, state),
        r#type: type_name(namespace).to_owned(),
        properties: json!({"DnsProperties": {}, "HttpProperties": {"HttpName": namespace.name}}),
    }
}
