//! Finds the clusters that use a task definition revision. A role in one of them is enough to read the revision and to run it.
//!
//! Anyone can add a revision to any family, or write a schedule for a family that does not exist yet. Neither counts as a use of
//! someone else's revision.

use std::collections::BTreeSet;

use crate::id::{ClusterName, Family, TaskDefinitionId};
use crate::state::author::Automation;
use crate::state::keys::{ReleaseKey, ServiceKey};
use crate::state::task_definition::TaskDefinition;
use crate::{ClusterState, arn};

/// Returns whether the cluster uses the revision with this ARN. An unknown revision has nothing to hide.
#[must_use]
pub fn is_used_in(state: &ClusterState, cluster: &ClusterName, arn: &str) -> bool {
    let Some(definition) = find(state, arn) else {
        return true;
    };
    if super::in_tags(&definition.content.tags).as_ref() == Some(cluster)
        || definition.registered_for.contains(cluster)
    {
        return true;
    }

    let own = users(state, &[definition]);
    if !own.is_empty() || !definition.registered_for.is_empty() {
        return own.contains(cluster);
    }

    // An old or a new revision belongs to the only cluster that uses its family.
    let family = state.revisions(&definition.id.family).map(AsRef::as_ref);
    let siblings =
        Vec::from_iter(family.filter(|other: &&TaskDefinition| other.registered_for.is_empty()));
    users(state, &siblings) == BTreeSet::from([cluster])
}

fn find<'a>(state: &'a ClusterState, arn: &str) -> Option<&'a TaskDefinition> {
    let (family, revision) = arn::short_name(arn).rsplit_once(':')?;
    let id = TaskDefinitionId {
        family: Family::new(family),
        revision: revision.parse().ok()?,
    };
    state.task_definitions.get(&id).map(AsRef::as_ref)
}

/// Returns the clusters whose services, releases, tasks or schedules use one of these revisions.
fn users<'a>(state: &'a ClusterState, revisions: &[&TaskDefinition]) -> BTreeSet<&'a ClusterName> {
    let mut clusters = BTreeSet::new();
    for TaskDefinition { id, .. } in revisions {
        let services = state.services.find(ServiceKey::Revision(id.clone()));
        clusters.extend(services.map(|service| &service.id.cluster));
        let releases = state.releases.find(ReleaseKey::Revision(id.clone()));
        clusters.extend(releases.map(|release| &release.id.cluster));
    }

    let is_meant = |id: &TaskDefinitionId| revisions.iter().any(|revision| revision.id == *id);
    let tasks = state.live_standalone_tasks();
    let tasks = tasks.filter(|task| is_meant(&task.task_definition));
    clusters.extend(tasks.map(|task| &task.cluster));

    let schedules = state.schedules.iter().filter(|(id, schedule)| {
        let author = || state.authors.get(&Automation::Schedule((*id).clone()));
        TaskDefinitionId::all_in(&schedule.request).any(|id| is_meant(&id))
            && author().is_some_and(|author| author.has_full_access())
    });
    clusters.extend(schedules.map(|(id, _)| &id.cluster));
    clusters
}
