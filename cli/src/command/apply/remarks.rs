//! Reports what a plan leaves alone, and its effects that the list of changes does not show.

use super::Plan;
use super::found::Found;
use super::plan::{self, Action, Change};
use super::project::Project;

pub(super) fn print(project: &Project, Plan { found, changes, .. }: &Plan) {
    let schedules = project
        .record
        .names("schedule")
        .filter(|name| found.schedules.contains_key(*name))
        .map(|name| ("schedule", name.to_owned()));
    let services =
        plan::prune::unnamed_services(project, found).map(|(name, _)| ("service", name.clone()));
    for (kind, name) in services
        .chain(schedules)
        .chain(plan::prune::listeners(project, found).map(|(name, _)| ("listener", name)))
    {
        if !changes
            .iter()
            .any(|change| change.kind == kind && change.name == name)
        {
            eprintln!("{kind} {name} is not in the file and was kept; use `--prune` to delete it");
        }
    }
    let moves_port = |change: &&Change| {
        change.kind == "service"
            && change
                .differences
                .iter()
                .any(|field| field.path.ends_with("containerPort"))
    };
    for change in changes.iter().filter(moves_port) {
        eprintln!(
            "warning: a container port of {} changes, so requests to it can fail until a new task is ready",
            change.name
        );
    }
    for remark in kept_settings(project, found, changes) {
        eprintln!("{remark}");
    }
    for name in &found.scaled {
        eprintln!("note: auto scaling manages the desired count of {name}");
    }
    let is_tcp = |change: &&Change| matches!(&change.action, Action::CreateListener(request) if request.protocol() == "TCP" && request.attributes.is_empty());
    let listeners = Vec::from_iter(
        changes
            .iter()
            .filter(is_tcp)
            .map(|change| change.name.as_str()),
    );
    if project.is_compose && !listeners.is_empty() {
        eprintln!(
            "note: {}: the application sees the load balancer's address; for the client's, use --host, `app_protocol: http` or `mode: host`",
            listeners.join(", ")
        );
    }
}

/// A service keeps the settings that its Compose file omits, even if a new service would get safer ones.
pub(super) fn kept_settings(project: &Project, found: &Found, changes: &[Change]) -> Vec<String> {
    let mut remarks = Vec::new();
    for Change { name, action, .. } in changes.iter().filter(|_| project.is_compose) {
        let service = found
            .services
            .get(name)
            .filter(|service| service.scheduling_strategy() != "DAEMON");
        let (Action::UpdateService(update), Some(service)) = (action, service) else {
            continue;
        };
        let [wanted, current] = [
            &update.deployment_configuration,
            &service.deployment_configuration,
        ]
        .map(|settings| settings.clone().unwrap_or_default());
        if wanted.minimum_healthy_percent.is_none() && current.maximum_percent == Some(100) {
            remarks.push(format!("note: {name} still stops its old tasks first; to avoid that, set `deploy.update_config.order: start-first`"));
        }
        if wanted.deployment_circuit_breaker.is_none()
            && !current
                .deployment_circuit_breaker
                .is_some_and(|breaker| breaker.enable())
        {
            remarks.push(format!("warning: {name} does not roll back a failed deployment; set `deploy.update_config.failure_action: rollback`"));
        }
    }
    remarks
}
