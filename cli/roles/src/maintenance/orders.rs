//! Executes a command from the leader.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use roadstead_agent::diagnostics;
use roadstead_client::proto::maintenance::order::Kind;
use roadstead_client::proto::maintenance::{Answer, Order};
use roadstead_client::spawn_blocking;
use roadstead_server::backup::store_part;
use tokio::sync::mpsc;
use tokio::time::sleep;
use tracing::{error, info, warn};

use super::{Maintenance, Role, host_command};
use crate::program::{self, Programs};

/// Time for the response to be sent before an action that breaks the connection.
const HEAD_START: Duration = Duration::from_millis(200);
const MAX_FAULT_DURATION: Duration = Duration::from_mins(2);
const MAX_TRIAL_DURATION: Duration = Duration::from_hours(1);

/// An action that breaks the connection, and so runs after the response is sent.
enum FollowUp {
    Restart,
    Crash(Duration),
    CutNetwork(Duration),
}

impl Maintenance {
    pub(super) async fn carry_out(self: Arc<Self>, order: Order, answers: mpsc::Sender<Answer>) {
        let mut answer = Answer {
            request_id: order.request_id,
            ..Answer::default()
        };
        let outcome = Box::pin(self.begin_order(order.kind, &mut answer)).await;
        if let Err(refusal) = &outcome {
            answer.refusal = format!("{refusal:#}");
        }
        // Ignore the error if the leader has disconnected.
        drop(answers.send(answer).await);
        drop(answers);

        let Ok(Some(follow_up)) = outcome else {
            return;
        };
        sleep(HEAD_START).await;
        match follow_up {
            FollowUp::Restart => self.restart(),
            FollowUp::Crash(pause) => {
                warn!(?pause, "restarting this process for a drill");
                let Err(failure) = program::exec_installed(pause);
                error!(
                    error = roadstead_client::with_causes(&failure),
                    "the drill failed to restart this process"
                );
            }
            FollowUp::CutNetwork(time) => {
                warn!(?time, "isolating this host for a drill");
                if let Err(error) = diagnostics::cut_network(time).await {
                    error!(
                        error = roadstead_client::with_causes(&*error),
                        "the drill cannot change the firewall"
                    );
                }
            }
        }
    }

    /// Executes a command, and adds its result to `answer`.
    async fn begin_order(
        &self,
        kind: Option<Kind>,
        answer: &mut Answer,
    ) -> anyhow::Result<Option<FollowUp>> {
        let mut follow_up = None;
        match kind.context("its version is too old to support this command")? {
            Kind::Inspect(inspect) => answer.facts = Some(self.facts(&inspect).await?),
            Kind::RenewCertificate(_) => self.renew_now.notify_one(),
            Kind::SendProgram(part) => {
                self.with_programs(move |programs| programs.receive(part.offset, &part.data))
                    .await?;
            }
            Kind::TryProgram(trial) => {
                let seconds = within(trial.seconds, MAX_TRIAL_DURATION)?.as_secs();
                info!(digest = trial.digest, seconds, "trying another program");
                self.with_programs(move |programs| programs.begin_trial(&trial.digest, seconds))
                    .await?;
                follow_up = Some(FollowUp::Restart);
            }
            Kind::KeepProgram(keep) => {
                let was_on_trial = self
                    .with_programs(move |programs| programs.keep(&keep.digest))
                    .await?;
                // Restart to replace the process that supervised the trial. A load balancer has no such process.
                let restarts = was_on_trial && !matches!(self.role, Role::LoadBalancer);
                follow_up = restarts.then_some(FollowUp::Restart);
            }
            Kind::UndoProgram(undo) => {
                let is_running = self.with_programs(move |programs| programs.undo(&undo.digest));
                follow_up = is_running.await?.then_some(FollowUp::Restart);
            }
            Kind::Crash(crash) => {
                ensure!(self.programs()?.trial().is_none(), "it is being upgraded");
                ensure!(
                    !matches!(self.role, Role::LoadBalancer),
                    "load balancers do not take part in drills"
                );
                follow_up = Some(FollowUp::Crash(within(crash.seconds, MAX_FAULT_DURATION)?));
            }
            Kind::KillTask(kill) => {
                warn!(task = kill.task_id, "a drill kills a task");
                let killed = diagnostics::kill_task(self.agent()?, &kill.task_id);
                Box::pin(killed).await.map_err(|error| anyhow!(error))?;
            }
            Kind::RunHostCommand(order) => {
                let config = self.agent()?.clone();
                let status = spawn_blocking(move || host_command::run(&config, &order));
                answer.host_command = Some(status.await?);
            }
            Kind::DescribeHostTasks(_) => {
                let config = self.agent()?.clone();
                let tasks = spawn_blocking(move || diagnostics::task_details(&config)).await?;
                answer.tasks = tasks.map_err(|error| anyhow!(error))?;
            }
            Kind::StoreBackup(part) => {
                let directory = self.data_dir.clone();
                spawn_blocking(move || store_part(&directory, &part)).await??;
            }
            Kind::CutNetwork(cut) => {
                self.agent().and(self.programs())?;
                let time = within(cut.seconds, MAX_FAULT_DURATION)?;
                follow_up = Some(FollowUp::CutNetwork(time));
            }
        }
        Ok(follow_up)
    }

    fn programs(&self) -> anyhow::Result<&Programs> {
        self.programs
            .as_ref()
            .context("it is part of `ctl dev`, which you must stop and start manually")
    }

    pub(super) async fn with_programs<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Programs) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let programs = self.programs()?.clone();
        spawn_blocking(move || work(&programs)).await?
    }

    fn agent(&self) -> anyhow::Result<&roadstead_agent::Config> {
        match &self.role {
            Role::Agent(config) => Ok(config),
            Role::Server | Role::LoadBalancer => bail!("it is not an agent"),
        }
    }
}

fn within(seconds: u64, longest: Duration) -> anyhow::Result<Duration> {
    ensure!(
        seconds <= longest.as_secs(),
        "the duration must be at most {} s",
        longest.as_secs()
    );
    Ok(Duration::from_secs(seconds))
}
