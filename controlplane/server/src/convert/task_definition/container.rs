//! Container definitions. Requests are destructured exhaustively, so an unhandled field is a compile error.

use roadstead_core::Rejection;
use roadstead_core::resources::Protocol;
use roadstead_core::state::task_definition::{
    AppProtocol, ContainerDefinition, ContainerHealthCheck, LogConfiguration, LogDriver,
    NetworkMode, PortMapping,
};
use roadstead_logs::multiline;
use roadstead_proto::ecs;

use super::{advanced, choice, given};
use crate::convert::count;
use crate::convert::number::{port, unsigned};
use crate::convert::task::pair_from_proto;

pub(super) fn from_proto(
    container: ecs::ContainerDefinition,
    network_mode: NetworkMode,
) -> Result<ContainerDefinition, Rejection> {
    let mut advanced = advanced::from_proto(container.clone())?;
    let ecs::ContainerDefinition {
        name,
        image,
        cpu,
        memory,
        memory_reservation,
        essential,
        port_mappings,
        environment,
        command,
        entry_point,
        user,
        health_check,
        stop_timeout,
        log_configuration,
        docker_labels,
        readonly_root_filesystem,
        working_directory,
        roadstead,
        // `advanced` has read the remaining fields.
        mount_points: _,
        volumes_from: _,
        system_controls: _,
        secrets: _,
        environment_files: _,
        repository_credentials: _,
        depends_on: _,
        links: _,
        start_timeout: _,
        restart_policy: _,
        version_consistency: _,
        hostname: _,
        extra_hosts: _,
        dns_servers: _,
        dns_search_domains: _,
        linux_parameters: _,
        ulimits: _,
        privileged: _,
        interactive: _,
        pseudo_terminal: _,
        docker_security_options: _,
        disable_networking: _,
        resource_requirements: _,
        firelens_configuration: _,
    } = container;
    if roadstead
        .as_ref()
        .is_some_and(|extensions| !extensions.network_names.is_empty())
    {
        return Err(Rejection::client("roadstead.networkNames cannot be set."));
    }
    advanced.extensions = crate::convert::mirror::to_stored(&roadstead, "roadstead")?;
    let mappings: Result<Vec<_>, Rejection> = port_mappings
        .into_iter()
        .map(|mapping| port_mapping_from_proto(mapping, network_mode))
        .collect();

    Ok(ContainerDefinition {
        name: name.unwrap_or_default(),
        image: image.unwrap_or_default(),
        cpu_units: unsigned(cpu, "cpu")?.unwrap_or(0),
        memory_mib: unsigned(memory, "memory")?,
        memory_reservation_mib: unsigned(memory_reservation, "memoryReservation")?,
        essential: essential.unwrap_or(true),
        port_mappings: mappings?,
        environment: environment.into_iter().map(pair_from_proto).collect(),
        command,
        entry_point,
        user: given(user),
        health_check: health_check.map(health_check_from_proto).transpose()?,
        stop_timeout: unsigned(stop_timeout, "stopTimeout")?,
        log_configuration: log_configuration.map(log_from_proto).transpose()?,
        docker_labels,
        readonly_root_filesystem,
        working_directory: given(working_directory),
        advanced,
    })
}

fn port_mapping_from_proto(
    mapping: ecs::PortMapping,
    network_mode: NetworkMode,
) -> Result<PortMapping, Rejection> {
    let ecs::PortMapping {
        container_port,
        host_port,
        protocol,
        name,
        app_protocol,
    } = mapping;
    let container_port = port(container_port, "containerPort", false)?;
    let host_port = match (network_mode, port(host_port, "hostPort", true)?) {
        (NetworkMode::Host | NetworkMode::Awsvpc, 0) => container_port,
        (_, host_port) => host_port,
    };
    let protocol = match given(protocol).as_deref() {
        None | Some("tcp") => Protocol::Tcp,
        Some("udp") => Protocol::Udp,
        Some(other) => {
            return Err(Rejection::client(format!(
                "protocol '{other}' is not supported; use tcp or udp."
            )));
        }
    };
    let known = [
        ("http", AppProtocol::Http),
        ("http2", AppProtocol::Http2),
        ("grpc", AppProtocol::Grpc),
    ];
    let app_protocol = choice("appProtocol", known, app_protocol)?;
    Ok(PortMapping {
        container_port,
        host_port,
        protocol,
        name: given(name),
        app_protocol,
    })
}

