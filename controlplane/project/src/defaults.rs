//! The defaults of services that a project or `ctl` creates. Services that are created through the AWS API keep ECS's defaults.

pub use roadstead_core::state::service::DAEMON_HEALTHY_PERCENT;
use roadstead_proto::ecs::{CreateServiceRequest, DeploymentCircuitBreaker, Service};
use roadstead_proto::elb::Matcher;

pub const DAEMON: &str = "DAEMON";

/// Longer than most applications take to crash after they have opened their port.
pub(crate) const MIN_READY_SECONDS: i32 = 10;

/// Fills in the settings that keep a broken release from replacing a working one, unless the request sets them.
pub fn add_safety(request: &mut CreateServiceRequest) {
    add_safety_with(request, MIN_READY_SECONDS);
}

pub(crate) fn add_safety_with(request: &mut CreateServiceRequest, min_ready_seconds: i32) {
    let is_daemon = request.scheduling_strategy() == DAEMON;
    let configuration = request.deployment_configuration.get_or_insert_default();
    if is_daemon {
        configuration
            .minimum_healthy_percent
            .get_or_insert(DAEMON_HEALTHY_PERCENT);
    }
    configuration
        .min_ready_seconds
        .get_or_insert(min_ready_seconds);
    configuration
        .deployment_circuit_breaker
        .get_or_insert_with(|| DeploymentCircuitBreaker {
            enable: Some(true),
            rollback: Some(true),
            retry_first_deployment: Some(true),
            ..DeploymentCircuitBreaker::default()
        });
}

/// Returns the desired count of a new service. A daemon has none.
#[must_use]
pub fn first_count(file: &CreateServiceRequest) -> Option<i32> {
    (file.scheduling_strategy() != DAEMON).then(|| file.desired_count.unwrap_or(1))
}

/// Returns the name of the target group that `ctl service expose` creates for a port.
#[must_use]
pub fn exposed_group_name(service: &Service, port: i32) -> String {
    let cluster = crate::arn::last_part(service.cluster_arn());
    format!("{cluster}-{}-{port}", service.service_name())
}

/// Returns the matcher of a health check on `/` that the user did not ask for. An application may answer there with a redirect, a
/// login page or 404, so only a server error counts as a failure.
#[must_use]
pub fn any_but_server_errors() -> Matcher {
    Matcher {
        http_code: Some("200-499".to_owned()),
        ..Matcher::default()
    }
}
