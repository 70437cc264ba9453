//! Validation for definitions that require FARGATE compatibility. They must use `awsvpc`, request no GPUs, and set task
//! CPU and memory limits in a combination that ECS supports.

use std::fmt;

use super::validate::refuse;
use super::{NetworkMode, NewTaskDefinition};
use crate::Rejection;

/// The allowed memory sizes, in MiB, for a number of CPU units.
struct Configuration {
    cpu_units: u32,
    min: u32,
    max: u32,
    /// The increment between sizes. `None` means powers of two.
    step: Option<u32>,
}

const fn configuration(cpu_units: u32, min: u32, max: u32, step: Option<u32>) -> Configuration {
    Configuration {
        cpu_units,
        min,
        max,
        step,
    }
}

/// "Task CPU and memory" in the ECS guide.
const CONFIGURATIONS: [Configuration; 7] = [
    configuration(256, 512, 2048, None),
    configuration(512, 1024, 4096, Some(1024)),
    configuration(1024, 2048, 8192, Some(1024)),
    configuration(2048, 4096, 16_384, Some(1024)),
    configuration(4096, 8192, 30_720, Some(1024)),
    configuration(8192, 16_384, 61_440, Some(4096)),
    configuration(16_384, 32_768, 122_880, Some(8192)),
];

impl Configuration {
    fn has(&self, memory_mib: u32) -> bool {
        (self.min..=self.max).contains(&memory_mib)
            && match self.step {
                Some(step) => memory_mib.is_multiple_of(step),
                None => memory_mib.is_power_of_two(),
            }
    }
}

/// Returns the smallest Fargate size with at least these CPU units and MiB.
pub(crate) fn size_for(cpu_units: u32, memory_mib: u32) -> Option<(u32, u32)> {
    let mut sizes = CONFIGURATIONS.iter();
    let size = sizes.find(|size| size.cpu_units >= cpu_units && size.max >= memory_mib)?;
    let memory = memory_mib.max(size.min);
    let memory = size.step.map_or(memory.next_power_of_two(), |step| {
        memory.next_multiple_of(step)
    });
    Some((size.cpu_units, memory))
}

impl fmt::Display for Configuration {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (cpu, min, max) = (self.cpu_units, self.min, self.max);
        write!(formatter, "With {cpu} CPU units, 'memory' may be ")?;
        match self.step {
            Some(step) => write!(formatter, "{min} to {max} MiB in steps of {step}."),
            None => write!(formatter, "{min}, {} or {max} MiB.", min * 2),
        }
    }
}

impl NewTaskDefinition {
    /// Returns whether ECS would run it on Fargate.
    #[must_use]
    pub fn fits_fargate(&self) -> bool {
        self.network_mode == NetworkMode::Awsvpc
            && self.gpus() == 0
            && self
                .cpu_units
                .zip(self.memory_mib)
                .is_some_and(|(cpu, memory)| {
                    let mut all = CONFIGURATIONS.iter();
                    all.any(|configuration| {
                        configuration.cpu_units == cpu && configuration.has(memory)
                    })
                })
    }

    pub(super) fn check_fargate(&self) -> Result<(), Rejection> {
        if !self.requires_fargate() {
            return Ok(());
        }
        if self.network_mode != NetworkMode::Awsvpc {
            return refuse("Fargate only supports network mode 'awsvpc'.");
        }
        if self.gpus() > 0 {
            return refuse(
                "Fargate does not support GPUs. Remove FARGATE from 'requiresCompatibilities'.",
            );
        }
        let Some(cpu) = self.cpu_units else {
            return refuse("Fargate requires that 'cpu' be defined at the task level.");
        };
        let Some(memory) = self.memory_mib else {
            return refuse("Fargate requires that 'memory' be defined at the task level.");
        };
        let valid = match CONFIGURATIONS
            .iter()
            .find(|configuration| configuration.cpu_units == cpu)
        {
            Some(configuration) if configuration.has(memory) => return Ok(()),
            Some(configuration) => configuration.to_string(),
            None => {
                let all = CONFIGURATIONS.map(|configuration| configuration.cpu_units.to_string());
                format!("'cpu' may be {}.", all.join(", "))
            }
        };
        refuse(format!(
            "No Fargate configuration exists for given values: {cpu} CPU, {memory} memory. {valid}"
        ))
    }
}
