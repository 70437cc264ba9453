//! Deletes a project, on request or when a preview expires. A request stores a [`Removal`], and the leader completes it.

mod pass;
mod permissions;

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::format::MIN_RUNNING_VERSION;
use roadstead_core::id::ClusterName;
use roadstead_core::state::author::Automation;
use roadstead_core::state::document::DueTimes;
use roadstead_core::state::release::{ProjectId, ReleaseChange, Removal};
use roadstead_core::{Rejection, removal};
use roadstead_proto::console::{DeleteProjectRequest, DeleteProjectResponse};
use roadstead_wire::Fault;
use tracing::info;

use super::configuration::require;
use super::release::stored_record;
use crate::access::audit;
use crate::actions::trail::recording;
use crate::api::{Api, table};
use crate::convert::{given, mirror, name};
use crate::error::{ApiError, denied};
use crate::jobs::{Job, JobError, Step};
use crate::{actions, clock, trace};
use pass::{Outcome, Pass};
pub(in crate::api) use permissions::{authorize_author, authorize_expiry};

const INTERVAL: Duration = Duration::from_millis(250);
const EXPIRY_INTERVAL: Duration = Duration::from_secs(2);
/// How long a deletion may wait for tasks before it is a problem, and how long its result waits for a client.
const TIMEOUT: Duration = Duration::from_mins(10);

const CANCELLED: &str = "The project was deployed again, so its deletion was cancelled.";
const TAKEN_OVER: &str =
    "Another `ctl down` has taken over the deletion, with a different choice of --volumes.";
const ENDED: &str =
    "Another command has ended the deletion. `ctl down --dry-run` lists the resources that remain.";

/// Starts a deletion, or reports its progress.
pub(super) async fn delete(
    api: &Api,
    request: DeleteProjectRequest,
) -> Result<DeleteProjectResponse, ApiError> {
    let id = ProjectId::new(
        &name::cluster(request.cluster.as_deref()),
        given(request.name.as_deref(), "name")?,
    );
    if stored_record(&api.newest(), &id.cluster, &id.name)?.is_protected() {
        let message = format!(
            "{} is protected. To delete it, first deploy it with `ctl up --protect=false`.",
            id.name
        );
        return Err(Rejection::client(message).into());
    }
    if request.follow.is_none() && !request.dry_run() {
        // Each poll of an older `ctl` would start a new deletion, even of a project that was deployed again.
        let message = format!("Delete projects with `ctl` {MIN_RUNNING_VERSION} or later.");
        return Err(Rejection::client(message).into());
    }
    let pass = Pass::new(api, &id, request.volumes())?;
    let stored = api.newest().removals.get(&id).cloned();

    let outcome = if request.dry_run() {
        pass.preview()
    } else if stored.is_none() && pass.is_idle() {
        Box::pin(pass.run(true)).await?
    } else {
        report(api, id.clone(), stored, &request).await?
    };
    Ok(DeleteProjectResponse {
        deleted: mirror::to_proto(&outcome.deleted)?,
        kept: outcome.kept,
        done: outcome.is_done.then_some(true),
    })
}

/// Takes the progress out of the stored removal. The newest command decides whether volumes are deleted.
async fn report(
    api: &Api,
    id: ProjectId,
    stored: Option<Arc<Removal>>,
    request: &DeleteProjectRequest,
) -> Result<Outcome, ApiError> {
    let deletes_volumes = request.volumes();
    let joined = joined_removal(stored.as_deref(), request).map_err(Rejection::client)?;
    let kept = joined.and_then(|removal| removal.kept.clone());

    let after = match joined {
        Some(_) if kept.is_some() => None,
        Some(removal) => Some(Removal {
            unreported: Vec::new(),
            ..removal.clone()
        }),
        None => Some(Removal {
            author: api.context.to_author(&api.newest()),
            request_id: trace::request_id().map(|id| id.to_string()),
            failure: None,
            deletes_volumes,
            updated_at: clock::now(),
            unreported: Vec::new(),
            kept: None,
        }),
    };
    store(api, id, after).await?;

    Ok(Outcome {
        deleted: stored.map_or_else(Vec::new, |removal| removal.unreported.clone()),
        is_done: kept.is_some(),
        kept: kept.unwrap_or_default(),
        ..Outcome::default()
    })
}

