//! Checks a submitted specification, and completes it from the project's record.

use roadstead_core::id::ClusterName;
use roadstead_core::release::unfinished_services;
use roadstead_core::state::document::project::Project;
use roadstead_core::{ClusterState, Rejection};
use roadstead_project::Spec;
use roadstead_proto::console as wire;

use super::planning::stored_record;
use crate::convert::mirror;

pub(super) fn from_file(
    state: &ClusterState,
    cluster: &ClusterName,
    mut spec: wire::ProjectSpec,
    skips_waits: bool,
) -> Result<Spec, Rejection> {
    if !spec.create_cluster() {
        state.active_cluster(cluster)?;
    }
    let mut record: Project =
        mirror::to_stored(&spec.project.take().unwrap_or_default(), "project")?;
    if spec.prune() && (record.name.is_empty() || !spec.only.is_empty()) {
        return Err(Rejection::invalid(
            "Only a whole project with a name can be pruned.",
        ));
    }
    // A running release changes these, so the client's copy may be out of date.
    let stored = stored_record(state, cluster, &record.name)?;
    (record.completed_jobs, record.known_writers) = (stored.completed_jobs, stored.known_writers);
    record.resources.extend(stored.resources);
    let mut spec = Spec::from_proto(spec, cluster.as_str(), record)?;
    if let Some(job) = spec
        .jobs
        .iter()
        .find(|job| job.run.count.is_some_and(|count| count != 1) || job.run.client_token.is_some())
    {
        return Err(Rejection::invalid(format!(
            "Job {:.255} cannot set count or clientToken.",
            job.run.task_definition()
        )));
    }
    check_selection(state, cluster, &spec)?;
    if skips_waits {
        spec.waits_for.retain(|name, _| {
            spec.jobs
                .iter()
                .any(|job| job.run.task_definition() == name)
        });
    }
    Ok(spec)
}

/// A release of some services must not take over from one that still has work for the others.
fn check_selection(
    state: &ClusterState,
    cluster: &ClusterName,
    spec: &Spec,
) -> Result<(), Rejection> {
    let unfinished = state.unfinished_release(cluster, &spec.record.name);
    let Some(release) = unfinished.filter(|_| !spec.only.is_empty()) else {
        return Ok(());
    };
    let others = Vec::from_iter(
        unfinished_services(state, release, crate::clock::now())
            .into_iter()
            .filter(|name| !spec.only.contains(*name)),
    );
    if others.is_empty() {
        return Ok(());
    }
    Err(Rejection::client(format!(
        "Nothing was changed, because {} has not finished deploying {}. Deploy the whole project, or name these services too.",
        release.id,
        others.join(", ")
    )))
}
