//! AWS Security Token Service. It has no gRPC clients, so its messages are defined here.

mod session;

use roadstead_core::ClusterState;
use roadstead_core::policy::{Context, Decision, RequestPrincipal};
use roadstead_core::state::principal::{Principal, Session};
use roadstead_core::state::role::Role;
use roadstead_wire::{ErrorKind, Fault};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tracing::info;

use crate::access::policies::trust;
use crate::api::aws::iam::{identity_provider, managed_policy, policy_document};
use crate::api::{Api, operations};
use crate::convert::tag::Tags;
use crate::convert::{given, is_name};
use crate::error::{ApiError, fault};
pub(crate) use session::{Credentials, Opened, make, open};

operations! {
    [aws(Sts)] {
        GetCallerIdentity: get_caller_identity, read(Anyone);
        AssumeRole: assume_role, write(Global(Admin)).on(&[on::assumed_role]);
        AssumeRoleWithWebIdentity: assume_role_with_web_identity, write(Anyone).on(&[on::assumed_role]).unsigned();
    }
}

const MIN_SESSION_SECONDS: i32 = 900;
const DEFAULT_SESSION_SECONDS: i32 = 3600;
const MAX_POLICY_ARNS: usize = 10;
/// Limit on the combined size of the session policies, which are embedded in the session token.
const MAX_POLICY_BYTES: usize = 2048;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct GetCallerIdentityRequest {}

