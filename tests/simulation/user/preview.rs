//! A user who only starts jobs: a good and a bad release of a preview, a patch run, and the preview's expiry.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::state::document;
use roadstead_core::state::document::host_patch::HostPatch;
use roadstead_core::state::document::project::{self, Project, Resource, ResourceKind};
use roadstead_core::state::release::{
    Baseline, Declarations, Member, ProjectId, Release, ReleaseChange, ReleaseId, Status, Step,
};
use roadstead_core::state::service::{CircuitBreaker, ServiceStatus};
use roadstead_core::{ClusterState, Command, patching};
use roadstead_server::simulation::deployment_id;
use serde_json::json;
use tokio::time::interval;

use super::{BAD, GOOD, User, cluster, definition, service_id, setup};
use crate::invariants::Name;
use crate::jobs::update_step;
use crate::world::World;

const PROJECT: &str = "pr";
/// `app` depends on `db`.
const SERVICES: [&str; 2] = ["db", "app"];
const TIMEOUT: Duration = Duration::from_mins(20);

impl User {
    pub(crate) async fn use_jobs(&mut self, world: &Arc<World>) {
        self.create_preview(world).await;
        self.release(world, [GOOD[1]; 2], Status::Succeeded).await;
        self.release(world, [GOOD[0], BAD[0]], Status::RolledBack)
            .await;

        let state = world.state();
        let run = patching::start(
            "run".to_owned(),
            state.container_instances.keys().take(2).cloned().collect(),
            600,
            world.now(),
        );
        self.insist(
            world,
            &document::replacement(&state, HostPatch::NAME, &run).expect("it is small"),
        )
        .await;
        until(world, "the patch run", |state| {
            HostPatch::newest(state).is_some_and(|run| run.done == 2)
        })
        .await;

        let key = project::key(&cluster(), PROJECT);
        let record = Project {
            name: PROJECT.to_owned(),
            resources: [Resource {
                kind: ResourceKind::TaskDefinition,
                name: "worker".to_owned(),
            }]
            .into(),
            expires_at_ms: Some(world.now().0 + 2000),
            ..Project::default()
        };
        self.insist(
            world,
            &document::replacement(&state, &key, &record).expect("it is small"),
        )
        .await;
        until(world, "the expiry", |state| {
            let has_database = state
                .services
                .get(&service_id("db"))
                .is_some_and(|service| service.status == ServiceStatus::Active);
            if !has_database
                && state
                    .live_tasks_of(&service_id("app"))
                    .any(|task| state.container_instances[&task.container_instance].agent_connected)
            {
                world.violated(
                    Name::JobsFinishSafely,
                    "db was deleted before app had stopped".to_owned(),
                );
            }
            !has_database && !document::is_stored::<Project>(state, &key)
        })
        .await;
    }

    async fn create_preview(&mut self, world: &Arc<World>) {
        for name in SERVICES {
            let mut spec = setup::spec(
                "worker",
                definition(&world.state(), "worker", GOOD[0]).expect("it was registered"),
                world.plan,
            );
            spec.desired_count = 1;
            spec.settings.tags = vec![(project::TAG.to_owned(), PROJECT.to_owned())];
            spec.deployment_configuration.circuit_breaker = Some(CircuitBreaker {
                enable: true,
                rollback: true,
                ..CircuitBreaker::default()
            });
            self.insist(
                world,
                &Command::CreateService {
                    id: service_id(name),
                    spec,
                    deployment: deployment_id(),
                    at: world.now(),
                    request_id: None,
                },
            )
            .await;
        }

        let mut declarations = Declarations::default();
        declarations
            .depends_on
            .insert("app".to_owned(), ["db".to_owned()].into());
        self.insist(
            world,
            &ReleaseChange::Declare {
                project: ProjectId::new(&cluster(), PROJECT),
                declarations,
            }
            .at(world.now()),
        )
        .await;
        until(world, "the first deployment", |state| {
            state
                .services
                .values()
                .all(|service| !service.completed.is_empty())
        })
        .await;
    }

    /// Both releases must leave every service on `GOOD[1]`.
    async fn release(&mut self, world: &Arc<World>, images: [&str; 2], expected: Status) {
        let state = world.state();
        let newest = state.releases.values().next_back();
        let id = ReleaseId {
            cluster: cluster(),
            project: PROJECT.to_owned(),
            number: newest.map_or(1, |release| release.id.number + 1),
        };
        let author = serde_json::from_value(json!({"name": "user", "principal": {"Operator": "user"}, "is_secure": true, "region": "local"})).expect("it is valid");

        let mut release = Box::new(Release::new(id.clone(), author, world.now()));
        release.baseline = Some(Baseline::default());
        for (name, image) in SERVICES.into_iter().zip(images) {
            let step = Step {
                previous_revision: state.services[&service_id(name)].completed.first().cloned(),
                waits_for: release.services.keys().cloned().collect(),
                ..update_step(
                    name,
                    &definition(&state, "worker", image).expect("it was registered"),
                )
            };
            release.steps.push(step.into());
            release.services.insert(name.to_owned(), Member::default());
        }
        self.insist(
            world,
            &ReleaseChange::StartRelease {
                release,
                after: newest.map(|release| release.version),
            }
            .at(world.now()),
        )
        .await;
        until(world, "a release", |state| {
            !state.releases[&id].status.is_active()
        })
        .await;

        let state = world.state();
        let revisions =
            SERVICES.map(|name| state.services[&service_id(name)].completed.first().cloned());
        if state.releases[&id].status != expected
            || revisions
                .iter()
                .any(|revision| *revision != definition(&state, "worker", GOOD[1]))
        {
            world.violated(
                Name::JobsFinishSafely,
                format!(
                    "{id} ended as {:?} with {revisions:?}",
                    state.releases[&id].status
                ),
            );
        }
    }
}

async fn until(world: &World, what: &str, condition: impl Fn(&ClusterState) -> bool) {
    let (deadline, mut ticks) = (
        world.elapsed() + TIMEOUT,
        interval(Duration::from_millis(50)),
    );
    while !condition(&world.state()) {
        if world.elapsed() > deadline {
            world.violated(
                Name::JobsFinishSafely,
                format!(
                    "{what} has not finished: {:?}",
                    HostPatch::newest(&world.state())
                ),
            );
        }
        ticks.tick().await;
    }
    world.note(format_args!("{what} has finished"));
}
