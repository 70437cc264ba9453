//! Describes the current state of a project's resources.
//!
//! The snapshot only selects the resources. Their descriptions come from the API, so a plan shows nothing that its user cannot read.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::ClusterState;
use roadstead_core::id::{Family, TargetGroupName};
use roadstead_core::id::{LoadBalancerName, ServiceId, ServiceName};
use roadstead_core::state::document::project::{self, ResourceKind};
use roadstead_core::state::document::scalable_target::ScalableTarget;
use roadstead_core::state::release::{Kind, ProjectId};
use roadstead_core::state::service::{RolloutState, Service, ServiceStatus};
use roadstead_project::arn::last_part;
use roadstead_project::{Current, Revision, Spec};
use roadstead_proto::console::{ListSchedulesRequest, schedules_rpc};
use roadstead_proto::ecs::{self, ecs_rpc};
use roadstead_proto::elb::{self, elb_rpc};
use tonic::Status;

use super::super::deployed::revision;
use crate::api::aws::ecs::task_definition;
use crate::api::aws::elb::tag;
use crate::api::roadstead::client::{Client, about};
use crate::convert::{attribute, listener_attribute, name};
use crate::error::rejected;
use crate::store::document;

/// The client's store must be a copy of the state, so that all descriptions are from one moment.
pub(super) async fn current(client: &Client, project: &Spec) -> Result<Current, Status> {
    let mut current = resources(client, project).await?;
    revisions(client, &client.api.newest(), project, &mut current).await?;
    for put in &project.scaling {
        current.scaling.insert(
            (put.kind, put.name.clone()),
            client.find(put.query()).await?,
        );
    }
    Ok(current)
}

/// Describes only the services, routes and schedules.
pub(super) async fn resources(client: &Client, project: &Spec) -> Result<Current, Status> {
    let state = client.api.newest();
    let id = ProjectId::new(&client.cluster, &project.record.name);
    let mut current = Current {
        has_cluster: state.active_cluster(&client.cluster).is_ok(),
        declarations: state.declarations.get(&id).cloned().unwrap_or_default(),
        ..Current::default()
    };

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
    complete(&state, &mut current);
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

    let scheduled = current
        .schedules
        .values()
        .flat_map(|schedule| &schedule.run_task)
        .map(ecs::RunTaskRequest::task_definition);
    let running = scheduled
        .chain(current.services.values().map(ecs::Service::task_definition))
        .map(last_part);
    let running =
        BTreeMap::from_iter(running.filter_map(|name| Some((name.split_once(':')?.0, name))));
    for family in families {
        let newest = revision(client, family).await?;
        // A revision that was deleted while in use cannot be compared.
        if let Some(name) = running.get(family).filter(|name| **name != newest.name())
            && let Ok(deployed) = revision(client, name).await
        {
            current.deployed.insert(family.to_owned(), deployed);
        }
        current.newest.insert(family.to_owned(), newest);
    }
    Ok(())
}

/// Adds the tags and attributes that the descriptions of routes omit.
fn complete(state: &ClusterState, current: &mut Current) {
    let mut arns = Vec::from_iter(
        current
            .load_balancer_settings
            .values()
            .map(elb::LoadBalancer::load_balancer_arn),
    );
    for group in current.target_groups.values_mut() {
        attribute::add_implied(&mut group.attributes);
        arns.push(group.target_group_arn());
    }
    for (listener, rules) in current.load_balancers.values_mut().flatten() {
        if let Ok(stored) =
            name::listener(listener.listener_arn.as_deref()).and_then(|id| state.listener(&id))
        {
            listener.attributes = listener_attribute::settable(&stored.attributes);
        }
        arns.extend(
            rules
                .iter()
                .map(elb::Rule::rule_arn)
                .chain([listener.listener_arn()]),
        );
    }

    for arn in arns {
        let pairs = tag::resource(arn).and_then(|resource| state.tags(&resource));
        let tags = pairs.into_iter().flatten().map(|(key, value)| elb::Tag {
            key: Some(key.clone()),
            value: Some(value.clone()),
        });
        current.tags.insert(arn.to_owned(), tags.collect());
    }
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
    let named = in_file
        .iter()
        .copied()
        .chain(project.deletions(Kind::Service));
    let named = named
        .map(|name| ServiceId::new(&client.cluster, ServiceName::new(name)))
        .filter_map(|id| state.services.get(&id));
    let own = named.map(AsRef::as_ref).chain(project::services(
        state,
        &client.cluster,
        &project.record.name,
    ));
    let is_active = |service: &&Service| {
        service.id.cluster == client.cluster && service.status == ServiceStatus::Active
    };
    let mut services =
        BTreeMap::from_iter(own.filter(is_active).map(|service| (&service.id, service)));

    let groups = BTreeSet::from_iter(
        services
            .values()
            .flat_map(|service| service.spec.target_groups().cloned()),
    );
    for group in &groups {
        let sharing = state.services_of_group(group).map(AsRef::as_ref);
        services.extend(
            sharing
                .filter(is_active)
                .map(|service| (&service.id, service)),
        );
    }

    for service in services.into_values() {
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
        if let Some(mut described) = described {
            // The API shows a missing grace period as 0, but an explicit 0 behaves differently.
            described
                .health_check_grace_period_seconds
                .take_if(|seconds| *seconds == 0 && !service.spec.settings.names_zero_grace);
            current.services.insert(name.clone(), described);
        }
        current.completed.extend(
            service
                .completed
                .first()
                .map(|revision| (name.clone(), revision.clone())),
        );
        let mut deployments = service.deployments.iter();
        let completed =
            deployments.find(|deployment| deployment.rollout_state == RolloutState::Completed);
        current
            .completed_images
            .extend(completed.map(|deployment| (name.clone(), deployment.images.clone())));
        current
            .images
            .insert(name.clone(), service.primary().images.clone());
        let revision = state.task_definitions.get(&service.spec.task_definition);
        let volumes = revision
            .into_iter()
            .flat_map(|revision| revision.content.written_data());
        current
            .written_data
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
    if project.prunes || project.policy.deletes_removed_routes || !names.is_empty() {
        names.extend(project.record.names(ResourceKind::LoadBalancer));
    }
    if project.prunes {
        let leading_here = own_groups
            .iter()
            .flat_map(|group| state.listeners_to(group));
        names.extend(leading_here.map(|listener| listener.id.load_balancer.as_str()));
    }
    let balancers = Vec::from_iter(
        names
            .into_iter()
            .filter_map(|name| state.load_balancers.get(&LoadBalancerName::new(name)))
            .map(|balancer| &balancer.name),
    );
    for name in balancers {
        let request = elb::DescribeLoadBalancersRequest {
            names: vec![name.to_string()],
            ..Default::default()
        };
        let mut response = client
            .call(elb_rpc::DescribeLoadBalancers, &request)
            .await?;
        current.load_balancer_settings.extend(
            response
                .load_balancers
                .pop()
                .map(|balancer| (name.to_string(), balancer)),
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
        // They come in the order of their random IDs.
        listeners.sort_by_key(|(listener, _)| listener.port);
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
