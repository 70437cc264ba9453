use super::*;
use crate::Command;
use crate::id::{ClusterName, ContainerInstanceId, TaskId};
use crate::state::container_instance::InstanceRegistration;
use crate::state::service::DeploymentConfiguration;
use crate::state::task::NewTask;

fn container(name: &str, port: u16) -> ContainerDefinition {
    ContainerDefinition {
        name: name.to_owned(),
        image: "nginx:latest".to_owned(),
        cpu_units: 0,
        memory_mib: None,
        memory_reservation_mib: None,
        essential: true,
        port_mappings: vec![PortMapping {
            container_port: port,
            host_port: port,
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
    }
}

/// An ordinary definition for Fargate.
fn shop() -> NewTaskDefinition {
    NewTaskDefinition {
        family: Family::new("shop"),
        network_mode: NetworkMode::Awsvpc,
        containers: vec![container("web", 80)],
        cpu_units: Some(256),
        memory_mib: Some(512),
        requires_compatibilities: vec!["FARGATE".to_owned()],
        task_role_arn: None,
        execution_role_arn: None,
        runtime_platform: None,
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

fn registered(content: NewTaskDefinition) -> TaskDefinition {
    TaskDefinition {
        id: TaskDefinitionId {
            family: content.family.clone(),
            revision: NonZeroU32::MIN,
        },
        content,
        registered_at: Timestamp(0),
        deregistered_at: None,
        deleted_at: None,
        registered_for: Vec::new(),
        is_retirable: false,
    }
}

fn refusal(change: impl FnOnce(&mut NewTaskDefinition)) -> String {
    let mut definition = shop();
    change(&mut definition);
    definition.check().unwrap_err().message
}

#[test]
fn a_task_with_an_address_of_its_own_takes_no_port_of_the_host() {
    shop().check().unwrap();
    assert!(registered(shop()).reservation().ports.is_empty());
    let on_the_host = NewTaskDefinition {
        network_mode: NetworkMode::Host,
        requires_compatibilities: Vec::new(),
        ..shop()
    };
    let ports = registered(on_the_host).reservation().ports;
    assert_eq!(ports.into_iter().collect::<Vec<_>>(), [(Protocol::Tcp, 80)]);
}

#[test]
fn fargate_takes_the_pairs_of_cpu_and_memory_that_ecs_has() {
    let fits = |cpu, memory| {
        let pair = NewTaskDefinition {
            cpu_units: Some(cpu),
            memory_mib: Some(memory),
            ..shop()
        };
        assert_eq!(pair.fits_fargate(), pair.check().is_ok());
        pair.fits_fargate()
    };
    for (cpu, memory) in [
        (256, 512),
        (256, 1024),
        (256, 2048),
        (512, 1024),
        (512, 3072),
        (1024, 8192),
        (4096, 30_720),
        (8192, 20_480),
        (16_384, 122_880),
    ] {
        assert!(fits(cpu, memory), "{cpu} {memory}");
    }
    for (cpu, memory) in [
        (256, 1536),
        (256, 4096),
        (512, 512),
        (1024, 2500),
        (300, 512),
        (8192, 17_408),
        (16_384, 131_072),
    ] {
        assert!(!fits(cpu, memory), "{cpu} {memory}");
    }
}

#[test]
fn an_invalid_fargate_size_lists_the_valid_values() {
    assert_eq!(
        refusal(|definition| definition.memory_mib = Some(4096)),
        "No Fargate configuration exists for given values: 256 CPU, 4096 memory. \
         With 256 CPU units, 'memory' may be 512, 1024 or 2048 MiB."
    );
    assert!(
        refusal(|definition| definition.cpu_units = Some(300))
            .ends_with("'cpu' may be 256, 512, 1024, 2048, 4096, 8192, 16384.")
    );
    assert!(
        refusal(|definition| definition.cpu_units = None)
            .contains("'cpu' be defined at the task level")
    );
    assert!(
        refusal(|definition| definition.network_mode = NetworkMode::Bridge).contains("'awsvpc'")
    );
}

#[test]
fn a_host_port_that_is_not_the_containers_is_refused_where_there_is_none() {
    let text = refusal(|definition| definition.containers[0].port_mappings[0].host_port = 8080);
    assert!(text.starts_with("When networkMode=awsvpc,"), "{text}");
}

#[test]
fn tags_and_log_options_that_ecs_does_not_have_are_refused_by_name() {
    let tag = |key: &str| (key.to_owned(), "1".to_owned());
    assert!(refusal(|definition| definition.tags = vec![tag("aws:team")]).contains("aws:team"));
    assert!(
        refusal(|definition| definition.tags = vec![tag("team"), tag("team")]).contains("twice")
    );
    let log = |option: &str| {
        Some(LogConfiguration {
            secret_options: Vec::new(),
            driver: LogDriver::Awslogs,
            options: BTreeMap::from([(option.to_owned(), "shop".to_owned())]),
        })
    };
    let text =
        refusal(|definition| definition.containers[0].log_configuration = log("awslogs-gruop"));
    assert!(text.contains("no option 'awslogs-gruop'"), "{text}");
    let text =
        refusal(|definition| definition.containers[0].log_configuration = log("awslogs-region"));
    assert!(text.contains("requires options: awslogs-group"), "{text}");
}

#[test]
fn a_definition_requires_the_features_that_an_older_agent_would_ignore() {
    let mut definition = shop();
    definition.containers.push(container("log", 81));
    for (container, driver) in definition
        .containers
        .iter_mut()
        .zip([LogDriver::Awslogs, LogDriver::JsonFile])
    {
        container.log_configuration = Some(LogConfiguration {
            secret_options: Vec::new(),
            driver,
            options: BTreeMap::new(),
        });
    }
    definition.runtime_platform = Some(RuntimePlatform {
        cpu_architecture: Some(CpuArchitecture::Arm64),
        operating_system_family: Some(OperatingSystemFamily::Linux),
    });
    let requirements = registered(definition).requirements();
    let requirements: Vec<_> = requirements
        .iter()
        .map(|requirement| (requirement.attribute, requirement.value))
        .collect();
    assert_eq!(
        requirements,
        [
            ("com.amazonaws.ecs.capability.logging-driver.awslogs", None),
            (
                "com.amazonaws.ecs.capability.logging-driver.json-file",
                None
            ),
            ("ecs.capability.task-eni", None),
            ("ecs.cpu-architecture", Some("arm64")),
            ("ecs.os-type", Some("linux")),
        ]
    );
    let plain = NewTaskDefinition {
        network_mode: NetworkMode::Bridge,
        ..shop()
    };
    assert!(registered(plain).requirements().is_empty());
}

#[test]
fn a_placement_on_an_instance_that_lacks_an_attribute_by_now_is_rejected() {
    let instance = |attributes| InstanceRegistration {
        id: ContainerInstanceId::new("one"),
        cluster: ClusterName::new("default"),
        host_name: "one".to_owned(),
        network_namespace: String::new(),
        address: "10.0.0.1".to_owned(),
        agent_version: "1".to_owned(),
        registered: Resources {
            cpu_units: 1024,
            memory_mib: 1024,
            ..Resources::default()
        },
        attributes,
    };
    let mut state = ClusterState::default();
    let at = Timestamp(0);
    let start = Command::StartTasks {
        tasks: vec![NewTask {
            id: TaskId::new("task"),
            cluster: ClusterName::new("default"),
            task_definition: registered(shop()).id,
            container_instance: ContainerInstanceId::new("one"),
            service: None,
            group: None,
            started_by: None,
            overrides: Vec::new(),
            settings: crate::state::task::TaskSettings::default(),
        }],
        at,
    };
    let cluster = ClusterName::new("default");
    for command in [
        Command::CreateCluster { cluster },
        Command::RegisterTaskDefinition {
            definition: shop(),
            at,
        },
        Command::RegisterContainerInstance {
            instance: instance(BTreeMap::new()),
            at,
        },
    ] {
        state.apply(command).unwrap();
    }
    let rejection = state.apply(start.clone()).unwrap_err();
    assert!(rejection.message.contains("ecs.capability.task-eni"));
    let able = BTreeMap::from([("ecs.capability.task-eni".to_owned(), String::new())]);
    let instance = instance(able);
    state
        .apply(Command::RegisterContainerInstance { instance, at })
        .unwrap();
    state.apply(start).unwrap();
}

/// The shape before there were roles, tags, platforms, logs and labels.
#[derive(Serialize)]
struct OlderContainer {
    name: &'static str,
    image: &'static str,
    cpu_units: u32,
    memory_mib: Option<u32>,
    memory_reservation_mib: Option<u32>,
    essential: bool,
    port_mappings: Vec<OlderPortMapping>,
    environment: Vec<(String, String)>,
    command: Vec<String>,
    entry_point: Vec<String>,
    user: Option<String>,
    health_check: Option<ContainerHealthCheck>,
    stop_timeout: Option<u32>,
}

#[derive(Serialize)]
struct OlderPortMapping {
    container_port: u16,
    host_port: u16,
    protocol: Protocol,
    name: Option<String>,
}

#[derive(Serialize)]
struct OlderDefinition {
    family: Family,
    network_mode: NetworkMode,
    containers: Vec<OlderContainer>,
    cpu_units: Option<u32>,
    memory_mib: Option<u32>,
    requires_compatibilities: Vec<String>,
}

#[test]
fn a_definition_that_an_older_version_has_logged_still_reads() {
    let older = OlderDefinition {
        family: Family::new("shop"),
        network_mode: NetworkMode::Bridge,
        containers: vec![OlderContainer {
            name: "web",
            image: "nginx:latest",
            cpu_units: 0,
            memory_mib: None,
            memory_reservation_mib: None,
            essential: true,
            port_mappings: vec![OlderPortMapping {
                container_port: 80,
                host_port: 80,
                protocol: Protocol::Tcp,
                name: None,
            }],
            environment: Vec::new(),
            command: Vec::new(),
            entry_point: Vec::new(),
            user: None,
            health_check: None,
            stop_timeout: None,
        }],
        cpu_units: Some(256),
        memory_mib: Some(512),
        requires_compatibilities: Vec::new(),
    };
    // The encoding of the log and of snapshots.
    let logged = crate::msgpack::encode(&older).unwrap();
    let read: NewTaskDefinition = crate::msgpack::decode(&logged).unwrap();
    let expected = NewTaskDefinition {
        network_mode: NetworkMode::Bridge,
        requires_compatibilities: Vec::new(),
        ..shop()
    };
    assert_eq!(read, expected);
}

fn volume(name: &str, shared: bool) -> Volume {
    Volume {
        name: name.to_owned(),
        source: VolumeSource::Docker(DockerVolume {
            shared: Some(shared),
            ..DockerVolume::default()
        }),
    }
}

fn mount(volume: &str, path: &str) -> MountPoint {
    MountPoint {
        source_volume: volume.to_owned(),
        container_path: path.to_owned(),
        read_only: None,
    }
}

/// Applies `change` to a valid two-container bridge definition, and returns the validation error.
fn refused(change: impl Fn(&mut NewTaskDefinition)) -> String {
    let mut definition = shop();
    definition.network_mode = NetworkMode::Bridge;
    definition.requires_compatibilities.clear();
    definition.containers.push(container("job", 81));
    definition.containers[1].essential = false;
    definition.volumes = vec![volume("data", true)];
    definition.check().expect("it is sound before the change");
    change(&mut definition);
    definition.check().expect_err("it is refused").message
}

fn depends_on(container: &str, condition: ContainerCondition) -> Vec<ContainerDependency> {
    let container = container.to_owned();
    vec![ContainerDependency {
        container,
        condition,
    }]
}

#[test]
fn dangling_references_are_rejected_by_name() {
    let says = |expected: &str, change: fn(&mut NewTaskDefinition)| {
        let message = refused(change);
        assert!(message.contains(expected), "{message}");
    };
    says("Unknown volume 'other'.", |task| {
        task.containers[0].advanced.mount_points = vec![mount("other", "/data")];
    });
    says("Duplicate mount point: /data/.", |task| {
        let points = vec![mount("data", "/data"), mount("data", "/data/")];
        task.containers[0].advanced.mount_points = points;
    });
    says("must be an absolute path", |task| {
        task.containers[0].advanced.mount_points = vec![mount("data", "/a/../b")];
    });
    says("'dependsOn' names no container: 'db'", |task| {
        task.containers[0].advanced.depends_on = depends_on("db", ContainerCondition::Start);
    });
    says("waits for SUCCESS of 'web', which is essential", |task| {
        task.containers[1].advanced.depends_on = depends_on("web", ContainerCondition::Success);
    });
    says("which has no 'healthCheck'", |task| {
        task.containers[0].advanced.depends_on = depends_on("job", ContainerCondition::Healthy);
    });
    says("Containers job, web have a circular", |task| {
        task.containers[0].advanced.depends_on = depends_on("job", ContainerCondition::Start);
        task.containers[1].advanced.links = vec!["web:w".to_owned()];
    });
    says("only no-new-privileges and apparmor:PROFILE", |task| {
        task.containers[0].advanced.docker_security_options = vec!["apparmor:a b".to_owned()];
    });
    says("more than one AppArmor profile", |task| {
        task.containers[0].advanced.docker_security_options =
            vec!["apparmor:a".to_owned(), "apparmor=b".to_owned()];
    });
    says("belongs to the whole host", |task| {
        task.containers[0].advanced.system_controls = vec![("vm.swappiness".into(), "1".into())];
    });
    says("'ulimits' has 'files'", |task| {
        let (name, soft, hard) = ("files".to_owned(), 1, 2);
        task.containers[0].advanced.ulimits = vec![Ulimit { name, soft, hard }];
    });
    says("use names like NET_ADMIN", |task| {
        let add = vec!["CAP_NET_ADMIN".to_owned()];
        task.containers[0].advanced.linux_parameters = Some(LinuxParameters {
            add,
            ..LinuxParameters::default()
        });
    });
}

#[test]
fn the_default_deployment_limits_prevent_two_writers_on_a_volume() {
    let percents = |change: fn(&mut NewTaskDefinition)| {
        let mut definition = shop();
        definition.volumes = vec![volume("data", true), volume("cache", false)];
        change(&mut definition);
        let defaults = DeploymentConfiguration::default_for(&registered(definition));
        (defaults.minimum_healthy_percent, defaults.maximum_percent)
    };
    assert_eq!(percents(|_| {}), (100, 200));
    let of = percents(|task| {
        task.containers[0].advanced.mount_points = vec![mount("cache", "/c")];
    });
    assert_eq!(of, (100, 200));
    let of = percents(|task| {
        task.containers[0].advanced.mount_points = vec![mount("data", "/d")];
    });
    assert_eq!(of, (0, 100));
}

#[test]
fn an_apparmor_profile_needs_a_host_with_apparmor_but_no_access_to_it() {
    for (option, needs_apparmor) in [("apparmor:unconfined", false), ("apparmor=strict", true)] {
        let mut definition = shop();
        definition.containers[0].advanced.docker_security_options = vec![option.to_owned()];
        assert_eq!(definition.host_access(), []);

        let command = Command::RegisterTaskDefinition {
            definition,
            at: Timestamp(0),
        };
        let mut state = ClusterState::default();
        state.apply(command).unwrap();
        let requirements = state
            .task_definitions
            .values()
            .next()
            .unwrap()
            .requirements();
        let mut attributes = requirements.iter().map(|required| required.attribute);
        assert_eq!(
            attributes.any(|name| name.ends_with(".apparmor")),
            needs_apparmor
        );
    }
}
