//! Action log entries for container instances.

use super::{Action, Kind};
use crate::display::instance_name;
use crate::state::container_instance::{ContainerInstance, InstanceStatus};

pub(super) fn changed(
    origin: &Action,
    old: Option<&ContainerInstance>,
    new: &ContainerInstance,
) -> Option<Action> {
    let change = match old {
        Some(old) if !new.drained_by.is_subset(&old.drained_by) => {
            let failed = Vec::from_iter(new.drained_by.iter().map(ToString::to_string));
            format!(
                "drains because a critical daemon failed there: {}",
                failed.join(", ")
            )
        }
        Some(old) if old.status != new.status || old.is_in_service() != new.is_in_service() => {
            match new.status {
                InstanceStatus::Active => "takes tasks again",
                InstanceStatus::Draining => {
                    "began to drain: it takes no new task, and the tasks of services move away"
                }
                InstanceStatus::Inactive => "was deregistered",
            }
            .to_owned()
        }
        Some(old) if old.agent_connected && !new.agent_connected => {
            "lost its agent, which fell silent or stopped".to_owned()
        }
        Some(old) if !old.agent_connected && new.agent_connected => "has its agent back".to_owned(),
        Some(old) if old.given_attributes != new.given_attributes => {
            "was given other attributes".to_owned()
        }
        Some(old) if old.registered.gpu_ids != new.registered.gpu_ids => {
            format!("registered {} GPU(s)", new.registered.gpus)
        }
        Some(old) if old.registered == new.registered && old.agent_version == new.agent_version => {
            return None;
        }
        Some(_) | None => format!(
            "registered with {} CPU units, {} MiB and agent {}",
            new.registered.cpu_units, new.registered.memory_mib, new.agent_version
        ),
    };
    let about = Action {
        cluster: Some(new.cluster.clone()),
        instance: Some(new.id.clone()),
        ..origin.clone()
    };
    Some(about.saying(
        Kind::Instance,
        format!("Instance {} {change}.", instance_name(new)),
    ))
}
