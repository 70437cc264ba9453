//! Decides whether a principal may perform an action on a resource, by IAM's rules.
//!
//! An explicit deny wins. Otherwise an identity policy, a resource policy or a built-in role must allow the action.

use std::net::SocketAddr;

use http::StatusCode;
use roadstead_core::ClusterState;
use roadstead_core::document::repository::Repository;
use roadstead_core::policy::{self, Context, Decision, Policy, Request, Taker};
use roadstead_core::principal::Principal;
use roadstead_wire::Fault;
use roadstead_wire::protocol::Protocol;

use crate::access::grant::MinimumRole;
use crate::access::policies::{self, Rights};
use crate::clock;

const CLUSTER_KEY: &str = "ecs:cluster";
const ASSUME_ROLE: &str = "sts:AssumeRole";

/// Where a request comes from.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Origin {
    pub(crate) address: SocketAddr,
    /// Whether it came encrypted.
    pub(crate) secure: bool,
}

impl Origin {
    /// Returns whether no other host can have read it.
    pub(crate) fn is_private(self) -> bool {
        self.secure || self.address.ip().to_canonical().is_loopback()
    }
}

/// One action on one resource.
#[derive(Debug, Clone)]
pub(crate) struct Permission {
    pub(crate) action: String,
    pub(crate) resource: String,
    pub(crate) role: MinimumRole,
    /// The value of the condition key `ecs:cluster`.
    pub(crate) cluster: Option<String>,
    /// Ends the error message when the permission is missing.
    pub(crate) hint: &'static str,
}

/// A permission that the caller lacks.
#[derive(Debug)]
pub(crate) struct Denial {
    /// In AWS's words, which tools match on.
    pub(crate) message: String,
    /// A policy denies the action, as opposed to none allowing it.
    pub(crate) is_explicit: bool,
}

impl Denial {
    pub(crate) fn into_fault(self, protocol: Protocol) -> Fault {
        let forbidden = |code, text| Fault::new(code, text).with_status(StatusCode::FORBIDDEN);
        match protocol {
            Protocol::Json | Protocol::Cbor => Fault::new("AccessDeniedException", self.message),
            Protocol::Query | Protocol::RestXml => forbidden("AccessDenied", self.message),
            Protocol::Ec2 => forbidden("UnauthorizedOperation", self.message),
        }
    }
}

/// Checks the permissions of one request. `request_keys` are the condition keys that come from the request's fields.
pub(crate) fn check(
    state: &ClusterState,
    caller: &Principal,
    origin: Origin,
    permissions: Vec<Permission>,
    request_keys: Context,
) -> Result<(), Denial> {
    let Some(rights) = policies::rights(state, caller) else {
        return Ok(());
    };
    let mut context = context(state, caller, origin);
    context.extend(request_keys);
    for permission in permissions {
        match &permission.cluster {
            Some(cluster) => context.insert(CLUSTER_KEY.to_owned(), vec![cluster.clone()]),
            None => context.remove(CLUSTER_KEY),
        };
        let decision = decide(state, caller, &rights, &permission, &context);
        if decision != Decision::Allowed {
            return Err(denial(state, caller, &permission, decision));
        }
    }
    Ok(())
}

fn decide(
    state: &ClusterState,
    caller: &Principal,
    rights: &Rights,
    permission: &Permission,
    context: &Context,
) -> Decision {
    let Permission {
        action,
        resource,
        role,
        cluster,
        ..
    } = permission;
    if *role == MinimumRole::Anyone {
        return Decision::Allowed;
    }
    let by_policies = |resource: &str| {
        let request = Request {
            action,
            resource,
            context,
        };
        policy::evaluate(&rights.policies, &request)
    };
    let mut decision = by_policies(resource);
    // Policies name a log group with or without its streams.
    if resource.contains(":log-group:") {
        decision = decision.max(by_policies(&format!("{resource}:*")));
    }
    let by_repository = of_repository(state, caller, (action, resource), context);
    decision = decision.max(by_repository.unwrap_or(Decision::Nothing));
    let clusters = [resource.as_str(), cluster.as_deref().unwrap_or(resource)];
    let is_granted = rights
        .grants
        .iter()
        .any(|grant| role.is_met_by(grant, state, &clusters));
    if is_granted || (action == ASSUME_ROLE && is_trusted_by_name(state, caller, resource)) {
        decision = decision.max(Decision::Allowed);
    }
    decision
}

/// Returns whether a role's trust policy names the caller, and not only the account. No identity policy is needed then.
fn is_trusted_by_name(state: &ClusterState, caller: &Principal, role: &str) -> bool {
    let names = caller.own_names(state);
    let taker = Taker {
        kind: "AWS",
        names: &names,
    };
    policies::trust(state, role).is_some_and(|(_, policy)| {
        policy.trusts(taker, ASSUME_ROLE, &Context::new()) == Decision::Allowed
    })
}

/// Returns what the policy of a repository says. It allows only to whom it names, and denies also to the account as a whole.
fn of_repository(
    state: &ClusterState,
    caller: &Principal,
    (action, resource): (&str, &str),
    context: &Context,
) -> Option<Decision> {
    let (_, name) = resource
        .split_once(":repository/")
        .filter(|_| action.starts_with("ecr:"))?;
    let policy: Policy = serde_json::from_str(&Repository::find(state, name).ok()?.policy?).ok()?;
    let of = |names: &[String]| policy.trusts(Taker { kind: "AWS", names }, action, context);
    Some(of(&caller.names(state)))
        .filter(|all| *all == Decision::Denied)
        .or_else(|| Some(of(&caller.own_names(state))))
}

fn context(state: &ClusterState, caller: &Principal, origin: Origin) -> Context {
    let mut context = Context::new();
    let mut know = |key: &str, values: Vec<String>| {
        context.insert(key.to_owned(), values);
    };
    know(
        "aws:SourceIp",
        vec![origin.address.ip().to_canonical().to_string()],
    );
    know("aws:SecureTransport", vec![origin.secure.to_string()]);
    know("aws:PrincipalArn", vec![caller.principal_arn(state)]);
    know("aws:RequestedRegion", vec![state.identity.region.clone()]);
    know("aws:ViaAWSService", vec![false.to_string()]);
    know("aws:PrincipalAccount", vec![state.identity.account.clone()]);
    know("aws:userid", vec![caller.id()]);
    let now = humantime::format_rfc3339_seconds(clock::system_time());
    know("aws:CurrentTime", vec![now.to_string()]);
    know(
        "iam:PassedToService",
        vec!["ecs-tasks.amazonaws.com".to_owned()],
    );
    match caller {
        Principal::Operator(name) | Principal::User(name) => {
            know("aws:username", vec![name.clone()]);
        }
        Principal::Session(session) => {
            for (key, value) in &session.tags {
                know(&format!("aws:PrincipalTag/{key}"), vec![value.clone()]);
            }
        }
    }
    context
}

fn denial(
    state: &ClusterState,
    caller: &Principal,
    permission: &Permission,
    decision: Decision,
) -> Denial {
    let Permission {
        action,
        resource,
        hint,
        ..
    } = permission;
    let is_explicit = decision == Decision::Denied;
    let reason = if is_explicit {
        "with an explicit deny in an identity-based policy".to_owned()
    } else {
        format!("because no identity-based policy allows the {action} action")
    };
    let user = caller.arn(state);
    Denial {
        message: format!(
            "User: {user} is not authorized to perform: {action} on resource: {resource} {reason}{hint}"
        ),
        is_explicit,
    }
}
