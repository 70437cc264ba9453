//! Describes a resource before a step changes it, and turns those descriptions into the specification of a rollback.
//!
//! The descriptions come from the cluster and not from an earlier file. A rollback therefore also works for a project that an older
//! version deployed, and keeps what users have changed by hand.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use roadstead_core::Rejection;
use roadstead_core::release::rollback::Undo;
use roadstead_core::state::document::project::Project;
use roadstead_core::state::release::{Kind, Step, Verb};
use roadstead_proto::console::PutScheduleRequest;
use roadstead_proto::ecs::{CreateServiceRequest, Service};
use roadstead_proto::elb::{
    self, CreateListenerRequest, CreateRuleRequest, CreateTargetGroupRequest, Rule,
};
use serde::{Deserialize, Serialize};

use crate::plan::json;
use crate::spec::{Listener, LoadBalancer, Rollback};
use crate::{Action, Change, Current, Spec};

/// A resource as the request that would create it. Releases store it as JSON, so never rename a variant.
#[derive(Debug, Serialize, Deserialize)]
enum Description {
    Service(Box<CreateServiceRequest>),
    TargetGroup(Box<CreateTargetGroupRequest>),
    /// With its rules, if they are deleted with it.
    Listener(Box<CreateListenerRequest>, Vec<CreateRuleRequest>),
    Rule(Box<CreateRuleRequest>),
    Schedule(Box<PutScheduleRequest>),
}

/// Returns `None` for a resource that is new, has never worked, or is of a kind that rollbacks leave alone.
pub(crate) fn describe(current: &Current, change: &Change) -> Option<String> {
    let (name, is_deleted) = (&change.name, change.action.verb() == Verb::Delete);
    let description = match change.kind {
        Kind::Service => {
            let mut request = service(current.services.get(name)?.clone());
            request.task_definition = Some(current.completed.get(name)?.to_string());
            let changes_count = change
                .differences
                .iter()
                .any(|field| field.path == "desiredCount");
            request
                .desired_count
                .take_if(|_| !is_deleted && !changes_count);
            Description::Service(Box::new(request))
        }
        Kind::TargetGroup => Description::TargetGroup(Box::new(target_group(
            current.target_groups.get(name)?.clone(),
            &change.action,
        ))),
        Kind::Listener => {
            let (listener, rules) = current.listener(name)?.clone();
            let request = CreateListenerRequest {
                port: listener.port,
                protocol: listener.protocol,
                default_actions: actions(listener.default_actions),
                certificates: listener.certificates,
                mutual_authentication: listener.mutual_authentication,
                attributes: listener.attributes,
                ssl_policy: listener.ssl_policy,
                share_port: current.shared_ports.contains(name).then_some(true),
                ..Default::default()
            };
            Description::Listener(
                Box::new(request),
                rules.into_iter().filter(|_| is_deleted).map(rule).collect(),
            )
        }
        Kind::Rule => Description::Rule(Box::new(rule(current.rule(name)?.clone()))),
        Kind::Schedule => {
            let schedule = current.schedules.get(name)?.clone();
            Description::Schedule(Box::new(PutScheduleRequest {
                name: schedule.name,
                schedule_expression: schedule.schedule_expression,
                timezone: schedule.timezone,
                run_task: schedule.run_task,
                skip_if_running: schedule.skip_if_running,
            }))
        }
        _ => return None,
    };
    Some(json(&description).to_string())
}

fn service(mut service: Service) -> CreateServiceRequest {
    // Their URLs are secret.
    if let Some(configuration) = &mut service.deployment_configuration {
        configuration.lifecycle_hooks.clear();
    }
    let dormant = service
        .dormant_tasks
        .as_ref()
        .map_or(0, roadstead_proto::ecs::DormantTasks::count);
    let primary = service.deployments.first().cloned().unwrap_or_default();
    CreateServiceRequest {
        desired_count: Some(service.desired_count() + dormant),
        service_name: service.service_name,
        load_balancers: service.load_balancers,
        launch_type: service.launch_type,
        deployment_configuration: service.deployment_configuration,
        placement_constraints: service.placement_constraints,
        placement_strategy: service.placement_strategy,
        health_check_grace_period_seconds: service.health_check_grace_period_seconds,
        scheduling_strategy: service.scheduling_strategy,
        network_configuration: service.network_configuration,
        platform_version: service.platform_version,
        deployment_controller: service.deployment_controller,
        capacity_provider_strategy: service.capacity_provider_strategy,
        enable_ecs_managed_tags: service.enable_ecs_managed_tags,
        propagate_tags: service.propagate_tags,
        enable_execute_command: service.enable_execute_command,
        availability_zone_rebalancing: service.availability_zone_rebalancing,
        tags: service.tags,
        service_registries: service.service_registries,
        service_connect_configuration: primary.service_connect_configuration,
        volume_configurations: primary.volume_configurations,
        role: service.role_arn,
        cluster: None,
        task_definition: None,
        client_token: None,
    }
}

