//! A server with one fake host, on which the image tag determines a task's behavior.
//!
//! | Tag | Service | Job |
//! |---|---|---|
//! | `crash` | exits with code 1 | exits with code 1 |
//! | `missing` | fails to start | fails to start |
//! | `slow` | never becomes healthy while the fixture holds it | runs while the fixture holds it |
//! | `lingering` | becomes healthy, and does not stop while the fixture holds it | |
//! | `moving` | becomes healthy, with a different digest for each revision | |
//! | any other | becomes healthy | exits with code 0 |

mod file;

use std::cell::Cell;
use std::time::Duration;

use prost::Message as _;
use roadstead_core::id::{ClusterName, ContainerInstanceId};
use roadstead_core::resources::{Protocol, Resources};
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::keys::ReleaseKey;
use roadstead_core::state::principal::Principal;
use roadstead_core::state::service::ServiceStatus;
use roadstead_core::state::task::{
    Container, DesiredStatus, HealthStatus, LastStatus, PortBinding, StopCode, TargetHealth, Task,
    TaskStateChange, TaskTimes,
};
use roadstead_core::{ClusterState, Command};
use roadstead_proto::console::{GetReleaseRequest, Release, ReleasePlan, releases_rpc};
use tokio::time::timeout;
use tonic::Status;

use crate::api::tests::server::Server;
use crate::clock;
pub(super) use file::File;

const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Fixture {
    pub(super) server: Server,
    pub(super) holds_slow_tasks: Cell<bool>,
}

impl Fixture {
    pub(super) async fn start() -> Self {
        Self {
            // The host sends no heartbeats, and a job fails if it starts while the host is disconnected.
            server: Server::start_with(|config| config.agent_timeout = Duration::from_hours(1))
                .await,
            holds_slow_tasks: Cell::new(true),
        }
    }

    pub(super) async fn with(file: File) -> Self {
        let fixture = Self::start().await;
        fixture.release(file, "SUCCEEDED").await;
        fixture
    }

    pub(super) async fn submit_as(
        &self,
        user: &Principal,
        file: File,
    ) -> Result<ReleasePlan, Status> {
        // A service waits for a host, but a job fails without one.
        if file.0["spec"]["jobs"].is_array()
            && let Some(host) = registration(&self.server.api.newest())
        {
            self.server.api.write(host).await.unwrap();
        }

        let response = self
            .server
            .grpc_as(
                user,
                releases_rpc::SubmitRelease.0.path,
                file.request().encode_to_vec(),
            )
            .await?;
        Ok(ReleasePlan::decode(response.as_slice()).unwrap())
    }

    pub(super) async fn submit(&self, file: File) -> Result<ReleasePlan, Status> {
        self.submit_as(&Principal::Operator("operator".to_owned()), file)
            .await
    }

    /// Submits a release, and checks how it ends.
    pub(super) async fn release(&self, file: File, expected: &str) -> Release {
        self.finish(&self.submit(file).await.unwrap(), expected)
            .await
    }

    pub(super) async fn finish(&self, plan: &ReleasePlan, expected: &str) -> Release {
        self.until(|state| !state.releases.has(ReleaseKey::Active))
            .await;
        let release = self.get(plan).await;
        assert_eq!(release.status(), expected, "{release:#?}");
        release
    }

    pub(super) async fn get(&self, plan: &ReleasePlan) -> Release {
        let Release {
            project, number, ..
        } = plan.release.clone().expect("a release has started");
        let request = GetReleaseRequest {
            cluster: None,
            project,
            number,
        };
        self.server
            .grpc(&releases_rpc::GetRelease.0, &request)
            .await
            .unwrap()
    }

    /// Returns the active services in the form that [`File::new`] reads.
    pub(super) fn services(&self) -> String {
        let state = self.server.api.newest();
        let active = state
            .services
            .values()
            .filter(|service| service.status == ServiceStatus::Active);
        let images = active.map(|service| {
            format!(
                "{}={}",
                service.id.service,
                state.task_definitions[&service.spec.task_definition]
                    .content
                    .containers[0]
                    .image
            )
        });
        Vec::from_iter(images).join(" ")
    }

    /// Returns each listener as `PROTOCOL:PORT>GROUP`.
    pub(super) fn routes(&self) -> String {
        let state = self.server.api.newest();
        let routes = state.listeners.values().map(|listener| {
            format!(
                "{}:{}>{}",
                listener.protocol.name(),
                listener.port,
                listener.default.forwards()[0].target_group
            )
        });
        Vec::from_iter(routes).join(" ")
    }

    pub(super) fn tasks_of(&self, family: &str) -> usize {
        let state = self.server.api.newest();
        state
            .tasks
            .values()
            .filter(|task| task.task_definition.family.as_str() == family)
            .count()
    }

    pub(super) async fn until_a_slow_task_runs(&self) {
        self.until(|state| {
            state
                .tasks
                .values()
                .any(|task| task.last_status == LastStatus::Running && tag(state, task) == "slow")
        })
        .await;
    }

