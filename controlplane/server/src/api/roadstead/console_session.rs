//! Console login sessions. They are stored as documents, so every server knows them and each can be revoked.
//!
//! A login link is a session that has not started. Redeeming it replaces its secret, and raft lets only one such change
//! succeed.

use std::cmp::Reverse;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roadstead_core::id::AccessKeyId;
use roadstead_core::state::document::console_session::ConsoleSession;
use roadstead_core::state::document::user;
use roadstead_core::state::document::user::is_same_name;
use roadstead_core::state::principal::Principal;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::console as wire;
use roadstead_wire::Fault;
use roadstead_wire::json::Value;
use sha2::{Digest as _, Sha256};

use crate::access::permission::user_id;
use crate::api::table::prelude::{Admin, Global, InAnyCluster, Viewer, write};
use crate::api::table::{Check, Request, Requirement};
use crate::api::{Api, operations};
use crate::convert::{count, seconds};
use crate::error::ApiError;
use crate::store::document;
use crate::{actions, clock, id};

operations! {
    [grpc(console::console_sessions_rpc)] {
        CreateConsoleLink: create_link, by_request(link_requirement);
        EndConsoleSessions: end_all, write(Global(Admin));
    }
}

const LINK_VALID: Duration = Duration::from_mins(10);
const SESSION_VALID: Duration = Duration::from_hours(12);
/// Per-user session limit. Above it, the sessions closest to expiry are deleted.
const MAX_SESSIONS_PER_USER: usize = 50;

/// Returns a token's session, if it is still valid.
pub(crate) fn of_token(state: &ClusterState, token: &str) -> Result<ConsoleSession, Fault> {
    find(state, token)
        .filter(|session| session.has_begun)
        .ok_or_else(|| refusal("Your session has ended."))
}

/// Returns the fault that makes the console prompt for a login.
pub(crate) fn refusal(text: &str) -> Fault {
    Fault::new("NotLoggedIn", text)
}

/// Redeems a single-use link and returns the session token.
pub(crate) async fn begin(api: &Api, code: &str) -> Result<String, ApiError> {
    let (id, _) = code.split_once('.').unwrap_or_default();
    let token = new_token(id);
    document::change(api, id, |state, _| {
        let link = find(state, code).filter(|session| !session.has_begun);
        let link = link
            .ok_or_else(|| refusal("This link was used already, or is older than 10 minutes."))?;
        Ok(Some(ConsoleSession {
            digest: digest(&token),
            has_begun: true,
            until: clock::now().after(SESSION_VALID),
            ..link
        }))
    })
    .await?;
    Ok(token)
}

/// Creates a login link and returns its code. Also deletes expired sessions.
pub(crate) async fn link(
    api: &Api,
    principal: Principal,
    access_key: Option<AccessKeyId>,
) -> Result<String, ApiError> {
    let (state, id) = (api.read().await?, id::hex32());
    let code = new_token(&id);
    let by_ctl = actions::author().filter(|_| matches!(principal, Principal::Operator(_)));
    let link = ConsoleSession {
        id,
        digest: digest(&code),
        has_begun: false,
        until: clock::now().after(LINK_VALID),
        name: by_ctl.unwrap_or_else(|| principal.arn(&state)),
        user_id: user_id(&state, &principal),
        principal,
        access_key,
    };
    let (mut own, over): (Vec<ConsoleSession>, _) = document::readable(&state)
        .into_iter()
        .partition(|session: &ConsoleSession| holds(session, &state));
    own.retain(|session| session.name == link.name);
    own.sort_by_key(|session| Reverse(session.until));
    for old in over
        .iter()
        .chain(own.iter().skip(MAX_SESSIONS_PER_USER - 1))
    {
        end(old, api).await?;
    }
    api.write(document::replacement(&state, &link.id, &link)?)
        .await?;
    Ok(code)
}

pub(crate) async fn end(session: &ConsoleSession, api: &Api) -> Result<(), ApiError> {
    document::change::<ConsoleSession>(api, &session.id, |_, _| Ok(None))
        .await
        .map(drop)
}

/// Returns the commands that delete the sessions that the certificate holder `name` started with `ctl`.
pub(in crate::api) fn removals(state: &ClusterState, name: &str) -> Vec<Command> {
    let sessions = document::readable::<ConsoleSession>(state).into_iter();
    let own = sessions.filter(|session| session.name == name);
    own.map(|session| document::removal::<ConsoleSession>(state, &session.id))
        .collect()
}

fn find(state: &ClusterState, token: &str) -> Option<ConsoleSession> {
    let (id, _) = token.split_once('.')?;
    let known: ConsoleSession = document::find(state, id).ok()??;
    (known.digest == digest(token) && holds(&known, state)).then_some(known)
}

fn holds(session: &ConsoleSession, state: &ClusterState) -> bool {
    clock::now() < session.until
        && session.user_id == user_id(state, &session.principal)
        && session
            .access_key
            .iter()
            .all(|id| session.principal.has_key(state, id))
}

fn new_token(id: &str) -> String {
    format!("{id}.{}", id::secret())
}

fn digest(token: &str) -> String {
    STANDARD.encode(Sha256::digest(token))
}

/// A link for another user has that user's permissions, so it is an action of its own.
fn link_requirement(request: &Request<'_>) -> Requirement {
    let user = request.input.member("user").and_then(Value::text);
    let is_for_another = request
        .user
        .zip(user)
        .is_some_and(|(caller, user)| caller.name() != user);
    let (action, role) = if is_for_another {
        ("CreateConsoleLinkForOthers", Global(Admin))
    } else {
        ("CreateConsoleLink", InAnyCluster(Viewer))
    };
    Check::own(action, write(role), request.input.clone()).into()
}

async fn create_link(
    api: &Api,
    request: wire::CreateConsoleLinkRequest,
) -> Result<wire::CreateConsoleLinkResponse, ApiError> {
    let principal = match request.user {
        None => Principal::clone(&api.context.caller),
        Some(name) if user::exists(&*api.read().await?, &name) => Principal::User(name),
        Some(name) => {
            return Err(Rejection::invalid(format!(
                "There is no IAM user {name:.64}; create one with `aws iam create-user`."
            ))
            .into());
        }
    };
    Ok(wire::CreateConsoleLinkResponse {
        expires_at: Some(seconds(clock::now().after(LINK_VALID))),
        code: Some(link(api, principal, None).await?),
    })
}

async fn end_all(
    api: &Api,
    request: wire::EndConsoleSessionsRequest,
) -> Result<wire::EndConsoleSessionsResponse, ApiError> {
    let state = api.read().await?;
    let mut sessions = document::readable::<ConsoleSession>(&state);
    sessions.retain(|session| {
        request
            .user
            .as_ref()
            .is_none_or(|name| is_same_name(name, session.principal.name()))
    });
    for session in &sessions {
        end(session, api).await?;
    }
    Ok(wire::EndConsoleSessionsResponse {
        ended: Some(count(
            sessions
                .iter()
                .filter(|session| holds(session, &state))
                .count(),
        )),
    })
}
