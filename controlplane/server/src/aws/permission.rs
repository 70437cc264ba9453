//! Whether who asks may do it: the policies of a user or a role decide, and an operator has none.

use std::net::SocketAddr;

use http::StatusCode;
use roadstead_core::ClusterState;
use roadstead_core::policy::{self, Context, Decision, Policy, Request, Taker};
use roadstead_wire::Fault;
use roadstead_wire::protocol::{Call, Protocol, Service};

use super::resource::{self, Members};
use super::task;
use crate::api::{Principal, names_itself};
use crate::clock;
use crate::registry::repository::Repository;

/// Where a request comes from.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Origin {
    pub(crate) address: SocketAddr,
    /// Whether it came encrypted.
    pub(crate) secure: bool,
}

impl Origin {
    /// Returns whether no other host can have read it.
    pub(super) fn is_private(self) -> bool {
        self.secure || self.address.ip().to_canonical().is_loopback()
    }
}

/// Refuses what the policies of the caller do not allow, in AWS's words.
pub(crate) fn check(
    state: &ClusterState,
    caller: &Principal,
    protocol: Protocol,
    call: &Call,
    origin: Origin,
) -> Result<(), Fault> {
    // Everybody may ask who they are.
    if call.service == Service::Sts && call.operation != "AssumeRole" {
        return Ok(());
    }
    let Some(policies) = caller.policies(state) else {
        return Ok(());
    };
    let members = Members::of(call);
    let mut context = context(state, caller, &members, origin);
    let action = action(call);
    let own = resource::named(state, caller, call, &members);
    let own = own.into_iter().map(|resource| (action.clone(), resource));
    let of_tasks = task::needed(state, call, &members).into_iter();
    let of_tasks = of_tasks.map(|(action, resource)| (action.to_owned(), resource));
    for (action, resource) in own.chain(of_tasks) {
        context.remove("ecs:cluster");
        let cluster = resource::cluster(state, call, &members, &resource);
        if let Some(cluster) = cluster.filter(|_| call.service == Service::Ecs) {
            context.insert("ecs:cluster".to_owned(), vec![cluster]);
        }
        let decision = |resource: &str| {
            let request = Request {
                action: &action,
                resource,
                context: &context,
            };
            policy::evaluate(&policies, &request)
        };
        // A log group goes by two names: with and without its streams.
        let streams = resource
            .contains(":log-group:")
            .then(|| format!("{resource}:*"));
        let decision =
            decision(&resource).max(streams.map_or(Decision::Nothing, |name| decision(&name)));
        let decision = decision.max(
            of_repository(state, caller, (&action, &resource), &context)
                .unwrap_or(Decision::Nothing),
        );
        let is_trusted = decision == Decision::Nothing
            && call.service == Service::Sts
            && names_itself(state, caller, &resource);
        if decision != Decision::Allowed && !is_trusted {
            let is_for_tasks = call.service == Service::Ecs;
            return Err(refusal(
                state,
                caller,
                protocol,
                (&action, &resource),
                decision,
                is_for_tasks,
            ));
        }
    }
    Ok(())
}

/// Does the same for an action that AWS does not have.
pub(crate) fn check_own(
    state: &ClusterState,
    caller: &Principal,
    (action, resource): (&str, &str),
    origin: Origin,
) -> Result<(), Fault> {
    let Some(policies) = caller.policies(state) else {
        return Ok(());
    };
    let context = &context(state, caller, &Members::default(), origin);
    match policy::evaluate(
        &policies,
        &Request {
            action,
            resource,
            context,
        },
    ) {
        Decision::Allowed => Ok(()),
        decision => Err(refusal(
            state,
            caller,
            Protocol::Json,
            (action, resource),
            decision,
            false,
        )),
    }
}

/// Returns what policies call an operation.
pub(crate) fn action(call: &Call) -> String {
    format!("{}:{}", prefix(call.service), call.operation)
}

/// Returns the ARNs of what a call is about.
pub(crate) fn resources(state: &ClusterState, caller: &Principal, call: &Call) -> Vec<String> {
    let mut named = resource::named(state, caller, call, &Members::of(call));
    named.retain(|name| name != "*");
    named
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

/// Returns what policies call a service.
pub(super) fn prefix(service: Service) -> &'static str {
    match service {
        Service::CloudWatch => "cloudwatch",
        other => other.name(),
    }
}

fn context(
    state: &ClusterState,
    caller: &Principal,
    members: &Members<'_>,
    origin: Origin,
) -> Context {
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
    if let Some(policy) = members.text(&["PolicyArn"]) {
        know("iam:PolicyARN", vec![policy.to_owned()]);
    }
    let tags = members.tags();
    for (key, value) in &tags {
        know(&format!("aws:RequestTag/{key}"), vec![value.clone()]);
    }
    if !tags.is_empty() {
        know(
            "aws:TagKeys",
            tags.into_iter().map(|(key, _)| key).collect(),
        );
    }
    context
}

fn refusal(
    state: &ClusterState,
    caller: &Principal,
    protocol: Protocol,
    (action, resource): (&str, &str),
    decision: Decision,
    is_for_tasks: bool,
) -> Fault {
    let who = caller.arn(state);
    let why = match decision {
        Decision::Denied => "with an explicit deny in an identity-based policy".to_owned(),
        Decision::Nothing | Decision::Allowed => {
            format!("because no identity-based policy allows the {action} action")
        }
    };
    let reads = [
        "secretsmanager:GetSecretValue",
        "ssm:GetParameters",
        "s3:GetObject",
    ];
    let instead = if is_for_tasks && reads.contains(&action) {
        "; allow it to the execution role of the task"
    } else {
        ""
    };
    let text = format!(
        "User: {who} is not authorized to perform: {action} on resource: {resource} {why}{instead}"
    );
    match protocol {
        Protocol::Json | Protocol::Cbor => Fault::new("AccessDeniedException", text),
        Protocol::Query => Fault::new("AccessDenied", text).with_status(StatusCode::FORBIDDEN),
        Protocol::Ec2 => {
            Fault::new("UnauthorizedOperation", text).with_status(StatusCode::FORBIDDEN)
        }
    }
}

#[cfg(test)]
mod tests;
