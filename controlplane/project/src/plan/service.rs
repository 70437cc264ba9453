//! Plans service creation and updates.

use std::collections::BTreeSet;

use roadstead_core::state::document::project::TAG;
use roadstead_core::state::release::{Difference, Kind};
use roadstead_core::state::service::OptionalSetting;
use roadstead_proto::ecs::{
    AdvancedConfiguration, CreateServiceRequest, LoadBalancer, Service, Tag, UpdateServiceRequest,
};

use super::merge::{Merge, Resource};
use super::{Change, deployment, prune, revision};
use crate::defaults::{self, DAEMON};
use crate::fields::{Fields as _, root};
use crate::storage::written_data;
use crate::{Action, Current, Spec, live, normal};

pub(super) fn plan(
    project: &Spec,
    file: &CreateServiceRequest,
    current: &Current,
    routes: &[Change],
) -> Change {
    let name = file.service_name();
    let resource = Resource::new(project, current, Kind::Service, name);
    let mut declared = normal::service(file.clone());
    declared.tags.retain(|tag| tag.key() != TAG);

    let Some((service, live)) = current.services.get(name).zip(live::service(current, name)) else {
        return resource.create(
            &declared,
            Action::CreateService(creation(project, file).into()),
        );
    };
    if project.policy.rejects_foreign_services && !prune::belongs_to(service, &project.record.name)
    {
        let reason = "it exists, and does not belong to this project; choose another project or preview name";
        return Change::of(Kind::Service, name, Action::Impossible(reason.to_owned()));
    }

    let is_current = revision::is_running(file.task_definition(), live.task_definition(), current);
    let reference = if is_current {
        live.task_definition()
    } else {
        file.task_definition()
    };
    declared.task_definition = Some(revision::resolve(reference, current));
    if live.scheduling_strategy() == DAEMON || current.scaled.contains(name) {
        declared.desired_count = live.desired_count;
    }
    if project.rollback.is_none() {
        keep_alternates(&mut declared.load_balancers, &live.load_balancers);
    }

    // Only its constraint remembers which host has the files of a bind mount, unless the new revision names a host.
    let names_host = project
        .definition_of(file)
        .is_some_and(|definition| !definition.placement_constraints.is_empty());
    let mut data = current.written_data.get(name).into_iter().flatten();
    let keeps_host = project.policy.resets_omitted_fields && data.any(|data| data.starts_with('/'));
    let resource = Resource {
        defaults: default_settings(project, file).values(),
        adopted: &|path| is_adopted(path, file, service),
        retained: &|path| keeps_host && !names_host && path == "placement_constraints.sameInstance",
        ..resource
    };
    let merge = resource.merge(&declared, &live);
    let loses_target = merge.live.load_balancers.iter().any(|old| {
        !merge
            .desired
            .load_balancers
            .iter()
            .any(|new| target(new) == target(old))
    });
    if loses_target && !project.policy.deploys_before_routing && project.rollback.is_none() {
        return merge.reject("load balancers");
    }

    let mut request = update(&merge, project.rollback.is_some());
    if project.rollback.is_none() {
        // The revision's number is certain only after its registration, so `Action::pin` adds it.
        request.task_definition = Some(reference.to_owned());
    }

    // A failed deployment starts no more tasks, so a repeated release must replace it.
    let has_failed = service
        .deployments
        .first()
        .is_some_and(|primary| primary.rollout_state() == "FAILED");
    let is_repeated = has_failed || project.policy.always_deploys;
    let mut causes = deployment::moved_images(project, file, current);
    causes.extend(deployment::new_checks(file, routes));
    let is_forced = (is_repeated || !causes.is_empty())
        && merge.desired.task_definition == live.task_definition;
    request.force_new_deployment = is_forced.then_some(true);
    request.keep_images = deployment::keeps_images(project, file).then_some(true);

    let action = Action::UpdateService(request.into());
    let mut change = merge.update(action.clone());
    change.undescribed =
        revision::returning_differences(file.task_definition(), live.task_definition(), current);
    if is_forced && !matches!(change.action, Action::Impossible(_)) {
        change.action = action;
        change.undescribed.extend(causes);
        change.undescribed.extend(is_repeated.then(|| Difference {
            path: "deployment".to_owned(),
            from: has_failed.then(|| "failed".to_owned()),
            to: Some("new".to_owned()),
        }));
    }
    change
}

fn creation(project: &Spec, file: &CreateServiceRequest) -> CreateServiceRequest {
    let mut request = CreateServiceRequest {
        desired_count: defaults::first_count(file),
        ..file.clone()
    };
    defaults::add_safety_with(&mut request, project.policy.min_ready_seconds);
    if !project.record.name.is_empty() && project.rollback.is_none() {
        request.tags.push(Tag {
            key: Some(TAG.to_owned()),
            value: Some(project.record.name.clone()),
        });
    }
    request
}

