//! Lists the revisions and images that nothing uses, and that only a user may delete.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::retirement::{self, KEPT_REVISIONS};
use roadstead_core::state::document::repository::Repository;
use roadstead_core::state::keys::{RevisionKey, short_repository};
use roadstead_core::state::{document, registry};

use super::findings::{Finding, Severity};
use super::shortened;

/// A repository with fewer unused images is not worth a note.
const MANY_IMAGES: usize = 20;

pub(super) fn findings(state: &ClusterState) -> Vec<Finding> {
    let revisions = note(
        "task definitions",
        &format!(
            "revisions that nothing uses, apart from the newest {KEPT_REVISIONS} of each family"
        ),
        revisions(state),
        "They keep their images from expiring. `ctl task-definition prune` deletes them.",
    );
    let images = note(
        "registry",
        "images that nothing uses, in repositories without a lifecycle policy",
        images(state),
        "`ctl repository update NAME --lifecycle-policy FILE` lets them expire, and `ctl repository delete-image` deletes one.",
    );
    revisions.into_iter().chain(images).collect()
}

fn revisions(state: &ClusterState) -> BTreeMap<String, usize> {
    let (users, mut by_family) = (retirement::Users::new(state), BTreeMap::new());
    let active = state.task_definitions.find(RevisionKey::Active);
    for definition in
        active.filter(|definition| !definition.content.for_daemons && users.is_unused(definition))
    {
        *by_family
            .entry(definition.id.family.to_string())
            .or_default() += 1;
    }
    by_family
}

fn images(state: &ClusterState) -> BTreeMap<String, usize> {
    let repositories = document::readable::<Repository>(state).into_iter();
    let unmanaged = repositories.filter(|repository| repository.lifecycle_policy.is_none());

    BTreeMap::from_iter(unmanaged.filter_map(|Repository { name, .. }| {
        let contents = state.registry.repositories.get(&name)?;
        let parts = contents.parts();

        // Finding the users reads every service. A repository whose revisions account for its images is spared that.
        let revisions = state
            .task_definitions
            .find(RevisionKey::Image(short_repository(&name).to_owned()));
        let accounted = parts.len() + revisions.filter(|definition| definition.active()).count();
        if contents.images.len() < accounted + MANY_IMAGES {
            return None;
        }

        let users = registry::Users::for_repository(state, &name);
        let unused = contents
            .images
            .keys()
            .filter(|digest| !parts.contains(digest) && !users.uses(digest));
        Some((name, unused.count())).filter(|(_, count)| *count >= MANY_IMAGES)
    }))
}

fn note(about: &str, what: &str, counts: BTreeMap<String, usize>, advice: &str) -> Option<Finding> {
    let total: usize = counts.values().sum();
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let names = shortened(
        counts
            .iter()
            .map(|(name, count)| format!("{name} ({count})"))
            .collect(),
    );

    (total > 0).then(|| Finding {
        severity: Severity::Note,
        check: "disks",
        about: about.to_owned(),
        found: format!("{total} {what}: {}", names.join(", ")),
        advice: advice.to_owned(),
    })
}
