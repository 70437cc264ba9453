//! Decides whether a resource's wait is over.

use std::collections::BTreeMap;
use std::time::Duration;

use roadstead_core::health::{self, Health, Traffic};
use roadstead_core::id::{ClusterName, ServiceId, ServiceName};
use roadstead_core::state::document::stack::{Stack, Status};
use roadstead_core::state::document::{self, acme};
use roadstead_core::state::service::{RolloutState, Service, ServiceStatus};
use roadstead_core::{ClusterState, Timestamp, arn};
use serde_json::Value;

use crate::resource::{Wait, Waiting};

/// As in AWS.
const TIMEOUT: Duration = Duration::from_hours(3);
/// A new service may crash until the others in its stack have started.
const FIRST_START_TIMEOUT: Duration = Duration::from_mins(5);
const MAX_FAILED_TASKS: u32 = 3;
/// A load balancer that does not answer must not hold up the stack.
const PORT_TIMEOUT: Duration = Duration::from_secs(1);

/// Everything outside a stack on which its next steps depend.
#[derive(Clone, Copy)]
#[allow(missing_debug_implementations, reason = "it holds a closure")]
pub struct World<'a> {
    pub state: &'a ClusterState,
    pub now: Timestamp,
    /// Returns why a load balancer cannot open a port.
    pub port_error: &'a (dyn Fn(u16) -> Option<String> + Sync),
    /// Whether every load balancer has the current routing table.
    pub is_routed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Readiness {
    /// With the attributes that are only known now.
    Ready(BTreeMap<String, Value>),
    /// With the cause, if it is more than the usual delay.
    Pending(Option<String>),
    Failed(String),
}

const READY: Readiness = Readiness::Ready(BTreeMap::new());

pub(crate) fn check(world: World<'_>, waiting: &Waiting, is_rollback: bool) -> Readiness {
    let elapsed = world.now.since(waiting.since);
    let readiness = match &waiting.wait {
        Wait::Deployment {
            service,
            deployment,
        } => match find_service(world.state, service) {
            Some(service) => of_deployment(world, service, deployment, elapsed),
            None => Readiness::Failed("The service was deleted.".to_owned()),
        },
        Wait::ServiceDeletion { service } => {
            find_service(world.state, service).map_or(READY, |_| Readiness::Pending(None))
        }
        Wait::Port(port) => match (world.port_error)(*port) {
            Some(error) => {
                Readiness::Failed(format!("A load balancer cannot open port {port}: {error}"))
            }
            None if world.is_routed || elapsed > PORT_TIMEOUT => READY,
            None => Readiness::Pending(None),
        },
        Wait::Certificate(certificate) => of_certificate(world.state, certificate),
        Wait::NestedStack(id) => match find_stack(world.state, id) {
            Some(stack) => of_nested_stack(stack, is_rollback),
            None => Readiness::Failed("The nested stack was deleted.".to_owned()),
        },
        Wait::NestedDeletion(id) => match find_stack(world.state, id) {
            Some(stack) if stack.status == Status::DeleteFailed => {
                Readiness::Failed(stack.reason.unwrap_or_default())
            }
            Some(stack) => Readiness::Pending(stack.waiting.map(|(_, cause)| cause)),
            None => READY,
        },
        Wait::Unused => Readiness::Pending(None),
    };

    match readiness {
        Readiness::Pending(cause) if elapsed > TIMEOUT => Readiness::Failed(format!(
            "The resource did not stabilize within 3 hours. {}",
            cause.unwrap_or_default()
        )),
        other => other,
    }
}

/// Finds a stack by its ID, unless it was deleted.
pub(crate) fn find_stack(state: &ClusterState, id: &str) -> Option<Stack> {
    crate::lookup::stack(state, id)
        .ok()?
        .filter(|stack| stack.status != Status::DeleteComplete)
}

