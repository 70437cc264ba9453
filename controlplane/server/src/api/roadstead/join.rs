//! Operations that issue certificates and therefore need no client certificate: joining with a token, login and
//! renewal.

mod ec2;

use std::time::Duration;

use rcgen::PublicKey;
use roadstead_client::Endpoint;
use roadstead_core::format::FORMAT;
use roadstead_core::id::{ContainerInstanceId, JoinTokenId, NodeId};
use roadstead_core::state::join::{JoinToken, Role, Server};
use roadstead_core::{ClusterState, Command};
use roadstead_proto::join::{
    BeginLoginRequest, BeginLoginResponse, FinishLoginRequest, FinishLoginResponse, JoinEc2Request,
    JoinRequest, JoinResponse, RenewRequest, RenewResponse, join_server,
};
use sha2::{Digest as _, Sha256};
use tokio::sync::{Semaphore, SemaphorePermit};
use tonic::{Request, Response, Status};
use tracing::info;

use crate::access::audit;
use crate::api::Api;
use crate::api::roadstead::operator::login::{self, Login};
use crate::error::ApiError;
use crate::pki::renewal::{self, CertificateRejection, PresentedCertificate};
use crate::pki::{self, CertificateDetails, Holder};
use crate::raft::Node;
use crate::{clock, id};

/// A signing request is about 300 bytes for an elliptic-curve key, and about 2,000 for a large RSA key.
const MAX_REQUEST_BYTES: usize = 16 * 1024;
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
const PAUSE_WITHOUT_QUORUM: Duration = Duration::from_secs(15);
const MAX_AT_ONCE: usize = 16;

/// The gRPC service that issues certificates.
#[derive(Debug)]
pub(crate) struct Join {
    api: Api,
    /// Limits concurrency: callers are unauthenticated, and each request costs a quorum read or a call to the identity
    /// provider.
    places: Semaphore,
}

impl Join {
    pub(crate) fn new(api: &Api) -> Self {
        Self {
            api: api.clone(),
            places: Semaphore::new(MAX_AT_ONCE),
        }
    }

    fn place(&self) -> Result<SemaphorePermit<'_>, Status> {
        let place = self.places.try_acquire();
        place
            .map_err(|_| Status::resource_exhausted("too many concurrent join requests; try again"))
    }
}

#[tonic::async_trait]
impl join_server::Join for Join {
    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinResponse>, Status> {
        let (_place, from) = (self.place()?, request.remote_addr());
        let (holder, answer) = join(&self.api, request.get_ref()).await?;
        let token = vec![format!("token/{}", request.get_ref().token_id)];
        let who = holder.user.clone().unwrap_or_else(|| holder.name());
        self.api
            .services
            .audit
            .begin(who, from, audit::Call::new("roadstead:Join", token))
            .end(audit::DONE);
        Ok(Response::new(answer))
    }

    async fn join_ec2(
        &self,
        request: Request<JoinEc2Request>,
    ) -> Result<Response<JoinResponse>, Status> {
        let (_place, from) = (self.place()?, request.remote_addr());
        Ok(Response::new(
            Box::pin(ec2::join(&self.api, from, request.into_inner())).await?,
        ))
    }

