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

pub(crate) use agent::{Agents, ContainerRequests};
pub(crate) use load_balancer::LoadBalancers;
pub(crate) use logs::LogRelay;
pub(crate) use streams::{Half, StreamRelay};
