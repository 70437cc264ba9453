//! Chooses the target of each drill fault, and detects recovery.

use std::time::Duration;

use roadstead_client::proto::console::{RoleFacts, RoleReport};
use roadstead_client::proto::ecs::Service;
use roadstead_client::proto::maintenance::order::Kind;
use roadstead_client::proto::maintenance::{Crash, CutNetwork, KillTask};

use crate::command::hosts::role_reports::{self, name};

/// Matches systemd's restart delay for a role.
const DOWN: Duration = Duration::from_secs(2);
/// Long enough for the host to count as lost, and for its tasks to be replaced.
const CUT_OFF: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Fault {
    /// Kill one task's containers with SIGKILL.
    Task,
    /// Crash an agent, which restarts after 2 seconds.
    Agent,
    /// Crash the leader, which restarts after 2 seconds.
    Leader,
    /// Drop all packets on an agent's host for 10 seconds.
    Network,
    /// Restore each volume's newest snapshot to a temporary directory, and verify every chunk. No task is disturbed.
    Restore,
    /// Run temporary tasks on every host, and check the network, DNS, limits, a snapshot and a rollout. No task is disturbed.
    Installation,
}

impl Fault {
    pub(super) const ALL: [Self; 4] = [Self::Task, Self::Agent, Self::Leader, Self::Network];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Task => "task",
            Self::Agent => "agent",
            Self::Leader => "leader",
            Self::Network => "network",
            Self::Restore => "restore",
            Self::Installation => "installation",
        }
    }
}

/// A task that may be killed.
pub(super) struct Victim {
    pub(super) service: String,
    pub(super) task: String,
}

#[derive(Debug)]
pub(super) struct Step {
    pub(super) description: String,
    pub(super) target: String,
    /// The role that receives the command.
    pub(super) role: RoleReport,
    pub(super) order: Kind,
    pub(super) lasts: Duration,
}

/// Plans a fault, or explains why this cluster could not survive it. Prefers the host of `victim` if that host is
/// eligible.
pub(super) fn step(
    fault: Fault,
    roles: &[RoleReport],
    victim: Option<&Victim>,
) -> Result<Step, String> {
    let of = |kind: &'static str| roles.iter().filter(move |role| role.role() == kind);
    let has_victim = |role: &RoleReport| victim.is_some_and(|victim| runs(role, &victim.task));
    let step = |role: &RoleReport, what: String, order, lasts| Step {
        description: what,
        target: name(role),
        role: role.clone(),
        order,
        lasts,
    };
    let crash = |role| {
        step(
            role,
            format!("stop {} for {} s", name(role), DOWN.as_secs()),
            Kind::Crash(Crash {
                seconds: DOWN.as_secs(),
            }),
            DOWN,
        )
    };
    if fault != Fault::Task
        && !roles
            .iter()
            .all(|role| role.facts.as_ref().is_some_and(RoleFacts::restarts))
    {
        return Err("the roles of `ctl dev` share one process".to_owned());
    }
    match fault {
        Fault::Task => {
            let found = victim.zip(of("agent").find(|role| has_victim(role)));
            let (victim, agent) = found.ok_or(
                "no service has two tasks; use --service to select one with a single task",
            )?;
            let target = format!("task {:.8} of {}", victim.task, victim.service);
            let kill = Kind::KillTask(KillTask {
                task_id: victim.task.clone(),
            });
            Ok(Step {
                target: target.clone(),
                ..step(agent, format!("kill {target}"), kill, Duration::ZERO)
            })
        }
        Fault::Restore | Fault::Installation => Err("it runs on its own".to_owned()),
        Fault::Agent => Ok(crash(
            of("agent")
                .max_by_key(|role| has_victim(role))
                .ok_or("there is no agent")?,
        )),
        Fault::Leader if of("server").count() < 3 => Err("it requires three servers".to_owned()),
        Fault::Leader => Ok(crash(
            of("server")
                .find(|role| role.leader())
                .ok_or("there is no leader")?,
        )),
        Fault::Network => {
            let shares =
                |agent: &RoleReport, kind| of(kind).any(|other| host(other) == host(agent));
            // Clients would lose a load balancer's address, and a single server its quorum.
            let is_spare = |agent: &&RoleReport| {
                !shares(agent, "load-balancer")
                    && (!shares(agent, "server") || of("server").count() >= 3)
            };
            let agent = of("agent")
                .filter(is_spare)
                .max_by_key(|role| (!shares(role, "server"), has_victim(role)));
            let agent = agent.filter(|_| of("agent").count() >= 2);
            let agent = agent.ok_or("it requires two agents, one of them on a host that runs neither a load balancer nor the only server")?;
            let cut = Kind::CutNetwork(CutNetwork {
                seconds: CUT_OFF.as_secs(),
            });
            Ok(step(
                agent,
                format!(
                    "disconnect the host of {} for {} s",
                    name(agent),
                    CUT_OFF.as_secs()
                ),
                cut,
                CUT_OFF,
            ))
        }
    }
}

impl Step {
    /// Returns a message until the fault has visibly taken effect, so that the healthy state before it is not mistaken
    /// for recovery.
    pub(super) fn pending_reason(&self, roles: &[RoleReport]) -> Option<String> {
        let now = roles.iter().find(|role| role.id == self.role.id)?;
        let started = |role: &RoleReport| role.facts.as_ref().and_then(|facts| facts.started_at);
        let is_unharmed = match &self.order {
            Kind::KillTask(kill) => runs(now, &kill.task_id),
            Kind::Crash(_) => started(now) == started(&self.role),
            _ => false,
        };
        is_unharmed.then(|| format!("{} did not stop", self.target))
    }
}

/// Describes the first unhealthy role or unstable service, if any.
pub(super) fn trouble(roles: &[RoleReport], services: &[Service]) -> Option<String> {
    let short = services.iter().find(|service| {
        service.running_count != service.desired_count
            || service.pending_count() > 0
            || service.deployments.len() > 1
    });
    let short = short.map(|service| {
        format!(
            "service {} is not stable: {} of {} tasks are running",
            service.service_name(),
            service.running_count(),
            service.desired_count()
        )
    });
    roles.iter().find_map(role_reports::trouble).or(short)
}

fn runs(role: &RoleReport, task: &str) -> bool {
    let agent = role.facts.as_ref().and_then(|facts| facts.agent.as_ref());
    agent.is_some_and(|agent| agent.tasks.iter().any(|candidate| candidate.id() == task))
}

/// Identifies a role's host by hostname and network namespace.
fn host(role: &RoleReport) -> Option<(&str, &str)> {
    role.facts
        .as_ref()
        .map(|facts| (facts.host_name(), facts.network_namespace()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn role((role, host): (&str, &str)) -> RoleReport {
        let facts = RoleFacts {
            host_name: Some(host.to_owned()),
            restarts: Some(true),
            ..RoleFacts::default()
        };
        RoleReport {
            role: Some(role.to_owned()),
            id: Some("1".to_owned()),
            leader: Some(true),
            facts: Some(facts),
            ..RoleReport::default()
        }
    }

    #[test]
    fn no_fault_takes_the_only_server_or_a_load_balancer() {
        let mut roles = [
            ("server", "a"),
            ("agent", "a"),
            ("load-balancer", "b"),
            ("agent", "b"),
        ]
        .map(role)
        .to_vec();
        assert!(
            step(Fault::Leader, &roles, None).is_err()
                && step(Fault::Network, &roles, None).is_err()
        );
        roles.push(role(("agent", "c")));
        assert_eq!(
            step(Fault::Network, &roles, None).unwrap().target,
            "agent 1 on c"
        );
    }
}
