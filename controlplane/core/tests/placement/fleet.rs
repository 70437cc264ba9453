//! A simulated fleet whose scheduler passes are driven by the caller. Also used by `benches/passes.rs`.

use std::collections::BTreeMap;

use roadstead_core::deployment::evidence::Evidence;
use roadstead_core::deployment::{self, PassInputs, Queue, Resting};
use roadstead_core::id::{
    ClusterName, ContainerInstanceId, DeploymentId, Family, ServiceId, ServiceName,
    TaskDefinitionId, TaskId,
};
use roadstead_core::plan::{self, Change, Plan};
use roadstead_core::resources::Resources;
use roadstead_core::scheduler::Scratch;
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::placement::{Constraint, default_strategy};
use roadstead_core::state::service::{
    Counts, Deployment, DeploymentConfiguration, ServiceSettings, ServiceSpec,
};
use roadstead_core::state::task::{HealthStatus, LastStatus, TaskStateChange, TaskTimes};
use roadstead_core::state::task_definition::NewTaskDefinition;
use roadstead_core::{ClusterState, Command, Timestamp};

/// Memory per host. A task uses 10 MiB by default.
pub(crate) const MEMORY_MIB: u32 = 1000;

pub(crate) struct Fleet {
    pub(crate) state: ClusterState,
    pub(crate) now: Timestamp,
    pub(crate) resting: Resting,
    pub(crate) ids: Ids,
}

pub(crate) fn cluster() -> ClusterName {
    ClusterName::new("default")
}

pub(crate) fn service(name: &str) -> ServiceId {
    ServiceId {
        cluster: cluster(),
        service: ServiceName::new(name),
    }
}

pub(crate) fn member_of(text: &str) -> Constraint {
    Constraint::MemberOf(text.to_owned().try_into().expect("it is a query"))
}

impl Fleet {
    pub(crate) fn new(hosts: &[&str]) -> Self {
        let mut fleet = Self {
            state: ClusterState::default(),
            now: Timestamp(0),
            resting: Resting::default(),
            ids: Ids(1 << 32, Evidence::default()),
        };
        fleet.apply(Command::CreateCluster { cluster: cluster() });
        for host in hosts {
            fleet.join(host);
        }
        fleet
    }

    pub(crate) fn apply(&mut self, command: Command) {
        self.state.apply(command).expect("no rule refuses it");
    }

    /// Registers a host, whose zone and capacity provider are the first letter of its name.
    pub(crate) fn join(&mut self, name: &str) {
        self.join_with(name, &[]);
    }

    pub(crate) fn join_with(&mut self, name: &str, capabilities: &[&str]) {
        let attribute = |of: &str| (of.to_owned(), name[..1].to_owned());
        let instance = InstanceRegistration {
            id: ContainerInstanceId::new(name),
            cluster: cluster(),
            host_name: name.to_owned(),
            address: std::net::Ipv4Addr::from_bits(
                0x0a00_0001
                    + u32::try_from(self.state.container_instances.len()).expect("there are few"),
            )
            .to_string(),
            agent_version: "1".to_owned(),
            registered: Resources {
                memory_mib: MEMORY_MIB,
                ..Resources::default()
            },
            attributes: BTreeMap::from_iter(
                [
                    "ecs.availability-zone",
                    "capacity-provider",
                    "ecs.capability.task-eni",
                ]
                .iter()
                .chain(capabilities)
                .copied()
                .map(attribute),
            ),
            network_namespace: String::new(),
        };
        self.apply(Command::RegisterContainerInstance {
            instance,
            at: self.now,
        });
    }

    /// Registers a revision with a health check.
    pub(crate) fn register(
        &mut self,
        family: &str,
        change: impl FnOnce(&mut NewTaskDefinition),
    ) -> TaskDefinitionId {
        // Deserialize the stored form, so fields with defaults can be omitted.
        let stored = serde_json::json!({
            "family": family, "network_mode": "Bridge", "memory_mib": 10, "requires_compatibilities": [],
            "containers": [{
                "name": "app", "image": "app", "cpu_units": 0, "essential": true,
                "port_mappings": [], "environment": [], "command": [], "entry_point": [],
                "health_check": {"command": ["CMD", "true"], "interval": 5, "timeout": 2, "retries": 1},
            }],
        });
        let mut definition = serde_json::from_value(stored).expect("it is a definition");
        change(&mut definition);
        self.apply(Command::RegisterTaskDefinition {
            definition,
            at: self.now,
        });
        let newest = self
            .state
            .usable_task_definition(&Family::new(family), None);
        newest.expect("it was registered").id.clone()
    }

