//! Decides whether a principal may perform an action on a resource, by IAM's rules.
//!
//! An explicit deny wins. Otherwise an identity policy, a resource policy or a built-in role must allow the action, and so must the
//! caller's permissions boundary and session policies.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use http::StatusCode;
use roadstead_core::id::ClusterName;
use roadstead_core::policy::{self, Context, Decision, Policy, Request, RequestPrincipal};
use roadstead_core::state::author::Author;
use roadstead_core::state::document::user;
use roadstead_core::state::principal::{Principal, Session};
use roadstead_core::{ClusterState, delegation};
use roadstead_wire::protocol::{Protocol, Service};
use roadstead_wire::{ErrorKind, Fault};

use crate::access::grant::{self, MinimumRole};
use crate::access::infrastructure::{self, Performer};
use crate::access::policies::{self, Rights};
use crate::access::resource_policy::{self, Verdict};
use crate::clock;
use crate::error::{ApiError, denied};

const CLUSTER_KEY: &str = "ecs:cluster";
const REGION_KEY: &str = "aws:RequestedRegion";
const ASSUME_ROLE: &str = "sts:AssumeRole";
const VIA_SERVICE_KEY: &str = "kms:ViaService";
const IDENTITY_POLICY: &str = "identity-based policy";
const RESOURCE_POLICY: &str = "resource-based policy";

/// Where a request comes from.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Origin {
    pub(crate) address: SocketAddr,
    /// Whether the connection was encrypted.
    pub(crate) secure: bool,
}

impl Origin {
    /// Returns the origin of the request in which an author was recorded.
    pub(crate) fn from_author(author: &Author) -> Option<Self> {
        Some(Self {
            address: SocketAddr::new(author.address?, 0),
            secure: author.is_secure,
        })
    }

    /// Returns whether the request was safe from eavesdropping: encrypted or over loopback.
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
    /// The cluster to which the resource is delegated, if its ARN cannot show that.
    pub(crate) owner: Option<ClusterName>,
    /// The service in the condition key `kms:ViaService`.
    pub(crate) via: Option<Service>,
    /// A session of the task's execution role. If that has the permission, the caller does not need it.
    pub(crate) execution_role: Option<Session>,
    /// Only the operators of single clusters need it. AWS has no such check, so policies that were written for AWS do not allow it.
    pub(crate) is_cluster_boundary: bool,
    /// Ends the error message when the permission is missing.
    pub(crate) hint: String,
}

impl Permission {
    pub(crate) fn new(action: &str, resource: String, role: MinimumRole) -> Self {
        Self {
            action: action.to_owned(),
            resource,
            role,
            cluster: None,
            owner: None,
            via: None,
            execution_role: None,
            is_cluster_boundary: false,
            hint: String::new(),
        }
    }

    pub(crate) fn in_cluster(self, state: &ClusterState, cluster: &ClusterName) -> Self {
        let cluster = Some(state.arns().cluster(cluster));
        Self { cluster, ..self }
    }

    pub(crate) fn at_cluster_boundary(self) -> Self {
        Self {
            is_cluster_boundary: true,
            ..self
        }
    }

    /// Says in the error message why the permission is needed.
    pub(crate) fn because(self, reason: &str) -> Self {
        let hint = format!("; {reason}");
        Self { hint, ..self }
    }
}

