//! Reports the resources that a plan leaves unchanged, and side effects that its list of changes does not show.

use std::collections::BTreeSet;
use std::path::Path;

use roadstead_core::state::document::project::ResourceKind;
use roadstead_core::state::release::Kind;
use roadstead_core::state::task_definition::host_access::host_path_owner;
use roadstead_proto::elb;

use super::{lost_routes, prune, restrictions};
use crate::defaults::DAEMON;
use crate::storage::{host_paths, shared_volumes};
use crate::{Action, Change, Current, Spec};

/// Returns the notes and warnings that the user sees before anything changes.
#[must_use]
pub fn remarks(project: &Spec, current: &Current, changes: &[Change]) -> Vec<String> {
    let mut remarks = leftovers(project, current, changes);
    remarks.extend(
        changes
            .iter()
            .filter_map(|change| outage(project, current, change)),
    );
    remarks.extend(
        changes
            .iter()
            .filter_map(|change| lost_default(current, change)),
    );
    remarks.extend(lost_routes::warnings(project, current, changes));
    remarks.extend(abandoned_volumes(project, current, changes));
    remarks.extend(abandoned_folders(project, current));
    remarks.extend(kept_settings(project, current, changes));
    for change in changes.iter().filter(|change| change.opens) {
        let targets = Vec::from_iter(restrictions::groups_behind(current, change)).join(", ");
        remarks.extend((!targets.is_empty()).then(|| {
            format!(
                "warning: {} {} will admit more clients to {targets}",
                change.kind, change.name
            )
        }));
    }
    remarks.extend(restrictions::bypasses(project, current, changes));
    remarks.extend(
        current
            .scaled
            .iter()
            .map(|name| format!("note: auto scaling manages the desired count of {name}")),
    );
    let is_tcp = |change: &&Change| match &change.action {
        Action::CreateListener(request) => {
            request.protocol() == "TCP" && request.attributes.is_empty()
        }
        _ => false,
    };
    let listeners = Vec::from_iter(
        changes
            .iter()
            .filter(is_tcp)
            .map(|change| change.name.as_str()),
    );
    if project.policy.names_resources && !listeners.is_empty() {
        remarks.push(format!(
            "note: {}: a TCP listener has no request metrics and no rollback on HTTP errors, and the application sees the load \
             balancer's address; for an HTTP service, set `app_protocol: http` on the port, or pass --host",
            listeners.join(", ")
        ));
    }
    remarks
}

fn leftovers(project: &Spec, current: &Current, changes: &[Change]) -> Vec<String> {
    if project.rollback.is_some() || !project.only.is_empty() {
        return Vec::new();
    }
    let services = prune::services_not_in_file(project, current)
        .map(|(name, _)| (Kind::Service, name.clone()));
    let schedules = project
        .record
        .names(ResourceKind::Schedule)
        .filter(|name| current.schedules.contains_key(*name));
    services
        .chain(schedules.map(|name| (Kind::Schedule, name.to_owned())))
        .chain(prune::listeners(project, current).map(|(name, _)| (Kind::Listener, name)))
        .filter(|(kind, name)| {
            !changes
                .iter()
                .any(|change| change.kind == *kind && change.name == *name)
        })
        .map(|(kind, name)| {
            format!("{kind} {name} is not in the file and was kept; use `--prune` to delete it")
        })
        .collect()
}

/// Names the volumes that the file stops using. A release that puts an empty volume in the place of one is rejected instead.
fn abandoned_volumes(project: &Spec, current: &Current, changes: &[Change]) -> Vec<String> {
    let mounted = BTreeSet::from_iter(project.task_definitions.iter().flat_map(shared_volumes));
    // The volumes of a revision that is not in the file, as in a rollback, are unknown.
    let is_replaced = |change: &&Change| match change.action {
        Action::DeleteService => project.rollback.is_none(),
        Action::UpdateService(_) => project
            .service(&change.name)
            .is_some_and(|service| project.definition_of(service).is_some()),
        _ => false,
    };
    let mut remarks = Vec::new();
    for Change { name, .. } in changes.iter().filter(is_replaced) {
        let written = current.written_data.get(name).into_iter().flatten();
        remarks.extend(written.filter(|volume| !volume.starts_with('/') && !mounted.contains(volume.as_str())).map(|volume| {
            format!(
                "warning: {name} has its files in volume {volume}, which the new release does not mount; the volume is kept, and \
                 to use its files, mount a volume with `name: {volume}`"
            )
        }));
    }
    remarks
}

