//! The leader's sessions with agents and load balancers. Both sides stream full state, so the next message repairs any
//! lost one.

mod agent;
mod agent_convert;
pub(crate) mod agent_file_systems;
mod agent_lifecycle;
mod agent_secrets;
pub(crate) mod agent_volumes;
mod load_balancer;
mod load_balancer_certificates;
mod load_balancer_changes;
mod load_balancer_convert;
mod load_balancer_filters;
mod load_balancer_rollouts;
mod load_balancer_rule;
mod load_balancer_sharing;
mod logs;
mod streams;

use roadstead_core::format::MIN_RUNNING_VERSION;
use tonic::Status;
use tracing::warn;

pub(crate) use agent::{AgentServices, Agents, ContainerRequests};
pub(crate) use agent_convert::task_state_change;
pub(crate) use agent_secrets::SecretSources;
pub(crate) use load_balancer::LoadBalancers;
pub(crate) use logs::LogRelay;
pub(crate) use streams::{Half, StreamRelay};

/// Logs and returns the error for an agent or load balancer that is too old. It keeps its containers or its table, and retries.
fn reject_old_version(role: &str, id: &str) -> Status {
    let message = format!(
        "{role} {id} runs a version older than {MIN_RUNNING_VERSION}, which the servers do not support; \
         install {MIN_RUNNING_VERSION} or later on its host, and run `roadstead-provision` for that role"
    );
    warn!(reason = message.as_str(), "session rejected");
    Status::failed_precondition(message)
}
