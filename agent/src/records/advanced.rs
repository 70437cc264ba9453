//! The stored form of the messages within a task definition.

use std::collections::BTreeMap;

use roadstead_client::proto::ecs;
use serde::{Deserialize, Serialize};

/// Converts between wire types and on-disk types.
pub(super) trait Written<To> {
    fn written(self) -> To;
}

impl<From: Written<To>, To> Written<Vec<To>> for Vec<From> {
    fn written(self) -> Vec<To> {
        self.into_iter().map(Written::written).collect()
    }
}

impl<From: Written<To>, To> Written<Option<To>> for Option<From> {
    fn written(self) -> Option<To> {
        self.map(Written::written)
    }
}

/// Implements the identity conversion for types that both formats share.
macro_rules! same {
    ($($type:ty),*) => {$(
        impl Written<$type> for $type {
            fn written(self) -> $type {
                self
            }
        }
    )*};
}
same!(bool, i32, u32, String, BTreeMap<String, String>);

/// Declares the on-disk type for a wire message. Each conversion names every field, so a new wire field does not
/// compile until it is added here.
/// A field after a minus sign is not stored.
macro_rules! messages {
    ($($name:ident { $($field:ident: $type:ty,)* $(- $omitted:ident,)* })*) => {$(
        #[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
        #[serde(rename_all = "camelCase", default)]
        pub(super) struct $name {
            $($field: $type,)*
        }

        impl Written<$name> for ecs::$name {
            fn written(self) -> $name {
                let Self { $($field,)* $($omitted: _,)* } = self;
                $name { $($field: $field.written(),)* }
            }
        }

        impl Written<ecs::$name> for $name {
            fn written(self) -> ecs::$name {
                let Self { $($field,)* } = self;
                ecs::$name { $($field: $field.written(),)* $($omitted: Default::default(),)* }
            }
        }
    )*};
}

messages! {
    PortMapping {
        container_port: Option<i32>,
        host_port: Option<i32>,
        protocol: Option<String>,
        name: Option<String>,
        // Only load balancers use it.
        - app_protocol,
    }
    KeyValuePair {
        name: Option<String>,
        value: Option<String>,
    }
    HealthCheck {
        command: Vec<String>,
        interval: Option<i32>,
        timeout: Option<i32>,
        retries: Option<i32>,
        start_period: Option<i32>,
    }
    LogConfiguration {
        log_driver: Option<String>,
        options: BTreeMap<String, String>,
        // The control plane sends them as the log router's secrets.
        - secret_options,
    }
    Volume {
        name: Option<String>,
        host: Option<HostVolumeProperties>,
        docker_volume_configuration: Option<DockerVolumeConfiguration>,
        efs_volume_configuration: Option<EfsVolumeConfiguration>,
        configured_at_launch: Option<bool>,
    }
    FirelensConfiguration {
        r#type: Option<String>,
        options: BTreeMap<String, String>,
    }
    ContainerExtensions {
        cpu_limit: Option<u32>,
        process_limit: Option<u32>,
        stop_signal: Option<String>,
        groups: Vec<String>,
        seccomp_unconfined: Option<bool>,
        image_health_check: Option<ImageHealthCheck>,
        host_ports: Vec<HostPort>,
        archives: Vec<FileArchive>,
        secret_templates: BTreeMap<String, String>,
        own_names: Vec<String>,
        health_start_interval: Option<u32>,
        primary_check: Vec<String>,
        warning_check: Vec<String>,
        pre_stop: Vec<PreStopCommand>,
        network_names: Vec<String>,
    }
    PreStopCommand {
        command: Vec<String>,
    }
    ImageHealthCheck {
        disabled: Option<bool>,
        interval: Option<i32>,
        timeout: Option<i32>,
        retries: Option<i32>,
        start_period: Option<i32>,
    }
    HostPort {
        container_port: Option<i32>,
        host_port: Option<i32>,
        udp: Option<bool>,
        address: Option<String>,
    }
    FileArchive {
        container_path: Option<String>,
        read_only: Option<bool>,
        host_path: Option<String>,
    }
    HostVolumeProperties {
        source_path: Option<String>,
    }
    DockerVolumeConfiguration {
        scope: Option<String>,
        autoprovision: Option<bool>,
        driver: Option<String>,
        driver_opts: BTreeMap<String, String>,
        labels: BTreeMap<String, String>,
    }
    EfsVolumeConfiguration {
        file_system_id: Option<String>,
        root_directory: Option<String>,
        transit_encryption: Option<String>,
        transit_encryption_port: Option<i32>,
        authorization_config: Option<EfsAuthorizationConfig>,
    }
    EfsAuthorizationConfig {
        access_point_id: Option<String>,
        iam: Option<String>,
    }
    FileSystemMount {
        volume: Option<String>,
        error: Option<String>,
        device: Option<String>,
        options: Vec<String>,
        efs_helper: Option<bool>,
        subdirectory: Option<String>,
        root_directory: Option<String>,
        mode: Option<u32>,
        owner_uid: Option<u32>,
        owner_gid: Option<u32>,
        uid: Option<u32>,
        gids: Vec<u32>,
        read_only: Option<bool>,
        denies_root: Option<bool>,
    }
    MountPoint {
        source_volume: Option<String>,
        container_path: Option<String>,
        read_only: Option<bool>,
    }
    VolumeFrom {
        source_container: Option<String>,
        read_only: Option<bool>,
    }
    SystemControl {
        namespace: Option<String>,
        value: Option<String>,
    }
    Secret {
        name: Option<String>,
        value_from: Option<String>,
    }
    EnvironmentFile {
        value: Option<String>,
        r#type: Option<String>,
    }
    ResourceRequirement {
        value: Option<String>,
        r#type: Option<String>,
    }
    RepositoryCredentials {
        credentials_parameter: Option<String>,
    }
    ContainerDependency {
        container_name: Option<String>,
        condition: Option<String>,
    }
    ContainerRestartPolicy {
        enabled: Option<bool>,
        ignored_exit_codes: Vec<i32>,
        restart_attempt_period: Option<i32>,
    }
    HostEntry {
        hostname: Option<String>,
        ip_address: Option<String>,
    }
    Ulimit {
        name: Option<String>,
        soft_limit: Option<i32>,
        hard_limit: Option<i32>,
    }
    KernelCapabilities {
        add: Vec<String>,
        drop: Vec<String>,
    }
    Device {
        host_path: Option<String>,
        container_path: Option<String>,
        permissions: Vec<String>,
    }
    Tmpfs {
        container_path: Option<String>,
        size: Option<i32>,
        mount_options: Vec<String>,
    }
    LinuxParameters {
        capabilities: Option<KernelCapabilities>,
        devices: Vec<Device>,
        init_process_enabled: Option<bool>,
        shared_memory_size: Option<i32>,
        tmpfs: Vec<Tmpfs>,
        max_swap: Option<i32>,
        swappiness: Option<i32>,
    }
}
