//! Initial state of the simulated cluster.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::time::Duration;

use roadstead_core::deployment::Resting;
use roadstead_core::id::{
    AccessKeyId, ContainerInstanceId, Family, JoinTokenId, ListenerId, ListenerRef,
    LoadBalancerName, NodeId, ParameterName, RuleId, SecretName, ServiceId, ServiceName,
    TaskDefinitionId, TaskId,
};
use roadstead_core::resources::{Protocol, Resources};
use roadstead_core::state::Identity;
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::join::{Authority, JoinToken, Role, Server};
use roadstead_core::state::load_balancer::{Action, Condition, ListenerProtocol, Redirect, Rule};
use roadstead_core::state::parameter::{self, NewParameter, ParameterKind};
use roadstead_core::state::placement::default_strategy;
use roadstead_core::state::sealed::Sealed;
use roadstead_core::state::secret::SecretVersion;
use roadstead_core::state::service::{
    DeploymentConfiguration, RolloutConfiguration, ServiceLoadBalancer, ServiceSettings,
    ServiceSpec,
};
use roadstead_core::state::target_group::{
    Algorithm, Capacity, DeclaredTargetSettings, HealthCheckProtocol, ProtocolVersion,
    ProxyProtocol, Stickiness, TargetGroupSpec, TargetHealthCheck, TargetProtocol,
};
use roadstead_core::state::task::{ContainerOverride, NewTask, Size, TaskSettings};
use roadstead_core::state::task_definition::{
    AdvancedParameters, ContainerDefinition, CpuArchitecture, DockerVolume, NetworkMode,
    NewTaskDefinition, PortMapping, RuntimePlatform, Volume, VolumeSource,
};
use roadstead_core::state::trust::TrustChange;
use roadstead_core::{ClusterState, Command, Timestamp};

use super::{SERVICES, Step, World, cluster, group, revision, service_id};

pub(super) fn definition(family: &str, host_port: u16) -> NewTaskDefinition {
    NewTaskDefinition {
        family: Family::new(family),
        network_mode: NetworkMode::Bridge,
        containers: vec![ContainerDefinition {
            name: "app".into(),
            image: "app".into(),
            cpu_units: 64,
            memory_mib: Some(100),
            memory_reservation_mib: None,
            essential: true,
            port_mappings: vec![PortMapping {
                container_port: 80,
                host_port,
                protocol: Protocol::Tcp,
                name: None,
                app_protocol: None,
            }],
            environment: Vec::new(),
            command: Vec::new(),
            entry_point: Vec::new(),
            user: None,
            health_check: None,
            stop_timeout: None,
            log_configuration: None,
            docker_labels: BTreeMap::new(),
            readonly_root_filesystem: None,
            working_directory: None,
            advanced: AdvancedParameters::default(),
        }],
        cpu_units: None,
        memory_mib: None,
        requires_compatibilities: Vec::new(),
        task_role_arn: None,
        execution_role_arn: None,
        runtime_platform: Some(RuntimePlatform {
            cpu_architecture: Some(CpuArchitecture::X86_64),
            operating_system_family: None,
        }),
        tags: Vec::new(),
        volumes: Vec::new(),
        pid_mode: None,
        ephemeral_storage_gib: None,
        empty_fields: None,
        extensions: None,
        ipc_mode: None,
        placement_constraints: Vec::new(),
        for_daemons: false,
    }
}

impl World {
    /// Three instances and one of another architecture, one load balancer, `web` behind it and `api` with a static
    /// port.
    pub(crate) fn new(minimum_healthy_percent: u32, maximum_percent: u32) -> Self {
        let (state, old) = (ClusterState::default(), ClusterState::default());
        let mut world = Self {
            state,
            old,
            log: Vec::new(),
            now: Timestamp(1_000_000),
            next_id: 0,
            resting: Resting::default(),
            instances: Vec::new(),
            broken: &[],
            pushed: 0,
        };
        let at = world.now;
        world.must(&Command::CreateCluster { cluster: cluster() });
        for _ in 0..3 {
            let instance = world.register_instance();
            world.instances.push(instance);
        }
        world.register_instance_of("arm64");
        for (family, port) in [("web", 0), ("api", 9000)] {
            for _ in 0..2 {
                world.must(&Command::RegisterTaskDefinition {
                    definition: definition(family, port),
                    at,
                });
            }
        }
        world.make_load_balancer();
        for index in 0..SERVICES.len() {
            world.create_service(index, 3, minimum_healthy_percent, maximum_percent);
        }
        world
    }

