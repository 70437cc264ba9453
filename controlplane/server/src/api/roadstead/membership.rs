//! Operations on join tokens and server membership.

use std::sync::Arc;
use std::time::Duration;

use roadstead_client::join::Token;
use roadstead_core::id::{ClusterName, JoinTokenId};
use roadstead_core::state::join::{JoinToken, Role};
use roadstead_core::state::trust::TrustChange;
use roadstead_core::{Command, Rejection};
use roadstead_proto::console::{
    self as wire, CreateJoinTokenRequest, CreateJoinTokenResponse, DeleteJoinTokenRequest,
    DeleteJoinTokenResponse, ListJoinTokensRequest, ListJoinTokensResponse, RemoveMemberRequest,
    RemoveMemberResponse,
};
use sha2::{Digest as _, Sha256};
use tonic::Status;

use crate::api::{Api, operations};
use crate::convert::{name, seconds};
use crate::error::ApiError;
use crate::raft::Node;
use crate::{clock, id, pki};

operations! {
    [grpc(console::membership_rpc), servers] {
        CreateJoinToken: create_token, write(Global(Admin));
        ListJoinTokens: list_tokens, read(Global(Admin));
        DeleteJoinToken: delete_token, write(Global(Admin));
        RemoveMember: remove_member, write(Global(Admin)).on_leader().direct(OtherEffects);
    }
}

const VALID: Duration = Duration::from_secs(60 * 60);
const MAX_VALIDITY: Duration = Duration::from_secs(24 * 60 * 60);

async fn remove_member(
    api: &Api,
    request: RemoveMemberRequest,
) -> Result<RemoveMemberResponse, Status> {
    let id = request.id;
    let id = id.and_then(|id| u64::try_from(id).ok());
    let id = id.ok_or_else(|| Status::invalid_argument("id must be a server's number"))?;
    api.services.registry.check_can_spare(id).await?;
    // Dismiss the server first, so that it cannot rejoin automatically during the removal.
    let dismissed = api.node.write(Command::DismissServer { id }).await?;
    dismissed.map_err(|rejection| crate::error::rejected(&rejection))?;
    // A client that disconnects must not leave a removed server with a valid certificate.
    let removal = crate::actions::spawn_for_author(remove_and_revoke(Arc::clone(&api.node), id));
    removal
        .await
        .map_err(|error| Status::internal(error.to_string()))?
}

async fn remove_and_revoke(node: Arc<Node>, id: u64) -> Result<RemoveMemberResponse, Status> {
    let was_member = node.members().iter().any(|member| member.id == id);
    if let Err(leader) = node.remove_member(id).await? {
        return Err(roadstead_client::not_leader(leader.endpoint().as_ref()));
    }
    // Revoke last, because the membership change may need this server's acknowledgment.
    let holder = Role::Server.holder(&id.to_string());
    if was_member
        && let Err(rejection) = node
            .write(super::authority::command(TrustChange::Revoke { holder }))
            .await?
    {
        tracing::warn!(id, %rejection, "the server's certificate was not revoked; run `ctl authority revoke` later");
    }
    Ok(RemoveMemberResponse {})
}

async fn create_token(
    api: &Api,
    request: CreateJoinTokenRequest,
) -> Result<CreateJoinTokenResponse, ApiError> {
    let role = Role::named(request.role()).ok_or_else(|| {
        let names: Vec<&str> = Role::ALL.iter().map(|role| role.name()).collect();
        Rejection::invalid(format!("role must be one of {}.", names.join(", ")))
    })?;
    let cluster = (role == Role::Agent).then(|| name::cluster(request.cluster.as_deref()));
    make_token(api, role, None, cluster, validity(request.valid_seconds)?).await
}

pub(in crate::api) fn validity(seconds: Option<i32>) -> Result<Duration, Rejection> {
    let Some(seconds) = seconds else {
        return Ok(VALID);
    };
    u64::try_from(seconds)
        .ok()
        .map(Duration::from_secs)
        .filter(|valid| (Duration::from_secs(1)..=MAX_VALIDITY).contains(valid))
        .ok_or_else(|| Rejection::invalid("validSeconds must be 1 to 86400."))
}

/// Creates a join token. Its secret appears only in the response.
pub(in crate::api) async fn make_token(
    api: &Api,
    role: Role,
    user: Option<(String, String)>,
    cluster: Option<ClusterName>,
    valid: Duration,
) -> Result<CreateJoinTokenResponse, ApiError> {
    let state = api.read().await?;
    let authority_digest = pki::digest(pki::authority(&state)?)?;
    let (token_id, secret) = (id::join_token(), id::secret());
    let at = clock::now();
    let token = JoinToken {
        id: token_id.clone(),
        role,
        secret_hash: Sha256::digest(&secret).to_vec(),
        created_at: at,
        expires_at: at.after(valid),
        user,
        cluster,
    };
    api.command(Command::CreateJoinToken {
        token: token.clone(),
        at,
    })
    .await?;
    let written = Token {
        id: token_id.to_string(),
        secret,
        authority_digest,
    };
    Ok(CreateJoinTokenResponse {
        join_token: Some(to_proto(&token)),
        token: Some(written.to_string()),
    })
}

async fn list_tokens(
    api: &Api,
    _request: ListJoinTokensRequest,
) -> Result<ListJoinTokensResponse, ApiError> {
    let (state, now) = (api.node.read().await?, clock::now());
    let live = state
        .join_tokens
        .values()
        .filter(|token| token.expires_at > now);
    Ok(ListJoinTokensResponse {
        join_tokens: live.map(|token| to_proto(token)).collect(),
    })
}

async fn delete_token(
    api: &Api,
    request: DeleteJoinTokenRequest,
) -> Result<DeleteJoinTokenResponse, ApiError> {
    let id = JoinTokenId::new(request.id.unwrap_or_default());
    api.command(Command::DeleteJoinToken { id }).await?;
    Ok(DeleteJoinTokenResponse {})
}

fn to_proto(token: &JoinToken) -> wire::JoinToken {
    wire::JoinToken {
        id: Some(token.id.to_string()),
        role: Some(token.role.name().to_owned()),
        created_at: Some(seconds(token.created_at)),
        expires_at: Some(seconds(token.expires_at)),
        cluster: token.cluster.as_ref().map(ToString::to_string),
    }
}