    async fn renew(
        &self,
        request: Request<RenewRequest>,
    ) -> Result<Response<RenewResponse>, Status> {
        let from = request.remote_addr();
        let RenewRequest {
            certificate,
            certificate_signing_request,
        } = request.into_inner();
        let key = key_of(&certificate_signing_request)?;
        if certificate.len() > MAX_REQUEST_BYTES {
            return Err(Status::invalid_argument("the certificate is too long"));
        }
        // Renewal needs no quorum, unless this server may be behind.
        let mut state = self.api.newest();
        if state.authority().is_none()
            || CertificateDetails::from_pem(&certificate)
                .is_ok_and(|details| details.authority > state.trust.number())
        {
            let _place = self.place()?;
            state = self.api.read().await?;
        }
        let (lifetime, now) = (self.api.services.config.certificate_lifetime, clock::now());

        // The leader announces a rotation before a follower has applied it, and the holder would not ask again for an hour.
        let mut pause = renewal::pause(lifetime);
        if PresentedCertificate::check(&state, &certificate).is_ok_and(|shown| shown.is_for(&key)) {
            match tokio::time::timeout(CATCH_UP_TIMEOUT, self.api.read()).await {
                Ok(Ok(current)) => state = current,
                Ok(Err(_)) | Err(_) => pause = pause.min(PAUSE_WITHOUT_QUORUM),
            }
        }

        let renewed = || {
            let shown = Some(PresentedCertificate::check(&state, &certificate)?)
                .filter(|shown| shown.is_for(&key));
            let shown = shown.ok_or(CertificateRejection::Foreign)?;
            shown.check_time(&state, now)?;
            Ok::<_, CertificateRejection>((shown.renewed(&state, lifetime, now)?, shown.holder))
        };
        let (renewed, holder) =
            renewed().map_err(|refused| Status::permission_denied(refused.to_string()))?;
        if renewed != certificate {
            let who = holder.user.clone().unwrap_or_else(|| holder.name());
            let call = audit::Call::new("roadstead:RenewCertificate", vec![holder.name()]);
            let entry = self.api.services.audit.begin(who, from, call);
            entry.end(audit::DONE);
        }
        Ok(Response::new(RenewResponse {
            certificate: renewed,
            authority: state.trusted_authorities().unwrap_or_default(),
            ask_again_seconds: pause.as_secs(),
            servers: self.api.node.servers().borrow().to_vec(),
        }))
    }

    async fn begin_login(
        &self,
        request: Request<BeginLoginRequest>,
    ) -> Result<Response<BeginLoginResponse>, Status> {
        let _place = self.place()?;
        Ok(Response::new(
            Box::pin(login::begin(&self.api, request.get_ref())).await?,
        ))
    }

    async fn finish_login(
        &self,
        request: Request<FinishLoginRequest>,
    ) -> Result<Response<FinishLoginResponse>, Status> {
        let (_place, from) = (self.place()?, request.remote_addr());
        let key = key_of(&request.get_ref().certificate_signing_request)?;
        let entry = |name: &str| {
            self.api.services.audit.begin(
                name.to_owned(),
                from,
                audit::Call::new("roadstead:Login", vec![format!("user/{name}")]),
            )
        };
        match login::finish(&self.api, request.get_ref()).await? {
            Login::Pending(slower_by_seconds) => Ok(Response::new(FinishLoginResponse {
                slower_by_seconds,
                ..Default::default()
            })),
            Login::Stranger(name) => {
                entry(&name).end(audit::DENIED);
                Err(Status::permission_denied(format!(
                    "{name:.100} has no role here; an admin gives one with `ctl operator grant`"
                )))
            }
            Login::Known(holder) => {
                let joined = certified(&self.api, &key, &holder, login::LIFETIME)?;
                let name = holder.user.unwrap_or_default();
                entry(&name).end(audit::DONE);
                Ok(Response::new(FinishLoginResponse {
                    joined: Some(joined),
                    name,
                    slower_by_seconds: 0,
                }))
            }
        }
    }
}

fn key_of(request: &[u8]) -> Result<PublicKey, Status> {
    if request.len() > MAX_REQUEST_BYTES {
        return Err(Status::invalid_argument("the signing request is too long"));
    }
    pki::key_of(request).map_err(|error| {
        Status::invalid_argument(format!("the signing request cannot be used: {error}"))
    })
}

fn certified(
    api: &Api,
    key: &PublicKey,
    holder: &Holder,
    lifetime: Duration,
) -> Result<JoinResponse, ApiError> {
    let (state, members) = (api.newest(), api.node.members().into_iter());
    Ok(JoinResponse {
        certificate: pki::sign(&state, key, holder, lifetime)?,
        authority: state.trusted_authorities().unwrap_or_default(),
        servers: members.map(|member| member.endpoint).collect(),
        member_id: 0,
    })
}

