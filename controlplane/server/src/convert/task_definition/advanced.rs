//! The advanced parameters of a container.

use roadstead_core::Rejection;
use roadstead_core::state::task_definition::{
    AdvancedParameters, ContainerCondition, ContainerDependency, Device, Firelens, FirelensType,
    HostEntry, LinuxParameters, MountPoint, RestartPolicy, Secret, Tmpfs, Ulimit, VolumeFrom,
};
use roadstead_proto::ecs;

use super::{choice, given, gpu};
use crate::convert::count;
use crate::convert::number::unsigned;

pub(super) fn secret_from_proto(secret: ecs::Secret) -> Secret {
    Secret {
        name: secret.name.unwrap_or_default(),
        value_from: secret.value_from.unwrap_or_default(),
    }
}

pub(super) fn secret_to_proto(secret: Secret) -> ecs::Secret {
    ecs::Secret {
        name: Some(secret.name),
        value_from: Some(secret.value_from),
    }
}

fn firelens_from_proto(router: ecs::FirelensConfiguration) -> Result<Firelens, Rejection> {
    let kind = [FirelensType::FluentBit, FirelensType::Fluentd]
        .into_iter()
        .find(|kind| kind.name().eq_ignore_ascii_case(router.r#type()));
    let kind = kind.ok_or_else(|| {
        Rejection::client("firelensConfiguration.type must be fluentbit or fluentd.")
    })?;
    Ok(Firelens {
        kind,
        options: router.options,
    })
}

pub(crate) fn files_from_proto(files: Vec<ecs::EnvironmentFile>) -> Result<Vec<String>, Rejection> {
    let arn = |file: ecs::EnvironmentFile| {
        choice("environmentFiles.type", [("s3", ())], file.r#type)?;
        Ok(file.value.unwrap_or_default())
    };
    files.into_iter().map(arn).collect()
}

pub(crate) fn file_to_proto(arn: String) -> ecs::EnvironmentFile {
    ecs::EnvironmentFile {
        value: Some(arn),
        r#type: Some("s3".to_owned()),
    }
}

pub(super) fn from_proto(
    container: ecs::ContainerDefinition,
) -> Result<AdvancedParameters, Rejection> {
    let credentials = container.repository_credentials;
    let depends_on = container.depends_on.into_iter().map(dependency);
    let known = [("enabled", true), ("disabled", false)];
    let version_consistency = choice("versionConsistency", known, container.version_consistency)?;
    Ok(AdvancedParameters {
        extensions: None,
        mount_points: each(container.mount_points, |mount| MountPoint {
            source_volume: mount.source_volume.unwrap_or_default(),
            container_path: mount.container_path.unwrap_or_default(),
            read_only: mount.read_only,
        }),
        volumes_from: each(container.volumes_from, |source| VolumeFrom {
            source_container: source.source_container.unwrap_or_default(),
            read_only: source.read_only,
        }),
        secrets: each(container.secrets, secret_from_proto),
        firelens: container
            .firelens_configuration
            .map(firelens_from_proto)
            .transpose()?,
        environment_files: files_from_proto(container.environment_files)?,
        repository_credentials: credentials
            .and_then(|credentials| given(credentials.credentials_parameter)),
        depends_on: depends_on.collect::<Result<_, _>>()?,
        links: container.links,
        start_timeout: unsigned(container.start_timeout, "startTimeout")?,
        restart_policy: container.restart_policy.map(restart_policy).transpose()?,
        version_consistency,
        hostname: given(container.hostname),
        extra_hosts: each(container.extra_hosts, |host| HostEntry {
            hostname: host.hostname.unwrap_or_default(),
            ip_address: host.ip_address.unwrap_or_default(),
        }),
        dns_servers: container.dns_servers,
        dns_search_domains: container.dns_search_domains,
        linux_parameters: container
            .linux_parameters
            .map(linux_parameters)
            .transpose()?,
        ulimits: each(container.ulimits, |ulimit| Ulimit {
            name: ulimit.name.unwrap_or_default(),
            soft: ulimit.soft_limit.unwrap_or_default(),
            hard: ulimit.hard_limit.unwrap_or_default(),
        }),
        system_controls: each(container.system_controls, |control| {
            let value = control.value.unwrap_or_default();
            (control.namespace.unwrap_or_default(), value)
        }),
        privileged: container.privileged,
        interactive: container.interactive,
        pseudo_terminal: container.pseudo_terminal,
        docker_security_options: container.docker_security_options,
        disable_networking: container.disable_networking,
        gpus: gpu::from_proto(&container.resource_requirements)?,
    })
}

fn each<From, To>(all: Vec<From>, convert: impl Fn(From) -> To) -> Vec<To> {
    all.into_iter().map(convert).collect()
}

fn dependency(one: ecs::ContainerDependency) -> Result<ContainerDependency, Rejection> {
    let condition = match one.condition.as_deref().unwrap_or_default() {
        "START" => ContainerCondition::Start,
        "COMPLETE" => ContainerCondition::Complete,
        "SUCCESS" => ContainerCondition::Success,
        "HEALTHY" => ContainerCondition::Healthy,
        other => {
            return Err(Rejection::client(format!(
                "dependsOn.condition '{other}' is unknown; use START, COMPLETE, SUCCESS or HEALTHY."
            )));
        }
    };
    Ok(ContainerDependency {
        container: one.container_name.unwrap_or_default(),
        condition,
    })
}

fn restart_policy(policy: ecs::ContainerRestartPolicy) -> Result<RestartPolicy, Rejection> {
    let period = policy.restart_attempt_period;
    Ok(RestartPolicy {
        enabled: policy.enabled.unwrap_or(false),
        ignored_exit_codes: policy.ignored_exit_codes,
        restart_attempt_period: unsigned(period, "restartPolicy.restartAttemptPeriod")?,
    })
}

fn linux_parameters(linux: ecs::LinuxParameters) -> Result<LinuxParameters, Rejection> {
    let capabilities = linux.capabilities.unwrap_or_default();
    let tmpfs = linux.tmpfs.into_iter().map(|mount| {
        Ok(Tmpfs {
            container_path: mount.container_path.unwrap_or_default(),
            size_mib: unsigned(mount.size, "linuxParameters.tmpfs.size")?.unwrap_or(0),
            mount_options: mount.mount_options,
        })
    });
    let shared_memory = linux.shared_memory_size;
    Ok(LinuxParameters {
        add: capabilities.add,
        drop: capabilities.drop,
        devices: each(linux.devices, |device| Device {
            host_path: device.host_path.unwrap_or_default(),
            container_path: given(device.container_path),
            permissions: device.permissions,
        }),
        init_process_enabled: linux.init_process_enabled,
        shared_memory_mib: unsigned(shared_memory, "linuxParameters.sharedMemorySize")?,
        tmpfs: tmpfs.collect::<Result<_, Rejection>>()?,
        max_swap_mib: unsigned(linux.max_swap, "linuxParameters.maxSwap")?,
        swappiness: unsigned(linux.swappiness, "linuxParameters.swappiness")?,
    })
}

/// Returns a definition that has only the advanced parameters.
pub(super) fn to_proto(advanced: &AdvancedParameters) -> ecs::ContainerDefinition {
    let advanced = advanced.clone();
    let credentials = advanced.repository_credentials;
    let consistency = advanced.version_consistency;
    ecs::ContainerDefinition {
        mount_points: each(advanced.mount_points, |mount| ecs::MountPoint {
            source_volume: Some(mount.source_volume),
            container_path: Some(mount.container_path),
            read_only: mount.read_only,
        }),
        volumes_from: each(advanced.volumes_from, |source| ecs::VolumeFrom {
            source_container: Some(source.source_container),
            read_only: source.read_only,
        }),
        secrets: each(advanced.secrets, secret_to_proto),
        firelens_configuration: advanced.firelens.map(|router| ecs::FirelensConfiguration {
            r#type: Some(router.kind.name().to_owned()),
            options: router.options,
        }),
        environment_files: each(advanced.environment_files, file_to_proto),
        repository_credentials: credentials.map(|secret| ecs::RepositoryCredentials {
            credentials_parameter: Some(secret),
        }),
        depends_on: each(advanced.depends_on, |dependency| ecs::ContainerDependency {
            container_name: Some(dependency.container),
            condition: Some(dependency.condition.name().to_owned()),
        }),
        links: advanced.links,
        start_timeout: advanced.start_timeout.map(count),
        restart_policy: advanced
            .restart_policy
            .map(|policy| ecs::ContainerRestartPolicy {
                enabled: Some(policy.enabled),
                ignored_exit_codes: policy.ignored_exit_codes,
                restart_attempt_period: policy.restart_attempt_period.map(count),
            }),
        version_consistency: consistency.map(|enabled| match enabled {
            true => "enabled".to_owned(),
            false => "disabled".to_owned(),
        }),
        hostname: advanced.hostname,
        extra_hosts: each(advanced.extra_hosts, |host| ecs::HostEntry {
            hostname: Some(host.hostname),
            ip_address: Some(host.ip_address),
        }),
        dns_servers: advanced.dns_servers,
        dns_search_domains: advanced.dns_search_domains,
        linux_parameters: advanced.linux_parameters.map(linux_to_proto),
        ulimits: each(advanced.ulimits, |ulimit| ecs::Ulimit {
            name: Some(ulimit.name),
            soft_limit: Some(ulimit.soft),
            hard_limit: Some(ulimit.hard),
        }),
        system_controls: each(advanced.system_controls, |(name, value)| {
            ecs::SystemControl {
                namespace: Some(name),
                value: Some(value),
            }
        }),
        privileged: advanced.privileged,
        interactive: advanced.interactive,
        pseudo_terminal: advanced.pseudo_terminal,
        docker_security_options: advanced.docker_security_options,
        disable_networking: advanced.disable_networking,
        resource_requirements: gpu::to_proto(advanced.gpus),
        ..Default::default()
    }
}

fn linux_to_proto(linux: LinuxParameters) -> ecs::LinuxParameters {
    let (add, drop) = (linux.add, linux.drop);
    let some = !add.is_empty() || !drop.is_empty();
    ecs::LinuxParameters {
        capabilities: some.then_some(ecs::KernelCapabilities { add, drop }),
        devices: each(linux.devices, |device| ecs::Device {
            host_path: Some(device.host_path),
            container_path: device.container_path,
            permissions: device.permissions,
        }),
        init_process_enabled: linux.init_process_enabled,
        shared_memory_size: linux.shared_memory_mib.map(count),
        tmpfs: each(linux.tmpfs, |mount| ecs::Tmpfs {
            container_path: Some(mount.container_path),
            size: Some(count(mount.size_mib)),
            mount_options: mount.mount_options,
        }),
        max_swap: linux.max_swap_mib.map(count),
        swappiness: linux.swappiness.map(count),
    }
}
