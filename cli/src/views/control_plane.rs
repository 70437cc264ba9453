//! Text output for the control plane's status.

use std::time::Duration;

use roadstead_base::output::grid::{fields, grid, joined, number, text, time};
use roadstead_base::output::terminal;
use roadstead_client::proto::console::{
    DescribeControlPlaneResponse, DrillReceipt, LoadBalancerNode, Problem,
};

use super::backup;

/// Renders the servers, the quorum state, the Raft term, and the connected load balancers with their problems.
pub(crate) fn status(status: &DescribeControlPlaneResponse) -> String {
    let rows = status.members.iter().map(|member| {
        let role = match (member.leader, member.voter) {
            (Some(true), _) => "leader",
            (_, Some(false)) => "learner",
            _ => "follower",
        };
        [
            number(member.id),
            role.to_owned(),
            text(member.endpoint.as_ref()),
            number(member.applied_index),
            member.trouble.clone().unwrap_or_else(|| "ok".to_owned()),
        ]
    });
    let servers = grid(["SERVER", "ROLE", "ENDPOINT", "APPLIED", "STATE"], rows);
    let rest = match status.load_balancers.is_empty() {
        true => fields([
            ("Term", number(status.term)),
            ("Load balancers", joined(&status.load_balancer_nodes)),
        ]),
        false => {
            let term = fields([("Term", number(status.term))]);
            format!("{term}\n\n{}", load_balancers(&status.load_balancers))
        }
    };
    let rest = rest + &super::network::problems(&status.network_problems);
    let rest = rest + &super::registry::problems(&status.registry_problems);
    let more = [
        status.recovery.as_ref().and_then(backup::recovery),
        status.backup_schedule.as_ref().map(backup::schedule),
        (!status.drills.is_empty()).then(|| drills(&status.drills)),
        status.restore.as_ref().map(backup::restore),
    ];
    let rest = more
        .into_iter()
        .flatten()
        .fold(rest, |rest, more| format!("{rest}\n\n{more}"));
    let rest = match status.aws.as_ref().and_then(|aws| aws.region.as_ref()) {
        Some(region) => format!("Region:  {region}\n\n{rest}"),
        None => rest,
    };
    match leaderless(status) {
        Some(warning) => format!("{servers}\n\n{warning}\n\n{rest}"),
        None => format!("{servers}\n\n{rest}"),
    }
}

/// Renders the section that lists down or degraded resources.
pub(crate) fn problems(problems: &[Problem]) -> String {
    let line = |problem: &Problem| {
        let cluster = problem.cluster.iter().filter(|name| *name != "default");
        let cluster: String = cluster.map(|name| format!(" in cluster {name}")).collect();
        // A server's name includes its kind.
        let name = problem
            .name()
            .strip_prefix("server ")
            .filter(|_| problem.kind() == "server");
        // Some reasons explain their command themselves.
        let is_explained = problem
            .command
            .as_ref()
            .is_some_and(|command| problem.reason().contains(command));
        let next_step = problem.next_step.iter().filter(|_| !is_explained);
        let next_step: String = next_step.map(|step| format!(" {step}")).collect();
        terminal::plain(&format!(
            "{} {}{cluster} is {}: {}{next_step}",
            problem.kind(),
            name.unwrap_or(problem.name()),
            problem.health(),
            problem.reason()
        ))
    };
    let has_own_section = |problem: &Problem| {
        problem.kind() == "control plane" && ["task network", "registry"].contains(&problem.name())
    };
    let lines = Vec::from_iter(
        problems
            .iter()
            .filter(|problem| !has_own_section(problem))
            .map(line),
    );
    if lines.is_empty() {
        return String::new();
    }
    format!("\n\nProblems:\n  {}", lines.join("\n  "))
}

/// Renders the time and result of each fault's latest drill.
pub(crate) fn drills(receipts: &[DrillReceipt]) -> String {
    let rows = receipts.iter().map(|receipt| {
        let result = match &receipt.trouble {
            None if receipt.fault() == "restore" => {
                format!("restored and verified in {:.1} s", receipt.seconds())
            }
            None if receipt.fault() == "installation" => {
                format!("passed in {:.1} s", receipt.seconds())
            }
            Some(trouble) if receipt.fault() == "installation" => trouble.clone(),
            None => format!("survived, healthy after {:.1} s", receipt.seconds()),
            Some(trouble) => format!("NOT SURVIVED: {trouble}"),
        };
        let failed = match (receipt.failed_requests, receipt.requests) {
            (Some(failed), Some(requests)) => format!("{failed} of {requests}"),
            _ => "-".to_owned(),
        };
        [
            receipt.fault(),
            &time(receipt.at),
            receipt.target(),
            &failed,
            &result,
        ]
        .map(str::to_owned)
    });
    grid(["DRILL", "AT", "TARGET", "REQUESTS FAILED", "RESULT"], rows)
}

fn load_balancers(nodes: &[LoadBalancerNode]) -> String {
    let rows = nodes.iter().map(|node| {
        let uptime = node
            .uptime_seconds
            .and_then(|seconds| u64::try_from(seconds).ok());
        let uptime = Duration::from_secs(uptime.unwrap_or_default());
        [
            text(node.id.as_ref()),
            number(node.table_revision),
            humantime::format_duration(uptime).to_string(),
            node.trouble.clone().unwrap_or_else(|| "ok".to_owned()),
        ]
    });
    grid(["LOAD BALANCER", "TABLE", "UP", "STATE"], rows)
}

/// Returns an explanation if there is no leader.
fn leaderless(status: &DescribeControlPlaneResponse) -> Option<String> {
    if status
        .members
        .iter()
        .any(|member| member.leader == Some(true))
    {
        return None;
    }
    let voters = status
        .members
        .iter()
        .filter(|member| member.voter == Some(true));
    let (well, all) = (
        voters
            .clone()
            .filter(|voter| voter.trouble.is_none())
            .count(),
        voters.count(),
    );
    let needed = all / 2 + 1;
    let outlook = if well < needed {
        "start or repair the others"
    } else {
        "an election is due"
    };
    Some(format!(
        "No server leads: {well} of {all} voters answer and {needed} must, so {outlook}. Until then nothing can be \
         changed; tasks and load balancers go on."
    ))
}
