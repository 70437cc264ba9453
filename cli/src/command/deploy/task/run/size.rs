//! `--cpu` and `--memory`: override the size in the task definition.

use roadstead_client::proto::ecs::{ContainerDefinition, RunTaskRequest, TaskDefinition};
use roadstead_wire::amount;

/// CPU and memory overrides, in CPU units and MiB.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, clap::Args)]
pub(crate) struct Size {
    /// CPU for the container, in units (`512`) or vCPUs (`0.5vCPU`).
    ///
    /// 1024 units are one vCPU.
    #[arg(long, value_name = "UNITS", value_parser = units)]
    pub(crate) cpu: Option<i32>,
    /// Memory limit of the container, in MiB (`512`) or with a unit (`2GB`).
    #[arg(long, value_name = "MIB", value_parser = mebibytes)]
    pub(crate) memory: Option<i32>,
}

fn units(text: &str) -> Result<i32, &'static str> {
    positive(amount::cpu_units(text)).ok_or("expected CPU units or vCPUs, such as 512 or 0.5vCPU")
}

fn mebibytes(text: &str) -> Result<i32, &'static str> {
    positive(amount::mebibytes(text, "mib"))
        .ok_or("expected MiB or a size with a unit, such as 512 or 2GB")
}

fn positive(number: Option<f64>) -> Option<i32> {
    amount::whole(number?.ceil()).filter(|whole: &i32| *whole > 0)
}

impl Size {
    /// Overrides the container's size, raising any task-level limit as needed. If the definition has only a task-level
    /// limit, overrides that limit instead.
    pub(super) fn set(self, request: &mut RunTaskRequest, of: &TaskDefinition, name: &str) {
        let named = |container: &&ContainerDefinition| container.name.as_deref() == Some(name);
        let (own, others): (Vec<_>, Vec<_>) = of.container_definitions.iter().partition(named);
        let Some(own) = own.first() else { return };
        let cpu = |container: &ContainerDefinition| container.cpu.filter(|units| *units > 0);
        let memory =
            |container: &ContainerDefinition| container.memory.or(container.memory_reservation);
        let of_task = |wanted: Option<i32>,
                       task: Option<&String>,
                       amount: &dyn Fn(&ContainerDefinition) -> Option<i32>| {
            let task = task.and_then(|text| text.parse::<i32>().ok())?;
            let others = others.iter().filter_map(|container| amount(container));
            let needed = others.fold(wanted?, i32::saturating_add);
            let fits = needed <= task && amount(own).is_some();
            (!fits).then(|| needed.to_string())
        };
        let overrides = request.overrides.get_or_insert_default();
        let of_task = (
            of_task(self.cpu, of.cpu.as_ref(), &cpu),
            of_task(self.memory, of.memory.as_ref(), &memory),
        );
        overrides.cpu = of_task.0.or(overrides.cpu.take());
        overrides.memory = of_task.1.or(overrides.memory.take());
        let size = Self {
            cpu: self.cpu.filter(|_| of.cpu.is_none() || cpu(own).is_some()),
            memory: self
                .memory
                .filter(|_| of.memory.is_none() || memory(own).is_some()),
        };
        if size == Self::default() {
            return;
        }
        let changed = super::container(request, name);
        changed.cpu = size.cpu.or(changed.cpu);
        changed.memory = size.memory.or(changed.memory);
        // The reservation cannot exceed the limit.
        let too_much = |reservation: &i32| size.memory.is_some_and(|limit| *reservation > limit);
        if own.memory_reservation.as_ref().is_some_and(too_much) {
            changed.memory_reservation = size.memory;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_read_with_their_units() {
        assert_eq!(units("512"), Ok(512));
        assert_eq!(units("0.5 vCPU"), Ok(512));
        assert_eq!(mebibytes("64"), Ok(64));
        assert_eq!(mebibytes("64m"), Ok(64));
        assert_eq!(mebibytes("1.5GB"), Ok(1536));
        for text in ["", "0", "-1", "1kg", "nan", "99999999999"] {
            assert!(mebibytes(text).is_err() && units(text).is_err(), "{text}");
        }
    }

    #[test]
    fn the_limit_of_the_whole_task_moves_along() {
        let container = |name: &str, memory| ContainerDefinition {
            name: Some(name.to_owned()),
            memory,
            ..ContainerDefinition::default()
        };
        let resized = |task: Option<&str>, own| {
            let definition = TaskDefinition {
                memory: task.map(str::to_owned),
                container_definitions: vec![container("app", own), container("log", Some(100))],
                ..TaskDefinition::default()
            };
            let mut request = RunTaskRequest::default();
            let size = Size {
                cpu: None,
                memory: Some(1000),
            };
            size.set(&mut request, &definition, "app");
            let overrides = request.overrides.unwrap_or_default();
            let container = overrides.container_overrides.first();
            (
                overrides.memory.clone(),
                container.and_then(|container| container.memory),
            )
        };
        assert_eq!(resized(None, Some(300)), (None, Some(1000)));
        assert_eq!(
            resized(Some("400"), Some(300)),
            (Some("1100".to_owned()), Some(1000))
        );
        assert_eq!(resized(Some("400"), None), (Some("1100".to_owned()), None));
        assert_eq!(resized(Some("2000"), Some(300)), (None, Some(1000)));
    }
}
