//! The on-disk format of a container definition.

use std::collections::BTreeMap;

use roadstead_client::proto::ecs;
use serde::{Deserialize, Serialize};

use super::advanced::{
    ContainerDependency, ContainerExtensions, ContainerRestartPolicy, EnvironmentFile,
    FirelensConfiguration, HealthCheck, HostEntry, KeyValuePair, LinuxParameters, LogConfiguration,
    MountPoint, PortMapping, RepositoryCredentials, ResourceRequirement, Secret, SystemControl,
    Ulimit, VolumeFrom, Written,
};

/// Declares the stored form and both conversions from one list of fields. A new field of the message does not compile until it is listed.
macro_rules! container {
    (
        basic { $($(#[$basic_attribute:meta])* $basic:ident: $basic_type:ty,)* }
        advanced { $($(#[$advanced_attribute:meta])* $advanced:ident: $advanced_type:ty,)* }
    ) => {
        #[derive(Debug, Clone, Serialize, Deserialize)]
        #[serde(rename_all = "camelCase")]
        pub(super) struct ContainerDefinition {
            $($(#[$basic_attribute])* $basic: $basic_type,)*
            #[serde(default, skip_serializing_if = "AdvancedParameters::is_empty")]
            advanced: AdvancedParameters,
        }

        #[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
        #[serde(rename_all = "camelCase", default)]
        struct AdvancedParameters {
            $($(#[$advanced_attribute])* $advanced: $advanced_type,)*
        }

        impl Written<ContainerDefinition> for ecs::ContainerDefinition {
            fn written(self) -> ContainerDefinition {
                ContainerDefinition {
                    $($basic: self.$basic.written(),)*
                    advanced: AdvancedParameters { $($advanced: self.$advanced.written(),)* },
                }
            }
        }

        impl Written<ecs::ContainerDefinition> for ContainerDefinition {
            fn written(self) -> ecs::ContainerDefinition {
                ecs::ContainerDefinition {
                    $($basic: self.$basic.written(),)*
                    $($advanced: self.advanced.$advanced.written(),)*
                }
            }
        }
    };
}

container! {
    basic {
        name: Option<String>,
        image: Option<String>,
        cpu: Option<i32>,
        memory: Option<i32>,
        memory_reservation: Option<i32>,
        essential: Option<bool>,
        #[serde(default)]
        port_mappings: Vec<PortMapping>,
        #[serde(default)]
        environment: Vec<KeyValuePair>,
        #[serde(default)]
        command: Vec<String>,
        #[serde(default)]
        entry_point: Vec<String>,
        user: Option<String>,
        health_check: Option<HealthCheck>,
        stop_timeout: Option<i32>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        log_configuration: Option<LogConfiguration>,
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        docker_labels: BTreeMap<String, String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        readonly_root_filesystem: Option<bool>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        working_directory: Option<String>,
    }
    advanced {
        mount_points: Vec<MountPoint>,
        volumes_from: Vec<VolumeFrom>,
        system_controls: Vec<SystemControl>,
        secrets: Vec<Secret>,
        environment_files: Vec<EnvironmentFile>,
        repository_credentials: Option<RepositoryCredentials>,
        depends_on: Vec<ContainerDependency>,
        links: Vec<String>,
        start_timeout: Option<i32>,
        restart_policy: Option<ContainerRestartPolicy>,
        version_consistency: Option<String>,
        hostname: Option<String>,
        extra_hosts: Vec<HostEntry>,
        dns_servers: Vec<String>,
        dns_search_domains: Vec<String>,
        linux_parameters: Option<LinuxParameters>,
        ulimits: Vec<Ulimit>,
        privileged: Option<bool>,
        interactive: Option<bool>,
        pseudo_terminal: Option<bool>,
        docker_security_options: Vec<String>,
        disable_networking: Option<bool>,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        resource_requirements: Vec<ResourceRequirement>,
        #[serde(skip_serializing_if = "Option::is_none")]
        firelens_configuration: Option<FirelensConfiguration>,
        #[serde(skip_serializing_if = "Option::is_none")]
        roadstead: Option<ContainerExtensions>,
    }
}

impl AdvancedParameters {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
