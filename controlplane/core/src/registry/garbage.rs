//! Registry garbage collection. `apply` rechecks each item, so a concurrent push or deployment prevents its deletion.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::lifecycle::LifecyclePolicy;
use crate::state::registry::{Contents, Digest, RegistryChange, RepositoryChange, Users};
use crate::{ClusterState, Timestamp};

/// How long an untagged cached image is kept after it is fetched.
const CACHED_FOR: Duration = Duration::from_hours(7 * 24);
/// Maximum items per command. The next pass handles the rest.
const MAX_ITEMS_PER_COMMAND: usize = 1_000;

/// Returns the changes that remove expired images, and links and blobs whose grace period is over.
#[must_use]
pub fn collect(
    state: &ClusterState,
    policies: &BTreeMap<String, LifecyclePolicy>,
    now: Timestamp,
) -> Vec<RegistryChange> {
    let grace = state.registry.settings.grace_period;
    let mut changes = Vec::new();
    for (name, contents) in &state.registry.repositories {
        let mut expired = orphans(contents, now);
        match policies.get(name) {
            Some(policy) => expired.extend(policy.expired(contents, now).into_keys()),
            None => expired.extend(retired(contents)),
        }
        // A new image may still get its index, its subject or its task definition.
        expired.retain(|digest| now.since(contents.images[*digest].pushed_at) >= grace);
        if !expired.is_empty() {
            let users = Users::for_repository(state, name);
            let unused = expired.into_iter().filter(|digest| !users.uses(digest));
            let images =
                some(unused.map(|digest| (digest.clone(), contents.images[digest].pushed_at)));
            changes.extend(images.map(|images| RepositoryChange::ExpireImages(images).of(name)));
        }
        let links = contents
            .links
            .iter()
            .filter(|(_, link)| link.is_garbage(grace, now));
        changes.extend(
            some(links.map(|(digest, _)| digest.clone()))
                .map(|links| RepositoryChange::CollectLinks(links).of(name)),
        );
    }
    let blobs = state
        .registry
        .blobs
        .iter()
        .filter(|(_, blob)| blob.is_garbage(grace, now));
    changes.extend(some(blobs.map(|(digest, _)| digest.clone())).map(RegistryChange::CollectBlobs));
    changes
}

/// Returns untagged images that expire without a policy: referrers whose subject is gone, and old cached images.
fn orphans(contents: &Contents, now: Timestamp) -> BTreeSet<&Digest> {
    let mut kept = contents.parts();
    kept.extend(contents.tags.values());
    let orphans = contents.images.iter().filter(|(digest, image)| {
        !kept.contains(digest)
            && (image.subject.is_some()
                || (image.is_cached && now.since(image.pushed_at) >= CACHED_FOR))
    });
    orphans.map(|(digest, _)| digest).collect()
}

/// Returns the images of retired revisions, unless a user has given one a tag or an index still lists it.
fn retired(contents: &Contents) -> Vec<&Digest> {
    let retired = contents.images.iter().filter(|(_, image)| image.is_retired);
    let retired = retired.map(|(digest, _)| digest);
    retired
        .filter(|digest| {
            contents.has_only_build_tags(digest) && contents.indexes_of(digest).next().is_none()
        })
        .collect()
}

fn some<T>(all: impl Iterator<Item = T>) -> Option<Vec<T>> {
    Some(all.take(MAX_ITEMS_PER_COMMAND).collect::<Vec<_>>()).filter(|some| !some.is_empty())
}