    /// Acts as the host and as a load balancer until the condition holds.
    pub(super) async fn until(&self, condition: impl Fn(&ClusterState) -> bool) {
        let mut states = self.server.api.node.watch();
        let play = async {
            loop {
                let state = states.borrow_and_update().clone();
                if condition(&state) {
                    return;
                }
                let reports = state
                    .tasks
                    .values()
                    .filter_map(|task| self.report(&state, task));
                let commands = Vec::from_iter(registration(&state).into_iter().chain(reports));
                if !commands.is_empty() {
                    self.server.api.write_each(commands).await.unwrap();
                }
                states.changed().await.unwrap();
            }
        };
        let outcome = timeout(TIMEOUT, play).await;
        let state = self.server.api.newest();
        let events = || {
            Vec::from_iter(
                state
                    .services
                    .values()
                    .map(|service| service.events.front()),
            )
        };
        assert!(
            outcome.is_ok(),
            "{:?}\n{:?}",
            events(),
            state.releases.values().next_back()
        );
    }

    pub(super) fn report(&self, state: &ClusterState, task: &Task) -> Option<Command> {
        let (at, tag) = (clock::now(), tag(state, task));
        let is_held = tag == "slow" && self.holds_slow_tasks.get();
        let (last_status, health) = match task.last_status {
            LastStatus::Stopped => return None,
            _ if task.desired_status == DesiredStatus::Stopped
                && tag == "lingering"
                && self.holds_slow_tasks.get() =>
            {
                return None;
            }
            _ if task.desired_status == DesiredStatus::Stopped || tag == "missing" => {
                (LastStatus::Stopped, task.health)
            }
            status if status < LastStatus::Running => (LastStatus::Running, HealthStatus::Unknown),
            _ if is_held => return None,
            _ if tag == "crash" || task.service.is_none() => (LastStatus::Stopped, task.health),
            _ if task.health != HealthStatus::Healthy => {
                (LastStatus::Running, HealthStatus::Healthy)
            }
            _ => {
                let health = TargetHealth::Healthy;
                let group = state
                    .target_groups_of(task)
                    .find(|group| task.target_health.get(group) != Some(&health))?;
                return Some(Command::SetTargetHealth {
                    task: task.id.clone(),
                    target_group: group.clone(),
                    health,
                    at,
                });
            }
        };
        let has_stopped = last_status == LastStatus::Stopped;
        let containers = vec![Container {
            name: "app".to_owned(),
            last_status,
            exit_code: has_stopped.then_some((tag == "crash").into()),
            reason: None,
            runtime_id: None,
            image_digest: (tag == "moving")
                .then(|| format!("sha256:{:064}", task.task_definition.revision.get())),
            health,
            primary_since: None,
            port_bindings: vec![PortBinding {
                container_port: state.task_definitions[&task.task_definition]
                    .content
                    .containers[0]
                    .port_mappings
                    .first()
                    .map_or(80, |mapping| mapping.container_port),
                host_port: 40_000,
                protocol: Protocol::Tcp,
            }],
        }];
        let change = TaskStateChange {
            task: task.id.clone(),
            container_instance: task.container_instance.clone(),
            last_status,
            containers,
            health,
            times: TaskTimes {
                started: task.times.started.or(Some(at)),
                ..TaskTimes::default()
            },
            stop_code: has_stopped.then_some(match tag {
                "missing" => StopCode::TaskFailedToStart,
                _ => StopCode::EssentialContainerExited,
            }),
            stopped_reason: has_stopped.then(|| "Essential container in task exited".to_owned()),
            address: None,
            ports: None,
            unclean_stop: None,
        };
        Some(Command::SubmitTaskStateChanges {
            changes: vec![change],
            at,
        })
    }
}

pub(super) fn tag<'a>(state: &'a ClusterState, task: &Task) -> &'a str {
    let image = &state.task_definitions[&task.task_definition]
        .content
        .containers[0]
        .image;
    image.rsplit(':').next().unwrap()
}

/// Registers the host when it lacks a capability or is disconnected. It has the capabilities of jobs from the start.
pub(super) fn registration(state: &ClusterState) -> Option<Command> {
    let required = state
        .task_definitions
        .values()
        .flat_map(|definition| definition.requirements());
    let for_jobs = [
        "roadstead.capability.advanced-parameters",
        "roadstead.capability.extensions",
    ];
    let required = Vec::from_iter(
        required
            .map(|requirement| requirement.attribute)
            .chain(for_jobs)
            .map(str::to_owned),
    );
    let mut hosts = state.container_instances.values();
    if hosts.any(|host| {
        host.agent_connected && required.iter().all(|name| host.attribute(name).is_some())
    }) {
        return None;
    }
    let instance = InstanceRegistration {
        id: ContainerInstanceId::new("0".repeat(32)),
        cluster: ClusterName::new("default"),
        host_name: "host".to_owned(),
        address: "192.0.2.1".to_owned(),
        agent_version: String::new(),
        registered: Resources {
            cpu_units: 4096,
            memory_mib: 4096,
            ..Resources::default()
        },
        attributes: required
            .into_iter()
            .map(|name| (name, String::new()))
            .collect(),
        network_namespace: String::new(),
    };
    Some(Command::RegisterContainerInstance {
        instance,
        at: clock::now(),
    })
}
