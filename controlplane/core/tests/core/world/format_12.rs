//! The data that format 12 adds, for its fixture.

use roadstead_core::Command;
use roadstead_core::id::{ClusterName, ContainerInstanceId, TaskId, VolumeId};
use roadstead_core::state::container_instance::{InstanceCondition, RejectedClone};
use roadstead_core::state::placement::Constraint;
use roadstead_core::state::service::{CircuitBreaker, ServiceUpdate};
use roadstead_core::state::settings::SettingChange;
use roadstead_core::state::task::{NewTask, TaskSettings};

use super::World;

impl World {
    pub(crate) fn add_format_12_data(&mut self) {
        let mut update = ServiceUpdate::default();
        update.rollout.min_ready_seconds = Some(10);
        update.settings.placement_constraints = Some(vec![Constraint::SameInstance]);
        update.circuit_breaker = Some(CircuitBreaker {
            retry_first_deployment: true,
            ..CircuitBreaker::default()
        });
        self.update(0, update);

        let mut definition = self.state.task_definitions[&self.service(0).spec.task_definition]
            .content
            .clone();
        definition.ephemeral_storage_gib = Some(30);
        self.must(&Command::RegisterTaskDefinition {
            definition,
            at: self.now,
        });

        let clone = RejectedClone {
            address: "10.0.0.9".to_owned(),
            first_seen_at: self.now,
            seen_at: self.now,
        };
        for condition in [
            InstanceCondition::DiskPressure(true),
            InstanceCondition::Cloned(clone),
        ] {
            let id = self.instances[0].clone();
            self.must(&Command::ReportInstanceCondition { id, condition });
        }

        let balancer = self
            .state
            .load_balancers
            .values()
            .next()
            .expect("web has a load balancer")
            .clone();
        let mut settings = balancer.settings.clone();
        settings.enforces_security_groups = true;
        settings.domain = Some("localhost".to_owned());
        settings.addresses.insert([192, 0, 2, 7].into());
        self.must(&Command::ModifyLoadBalancer {
            name: balancer.name.clone(),
            settings,
            before: balancer.settings.clone(),
        });

        let id = VolumeId {
            cluster: super::cluster(),
            name: "copied".to_owned(),
        };
        self.must(&Command::UseVolumeCopy {
            id,
            container_instance: self.instances[0].clone(),
            generation: 7,
            at: self.now,
        });
        self.keep_settings_and_a_borrower();
        self.keep_a_sleeping_service();
        self.keep_a_registered_target();
        self.keep_a_waiting_and_a_relocated_task();
    }

    fn keep_a_sleeping_service(&mut self) {
        let mut spec = self.service(0).spec.clone();
        let mut definition = self.state.task_definitions[&spec.task_definition]
            .content
            .clone();
        definition.family = roadstead_core::id::Family::new("extended");
        definition.network_mode = roadstead_core::state::task_definition::NetworkMode::Awsvpc;
        let task = serde_json::json!({
            "maxRuntimeSeconds": 60, "idleTimeoutSeconds": 30, "exitPolicy": {"maxRestarts": 1},
            "networks": [{"name": "back", "access": "internal", "aliases": ["web"], "virtualAddress": "198.18.0.1"}],
        });
        let container = serde_json::json!({
            "cpuLimit": 512, "imageHealthCheck": {"retries": 20}, "hostPorts": [{"containerPort": 53, "udp": true}],
            "archives": [{"containerPath": "/etc/app"}],
        });
        definition.extensions = serde_json::from_value(task).expect("they are valid");
        definition.containers[0].advanced.extensions =
            serde_json::from_value(container).expect("they are valid");
        (spec.task_definition.family, spec.task_definition.revision) =
            (definition.family.clone(), std::num::NonZeroU32::MIN);
        (spec.desired_count, spec.rollout) = (1, Default::default());
        let service = roadstead_core::id::ServiceId {
            cluster: super::cluster(),
            service: roadstead_core::id::ServiceName::new("sleeper"),
        };
        let (deployment, at) = (roadstead_core::id::DeploymentId(u64::MAX), self.now);
        let target_group = roadstead_core::id::TargetGroupName::new("sleeper");
        let group = self.state.target_groups[&spec.load_balancers[0].target_group]
            .spec
            .clone();
        (
            spec.load_balancers[0].target_group,
            spec.load_balancers[0].advanced,
        ) = (target_group.clone(), None);
        for command in [
            Command::RegisterTaskDefinition { definition, at },
            Command::CreateTargetGroup {
                name: target_group,
                spec: group,
            },
            Command::CreateService {
                request_id: None,
                id: service.clone(),
                spec,
                deployment,
                at,
            },
            Command::CompleteDeployment {
                service: service.clone(),
                deployment,
                counts: Default::default(),
                at,
            },
            Command::SetSleeping {
                service,
                sleeping: true,
                at,
            },
        ] {
            self.must(&command);
        }
    }

    fn keep_a_waiting_and_a_relocated_task(&mut self) {
        let hosts = [self.register_instance(), self.register_instance()];
        let definition = self.service(0).spec.task_definition.clone();
        let task = |id, container_instance, settings| NewTask {
            id: TaskId::new(id),
            cluster: super::cluster(),
            task_definition: definition.clone(),
            container_instance,
            service: None,
            group: None,
            started_by: None,
            overrides: Vec::new(),
            settings,
        };
        let waiting = TaskSettings {
            placement: Some(Box::default()),
            ..TaskSettings::default()
        };
        let movable = TaskSettings {
            fallback_instances: vec![hosts[1].clone()],
            ..TaskSettings::default()
        };
        let tasks = vec![
            task("waiting", ContainerInstanceId::unplaced(), waiting),
            task("relocated", hosts[0].clone(), movable),
        ];
        self.must(&Command::StartTasks {
            tasks,
            at: self.now,
        });
        self.must(&Command::AvoidArchitecture {
            task: TaskId::new("relocated"),
            container: self.state.task_definitions[&definition].content.containers[0]
                .name
                .clone(),
            move_to: Some(hosts[1].clone()),
            at: self.now,
        });
    }

    fn keep_a_registered_target(&mut self) {
        let mut spec = self
            .state
            .target_groups
            .values()
            .next()
            .expect("web has a target group")
            .spec
            .clone();
        spec.elsewhere
            .registered
            .insert(([192, 0, 2, 8], 80).into());
        spec.declared.health_check_port = Some(9090);
        self.must(&Command::CreateTargetGroup {
            name: roadstead_core::id::TargetGroupName::new("registered"),
            spec,
        });
    }

    fn keep_settings_and_a_borrower(&mut self) {
        let borrower = ClusterName::new("borrower");
        for command in [
            Command::ChangeSetting(SettingChange::AnyRegion(true)),
            Command::ChangeSetting(SettingChange::LoadBalancerDomain(Some(
                "lb.example".to_owned(),
            ))),
            Command::ChangeSetting(SettingChange::HostPool(Some(super::cluster()))),
            Command::CreateCluster {
                cluster: borrower.clone(),
            },
            Command::SetBorrowsHosts {
                cluster: borrower,
                borrows: true,
            },
            Command::MoveContainerInstance {
                id: self.instances[0].clone(),
                to: super::cluster(),
            },
        ] {
            self.must(&command);
        }
    }
}