async fn get_caller_identity(
    api: &Api,
    _request: GetCallerIdentityRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    Ok(json!({
        "Account": state.identity.account,
        "Arn": api.context.caller.arn(&state),
        "UserId": api.context.caller.id(),
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct AssumeRoleRequest {
    role_arn: Option<String>,
    role_session_name: Option<String>,
    duration_seconds: Option<i32>,
    external_id: Option<String>,
    tags: Tags,
    policy: Option<String>,
    policy_arns: Vec<PolicyDescriptor>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct PolicyDescriptor {
    arn: String,
}

fn arns(policies: Vec<PolicyDescriptor>) -> Vec<String> {
    policies.into_iter().map(|policy| policy.arn).collect()
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct AssumedRoleUser {
    assumed_role_id: String,
    arn: String,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct AssumeRoleResponse {
    credentials: Credentials,
    assumed_role_user: AssumedRoleUser,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject_from_web_identity_token: Option<String>,
}

fn denied(text: String) -> ApiError {
    let fault = Fault::new("AccessDenied", text).with_kind(ErrorKind::Denied);
    fault.with_status(http::StatusCode::FORBIDDEN).into()
}

async fn assume_role(
    api: &Api,
    request: AssumeRoleRequest,
) -> Result<AssumeRoleResponse, ApiError> {
    let arn = given(request.role_arn.as_deref(), "RoleArn")?;
    let state = api.read().await?;
    let refuse = || {
        let who = api.context.caller.arn(&state);
        denied(format!(
            "User: {who} is not authorized to perform: sts:AssumeRole on resource: {arn}"
        ))
    };
    let (role, policy) = trust(&state, arn).ok_or_else(refuse)?;
    let mut context = Context::new();
    let mut know = |key: &str, value: &str| {
        context.insert(key.to_owned(), vec![value.to_owned()]);
    };
    if let Principal::Operator(name) | Principal::User(name) = &api.context.caller {
        know("aws:username", name);
    }
    know(
        "aws:PrincipalArn",
        &api.context.caller.principal_arn(&state),
    );
    if let Some(name) = &request.role_session_name {
        know("sts:RoleSessionName", name);
    }
    if let Some(id) = &request.external_id {
        know("sts:ExternalId", id);
    }
    let names = api.context.caller.names(&state);
    let taker = RequestPrincipal {
        kind: "AWS",
        names: &names,
    };
    let tags = request.tags.checked()?;
    let needed = ["sts:AssumeRole", "sts:TagSession"];
    let needed = &needed[..if tags.is_empty() { 1 } else { 2 }];
    let trusts = |action: &&str| policy.trusts(taker, action, &context) == Decision::Allowed;
    if !needed.iter().all(trusts) {
        return Err(refuse());
    }
    let session = Session {
        tags,
        policy: request.policy,
        policy_arns: arns(request.policy_arns),
        ..Session::new(role, request.role_session_name.unwrap_or_default())
    };
    begin(api, &state, role, session, request.duration_seconds).await
}

fn check_policies(state: &ClusterState, session: &Session) -> Result<(), ApiError> {
    let bytes: usize = session
        .policy
        .iter()
        .chain(&session.policy_arns)
        .map(String::len)
        .sum();
    if bytes > MAX_POLICY_BYTES || session.policy_arns.len() > MAX_POLICY_ARNS {
        return Err(fault(
            "PackedPolicyTooLarge",
            format!(
                "Session policies can have up to {MAX_POLICY_BYTES} bytes in total, and {MAX_POLICY_ARNS} ARNs."
            ),
        ));
    }
    session
        .policy
        .iter()
        .try_for_each(|policy| policy_document::check(policy, false))?;
    session
        .policy_arns
        .iter()
        .try_for_each(|arn| managed_policy::check_policy_exists(state, arn))
}

/// Issues credentials for an already authorized session.
async fn begin(
    api: &Api,
    state: &ClusterState,
    role: &Role,
    session: Session,
    duration: Option<i32>,
) -> Result<AssumeRoleResponse, ApiError> {
    let refuse = |text: String| fault("ValidationError", text);
    let Session { name, .. } = &session;
    if !is_name(name, 2..=64, "_+=,.@-") {
        let text = "RoleSessionName must have 2 to 64 letters, digits and _+=,.@-";
        return Err(refuse(text.to_owned()));
    }
    let duration = duration.unwrap_or(DEFAULT_SESSION_SECONDS);
    let longest = i32::try_from(role.max_session_seconds).unwrap_or(i32::MAX);
    if !(MIN_SESSION_SECONDS..=longest).contains(&duration) {
        return Err(refuse(format!(
            "The requested DurationSeconds must be {MIN_SESSION_SECONDS} to the MaxSessionDuration set for this role, {longest}"
        )));
    }
    check_policies(state, &session)?;
    let principal = Principal::Session(session.clone());
    Ok(AssumeRoleResponse {
        credentials: make(api, session, duration.unsigned_abs().into()).await?,
        assumed_role_user: AssumedRoleUser {
            assumed_role_id: principal.id(),
            arn: principal.arn(state),
        },
        subject_from_web_identity_token: None,
    })
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct AssumeRoleWithWebIdentityRequest {
    role_arn: Option<String>,
    role_session_name: Option<String>,
    web_identity_token: Option<String>,
    policy: Option<String>,
    policy_arns: Vec<PolicyDescriptor>,
    duration_seconds: Option<i32>,
}

/// The request is unsigned: the token identifies the caller.
async fn assume_role_with_web_identity(
    api: &Api,
    request: AssumeRoleWithWebIdentityRequest,
) -> Result<AssumeRoleResponse, ApiError> {
    let arn = given(request.role_arn.as_deref(), "RoleArn")?;
    let token = given(request.web_identity_token.as_deref(), "WebIdentityToken")?;
    let state = api.read().await?;
    let identity = identity_provider::identify(api, &state, token).await?;
    let refuse = || denied("Not authorized to perform sts:AssumeRoleWithWebIdentity".to_owned());
    let (role, policy) = trust(&state, arn).ok_or_else(refuse)?;
    let names = [identity.provider];
    let taker = RequestPrincipal {
        kind: "Federated",
        names: &names,
    };
    let action = "sts:AssumeRoleWithWebIdentity";
    if policy.trusts(taker, action, &identity.context) != Decision::Allowed {
        return Err(refuse());
    }
    let subject = &identity.subject;
    info!(
        subject,
        role = arn,
        "a role was assumed with a web identity token"
    );
    let session = Session {
        policy: request.policy,
        policy_arns: arns(request.policy_arns),
        ..Session::new(role, request.role_session_name.unwrap_or_default())
    };
    let response = begin(api, &state, role, session, request.duration_seconds).await?;
    Ok(AssumeRoleResponse {
        subject_from_web_identity_token: Some(identity.subject),
        ..response
    })
}
