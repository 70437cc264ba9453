//! Exchanges a join token for a certificate.
//!
//! A joining client has neither a certificate nor a trusted CA. The token includes the digest of the control plane's
//! CA, so its secret is only sent to a verified server. The private key never leaves this host: only a signing request
//! is sent.

mod callback;
mod login;
mod pinned;
mod token;

use roadstead_proto::join::join_client::JoinClient;
use roadstead_proto::join::{JoinEc2Request, JoinRequest, JoinResponse};
use tonic::Status;
use tonic::transport::Channel;

use crate::{Credentials, Endpoint, EndpointError};
pub use callback::{CallbackError, REDIRECT_URI};
pub use login::{authority_digest, login};
pub use token::{Token, TokenError, decode_digest, encode_digest};

/// Why a host or user could not join.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    #[error("cannot make a key")]
    Key(#[from] rcgen::Error),
    #[error("{0} is a local socket; specify a server as https://host:port")]
    Local(Endpoint),
    #[error("cannot reach {endpoint}")]
    Reach {
        endpoint: Endpoint,
        #[source]
        cause: tonic::transport::Error,
    },
    #[error("{endpoint} refused: {}", .cause.message())]
    Refused { endpoint: Endpoint, cause: Status },
    #[error("the control plane named a server that cannot be used")]
    Server(#[from] EndpointError),
    #[error(transparent)]
    Callback(#[from] CallbackError),
}

/// The role of the joining client.
#[derive(Debug, Clone)]
pub enum Applicant {
    /// Contains the endpoint that the server will listen on, and the stored format that it writes.
    Server(Endpoint, u32),
    /// Contains the container instance ID.
    Agent(String),
    /// Contains the node ID.
    LoadBalancer(String),
    /// Contains a name for the servers' logs.
    Operator(String),
}

impl Applicant {
    fn request(self, token: &Token, certificate_signing_request: Vec<u8>) -> JoinRequest {
        let format = if let Self::Server(_, format) = self {
            format
        } else {
            0
        };
        let (role, name, endpoint) = match self {
            Self::Server(endpoint, _) => ("server", String::new(), endpoint.to_string()),
            Self::Agent(id) => ("agent", id, String::new()),
            Self::LoadBalancer(id) => ("load-balancer", id, String::new()),
            Self::Operator(name) => ("operator", name, String::new()),
        };
        JoinRequest {
            token_id: token.id.clone(),
            secret: token.secret.clone(),
            certificate_signing_request,
            name,
            endpoint,
            role: role.to_owned(),
            renews: true,
            format,
        }
    }
}

/// The result of a successful join.
#[derive(Debug)]
pub struct Joined {
    pub credentials: Credentials,
    /// Endpoints of all servers.
    pub servers: Vec<Endpoint>,
    /// The raft member ID, if a server joined.
    pub member_id: u64,
}

/// Joins through the server at `endpoint`.
///
/// # Errors
/// Fails if the server is unreachable, belongs to a different control plane, or rejects the token.
pub async fn join(
    endpoint: &Endpoint,
    token: &Token,
    applicant: Applicant,
) -> Result<Joined, JoinError> {
    let call = async |mut client: JoinClient<Channel>, signing_request| {
        client.join(applicant.request(token, signing_request)).await
    };
    exchange(endpoint, token.authority_digest, call).await
}

/// Joins as an agent, with an EC2 instance identity document in place of a token.
///
/// # Errors
/// Fails if the server is unreachable, has another authority, or rejects the instance.
pub async fn join_ec2(
    endpoint: &Endpoint,
    authority_digest: [u8; 32],
    request: JoinEc2Request,
) -> Result<Joined, JoinError> {
    let call = async |mut client: JoinClient<Channel>, certificate_signing_request| {
        client
            .join_ec2(JoinEc2Request {
                certificate_signing_request,
                ..request
            })
            .await
    };
    exchange(endpoint, authority_digest, call).await
}

/// Creates a key, and lets `call` exchange its signing request for a certificate.
async fn exchange(
    endpoint: &Endpoint,
    authority_digest: [u8; 32],
    call: impl AsyncFnOnce(
        JoinClient<Channel>,
        Vec<u8>,
    ) -> Result<tonic::Response<JoinResponse>, Status>,
) -> Result<Joined, JoinError> {
    let key = crate::crypto::generate_key()?;
    let request = rcgen::CertificateParams::default().serialize_request(&key)?;
    let channel = connect(endpoint, authority_digest).await?;
    let response = call(JoinClient::new(channel), request.der().to_vec()).await;
    let response = response.map_err(|cause| JoinError::Refused {
        endpoint: endpoint.clone(),
        cause,
    })?;
    joined(response.into_inner(), &key)
}

async fn connect(endpoint: &Endpoint, authority_digest: [u8; 32]) -> Result<Channel, JoinError> {
    if endpoint.host().is_none() {
        return Err(JoinError::Local(endpoint.clone()));
    }
    let connected = Box::pin(pinned::connect(endpoint, authority_digest)).await;
    connected.map_err(|cause| JoinError::Reach {
        endpoint: endpoint.clone(),
        cause,
    })
}

fn joined(answer: JoinResponse, key: &rcgen::KeyPair) -> Result<Joined, JoinError> {
    let servers: Result<Vec<Endpoint>, _> =
        answer.servers.iter().map(|server| server.parse()).collect();
    Ok(Joined {
        credentials: Credentials {
            authority: answer.authority,
            certificate: answer.certificate,
            key: key.serialize_pem(),
        },
        servers: servers?,
        member_id: answer.member_id,
    })
}
