//! Describes the current state of a project's resources.
//!
//! The snapshot only selects the resources. Their descriptions come from the API, so a plan shows nothing that its user cannot read.

use std::collections::BTreeSet;

use roadstead_core::ClusterState;
use roadstead_core::id::{Family, TargetGroupName};
use roadstead_core::state::document::project::{self, ResourceKind};
use roadstead_core::state::document::scalable_target::ScalableTarget;
use roadstead_core::state::release::Kind;
use roadstead_core::state::service::{Service, ServiceStatus};
use roadstead_project::{Current, Revision, Spec};
use roadstead_proto::console::{ListSchedulesRequest, schedules_rpc};
use roadstead_proto::ecs::{self, ecs_rpc};
use roadstead_proto::elb::{self, elb_rpc};
use tonic::Status;

use super::client::{Client, about};
use crate::api::aws::ecs::task_definition;
use crate::error::rejected;
use crate::launch::resolve;
use crate::store::document;

/// The client's store must be a copy of the state, so that all descriptions are from one moment.
pub(super) async fn current(client: &Client, project: &Spec) -> Result<Current, Status> {
    let state = client.api.newest();
    let mut current = Current {
        has_cluster: state.active_cluster(&client.cluster).is_ok(),
        ..Current::default()
    };
    revisions(client, &state, project, &mut current).await?;
    let groups = services(client, &state, project, &mut current).await?;
    routes(client, &state, project, &groups, &mut current).await?;
    let mut recorded = project
        .record
        .names(ResourceKind::Schedule)
        .chain(project.deletions(Kind::Schedule));
    if current.has_cluster && (!project.schedules.is_empty() || recorded.next().is_some()) {
        let request = ListSchedulesRequest {
            cluster: client.cluster(),
        };
        for schedule in client
            .call(schedules_rpc::ListSchedules, &request)
            .await?
            .schedules
        {
            current
                .schedules
                .insert(schedule.name().to_owned(), schedule);
        }
    }
    for put in &project.scaling {
        current.scaling.insert(
            (put.kind, put.name.clone()),
            client.find(put.query()).await?,
        );
    }
    Ok(current)
}

async fn revisions(
    client: &Client,
    state: &ClusterState,
    project: &Spec,
    current: &mut Current,
) -> Result<(), Status> {
    let mut families = BTreeSet::from_iter(
        project
            .services
            .iter()
            .map(ecs::CreateServiceRequest::task_definition),
    );
    current.has_only_extended_revisions = project.rollback.is_some()
        && families.iter().all(|revision| {
            resolve(state, Some(revision))
                .is_ok_and(|id| state.task_definitions[&id].content.has_extensions())
        });
    families.extend(
        project
            .schedules
            .iter()
            .flat_map(|schedule| &schedule.run_task)
            .map(ecs::RunTaskRequest::task_definition),
    );
    for definition in &project.task_definitions {
        let family = definition.family();
        let next = task_definition::preview(state, definition.clone());
        let next =
            next.map_err(|error| about(&format!("task definition {family}"), &rejected(&error)))?;
        current.next.insert(
            family.to_owned(),
            Revision {
                task_definition: next.task_definition.unwrap_or_default(),
                tags: next.tags,
            },
        );
        families.insert(family);
        tokio::task::yield_now().await;
    }
    families.retain(|family| {
        state
            .revisions(&Family::new(*family))
            .any(|revision| revision.active())
    });
    for family in families {
        let request = ecs::DescribeTaskDefinitionRequest {
            task_definition: Some(family.to_owned()),
            include: vec!["TAGS".to_owned()],
        };
        let newest = client
            .call(ecs_rpc::DescribeTaskDefinition, &request)
            .await?;
        current.newest.insert(
            family.to_owned(),
            Revision {
                task_definition: newest.task_definition.unwrap_or_default(),
                tags: newest.tags,
            },
        );
    }
    Ok(())
}

