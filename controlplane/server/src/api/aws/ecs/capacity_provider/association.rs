//! Associates capacity providers and a default strategy with a cluster.

use roadstead_core::Command;
use roadstead_core::arn::short_name;
use roadstead_core::state::document::capacity_provider::CapacityProvider;
use roadstead_core::state::service::check_capacity;
use roadstead_proto::ecs::{self, CapacityProviderStrategyItem};
use serde::{Deserialize, Serialize};

use super::{BUILT_IN_PROVIDERS, CreateCapacityProviderRequest, create, refuse};
use crate::api::Api;
use crate::api::aws::ecs::cluster;
use crate::convert::name;
use crate::convert::service::settings as convert;
use crate::error::ApiError;
use crate::store::document;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct PutClusterCapacityProvidersRequest {
    cluster: Option<String>,
    capacity_providers: Vec<String>,
    default_capacity_provider_strategy: Vec<CapacityProviderStrategyItem>,
}

#[derive(Debug, Serialize)]
pub(super) struct PutClusterCapacityProvidersResponse {
    cluster: Option<ecs::Cluster>,
}

pub(super) async fn put(
    api: &Api,
    request: PutClusterCapacityProvidersRequest,
) -> Result<PutClusterCapacityProvidersResponse, ApiError> {
    let name = name::cluster(request.cluster.as_deref());
    let providers = request.capacity_providers.iter();
    let mut providers = Vec::from_iter(providers.map(|name| short_name(name).to_owned()));
    let default_strategy =
        convert::capacity_providers(&request.default_capacity_provider_strategy)?;
    // A Managed Instances provider is available in its cluster without being listed.
    for provider in document::readable::<CapacityProvider>(&*api.read().await?) {
        let is_default = default_strategy
            .iter()
            .any(|item| item.name == provider.name);
        match (provider.cluster, providers.contains(&provider.name)) {
            (Some(own), true) if own != name => {
                return Err(refuse(format!(
                    "The capacity provider '{}' is available only in cluster {own}.",
                    provider.name
                )));
            }
            (Some(own), false) if own == name && is_default => providers.push(provider.name),
            _ => {}
        }
    }
    let command = Command::PutClusterCapacityProviders {
        cluster: name.clone(),
        providers,
        default_strategy,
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
        cluster: put(api, request).await?.cluster,
    })
}
