//! Parses the lifecycle policy of a repository.

use roadstead_core::Rejection;
use roadstead_core::registry::lifecycle::LifecyclePolicy;
use roadstead_wire::{json, request, yaml};

pub(crate) fn lifecycle_policy(text: &str) -> Result<LifecyclePolicy, Rejection> {
    let read = || {
        // A stored policy may have `#` comments.
        let value = json::parse(text).or_else(|error| yaml::parse(text).map_err(|_| error))?;
        let policy: LifecyclePolicy = request::read(&value).map_err(|problems| {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_policy_may_have_a_byte_order_mark_and_comments() {
        let rules = r#"{"rules": [{"rulePriority": 1, "action": {"type": "expire"},
            "selection": {"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 5}}]}"#;
        for prefix in ["", "\u{feff}", "\u{feff}// old\r\n", "\u{feff}# old\r\n"] {
            lifecycle_policy(&format!("{prefix}{rules}")).unwrap();
        }
    }
}