/// Each source of a delegated project has its own folder, so changing `./data` to `./data/db` does not keep the files.
fn abandoned_folders(project: &Spec, current: &Current) -> BTreeSet<String> {
    let mounted = BTreeSet::from_iter(
        project
            .task_definitions
            .iter()
            .flat_map(host_paths)
            .map(|(path, _)| path),
    );
    let earlier = project
        .task_definitions
        .iter()
        .filter_map(|definition| current.newest.get(definition.family()));
    let volumes = earlier.flat_map(|revision| &revision.task_definition.volumes);
    volumes
        .filter_map(|volume| volume.host.as_ref()?.source_path.as_ref())
        .filter(|path| host_path_owner(path).is_some() && !mounted.contains(Path::new(path)))
        .map(|path| format!("warning: {path} is no longer mounted; its files stay on the host, and a mount with another source does not get them"))
        .collect()
}

/// Warns about a change during which a running service cannot answer.
fn outage(project: &Spec, current: &Current, change: &Change) -> Option<String> {
    let name = &change.name;
    let service = current
        .services
        .get(name)
        .filter(|service| service.running_count() > 0)?;
    let update = match &change.action {
        Action::UpdateService(update) => update,
        Action::DeleteService if !change.is_final => {
            return Some(format!(
                "warning: {name} stops before its replacement starts, because they cannot share their data or ports"
            ));
        }
        _ => return None,
    };
    if change
        .differences
        .iter()
        .any(|field| field.path.ends_with("containerPort"))
    {
        return Some(format!(
            "warning: a container port of {name} changes, so requests to it can fail until a new task is ready"
        ));
    }
    let settings = [
        &update.deployment_configuration,
        &service.deployment_configuration,
    ];
    let minimum = settings
        .into_iter()
        .flatten()
        .find_map(|settings| settings.minimum_healthy_percent);
    let deploys = change
        .differences
        .iter()
        .any(|field| field.path == "taskDefinition" || field.path.starts_with("loadBalancers"));
    let setting = if project.policy.deploys_before_routing {
        "`deploy.update_config.order: start-first`"
    } else {
        "`minimumHealthyPercent: 100` and `maximumPercent: 200`"
    };
    let is_one_at_a_time =
        service.scheduling_strategy() == DAEMON || has_several_replicas(project, name);
    (deploys && minimum == Some(0) && !is_one_at_a_time).then(|| {
        format!(
            "warning: {name} is unavailable during its deployment, because its old tasks stop first; if two of its tasks can \
             safely run at once, which those of a database cannot, set {setting}"
        )
    })
}

fn has_several_replicas(project: &Spec, name: &str) -> bool {
    let service = project
        .service(name)
        .filter(|service| service.desired_count() > 1);
    service
        .and_then(|service| project.definition_of(service))
        .into_iter()
        .flat_map(|definition| &definition.volumes)
        .flat_map(|volume| &volume.docker_volume_configuration)
        .any(|volume| roadstead_core::state::volume::policy::is_per_replica(&volume.labels))
}

/// Warns if a listener's default action stops forwarding, as when `--host` takes over the published port 80.
fn lost_default(current: &Current, change: &Change) -> Option<String> {
    let Action::ModifyListener(request) = &change.action else {
        return None;
    };
    let (listener, _) = current.listener(&change.name)?;
    let has = |actions: &[elb::Action], kind| actions.iter().any(|action| action.r#type() == kind);
    (has(&listener.default_actions, "forward") && has(&request.default_actions, "fixed-response"))
        .then(|| {
            format!(
                "warning: listener {} stops forwarding requests that match no rule, such as those to an IP address or another host name",
                change.name
            )
        })
}

/// A resource keeps the settings that no file has declared, even if a new one would get safer ones.
fn kept_settings(project: &Spec, current: &Current, changes: &[Change]) -> Vec<String> {
    let mut remarks = Vec::new();
    for Change {
        kind, name, kept, ..
    } in changes.iter().filter(|change| !change.kept.is_empty())
    {
        let fields =
            Vec::from_iter(kept.iter().map(|path| crate::difference::label(path))).join(", ");
        remarks.push(format!(
            "note: {kind} {name} keeps settings that differ from the file: {fields}"
        ));
    }

    for Change { name, action, .. } in changes
        .iter()
        .filter(|_| project.policy.resets_omitted_fields)
    {
        let service = current
            .services
            .get(name)
            .filter(|service| service.scheduling_strategy() != DAEMON);
        let (Action::UpdateService(update), Some(service)) = (action, service) else {
            continue;
        };
        let [wanted, existing] = [
            &update.deployment_configuration,
            &service.deployment_configuration,
        ]
        .map(|settings| settings.clone().unwrap_or_default());
        if wanted.deployment_circuit_breaker.is_none()
            && !existing
                .deployment_circuit_breaker
                .is_some_and(|breaker| breaker.enable())
        {
            remarks.push(format!("warning: {name} does not roll back as soon as its new tasks fail; set `deploy.update_config.failure_action: rollback`"));
        }
    }
    remarks
}