/// Whose permissions are checked.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Actor<'a> {
    /// The caller of a request that is under way.
    Caller(&'a Author),
    /// The author of an automation, which acts long after the request.
    Author(&'a Author),
}

impl<'a> Actor<'a> {
    pub(crate) fn principal(self) -> &'a Principal {
        let (Self::Caller(author) | Self::Author(author)) = self;
        &author.principal
    }

    /// Returns `None` for full access.
    pub(crate) fn rights(self, state: &ClusterState) -> Option<Rights> {
        match self {
            Self::Caller(author) => policies::rights(state, &author.principal),
            Self::Author(author) => policies::lasting_rights(state, &author.principal),
        }
    }

    /// Returns the clusters in which the user is at least an operator, or none if the user is a global operator.
    pub(crate) fn operated_clusters(self, state: &ClusterState) -> BTreeSet<ClusterName> {
        self.rights(state)
            .map_or_else(BTreeSet::new, |rights| rights.operated_clusters())
    }

    /// `request_keys` are the condition keys that come from the request's fields.
    pub(crate) fn check(
        self,
        state: &ClusterState,
        permissions: &[Permission],
        request_keys: Context,
    ) -> Result<(), Denial> {
        let (Self::Caller(author) | Self::Author(author)) = self;
        let Some(rights) = self.rights(state) else {
            return Ok(());
        };
        let mut context = context(state, &author.principal, Origin::from_author(author));
        context.insert(REGION_KEY.to_owned(), vec![author.region.clone()]);
        context.extend(request_keys);

        let Some(role) = &author.infrastructure_role else {
            return check_all(state, &author.principal, &rights, permissions, context);
        };
        let is_granted =
            |permission: &Permission| match infrastructure::performer(state, role, permission) {
                Performer::Ecs => true,
                Performer::Role => decide_for_role(state, &role.session, permission).is_ok(),
                Performer::Caller => false,
            };
        let own = Vec::from_iter(permissions.iter().filter(|need| !is_granted(need)).cloned());
        check_all(state, &author.principal, &rights, &own, context)
    }
}

/// A permission that the caller lacks.
#[derive(Debug)]
pub(crate) struct Denial {
    /// In AWS's words, which tools match on.
    pub(crate) message: String,
    /// A policy denies the action, as opposed to none allowing it.
    pub(crate) is_explicit: bool,
}

impl From<Denial> for ApiError {
    fn from(denial: Denial) -> Self {
        denied(denial.message)
    }
}

impl Denial {
    pub(crate) fn into_fault(self, protocol: Protocol) -> Fault {
        let forbidden = |code, text| Fault::new(code, text).with_status(StatusCode::FORBIDDEN);
        let fault = match protocol {
            Protocol::Json | Protocol::Cbor => Fault::new("AccessDeniedException", self.message),
            Protocol::Query | Protocol::RestXml | Protocol::S3 => {
                forbidden("AccessDenied", self.message)
            }
            Protocol::Ec2 => forbidden("UnauthorizedOperation", self.message),
        };
        fault.with_kind(ErrorKind::Denied)
    }
}

/// Describes a principal and its request.
pub(crate) fn author(
    state: &ClusterState,
    principal: &Principal,
    origin: Option<Origin>,
) -> Author {
    Author {
        name: principal.name().to_owned(),
        principal: principal.clone(),
        user_id: user_id(state, principal),
        address: origin.map(|origin| origin.address.ip()),
        is_secure: origin.is_none_or(|origin| origin.secure),
        region: state.identity.region.clone(),
        infrastructure_role: None,
    }
}

/// Returns the condition keys for the tags of a request.
pub(crate) fn tag_keys(tags: Vec<(String, String)>) -> Context {
    let mut keys = Context::new();
    if !tags.is_empty() {
        let names = tags.iter().map(|(key, _)| key.clone());
        keys.insert("aws:TagKeys".to_owned(), names.collect());
    }
    for (key, value) in tags {
        keys.insert(format!("aws:RequestTag/{key}"), vec![value]);
    }
    keys
}

fn check_all(
    state: &ClusterState,
    caller: &Principal,
    rights: &Rights,
    permissions: &[Permission],
    mut context: Context,
) -> Result<(), Denial> {
    let mut allowed = BTreeSet::new();
    for permission in permissions {
        // A request can repeat one name thousands of times, and each check parses a resource policy.
        let role = permission
            .execution_role
            .as_ref()
            .map(|session| &session.role);
        let key = (
            &permission.action,
            &permission.resource,
            &permission.cluster,
            (
                permission.role,
                &permission.owner,
                permission.is_cluster_boundary,
            ),
            permission.via.map(Service::name),
            role,
        );
        if !allowed.insert(key) || is_allowed_to_execution_role(state, permission)? {
            continue;
        }
        let Err(cause) = decide(state, caller, rights, permission, &mut context) else {
            continue;
        };
        let is_implied = cause.0 != Decision::Denied
            && to_change_owner(state, permission)
                .is_some_and(|other| decide(state, caller, rights, &other, &mut context).is_ok());
        if !is_implied {
            return Err(denial(state, caller, permission, cause));
        }
    }
    Ok(())
}

