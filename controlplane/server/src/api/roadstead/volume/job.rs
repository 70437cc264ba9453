//! Starts, describes and cancels volume jobs.

use roadstead_core::id::{ClusterName, ContainerInstanceId, VolumeId};
use roadstead_core::state::volume::{Cause, Job, JobKind, Outcome, VolumeChange};
use roadstead_core::volumes::Planner;
use roadstead_core::{ClusterState, Exception, Rejection};
use roadstead_proto::console::{
    DescribeVolumeJobRequest, StartVolumeJobRequest, VolumeJob, VolumeRequest,
};

use super::volume_id;
use crate::api::Api;
use crate::convert::{self, name};
use crate::effects::automation::authorize_snapshot;
use crate::error::ApiError;
use crate::{clock, id};

pub(super) fn planner(state: &ClusterState, is_forced: bool) -> Planner<'_> {
    Planner {
        state,
        now: clock::now(),
        id: id::volume_generation(),
        is_automatic: false,
        is_forced,
    }
}

pub(super) async fn start(
    api: &Api,
    request: StartVolumeJobRequest,
) -> Result<VolumeJob, ApiError> {
    let id = volume_id(request.cluster.as_deref(), request.name.as_deref())?;
    let state = api.read_with_volumes().await?;
    let job = plan(&state, &id, &request)?;
    if matches!(job.kind, JobKind::Snapshot(_)) {
        for part in &job.parts {
            authorize_snapshot(&state, &part.volume)
                .map_err(|reason| Rejection::client(format!("The {reason}.")))?;
        }
    }
    let described = convert::volume::job(&state, &job);
    let not_started = |status: &str, detail| {
        Ok(VolumeJob {
            id: None,
            status: Some(status.to_owned()),
            detail,
            ..described.clone()
        })
    };
    if request.dry_run() {
        return not_started("planned", None);
    }
    if let Some(other) = state.job_blocking(&job) {
        // Waiting would move the volume a second time.
        if other.destination().is_some() && job.destination().is_some() {
            return Err(Rejection::client(format!("A {} of volume {} is already running. Wait for it, or run `ctl volume cancel {1}`.", other.kind.name(), other.volume().name)).into());
        }
        return not_started(
            "blocked",
            Some(format!(
                "waiting for a {} of volume {}",
                other.kind.name(),
                other.volume().name
            )),
        );
    }
    match api
        .command(VolumeChange::StartJob(job.into()).at(clock::now()))
        .await
    {
        Err(ApiError::Rejected(rejection)) if rejection.exception == Exception::Stale => {
            not_started("blocked", Some(rejection.message))
        }
        written => written.map(|()| described),
    }
}

fn plan(
    state: &ClusterState,
    id: &VolumeId,
    request: &StartVolumeJobRequest,
) -> Result<Job, Rejection> {
    let planner = planner(state, request.force());
    let host = request
        .host
        .as_deref()
        .map(|host| find_host(state, &id.cluster, host))
        .transpose()?;
    match (
        request.kind(),
        request.snapshot.as_deref(),
        host,
        request.new_name.as_deref(),
    ) {
        ("snapshot", None, None, None) => planner.snapshot(id),
        ("move", None, host, None) => planner.relocate(id, host),
        ("restore", snapshot, host, new_name) => planner.restore(id, snapshot, new_name, host),
        ("failover", snapshot, host, None) => Ok(Job {
            skips_host_check: request.skip_host_check(),
            ..planner.failover(id, snapshot, host)?
        }),
        ("drill", snapshot, None, None) => planner.drill(id, snapshot),
        _ => Err(Rejection::invalid(
            "kind must be snapshot, move (with host), restore (with snapshot, host and newName), failover (with snapshot and host) or drill (with snapshot).",
        )),
    }
}

fn find_host<'a>(
    state: &'a ClusterState,
    cluster: &ClusterName,
    given: &str,
) -> Result<&'a ContainerInstanceId, Rejection> {
    let hosts = || {
        let registered = state.registered_hosts();
        registered.filter(|host| state.may_use_hosts(cluster, &host.cluster))
    };
    let mut found = Vec::from_iter(
        hosts().filter(|host| host.host_name.eq_ignore_ascii_case(given) || host.address == given),
    );
    // A shorter text, such as `db`, is more likely a mistyped name.
    if let Some(prefix) = given
        .rsplit('/')
        .next()
        .filter(|prefix| found.is_empty() && prefix.len() >= 4)
    {
        found.extend(
            hosts().filter(|host| host.id.as_str().starts_with(&prefix.to_ascii_lowercase())),
        );
    }
    match found[..] {
        [host] => Ok(&host.id),
        [] => Err(Rejection::client(format!(
            "Cluster {cluster} has no host '{given:.200}'. List the hosts with `ctl instance list`."
        ))),
        _ => Err(Rejection::client(format!(
            "Several hosts match '{given:.200}'. Use an ID from `ctl instance list`."
        ))),
    }
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeVolumeJobRequest,
) -> Result<VolumeJob, ApiError> {
    let (state, cluster) = (api.read().await?, name::cluster(request.cluster.as_deref()));
    let job = state
        .storage
        .jobs
        .values()
        .chain(&state.storage.results)
        .find(|job| request.id().parse() == Ok(job.id) && job.volume().cluster == cluster);
    let job = job.ok_or_else(|| {
        Rejection::client(
            "The volume job was not found. `ctl volume list` shows the state of each volume.",
        )
    })?;
    let described = convert::volume::job(&state, job);
    let report = api
        .services
        .leader_terms
        .current()
        .ok()
        .and_then(|leader_term| leader_term.volume_jobs.lock().get(&job.id).cloned());
    Ok(
        match report.filter(|_| described.status() == "running" && described.detail.is_none()) {
            Some(report) => VolumeJob {
                detail: Some(report.detail),
                done_bytes: Some(report.done_bytes),
                total_bytes: Some(report.total_bytes),
                ..described
            },
            None => described,
        },
    )
}

pub(super) async fn cancel(api: &Api, request: VolumeRequest) -> Result<VolumeJob, ApiError> {
    const MESSAGE: &str = "it was cancelled";
    let id = volume_id(request.cluster.as_deref(), request.name.as_deref())?;
    let state = api.read().await?;
    let Some(job) = state.job_of(&id) else {
        state.volume(&id)?;
        return Err(Rejection::client(format!("Volume {} has no running job.", id.name)).into());
    };
    // An automatic job counts as failed, or it would start again immediately.
    let cause = if job.is_automatic {
        Cause::Other
    } else {
        Cause::Cancelled
    };
    api.command(
        VolumeChange::EndJob(
            job.id,
            Outcome::Failed {
                message: MESSAGE.to_owned(),
                cause,
            },
        )
        .at(clock::now()),
    )
    .await?;
    Ok(VolumeJob {
        status: Some("failed".to_owned()),
        detail: Some(MESSAGE.to_owned()),
        ..convert::volume::job(&state, job)
    })
}