async fn join(api: &Api, request: &JoinRequest) -> Result<(Holder, JoinResponse), Status> {
    let state = api.read().await?;
    let token = token_of(&state, request)?;
    // Validate the key before allocating a member ID.
    let key = key_of(&request.certificate_signing_request)?;
    let member_id = if token.role == Role::Server {
        check_format(&state, request.format)?;
        admit(&api.node, &request.endpoint).await?
    } else {
        0
    };
    let holder = match (&token.user, token.role) {
        (Some((name, id)), _) => Holder::of_user(&state, name, id),
        (None, Role::Server) => Holder::joining(&state, Role::Server, &member_id.to_string()),
        (None, role) => Holder {
            cluster: token.cluster.as_ref().map(pki::cluster_label),
            ..Holder::joining(&state, role, &request.name)
        },
    };
    check_name(&state, holder.role, &holder.id)?;
    let lifetime = renewal::lifetime(holder.role, api.services.config.certificate_lifetime);
    let answer = JoinResponse {
        member_id,
        ..certified(api, &key, &holder, lifetime)?
    };
    info!(
        role = holder.role.name(),
        name = holder.id,
        token = request.token_id,
        "joined"
    );
    Ok((holder, answer))
}

/// `ctl upgrade` leaves an older binary installed. As a server, it could not read the log, and would block every newer kind of write.
fn check_format(state: &ClusterState, format: u32) -> Result<(), Status> {
    if format < FORMAT && state.settings.has_safe_defaults {
        return Err(Status::failed_precondition(format!(
            "this `ctl` is older than the control plane; install version {} on this host, and join again",
            env!("CARGO_PKG_VERSION")
        )));
    }
    Ok(())
}

/// Validates the join token. A caller without a valid token learns only that it is invalid.
fn token_of<'a>(state: &'a ClusterState, request: &JoinRequest) -> Result<&'a JoinToken, Status> {
    let now = clock::now();
    let hash = Sha256::digest(&request.secret);
    let token = state
        .join_tokens
        .get(&JoinTokenId::new(&request.token_id))
        // Compare hashes, so that timing reveals nothing about the secret.
        .filter(|token| token.expires_at > now && token.secret_hash == hash[..])
        .ok_or_else(|| {
            Status::permission_denied(
                "the join token is not valid or has expired; `ctl token create` makes a new one",
            )
        })?;
    let role = if token.role == Role::User {
        Role::Operator
    } else {
        token.role
    };
    if role.name() == request.role {
        return Ok(token);
    }
    Err(Status::permission_denied(format!(
        "the join token is for role {}, not for {}",
        role.name(),
        request.role
    )))
}

/// Rejects invalid names and names that have already joined. A second certificate for an agent or load balancer ID
/// would let its holder impersonate the first.
fn check_name(state: &ClusterState, role: Role, name: &str) -> Result<(), Status> {
    if !pki::is_label(name) {
        return Err(Status::invalid_argument(format!(
            "name `{name}` must have 1 to 63 lower-case letters, digits or hyphens"
        )));
    }
    let instance = ContainerInstanceId::new(name);
    if role == Role::Agent && state.container_instances.contains_key(&instance) {
        return Err(Status::already_exists(format!(
            "container instance {name} has joined already; run `ctl agent delete` on that host to start over"
        )));
    }
    let node = NodeId::new(name);
    if role == Role::LoadBalancer && state.load_balancer_nodes.contains_key(&node) {
        return Err(Status::already_exists(format!(
            "load balancer {name} has joined already; remove its data directory to start over"
        )));
    }
    Ok(())
}

async fn admit(node: &Node, endpoint: &str) -> Result<u64, Status> {
    let parsed: Result<Endpoint, _> = endpoint.parse();
    if !matches!(parsed, Ok(Endpoint::Tls { .. })) {
        return Err(Status::invalid_argument(format!(
            "endpoint `{endpoint}` of the new server must be https://host:port"
        )));
    }
    let members = node.members();
    if members.iter().any(|member| member.endpoint == endpoint) {
        return Err(Status::already_exists(format!(
            "a server at {endpoint} is a member already; if it is gone for good, take it out with `ctl server delete`"
        )));
    }
    let admission = id::hex32();
    let server = Server {
        endpoint: endpoint.to_owned(),
        admission: admission.clone(),
        admitted_at: clock::now(),
        dismissed: false,
    };
    let above = members.iter().map(|member| member.id).max().unwrap_or(0);
    node.write(Command::AdmitServer { server, above })
        .await?
        .map_err(|rejection| crate::error::rejected(&rejection))?;
    let admitted = node.newest().admitted(&admission);
    admitted.ok_or_else(|| Status::internal("the admission was not recorded"))
}
