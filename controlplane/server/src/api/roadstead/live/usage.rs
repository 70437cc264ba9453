//! Resource usage of a cluster's hosts and containers, fetched on demand.

use futures_util::future::join_all;
use roadstead_core::ClusterState;
use roadstead_core::id::TaskId;
use roadstead_core::state::container_instance::ContainerInstance;
use roadstead_proto::console::{
    ContainerUsage, DescribeUsageRequest, DescribeUsageResponse, InstanceUsage,
};
use tonic::Status;

use crate::api::Api;
use crate::convert::name;
use crate::error::ApiError;

/// Queries all of a cluster's agents concurrently.
pub(super) async fn describe(
    api: &Api,
    request: DescribeUsageRequest,
) -> Result<DescribeUsageResponse, Status> {
    let leader_term = api.services.leader_terms.current()?;
    let state = api.read().await?;
    let cluster = name::cluster(request.cluster.as_deref());
    state.active_cluster(&cluster).map_err(ApiError::from)?;
    let instances = state.registered_hosts();
    let runs_own_task = |host: &ContainerInstance| {
        state
            .live_tasks_on(&host.id)
            .any(|task| task.cluster == cluster)
    };
    let instances = instances.filter(|host| host.cluster == cluster || runs_own_task(host));
    let queries = instances.map(async |instance| {
        let usage = api
            .services
            .metrics
            .usage
            .ask(&leader_term, &instance.id)
            .await;
        let mut usage = named(&state, instance, usage);
        if instance.cluster != cluster {
            usage.containers.retain(|container| {
                let task = state.tasks.get(&TaskId::new(container.task()));
                task.is_some_and(|task| task.cluster == cluster)
            });
        }
        usage
    });
    Ok(DescribeUsageResponse {
        container_instances: join_all(queries).await,
    })
}

/// Adds details from the state that agents do not report.
fn named(
    state: &ClusterState,
    instance: &ContainerInstance,
    usage: Result<InstanceUsage, &'static str>,
) -> InstanceUsage {
    let (usage, trouble) = match usage {
        Ok(usage) => (usage, None),
        Err(trouble) => (InstanceUsage::default(), Some(trouble.to_owned())),
    };
    let containers = usage.containers.into_iter().map(|container| {
        let task = container.task.clone().map(TaskId::new);
        let task = task.and_then(|task| state.tasks.get(&task));
        ContainerUsage {
            group: task.map(|task| task.group.clone()),
            ..container
        }
    });
    InstanceUsage {
        container_instance: Some(instance.id.to_string()),
        host_name: Some(instance.host_name.clone()),
        trouble,
        containers: containers.collect(),
        ..usage
    }
}
