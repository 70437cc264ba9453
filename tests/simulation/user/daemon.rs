//! The user's critical daemon, which runs beside the services through every fault.

use std::sync::Arc;

use roadstead_core::Command;
use roadstead_core::id::Family;
use roadstead_core::state::service::{ManagedDaemon, Scheduling, ServiceUpdate};
use roadstead_server::simulation::deployment_id;

use super::{GOOD, User, definition, service_id, setup};
use crate::world::World;

const NAME: &str = "guard";

impl User {
    pub(super) async fn create_daemon(&mut self, world: &Arc<World>) {
        // Uses the worker's health check, and is small enough to fit beside four other tasks.
        let mut small = setup::definition("worker", GOOD[0]);
        small.family = Family::new(NAME);
        small.containers[0].cpu_units = 10;
        small.containers[0].memory_mib = Some(10);
        self.insist(
            world,
            &Command::RegisterTaskDefinition {
                definition: small,
                at: world.now(),
            },
        )
        .await;
        let registered = definition(&world.state(), NAME, GOOD[0]).expect("it was acknowledged");
        let mut spec = setup::spec("worker", registered, world.plan);
        spec.deployment_configuration.maximum_percent = 100;
        spec.settings.scheduling = Scheduling::Managed(ManagedDaemon {
            critical: true,
            ..ManagedDaemon::default()
        });
        let create = Command::CreateService {
            request_id: None,
            id: service_id(NAME),
            spec,
            deployment: deployment_id(),
            at: world.now(),
        };
        self.insist(world, &create).await;
    }

    pub(super) async fn sometimes_roll_daemon(&mut self, world: &Arc<World>) {
        if !self.random.chance(8) {
            return;
        }
        world.note(format_args!("the user rolls {NAME}"));
        let update = ServiceUpdate {
            force_new_deployment: true,
            ..ServiceUpdate::default()
        };
        let roll = Command::UpdateService {
            id: service_id(NAME),
            update,
            deployment: deployment_id(),
            at: world.now(),
        };
        self.write(world, &roll).await;
    }
}
