//! Starts, resumes, cancels and describes `ctl host patch`. `runner` carries it out.

pub(crate) mod runner;

use roadstead_core::id::ContainerInstanceId;
use roadstead_core::patching::{self, MAX_HOSTS};
use roadstead_core::state::document::host_patch::HostPatch;
use roadstead_core::state::document::replacement;
use roadstead_core::state::join::Role;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console::{self as wire, InspectHostsRequest, PatchHostsRequest, RoleReport};
use tonic::Status;

use crate::api::{Api, operations};
use crate::convert::name;
use crate::error::ApiError;
use crate::{clock, id};

operations! {
    [grpc(console::hosts_rpc), servers] {
        PatchHosts: patch, write(Global(Admin)).on_leader();
        DescribeHostPatch: describe, read(Global(Viewer));
    }
}

const DEFAULT_TIMEOUT_SECONDS: u32 = 30 * 60;
const MAX_TIMEOUT_SECONDS: u32 = 24 * 60 * 60;

async fn patch(api: &Api, request: PatchHostsRequest) -> Result<wire::HostPatch, Status> {
    api.services.hosts.leading()?;
    if request.cancel() {
        return Ok(cancel(api).await?);
    }
    let reports = api
        .services
        .hosts
        .inspect(&InspectHostsRequest::default())
        .await?;
    Ok(start(api, &request, &reports).await?)
}

fn unfinished(state: &ClusterState) -> Option<HostPatch> {
    HostPatch::newest(state).filter(|run| run.done < run.hosts.len())
}

async fn cancel(api: &Api) -> Result<wire::HostPatch, ApiError> {
    api.change(|state| {
        patching::cancel(
            state,
            unfinished(state).ok_or_else(|| Rejection::client("No hosts are being patched."))?,
        )
    })
    .await?;
    describe(api, wire::DescribeHostPatchRequest {}).await
}

async fn start(
    api: &Api,
    request: &PatchHostsRequest,
    reports: &[RoleReport],
) -> Result<wire::HostPatch, ApiError> {
    let timeout = request.timeout_seconds.unwrap_or(DEFAULT_TIMEOUT_SECONDS);
    let named = &request.container_instance_ids;
    if !(10..=MAX_TIMEOUT_SECONDS).contains(&timeout) || named.len() > MAX_HOSTS {
        return Err(Rejection::invalid(format!(
            "The timeout must be from 10s to 24h, and a run can have at most {MAX_HOSTS} hosts."
        ))
        .into());
    }
    let (state, mut skipped) = (api.read().await?, Vec::new());
    let run = match unfinished(&state) {
        Some(run) if conflicts(&run, request) => {
            return Err(Rejection::client("An unfinished run has other hosts or another timeout. Continue it with `ctl host patch`, or add --cancel.").into());
        }
        Some(run) if run.failure.is_none() => return Ok(to_proto(&state, run)),
        Some(failed) => {
            let timeout = request.timeout_seconds.unwrap_or(failed.timeout_seconds);
            patching::resume(&state, failed, id::hex32(), timeout, clock::now())
        }
        None => patching::start(
            id::hex32(),
            select(&state, reports, request, &mut skipped)?,
            timeout,
            clock::now(),
        ),
    };
    if request.dry_run() {
        return Ok(wire::HostPatch {
            id: None,
            status: Some("PLANNED".to_owned()),
            message: None,
            skipped,
            ..to_proto(&state, run)
        });
    }
    api.command(replacement(&state, HostPatch::NAME, &run)?)
        .await?;
    Ok(to_proto(&state, run))
}

fn conflicts(run: &HostPatch, request: &PatchHostsRequest) -> bool {
    let named = &request.container_instance_ids;
    let has_same_hosts = named.len() == run.hosts.len()
        && run
            .hosts
            .iter()
            .all(|host| named.contains(&host.to_string()));
    let changes_timeout = request
        .timeout_seconds
        .is_some_and(|timeout| timeout != run.timeout_seconds);
    !(named.is_empty() || has_same_hosts) || changes_timeout && run.failure.is_none()
}

