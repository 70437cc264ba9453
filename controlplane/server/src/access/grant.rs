//! The built-in roles (viewer, operator, admin), and where a grant of one applies.

use roadstead_core::ClusterState;
use roadstead_core::document::user::{Grant, OperatorRole};

/// The lowest built-in role that may perform an action. IAM policies can allow or deny the action regardless.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MinimumRole {
    /// No permission is needed.
    Anyone,
    /// The role must be granted without a cluster.
    Global(OperatorRole),
    /// A grant in the cluster that the request is about is enough.
    InCluster(OperatorRole),
    /// A grant in any cluster is enough. Task definitions, load balancers and images belong to no cluster, so a role in one cluster
    /// may read them, and may change nothing that other clusters rely on.
    InAnyCluster(OperatorRole),
}

impl MinimumRole {
    /// `clusters` has the ARNs that may name the request's cluster.
    pub(super) fn is_met_by(self, grant: &Grant, state: &ClusterState, clusters: &[&str]) -> bool {
        let (role, applies) = match (self, &grant.cluster) {
            (Self::Anyone, _) => return true,
            (Self::Global(role), cluster) => (role, cluster.is_none()),
            (Self::InCluster(role), Some(cluster)) => (
                role,
                clusters.contains(&state.arns().cluster(cluster).as_str()),
            ),
            (Self::InCluster(role), None) | (Self::InAnyCluster(role), _) => (role, true),
        };
        applies && grant.role >= role
    }
}
