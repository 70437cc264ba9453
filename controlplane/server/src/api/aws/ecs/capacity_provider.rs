//! Capacity providers: groups of hosts with the same `capacity-provider` attribute. The ECS operations have no gRPC
//! clients, so their messages are defined here.

mod association;

use roadstead_core::arn::short_name;
use roadstead_core::id::ClusterName;
use roadstead_core::state::document::capacity_provider::{
    AutoScalingGroupProvider, CapacityProvider,
};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::ecs::{self, Failure};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub(in crate::api) use self::association::set_default_strategy;
use crate::api::aws::tags::Tagged;
use crate::api::{Api, missing, operations};
use crate::convert::tag::Tags;
use crate::convert::{given, is_name, name};
use crate::error::{ApiError, fault, in_use, not_found};
use crate::store::document;

operations! {
    [aws(Ecs)] {
        PutClusterCapacityProviders: association::put, write(InCluster(Admin)).on(&[on::ecs::cluster]).in_cluster();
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
    #[serde(skip_serializing_if = "Option::is_none")]
    managed_instances_provider: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster: Option<ClusterName>,
    r#type: &'static str,
    tags: Vec<ecs::Tag>,
}

fn arn(api: &Api, name: &str) -> String {
    let resource = format!("capacity-provider/{name}");
    api.newest().arns().of("ecs", &resource)
}

fn to_description(api: &Api, provider: CapacityProvider) -> CapacityProviderDescription {
    let built_in = BUILT_IN_PROVIDERS
        .into_iter()
        .find(|name| *name == provider.name);
    let kind = built_in.or(provider
        .managed_instances
        .as_ref()
        .map(|_| "MANAGED_INSTANCES"));
    CapacityProviderDescription {
        capacity_provider_arn: arn(api, &provider.name),
        name: provider.name,
        status: "ACTIVE",
        update_status: UPDATED,
        auto_scaling_group_provider: kind.is_none().then_some(provider.group),
        managed_instances_provider: provider.managed_instances,
        cluster: provider.cluster,
        r#type: kind.unwrap_or("EC2_AUTOSCALING"),
        tags: Tags::print(&provider.tags),
    }
}

fn refuse(text: impl Into<String>) -> ApiError {
    fault("ClientException", text)
}

/// Terraform looks for "capacity provider does not exist".
fn unknown(name: &str) -> ApiError {
    not_found(
        "ClientException",
        format!("The specified capacity provider does not exist: '{name}'."),
    )
}

/// Returns a provider, unless it is a Managed Instances provider of a cluster other than the requested one.
fn in_cluster(
    provider: Option<CapacityProvider>,
    cluster: Option<&str>,
) -> Option<CapacityProvider> {
    provider.filter(|provider| {
        cluster.is_none()
            || provider
                .cluster
                .as_ref()
                .is_none_or(|own| *own == name::cluster(cluster))
    })
}

const TEMPLATE: &str = "instanceLaunchTemplate";

fn check_managed_instances(provider: &CapacityProvider, has_group: bool) -> Result<(), Rejection> {
    let text = match (&provider.managed_instances, &provider.cluster) {
        (None, None) => return Ok(()),
        (Some(settings), Some(_)) if !has_group => match &settings[TEMPLATE] {
            template if !template.is_object() => {
                "managedInstancesProvider needs an instanceLaunchTemplate."
            }
            template
                if template["fipsEnabled"] == true || template["nitroEnclavesEnabled"] == true =>
            {
                "fipsEnabled and nitroEnclavesEnabled are not supported, because Roadstead does not launch these instances. Remove them."
            }
            _ => return Ok(()),
        },
        _ => {
            "A capacity provider has either autoScalingGroupProvider, or both managedInstancesProvider and cluster."
        }
    };
    Err(Rejection::invalid(text))
}

pub(super) fn tagged(state: &ClusterState, name: &str) -> Result<Tagged, ApiError> {
    let provider = document::find::<CapacityProvider>(state, name)?.ok_or_else(|| unknown(name))?;
    Ok(Tagged::document(name.to_owned(), provider, |provider| {
        &mut provider.tags
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct CreateCapacityProviderRequest {
    name: Option<String>,
    cluster: Option<String>,
    managed_instances_provider: Option<Value>,
    auto_scaling_group_provider: Option<AutoScalingGroupProvider>,
    tags: Vec<ecs::Tag>,
}

async fn create(api: &Api, request: CreateCapacityProviderRequest) -> Result<Value, ApiError> {
    let name = given(request.name.as_deref(), "name")?;
    let is_taken = ["aws", "ecs", "fargate"]
        .iter()
        .any(|prefix| name.to_ascii_lowercase().starts_with(prefix));
    if !is_name(name, 1..=255, "_-") || is_taken {
        return Err(refuse(format!(
            "The name '{name}' must have 1 to 255 letters, digits, hyphens and underscores, and not begin with aws, ecs or fargate."
        )));
    }
    let has_group = request.auto_scaling_group_provider.is_some();
    let provider = CapacityProvider {
        name: name.to_owned(),
        group: request.auto_scaling_group_provider.unwrap_or_default(),
        tags: Tags::new(&request.tags).checked()?,
        cluster: request.cluster.map(|text| name::cluster(Some(&text))),
        managed_instances: request.managed_instances_provider,
    };
    check_managed_instances(&provider, has_group)?;
    if let Some(cluster) = &provider.cluster {
        api.read().await?.active_cluster(cluster)?;
    }
    if let Some(scaling) = &provider.group.managed_scaling {
        scaling.check()?;
    }
    let text = format!("The specified capacity provider '{name}' already exists.");
    document::create(api, name, &provider, "ClientException", &text).await?;
    Ok(json!({"capacityProvider": to_description(api, provider)}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct DescribeCapacityProvidersRequest {
    cluster: Option<String>,
    capacity_providers: Vec<String>,
    /// Ignored: providers are returned in full, without pagination.
    _include: Vec<String>,
    _max_results: Option<i32>,
}

async fn describe(api: &Api, request: DescribeCapacityProvidersRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let wanted: Vec<&str> = request
        .capacity_providers
        .iter()
        .map(|provider| short_name(provider))
        .collect();
    let built_in = BUILT_IN_PROVIDERS.map(|name| CapacityProvider {
        name: name.to_owned(),
        ..CapacityProvider::default()
    });
    let all = built_in
        .into_iter()
        .chain(document::readable::<CapacityProvider>(&state));
    let mut all = Vec::from_iter(all.map(|provider| to_description(api, provider)));
    if request.cluster.is_some() {
        let cluster = state.active_cluster(&name::cluster(request.cluster.as_deref()))?;
        all.retain(|provider| {
            provider.cluster.as_ref() == Some(&cluster.name)
                || cluster.capacity_providers.contains(&provider.name)
        });
    }
    let is_stored = |name: &&str| all.iter().any(|provider| provider.name == **name);
    let failures = wanted.iter().filter(|name| !is_stored(name));
    let failures: Vec<Failure> = failures.map(|name| missing(arn(api, name))).collect();
    all.retain(|provider| wanted.is_empty() || wanted.contains(&provider.name.as_str()));
    Ok(json!({"capacityProviders": all, "failures": failures}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct UpdateCapacityProviderRequest {
    name: Option<String>,
    cluster: Option<String>,
    managed_instances_provider: Option<Value>,
    auto_scaling_group_provider: Option<AutoScalingGroupProvider>,
}

async fn update(api: &Api, request: UpdateCapacityProviderRequest) -> Result<Value, ApiError> {
    let name = short_name(given(request.name.as_deref(), "name")?).to_owned();
    let has_group = request.auto_scaling_group_provider.is_some();
    let given = request.auto_scaling_group_provider.unwrap_or_default();
    if let Some(scaling) = &given.managed_scaling {
        scaling.check()?;
    }
    let state = document::change(api, &name, |_, known: Option<CapacityProvider>| {
        let mut provider =
            in_cluster(known, request.cluster.as_deref()).ok_or_else(|| unknown(&name))?;
        let before = provider.managed_instances.take();
        provider.managed_instances = request
            .managed_instances_provider
            .clone()
            .or_else(|| before.clone());
        check_managed_instances(&provider, has_group)?;
        // An update cannot contain this field, and Terraform would replace a provider that lost it.
        if let (Some(before), Some(after)) = (before, &mut provider.managed_instances)
            && let Some(option) = before[TEMPLATE].get("capacityOptionType")
        {
            after[TEMPLATE]["capacityOptionType"] = option.clone();
        }
        let (group, given) = (&mut provider.group, given.clone());
        group.managed_scaling = given.managed_scaling.or(group.managed_scaling.take());
        let protection = group.managed_termination_protection.take();
        group.managed_termination_protection = given.managed_termination_protection.or(protection);
        group.managed_draining = given.managed_draining.or(group.managed_draining.take());
        Ok(Some(provider))
    });
    let provider = document::find(&*state.await?, &name)?.ok_or_else(|| unknown(&name))?;
    Ok(json!({"capacityProvider": to_description(api, provider)}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct DeleteCapacityProviderRequest {
    cluster: Option<String>,
    capacity_provider: Option<String>,
}

async fn delete(api: &Api, request: DeleteCapacityProviderRequest) -> Result<Value, ApiError> {
    let name = short_name(given(
        request.capacity_provider.as_deref(),
        "capacityProvider",
    )?);
    let state = api.read().await?;
    let provider = in_cluster(document::find(&state, name)?, request.cluster.as_deref())
        .ok_or_else(|| unknown(name))?;
    let deleted = document::change::<CapacityProvider>(api, name, |state, _| {
        let mut clusters = state.clusters.values();
        let user =
            clusters.find(|cluster| cluster.capacity_providers.iter().any(|own| own == name));
        match user {
            None => Ok(None),
            Some(cluster) => Err(in_use(
                "ClientException",
                format!(
                    "The specified capacity provider is in use by cluster {}; remove it from the cluster first.",
                    cluster.name
                ),
            )),
        }
    });
    deleted.await?;
    Ok(json!({
        "capacityProvider": CapacityProviderDescription {
            status: "INACTIVE",
            ..to_description(api, provider)
        },
    }))
}