/// A sealed value is part of its project, so the permission to change the project covers it. It never gets another value.
fn to_change_owner(state: &ClusterState, permission: &Permission) -> Option<Permission> {
    let cluster = delegation::sealed_value_owner(state, &permission.resource).filter(|_| {
        ![
            "secretsmanager:PutSecretValue",
            "secretsmanager:UpdateSecret",
        ]
        .contains(&permission.action.as_str())
    })?;
    let role = MinimumRole::InCluster(user::OperatorRole::Operator);
    Some(Permission::new(
        "roadstead:PutProject",
        state.arns().cluster(&cluster),
        role,
    ))
}

/// Fails if a policy denies the action to the role. The caller's own permission cannot override that.
pub(super) fn is_allowed_to_execution_role(
    state: &ClusterState,
    permission: &Permission,
) -> Result<bool, Denial> {
    let Some(role) = &permission.execution_role else {
        return Ok(false);
    };
    match decide_for_role(state, role, permission) {
        Err(cause @ (Decision::Denied, _)) => Err(denial(
            state,
            &Principal::Session(role.clone()),
            permission,
            cause,
        )),
        decision => Ok(decision.is_ok()),
    }
}

fn decide_for_role(
    state: &ClusterState,
    role: &Session,
    permission: &Permission,
) -> Result<(), Cause> {
    let role = Principal::Session(role.clone());
    let rights = policies::rights(state, &role).expect("only an operator has unlimited rights");
    decide(
        state,
        &role,
        &rights,
        permission,
        &mut context(state, &role, None),
    )
}

