//! The security policies of listeners that have only part of their effect in AWS.

use super::{Note, note};
use crate::state::load_balancer::{Listener, TlsPolicy};
use crate::{ClusterState, difference};

pub(super) fn fips_policies(state: &ClusterState) -> Note {
    let describe = |listener: &Listener| {
        let name = listener.attributes.ssl_policy.as_deref()?;
        listener
            .tls_policy()
            .is_some_and(TlsPolicy::has_unsupported_features)
            .then(|| format!("{}:{} ({name})", listener.id.load_balancer, listener.port))
    };
    let listeners = state.listeners.values();
    note(
        &difference::FIPS_TLS_POLICIES,
        listeners.filter_map(|listener| describe(listener)),
    )
}
