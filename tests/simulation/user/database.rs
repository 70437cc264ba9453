//! The user of a one-task service with a shared volume.

use std::sync::Arc;

use roadstead_core::Command;
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::document;
use roadstead_core::state::document::project::{self, Project, Writers};
use roadstead_core::state::service::{ServiceSpec, ServiceUpdate};
use roadstead_core::state::task_definition::{DockerVolume, MountPoint, Volume, VolumeSource};
use roadstead_core::state::volume::{Cause, Outcome, VolumeChange};
use roadstead_core::volumes::{Planner, writers};
use roadstead_server::simulation::{Log, deployment_id};
use tokio::time::sleep;

use super::{GOOD, User, cluster, service_id, setup};
use crate::host::volumes::{VOLUME, volume_id};
use crate::plan::{Failover, Plan};
use crate::planted::Plant;
use crate::world::{SERVERS, World};

const NAME: &str = "db";
const PROJECT: &str = "shop";

impl User {
    pub(super) async fn create_database(&mut self, world: &Arc<World>) {
        let delay = if world.plan.volume == Some(Failover::Automatic) {
            "30s"
        } else {
            "off"
        };
        let labels = [
            ("snapshot-every", "15s"),
            ("snapshot-keep", "2"),
            ("failover-after", delay),
        ];
        let mut definition = setup::definition(NAME, GOOD[0]);
        definition.volumes.push(Volume {
            name: VOLUME.to_owned(),
            source: VolumeSource::Docker(DockerVolume {
                shared: Some(true),
                labels: labels
                    .map(|(name, value)| (format!("roadstead.{name}"), value.to_owned()))
                    .into(),
                ..DockerVolume::default()
            }),
        });
        definition.containers[0]
            .advanced
            .mount_points
            .push(MountPoint {
                source_volume: VOLUME.to_owned(),
                container_path: "/data".to_owned(),
                read_only: None,
            });
        let at = world.now();
        self.insist(world, &Command::RegisterTaskDefinition { definition, at })
            .await;
        self.create_writer(world, NAME).await;
    }

    async fn create_writer(&mut self, world: &Arc<World>, name: &str) {
        let revision = super::definition(&world.state(), NAME, GOOD[0]).expect("it was registered");
        let stop_first = Plan {
            stateful: true,
            ..world.plan
        };
        let mut spec = ServiceSpec {
            desired_count: 1,
            ..setup::spec("worker", revision, stop_first)
        };
        if self.random.chance(50) {
            spec.settings.placement_constraints.clear();
        }
        spec.settings.tags = vec![(project::TAG.to_owned(), PROJECT.to_owned())];
        let command = Command::CreateService {
            request_id: None,
            id: service_id(name),
            spec,
            deployment: deployment_id(),
            at: world.now(),
        };
        self.insist(world, &command).await;
    }

    /// Simulates two rounds of renaming the service in its file and running `ctl up --prune`.
    pub(crate) async fn rename_database(&mut self, world: &Arc<World>) {
        for (old, new) in [(NAME, "postgres"), ("postgres", "primary")] {
            world.note(format_args!("the user renames {old} to {new}"));
            let (state, key) = (world.state(), project::key(&cluster(), PROJECT));
            let mut record: Project = document::find(&state, &key)
                .expect("it is readable")
                .unwrap_or_default();
            PROJECT.clone_into(&mut record.name);
            record.known_writers = writers::known(&state, &cluster(), &record);
            record.writers = [Writers {
                data: VOLUME.to_owned(),
                services: [new.to_owned()].into(),
            }]
            .into();
            if world.plan.plant != Plant::ForgetsWriters {
                self.insist(
                    world,
                    &document::replacement(&state, &key, &record).expect("it is small"),
                )
                .await;
            }
            self.create_writer(world, new).await;
            sleep(self.random.milliseconds(0, 3_000)).await;
            let (id, at) = (service_id(old), world.now());
            self.insist(
                world,
                &Command::DeleteService {
                    id,
                    force: true,
                    at,
                },
            )
            .await;
            sleep(self.random.milliseconds(0, 20_000)).await;
        }
    }

    pub(super) async fn redeploy_database(&mut self, world: &Arc<World>) -> bool {
        let update = ServiceUpdate {
            force_new_deployment: true,
            ..ServiceUpdate::default()
        };
        self.update(world, NAME, update).await
    }

    pub(super) async fn operate_database(&mut self, world: &Arc<World>) {
        if self.random.chance(4) {
            self.redeploy_database(world).await;
        } else if let Some(command) = self.volume_command(world) {
            self.write(world, &command).await;
        }
    }

    /// Plans on the state of a random server, which may be stale.
    fn volume_command(&mut self, world: &World) -> Option<Command> {
        let state = world
            .servers
            .life(self.random.index(SERVERS))?
            .replica
            .newest();
        let (id, now) = (volume_id(), world.now());
        let host = state.files_of(&id)?.container_instance;
        let planner = Planner {
            state: &state,
            now,
            id: self.random.between(1 << 63, u64::MAX),
            is_automatic: false,
            is_forced: self.random.chance(50),
        };
        let planned = match self.random.between(0, 99) {
            0..=11 => planner.relocate(&id, None),
            12..=19 => planner.restore(&id, None, None, None),
            20..=44 => planner.snapshot(&id),
            45..=54 => {
                let draining = state
                    .container_instances
                    .values()
                    .find(|host| host.status == InstanceStatus::Draining);
                let (id, status) = match draining {
                    Some(draining) => (draining.id.clone(), InstanceStatus::Active),
                    None => (host, InstanceStatus::Draining),
                };
                world.note(format_args!("the user makes {id} {status:?}"));
                return Some(Command::SetContainerInstanceStatus { id, status });
            }
            55..=62 => {
                let job = state.job_of(&id)?;
                world.note(format_args!(
                    "the user cancels a {} in phase {:?}",
                    job.kind.name(),
                    job.phase
                ));
                let outcome = Outcome::Failed {
                    message: "it was cancelled".to_owned(),
                    cause: Cause::Cancelled,
                };
                return Some(VolumeChange::EndJob(job.id, outcome).at(now));
            }
            _ if world.plan.volume == Some(Failover::Manual) => planner.failover(&id, None, None),
            _ => return None,
        };
        Some(VolumeChange::StartJob(Box::new(planned.ok()?)).at(now))
    }
}