/// Returns the settings that a new service would get.
fn default_settings(project: &Spec, file: &CreateServiceRequest) -> CreateServiceRequest {
    let mut data = project
        .definition_of(file)
        .into_iter()
        .flat_map(written_data);
    let (minimum, maximum) = match file.scheduling_strategy() {
        DAEMON => (defaults::DAEMON_HEALTHY_PERCENT, 100),
        _ if data.any(|data| !data.starts_with('/')) => (0, 100),
        _ => (100, 200),
    };

    let mut request = creation(project, file);
    let rollout = request.deployment_configuration.get_or_insert_default();
    rollout.minimum_healthy_percent = Some(minimum);
    rollout.maximum_percent = Some(maximum);
    request
}

fn is_adopted(path: &str, file: &CreateServiceRequest, service: &Service) -> bool {
    match path.split_once('.') {
        Some(("load_balancers", group)) => service
            .load_balancers
            .iter()
            .all(|target| defaults::exposed_group_name(service, target.container_port()) != group),
        Some(("placement_constraints", _)) => file
            .placement_constraints
            .iter()
            .any(|constraint| constraint.r#type() != "sameInstance"),
        _ => false,
    }
}

fn target(balancer: &LoadBalancer) -> (&str, &str, i32) {
    (
        balancer.target_group_arn(),
        balancer.container_name(),
        balancer.container_port(),
    )
}

/// `ctl service update --strategy` adds alternate target groups to the file's registrations.
fn keep_alternates(declared: &mut [LoadBalancer], live: &[LoadBalancer]) {
    for balancer in declared {
        let existing = live
            .iter()
            .find(|existing| existing.target_group_arn == balancer.target_group_arn);
        let Some(old) = existing.and_then(|existing| existing.advanced_configuration.clone())
        else {
            continue;
        };
        let new = balancer.advanced_configuration.take().unwrap_or_default();
        balancer.advanced_configuration = Some(AdvancedConfiguration {
            alternate_target_group_arn: new
                .alternate_target_group_arn
                .or(old.alternate_target_group_arn),
            production_listener_rule: new
                .production_listener_rule
                .or(old.production_listener_rule),
            test_listener_rule: new.test_listener_rule.or(old.test_listener_rule),
            role_arn: new.role_arn.or(old.role_arn),
        });
    }
}

fn update(merge: &Merge<CreateServiceRequest>, is_rollback: bool) -> UpdateServiceRequest {
    let (live, desired, patch) = (&merge.live, merge.desired.clone(), merge.patch.clone());

    let mut rollout = patch.deployment_configuration.unwrap_or_default();
    if let Some(whole) = desired.deployment_configuration.filter(|_| is_rollback) {
        // Without percentages, the API would choose them by the volumes of the returning revision.
        (rollout.minimum_healthy_percent, rollout.maximum_percent) =
            (whole.minimum_healthy_percent, whole.maximum_percent);
        rollout.traffic_analysis = whole.traffic_analysis;
    }

    UpdateServiceRequest {
        service: desired.service_name,
        task_definition: desired.task_definition,
        desired_count: desired
            .desired_count
            .filter(|count| live.desired_count != Some(*count)),
        deployment_configuration: Some(rollout),
        health_check_grace_period_seconds: patch.health_check_grace_period_seconds,
        platform_version: patch.platform_version,
        enable_ecs_managed_tags: patch.enable_ecs_managed_tags,
        propagate_tags: patch.propagate_tags,
        enable_execute_command: patch.enable_execute_command,
        availability_zone_rebalancing: patch.availability_zone_rebalancing,
        network_configuration: desired
            .network_configuration
            .filter(|network| live.network_configuration.as_ref() != Some(network)),
        service_connect_configuration: desired.service_connect_configuration.filter(|connect| {
            live.service_connect_configuration.as_ref() != connect.enabled().then_some(connect)
        }),
        capacity_provider_strategy: replacement(
            &live.capacity_provider_strategy,
            desired.capacity_provider_strategy,
        ),
        placement_strategy: replacement(&live.placement_strategy, desired.placement_strategy),
        placement_constraints: replacement(
            &live.placement_constraints,
            desired.placement_constraints,
        ),
        load_balancers: replacement(&live.load_balancers, desired.load_balancers),
        service_registries: replacement(&live.service_registries, desired.service_registries),
        volume_configurations: replacement(
            &live.volume_configurations,
            desired.volume_configurations,
        ),
        unset: removed_settings(merge),
        rollback: is_rollback.then_some(true),
        cluster: None,
        deployment_controller: None,
        force_new_deployment: None,
        from_task_definition: None,
        keep_images: None,
        ignore_errors: None,
        progress_timeout_ms: None,
    }
}

/// In an update, an empty list changes nothing, and one empty entry removes all entries.
fn replacement<T: Default + PartialEq>(live: &[T], desired: Vec<T>) -> Vec<T> {
    match desired.as_slice() {
        unchanged if unchanged == live => Vec::new(),
        [] => vec![T::default()],
        _ => desired,
    }
}

fn removed_settings(merge: &Merge<CreateServiceRequest>) -> Vec<String> {
    let (live, desired) = (merge.live.values(), merge.desired.values());
    let removed = live.keys().filter(|path| !desired.contains_key(*path));
    let names = BTreeSet::from_iter(
        removed.map(|path| root(path.trim_start_matches("deployment_configuration."))),
    );
    names
        .into_iter()
        .filter(|name| OptionalSetting::from_name(name).is_some())
        .map(str::to_owned)
        .collect()
}
