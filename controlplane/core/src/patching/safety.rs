//! When a host may be drained and rebooted. Each function returns the first reason against it.

use crate::ClusterState;
use crate::deployment::floor_and_ceiling;
use crate::display::{plain_problem, short};
use crate::fitness::passes_checks;
use crate::id::{ContainerInstanceId, ServiceId};
use crate::state::document::host_patch::HostPatch;
use crate::state::join::Role;
use crate::state::service::ServiceStatus;

/// A server, agent or load balancer, as the leader sees it.
#[derive(Debug, Clone)]
pub struct RoleStatus {
    pub role: Role,
    pub id: String,
    /// Equal for the roles of one host, and empty if unknown.
    pub machine: String,
    /// Whether an agent has an update command and a reboot command.
    pub has_commands: bool,
    /// Names the role, and says why it is unhealthy.
    pub trouble: Option<String>,
}

/// A role whose host is unknown may be on any.
pub(super) fn roles_on<'a>(
    roles: &'a [RoleStatus],
    host: &ContainerInstanceId,
) -> impl Iterator<Item = &'a RoleStatus> {
    let agent = roles.iter().find(|role| role.id == host.as_str());
    let machine = agent.map_or("", |agent| &agent.machine);
    roles.iter().filter(move |role| {
        machine.is_empty() || role.machine.is_empty() || role.machine == machine
    })
}

/// Returns why a host cannot be patched even in a healthy cluster.
#[must_use]
pub fn exclusion(
    state: &ClusterState,
    roles: &[RoleStatus],
    host: &ContainerInstanceId,
) -> Option<String> {
    let all = |kind| roles.iter().filter(|role| role.role == kind).count();
    let here = |kind| {
        roles_on(roles, host)
            .filter(|role| role.role == kind)
            .count()
    };
    let reason = if !roles
        .iter()
        .any(|role| role.id == host.as_str() && role.has_commands)
    {
        "its agent has no update_command and reboot_command"
    } else if 2 * here(Role::Server) >= all(Role::Server) {
        "the control plane would lose its quorum, which needs three servers to survive a reboot"
    } else if here(Role::LoadBalancer) >= all(Role::LoadBalancer).max(1) {
        "it runs the only load balancer"
    } else if here(Role::Agent) > 1 {
        "it runs several agents, or shares its host name and machine ID with another host"
    } else {
        return interrupted_service(state, host);
    };
    Some(reason.to_owned())
}

/// The scheduler keeps a service's minimum during a drain, but the move of a volume stops its tasks, and a host path does not move.
fn interrupted_service(state: &ClusterState, host: &ContainerInstanceId) -> Option<String> {
    state.live_tasks_on(host).find_map(|task| {
        let service = state.service_of(task).filter(|service| !service.spec.settings.is_daemon())?;
        let (definition, id) = (state.task_definitions.get(&task.task_definition)?, &service.id);
        if let (Some(path), None) = (definition.content.writable_host_path(), &service.pinned_to) {
            return Some(format!("service {id} would move without its files in {path}; add the placement constraint sameInstance, or drain the host yourself"));
        }
        let (minimum, _) = floor_and_ceiling(service.spec.desired_count, service.spec.deployment_configuration);
        let must_stop = service.pinned_to.is_some() || !definition.shared_volumes(&task.cluster, None).is_empty();
        (must_stop && minimum > 0).then(|| format!("service {id} would stop, because its data is there; set its minimum healthy percent to 0 to allow that"))
    })
}

pub(super) fn unhealthy_role(run: &HostPatch, roles: &[RoleStatus]) -> Option<String> {
    let missing = run
        .roles
        .iter()
        .find(|id| roles.iter().all(|role| role.id != **id));
    let missing =
        missing.map(|id| format!("its server or load balancer {} has not returned", short(id)));
    roles
        .iter()
        .find_map(|role| role.trouble.clone())
        .or(missing)
}

/// A service that has no healthy task on the host cannot get worse, so it does not hold up the run.
fn services_on<'a>(
    state: &'a ClusterState,
    host: &'a ContainerInstanceId,
) -> impl Iterator<Item = &'a ServiceId> {
    state.live_tasks_on(host).filter_map(|task| {
        let service = state.service_of(task)?;
        passes_checks(state, service, task).then_some(&service.id)
    })
}

/// Includes the services that left the host before a run was resumed.
pub(super) fn affected_services(
    state: &ClusterState,
    run: &HostPatch,
    host: &ContainerInstanceId,
) -> Vec<ServiceId> {
    let mut services = run.services.clone();
    for id in services_on(state, host) {
        if !services.contains(id) {
            services.push(id.clone());
        }
    }
    services
}

pub(super) fn short_service<'a>(
    state: &ClusterState,
    services: impl IntoIterator<Item = &'a ServiceId>,
) -> Option<String> {
    services.into_iter().find_map(|id| {
        let service = state
            .services
            .get(id)
            .filter(|service| service.status == ServiceStatus::Active)?;
        if service.deployment_in_progress().is_some() {
            return Some(format!("service {id} is being deployed"));
        }
        let healthy = state
            .live_tasks_of(id)
            .filter(|task| passes_checks(state, service, task))
            .count();
        let desired = service.spec.desired_count as usize;
        (healthy < desired)
            .then(|| format!("service {id} has {healthy} of {desired} healthy tasks"))
    })
}

pub(super) fn drain_obstacle(
    state: &ClusterState,
    run: &HostPatch,
    roles: &[RoleStatus],
) -> Option<String> {
    let host = run.current()?;
    unhealthy_role(run, roles)
        .or_else(|| exclusion(state, roles, host))
        .or_else(|| short_service(state, services_on(state, host)))
}

/// Returns why the update or the reboot may not start now.
#[must_use]
pub fn command_obstacle(
    state: &ClusterState,
    run: &HostPatch,
    roles: &[RoleStatus],
) -> Option<String> {
    let host = run.current()?;
    unhealthy_role(run, roles)
        .or_else(|| exclusion(state, roles, host))
        .or_else(|| remaining_work(state, host))
}

fn remaining_work(state: &ClusterState, host: &ContainerInstanceId) -> Option<String> {
    if state.container_instances.get(host)?.is_in_service() {
        return Some("the host was activated again".to_owned());
    }
    // Daemons stop last, so another task is more likely the cause.
    let tasks = state
        .live_tasks_on(host)
        .map(|task| (task, state.service_of(task)));
    if let Some((task, service)) =
        tasks.min_by_key(|(_, service)| service.map(|service| service.spec.settings.is_daemon()))
    {
        return Some(match service {
            Some(service) => {
                let problem = service
                    .problem
                    .as_deref()
                    .unwrap_or("still has a task there");
                format!(
                    "service {} {:.1000}",
                    service.id,
                    plain_problem(state, problem)
                )
            }
            None => format!(
                "the standalone task {} still runs there",
                short(task.id.as_str())
            ),
        });
    }
    if let Some(job) = state
        .volume_jobs()
        .find(|job| job.host == *host || job.destination() == Some(host))
    {
        return Some(format!("volume {} is being copied", job.volume().name));
    }
    let (id, _) = state.volumes.iter().find(|(_, volume)| {
        volume.container_instance == *host && volume.protection.policy().failover_after.is_some()
    })?;
    Some(format!(
        "volume {} has not moved, and could fail over to an older snapshot during the reboot",
        id.name
    ))
}
