//! The metrics that the control plane records, by their CloudWatch names.

const INSIGHTS: &str = "ECS/ContainerInsights";

/// Returns whether only the control plane writes to a namespace.
#[must_use]
pub fn is_reserved(namespace: &str) -> bool {
    namespace.starts_with("AWS/") || namespace == INSIGHTS
}
