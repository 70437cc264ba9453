//! Issues certificates from the cluster's private authority, which needs no ACME account.

use roadstead_core::state::document::acme::{Order, PrivateAuthority};
use roadstead_core::state::join::Authority;
use roadstead_core::{ClusterState, Timestamp};

use super::{Failure, Orders};
use crate::pki;
use crate::store::document;

impl Orders {
    async fn private_authority(&self, state: &ClusterState) -> Result<Authority, Failure> {
        let (name, number) = (PrivateAuthority::NAME, state.trust.number());
        let is_current = |stored: &PrivateAuthority| stored.number == number;
        let mut stored = document::find(state, name)?.filter(is_current);
        if stored.is_none() {
            let subject = format!(
                "load balancers {} {number}",
                state.identity.control_plane_id
            );
            let Authority { certificate, key } = pki::create_authority(&subject, pki::YEAR * 30)?;
            let created = PrivateAuthority {
                number,
                certificate,
                key: self.sealing.seal(name, key.as_bytes()).await?,
            };
            // Another order may have created one meanwhile.
            let state = document::change(&self.store, name, |_, stored| {
                Ok(stored.filter(is_current).or_else(|| Some(created.clone())))
            })
            .await;
            stored = document::find(&*state.map_err(crate::error::ApiError::into_message)?, name)?;
        }
        let stored = stored.ok_or("the private certificate authority was not stored")?;
        Ok(Authority {
            key: String::from_utf8(self.sealing.open(name, &stored.key).await?)?,
            certificate: stored.certificate,
        })
    }

    /// Issues the certificate from the private authority, and returns when it expires.
    pub(super) async fn issue(
        &self,
        state: &ClusterState,
        order: &Order,
    ) -> Result<Timestamp, Failure> {
        let authority = self.private_authority(state).await?;
        let (certificate, key) =
            pki::issue_for_names(&authority, "Roadstead load balancer", &order.domains)?;
        self.keep(
            order,
            (certificate + &authority.certificate).as_bytes(),
            key.as_bytes(),
        )
        .await
    }
}
