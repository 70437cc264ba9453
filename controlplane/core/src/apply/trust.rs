//! Changes the trusted authorities, and revokes certificates.

use std::sync::Arc;

use crate::state::ClusterState;
use crate::state::trust::{Predecessor, Revocation, Rotation, TrustChange};
use crate::{Event, Rejection, Timestamp};

/// A revocation is kept for good, because an expired certificate can be readmitted.
const MAX_REVOCATIONS: usize = 100_000;

impl ClusterState {
    pub(crate) fn change_trust(
        &mut self,
        change: TrustChange,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let changed = || Rejection::stale("the authority was rotated meanwhile");
        match change {
            TrustChange::Rotate {
                authority,
                number,
                cross_certificate,
            } => {
                let current = self
                    .authority()
                    .filter(|_| self.trust.number() + 1 == number);
                let predecessor = Some(Predecessor {
                    authority: current.ok_or_else(changed)?.clone(),
                    cross_certificate,
                });
                Arc::make_mut(&mut self.trust).rotation = Some(Rotation {
                    authority,
                    number,
                    at,
                    predecessor,
                });
                Ok(vec![Event::AuthorityRotated(number)])
            }
            TrustChange::Retire { number } if number != self.trust.number() => Err(changed()),
            TrustChange::Retire { number } => {
                let rotation = Arc::make_mut(&mut self.trust).rotation.as_mut();
                let retired = rotation.and_then(|rotation| rotation.predecessor.take());
                Ok(Vec::from_iter(
                    retired.map(|_| Event::AuthorityRetired(number - 1)),
                ))
            }
            TrustChange::Revoke { holder } => {
                if self.trust.revocations.len() >= MAX_REVOCATIONS {
                    let text = format!("{MAX_REVOCATIONS} holders are revoked already.");
                    return Err(Rejection::limit_exceeded(text));
                }
                Ok(vec![self.revoke(holder, at)])
            }
            TrustChange::Readmit { until } => {
                Arc::make_mut(&mut self.trust).readmits_until = Some(until);
                Ok(vec![Event::ReadmissionChanged])
            }
        }
    }

    pub(super) fn revoke(&mut self, holder: String, at: Timestamp) -> Event {
        let generation = self.trust.generation(&holder) + 1;
        let revocations = &mut Arc::make_mut(&mut self.trust).revocations;
        revocations.insert(holder.clone(), Revocation { generation, at });
        Event::HolderRevoked(holder)
    }
}
