//! Plans service creation and updates.

use roadstead_core::state::release::{Difference, Kind};
use roadstead_proto::ecs::{
    CreateServiceRequest, LoadBalancer, PlacementConstraint, PlacementStrategy, Service, Tag,
    UpdateServiceRequest,
};
use serde_json::Value as Json;

use super::{Change, json};
use crate::Action;
use crate::arn::{last_part, target_group_name};
use crate::current::{Current, Revision};
use crate::defaults::{self, DAEMON, first_count};
use crate::difference::{self, Scope};
use crate::spec::Spec;

/// The tag that marks the services of a project.
pub(super) const PROJECT: &str = roadstead_core::state::document::project::TAG;
/// The default of Compose's `update_config.monitor`.
const UP_MIN_READY_SECONDS: i32 = 5;
const PLACEMENT_LISTS: [&str; 3] = [
    "placementConstraints",
    "placementStrategy",
    "capacityProviderStrategy",
];

pub(super) fn plan(project: &Spec, wanted: &CreateServiceRequest, current: &Current) -> Change {
    let name = wanted.service_name.as_deref().unwrap_or_default();
    let Some(service) = current.services.get(name) else {
        let mut request = wanted.clone();
        request.desired_count = first_count(wanted);
        if project.is_up && wanted.scheduling_strategy() != DAEMON {
            request
                .deployment_configuration
                .get_or_insert_default()
                .min_ready_seconds
                .get_or_insert(UP_MIN_READY_SECONDS);
        }
        defaults::add_safety(&mut request);
        if !project.record.name.is_empty() && project.rollback.is_none() {
            request.tags.push(Tag {
                key: Some(PROJECT.to_owned()),
                value: Some(project.record.name.clone()),
            });
        }
        return Change::of(
            Kind::Service,
            name,
            Action::CreateService(Box::new(request)),
        );
    };
    if project.is_up
        && project.is_compose
        && !super::prune::belongs_to(service, &project.record.name)
    {
        let what = "it exists, and does not belong to this project; choose another project or preview name";
        return Change::of(Kind::Service, name, Action::Impossible(what.to_owned()));
    }
    let is_daemon = service.scheduling_strategy() == DAEMON;
    if is_daemon != (wanted.scheduling_strategy() == DAEMON) {
        let what = format!(
            "the scheduling strategy of a service cannot be changed: delete it with `ctl service delete {name} --force` first, or give the new one another name"
        );
        return Change::of(Kind::Service, name, Action::Impossible(what));
    }
    let wanted = &with_exposed(wanted, service);
    let balancers = |all: &[LoadBalancer]| Json::Array(all.iter().map(balancer).collect());
    let fixed = difference::between(
        &balancers(&service.load_balancers),
        &balancers(&wanted.load_balancers),
        Scope::Everything,
    );
    let only_adds = service.load_balancers.iter().all(|existing| {
        wanted
            .load_balancers
            .iter()
            .any(|target| balancer(target) == balancer(existing))
    });
    if !fixed.is_empty() && !project.is_compose && project.rollback.is_none() && !only_adds {
        let what = format!(
            "the load balancers of a service cannot be changed: delete it with `ctl service delete {name} --force` and apply \
             the file again when its tasks have stopped, or give the new one another name"
        );
        let mut change = Change::of(Kind::Service, name, Action::Impossible(what));
        change.differences = fixed;
        return change;
    }
    // Auto scaling owns the count. Sleeping and completed tasks still count, but failed ones are started again.
    let dormant = service
        .dormant_tasks
        .as_ref()
        .filter(|dormant| dormant.reason() != "failed");
    let keeps_count = is_daemon
        || current.scaled.contains(name)
        || dormant.is_some_and(|dormant| {
            wanted.desired_count == Some(service.desired_count() + dormant.count())
        });
    let mut request = UpdateServiceRequest {
        cluster: None,
        service: None,
        desired_count: wanted.desired_count.filter(|_| !keeps_count),
        task_definition: Some(revision(wanted.task_definition.as_deref(), current)),
        deployment_configuration: wanted.deployment_configuration.clone(),
        force_new_deployment: None,
        health_check_grace_period_seconds: wanted.health_check_grace_period_seconds,
        network_configuration: wanted.network_configuration.clone(),
        platform_version: wanted.platform_version.clone(),
        from_task_definition: None,
        availability_zone_rebalancing: wanted.availability_zone_rebalancing.clone(),
        ..UpdateServiceRequest::default()
    };
    let existing = Service {
        task_definition: service
            .task_definition
            .as_deref()
            .map(|arn| last_part(arn).to_owned()),
        ..service.clone()
    };
    let mut differences = difference::between(&json(&existing), &json(&request), Scope::Said);
    if project.rollback.is_some() {
        request.rollback = Some(true);
        // The comparison above ignores a list that becomes empty again.
        if differences.is_empty() && wanted.network_configuration.is_some() {
            let [had, wants] = [
                &service.network_configuration,
                &wanted.network_configuration,
            ]
            .map(json);
            differences = difference::between(&had, &wants, Scope::Everything);
        }
        differences.extend(restore_placement(service, wanted, &mut request));
    } else {
        differences.extend(placement(service, wanted, &mut request));
    }
    differences.extend(attachments(service, wanted, &mut request));
    let [had, wants] = [&service.load_balancers, &wanted.load_balancers].map(|all| alternates(all));
    let advanced = difference::between(&had, &wants, Scope::Said);
    if !advanced.is_empty() || !fixed.is_empty() {
        request.load_balancers.clone_from(&wanted.load_balancers);
        // One empty entry removes them all.
        request
            .load_balancers
            .resize(wanted.load_balancers.len().max(1), LoadBalancer::default());
        differences.extend(advanced.into_iter().filter(|_| fixed.is_empty()));
        differences.extend(fixed.into_iter().map(|field| Difference {
            path: format!("loadBalancers{}", field.path),
            ..field
        }));
    }
    // A failed deployment starts no more tasks, so a repeated release must replace it.
    let has_failed = service
        .deployments
        .first()
        .is_some_and(|primary| primary.rollout_state() == "FAILED");
    if (has_failed || project.is_express) && request.task_definition == existing.task_definition {
        request.force_new_deployment = Some(true);
        differences.push(Difference {
            path: "deployment".to_owned(),
            from: has_failed.then(|| "failed".to_owned()),
            to: Some("new".to_owned()),
        });
    }
    request.service = Some(name.to_owned());
    // The revision's number is certain only after its registration, so `Action::pin` adds it.
    request.task_definition.clone_from(&wanted.task_definition);
    let update = Action::UpdateService(Box::new(request));
    Change::unless_equal(Kind::Service, name, differences, update)
}

