//! A critical daemon that users create, update and delete. Passes set its count, and end the drains that its failures begin.

use roadstead_core::Command;
use roadstead_core::id::{ServiceId, ServiceName};
use roadstead_core::state::placement::default_strategy;
use roadstead_core::state::service::{
    DeploymentConfiguration, ManagedDaemon, RolloutConfiguration, Scheduling, ServiceSettings,
    ServiceSpec, ServiceStatus, ServiceUpdate,
};

use super::{World, cluster, revision};

fn guard() -> ServiceId {
    ServiceId {
        cluster: cluster(),
        service: ServiceName::new("guard"),
    }
}

fn spec() -> ServiceSpec {
    ServiceSpec {
        task_definition: revision("web", 1),
        desired_count: 0,
        load_balancers: Vec::new(),
        deployment_configuration: DeploymentConfiguration {
            minimum_healthy_percent: 50,
            maximum_percent: 100,
            circuit_breaker: None,
        },
        rollout: RolloutConfiguration::default(),
        placement_strategy: default_strategy(),
        health_check_grace_period_seconds: 0,
        settings: ServiceSettings {
            scheduling: Scheduling::Managed(ManagedDaemon {
                critical: true,
                ..ManagedDaemon::default()
            }),
            ..ServiceSettings::default()
        },
    }
}

impl World {
    pub(super) fn deploy_daemon(&mut self) {
        let (id, deployment, at) = (guard(), self.deployment(), self.now);
        match self.state.services.get(&id) {
            Some(daemon) if daemon.status == ServiceStatus::Active => {
                let other = 3 - daemon.spec.task_definition.revision.get();
                let update = ServiceUpdate {
                    task_definition: Some(revision("web", other)),
                    ..ServiceUpdate::default()
                };
                self.must(&Command::UpdateService {
                    id,
                    update,
                    deployment,
                    at,
                });
            }
            Some(daemon) if daemon.status == ServiceStatus::Draining => {}
            _ => self.must(&Command::CreateService {
                request_id: None,
                id,
                spec: spec(),
                deployment,
                at,
            }),
        }
    }

    pub(super) fn delete_daemon(&mut self) {
        let id = guard();
        let daemon = self.state.services.get(&id);
        if daemon.is_some_and(|daemon| daemon.status == ServiceStatus::Active) {
            self.must(&Command::DeleteService {
                id,
                force: true,
                at: self.now,
            });
        }
    }
}
