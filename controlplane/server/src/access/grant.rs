//! The built-in roles (viewer, operator, admin), and where a grant of one applies.

use roadstead_core::delegation::revisions;
use roadstead_core::state::document::user::{Grant, OperatorRole};
use roadstead_core::{ClusterState, delegation};

use super::permission::Permission;

/// The lowest built-in role that may perform an action. IAM policies can allow or deny the action regardless.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MinimumRole {
    /// No permission is needed.
    Anyone,
    /// The role must be granted without a cluster.
    Global(OperatorRole),
    /// A grant in the cluster that the request is about is enough.
    InCluster(OperatorRole),
    /// A grant in the cluster to which the resource is delegated is enough.
    Owner(OperatorRole),
    /// A grant in a cluster that uses the task definition revision is enough.
    WhereUsed(OperatorRole),
    /// A grant in any cluster is enough. Load balancers and images belong to no cluster, so a role in one cluster
    /// may read them, and may change nothing that other clusters rely on.
    InAnyCluster(OperatorRole),
}

pub(super) fn allows(grant: &Grant, state: &ClusterState, permission: &Permission) -> bool {
    use MinimumRole::{Anyone, Global, InAnyCluster, InCluster, Owner, WhereUsed};
    let Permission {
        resource, owner, ..
    } = permission;
    let (role, applies) = match (permission.role, &grant.cluster) {
        (Anyone, _) => return true,
        (Global(role), cluster) => (role, cluster.is_none()),
        (InCluster(role), Some(cluster)) => {
            let arn = state.arns().cluster(cluster);
            (role, *resource == arn || permission.cluster == Some(arn))
        }
        (Owner(role), Some(cluster)) => (
            role,
            *owner == grant.cluster || delegation::owns(state, cluster, resource),
        ),
        (WhereUsed(role), Some(cluster)) => (role, revisions::is_used_in(state, cluster, resource)),
        (InCluster(role) | Owner(role) | WhereUsed(role), None) | (InAnyCluster(role), _) => {
            (role, true)
        }
    };
    applies && grant.role >= role
}