    pub(super) fn create_service(
        &mut self,
        index: usize,
        desired_count: u32,
        minimum_healthy_percent: u32,
        maximum_percent: u32,
    ) {
        let balancer = ServiceLoadBalancer {
            target_group: group(),
            container_name: "app".into(),
            container_port: 80,
            advanced: None,
        };
        let spec = ServiceSpec {
            task_definition: revision(SERVICES[index], 1),
            desired_count,
            load_balancers: if index == 0 {
                vec![balancer]
            } else {
                Vec::new()
            },
            deployment_configuration: DeploymentConfiguration {
                minimum_healthy_percent,
                maximum_percent,
                circuit_breaker: None,
            },
            rollout: RolloutConfiguration::default(),
            placement_strategy: default_strategy(),
            health_check_grace_period_seconds: 0,
            settings: ServiceSettings::default(),
        };
        let (id, deployment, at) = (service_id(index), self.deployment(), self.now);
        self.must(&Command::CreateService {
            request_id: None,
            id,
            spec,
            deployment,
            at,
        });
    }

    /// Creates a service with these settings and returns its task's tags.
    pub(crate) fn tags_of_a_new_service(
        &mut self,
        settings: ServiceSettings,
    ) -> Vec<(String, String)> {
        let id = ServiceId {
            cluster: cluster(),
            service: ServiceName::new("tagged"),
        };
        let spec = ServiceSpec {
            load_balancers: Vec::new(),
            desired_count: 1,
            settings,
            ..self.service(0).spec.clone()
        };
        let (deployment, at) = (self.deployment(), self.now);
        self.must(&Command::CreateService {
            request_id: None,
            id: id.clone(),
            spec,
            deployment,
            at,
        });
        self.take(&Step::Pass);
        let task = self.state.live_tasks_of(&id).next();
        task.expect("there is room for it").settings.tags.clone()
    }

    pub(super) fn register_instance(&mut self) -> ContainerInstanceId {
        self.register_instance_of("x86_64")
    }

    fn register_instance_of(&mut self, architecture: &str) -> ContainerInstanceId {
        self.next_id += 1;
        let id = ContainerInstanceId::new(format!("instance-{}", self.next_id));
        let instance = InstanceRegistration {
            id: id.clone(),
            cluster: cluster(),
            host_name: "host".into(),
            network_namespace: String::new(),
            address: "10.0.0.1".into(),
            agent_version: "1".into(),
            registered: Resources {
                cpu_units: 512,
                memory_mib: 700,
                ..Resources::default()
            },
            attributes: BTreeMap::from(
                [
                    ("ecs.cpu-architecture", architecture),
                    ("roadstead.capability.image-by-digest", ""),
                    ("ecs.capability.task-eni", ""),
                    ("roadstead.capability.advanced-parameters", ""),
                ]
                .map(|(name, value)| (name.to_owned(), value.to_owned())),
            ),
        };
        self.must(&Command::RegisterContainerInstance {
            instance,
            at: self.now,
        });
        id
    }

    /// The control plane gets its name and authority, and a second server joins by a token.
    pub(crate) fn let_a_server_join(&mut self) {
        let at = self.now;
        self.must(&Command::NameControlPlane(Identity {
            control_plane_id: "0".repeat(32),
            region: "local".into(),
            account: "0".repeat(12),
            authority: Some(Authority {
                certificate: "certificate".into(),
                key: "key".into(),
            }),
            ..Identity::default()
        }));
        self.must(&Command::CreateJoinToken {
            token: JoinToken {
                id: JoinTokenId::new("token"),
                role: Role::Server,
                secret_hash: vec![7; 32],
                created_at: at,
                expires_at: at.after(Duration::from_secs(3600)),
                user: None,
                cluster: None,
            },
            at,
        });
        for admission in ["second", "third"] {
            self.must(&Command::AdmitServer {
                server: Server {
                    endpoint: "https://10.0.0.2:7443".into(),
                    admission: admission.into(),
                    admitted_at: at,
                    dismissed: false,
                },
                above: 1,
            });
        }
        self.must(&Command::DismissServer { id: 2 });
    }

    pub(crate) fn rotate_revoke_and_restore(&mut self) {
        let at = roadstead_core::Timestamp(1_800_000_000_000);
        let authority = Authority {
            certificate: "second".into(),
            key: "key".into(),
        };
        for change in [
            TrustChange::Retire { number: 1 },
            TrustChange::Rotate {
                authority,
                number: 2,
                cross_certificate: "cross".into(),
            },
            TrustChange::Revoke {
                holder: Role::Agent.holder("a1"),
            },
            TrustChange::Readmit { until: at },
        ] {
            self.must(&Command::ChangeTrust { change, at });
        }
        for kind in [
            DocumentKind::LoginProvider,
            DocumentKind::BackupSchedule,
            DocumentKind::DrillReceipt,
        ] {
            let id = DocumentId {
                kind,
                name: "one".into(),
            };
            self.must(&Command::ChangeDocument {
                id,
                before: None,
                after: Some("{}".into()),
            });
        }
        self.must(&Command::BeginRestore {
            lost_servers: vec![3],
            checks_copies: false,
            grace: Duration::from_secs(300),
            at,
        });
        self.must(&Command::FinishRestore);
    }

