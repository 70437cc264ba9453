//! Extracts names from ARNs. A text that is already a name is returned as it is.

/// Returns the last part of an ARN: a name or an id.
#[must_use]
pub fn last_part(arn: &str) -> &str {
    arn.rsplit('/').next().unwrap_or(arn)
}

/// Returns NAME of `arn:…:targetgroup/NAME/ID`.
#[must_use]
pub fn target_group_name(arn: &str) -> &str {
    arn.split('/').nth(1).unwrap_or(arn)
}
