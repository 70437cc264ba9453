//! Describes Roadstead's extensions of a task definition. Agents get their tasks through these functions, so they cannot fail.

use roadstead_core::state::task_definition::extensions::{
    ContainerExtensions, FileArchive, HostPort, NetworkAccess, NetworkMembership, TaskExtensions,
};
use roadstead_proto::ecs;

use crate::convert::count;

pub(super) fn of_task(task: &TaskExtensions) -> ecs::TaskExtensions {
    ecs::TaskExtensions {
        max_runtime_seconds: task.max_runtime_seconds,
        idle_timeout_seconds: task.idle_timeout_seconds,
        exit_policy: task.exit_policy.map(|policy| ecs::ExitPolicy {
            max_restarts: policy.max_restarts,
            completion_window_seconds: policy.completion_window_seconds,
        }),
        networks: task.networks.iter().map(network).collect(),
        optional_ports: task.optional_ports.iter().copied().map(u32::from).collect(),
        exposed_ports: task.exposed_ports.iter().copied().map(u32::from).collect(),
    }
}

fn network(network: &NetworkMembership) -> ecs::NetworkMembership {
    let access = match network.access {
        NetworkAccess::Open => "open",
        NetworkAccess::Isolated => "isolated",
        NetworkAccess::Internal => "internal",
    };
    ecs::NetworkMembership {
        name: Some(network.name.clone()),
        access: Some(access.to_owned()),
        aliases: network.aliases.clone(),
        virtual_address: network.virtual_address.map(|address| address.to_string()),
    }
}

pub(super) fn of_container(container: &ContainerExtensions) -> ecs::ContainerExtensions {
    let port = |port: &HostPort| ecs::HostPort {
        container_port: Some(port.container_port.into()),
        host_port: Some(port.host_port.into()),
        udp: Some(port.udp),
        address: port.address.map(|address| address.to_string()),
    };
    let archive = |archive: &FileArchive| ecs::FileArchive {
        container_path: Some(archive.container_path.clone()),
        read_only: Some(archive.read_only),
        host_path: archive.host_path.clone(),
    };
    ecs::ContainerExtensions {
        cpu_limit: container.cpu_limit,
        process_limit: container.process_limit,
        stop_signal: container.stop_signal.clone(),
        groups: container.groups.clone(),
        seccomp_unconfined: container.seccomp_unconfined,
        image_health_check: container
            .image_health_check
            .map(|check| ecs::ImageHealthCheck {
                disabled: check.disabled,
                interval: check.interval.map(count),
                timeout: check.timeout.map(count),
                retries: check.retries.map(count),
                start_period: check.start_period.map(count),
            }),
        host_ports: container.host_ports.iter().map(port).collect(),
        archives: container.archives.iter().map(archive).collect(),
        secret_templates: container.secret_templates.clone(),
        own_names: container.own_names.clone(),
        health_start_interval: container.health_start_interval,
        primary_check: container.primary_check.clone(),
        warning_check: container.warning_check.clone(),
        pre_stop: Vec::from_iter(container.pre_stop.iter().map(|hook| ecs::PreStopCommand {
            command: hook.command.clone(),
        })),
        network_names: Vec::new(),
    }
}
