//! Simulation steps and convergence.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::id::NodeId;
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::service::{RolloutState, ServiceStatus, ServiceUpdate};
use roadstead_core::state::task::{LastStatus, StopCode, TargetHealth, Task};

use super::agents::unhealthy;
use super::{SERVICES, World, revision, service_id};

/// A simulated event.
#[derive(Debug, Clone)]
pub(crate) enum Step {
    /// The leader runs a pass on the latest state.
    Pass,
    /// A slow former leader takes a snapshot of the state.
    Remember,
    /// The former leader's decisions arrive, based on that snapshot.
    StalePass,
    TaskProgresses(usize),
    TargetAnswers(usize),
    TargetFails(usize),
    TaskDies(usize),
    DrainEnds(usize),
    UserStopsTask(usize),
    Update(usize),
    Scale(usize, u32),
    /// A policy scales `web` to this count, based on the former leader's snapshot.
    PolicyScales(u32),
    ScalingEnds,
    /// A critical daemon is created, or rolled to its other revision.
    DeployDaemon,
    DeleteDaemon,
    Drain(usize, bool),
    Connect(usize, bool),
    /// A host is deregistered and replaced by a new one.
    Replace(usize),
    Delete(usize),
    /// A deleted service is created again, if it is gone.
    Create(usize),
    /// Stopped and deleted resources are purged.
    Forget,
    /// The load balancer node is deregistered (`false`) or returns (`true`).
    LoadBalancer(bool),
    Wait(u32),
}

impl World {
    pub(crate) fn take(&mut self, step: &Step) {
        match *step {
            Step::Pass => self.pass(&self.state.clone()),
            Step::Remember => self.old = self.state.clone(),
            Step::StalePass => self.pass(&self.old.clone()),
            Step::TaskProgresses(index) => self.progress(index),
            Step::TargetAnswers(index) => self.target(index, TargetHealth::Healthy),
            Step::TargetFails(index) => self.target(index, unhealthy()),
            Step::TaskDies(index) => self.die(index),
            Step::DrainEnds(index) => {
                let draining = self.pick(index, |task| task.draining_until.is_some());
                if let Some(task) = draining {
                    self.must(&Command::FinishDrain { task: task.id });
                }
            }
            Step::UserStopsTask(index) => {
                if let Some(task) = self.pick(index, |_| true) {
                    let (code, reason) = (StopCode::UserInitiated, "enough".to_owned());
                    self.must(&Command::StopTasks {
                        tasks: vec![task.id],
                        code,
                        reason,
                        at: self.now,
                    });
                }
            }
            Step::Update(service) if self.status(service) == Some(ServiceStatus::Active) => {
                let id = service_id(service);
                let now = self.state.services[&id].spec.task_definition.revision.get();
                let next = revision(SERVICES[service], 3 - now);
                let update = ServiceUpdate {
                    task_definition: Some(next),
                    ..ServiceUpdate::default()
                };
                let deployment = self.deployment();
                self.must(&Command::UpdateService {
                    id,
                    update,
                    deployment,
                    at: self.now,
                });
            }
            Step::Scale(service, count) if self.status(service) == Some(ServiceStatus::Active) => {
                let update = ServiceUpdate {
                    desired_count: Some(count),
                    ..ServiceUpdate::default()
                };
                let (id, deployment) = (service_id(service), self.deployment());
                self.must(&Command::UpdateService {
                    id,
                    update,
                    deployment,
                    at: self.now,
                });
            }
            Step::PolicyScales(count) => self.scale_by_policy(count),
            Step::ScalingEnds => self.attempt(&Command::EndScalingActivity {
                service: service_id(0),
                at: self.now,
            }),
            Step::DeployDaemon => self.deploy_daemon(),
            Step::DeleteDaemon => self.delete_daemon(),
            Step::Drain(instance, draining) => {
                let status = if draining {
                    InstanceStatus::Draining
                } else {
                    InstanceStatus::Active
                };
                self.must(&Command::SetContainerInstanceStatus {
                    id: self.instances[instance].clone(),
                    status,
                });
            }
            Step::Connect(instance, connected) => {
                self.must(&Command::SetAgentConnected {
                    id: self.instances[instance].clone(),
                    connected,
                    at: self.now,
                });
            }
            Step::Replace(instance) => {
                let id = self.instances[instance].clone();
                self.must(&Command::DeregisterContainerInstance {
                    id,
                    force: true,
                    at: self.now,
                });
                self.instances[instance] = self.register_instance();
            }
            Step::Delete(service) if self.status(service) == Some(ServiceStatus::Active) => {
                self.must(&Command::DeleteService {
                    id: service_id(service),
                    force: true,
                    at: self.now,
                });
            }
            Step::Create(service) => {
                if matches!(self.status(service), None | Some(ServiceStatus::Inactive)) {
                    self.create_service(service, 2, 50, 150);
                }
            }
            Step::Update(_) | Step::Scale(..) | Step::Delete(_) => {}
            Step::Forget => self.forget(),
            Step::LoadBalancer(true) => {
                self.must(&Command::RegisterLoadBalancerNode {
                    network_namespace: String::new(),
                    node: NodeId::new("lb"),
                    at: self.now,
                });
            }
            Step::LoadBalancer(false) => {
                self.attempt(&Command::ForgetLoadBalancerNode {
                    node: NodeId::new("lb"),
                });
            }
            Step::Wait(seconds) => self.now = self.now.after(Duration::from_secs(seconds.into())),
        }
    }

