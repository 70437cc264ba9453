//! Operations on clusters.

mod configuration;

use roadstead_core::id::ClusterName;
use roadstead_core::state::cluster::Cluster;
use roadstead_core::state::document::capacity_provider::CapacityProvider;
use roadstead_core::state::service::{LaunchType, ServiceStatus};
use roadstead_core::state::task::LastStatus;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::ecs::{
    self, ClusterSetting, CreateClusterRequest, CreateClusterResponse, DeleteClusterRequest,
    DeleteClusterResponse, DescribeClustersRequest, DescribeClustersResponse, ListClustersRequest,
    ListClustersResponse, UpdateClusterRequest, UpdateClusterResponse,
};

use crate::api::aws::cloud_map;
use crate::api::page::{PaginationParams, page};
use crate::api::{Api, missing};
use crate::convert::service::settings as convert;
use crate::convert::tag::Tags;
use crate::convert::{count, name, within};
use crate::error::{ApiError, in_use};
use crate::store::document;

pub(super) async fn create(
    api: &Api,
    request: CreateClusterRequest,
) -> Result<CreateClusterResponse, ApiError> {
    let name = name::cluster(request.cluster_name.as_deref());
    let mut commands = vec![Command::CreateCluster {
        cluster: name.clone(),
    }];
    let settings = settings(request.settings);
    let tags = Tags::new(&request.tags).into_pairs();
    let state = api.read().await?;
    // An existing cluster is left unchanged.
    let is_new = state.active_cluster(&name).is_err();
    if is_new {
        commands.push(Command::SetBorrowsHosts {
            cluster: name.clone(),
            borrows: true,
        });
    }
    if is_new && (!settings.is_empty() || !tags.is_empty()) {
        commands.push(Command::UpdateCluster {
            cluster: name.clone(),
            settings: Some(settings),
            tags: Some(tags),
        });
    }
    if is_new {
        commands.extend(configuration::set(&state, &name, request.configuration)?);
    }
    if !request.capacity_providers.is_empty() {
        let strategy = &request.default_capacity_provider_strategy;
        commands.push(Command::PutClusterCapacityProviders {
            cluster: name.clone(),
            providers: request.capacity_providers,
            default_strategy: convert::capacity_providers(strategy)?,
        });
    }
    commands.extend(default_namespace(
        &state,
        &name,
        request.service_connect_defaults,
    )?);
    let state = api.write_all(commands).await?;
    Ok(CreateClusterResponse {
        cluster: found(api, &state, &name, &ALL),
    })
}

pub(super) async fn update(
    api: &Api,
    request: UpdateClusterRequest,
) -> Result<UpdateClusterResponse, ApiError> {
    let name = name::cluster(request.cluster.as_deref());
    let update = Command::UpdateCluster {
        cluster: name.clone(),
        settings: Some(settings(request.settings)).filter(|settings| !settings.is_empty()),
        tags: None,
    };
    let mut commands = vec![update];
    let state = api.read().await?;
    if request.configuration.is_some() {
        commands.extend(configuration::set(&state, &name, request.configuration)?);
    }
    commands.extend(default_namespace(
        &state,
        &name,
        request.service_connect_defaults,
    )?);
    let state = api.write_all(commands).await?;
    Ok(UpdateClusterResponse {
        cluster: found(api, &state, &name, &ALL),
    })
}

pub(in crate::api) async fn set_borrows_hosts(
    api: &Api,
    request: ecs::SetBorrowsHostsRequest,
) -> Result<UpdateClusterResponse, ApiError> {
    let name = name::cluster(request.cluster.as_deref());
    let command = Command::SetBorrowsHosts {
        cluster: name.clone(),
        borrows: request.borrows_hosts(),
    };
    let state = api.write(command).await?;
    Ok(UpdateClusterResponse {
        cluster: found(api, &state, &name, &ALL),
    })
}

/// An empty name clears the default namespace.
fn default_namespace(
    state: &ClusterState,
    cluster: &ClusterName,
    defaults: Option<ecs::ServiceConnectDefaults>,
) -> Result<Vec<Command>, ApiError> {
    let Some(defaults) = defaults else {
        return Ok(Vec::new());
    };
    let named = defaults.namespace.filter(|text| !text.is_empty());
    let (namespace, creation) = named
        .map(|text| cloud_map::namespace::for_cluster(state, &text))
        .transpose()?
        .unzip();
    let set = Command::SetDefaultNamespace {
        cluster: cluster.clone(),
        namespace,
    };
    Ok(creation.flatten().into_iter().chain([set]).collect())
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteClusterRequest,
) -> Result<DeleteClusterResponse, ApiError> {
    let name = name::cluster(request.cluster.as_deref());
    let providers = document::readable::<CapacityProvider>(&*api.read().await?);
    if let Some(provider) = providers
        .iter()
        .find(|provider| provider.cluster.as_ref() == Some(&name))
    {
        let text = format!(
            "Cluster {name} has the Managed Instances capacity provider {}. Delete the provider first.",
            provider.name
        );
        return Err(in_use("ClusterContainsCapacityProviderException", text));
    }
    let state = api
        .write(Command::DeleteCluster {
            cluster: name.clone(),
        })
        .await?;
    if let Some(removal) = configuration::set(&state, &name, None)? {
        api.write(removal).await?;
    }
    Ok(DeleteClusterResponse {
        cluster: found(api, &state, &name, &[]),
    })
}

