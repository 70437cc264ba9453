//! The roles that users pass to ECS and CloudFormation.
//!
//! As in AWS, the work on an Express service is divided between its caller, its infrastructure role and ECS itself.

use roadstead_core::ClusterState;
use roadstead_core::id::ServiceId;
use roadstead_core::policy::{Context, Decision, RequestPrincipal};
use roadstead_core::state::author::InfrastructureRole;
use roadstead_core::state::document::user::OperatorRole::Admin;
use roadstead_core::state::principal::Session;
use roadstead_core::state::role::Role;

use super::grant::MinimumRole::Global;
use super::permission::{Actor, Permission};
use super::policies;
use super::task_role::role_arn;

const ECS: &str = "ecs.amazonaws.com";
const CLOUDFORMATION: &str = "cloudformation.amazonaws.com";

/// The services whose resources the role manages.
const OF_THE_ROLE: [&str; 3] = ["elasticloadbalancing", "acm", "application-autoscaling"];

/// The principal that must be allowed to perform an action.
pub(super) enum Performer {
    /// The permission for the Express operation implies it.
    Ecs,
    /// The role's permission is enough, and so is the caller's.
    Role,
    Caller,
}

/// Actions that give a task access, such as passing its roles and secrets, always need the caller's permission.
pub(super) fn performer(
    state: &ClusterState,
    role: &InfrastructureRole,
    permission: &Permission,
) -> Performer {
    let is_own_service = || permission.resource == state.arns().service(&role.service);
    match permission.action.split_once(':') {
        Some((service, _)) if OF_THE_ROLE.contains(&service) => Performer::Role,
        Some(("ecs", "CreateService" | "UpdateService" | "DeleteService" | "TagResource"))
            if is_own_service() =>
        {
            Performer::Ecs
        }
        Some(("ecs", action)) if action.starts_with("Describe") => Performer::Ecs,
        Some(
            ("ecs", "RegisterTaskDefinition" | "DeregisterTaskDefinition")
            | ("roadstead", "PutProject"),
        ) => Performer::Ecs,
        _ => Performer::Caller,
    }
}

/// Checks `iam:PassRole` and the role's trust policy for one service. The error gives the reason for a rejection.
pub(crate) fn pass(
    state: &ClusterState,
    caller: Actor<'_>,
    role: &str,
    service: &ServiceId,
) -> Result<InfrastructureRole, String> {
    let role = check(state, caller, role, ECS, state.arns().service(service))?;
    Ok(InfrastructureRole {
        service: service.clone(),
        session: Session::new(role, "ecs-express".to_owned()),
    })
}

/// Like [`pass`], for the role of a stack.
pub(crate) fn pass_to_stack(
    state: &ClusterState,
    caller: Actor<'_>,
    role: &str,
    stack_id: &str,
) -> Result<Session, String> {
    let role = check(state, caller, role, CLOUDFORMATION, stack_id.to_owned())?;
    Ok(Session::new(role, "AWSCloudFormation".to_owned()))
}

/// These roles reach the resources of every cluster, so no built-in role below admin may pass one.
fn check<'a>(
    state: &'a ClusterState,
    caller: Actor<'_>,
    role: &str,
    recipient: &str,
    source_arn: String,
) -> Result<&'a Role, String> {
    let arn = role_arn(state, role);

    let to_pass = [Permission::new("iam:PassRole", arn.clone(), Global(Admin))];
    let keys = Context::from([("iam:PassedToService".to_owned(), vec![recipient.to_owned()])]);
    if caller.check(state, &to_pass, keys).is_err() {
        return Err(format!("you do not have iam:PassRole for {arn}"));
    }

    let principal = RequestPrincipal {
        kind: "Service",
        names: &[recipient.to_owned()],
    };
    let source = [
        ("aws:SourceAccount", state.identity.account.clone()),
        ("aws:SourceArn", source_arn),
    ];
    let source = Context::from(source.map(|(key, value)| (key.to_owned(), vec![value])));
    match policies::trust(state, &arn) {
        Some((role, trust))
            if trust.trusts(principal, "sts:AssumeRole", &source) == Decision::Allowed =>
        {
            Ok(role)
        }
        Some(_) => Err(format!("{arn} does not trust {recipient}")),
        None => Err(format!("{arn} does not exist")),
    }
}