fn find_service<'a>(state: &'a ClusterState, service_arn: &str) -> Option<&'a Service> {
    let mut parts = service_arn.rsplit('/');
    let (service, cluster) = (
        ServiceName::new(parts.next()?),
        ClusterName::new(parts.next()?),
    );
    let service = state.services.get(&ServiceId { cluster, service })?;
    (service.status != ServiceStatus::Inactive).then_some(service)
}

fn of_deployment(world: World<'_>, service: &Service, id: &str, elapsed: Duration) -> Readiness {
    let row = health::service(world.state, service, Traffic::default(), world.now);
    let (health, reason) = row.map_or((Health::Down, None), |row| (row.health, row.reason));

    let past = service.history.iter().map(|past| &past.deployment);
    let mut all = service.deployments.iter().chain(past);
    let Some(deployment) = all.find(|deployment| deployment.id.to_string() == id) else {
        return Readiness::Failed(format!(
            "Service {} no longer has the deployment {id}.",
            service.id.service
        ));
    };

    let mut cause = reason.unwrap_or_default();
    if let Some(failure) = deployment
        .newest_failure
        .as_ref()
        .filter(|failure| !cause.contains(failure.trim_end_matches('.')))
    {
        cause = format!("{cause} {failure}").trim_start().to_owned();
    }

    let retries_forever = service
        .spec
        .deployment_configuration
        .circuit_breaker
        .is_some_and(|breaker| breaker.retry_first_deployment);
    let never_starts = retries_forever
        && service.completed.is_empty()
        && deployment.failed_tasks >= MAX_FAILED_TASKS
        && elapsed > FIRST_START_TIMEOUT;
    if deployment.failure.is_some()
        || deployment.rollout_state == RolloutState::Failed
        || never_starts
    {
        return Readiness::Failed(format!(
            "The deployment of service {} failed. {cause}",
            service.id.service
        ));
    }

    // A later deployment, as from `ctl service restart`, takes the place of the stack's.
    let is_complete = service.primary().rollout_state == RolloutState::Completed;
    match health {
        Health::Healthy | Health::Idle | Health::Degraded if is_complete => READY,
        Health::Down | Health::Degraded => Readiness::Pending(Some(cause)),
        Health::Healthy | Health::Idle | Health::Changing => {
            Readiness::Pending(service.problem.clone())
        }
    }
}

fn of_certificate(state: &ClusterState, certificate: &str) -> Readiness {
    match document::find::<acme::Order>(state, arn::short_name(certificate)) {
        // A validation over HTTP needs the stack's listener.
        Ok(Some(order)) if order.issued || order.dns.is_none() => READY,
        Ok(Some(order)) => {
            let waiting = || {
                "The certificate waits for its DNS validation. See `ctl certificate list`."
                    .to_owned()
            };
            Readiness::Pending(Some(order.failure.unwrap_or_else(waiting)))
        }
        _ => Readiness::Failed("The certificate was deleted.".to_owned()),
    }
}

/// A nested stack delays its clean-up until the outer one has succeeded, so that it can still roll back.
fn of_nested_stack(stack: Stack, is_rollback: bool) -> Readiness {
    let is_ready = match stack.status {
        Status::CreateComplete | Status::UpdateComplete => true,
        Status::UpdateCompleteCleanupInProgress => !is_rollback,
        Status::UpdateRollbackCompleteCleanupInProgress | Status::UpdateRollbackComplete => {
            is_rollback
        }
        _ => false,
    };
    if is_ready {
        let outputs = stack.outputs.into_iter().map(|output| {
            (
                format!("Outputs.{}", output.output_key),
                output.output_value.into(),
            )
        });
        return Readiness::Ready(outputs.collect());
    }

    let is_under_way = match stack.status {
        Status::CreateInProgress | Status::UpdateInProgress => true,
        status => is_rollback && status.is_active(),
    };
    if is_under_way {
        Readiness::Pending(stack.waiting.map(|(_, cause)| cause))
    } else {
        Readiness::Failed(
            stack
                .reason
                .unwrap_or_else(|| format!("The nested stack is {}.", stack.status.name())),
        )
    }
}
