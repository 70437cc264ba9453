//! The security policies of listeners that have no effect, or only part of their effect in AWS.

use super::{Note, note};
use crate::state::load_balancer::{Listener, TlsPolicy};
use crate::{ClusterState, difference};

pub(super) fn security_policies(state: &ClusterState) -> [Note; 2] {
    let listeners = |condition: fn(Option<TlsPolicy>) -> bool| {
        let describe = |listener: &Listener| {
            let name = listener.attributes.ssl_policy.as_deref()?;
            (!name.is_empty() && condition(listener.tls_policy()))
                .then(|| format!("{}:{} ({name})", listener.id.load_balancer, listener.port))
        };
        let all = state.listeners.values();
        Vec::from_iter(all.filter_map(|listener| describe(listener))).into_iter()
    };
    [
        note(
            &difference::UNKNOWN_TLS_POLICIES,
            listeners(|policy| policy.is_none()),
        ),
        note(
            &difference::FIPS_TLS_POLICIES,
            listeners(|policy| policy.is_some_and(TlsPolicy::has_unsupported_features)),
        ),
    ]
}