/// Returns the removal that a call reports on, or `None` if the call starts one with its caller's permissions.
fn joined_removal<'a>(
    stored: Option<&'a Removal>,
    request: &DeleteProjectRequest,
) -> Result<Option<&'a Removal>, &'a str> {
    let Some(removal) = stored else {
        return if request.follow() {
            Err(ENDED)
        } else {
            Ok(None)
        };
    };
    let is_same = removal.deletes_volumes == request.volumes();
    let follows = request.follow();

    match &removal.failure {
        Some(failure) if follows => Err(failure),
        None if follows && !is_same => Err(TAKEN_OVER),
        None if follows || is_same && removal.kept.is_none() => Ok(Some(removal)),
        Some(_) | None => Ok(None),
    }
}

/// A new deployment ends the deletion, and keeps the resources that remain.
pub(super) async fn cancel(api: &Api, id: ProjectId) -> Result<(), ApiError> {
    let after = match api.newest().removals.get(&id) {
        Some(removal) if removal.kept.is_none() => Some(Removal {
            failure: Some(CANCELLED.to_owned()),
            kept: Some(Vec::new()),
            unreported: Vec::new(),
            updated_at: clock::now(),
            ..Removal::clone(removal)
        }),
        Some(removal) if removal.failure.is_none() => None,
        Some(_) | None => return Ok(()),
    };
    store(api, id, after).await
}

/// Call it in a transaction, which conflicts if the removal has changed since its start.
async fn store(api: &Api, project: ProjectId, after: Option<Removal>) -> Result<(), ApiError> {
    let before = api.newest().removals.get(&project).cloned();
    let after = after.map(Arc::new);
    if before == after {
        return Ok(());
    }
    api.command(
        ReleaseChange::ChangeRemoval {
            project,
            before,
            after,
        }
        .at(clock::now()),
    )
    .await
}

/// Deletes a project without waiting for its tasks to stop, so that it fits in one transaction. Returns the resources that remain.
pub(in crate::api) async fn delete_at_once(
    api: &Api,
    cluster: &ClusterName,
    name: &str,
) -> Result<Vec<String>, ApiError> {
    let id = ProjectId::new(cluster, name);
    loop {
        let outcome = Box::pin(Pass::new(api, &id, false)?.run(false)).await?;
        if outcome.is_done {
            return Ok(outcome.kept);
        }
    }
}

pub(crate) fn jobs(api: &Api) -> Vec<Job<'_>> {
    let deletions = Job::new("deletion", INTERVAL, |state| {
        let due = state
            .removals
            .iter()
            .filter(|(_, removal)| removal.kept.is_none() || is_overdue(removal));
        due.map(|(id, removal)| Step {
            // A new command does not wait for the retry of an earlier one.
            subject: format!(
                "project {} (request {})",
                id.key(),
                removal.request_id.as_deref().unwrap_or("unknown")
            ),
            request_id: removal.request_id.clone(),
            work: Box::pin(advance(api, id.clone(), Arc::clone(removal))),
        })
        .collect()
    });

    let mut times = DueTimes::default();
    let expiry = Job::new("expiry", EXPIRY_INTERVAL, move |state| {
        let due = removal::expired_previews(state, &mut times, clock::now_for_expiry()).into_iter();
        due.map(|id| {
            // With its author in the subject, a preview that was taken over does not wait for the next retry.
            let author = state.authors.get(&Automation::PreviewExpiry(id.key()));
            let subject = format!(
                "preview {} by {}",
                id.key(),
                author.map_or("an operator", |author| &author.name)
            );
            Step::new(subject, Box::pin(expire(api, id)))
        })
        .collect()
    });
    vec![
        deletions,
        Job {
            last_retry: TIMEOUT,
            ..expiry
        },
    ]
}

fn is_overdue(removal: &Removal) -> bool {
    clock::now().since(removal.updated_at) > TIMEOUT
}