    fn status(&self, service: usize) -> Option<ServiceStatus> {
        let service = self.state.services.get(&service_id(service));
        service.map(|service| service.status)
    }

    /// Asks to purge everything, and checks that live resources survive.
    fn forget(&mut self) {
        let lives = |task: &&Arc<Task>| !task.stopped();
        let live: Vec<_> = self.state.tasks.values().filter(lives).cloned().collect();
        let definitions = self.state.task_definitions.clone();
        self.must(&Command::Forget {
            tasks: self.state.tasks.keys().cloned().collect(),
            services: self.state.services.keys().cloned().collect(),
            container_instances: self.state.container_instances.keys().cloned().collect(),
            task_definitions: self.state.task_definitions.keys().cloned().collect(),
        });
        let left: Vec<_> = self.state.tasks.values().cloned().collect();
        assert_eq!(left, live, "only what has stopped is forgotten");
        assert_eq!(
            self.state.task_definitions, definitions,
            "nobody has deleted one"
        );
        for instance in &self.instances {
            assert!(self.state.container_instances.contains_key(instance));
        }
    }

    /// Restores the load balancer, and reconnects and undrains every host.
    pub(crate) fn end_the_trouble(&mut self) {
        self.take(&Step::LoadBalancer(true));
        for index in 0..3 {
            self.take(&Step::Drain(index, false));
            self.take(&Step::Connect(index, true));
        }
    }

    /// Clears all faults. The cluster must then converge within a bounded number of rounds.
    pub(crate) fn settle(&mut self) {
        self.end_the_trouble();
        // The static port of `api` allows one task on each of the three instances; and limits that
        // leave no room to move are right to block a rollout for ever.
        for index in 0..SERVICES.len() {
            if self.status(index) != Some(ServiceStatus::Active) {
                continue;
            }
            let update = ServiceUpdate {
                desired_count: Some(2),
                minimum_healthy_percent: Some(50),
                maximum_percent: Some(150),
                ..ServiceUpdate::default()
            };
            let (id, deployment) = (service_id(index), self.deployment());
            self.must(&Command::UpdateService {
                id,
                update,
                deployment,
                at: self.now,
            });
        }
        for _ in 0..400 {
            self.begin_failed_rollouts_anew();
            self.round();
            if self.settled() {
                return;
            }
        }
        panic!("the world did not settle: {}", self.summary());
    }

    /// Lets every component do its pending work, then advances the clock.
    pub(crate) fn round(&mut self) {
        self.take(&Step::Pass);
        for index in 0..24 {
            self.take(&Step::TaskProgresses(index));
            self.take(&Step::TargetAnswers(index));
            self.take(&Step::DrainEnds(index));
        }
        for index in 0..SERVICES.len() {
            self.take(&Step::Create(index));
        }
        self.take(&Step::Wait(45));
    }

    /// Runs a fixed number of rounds, for services that may never converge.
    pub(crate) fn live_on(&mut self) {
        for _ in 0..40 {
            self.round();
        }
    }

    pub(crate) fn summary(&self) -> String {
        let mut text = String::new();
        for service in self.state.services.values() {
            let primary = service.primary();
            text += &format!(
                "\n{}: {:?} retry at {:?}",
                service.id, primary, service.retry_at
            );
            for task in self.state.live_tasks_of(&service.id) {
                let fitness =
                    roadstead_core::fitness::fitness(&self.state, service, task, self.now);
                text += &format!(
                    "\n  {} of {:?} on {}: {:?} to {:?}, {fitness:?}",
                    task.id,
                    task.service,
                    task.container_instance,
                    task.last_status,
                    task.desired_status
                );
            }
            text += &format!("\n  {:?}", service.events.front());
        }
        text
    }

    fn settled(&self) -> bool {
        self.state.services.values().all(|service| {
            if service.spec.settings.is_daemon() && service.status == ServiceStatus::Inactive {
                return true;
            }
            let tasks: Vec<_> = self.state.live_tasks_of(&service.id).collect();
            let all_new = tasks.iter().all(|task| {
                task.last_status == LastStatus::Running
                    && task.task_definition == service.spec.task_definition
            });
            service.steady
                && service.primary().rollout_state == RolloutState::Completed
                && service.deployments.len() == 1
                && all_new
                && tasks.len() == service.spec.desired_count as usize
        })
    }
}