/// Adds target groups that `ctl service expose` attached to the service and that are not in the file.
fn with_exposed(wanted: &CreateServiceRequest, service: &Service) -> CreateServiceRequest {
    let mut wanted = wanted.clone();
    for had in &service.load_balancers {
        let name = defaults::exposed_group_name(service, had.container_port());
        let is_it =
            |balancer: &LoadBalancer| target_group_name(balancer.target_group_arn()) == name;
        if is_it(had) && !wanted.load_balancers.iter().any(is_it) {
            wanted.load_balancers.push(had.clone());
        }
    }
    wanted
}

/// Adds the file's Cloud Map, volume and Service Connect settings to an update, and returns the differences.
fn attachments(
    service: &Service,
    wanted: &CreateServiceRequest,
    request: &mut UpdateServiceRequest,
) -> Vec<Difference> {
    let mut differences = Vec::new();
    let mut compare = |member: &str, current: Json, said: Json| {
        let [current, said] = [current, said].map(|value| serde_json::json!({ member: value }));
        differences.extend(difference::between(&current, &said, Scope::Everything));
        current != said
    };
    let registries = &wanted.service_registries;
    if !registries.is_empty()
        && compare(
            "serviceRegistries",
            json(&service.service_registries),
            json(registries),
        )
    {
        request.service_registries.clone_from(registries);
    }
    let volumes = &wanted.volume_configurations;
    if let Some(primary) = service.deployments.first()
        && (!volumes.is_empty() || request.rollback())
        && compare(
            "volumeConfigurations",
            json(&primary.volume_configurations),
            json(volumes),
        )
    {
        // One empty entry removes the configuration.
        let list = &mut request.volume_configurations;
        list.clone_from(volumes);
        list.resize_with(volumes.len().max(1), Default::default);
    }
    if let Some(connect) = &wanted.service_connect_configuration {
        // The primary deployment describes it. All disabled configurations are equivalent.
        let current = service
            .deployments
            .first()
            .and_then(|deployment| deployment.service_connect_configuration.as_ref())
            .filter(|current| current.enabled());
        if compare(
            "serviceConnectConfiguration",
            json(&current),
            json(&connect.enabled().then_some(connect)),
        ) {
            request.service_connect_configuration = Some(connect.clone());
        }
    }
    differences
}

