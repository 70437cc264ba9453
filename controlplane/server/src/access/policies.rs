//! Collects the IAM policies and role grants of a principal.

pub(crate) mod of_aws;

use std::collections::BTreeSet;

use roadstead_core::id::{ClusterName, RoleName};
use roadstead_core::policy::Policy;
use roadstead_core::state::document;
use roadstead_core::state::document::login_provider::group_grants;
use roadstead_core::state::document::managed_policy::{ManagedPolicy, arn_of, short};
use roadstead_core::state::document::user::{Grant, OperatorRole, User};
use roadstead_core::state::principal::Principal;
use roadstead_core::state::role::Role;
use roadstead_core::{ClusterState, Timestamp, arn};

use crate::clock;

/// Everything that gives or denies permissions to one principal.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Rights {
    pub(super) policies: Vec<Policy>,
    pub(crate) grants: Vec<Grant>,
    /// Where present, these must also allow each action.
    pub(super) boundary: Option<Vec<Policy>>,
    pub(super) session_policies: Option<Vec<Policy>>,
}

impl Rights {
    /// Returns the clusters in which the principal is at least an operator, or none for a global operator.
    pub(super) fn operated_clusters(&self) -> BTreeSet<ClusterName> {
        let grants = self.grants.iter();
        let operating = grants.filter(|grant| grant.role >= OperatorRole::Operator);
        Option::from_iter(operating.map(|grant| grant.cluster.clone())).unwrap_or_default()
    }
}

/// Stands in for a policy that cannot be parsed, because that policy may deny something.
const DENY_ALL: &str =
    r#"{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "*"}}"#;

/// Returns `None` for an operator, who may do everything.
pub(crate) fn rights(state: &ClusterState, principal: &Principal) -> Option<Rights> {
    rights_at(state, principal, clock::now())
}

/// Like `rights`, but keeps the groups from a user's last login after it expires. Otherwise a schedule would stop when
/// its author's login expired.
pub(super) fn lasting_rights(state: &ClusterState, principal: &Principal) -> Option<Rights> {
    rights_at(state, principal, Timestamp(0))
}

fn rights_at(state: &ClusterState, principal: &Principal, now: Timestamp) -> Option<Rights> {
    let boundary = |arn: &String| parse(state, std::iter::empty(), std::iter::once(arn));
    let rights = match principal {
        Principal::Operator(_) => return None,
        Principal::User(name) => {
            let user = document::find::<User>(state, name).ok().flatten();
            user.map(|user| Rights {
                policies: parse(
                    state,
                    user.inline_policies.values(),
                    user.attached_policies.iter(),
                ),
                grants: group_grants(state, &user, now)
                    .into_iter()
                    .map(|(_, grant)| grant)
                    .chain(user.grants)
                    .collect(),
                boundary: user.permissions_boundary.as_ref().map(boundary),
                session_policies: None,
            })
        }
        Principal::Session(session) => principal.role(state).map(|role| Rights {
            policies: of_role(state, role),
            grants: Vec::new(),
            boundary: role.permissions_boundary.as_ref().map(boundary),
            session_policies: (session.policy.is_some() || !session.policy_arns.is_empty())
                .then(|| parse(state, session.policy.iter(), session.policy_arns.iter())),
        }),
    };
    Some(rights.unwrap_or_default())
}

pub(crate) fn of_role(state: &ClusterState, role: &Role) -> Vec<Policy> {
    parse(
        state,
        role.inline_policies.values(),
        role.attached_policies.iter(),
    )
}

fn parse<'a>(
    state: &ClusterState,
    inline: impl Iterator<Item = &'a String>,
    attached: impl Iterator<Item = &'a String>,
) -> Vec<Policy> {
    let attached = attached.filter_map(|arn| {
        let is_unreadable = || document::find::<ManagedPolicy>(state, short(arn)).is_err();
        managed_policy(state, arn).or_else(|| is_unreadable().then(String::new))
    });
    let texts = inline.cloned().chain(attached);
    texts.map(|text| parse_or_deny(state, &text)).collect()
}

pub(super) fn parse_or_deny(state: &ClusterState, text: &str) -> Policy {
    serde_json::from_str(&state.localise_policy(text))
        .unwrap_or_else(|_| serde_json::from_str(DENY_ALL).expect("the constant is a policy"))
}

/// Returns the text of the managed policy with this ARN.
pub(crate) fn managed_policy(state: &ClusterState, arn: &str) -> Option<String> {
    if let Some(name) = arn.strip_prefix(of_aws::PREFIX) {
        return of_aws::text(name);
    }
    let policy: ManagedPolicy = document::find(state, short(arn)).ok()??;
    (arn_of(state, &policy) == arn).then_some(policy.document)
}

/// Returns the role for an ARN with its trust policy. Callers that may not assume the role must not learn whether it
/// exists.
pub(crate) fn trust<'a>(state: &'a ClusterState, arn: &str) -> Option<(&'a Role, Policy)> {
    let role = state.role(&RoleName::new(arn::short_name(arn))).ok()?;
    let is_meant = state.arns().role(&role.path, &role.name) == arn;
    let policy = serde_json::from_str(&role.trust_policy).ok()?;
    is_meant.then_some((role, policy))
}
