//! Decides whether a resource's wait is over.

use std::collections::BTreeMap;
use std::time::Duration;

use roadstead_core::health::{self, Health, Traffic};
use roadstead_core::id::{ClusterName, DeploymentId, ServiceId, ServiceName};
use roadstead_core::state::document::project::express;
use roadstead_core::state::document::stack::{Stack, Status};
use roadstead_core::state::document::{self, acme};
use roadstead_core::state::release::{self, Cause};
use roadstead_core::state::service::{Service, ServiceStatus};
use roadstead_core::verdict::{self, Change, Verdict, Witness};
use roadstead_core::{ClusterState, Timestamp, arn};
use serde_json::Value;

use crate::resource::{Wait, Waiting};

/// As in AWS.
const TIMEOUT: Duration = Duration::from_hours(3);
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
    pub witness: Witness<'a>,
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
            Some(service) => {
                return of_deployment(
                    world,
                    service,
                    DeploymentId::parse(deployment),
                    waiting.since,
                );
            }
            None => Readiness::Failed("The service was deleted.".to_owned()),
        },
        Wait::ServiceDeletion { service } => {
            find_service(world.state, service).map_or(READY, |_| Readiness::Pending(None))
        }
        Wait::Release(service) => match find_service(world.state, service) {
            Some(service) => of_release(world.state, &service.id, waiting.since),
            None => Readiness::Failed("The service was deleted.".to_owned()),
        },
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

/// Judges a service that is complete as a resource. Its tasks may start to crash while the stack waits for others, and a new health
/// check of its target group deploys it too.
pub(crate) fn of_finished_service(world: World<'_>, stack: &Stack, service_arn: &str) -> Readiness {
    let own = find_service(world.state, service_arn).and_then(|service| {
        let all = service
            .all_deployments(world.now)
            .map(|(deployment, _)| deployment);
        let mut recent = all.take_while(|deployment| deployment.created_at >= stack.updated_at);
        let own = recent.find(|deployment| {
            deployment.request_id.as_ref() == Some(&stack.operation.id) && !deployment.rolls_back
        })?;
        Some(of_deployment(world, service, Some(own.id), own.created_at))
    });
    own.unwrap_or(READY)
}

fn of_deployment(
    world: World<'_>,
    service: &Service,
    deployment: Option<DeploymentId>,
    began: Timestamp,
) -> Readiness {
    let change = Change {
        service: &service.id,
        deployment,
        began,
        progress_timeout: None,
    };
    match verdict::judge(world.state, change, world.witness, world.now) {
        Verdict::Succeeded => READY,
        // A rollback of the stack would work against the pipeline that has deployed since.
        Verdict::Failed(failure) if failure.cause == Cause::Replaced && deployment.is_some() => {
            of_deployment(world, service, None, began)
        }
        Verdict::Failed(failure) => Readiness::Failed(format!(
            "The deployment of service {} failed: {}.",
            failure.name,
            failure.reason.trim_end_matches('.')
        )),
        // As in AWS, the clean-up must not delete what the old tasks use.
        Verdict::Waiting(wait) | Verdict::Retiring(wait) => {
            Readiness::Pending(Some(format!("It waits for {wait}.")))
        }
        Verdict::Running => {
            let row = health::service(world.state, service, Traffic::default(), world.now);
            let cause = row
                .filter(|row| matches!(row.health, Health::Down | Health::Degraded))
                .and_then(|row| row.reason);
            Readiness::Pending(cause.or_else(|| service.problem.clone()))
        }
    }
}

/// An update that changes nothing starts no release, so one that ended before the wait `began` does not count.
fn of_release(state: &ClusterState, service: &ServiceId, began: Timestamp) -> Readiness {
    let newest = state
        .releases_of(&service.cluster, &express::name(service))
        .pop();
    match newest.filter(|newest| newest.finished_at.is_none_or(|end| end >= began)) {
        Some(newest) if newest.status.is_active() => Readiness::Pending(None),
        Some(newest) if newest.status != release::Status::Succeeded => {
            let reason = newest
                .failures
                .first()
                .map(|failure| failure.reason.as_str());
            Readiness::Failed(format!(
                "The deployment failed. {}",
                reason.unwrap_or_default()
            ))
        }
        _ => READY,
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

    if stack.status.is_deploying() || (is_rollback && stack.status.is_active()) {
        Readiness::Pending(stack.waiting.map(|(_, cause)| cause))
    } else {
        Readiness::Failed(
            stack
                .reason
                .unwrap_or_else(|| format!("The nested stack is {}.", stack.status.name())),
        )
    }
}
