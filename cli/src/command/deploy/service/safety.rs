//! The default health check of `ctl`, and the server's warnings about unsafe settings.

use roadstead_client::proto::ecs::Service;
use roadstead_core::wording;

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
    if stops_first && service.desired_count() == 1 && service.deployments.len() > 1 {
        eprintln!(
            "warning: {} is unavailable during its deployment, because its old tasks stop first",
            service.service_name()
        );
    }
}