    /// Creates a service with the defaults that the API gives.
    pub(crate) fn create(
        &mut self,
        name: &str,
        desired_count: u32,
        change: impl FnOnce(&mut ServiceSpec),
    ) {
        let mut spec = ServiceSpec {
            rollout: Default::default(),
            task_definition: self.register(name, |_| {}),
            desired_count,
            load_balancers: Vec::new(),
            deployment_configuration: DeploymentConfiguration::default(),
            placement_strategy: default_strategy(),
            health_check_grace_period_seconds: 0,
            settings: ServiceSettings {
                availability_zone_rebalancing: Some(true),
                ..ServiceSettings::default()
            },
        };
        change(&mut spec);
        let deployment = self.ids.deployment_id();
        self.apply(Command::CreateService {
            request_id: None,
            id: service(name),
            spec,
            deployment,
            at: self.now,
        });
    }

    /// Decides as the leader's loop does.
    pub(crate) fn decide(&mut self) -> Vec<Command> {
        self.resting.wake(&self.state, self.now);
        self.resting.sweep(self.now);
        let mut scratch = Scratch::new(&self.state);
        let mut commands = Vec::new();
        let mut queue = Queue::new(&self.state, self.now);
        for service in self.resting.awake(&self.state) {
            commands.extend(queue.advance(&mut scratch, Some(service)));
            let step =
                deployment::advance(&self.state, &mut scratch, service, self.now, &mut self.ids);
            commands.extend(step.commands);
            self.resting.note(&service.id, step.rest);
        }
        commands.extend(queue.advance(&mut scratch, None));
        commands
    }

    /// Reports a task's status on behalf of its agent.
    pub(crate) fn report(&mut self, task: &TaskId, last_status: LastStatus, health: HealthStatus) {
        self.report_with(task, last_status, |change| change.health = health);
    }

    pub(crate) fn report_with(
        &mut self,
        task: &TaskId,
        last_status: LastStatus,
        edit: impl FnOnce(&mut TaskStateChange),
    ) {
        let mut change = TaskStateChange {
            task: task.clone(),
            container_instance: self.state.tasks[task].container_instance.clone(),
            last_status,
            containers: Vec::new(),
            health: self.state.tasks[task].health,
            times: TaskTimes::default(),
            stop_code: None,
            stopped_reason: None,
            address: None,
            ports: None,
            unclean_stop: None,
        };
        edit(&mut change);
        self.state.explain_forgotten_stop(&mut change);
        self.apply(Command::SubmitTaskStateChanges {
            changes: vec![change],
            at: self.now,
        });
    }

    /// Applies a change and simulates it to completion without failures.
    pub(crate) fn play(&mut self, change: Change) -> Plan {
        let mut rounds = 0..1000;
        let plan = plan::foresee(&self.state, &cluster(), change, self.now, || {
            rounds.next().is_some()
        });
        let plan = plan.expect("no rule refuses it");
        assert!(!plan.cut_short, "it never comes to rest");
        self.state = plan.state.clone();
        self.now = plan
            .moves
            .last()
            .map_or(self.now, |last| self.now.after(last.after));
        plan
    }
}

/// The last ID, and what the leader has observed of every deployment.
pub(crate) struct Ids(u64, pub(crate) Evidence);

impl PassInputs for Ids {
    /// Scatters IDs like real ones. Sequential IDs would be adjacent in every map.
    fn task_id(&mut self) -> TaskId {
        self.0 += 1;
        TaskId::new(format!(
            "{:032x}",
            u128::from(self.0).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835)
        ))
    }

    fn deployment_id(&mut self) -> DeploymentId {
        self.0 += 1;
        DeploymentId(self.0)
    }

    fn counts(&self, _: DeploymentId) -> Counts {
        Counts::default()
    }

    fn evidence(&self, _: &Deployment) -> Evidence {
        self.1.clone()
    }
}
