//! Finds the cluster to which a request's resource is delegated. Table entries list these functions in `owned_by(..)`.

use roadstead_core::delegation;
use roadstead_core::id::ClusterName;
use roadstead_core::state::tagged::TaggedResource;

use super::Subject;
use crate::convert::name;

pub(crate) fn request_tag(subject: &Subject<'_>) -> Option<ClusterName> {
    delegation::in_tags(&subject.members.tags())
}

pub(crate) fn new_repository(subject: &Subject<'_>) -> Option<ClusterName> {
    let cluster = name::cluster(Some(subject.members.text(&["cluster"])?));
    delegation::may_create_repository(subject.state, &cluster, subject.members.text(&["name"])?)
        .then_some(cluster)
}

/// Requires the same owner for the listeners that forward to the group, because they change with it.
pub(crate) fn switched_group(subject: &Subject<'_>) -> Option<ClusterName> {
    let state = subject.state;
    let group = name::target_group(subject.members.text(&["targetGroupArn"])).ok()?;
    let cluster = delegation::owner(state, &TaggedResource::TargetGroup(group.clone()))?;
    let mut listeners = state
        .listeners
        .values()
        .filter(|listener| listener.forwards_to(&group));
    listeners
        .all(|listener| delegation::owns(state, &cluster, &state.arns().listener(&listener.id)))
        .then_some(cluster)
}
