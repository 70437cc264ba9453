//! Applies the policies of repositories, secrets, file systems and KMS keys.

use roadstead_core::ClusterState;
use roadstead_core::policy::{Decision, Policy, Request, RequestPrincipal};
use roadstead_core::state::document::file_system::FileSystem;
use roadstead_core::state::document::kms::KmsKey;
use roadstead_core::state::document::repository::Repository;
use roadstead_core::state::document::{self, Document};
use roadstead_core::state::principal::Principal;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It allows the action to the caller by name.
    Allows,
    /// The caller's own permissions decide.
    Defers,
    /// A key policy names neither the caller nor the account, so the caller's own permissions do not count.
    Excludes,
    Denies,
}

pub(super) fn verdict(state: &ClusterState, caller: &Principal, request: &Request<'_>) -> Verdict {
    let service = request.action.split(':').next().unwrap_or_default();
    let Some(policy) = find(state, service, request.resource) else {
        return Verdict::Defers;
    };
    // A repository's policy names no resource.
    let request = Request {
        resource: if service == "ecr" {
            "*"
        } else {
            request.resource
        },
        ..request.clone()
    };
    let decide =
        |names: &[String]| policy.decide_for(RequestPrincipal { kind: "AWS", names }, &request);
    match decide(&caller.names(state)) {
        Decision::Denied => Verdict::Denies,
        Decision::Allowed if decide(&caller.own_names(state)) == Decision::Allowed => {
            Verdict::Allows
        }
        Decision::Nothing if service == "kms" => Verdict::Excludes,
        Decision::Allowed | Decision::Nothing => Verdict::Defers,
    }
}

/// A policy or document that cannot be read denies everything.
pub(super) fn find(state: &ClusterState, service: &str, resource: &str) -> Option<Policy> {
    fn stored<T: Document>(
        state: &ClusterState,
        name: &str,
        policy: fn(T) -> Option<String>,
    ) -> Option<String> {
        document::find(state, name).map_or_else(|_| Some(String::new()), |found| policy(found?))
    }
    let name = |kind| resource.split_once(kind).map(|(_, name)| name);
    let text = match service {
        "ecr" => stored(state, name(":repository/")?, |repository: Repository| {
            repository.policy
        }),
        "secretsmanager" => state.find_secret(resource)?.policy.clone(),
        "elasticfilesystem" => stored(state, name(":file-system/")?, |system: FileSystem| {
            system.policy
        }),
        "kms" => stored(state, name(":key/")?, |key: KmsKey| Some(key.policy)),
        _ => None,
    };
    Some(super::policies::parse_or_deny(state, &text?))
}
