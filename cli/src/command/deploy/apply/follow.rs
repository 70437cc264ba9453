//! Shows a release while the control plane runs it. Nothing here changes the cluster.

use std::collections::BTreeSet;
use std::future::pending;
use std::time::{Duration, Instant};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format, terminal};
use roadstead_client::proto::console::{GetReleaseRequest, Release, ReleaseStep, releases_rpc};
use roadstead_client::proto::ecs::Service;
use serde::Serialize;
use tokio::time::sleep;

use super::outcome;
use crate::command::deploy::service::{self, safety};
use crate::command::deploy::task;
use crate::rollout::{self, Receipt, Rollout, Watch};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The same while a deployment is on the screen, which has its own stream.
const SLOW_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A shorter wait is not worth a message.
const QUIET_WAIT: Duration = Duration::from_secs(2);
const RECONNECT_TIMEOUT: Duration = Duration::from_mins(2);

#[derive(Debug, Serialize)]
pub(super) struct Followed {
    pub(super) service: String,
    #[serde(flatten)]
    pub(super) receipt: Receipt,
}

pub(super) struct Follower<'a> {
    pub(super) connection: &'a Connection,
    /// With `None`, it returns when only deployments and the final steps remain.
    pub(super) watch: Option<Watch>,
    pub(super) rollouts: Vec<Followed>,
}

impl<'a> Follower<'a> {
    pub(super) fn new(connection: &'a Connection, watch: Option<Watch>) -> Self {
        Self {
            connection,
            watch,
            rollouts: Vec::new(),
        }
    }

    /// Follows a release, and keeps `release` up to date.
    pub(super) async fn release(&mut self, release: &mut Release) -> Result<(), Error> {
        let message = format!("stopped watching; {}", outcome::continues(release));
        let followed = tokio::select! {
            followed = Box::pin(self.steps(release)) => followed,
            _ = tokio::signal::ctrl_c() => Err(Error::Interrupted(String::new())),
        };
        match followed {
            Err(Error::Interrupted(_)) => Err(Error::Interrupted(message)),
            Err(error) => Err(error),
            Ok(()) => outcome::judge(self.connection, release).await,
        }
    }

    /// Follows the unfinished deployments of the services that the plan leaves as they are.
    pub(super) async fn unchanged(&mut self, changes: &[ReleaseStep]) -> Result<(), Error> {
        let unfinished = changes.iter().filter(|change| change.deployment.is_some());
        self.watch_all(unfinished.map(to_rollout).collect()).await
    }

    /// Follows the newest deployment of each service.
    pub(super) async fn deployments(&mut self, services: &[Service]) -> Result<(), Error> {
        self.watch_all(services.iter().map(rollout::primary).collect())
            .await
    }

    async fn watch_all(&mut self, rollouts: Vec<Rollout>) -> Result<(), Error> {
        let Some(watch) = self.watch else {
            return Ok(());
        };
        for rollout in rollouts {
            let (receipt, outcome) =
                rollout::watch_until(self.connection, &rollout, watch, Box::pin(pending())).await;
            self.rollouts.push(Followed {
                service: rollout.service,
                receipt,
            });
            outcome?;
        }
        Ok(())
    }

    async fn steps(&mut self, release: &mut Release) -> Result<(), Error> {
        for index in 0..release.steps.len() {
            if self.watch.is_none()
                && release.steps[index].is_final()
                && release.steps.iter().any(|step| step.status() == "RUNNING")
            {
                break;
            }
            self.wait(release, &|release| {
                release.steps[index].status() != "PENDING"
            })
            .await?;
            match release.steps[index].kind() {
                "job" => self.job(release, index).await?,
                "service" if release.steps[index].task_definition.is_some() => {
                    self.service(release, &release.steps[index]).await?;
                }
                _ => {}
            }
        }
        if self.watch.is_some() {
            // A release that has succeeded runs again if a service fails its probation.
            *release = fetch(self.connection, release).await?;
            self.wait(release, &|release| release.status() != "RUNNING")
                .await?;
        }
        if let ("ROLLING_BACK", Some(failure)) = (release.status(), release.failures.first()) {
            eprintln!(
                "{} {} failed; rolling back {}",
                failure.kind(),
                terminal::line(failure.name()),
                outcome::title(release)
            );
        }
        if self.watch.is_some() {
            self.wait(release, &|release| release.status() != "ROLLING_BACK")
                .await?;
        }
        Ok(())
    }

