//! Identifies gRPC callers.
//!
//! On the Unix socket, the operating system controls access: anyone who can open it is the host's operator. Over TLS,
//! the client certificate identifies the caller. These are the only two ways in. `front::grpc` uses this module to
//! admit every call.

use roadstead_core::ClusterState;
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::document::user;
use roadstead_core::state::join::Role;
use roadstead_core::state::principal::Principal;
use tonic::transport::server::{TcpConnectInfo, TlsConnectInfo, UdsConnectInfo};
use tonic::{Extensions, Request, Status};

use crate::convert::name;
use crate::pki::renewal::{CertificateRejection, REVOKED};
use crate::pki::{Holder, cluster_label};

/// The identity of a gRPC peer.
#[derive(Debug, Clone)]
pub(crate) enum Caller {
    /// A local process connected to the Unix socket, with its UID.
    Local(Option<u32>),
    /// The holder of a certificate that the authority has signed.
    Holder(Holder),
    /// Over TLS, without a certificate.
    Nobody,
}

impl Caller {
    pub(crate) fn from_connection(connection: &Extensions) -> Self {
        if let Some(local) = connection.get::<UdsConnectInfo>() {
            return Self::Local(local.peer_cred.map(|user| user.uid()));
        }
        let remote = connection.get::<TlsConnectInfo<TcpConnectInfo>>();
        let holder =
            remote.and_then(|remote| Holder::from_certificate(remote.peer_certs()?.first()?));
        holder.map_or(Self::Nobody, Self::Holder)
    }

    pub(crate) fn is_server(&self) -> bool {
        matches!(self, Self::Holder(holder) if holder.role == Role::Server)
    }

    pub(crate) fn is_person(&self) -> bool {
        matches!(self, Self::Holder(holder) if matches!(holder.role, Role::Operator | Role::User))
    }

    /// Rejects an agent that registers outside the cluster for which it joined. An admin may have moved its host since.
    pub(crate) fn check_cluster(
        &self,
        state: &ClusterState,
        instance: &InstanceRegistration,
    ) -> Result<(), Status> {
        let Self::Holder(holder) = self else {
            return Ok(());
        };

        // A certificate from before 0.6.0 may name no cluster.
        let own = holder.cluster.clone();
        let own = own.unwrap_or_else(|| cluster_label(&name::cluster(None)));
        let known = state.container_instances.get(&instance.id);
        if own == cluster_label(&instance.cluster)
            || known.is_some_and(|known| known.cluster == instance.cluster)
        {
            return Ok(());
        }

        Err(Status::permission_denied(format!(
            "this host joined for another cluster than {0}; set the agent's cluster to that one, or run `ctl agent delete` \
             and join with a token from `ctl token create --role agent --cluster {0}`",
            instance.cluster
        )))
    }

    /// Returns the caller's name for logs, from its certificate or local UID.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Holder(holder) => holder.user.clone().unwrap_or_else(|| holder.name()),
            Self::Local(Some(user)) => roadstead_core::wording::local_caller(*user),
            Self::Local(None) => "a user of this host".to_owned(),
            Self::Nobody => "nobody".to_owned(),
        }
    }

    /// Admits only this host's operator and certificates with one of `roles`. A user is admitted wherever operators
    /// are, and is returned so that policies can be evaluated.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` without a certificate, and `PERMISSION_DENIED` if the certificate is revoked or has another
    /// role.
    pub(crate) fn admit(
        &self,
        state: &ClusterState,
        roles: &[Role],
    ) -> Result<Option<Principal>, Status> {
        let wanted = || Vec::from_iter(roles.iter().map(|role| role.name())).join(" or ");
        let holder = match self {
            Self::Local(_) => return Ok(None),
            Self::Holder(holder) => holder,
            Self::Nobody => {
                return Err(Status::unauthenticated(format!(
                    "this needs a certificate as {}: join first, with a token from `ctl token create`",
                    wanted()
                )));
            }
        };
        let is_gone = |name: &String| {
            user::unique_id(state, name).is_none_or(|id| !id.eq_ignore_ascii_case(&holder.id))
        };
        if holder.is_revoked(&state.trust) || holder.user.as_ref().is_some_and(is_gone) {
            let mut denial =
                Status::permission_denied(CertificateRejection::Revoked(self.name()).to_string());
            denial.metadata_mut().insert(REVOKED, 1.into());
            return Err(denial);
        }
        let role = if holder.user.is_some() {
            Role::Operator
        } else {
            holder.role
        };
        if !roles.contains(&role) {
            return Err(Status::permission_denied(format!(
                "this needs a certificate as {}",
                wanted()
            )));
        }
        Ok(holder.user.clone().map(Principal::User))
    }
}

/// Returns a check that the caller acts only under its own ID.
///
/// # Errors
/// The check fails with `PERMISSION_DENIED` if the certificate does not match the role and ID.
pub(crate) fn itself<T>(
    request: &Request<T>,
    role: Role,
) -> impl Fn(&str) -> Result<(), Status> + use<T> {
    let caller = Caller::from_connection(request.extensions());
    move |id| match &caller {
        Caller::Local(_) => Ok(()),
        Caller::Holder(holder) if holder.role == role && holder.id.eq_ignore_ascii_case(id) => {
            Ok(())
        }
        Caller::Holder(_) | Caller::Nobody => Err(Status::permission_denied(format!(
            "this certificate does not belong to {} {id}; join again on that host",
            role.name()
        ))),
    }
}
