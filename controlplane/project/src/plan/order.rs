//! Orders a plan, so that a failed job leaves the running application untouched and a removed service serves until it is replaced.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::state::release::Kind;
use roadstead_proto::ecs::{CreateServiceRequest, DeploymentConfiguration};

use super::prune::{abandoned_groups, groups, groups_of, registered_groups};
use super::restrictions::{groups_behind, preceding_rule};
use crate::spec::writers::successors;
use crate::{Action, Change, Current, Spec};

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Prerequisites,
    /// A job, or a service that a job depends on.
    Release(usize),
    Rollout,
    /// A listener can leave a target group only after the group's service has left it.
    Reroute,
    /// A target group can return to TCP only after its HTTPS listener is deleted.
    BackToTcp,
    Scaling,
    /// After all deployments have completed.
    Final,
}

/// The deletions of services must come before the other changes to services and routes.
pub(super) fn sort(project: &Spec, current: &Current, changes: &mut [Change]) {
    mark_final(project, current, changes);
    defer_openings(current, changes);
    let (mut order, mut seen) = (Vec::new(), BTreeSet::new());
    for job in &project.jobs {
        visit(project, job.run.task_definition(), &mut seen, &mut order);
    }
    let mut positions = BTreeMap::new();
    for (position, name) in order.into_iter().enumerate().rev() {
        let service = project.service(name);
        let family = service.map_or(name, CreateServiceRequest::task_definition);
        let groups = service
            .into_iter()
            .flat_map(|service| &service.load_balancers);
        let groups = groups
            .flat_map(registered_groups)
            .map(|group| (Kind::TargetGroup, group));
        let own = [
            (Kind::Service, name),
            (Kind::Job, name),
            (Kind::TaskDefinition, family),
        ];
        positions.extend(groups.chain(own).map(|resource| (resource, position)));
    }
    changes.sort_by_cached_key(|change| stage(project, current, &positions, change));
}

fn visit<'a>(
    project: &'a Spec,
    name: &'a str,
    seen: &mut BTreeSet<&'a str>,
    order: &mut Vec<&'a str>,
) {
    if seen.insert(name) {
        for dependency in project.depends_on.get(name).into_iter().flatten() {
            visit(project, dependency, seen, order);
        }
        order.push(name);
    }
}

/// Defers the deletion of each service that is in nothing's way, and the changes to the routes that lead to it.
fn mark_final(project: &Spec, current: &Current, changes: &mut [Change]) {
    let is_redirect = |change: &&Change| {
        matches!(
            change.action,
            Action::ModifyListener(_) | Action::ModifyRule(_)
        ) && !project.policy.deploys_before_routing
    };
    let redirected = BTreeSet::from_iter(
        changes
            .iter()
            .filter(is_redirect)
            .flat_map(|change| abandoned_groups(current, change)),
    );
    let needs_room = changes.iter().any(|change| matches!(&change.action, Action::CreateService(request) if is_exclusive(project, request)));
    let mut deferred_groups = BTreeSet::new();
    for change in changes
        .iter_mut()
        .filter(|change| change.action == Action::DeleteService)
    {
        let Some(service) = current.services.get(&change.name) else {
            continue;
        };
        let becomes_job = project.has_job(&change.name)
            || project
                .schedules
                .iter()
                .any(|schedule| schedule.name() == change.name);
        let is_in_the_way = becomes_job
            || needs_room
                && (!project.policy.names_resources
                    || stops_first(service.deployment_configuration.as_ref()))
            || !successors(project, &change.name).is_empty()
            || groups_of(service).any(|group| redirected.contains(group));
        change.is_final = !is_in_the_way;
        deferred_groups.extend(groups_of(service).filter(|_| change.is_final));
    }
    for change in changes {
        change.is_final |= abandoned_groups(current, change)
            .iter()
            .any(|group| deferred_groups.contains(group.as_str()));
    }
}

/// Keeps a restriction until the tasks that it has protected are replaced.
fn defer_openings(current: &Current, changes: &mut [Change]) {
    let (mut rules, mut protected) = (BTreeSet::new(), BTreeSet::new());
    for change in changes.iter_mut().filter(|change| change.opens) {
        let behind = groups_behind(current, change);
        if !behind.is_empty() && abandoned_groups(current, change).is_empty() {
            change.is_final = true;
            rules.insert(change.name.clone());
            protected.extend(behind);
        }
    }

    for change in changes {
        change.is_final |= match &change.action {
            Action::DeleteRule(_) => {
                groups_behind(current, change).is_empty()
                    && preceding_rule(change).is_some_and(|rule| rules.contains(&rule))
            }
            Action::CreateListener(request) => {
                !request.share_port() && !groups(&request.default_actions).is_disjoint(&protected)
            }
            _ => false,
        };
    }
}

fn stops_first(configuration: Option<&DeploymentConfiguration>) -> bool {
    configuration.is_some_and(|configuration| configuration.maximum_percent == Some(100))
}

/// Returns whether a new service may need a host port or a GPU that a removed service holds.
fn is_exclusive(project: &Spec, service: &CreateServiceRequest) -> bool {
    let Some(definition) = project.definition_of(service) else {
        return stops_first(service.deployment_configuration.as_ref());
    };
    definition.network_mode() == "host"
        || definition.container_definitions.iter().any(|container| {
            let mut published = container
                .roadstead
                .iter()
                .flat_map(|extensions| &extensions.host_ports);
            !container.resource_requirements.is_empty()
                || published.any(|port| port.host_port() != 0)
                || definition.network_mode() != "awsvpc"
                    && container
                        .port_mappings
                        .iter()
                        .any(|mapping| mapping.host_port() != 0)
        })
}

fn stage(
    project: &Spec,
    current: &Current,
    positions: &BTreeMap<(Kind, &str), usize>,
    change: &Change,
) -> Stage {
    let position = |name: &str| positions.get(&(change.kind, name)).copied();
    let becomes_tcp = change
        .differences
        .iter()
        .any(|field| field.path == "protocol" && field.to.as_deref() == Some("TCP"));
    match &change.action {
        _ if change.is_final => Stage::Final,
        action if action.is_prerequisite() => Stage::Prerequisites,
        // It joins its target group before the old routes leave, and the group's switch converts it.
        Action::ModifyListener(request) if becomes_tcp && request.protocol() == "HTTP" => {
            Stage::Rollout
        }
        _ if becomes_tcp => Stage::BackToTcp,
        _ if change.kind >= Kind::ScalableTarget => Stage::Scaling,
        Action::DeleteListener(_) | Action::DeleteRule(_) => Stage::Reroute,
        _ if project.policy.deploys_before_routing
            && !abandoned_groups(current, change).is_empty() =>
        {
            Stage::Reroute
        }
        // It is deleted just before the first service that takes over its data.
        Action::DeleteService => {
            let successors = successors(project, &change.name);
            let first = successors
                .iter()
                .chain([&change.name])
                .filter_map(|name| position(name))
                .min();
            first.map_or(Stage::Rollout, Stage::Release)
        }
        _ => position(&change.name).map_or(Stage::Rollout, Stage::Release),
    }
}