/// Adds the placement lists to an update, and returns the differences. A list in the file replaces the service's entire
/// list.
fn placement(
    service: &Service,
    wanted: &CreateServiceRequest,
    request: &mut UpdateServiceRequest,
) -> Vec<Difference> {
    request
        .placement_constraints
        .clone_from(&wanted.placement_constraints);
    // A bind mount implies this constraint, so the file does not mean to replace the others.
    let pin = PlacementConstraint {
        r#type: Some("sameInstance".to_owned()),
        expression: None,
    };
    if wanted.placement_constraints == [pin.clone()] {
        request
            .placement_constraints
            .clone_from(&service.placement_constraints);
        if !service.placement_constraints.contains(&pin) {
            request.placement_constraints.push(pin);
        }
    }
    request.placement_strategy = wanted
        .placement_strategy
        .iter()
        .map(normalize_strategy)
        .collect();
    request
        .capacity_provider_strategy
        .clone_from(&wanted.capacity_provider_strategy);
    let (current, said) = (json(service), json(&*request));
    let given = PLACEMENT_LISTS
        .into_iter()
        .filter(|list| said[list].get(0).is_some());
    let compare = |list: &str| {
        let only = |all: &Json| serde_json::json!({ list: all[list] });
        difference::between(&only(&current), &only(&said), Scope::Everything)
    };
    given.flat_map(compare).collect()
}

/// Like [`placement`], but an empty list clears the setting.
fn restore_placement(
    service: &Service,
    wanted: &CreateServiceRequest,
    request: &mut UpdateServiceRequest,
) -> Vec<Difference> {
    fn replacement<T: Clone + Default + PartialEq>(existing: &[T], wanted: &[T]) -> Vec<T> {
        match wanted {
            _ if existing == wanted => Vec::new(),
            // One empty entry removes them all.
            [] => vec![T::default()],
            _ => wanted.to_vec(),
        }
    }
    request.placement_constraints = replacement(
        &service.placement_constraints,
        &wanted.placement_constraints,
    );
    request.placement_strategy =
        replacement(&service.placement_strategy, &wanted.placement_strategy);
    request
        .capacity_provider_strategy
        .clone_from(&wanted.capacity_provider_strategy);
    let lists = |all: Json| Json::from_iter(PLACEMENT_LISTS.map(|list| (list, all[list].clone())));
    difference::between(
        &lists(json(service)),
        &lists(json(wanted)),
        Scope::Everything,
    )
}

/// Normalizes a strategy to the form that describe calls return, so a second run finds no difference.
fn normalize_strategy(strategy: &PlacementStrategy) -> PlacementStrategy {
    let field = strategy
        .field
        .as_deref()
        .map(|field| match (strategy.r#type(), field) {
            ("binpack", _) => field.to_uppercase(),
            (_, "host") => "instanceId".to_owned(),
            _ => field.to_owned(),
        });
    PlacementStrategy {
        field,
        ..strategy.clone()
    }
}

/// Resolves a task definition reference to `family:revision`. A bare family means its newest revision, which may not be
/// registered yet.
pub(super) fn revision(reference: Option<&str>, current: &Current) -> String {
    let reference = last_part(reference.unwrap_or_default());
    if reference.contains(':') {
        return reference.to_owned();
    }
    let (newest, next) = (current.newest.get(reference), current.next.get(reference));
    let revision = match (newest, next) {
        (Some(newest), Some(next)) if super::content(newest) != super::content(next) => Some(next),
        (Some(newest), _) => Some(newest),
        (None, next) => next,
    };
    revision.map_or_else(|| reference.to_owned(), Revision::name)
}

/// Returns the updatable settings of a service's load balancers.
fn alternates(balancers: &[LoadBalancer]) -> Json {
    let each = balancers.iter().map(|balancer| {
        let mut advanced = balancer.advanced_configuration.clone().unwrap_or_default();
        advanced.alternate_target_group_arn = advanced
            .alternate_target_group_arn
            .map(|arn| target_group_name(&arn).to_owned());
        serde_json::json!({"advancedConfiguration": advanced})
    });
    serde_json::json!({"loadBalancers": each.collect::<Json>()})
}

fn balancer(balancer: &LoadBalancer) -> Json {
    let group = balancer.target_group_arn.as_deref().unwrap_or_default();
    serde_json::json!({
        "targetGroup": target_group_name(group),
        "containerName": balancer.container_name,
        "containerPort": balancer.container_port,
    })
}