/// Returns the hosts with the leader's last, which saves elections.
fn select(
    state: &ClusterState,
    reports: &[RoleReport],
    request: &PatchHostsRequest,
    skipped: &mut Vec<String>,
) -> Result<Vec<ContainerInstanceId>, Rejection> {
    let (roles, named) = (runner::statuses(reports), &request.container_instance_ids);
    let cluster = request
        .cluster
        .as_deref()
        .map(|text| name::cluster(Some(text)));
    let is_selected = |id: &String| {
        let own = state
            .container_instances
            .get(&ContainerInstanceId::new(id))
            .map(|host| &host.cluster);
        named.contains(id) || named.is_empty() && (cluster.is_none() || cluster.as_ref() == own)
    };
    if let Some(trouble) = roles.iter().find_map(|role| role.trouble.as_ref()) {
        return Err(Rejection::client(format!(
            "Every role must be healthy first; {trouble}. Run `ctl doctor`."
        )));
    }
    let agents = || roles.iter().filter(|role| role.role == Role::Agent);
    if let Some(unknown) = named
        .iter()
        .find(|id| agents().all(|agent| agent.id != **id))
    {
        return Err(Rejection::invalid(format!(
            "There is no host {unknown:.100}. See `ctl instance list`."
        )));
    }
    let leader = reports
        .iter()
        .position(RoleReport::leader)
        .map(|index| &roles[index].machine);
    let (mut hosts, mut last) = (Vec::new(), None);
    for (role, report) in roles
        .iter()
        .zip(reports)
        .filter(|(role, _)| is_selected(&role.id))
    {
        let host = ContainerInstanceId::new(&role.id);
        if role.role != Role::Agent {
            let is_alone = agents().all(|agent| agent.machine != role.machine);
            skipped.extend(is_alone.then(|| format!("{}: its host has no agent", report.title())));
        } else if let Some(reason) = patching::exclusion(state, &roles, &host) {
            skipped.push(format!("{}: {reason}", patching::host_name(state, &host)));
        } else if leader == Some(&role.machine) {
            last = Some(host);
        } else {
            hosts.push(host);
        }
    }
    hosts.extend(last);
    if hosts.is_empty() && skipped.is_empty() {
        return Err(Rejection::client(
            "The selected cluster has no hosts of its own.",
        ));
    }
    if hosts.is_empty() || !named.is_empty() && !skipped.is_empty() {
        return Err(Rejection::client(format!(
            "Cannot patch {:.1500}.",
            skipped.join("; ")
        )));
    }
    if hosts.len() > MAX_HOSTS {
        return Err(Rejection::invalid(format!(
            "A run can have at most {MAX_HOSTS} hosts. Name the hosts."
        )));
    }
    Ok(hosts)
}

async fn describe(
    api: &Api,
    _: wire::DescribeHostPatchRequest,
) -> Result<wire::HostPatch, ApiError> {
    let state = api.read().await?;
    Ok(HostPatch::newest(&state)
        .map(|run| to_proto(&state, run))
        .unwrap_or_default())
}

fn to_proto(state: &ClusterState, run: HostPatch) -> wire::HostPatch {
    let status = match run.current() {
        Some(_) => "RUNNING",
        None if run.failure.is_some() => "FAILED",
        None if run.is_cancelled => "CANCELLED",
        None => "SUCCEEDED",
    };
    let step = run.current().map(|host| {
        let waiting = String::from_iter(run.waiting.iter().map(|reason| format!(": {reason}")));
        format!(
            "{}: {}{waiting}",
            patching::host_name(state, host),
            run.phase.description()
        )
    });
    wire::HostPatch {
        id: Some(run.id),
        status: Some(status.to_owned()),
        container_instance_ids: run.hosts.iter().map(ToString::to_string).collect(),
        hosts: run
            .hosts
            .iter()
            .map(|host| patching::host_name(state, host))
            .collect(),
        done: run.done.try_into().ok(),
        message: step.or(run.failure),
        skipped: Vec::new(),
    }
}
