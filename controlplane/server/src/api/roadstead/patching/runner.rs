//! Carries out the steps that `roadstead_core::patching` decides, while this server is the leader.

use std::time::Duration;

use futures_util::TryFutureExt as _;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::patching::{self, Progress, RoleStatus};
use roadstead_core::state::document::host_patch::{HostPatch, Phase};
use roadstead_core::state::join::Role;
use roadstead_proto::console::{AgentFacts, InspectHostsRequest, RoleReport};
use roadstead_proto::maintenance::RunHostCommand;
use roadstead_proto::maintenance::order::Kind;

use crate::api::Api;
use crate::clock;
use crate::error::ApiError;
use crate::jobs::Job;

const INTERVAL: Duration = Duration::from_secs(1);
const DEADLINE: Duration = Duration::from_secs(5);

pub(crate) fn job(api: &Api) -> Job<'_> {
    Job::every("host patching", INTERVAL, || Box::pin(step(api).err_into()))
}

async fn step(api: &Api) -> Result<(), ApiError> {
    if !HostPatch::is_running(&api.newest()) {
        return Ok(());
    }

    let roles = statuses(
        &api.services
            .hosts
            .inspect(&InspectHostsRequest::default())
            .await?,
    );
    // Read after the slow inspection, so that a deposed leader starts no command.
    let state = api.read().await?;
    let Some(run) = HostPatch::newest(&state) else {
        return Ok(());
    };
    let (mut command, now) = (Progress::Waiting(None), clock::now());
    if let (Some(host), Phase::Updating | Phase::Rebooting) = (run.current(), run.phase)
        && patching::expiry(&state, &run, now).is_none()
    {
        command = poll(
            api,
            &run,
            host,
            patching::command_obstacle(&state, &run, &roles),
        )
        .await;
    }
    match patching::advance(&state, &run, &roles, command, now)? {
        Some(write) => api.command(write).await,
        None => Ok(()),
    }
}

async fn poll(
    api: &Api,
    run: &HostPatch,
    host: &ContainerInstanceId,
    obstacle: Option<String>,
) -> Progress {
    let order = Kind::RunHostCommand(RunHostCommand {
        run_id: run.id.clone(),
        reboots: run.phase == Phase::Rebooting,
        may_start: obstacle.is_none(),
    });
    let answer = api
        .services
        .hosts
        .ask(Role::Agent.name(), host.as_str(), order, DEADLINE)
        .await;
    let Some(status) = answer.ok().and_then(|answer| answer.host_command) else {
        return Progress::Waiting(Some("its agent is not connected".to_owned()));
    };
    match status.failure {
        Some(cause) => Progress::Failed(format!("{cause:.1000}")),
        None if status.is_done => Progress::Done,
        None => Progress::Waiting(obstacle.filter(|_| !status.has_started)),
    }
}

/// Keeps the order of the reports.
pub(super) fn statuses(reports: &[RoleReport]) -> Vec<RoleStatus> {
    let status = |report: &RoleReport| {
        let facts = report.facts.as_ref();
        RoleStatus {
            role: [Role::Server, Role::LoadBalancer]
                .into_iter()
                .find(|role| role.name() == report.role())
                .unwrap_or(Role::Agent),
            id: report.id().to_owned(),
            machine: facts
                .and_then(|facts| facts.network_namespace.clone())
                .unwrap_or_default(),
            has_commands: facts
                .and_then(|facts| facts.agent.as_ref())
                .is_some_and(AgentFacts::is_patchable),
            trouble: report
                .trouble
                .as_deref()
                .or_else(|| unready_reason(report))
                .map(|reason| format!("{:.300}: {reason:.500}", report.title())),
        }
    };
    reports.iter().map(status).collect()
}

fn unready_reason(report: &RoleReport) -> Option<&'static str> {
    let Some(facts) = &report.facts else {
        return Some("it does not accept commands");
    };
    facts.on_trial().then_some("it is being upgraded")
}
