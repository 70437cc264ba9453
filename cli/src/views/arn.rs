//! Extracts resource names from ARNs.

pub(crate) use roadstead_project::arn::{last_part, target_group_name};

/// Returns NAME of `arn:…:loadbalancer/app/NAME/ID`.
pub(crate) fn load_balancer_name(arn: &str) -> &str {
    arn.split('/').nth(2).unwrap_or(arn)
}