/// Applies ECS's defaults: a 30 s interval, a 5 s timeout and 3 retries.
fn health_check_from_proto(check: ecs::HealthCheck) -> Result<ContainerHealthCheck, Rejection> {
    let ecs::HealthCheck {
        command,
        interval,
        timeout,
        retries,
        start_period,
    } = check;
    Ok(ContainerHealthCheck {
        command,
        interval: unsigned(interval, "healthCheck.interval")?.unwrap_or(30),
        timeout: unsigned(timeout, "healthCheck.timeout")?.unwrap_or(5),
        retries: unsigned(retries, "healthCheck.retries")?.unwrap_or(3),
        start_period: unsigned(start_period, "healthCheck.startPeriod")?,
    })
}

fn log_from_proto(log: ecs::LogConfiguration) -> Result<LogConfiguration, Rejection> {
    let ecs::LogConfiguration {
        log_driver,
        options,
        secret_options,
    } = log;
    let secret_options = secret_options
        .into_iter()
        .map(advanced::secret_from_proto)
        .collect();
    let driver = match log_driver.as_deref().unwrap_or_default() {
        "awslogs" => LogDriver::Awslogs,
        "json-file" => LogDriver::JsonFile,
        "awsfirelens" => LogDriver::Firelens,
        "" => {
            return Err(Rejection::client(
                "logConfiguration.logDriver should not be null or empty.",
            ));
        }
        other => {
            return Err(Rejection::client(format!(
                "Log driver '{other}' is not supported; use awslogs, json-file or awsfirelens."
            ))
            .unsupported());
        }
    };
    if driver == LogDriver::Awslogs
        && let Some(expression) = multiline::expression(&options)
    {
        multiline::check(&expression).map_err(|error| {
            Rejection::client(format!(
                "Invalid awslogs-multiline-pattern or awslogs-datetime-format: {error}."
            ))
        })?;
    }
    Ok(LogConfiguration {
        driver,
        options,
        secret_options,
    })
}

/// Describes a container as it was registered, adding only the defaults that clients expect.
pub(crate) fn to_proto(container: &ContainerDefinition) -> ecs::ContainerDefinition {
    let mapping = |mapping: &PortMapping| ecs::PortMapping {
        container_port: Some(i32::from(mapping.container_port)),
        host_port: Some(i32::from(mapping.host_port)),
        protocol: Some(mapping.protocol.name().to_owned()),
        name: mapping.name.clone(),
        app_protocol: mapping.app_protocol.map(|protocol| {
            match protocol {
                AppProtocol::Http => "http",
                AppProtocol::Http2 => "http2",
                AppProtocol::Grpc => "grpc",
            }
            .to_owned()
        }),
    };
    let pair = |(name, value): &(String, String)| ecs::KeyValuePair {
        name: Some(name.clone()),
        value: Some(value.clone()),
    };
    let check = |check: &ContainerHealthCheck| ecs::HealthCheck {
        command: check.command.clone(),
        interval: Some(count(check.interval)),
        timeout: Some(count(check.timeout)),
        retries: Some(count(check.retries)),
        start_period: check.start_period.map(count),
    };
    let log = |log: &LogConfiguration| ecs::LogConfiguration {
        log_driver: Some(log.driver.name().to_owned()),
        options: log.options.clone(),
        secret_options: log
            .secret_options
            .iter()
            .cloned()
            .map(advanced::secret_to_proto)
            .collect(),
    };
    ecs::ContainerDefinition {
        roadstead: container
            .advanced
            .extensions
            .as_deref()
            .map(super::extensions::of_container),
        name: Some(container.name.clone()),
        image: Some(container.image.clone()),
        cpu: Some(count(container.cpu_units)),
        memory: container.memory_mib.map(count),
        memory_reservation: container.memory_reservation_mib.map(count),
        essential: Some(container.essential),
        port_mappings: container.port_mappings.iter().map(mapping).collect(),
        environment: container.environment.iter().map(pair).collect(),
        command: container.command.clone(),
        entry_point: container.entry_point.clone(),
        user: container.user.clone(),
        health_check: container.health_check.as_ref().map(check),
        stop_timeout: container.stop_timeout.map(count),
        log_configuration: container.log_configuration.as_ref().map(log),
        docker_labels: container.docker_labels.clone(),
        readonly_root_filesystem: container.readonly_root_filesystem,
        working_directory: container.working_directory.clone(),
        ..advanced::to_proto(&container.advanced)
    }
}
