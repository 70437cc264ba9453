//! Parses the lifecycle policy of a repository.

use roadstead_core::Rejection;
use roadstead_core::registry::lifecycle::LifecyclePolicy;
use roadstead_wire::{json, request, yaml};

/// Parses the policy in a request, which must be JSON.
pub(crate) fn lifecycle_policy(text: &str) -> Result<LifecyclePolicy, Rejection> {
    json::parse(text)
        .and_then(|value| read(&value))
        .map_err(invalid)
}

/// Parses a stored policy. Versions before 0.6.0 accepted `#` comments, which only the YAML parser reads.
pub(super) fn stored_policy(text: &str) -> Result<LifecyclePolicy, Rejection> {
    let value = json::parse(text).or_else(|error| yaml::parse(text).map_err(|_| error));
    value.and_then(|value| read(&value)).map_err(invalid)
}

fn read(value: &json::Value) -> Result<LifecyclePolicy, String> {
    let policy: LifecyclePolicy = request::read(value)
        .map_err(|problems| Vec::from_iter(problems.iter().map(ToString::to_string)).join("; "))?;
    policy.check().map(|()| policy)
}

fn invalid(cause: impl std::fmt::Display) -> Rejection {
    Rejection::invalid(format!("The lifecycle policy is not valid: {cause}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULES: &str = r#"{"rules": [{"rulePriority": 1, "action": {"type": "expire"},
        "selection": {"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 5}}]}"#;

    #[test]
    fn a_stored_policy_may_have_a_byte_order_mark_and_comments() {
        for prefix in ["", "\u{feff}", "\u{feff}// old\r\n", "\u{feff}# old\r\n"] {
            stored_policy(&format!("{prefix}{RULES}")).unwrap();
        }
    }

    #[test]
    fn a_request_must_have_json() {
        lifecycle_policy(&format!("\u{feff}{RULES}")).unwrap();
        for text in [format!("# new\n{RULES}"), RULES.replace('"', "")] {
            assert!(lifecycle_policy(&text).is_err(), "{text}");
        }
    }
}