    pub(crate) fn keep_logs_for_a_week(&mut self) {
        self.must(&Command::PutRetentionPolicy {
            group: "web".into(),
            retention_in_days: Some(7),
        });
    }

    /// Adds a persistent volume, used by a task of twice the usual size on the first instance.
    pub(crate) fn keep_a_volume(&mut self) {
        let at = self.now;
        let mut definition = definition("db", 0);
        definition.volumes = vec![Volume {
            name: "data".into(),
            source: VolumeSource::Docker(DockerVolume {
                shared: Some(true),
                ..DockerVolume::default()
            }),
        }];
        self.must(&Command::RegisterTaskDefinition { definition, at });
        let instance = self.instances[0].clone();
        self.must(&Command::StartTasks {
            tasks: vec![NewTask {
                id: TaskId::new("db-1"),
                cluster: cluster(),
                task_definition: TaskDefinitionId {
                    family: Family::new("db"),
                    revision: NonZeroU32::MIN,
                },
                container_instance: instance,
                service: None,
                group: None,
                started_by: None,
                overrides: vec![ContainerOverride {
                    name: "app".into(),
                    command: Vec::new(),
                    environment: Vec::new(),
                    environment_files: Vec::new(),
                    size: Size {
                        memory_mib: Some(200),
                        ..Size::default()
                    },
                }],
                settings: TaskSettings::default(),
            }],
            at,
        });
    }

    /// One value of each kind, sealed.
    pub(crate) fn keep_secrets(&mut self) {
        let at = self.now;
        let sealed = || Sealed {
            kms_key: None,
            bytes: vec![7; 30],
            with: "one".into(),
        };
        self.must(&Command::NameSealingKey {
            fingerprint: "one".into(),
            replaces: None,
        });
        self.must(&Command::CreateSecret {
            name: SecretName::new("prod/db"),
            description: None,
            version: Some(SecretVersion {
                id: "first".into(),
                value: sealed(),
                binary: false,
                created_at: at,
            }),
            at,
        });
        self.must(&Command::PutParameter {
            name: ParameterName::new("prod/url"),
            parameter: NewParameter {
                keeps_history: true,
                changed_by: None,
                written: "/prod/url".into(),
                kind: Some(ParameterKind::String),
                description: None,
                value: sealed(),
                declared: parameter::DeclaredParameterSettings::default(),
            },
            overwrite: false,
            at,
        });
        self.must(&Command::PutEnvironmentFile {
            object: "config/prod.env".into(),
            content: sealed(),
            at,
        });
        self.must(&Command::CreateAccessKey {
            id: AccessKeyId::new("AKIAAAAAAAAAAAAAAAAA"),
            user: "operator".into(),
            secret: sealed(),
            at,
            needs_user: false,
        });
    }

    fn make_load_balancer(&mut self) {
        let (name, at) = (LoadBalancerName::new("main"), self.now);
        let health_check = TargetHealthCheck {
            protocol: HealthCheckProtocol::Http,
            path: "/".into(),
            interval: 5,
            timeout: 2,
            healthy_threshold: 2,
            unhealthy_threshold: 2,
            success_codes: vec![(200, 200)],
        };
        let spec = TargetGroupSpec {
            protocol: TargetProtocol::Http,
            proxy_protocol: ProxyProtocol::Off,
            protocol_version: ProtocolVersion::Http1,
            health_check,
            deregistration_delay: 30,
            algorithm: Algorithm::RoundRobin,
            slow_start: 0,
            stickiness: Stickiness::default(),
            capacity: Capacity::default(),
            prefers_own_zone: false,
            elsewhere: Default::default(),
            declared: DeclaredTargetSettings::default(),
        };
        self.must(&Command::CreateTargetGroup {
            name: group(),
            spec,
        });
        self.must(&Command::CreateLoadBalancer {
            name: name.clone(),
            at,
        });
        let id = ListenerRef {
            load_balancer: name,
            listener: ListenerId::new("l"),
        };
        self.must(&Command::CreateListener {
            id: id.clone(),
            port: 8080,
            protocol: ListenerProtocol::Http,
            attributes: Vec::new(),
            default: Action::forward_to(group()),
        });
        self.must(&Command::CreateRule {
            listener: id,
            id: RuleId::new("old-shop"),
            rule: Rule {
                transforms: Vec::new(),
                priority: 10,
                conditions: vec![Condition::HostHeader(vec!["old.example.com".into()])],
                action: Action::Redirect(Redirect {
                    host: "shop.example.com".into(),
                    ..Redirect::default()
                }),
                tags: Vec::new(),
            },
        });
        self.must(&Command::RegisterLoadBalancerNode {
            network_namespace: String::new(),
            node: NodeId::new("lb"),
            at,
        });
    }
}
