//! The effects of the leader's jobs. The driver and the decisions are the production code, and commands stand in for API calls.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::id::TaskDefinitionId;
use roadstead_core::patching::{self, RoleStatus};
use roadstead_core::release::{Next, rollback};
use roadstead_core::state::document;
use roadstead_core::state::document::DueTimes;
use roadstead_core::state::document::host_patch::{HostPatch, Phase};
use roadstead_core::state::document::project::{self, Project};
use roadstead_core::state::join::Role;
use roadstead_core::state::release::{
    Kind, Payload, Progress, ProjectId, ReleaseChange, Step, Verb,
};
use roadstead_core::state::service::{ServiceStatus, ServiceUpdate};
use roadstead_core::{Command, removal};
use roadstead_server::simulation::{
    self, Decision, Job, JobError, Log, Server, deployment_id, now,
};

use crate::invariants::Name;
use crate::log::Replica;
use crate::world::{SERVERS, World};

const INTERVAL: Duration = Duration::from_secs(1);

pub(crate) fn start(world: &Arc<World>, server: &Server<Replica>, log: &Arc<Replica>) {
    let (world, log, release_log) = (Arc::clone(world), Arc::clone(log), Arc::clone(log));
    server.run_jobs(
        move |decision| Box::pin(release(Arc::clone(&release_log), decision)),
        move || {
            let (world, log, expiry_log) = (Arc::clone(&world), Arc::clone(&log), Arc::clone(&log));
            let mut times = DueTimes::default();
            vec![
                Job::every("host patching", INTERVAL, move || {
                    Box::pin(patch(Arc::clone(&world), Arc::clone(&log)))
                }),
                Job::new("expiry", INTERVAL, move |state| {
                    let expired = removal::expired_previews(state, &mut times, now()).into_iter();
                    expired
                        .map(|id| {
                            simulation::Step::new(
                                id.key(),
                                Box::pin(expire(Arc::clone(&expiry_log), id)),
                            )
                        })
                        .collect()
                }),
            ]
        },
    );
}

/// Returns the step that deploys a revision.
pub(crate) fn update_step(name: &str, revision: &TaskDefinitionId) -> Step {
    Step {
        action: Some(Payload::Plain(serde_json::json!(revision).to_string())),
        ..Step::new(Verb::Change, Kind::Service, name)
    }
}

async fn write(log: &Replica, commands: Vec<Command>) -> Result<(), JobError> {
    if commands.is_empty() {
        return Ok(());
    }
    log.write(Command::Atomic(commands))
        .await
        .map_err(JobError::new)?
        .map_err(JobError::new)
}

async fn release(
    log: Arc<Replica>,
    Decision { release, next, .. }: Decision,
) -> Result<(), JobError> {
    let (state, mut commands) = (log.newest(), Vec::new());
    let progress = match next {
        Next::Record(progress) => progress,
        Next::Apply(steps) => {
            for step in &release.steps[steps.clone()] {
                let Some(Payload::Plain(revision)) = &step.action else {
                    unreachable!("every step has a revision")
                };
                let update = ServiceUpdate {
                    task_definition: serde_json::from_str(revision).ok(),
                    ..ServiceUpdate::default()
                };
                commands.push(Command::UpdateService {
                    id: release.id.service(&step.name),
                    update,
                    deployment: deployment_id(),
                    at: now(),
                });
            }
            Progress::Applied(steps.len())
        }
        Next::RollBack(failure) => {
            let undo = rollback::after_failure(&state, &release);
            let steps = undo.steps.iter().filter_map(|step| {
                Some(update_step(&step.name, step.previous_revision.as_ref()?).into())
            });
            Progress::RollBack {
                failure,
                steps: steps.collect(),
                services: undo.steps.iter().map(|step| step.name.clone()).collect(),
                exemptions: undo.exemptions,
            }
        }
        Next::Wait(_) | Next::CompleteJob(_) | Next::StopForJob(_) => {
            unreachable!("a wait is no step, and the release has no job")
        }
    };

    commands.push(release.advance(progress, now()));
    write(&log, commands).await
}

async fn patch(world: Arc<World>, log: Arc<Replica>) -> Result<(), JobError> {
    let state = log.read().await.map_err(JobError::new)?;
    let Some(run) = HostPatch::newest(&state) else {
        return Ok(());
    };
    let mut roles = Vec::from_iter(state.container_instances.values().map(|host| RoleStatus {
        role: Role::Agent,
        id: host.id.to_string(),
        machine: host.id.to_string(),
        has_commands: true,
        trouble: (!host.agent_connected).then(|| "it is not connected".to_owned()),
    }));
    roles.extend((0..SERVERS).map(|server| {
        RoleStatus {
            role: Role::Server,
            id: server.to_string(),
            machine: format!("server {server}"),
            has_commands: false,
            trouble: world
                .servers
                .life(server)
                .is_none()
                .then(|| "it is down".to_owned()),
        }
    }));

    if let (Some(host), Phase::Rebooting) = (run.current(), run.phase)
        && let Some(task) = state
            .live_tasks_on(host)
            .find(|task| !task.settings.distinct_instance)
    {
        world.violated(
            Name::JobsFinishSafely,
            format!("host {host} reboots with task {}", task.id),
        );
    }
    let command = patching::advance(&state, &run, &roles, patching::Progress::Done, now())
        .map_err(JobError::new)?;
    write(
        &log,
        command.iter().flat_map(Command::parts).cloned().collect(),
    )
    .await
}

async fn expire(log: Arc<Replica>, id: ProjectId) -> Result<(), JobError> {
    let state = log.read().await.map_err(JobError::new)?;
    let Some(record) = document::find::<Project>(&state, &id.key()).map_err(JobError::new)? else {
        return Ok(());
    };

    let commands = match removal::next(&state, &id.cluster, &record, now()) {
        removal::Next::DeleteReleases => vec![
            ReleaseChange::DeleteReleases {
                cluster: id.cluster,
                project: id.name,
            }
            .at(now()),
        ],
        removal::Next::StopWorkloads { needed } => project::services(&state, &id.cluster, &id.name)
            .filter(|service| {
                service.status == ServiceStatus::Active
                    && !needed.contains(service.id.service.as_str())
            })
            .map(|service| Command::DeleteService {
                id: service.id.clone(),
                force: true,
                at: now(),
            })
            .collect(),
        removal::Next::DeleteRest => vec![document::removal::<Project>(&state, &id.key())],
    };
    write(&log, commands).await
}