fn target_group(mut group: elb::TargetGroup, action: &Action) -> CreateTargetGroupRequest {
    if let Action::ModifyTargetGroup(request) | Action::SwitchProtocol(_, request) = action {
        group.attributes.retain(|attribute| {
            request
                .attributes
                .iter()
                .any(|changed| changed.key == attribute.key)
        });
    }
    CreateTargetGroupRequest {
        name: group.target_group_name,
        protocol: group.protocol,
        health_check_protocol: group.health_check_protocol,
        health_check_path: group.health_check_path,
        health_check_interval_seconds: group.health_check_interval_seconds,
        health_check_timeout_seconds: group.health_check_timeout_seconds,
        healthy_threshold_count: group.healthy_threshold_count,
        unhealthy_threshold_count: group.unhealthy_threshold_count,
        matcher: group.matcher,
        attributes: group.attributes,
        ..Default::default()
    }
}

fn rule(rule: Rule) -> CreateRuleRequest {
    CreateRuleRequest {
        priority: rule.priority().parse().ok(),
        conditions: rule
            .conditions
            .iter()
            .map(crate::plan::plain_condition)
            .collect(),
        actions: actions(rule.actions),
        transforms: rule.transforms,
        ..Default::default()
    }
}

fn actions(mut actions: Vec<elb::Action>) -> Vec<elb::Action> {
    for login in actions
        .iter_mut()
        .flat_map(|action| &mut action.authenticate_oidc_config)
    {
        login.use_existing_client_secret = Some(true);
    }
    actions
}

/// Returns the specification that undoes these steps. `record` is the project's current one.
pub fn spec(undo: &Undo<'_>, record: Project) -> Result<Spec, Rejection> {
    let mut spec = Spec {
        record,
        ..Spec::default()
    };
    spec.record.site.clone_from(&undo.baseline.site);
    spec.record.writers = undo.baseline.writers.iter().cloned().collect();
    let (mut rollback, mut listeners) = (
        Rollback::default(),
        BTreeMap::<String, Vec<Listener>>::new(),
    );
    // Listeners sort before rules.
    for ((kind, name), description) in earliest(&undo.steps)? {
        let balancer = name.split(':').next().unwrap_or_default().to_owned();
        let mut unused = Vec::new();
        let siblings = match kind {
            Kind::Listener | Kind::Rule => listeners.entry(balancer).or_default(),
            _ => &mut unused,
        };
        match description {
            None => rollback.deletions.extend([(kind, name)]),
            Some(Description::Service(request)) => spec.services.push(*request),
            Some(Description::TargetGroup(request)) => spec.target_groups.push(*request),
            Some(Description::Schedule(request)) => spec.schedules.push(*request),
            Some(Description::Listener(request, _)) => siblings.push(Listener {
                request: *request,
                ..Listener::default()
            }),
            Some(Description::Rule(request)) => {
                let listener = name.rsplit_once(':').unwrap_or_default().0.to_owned();
                match siblings
                    .iter_mut()
                    .find(|own| listener.ends_with(&format!(":{}", own.request.port())))
                {
                    Some(own) => own.rules.push(*request),
                    None if rollback
                        .deletions
                        .contains(&(Kind::Listener, listener.clone())) => {}
                    None => rollback.rules.push((listener, *request)),
                }
            }
        }
    }
    let balancer = |(name, listeners)| LoadBalancer {
        name,
        listeners,
        ..LoadBalancer::default()
    };
    spec.load_balancers = listeners.into_iter().map(balancer).collect();
    spec.rollback = Some(rollback);
    Ok(spec)
}

/// Returns each resource as it was before its first step, or `None` if it did not exist.
fn earliest(steps: &[&Step]) -> Result<BTreeMap<(Kind, String), Option<Description>>, Rejection> {
    let mut resources = BTreeMap::new();
    for step in steps
        .iter()
        .filter(|step| step.verb == Verb::Create || step.before.is_some())
    {
        let description = step
            .before
            .as_deref()
            .map(|text| text.parse().and_then(serde_json::from_value));
        let mut description = description.transpose().map_err(|error| {
            Rejection::client(format!(
                "The earlier state of {} {} cannot be read: {error}.",
                step.kind, step.name
            ))
        })?;
        if let Some(Description::Listener(_, rules)) = &mut description {
            for rule in rules.drain(..) {
                let name = format!("{}:{}", step.name, rule.priority());
                resources
                    .entry((Kind::Rule, name))
                    .or_insert(Some(Description::Rule(Box::new(rule))));
            }
        }
        match resources.entry((step.kind, step.name.clone())) {
            Entry::Vacant(entry) => drop(entry.insert(description)),
            // These fields are described only by the steps that change them.
            Entry::Occupied(entry) => match (entry.into_mut(), description) {
                (Some(Description::Service(first)), Some(Description::Service(later))) => {
                    first.desired_count = first.desired_count.or(later.desired_count);
                }
                (
                    Some(Description::TargetGroup(first)),
                    Some(Description::TargetGroup(mut later)),
                ) => {
                    later.attributes.retain(|attribute| {
                        first
                            .attributes
                            .iter()
                            .all(|known| known.key != attribute.key)
                    });
                    first.attributes.append(&mut later.attributes);
                }
                _ => {}
            },
        }
    }
    Ok(resources)
}
