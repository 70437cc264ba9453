//! Parses the lifecycle policy of a repository.

use roadstead_core::Rejection;
use roadstead_core::registry::lifecycle::LifecyclePolicy;
use roadstead_wire::{json, request};

pub(crate) fn lifecycle_policy(text: &str) -> Result<LifecyclePolicy, Rejection> {
    let read = || {
        let policy: LifecyclePolicy = request::read(&json::parse(text)?).map_err(|problems| {
            problems
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("; ")
        })?;
        policy.check().map(|()| policy)
    };
    read().map_err(|why: String| {
        Rejection::invalid(format!("The lifecycle policy is not valid: {why}"))
    })
}
