//! The default health check of `ctl`, and the server's warnings about unsafe settings.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::{Service, TaskDefinition};
use roadstead_core::wording;

use super::find;
use crate::command::deploy::task_definition;

const STOP_FIRST: &str = "if two copies cannot run at once, stop the old task first: set `deploy.update_config.order: stop-first` in a \
                          Compose file, or run `ctl service update` with `--minimum-healthy-percent 0 --maximum-percent 100`";

/// Prints the warnings that the server recorded when the service's newest deployment began.
pub(in crate::command) fn print_warnings(service: Option<&Service>) {
    let Some(service) = service else { return };
    let began = service
        .deployments
        .first()
        .and_then(|deployment| deployment.created_at);
    let events = service
        .events
        .iter()
        .filter(|event| event.created_at == began);
    for warning in events.filter_map(|event| wording::warning(event.message())) {
        eprintln!("warning: service {}: {warning}", service.service_name());
    }
}

/// Warns if a deployment stops a service's only task first. Several replicas may be replaced in turn.
pub(super) fn announce_gap(service: &Service) {
    let stops_first = service
        .deployment_configuration
        .as_ref()
        .is_some_and(|configuration| configuration.minimum_healthy_percent == Some(0));
    let replaces = matches!(&service.deployments[..], [primary, _, ..] if primary.rollout_state() != "COMPLETED");
    if stops_first && service.desired_count() == 1 && replaces {
        eprintln!(
            "warning: {} is unavailable during its deployment, because its old tasks stop first",
            service.service_name()
        );
    }
}

/// Ends the error of a failed rollout with a hint, if the new task may have exited because the old one still ran.
pub(in crate::command) async fn suggest_stop_first(
    connection: &Connection,
    name: &str,
    error: Error,
) -> Error {
    // The hint is optional, so a failed request leaves the error as it is.
    if error.to_string().contains("container in task exited")
        && let Ok(service) = find(connection, name).await
        && let Ok(definition) = task_definition::get(connection, service.task_definition()).await
    {
        return with_stop_first(error, &service, &definition);
    }
    error
}

fn with_stop_first(error: Error, service: &Service, definition: &TaskDefinition) -> Error {
    let configuration = service.deployment_configuration.as_ref();
    let starts_first =
        configuration.is_some_and(|configuration| configuration.maximum_percent() >= 200);
    // A first deployment has no old task.
    let has_old_task = service.running_count() > 0
        && !matches!(service.deployments.as_slice(), [only] if only.rollout_state() != "COMPLETED");
    let mut containers = definition.container_definitions.iter();
    let has_clients = !service.load_balancers.is_empty()
        || containers.any(|container| !container.port_mappings.is_empty())
        || definition
            .roadstead
            .as_ref()
            .is_some_and(|task| !task.exposed_ports.is_empty());

    let applies = service.desired_count() == 1 && starts_first && has_old_task && !has_clients;
    let Some(report) = error.report().filter(|_| applies) else {
        return error;
    };
    let message = report.trim_start_matches("error: ");
    Error::Ended {
        code: error.exit_code(),
        failure: Some(format!("{message}\nhint: {STOP_FIRST}")),
    }
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::ecs::{
        ContainerDefinition, Deployment, DeploymentConfiguration, LoadBalancer, PortMapping,
    };

    use super::*;

    /// Returns the report for a rolled back bot, after a change of its settings.
    fn report(change: fn(&mut Service, &mut ContainerDefinition)) -> String {
        let mut service = Service {
            desired_count: Some(1),
            running_count: Some(1),
            deployments: vec![Deployment::default(); 2],
            deployment_configuration: Some(DeploymentConfiguration {
                maximum_percent: Some(200),
                ..DeploymentConfiguration::default()
            }),
            ..Service::default()
        };
        let mut container = ContainerDefinition::default();
        change(&mut service, &mut container);
        let definition = TaskDefinition {
            container_definitions: vec![container],
            ..TaskDefinition::default()
        };

        let error = Error::RolledBack {
            service: "bot".to_owned(),
            reason: "Essential container in task exited".to_owned(),
        };
        let error = with_stop_first(error, &service, &definition);
        assert_eq!(error.exit_code(), 5);
        error.report().unwrap()
    }

    #[test]
    fn a_singleton_that_exits_beside_its_old_task_gets_the_hint_to_stop_first() {
        let report = report(|_, _| {});
        assert!(
            report.starts_with("error: rollout of service bot"),
            "{report}"
        );
        assert!(
            report.contains("`ctl why bot`") && report.ends_with(STOP_FIRST),
            "{report}"
        );
    }

    #[test]
    fn other_services_get_no_hint_to_stop_first() {
        let reports = [
            report(|service, _| service.desired_count = Some(2)),
            report(|service, _| service.running_count = Some(0)),
            report(|service, _| service.deployments.truncate(1)),
            report(|service, _| service.load_balancers.push(LoadBalancer::default())),
            report(|_, container| container.port_mappings.push(PortMapping::default())),
            report(|service, _| {
                let configuration = service.deployment_configuration.as_mut().unwrap();
                configuration.maximum_percent = Some(100);
            }),
        ];
        for report in reports {
            assert!(!report.contains("stop-first"), "{report}");
        }
    }
}