async fn advance(api: &Api, id: ProjectId, removal: Arc<Removal>) -> Result<(), JobError> {
    let (api, name) = (api.as_author(&removal.author), &removal.author.name);
    let call = audit::Call::new(
        "roadstead:DeleteProject",
        vec![format!("project/{}", id.key())],
    );
    let entry = api.services.audit.begin_on_leader(
        name.clone(),
        Some(format!("the deletion of {}", id.name)),
        call,
    );

    let step = table::transaction(&api, |staged| Box::pin(take_step(staged, &id, &removal)));
    let outcome = match audited(entry, name.clone(), Box::pin(step)).await {
        Ok(outcome) => outcome,
        Err(fault) => {
            let failure = Some(fault.message.clone());
            if !fault.status.is_server_error() && removal.failure != failure {
                let after = Some(Arc::new(Removal {
                    failure,
                    updated_at: clock::now(),
                    ..Removal::clone(&removal)
                }));
                api.command(
                    ReleaseChange::ChangeRemoval {
                        project: id,
                        before: Some(removal),
                        after,
                    }
                    .at(clock::now()),
                )
                .await?;
            }
            return Err(JobError::new(fault.message));
        }
    };

    let is_waiting = !outcome.is_done && outcome.deleted.is_empty();
    if is_waiting && clock::now().since(removal.updated_at) > TIMEOUT + outcome.stop_timeout {
        return Err(JobError::new(
            "its tasks have not stopped; `ctl task list` shows them",
        ));
    }
    Ok(())
}

/// Writes the deletions together with the progress, so that a cancelled removal deletes nothing more.
async fn take_step(api: Api, id: &ProjectId, removal: &Arc<Removal>) -> Result<Outcome, ApiError> {
    let state = api.newest();
    if state.removals.get(id) != Some(removal) {
        return Ok(Outcome::default());
    }
    if removal.kept.is_some() {
        store(&api, id.clone(), None).await?;
        return Ok(Outcome {
            is_done: true,
            ..Outcome::default()
        });
    }
    api.check_author()
        .map_err(|error| denied(format!("{}; run `ctl down` again", error.into_message())))?;
    require(&api, "roadstead:DeleteProject", &id.cluster)?;

    let outcome = Pass::new(&api, id, removal.deletes_volumes)?
        .run(true)
        .await?;
    if outcome.is_done || api.newest().version != state.version {
        let progress = Removal {
            updated_at: clock::now().max(removal.updated_at.after(Duration::from_millis(1))),
            unreported: [&removal.unreported[..], &outcome.deleted].concat(),
            failure: None,
            kept: outcome.is_done.then(|| outcome.kept.clone()),
            ..Removal::clone(removal)
        };
        store(&api, id.clone(), Some(progress)).await?;
    }
    Ok(outcome)
}

async fn expire(api: &Api, id: ProjectId) -> Result<(), JobError> {
    let (state, automation) = (api.newest(), Automation::PreviewExpiry(id.key()));
    let entry = api
        .services
        .audit
        .begin_for(&state, Some(&automation), "roadstead:DeleteProject");
    if authorize_author(api, &state, &id.key()).is_err() {
        entry.end(audit::DENIED);
        return Err(JobError::Reported);
    }

    let api = state
        .authors
        .get(&automation)
        .map_or_else(|| api.clone(), |author| api.for_author(author));
    let id = &id;
    let step = table::transaction(&api, |staged| {
        Box::pin(async move { Pass::new(&staged, id, false)?.run_if_expired().await })
    });
    let outcome = audited(
        entry,
        format!("the expiry of preview {}", id.name),
        Box::pin(step),
    )
    .await
    .map_err(ApiError::from)?;

    if outcome.is_done && !outcome.kept.is_empty() {
        return Err(JobError::new(outcome.kept.join("; ")));
    }
    Ok(())
}

async fn audited(
    entry: audit::Entry,
    by: String,
    step: futures_util::future::BoxFuture<'_, Result<Outcome, ApiError>>,
) -> Result<Outcome, Fault> {
    let result = actions::by(by, recording(entry.changes(), step))
        .await
        .map_err(Fault::from);
    match &result {
        // Most passes only wait for tasks to stop.
        Ok(_) if entry.changes().lock().is_empty() => entry.forget(),
        Ok(outcome) => {
            info!(
                count = outcome.deleted.len(),
                outcome.is_done, "deleted resources of a project"
            );
            entry.end(audit::DONE);
        }
        Err(fault) => entry.end(&fault.code),
    }
    result
}
