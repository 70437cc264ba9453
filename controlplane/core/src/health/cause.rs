//! The independent causes of one resource's problem. Each of them must reach a person, also while another is already reported.

use crate::arn;

/// Incidents store the `Debug` form, so renaming a variant repeats its open messages once.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// Tasks, deployments or requests fail. One usually leads to the others.
    Failures,
    /// Tasks keep crashing since a deployment that has succeeded.
    CrashLoop,
    Placement,
    /// A server cannot be reached.
    Disconnected,
    AgentDisconnected,
    Disk,
    Shortage(crate::state::container_instance::Shortage),
    Clone,
    Snapshots,
    Damage,
    Failover,
    Drain,
    /// A sentence of a warning check, by its [fingerprint].
    Warning(String),
    /// A problem that a part of the control plane reports as text, by its [fingerprint].
    Report(String),
}

/// Identifies a text apart from its numbers, times and IDs, so that "81% full" and "82% full" are one cause.
pub(super) fn fingerprint(text: &str) -> String {
    let words = text.trim_end_matches('.').split_whitespace();
    let stable = words.filter(|word| !word.bytes().any(|byte| byte.is_ascii_digit()));
    arn::name_id(&String::from_iter(stable))
}
