//! Asks the agents about the tasks that a restored state lacks, and adopts those that their services would start anyway.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use roadstead_core::id::{ClusterName, ContainerInstanceId, ServiceId, ServiceName, TaskId};
use roadstead_core::recovery::adoption::{self, FoundTask};
use roadstead_core::state::join::Role;
use roadstead_proto::console::RoleReport;
use roadstead_proto::maintenance::order::Kind;
use roadstead_proto::maintenance::{DescribeHostTasks, HostTaskDetails};
use tonic::Status;
use tracing::debug;

use crate::clock;
use crate::hosts::Hosts;
use crate::raft::Node;
use crate::session::task_state_change;

const DEADLINE: Duration = Duration::from_secs(3);

pub(super) async fn run(node: &Node, hosts: &Hosts, agents: &[RoleReport]) -> Result<(), Status> {
    let mut with_unknown_tasks = Vec::new();
    for agent in agents {
        let Some(facts) = agent.facts.as_ref().and_then(|facts| facts.agent.as_ref()) else {
            continue;
        };
        let (host, state) = (ContainerInstanceId::new(agent.id()), node.newest());
        let present = BTreeSet::from_iter(facts.tasks.iter().map(|task| TaskId::new(task.id())));
        if let Some(command) = adoption::end_missing_tasks(&state, &host, &present, clock::now()) {
            node.propose(vec![command]).await?;
        }
        if present.iter().any(|id| !state.tasks.contains_key(id)) {
            with_unknown_tasks.push(host);
        }
    }

    for host in with_unknown_tasks {
        let order = Kind::DescribeHostTasks(DescribeHostTasks {});
        // The tasks of an agent that is too old or too slow stay unknown.
        let answer = hosts
            .ask(Role::Agent.name(), host.as_str(), order, DEADLINE)
            .await;
        let tasks = answer.into_iter().flat_map(|answer| answer.tasks);
        for found in tasks.filter_map(|details| found_task(&host, details)) {
            let (state, task) = (node.newest(), found.report.task.clone());
            if !state.tasks.contains_key(&task)
                && let Some(commands) = adoption::adopt(&state, found, clock::now())
            {
                let outcomes = node.propose(commands.into()).await?;
                debug!(%task, ?outcomes, "tried to adopt a task that is newer than the backup");
            }
        }
    }
    Ok(())
}

fn found_task(host: &ContainerInstanceId, details: HostTaskDetails) -> Option<FoundTask> {
    let mut report = task_state_change(host, details.observed?).ok()?;
    // The agent's session reports them, if the service needs them.
    report.ports = None;
    Some(FoundTask {
        service: ServiceId {
            cluster: ClusterName::new(details.cluster),
            service: ServiceName::new(details.group.strip_prefix("service:")?),
        },
        task_definition: details.task_definition,
        assigned_address: details.assigned_address.map(Ipv4Addr::from_bits),
        volume_generations: details.volume_generations,
        report,
    })
}