    async fn job(&self, release: &mut Release, index: usize) -> Result<(), Error> {
        let mut shown = BTreeSet::new();
        loop {
            let step = &release.steps[index];
            for task in &step.tasks {
                if shown.insert(task.clone()) {
                    eprintln!(
                        "running job {}{}",
                        step.task_definition(),
                        if shown.len() > 1 { " again" } else { "" }
                    );
                    if self.connection.format == Format::Table {
                        only_local(Box::pin(task::wait::show_job(self.connection, task)).await)?;
                    }
                }
            }
            if !["PENDING", "RUNNING"].contains(&step.status()) {
                return Ok(());
            }
            let step = step.clone();
            self.wait(release, &|release| release.steps[index] != step)
                .await?;
        }
    }

    async fn service(&mut self, release: &Release, step: &ReleaseStep) -> Result<(), Error> {
        let connection = self.connection;
        let described = service::describe(connection, &[step.name().to_owned()]).await;
        let described = described
            .ok()
            .and_then(|mut response| response.services.pop());
        safety::print_warnings(described.as_ref().filter(|_| step.deployment.is_some()));
        let (receipt, outcome) = match (self.watch, described) {
            (Some(watch), _) if step.deployment.is_some() => {
                let has_failed = async {
                    loop {
                        sleep(SLOW_POLL_INTERVAL).await;
                        if !fetch(connection, release).await.is_ok_and(|release| {
                            ["RUNNING", "SUCCEEDED"].contains(&release.status())
                        }) {
                            break;
                        }
                    }
                };
                rollout::watch_until(connection, &to_rollout(step), watch, Box::pin(has_failed))
                    .await
            }
            (Some(_), Some(service)) => rollout::without_deployment(connection.format, &service),
            _ => return Ok(()),
        };
        self.rollouts.push(Followed {
            service: step.name().to_owned(),
            receipt,
        });
        only_local(outcome)
    }

    /// Polls until the condition holds, and prints the reason for a long wait.
    async fn wait(
        &self,
        release: &mut Release,
        is_over: &dyn Fn(&Release) -> bool,
    ) -> Result<(), Error> {
        let (began, mut announced, mut pause) = (Instant::now(), None, Duration::ZERO);
        while !is_over(release) {
            sleep(std::mem::replace(&mut pause, POLL_INTERVAL)).await;
            *release = fetch(self.connection, release).await?;
            if let Some(reason) = &release.waiting_for
                && began.elapsed() > QUIET_WAIT
                && announced != release.waiting_for
                && !is_over(release)
                && self.connection.format == Format::Table
            {
                output::write_line(&format!("waiting for {reason}"))?;
                announced = Some(reason.clone());
            }
        }
        Ok(())
    }
}

fn to_rollout(step: &ReleaseStep) -> Rollout {
    Rollout {
        service: step.name().to_owned(),
        deployment: step.deployment().to_owned(),
        task_definition: step.task_definition().to_owned(),
    }
}

/// Keeps only the errors of this process. The release itself reports whether a job or a deployment has failed.
fn only_local(outcome: Result<(), Error>) -> Result<(), Error> {
    match outcome {
        Err(Error::Interrupted(_) | Error::Output(_)) => outcome,
        _ => Ok(()),
    }
}

/// Reads a release again, and outlasts an election or a restart of the servers.
pub(super) async fn fetch(connection: &Connection, known: &Release) -> Result<Release, Error> {
    let request = GetReleaseRequest {
        cluster: connection.cluster.clone(),
        project: known.project.clone(),
        number: known.number,
    };
    let gone = || {
        Error::InvalidInput(format!(
            "{} no longer exists; the project was deleted, or the control plane was restored from a backup",
            outcome::title(known)
        ))
    };
    let began = Instant::now();
    loop {
        match connection.call(releases_rpc::GetRelease, &request).await {
            Ok(release)
                if (release.created_at, release.steps.len())
                    == (known.created_at, known.steps.len()) =>
            {
                return Ok(release);
            }
            Ok(_) => return Err(gone()),
            Err(Error::Rejected { exception, .. }) if exception == "ResourceNotFoundException" => {
                return Err(gone());
            }
            Err(error @ Error::Rejected { .. }) => return Err(error),
            Err(_) if began.elapsed() < RECONNECT_TIMEOUT => sleep(SLOW_POLL_INTERVAL).await,
            Err(error) => {
                return Err(Error::NotReady(format!(
                    "{error}; {}",
                    outcome::continues(known)
                )));
            }
        }
    }
}
