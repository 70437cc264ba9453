//! Lists and describes managed daemons and their revisions.

use roadstead_core::id::DeploymentId;
use roadstead_core::scheduler::capacity;
use roadstead_core::state::keys::ServiceKey;
use roadstead_core::state::service::{ManagedDaemon, PropagateTags, Service, ServiceStatus};
use roadstead_core::state::task::{DesiredStatus, LastStatus};
use roadstead_core::{ClusterState, arn};
use roadstead_proto::ecs::{
    DaemonCapacityProvider, DaemonDetail, DaemonRevision, DaemonRevisionDetail, DaemonSummary,
    DescribeDaemonRequest, DescribeDaemonResponse, DescribeDaemonRevisionsRequest,
    DescribeDaemonRevisionsResponse, ListDaemonsRequest, ListDaemonsResponse,
};

use super::deployment::{self, MAX_DESCRIBED};
use super::{REVISION, arn_within, as_daemon, daemon_arn, definition, find, newest_deployment_arn};
use crate::api::aws::keyed_page;
use crate::api::page::PaginationParams;
use crate::api::{Api, missing};
use crate::convert::{count, name, seconds, within};
use crate::error::ApiError;

pub(super) fn summary(state: &ClusterState, service: &Service) -> DaemonSummary {
    let status = match service.status {
        ServiceStatus::Active => "ACTIVE",
        ServiceStatus::Draining | ServiceStatus::Inactive => "DELETE_IN_PROGRESS",
    };
    DaemonSummary {
        daemon_arn: Some(daemon_arn(state, service)),
        status: Some(status.to_owned()),
        created_at: Some(seconds(service.created_at)),
        updated_at: Some(seconds(service.primary().updated_at)),
        deployment_arn: None,
    }
}

pub(super) async fn list(
    api: &Api,
    request: ListDaemonsRequest,
) -> Result<ListDaemonsResponse, ApiError> {
    let cluster = name::cluster(request.cluster_arn.as_deref());
    let state = api.read().await?;
    state.active_cluster(&cluster)?;
    let providers = &request.capacity_provider_arns;
    let is_wanted = |own: &String| {
        providers
            .iter()
            .any(|provider| arn::short_name(provider) == own)
    };
    let daemons = state
        .services
        .find(ServiceKey::Daemon)
        .filter_map(|service| as_daemon(service));
    let wanted = daemons.filter(|(service, daemon)| {
        service.id.cluster == cluster
            && (providers.is_empty() || daemon.capacity_providers.iter().any(is_wanted))
    });
    let items = wanted.map(|(service, _)| (service.id.service.to_string(), service));
    let pages = PaginationParams::hundred(request.next_token.as_deref(), request.max_results);
    let (services, next_token) = keyed_page(items, &pages)?;
    let summaries = services.into_iter().map(|service| summary(&state, service));
    Ok(ListDaemonsResponse {
        daemon_summaries_list: summaries.collect(),
        next_token,
    })
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeDaemonRequest,
) -> Result<DescribeDaemonResponse, ApiError> {
    let state = api.read().await?;
    let (service, daemon) = find(&state, request.daemon_arn.as_deref())?;
    let summary = summary(&state, service);
    let revisions = service
        .deployments
        .iter()
        .map(|deployment| counted(&state, service, daemon, deployment.id));
    let detail = DaemonDetail {
        daemon_arn: summary.daemon_arn,
        cluster_arn: Some(state.arns().cluster(&service.id.cluster)),
        status: summary.status,
        current_revisions: revisions.collect(),
        deployment_arn: Some(newest_deployment_arn(&state, service)),
        created_at: summary.created_at,
        updated_at: summary.updated_at,
    };
    Ok(DescribeDaemonResponse {
        daemon: Some(detail),
    })
}

/// Counts the instances that run a revision. Instances with no task of the daemon count toward the newest revision.
pub(super) fn counted(
    state: &ClusterState,
    service: &Service,
    daemon: &ManagedDaemon,
    deployment: DeploymentId,
) -> DaemonRevisionDetail {
    let mut without = service.spec.desired_count;
    let mut providers = Vec::new();
    let tasks = state.live_tasks_of(&service.id);
    for task in tasks.filter(|task| {
        task.desired_status == DesiredStatus::Running && task.last_status == LastStatus::Running
    }) {
        let instance = &state.container_instances[&task.container_instance];
        without = without.saturating_sub(u32::from(instance.takes_daemons()));
        if task
            .service
            .as_ref()
            .is_some_and(|of| of.deployment == deployment)
        {
            providers.push(instance.attribute(capacity::ATTRIBUTE));
        }
    }
    let provider = |name: &String| DaemonCapacityProvider {
        arn: Some(state.arns().of("ecs", &format!("capacity-provider/{name}"))),
        running_count: Some(count(
            providers
                .iter()
                .filter(|provider| **provider == Some(name.as_str()))
                .count(),
        )),
    };
    DaemonRevisionDetail {
        arn: Some(arn_within(state, REVISION, service, deployment)),
        capacity_providers: daemon.capacity_providers.iter().map(provider).collect(),
        total_running_count: Some(count(providers.len())),
        total_without_daemon_count: Some(if deployment == service.primary().id {
            count(without)
        } else {
            0
        }),
    }
}

pub(super) async fn revisions(
    api: &Api,
    request: DescribeDaemonRevisionsRequest,
) -> Result<DescribeDaemonRevisionsResponse, ApiError> {
    within(
        request.daemon_revision_arns.len(),
        MAX_DESCRIBED,
        "daemonRevisionArns",
    )?;
    let state = api.read().await?;
    let mut response = DescribeDaemonRevisionsResponse::default();
    for arn in request.daemon_revision_arns {
        let Some(found) = deployment::find(&state, REVISION, &arn) else {
            response.failures.push(missing(arn));
            continue;
        };
        let settings = &found.spec.settings;
        let propagates = settings.propagate_tags == Some(PropagateTags::Service);
        response.daemon_revisions.push(DaemonRevision {
            daemon_revision_arn: Some(arn),
            cluster_arn: Some(state.arns().cluster(&found.service.id.cluster)),
            daemon_arn: Some(daemon_arn(&state, found.service)),
            daemon_task_definition_arn: Some(definition::arn(
                &state,
                &found.deployment.task_definition,
            )),
            created_at: Some(seconds(found.deployment.created_at)),
            propagate_tags: Some(if propagates { "DAEMON" } else { "NONE" }.to_owned()),
            enable_ecs_managed_tags: Some(settings.managed_tags.unwrap_or(false)),
            enable_execute_command: Some(settings.execute_command.unwrap_or(false)),
            critical: Some(found.daemon.critical),
        });
    }
    Ok(response)
}
