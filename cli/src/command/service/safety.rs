//! The safe defaults of services that `ctl` creates, and the server's warnings about unsafe settings.
//!
//! Services that are created through the AWS API keep ECS's defaults.

use roadstead_client::proto::ecs::{CreateServiceRequest, DeploymentCircuitBreaker, Service};
use roadstead_client::proto::elb::Matcher;
use roadstead_core::wording;

use crate::command::placement::DAEMON;

/// Longer than most applications take to crash after they have opened their port.
const MIN_READY_SECONDS: i32 = 10;

/// Fills in the settings that keep a broken release from replacing a working one, unless the request sets them.
pub(in crate::command) fn add_defaults(request: &mut CreateServiceRequest) {
    if request.scheduling_strategy() == DAEMON {
        return;
    }
    let configuration = request.deployment_configuration.get_or_insert_default();
    configuration
        .min_ready_seconds
        .get_or_insert(MIN_READY_SECONDS);
    configuration
        .deployment_circuit_breaker
        .get_or_insert_with(|| DeploymentCircuitBreaker {
            enable: Some(true),
            rollback: Some(true),
            retry_first_deployment: Some(true),
            ..DeploymentCircuitBreaker::default()
        });
}

/// Returns the matcher of a health check on `/` that the user did not ask for. An application may answer there with a redirect, a
/// login page or 404, so only a server error counts as a failure.
pub(in crate::command) fn any_but_server_errors() -> Matcher {
    Matcher {
        http_code: Some("200-499".to_owned()),
        ..Matcher::default()
    }
}

/// Prints the warnings that the server recorded when the service's newest deployment began.
pub(in crate::command) fn print_warnings(service: Option<&Service>) {
    let Some(service) = service else { return };
    let began = service.deployments.first().and_then(|one| one.created_at);
    let events = service
        .events
        .iter()
        .filter(|event| event.created_at == began);
    for warning in events.filter_map(|event| wording::warning(event.message())) {
        eprintln!("warning: service {}: {warning}", service.service_name());
    }
}