pub(super) async fn describe(
    api: &Api,
    mut request: DescribeClustersRequest,
) -> Result<DescribeClustersResponse, ApiError> {
    within(request.clusters.len(), 100, "clusters")?;
    let state = api.read().await?;
    if request.clusters.is_empty() {
        request.clusters.push("default".to_owned());
    }
    let include: Vec<&str> = request.include.iter().map(String::as_str).collect();
    let mut response = DescribeClustersResponse::default();
    for reference in request.clusters {
        let name = name::cluster(Some(&reference));
        match found(api, &state, &name, &include) {
            Some(cluster) => response.clusters.push(cluster),
            None => response.failures.push(missing(state.arns().cluster(&name))),
        }
    }
    Ok(response)
}

pub(super) async fn list(
    api: &Api,
    request: ListClustersRequest,
) -> Result<ListClustersResponse, ApiError> {
    let state = api.read().await?;
    let arns = state.arns();
    let active = state.clusters.values().filter(|cluster| cluster.active);
    let all = active.map(|cluster| arns.cluster(&cluster.name));
    let (cluster_arns, next_token) = page(
        all,
        &PaginationParams::hundred(request.next_token.as_deref(), request.max_results),
    )?;
    Ok(ListClustersResponse {
        cluster_arns,
        next_token,
    })
}

/// Optional parts of a description, selected with `include`.
pub(super) const ALL: [&str; 3] = ["CONFIGURATIONS", "SETTINGS", "TAGS"];
/// Reported for a cluster with no explicit setting.
const DEFAULT_SETTING: (&str, &str) = ("containerInsights", "disabled");

fn settings(given: Vec<ClusterSetting>) -> Vec<(String, String)> {
    let text = Option::unwrap_or_default;
    let given = given.into_iter();
    given
        .map(|setting| (text(setting.name), text(setting.value)))
        .collect()
}

pub(super) fn found(
    api: &Api,
    state: &ClusterState,
    name: &ClusterName,
    include: &[&str],
) -> Option<ecs::Cluster> {
    let cluster = state.clusters.get(name)?;
    let mut described = to_proto(state, cluster);
    if !api.context.dialect.is_aws() {
        let hosts = state.host_cluster(name);
        described.borrows_hosts_from = (hosts != name).then(|| hosts.to_string());
    }
    if include.contains(&"CONFIGURATIONS") {
        described.configuration = configuration::describe(state, name);
    }
    if include.contains(&"STATISTICS") {
        described.statistics = statistics(state, name);
    }
    if include.contains(&"TAGS") {
        described.tags = Tags::print(&cluster.tags);
    }
    if include.contains(&"SETTINGS") {
        let setting = |name: &str, value: &str| ClusterSetting {
            name: Some(name.to_owned()),
            value: Some(value.to_owned()),
        };
        let stored = cluster.settings.iter();
        described.settings = stored.map(|(name, value)| setting(name, value)).collect();
        if described.settings.is_empty() {
            let (name, value) = DEFAULT_SETTING;
            described.settings.push(setting(name, value));
        }
    }
    Some(described)
}

fn statistics(state: &ClusterState, cluster: &ClusterName) -> Vec<ecs::KeyValuePair> {
    let mut all = Vec::new();
    for (kind, launch_type) in [("EC2", LaunchType::Ec2), ("Fargate", LaunchType::Fargate)] {
        let counts = |own: &ClusterName, given: Option<LaunchType>| {
            own == cluster && given.unwrap_or(LaunchType::Ec2) == launch_type
        };
        let tasks = |status| {
            state
                .tasks
                .values()
                .filter(|task| {
                    task.last_status == status && counts(&task.cluster, task.settings.launch_type)
                })
                .count()
        };
        let services = |status| {
            state
                .services
                .values()
                .filter(|service| {
                    service.status == status
                        && counts(&service.id.cluster, service.spec.settings.launch_type)
                })
                .count()
        };
        for (status, noun, number) in [
            ("running", "Tasks", tasks(LastStatus::Running)),
            ("pending", "Tasks", tasks(LastStatus::Pending)),
            ("active", "Service", services(ServiceStatus::Active)),
            ("draining", "Service", services(ServiceStatus::Draining)),
        ] {
            all.push(ecs::KeyValuePair {
                name: Some(format!("{status}{kind}{noun}Count")),
                value: Some(number.to_string()),
            });
        }
    }
    all
}

fn to_proto(state: &ClusterState, cluster: &Cluster) -> ecs::Cluster {
    let counts = state.cluster_counts(&cluster.name);
    ecs::Cluster {
        cluster_arn: Some(state.arns().cluster(&cluster.name)),
        cluster_name: Some(cluster.name.to_string()),
        status: Some(if cluster.active { "ACTIVE" } else { "INACTIVE" }.to_owned()),
        registered_container_instances_count: Some(count(counts.container_instances)),
        running_tasks_count: Some(count(counts.running_tasks)),
        pending_tasks_count: Some(count(counts.pending_tasks)),
        active_services_count: Some(count(counts.active_services)),
        capacity_providers: cluster.capacity_providers.clone(),
        service_connect_defaults: cluster.default_namespace.clone().map(|arn| {
            ecs::ServiceConnectDefaults {
                namespace: Some(arn),
            }
        }),
        default_capacity_provider_strategy: convert::strategy_to_proto(&cluster.default_strategy),
        ..ecs::Cluster::default()
    }
}
