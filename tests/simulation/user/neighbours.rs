//! Services that fill the hosts: `preview` has low priority, and `batch` competes with the database as an equal.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::state::priority::LowPriority;
use roadstead_core::state::service::ServiceUpdate;
use roadstead_server::simulation::deployment_id;
use tokio::time::sleep;

use super::{GOOD, User, definition, service_id, setup};
use crate::plan::Plan;
use crate::world::World;

const NAMES: [&str; 2] = ["batch", "preview"];

impl User {
    /// The hosts fit 16 tasks. The usual services begin with 9, and the database with 1.
    pub(super) async fn fill_hosts(&mut self, world: &Arc<World>) {
        let total = self.random.between(15, 17);
        let counts = match world.plan.volume {
            None => [0, total - 9],
            Some(_) if self.random.chance(50) => [total - 1, 0],
            Some(_) => [8, total - 9],
        };
        while world.state().tasks.is_empty() {
            sleep(Duration::from_millis(100)).await;
        }

        for (name, count) in NAMES.into_iter().zip(counts) {
            let revision =
                definition(&world.state(), "worker", GOOD[0]).expect("it was registered");
            let mut spec = setup::spec(
                "worker",
                revision,
                Plan {
                    stateful: false,
                    ..world.plan
                },
            );
            spec.desired_count = count.try_into().expect("it is small");
            spec.settings.low_priority = (name == "preview").then_some(LowPriority::Preview);
            self.insist(
                world,
                &Command::CreateService {
                    request_id: None,
                    id: service_id(name),
                    spec,
                    deployment: deployment_id(),
                    at: world.now(),
                },
            )
            .await;
        }
    }

    /// Leaves counts that fit, so that displaced tasks must return.
    pub(super) async fn shrink_neighbours(&mut self, world: &Arc<World>) {
        for name in NAMES {
            while !self
                .update(
                    world,
                    name,
                    ServiceUpdate {
                        desired_count: Some(if name == "preview" { 8 } else { 0 }),
                        ..ServiceUpdate::default()
                    },
                )
                .await
            {}
        }
    }
}