/// Returns the target groups of the project's services.
async fn services(
    client: &Client,
    state: &ClusterState,
    project: &Spec,
    current: &mut Current,
) -> Result<BTreeSet<TargetGroupName>, Status> {
    let in_file = BTreeSet::from_iter(
        project
            .services
            .iter()
            .map(ecs::CreateServiceRequest::service_name),
    );
    let is_own = |service: &Service| {
        let name = service.id.service.as_str();
        in_file.contains(name)
            || project::owner(service) == Some(&project.record.name)
            || project
                .deletions(Kind::Service)
                .any(|deleted| deleted == name)
    };
    let mut services = Vec::from_iter(state.services.values().filter(|service| {
        service.id.cluster == client.cluster && service.status == ServiceStatus::Active
    }));
    let groups = BTreeSet::from_iter(
        services
            .iter()
            .filter(|service| is_own(service))
            .flat_map(|service| service.spec.target_groups().cloned()),
    );
    services.retain(|service| {
        is_own(service)
            || service
                .spec
                .target_groups()
                .any(|group| groups.contains(group))
    });
    for service in services {
        let name = service.id.service.to_string();
        let request = ecs::DescribeServicesRequest {
            cluster: client.cluster(),
            services: vec![name.clone()],
            include: vec!["TAGS".to_owned()],
        };
        let described = client
            .call(ecs_rpc::DescribeServices, &request)
            .await?
            .services
            .pop();
        current
            .services
            .extend(described.map(|described| (name.clone(), described)));
        current.completed.extend(
            service
                .completed
                .first()
                .map(|revision| (name.clone(), revision.clone())),
        );
        let revision = state.task_definitions.get(&service.spec.task_definition);
        let volumes = revision
            .into_iter()
            .flat_map(|revision| revision.content.written_data())
            .filter(|data| !data.starts_with('/'));
        current
            .written_volumes
            .insert(name.clone(), volumes.map(str::to_owned).collect());
        if in_file.contains(name.as_str())
            && document::is_stored::<ScalableTarget>(state, &format!("service/{}", service.id))
        {
            current.scaled.insert(name);
        }
    }
    Ok(groups)
}

async fn routes(
    client: &Client,
    state: &ClusterState,
    project: &Spec,
    own_groups: &BTreeSet<TargetGroupName>,
    current: &mut Current,
) -> Result<(), Status> {
    for group in &project.target_groups {
        if state
            .target_groups
            .contains_key(&TargetGroupName::new(group.name()))
        {
            let request = elb::DescribeTargetGroupsRequest {
                names: vec![group.name().to_owned()],
                ..Default::default()
            };
            let described = client
                .call(elb_rpc::DescribeTargetGroups, &request)
                .await?
                .target_groups
                .pop();
            current
                .target_groups
                .extend(described.map(|described| (group.name().to_owned(), described)));
        }
    }
    let mut names = BTreeSet::from_iter(
        project
            .load_balancers
            .iter()
            .map(|balancer| balancer.name.as_str()),
    );
    if project.prunes || project.is_up || !names.is_empty() {
        names.extend(project.record.names(ResourceKind::LoadBalancer));
    }
    if project.prunes {
        let leading_here = state
            .listeners
            .values()
            .filter(|listener| own_groups.iter().any(|group| listener.forwards_to(group)));
        names.extend(leading_here.map(|listener| listener.id.load_balancer.as_str()));
    }
    let balancers = Vec::from_iter(
        state
            .load_balancers
            .keys()
            .filter(|name| names.contains(name.as_str())),
    );
    for name in balancers {
        let request = elb::DescribeLoadBalancersRequest {
            names: vec![name.to_string()],
            ..Default::default()
        };
        current.load_balancer_settings.extend(
            client
                .call(elb_rpc::DescribeLoadBalancers, &request)
                .await?
                .load_balancers,
        );
        let request = elb::DescribeListenersRequest {
            load_balancer_arn: Some(state.arns().load_balancer(name)),
            ..Default::default()
        };
        let mut listeners = Vec::new();
        for listener in client
            .call(elb_rpc::DescribeListeners, &request)
            .await?
            .listeners
        {
            let request = elb::DescribeRulesRequest {
                listener_arn: listener.listener_arn.clone(),
                ..Default::default()
            };
            let mut rules = client.call(elb_rpc::DescribeRules, &request).await?.rules;
            rules.retain(|rule| !rule.is_default());
            listeners.push((listener, rules));
        }
        current.load_balancers.insert(name.to_string(), listeners);
        let sharing = state
            .listeners_of(name)
            .filter(|listener| listener.attributes.shares_port);
        current
            .shared_ports
            .extend(sharing.map(|listener| format!("{name}:{}", listener.port)));
    }
    Ok(())
}