/// The decision that was not `Allowed`, and the kind of policy that made it.
type Cause = (Decision, &'static str);

fn decide(
    state: &ClusterState,
    caller: &Principal,
    rights: &Rights,
    permission: &Permission,
    context: &mut Context,
) -> Result<(), Cause> {
    let Permission {
        action,
        resource,
        role,
        cluster,
        via,
        ..
    } = permission;
    let is_exempt = permission.is_cluster_boundary && rights.operated_clusters().is_empty();
    if *role == MinimumRole::Anyone || is_exempt {
        return Ok(());
    }
    let via =
        via.map(|service| format!("{}.{}.amazonaws.com", service.name(), state.identity.region));
    for (key, value) in [(CLUSTER_KEY, cluster.clone()), (VIA_SERVICE_KEY, via)] {
        context.insert(key.to_owned(), Vec::from_iter(value));
    }
    let request = Request {
        action,
        resource,
        context,
    };
    let verdict = resource_policy::verdict(state, caller, &request);
    let mut by_identity = evaluate(&rights.policies, &request);
    if verdict == Verdict::Allows
        || rights
            .grants
            .iter()
            .any(|grant| grant::allows(grant, state, permission))
        || (action == ASSUME_ROLE && is_trusted_by_name(state, caller, resource))
    {
        by_identity = by_identity.max(Decision::Allowed);
    }
    let by_resource = match verdict {
        Verdict::Allows | Verdict::Defers => Decision::Allowed,
        Verdict::Excludes => Decision::Nothing,
        Verdict::Denies => Decision::Denied,
    };
    let by_limit = |limit: Option<&[Policy]>| {
        limit.map_or(Decision::Allowed, |policies| evaluate(policies, &request))
    };
    let decisions = [
        (by_identity, IDENTITY_POLICY),
        (by_resource, RESOURCE_POLICY),
        (by_limit(rights.boundary.as_deref()), "permissions boundary"),
        (
            by_limit(rights.session_policies.as_deref()),
            "session policy",
        ),
    ];
    let first = |wanted| {
        decisions
            .into_iter()
            .find(|(decision, _)| *decision == wanted)
    };
    first(Decision::Denied)
        .or(first(Decision::Nothing))
        .map_or(Ok(()), Err)
}

fn evaluate(policies: &[Policy], request: &Request<'_>) -> Decision {
    let decision = policy::evaluate(policies, request);
    if !request.resource.contains(":log-group:") {
        return decision;
    }
    // Policies name a log group with or without its streams.
    let other = match request.resource.split_once(":log-stream:") {
        Some((group, _)) => group.to_owned(),
        None => format!("{}:*", request.resource),
    };
    decision.max(policy::evaluate(
        policies,
        &Request {
            resource: &other,
            ..request.clone()
        },
    ))
}

/// Returns whether a role's trust policy names the caller, and not only the account. No identity policy is needed then.
fn is_trusted_by_name(state: &ClusterState, caller: &Principal, role: &str) -> bool {
    let names = caller.own_names(state);
    let taker = RequestPrincipal {
        kind: "AWS",
        names: &names,
    };
    policies::trust(state, role).is_some_and(|(_, policy)| {
        policy.trusts(taker, ASSUME_ROLE, &Context::new()) == Decision::Allowed
    })
}

/// A task's own reads have no origin, and are always encrypted.
pub(super) fn context(state: &ClusterState, caller: &Principal, origin: Option<Origin>) -> Context {
    let account = &state.identity.account;
    let is_secure = origin.is_none_or(|origin| origin.secure);
    let now = humantime::format_rfc3339_seconds(clock::system_time());
    let keys = [
        ("aws:CurrentTime", now.to_string()),
        ("aws:PrincipalAccount", account.clone()),
        ("aws:PrincipalArn", caller.principal_arn(state)),
        ("aws:ResourceAccount", account.clone()),
        ("aws:SecureTransport", is_secure.to_string()),
        ("aws:userid", caller.id()),
        ("aws:ViaAWSService", false.to_string()),
        ("iam:PassedToService", "ecs-tasks.amazonaws.com".to_owned()),
        ("kms:CallerAccount", account.clone()),
        ("s3:ResourceAccount", account.clone()),
        (REGION_KEY, state.identity.region.clone()),
    ];
    let mut context = Context::from(keys.map(|(key, value)| (key.to_owned(), vec![value])));

    let address = origin.map(|origin| origin.address.ip().to_canonical().to_string());
    context.insert("aws:SourceIp".to_owned(), Vec::from_iter(address));
    match caller {
        Principal::Operator(name) | Principal::User(name) => {
            context.insert("aws:username".to_owned(), vec![name.clone()]);
        }
        Principal::Session(session) => {
            for (key, value) in &session.tags {
                context.insert(format!("aws:PrincipalTag/{key}"), vec![value.clone()]);
            }
        }
    }
    context
}

fn denial(
    state: &ClusterState,
    caller: &Principal,
    permission: &Permission,
    (decision, policy): Cause,
) -> Denial {
    let Permission {
        action,
        resource,
        hint,
        ..
    } = permission;
    let is_explicit = decision == Decision::Denied;
    let reason = if is_explicit {
        let article = if policy == IDENTITY_POLICY { "an" } else { "a" };
        format!("with an explicit deny in {article} {policy}")
    } else {
        format!("because no {policy} allows the {action} action")
    };
    let user = caller.arn(state);
    Denial {
        message: format!(
            "User: {user} is not authorized to perform: {action} on resource: {resource} {reason}{hint}"
        ),
        is_explicit,
    }
}

/// Returns the ID that tells a user from a later one with the same name.
pub(crate) fn user_id(state: &ClusterState, principal: &Principal) -> Option<String> {
    match principal {
        Principal::User(name) => user::unique_id(state, name),
        Principal::Operator(_) | Principal::Session(_) => None,
    }
}
