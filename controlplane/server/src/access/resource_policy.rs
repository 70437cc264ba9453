//! Applies the policies of repositories, secrets, file systems and KMS keys.

use roadstead_core::ClusterState;
use roadstead_core::document::file_system::FileSystem;
use roadstead_core::document::kms::KmsKey;
use roadstead_core::document::repository::Repository;
use roadstead_core::policy::{Decision, Policy, Request, Taker};
use roadstead_core::principal::Principal;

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
    let decide = |names: &[String]| policy.decide_for(Taker { kind: "AWS", names }, &request);
    match decide(&caller.names(state)) {
        Decision::Denied => Verdict::Denies,
        Decision::Allowed if decide(&caller.own_names(state)) == Decision::Allowed => {
            Verdict::Allows
        }
        Decision::Nothing if service == "kms" => Verdict::Excludes,
        Decision::Allowed | Decision::Nothing => Verdict::Defers,
    }
}

pub(super) fn find(state: &ClusterState, service: &str, resource: &str) -> Option<Policy> {
    let text = match service {
        "ecr" => {
            Repository::find(state, resource.split_once(":repository/")?.1)
                .ok()?
                .policy?
        }
        "secretsmanager" => state.find_secret(resource)?.policy.clone()?,
        "elasticfilesystem" => {
            FileSystem::find(state, resource.split_once(":file-system/")?.1)?.policy?
        }
        "kms" => KmsKey::find(state, resource.split_once(":key/")?.1)?.policy,
        _ => return None,
    };
    serde_json::from_str(&state.localise_policy(&text)).ok()
}
