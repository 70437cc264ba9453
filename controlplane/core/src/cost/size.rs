//! Recommends a task size from peak usage.
//!
//! Usage is only measured per task. The new reservation is therefore split among containers in the old proportions, and
//! container memory limits are never lowered.

use super::Amount;
use crate::state::task_definition::TaskDefinition;

/// Puts the peak at two thirds of the reservation, below typical scaling thresholds.
const CPU_HEADROOM: f64 = 1.5;
const MEMORY_HEADROOM: f64 = 1.25;
/// Rounding granularity, for both CPU units and MiB.
const STEP: u32 = 16;
/// ECS's minimum task-level `cpu`.
const MIN_TASK_CPU: u32 = 128;

/// Returns a resized definition, or `None` if the new sizes are within 20% of the current ones.
pub(super) fn propose(
    definition: &TaskDefinition,
    peak: Amount,
    is_throttled: bool,
) -> Option<TaskDefinition> {
    let (old, mut sized) = (definition.reservation(), definition.clone());
    let content = &mut sized.content;
    let (cpu, memory) = (
        rounded(peak.cpu_units * CPU_HEADROOM).max(if is_throttled { old.cpu_units } else { 0 }),
        rounded(peak.memory_mib * MEMORY_HEADROOM),
    );
    content.cpu_units = content.cpu_units.map(|_| cpu.max(MIN_TASK_CPU));
    content.memory_mib = content.memory_mib.map(|_| memory);
    if content.requires_fargate() {
        let size = crate::state::task_definition::fargate::size_for(cpu, memory)?;
        (content.cpu_units, content.memory_mib) = (Some(size.0), Some(size.1));
    }
    let cpu = content.cpu_units.unwrap_or(cpu);
    let memory = content.memory_mib.unwrap_or(memory);
    for container in &mut content.containers {
        container.cpu_units = scaled(container.cpu_units, cpu, old.cpu_units);
        if let Some(reserved) = container.memory_reservation_mib.or(container.memory_mib) {
            let reserved = scaled(reserved, memory, old.memory_mib).max(1);
            container.memory_reservation_mib = Some(reserved);
            container.memory_mib = container.memory_mib.map(|limit| limit.max(reserved));
        }
    }
    let new = sized.reservation();
    let differs = |old: u32, new: u32| old.abs_diff(new) > old / 5;
    (differs(old.cpu_units, new.cpu_units) || differs(old.memory_mib, new.memory_mib))
        .then_some(sized)
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "it is whole, and the cast saturates"
)]
fn rounded(amount: f64) -> u32 {
    (amount.ceil() as u32)
        .div_ceil(STEP)
        .max(1)
        .saturating_mul(STEP)
}

/// Rounds down, so that the parts stay within the whole.
fn scaled(part: u32, new: u32, old: u32) -> u32 {
    u32::try_from(u64::from(part) * u64::from(new) / u64::from(old.max(1))).unwrap_or(u32::MAX)
}
