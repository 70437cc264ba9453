//! Capacity providers: groups of hosts with the same `capacity-provider` attribute. The ECS operations have no gRPC
//! clients, so their messages are defined here.

use roadstead_core::state::document::capacity_provider::{
    AutoScalingGroupProvider, CapacityProvider,
};
use roadstead_core::state::service::check_capacity;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::ecs::{self, CapacityProviderStrategyItem, Failure};
use roadstead_wire::Fault;
use serde::{Deserialize, Serialize};

use super::cluster;
use crate::api::{Api, missing, operations};
use crate::convert::service::settings as convert;
use crate::convert::{given, name, tag};
use crate::error::ApiError;
use crate::store::document;

operations! {
    [aws(Ecs)] {
        PutClusterCapacityProviders: put_of_cluster, write(InCluster(Admin)).on(&[on::ecs::cluster]).in_cluster();
        CreateCapacityProvider: create, write(Global(Admin));
        DescribeCapacityProviders: describe, read(InAnyCluster(Viewer));
        UpdateCapacityProvider: update, write(Global(Admin));
        DeleteCapacityProvider: delete, write(Global(Admin));
    }
}

/// Built-in providers, available in every cluster.
const BUILT_IN_PROVIDERS: [&str; 2] = ["FARGATE", "FARGATE_SPOT"];
const UPDATED: &str = "UPDATE_COMPLETE";

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct CapacityProviderDescription {
    capacity_provider_arn: String,
    name: String,
    status: &'static str,
    /// Terraform polls this until an update completes.
    update_status: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    auto_scaling_group_provider: Option<AutoScalingGroupProvider>,
    tags: Vec<ecs::Tag>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct OneProvider {
    capacity_provider: CapacityProviderDescription,
}

fn arn(api: &Api, name: &str) -> String {
    let resource = format!("capacity-provider/{name}");
    api.newest().arns().of("ecs", &resource)
}

fn told(api: &Api, provider: CapacityProvider) -> CapacityProviderDescription {
    CapacityProviderDescription {
        capacity_provider_arn: arn(api, &provider.name),
        name: provider.name,
        status: "ACTIVE",
        update_status: UPDATED,
        auto_scaling_group_provider: Some(provider.group),
        tags: convert::tags_to_proto(&provider.tags),
    }
}

fn short(name: &str) -> &str {
    roadstead_core::arn::short_name(name)
}

fn refuse(text: impl Into<String>) -> ApiError {
    Fault::new("ClientException", text).into()
}

fn unknown(name: &str) -> ApiError {
    refuse(format!(
        "The specified capacity provider '{name}' does not exist."
    ))
}

/// Returns the tags of a provider.
pub(super) fn tags(state: &ClusterState, name: &str) -> Result<Vec<(String, String)>, ApiError> {
    let provider = document::find::<CapacityProvider>(state, name)?;
    Ok(provider.ok_or_else(|| unknown(name))?.tags)
}

/// Adds and removes a provider's tags.
pub(super) async fn change_tags(
    api: &Api,
    name: &str,
    added: &[(String, String)],
    removed: &[String],
) -> Result<(), ApiError> {
    let changed = document::change(api, name, |_, known: Option<CapacityProvider>| {
        let mut provider = known.ok_or_else(|| unknown(name))?;
        tag::change(&mut provider.tags, added.to_vec(), removed);
        Ok(Some(provider))
    });
    changed.await.map(drop)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct PutClusterCapacityProvidersRequest {
    cluster: Option<String>,
    capacity_providers: Vec<String>,
    default_capacity_provider_strategy: Vec<CapacityProviderStrategyItem>,
}

#[derive(Debug, Serialize)]
struct PutClusterCapacityProvidersResponse {
    cluster: Option<ecs::Cluster>,
}

async fn put_of_cluster(
    api: &Api,
    request: PutClusterCapacityProvidersRequest,
) -> Result<PutClusterCapacityProvidersResponse, ApiError> {
    let name = name::cluster(request.cluster.as_deref());
    let providers = request.capacity_providers.iter();
    let strategy = &request.default_capacity_provider_strategy;
    let command = Command::PutClusterCapacityProviders {
        cluster: name.clone(),
        providers: providers.map(|name| short(name).to_owned()).collect(),
        default_strategy: convert::capacity_providers(strategy)?,
    };
    let state = api.write(command).await?;
    Ok(PutClusterCapacityProvidersResponse {
        cluster: cluster::found(api, &state, &name, &cluster::ALL),
    })
}

/// Sets a cluster's default strategy, and creates any of its providers that do not exist yet.
pub(in crate::api) async fn set_default_strategy(
    api: &Api,
    request: ecs::SetDefaultStrategyRequest,
) -> Result<ecs::UpdateClusterResponse, ApiError> {
    let state = api.read().await?;
    let cluster = state.active_cluster(&name::cluster(request.cluster.as_deref()))?;
    let strategy = convert::capacity_providers(&request.strategy)?;
    check_capacity(None, &strategy)?;
    let mut capacity_providers = cluster.capacity_providers.clone();
    for name in strategy.into_iter().map(|provider| provider.name) {
        if capacity_providers.contains(&name) {
            continue;
        }
        if !BUILT_IN_PROVIDERS.contains(&name.as_str())
            && !document::is_stored::<CapacityProvider>(&state, &name)
        {
            create(
                api,
                CreateCapacityProviderRequest {
                    name: Some(name.clone()),
                    ..Default::default()
                },
            )
            .await?;
        }
        capacity_providers.push(name);
    }
    let request = PutClusterCapacityProvidersRequest {
        cluster: request.cluster,
        capacity_providers,
        default_capacity_provider_strategy: request.strategy,
    };
    Ok(ecs::UpdateClusterResponse {
        cluster: put_of_cluster(api, request).await?.cluster,
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct CreateCapacityProviderRequest {
    name: Option<String>,
    auto_scaling_group_provider: Option<AutoScalingGroupProvider>,
    tags: Vec<ecs::Tag>,
}

async fn create(
    api: &Api,
    request: CreateCapacityProviderRequest,
) -> Result<OneProvider, ApiError> {
    let name = given(request.name.as_deref(), "name")?;
    let letter = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    let is_taken = ["aws", "ecs", "fargate"]
        .iter()
        .any(|prefix| name.to_ascii_lowercase().starts_with(prefix));
    if name.len() > 255 || !name.bytes().all(letter) || is_taken {
        return Err(refuse(format!(
            "The name '{name}' must have 1 to 255 letters, digits, hyphens and underscores, and not begin with aws, ecs or fargate."
        )));
    }
    let provider = CapacityProvider {
        name: name.to_owned(),
        group: request.auto_scaling_group_provider.unwrap_or_default(),
        tags: convert::tags(&request.tags),
    };
    if let Some(scaling) = &provider.group.managed_scaling {
        scaling.check()?;
    }
    let created = document::change(
        api,
        name,
        |_, known: Option<CapacityProvider>| match known {
            None => Ok(Some(provider.clone())),
            Some(_) => Err(refuse(format!(
                "The specified capacity provider '{name}' already exists."
            ))),
        },
    );
    created.await?;
    Ok(OneProvider {
        capacity_provider: told(api, provider),
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct DescribeCapacityProvidersRequest {
    capacity_providers: Vec<String>,
    /// Ignored: providers are returned in full, without pagination.
    #[serde(rename = "include")]
    _include: Vec<String>,
    #[serde(rename = "maxResults")]
    _max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DescribeCapacityProvidersResponse {
    capacity_providers: Vec<CapacityProviderDescription>,
    failures: Vec<Failure>,
}

async fn describe(
    api: &Api,
    request: DescribeCapacityProvidersRequest,
) -> Result<DescribeCapacityProvidersResponse, ApiError> {
    let state = api.read().await?;
    let wanted: Vec<&str> = request
        .capacity_providers
        .iter()
        .map(|provider| short(provider))
        .collect();
    let own = BUILT_IN_PROVIDERS.map(|name| CapacityProviderDescription {
        capacity_provider_arn: arn(api, name),
        name: name.to_owned(),
        status: "ACTIVE",
        update_status: UPDATED,
        auto_scaling_group_provider: None,
        tags: Vec::new(),
    });
    let kept = document::readable::<CapacityProvider>(&state).into_iter();
    let mut all: Vec<CapacityProviderDescription> = own
        .into_iter()
        .chain(kept.map(|provider| told(api, provider)))
        .collect();
    let is_stored = |name: &&str| all.iter().any(|provider| provider.name == **name);
    let failures = wanted.iter().filter(|name| !is_stored(name));
    let failures = failures.map(|name| missing(arn(api, name))).collect();
    all.retain(|provider| wanted.is_empty() || wanted.contains(&provider.name.as_str()));
    Ok(DescribeCapacityProvidersResponse {
        capacity_providers: all,
        failures,
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct UpdateCapacityProviderRequest {
    name: Option<String>,
    auto_scaling_group_provider: Option<AutoScalingGroupProvider>,
}

async fn update(
    api: &Api,
    request: UpdateCapacityProviderRequest,
) -> Result<OneProvider, ApiError> {
    let name = short(given(request.name.as_deref(), "name")?).to_owned();
    let given = request.auto_scaling_group_provider.unwrap_or_default();
    if let Some(scaling) = &given.managed_scaling {
        scaling.check()?;
    }
    let state = document::change(api, &name, |_, known: Option<CapacityProvider>| {
        let mut provider = known.ok_or_else(|| unknown(&name))?;
        let (group, given) = (&mut provider.group, given.clone());
        group.managed_scaling = given.managed_scaling.or(group.managed_scaling.take());
        let protection = group.managed_termination_protection.take();
        group.managed_termination_protection = given.managed_termination_protection.or(protection);
        group.managed_draining = given.managed_draining.or(group.managed_draining.take());
        Ok(Some(provider))
    });
    let provider = document::find(&*state.await?, &name)?.ok_or_else(|| unknown(&name))?;
    Ok(OneProvider {
        capacity_provider: told(api, provider),
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct DeleteCapacityProviderRequest {
    capacity_provider: Option<String>,
}

async fn delete(
    api: &Api,
    request: DeleteCapacityProviderRequest,
) -> Result<OneProvider, ApiError> {
    let name = short(given(
        request.capacity_provider.as_deref(),
        "capacityProvider",
    )?);
    let state = api.read().await?;
    let provider = document::find(&state, name)?.ok_or_else(|| unknown(name))?;
    let deleted = document::change::<CapacityProvider>(api, name, |state, _| {
        let mut clusters = state.clusters.values();
        let user =
            clusters.find(|cluster| cluster.capacity_providers.iter().any(|own| own == name));
        match user {
            None => Ok(None),
            Some(cluster) => Err(refuse(format!(
                "The specified capacity provider is in use by cluster {}; remove it from the cluster first.",
                cluster.name
            ))),
        }
    });
    deleted.await?;
    Ok(OneProvider {
        capacity_provider: CapacityProviderDescription {
            status: "INACTIVE",
            ..told(api, provider)
        },
    })
}
