//! Executes a command from the leader.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use roadstead_client::proto::console::RoleFacts;
use roadstead_client::proto::maintenance::order::Kind;
use roadstead_client::proto::maintenance::{Answer, HostCommandStatus, HostTaskDetails, Order};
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

/// The outcome of a successful command.
enum CommandOutcome {
    Nothing,
    Facts(Box<RoleFacts>),
    HostCommand(HostCommandStatus),
    Tasks(Vec<HostTaskDetails>),
    /// This action and the following ones run after the response is sent.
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
        let mut done = Box::pin(self.begin_order(order.kind))
            .await
            .unwrap_or_else(|refusal| {
                answer.refusal = format!("{refusal:#}");
                CommandOutcome::Nothing
            });
        if let CommandOutcome::Facts(facts) = &mut done {
            answer.facts = Some(std::mem::take(facts));
        } else if let CommandOutcome::HostCommand(status) = &mut done {
            answer.host_command = Some(std::mem::take(status));
        } else if let CommandOutcome::Tasks(tasks) = &mut done {
            answer.tasks = std::mem::take(tasks);
        }
        // Ignore the error if the leader has disconnected.
        drop(answers.send(answer).await);
        drop(answers);
        sleep(HEAD_START).await;
        match done {
            CommandOutcome::Nothing
            | CommandOutcome::Facts(_)
            | CommandOutcome::HostCommand(_)
            | CommandOutcome::Tasks(_) => {}
            CommandOutcome::Restart => self.restart(),
            CommandOutcome::Crash(pause) => {
                warn!(?pause, "restarting this process for a drill");
                let Err(failure) = program::exec_installed(pause);
                error!(
                    error = roadstead_client::with_causes(&failure),
                    "the drill failed to restart this process"
                );
            }
            CommandOutcome::CutNetwork(time) => {
                warn!(?time, "isolating this host for a drill");
                if let Err(error) = roadstead_agent::diagnostics::cut_network(time).await {
                    error!(
                        error = roadstead_client::with_causes(&*error),
                        "the drill cannot change the firewall"
                    );
                }
            }
        }
    }

    async fn begin_order(&self, kind: Option<Kind>) -> anyhow::Result<CommandOutcome> {
        let restart_if = |restarts| {
            if restarts {
                CommandOutcome::Restart
            } else {
                CommandOutcome::Nothing
            }
        };
        Ok(
            match kind.context("its version is too old to support this command")? {
                Kind::Inspect(inspect) => {
                    CommandOutcome::Facts(Box::new(self.facts(&inspect).await?))
                }
                Kind::RenewCertificate(_) => {
                    self.renew_now.notify_one();
                    CommandOutcome::Nothing
                }
                Kind::SendProgram(part) => {
                    self.with_programs(move |programs| programs.receive(part.offset, &part.data))
                        .await?;
                    CommandOutcome::Nothing
                }
                Kind::TryProgram(trial) => {
                    let seconds = within(trial.seconds, MAX_TRIAL_DURATION)?.as_secs();
                    info!(digest = trial.digest, seconds, "trying another program");
                    self.with_programs(move |programs| {
                        programs.begin_trial(&trial.digest, seconds)
                    })
                    .await?;
                    CommandOutcome::Restart
                }
                Kind::KeepProgram(keep) => {
                    let was_on_trial = self
                        .with_programs(move |programs| programs.keep(&keep.digest))
                        .await?;
                    // Restart to replace the process that supervised the trial. A load balancer has no such process.
                    restart_if(was_on_trial && !matches!(self.role, Role::LoadBalancer))
                }
                Kind::UndoProgram(undo) => restart_if(
                    self.with_programs(move |programs| programs.undo(&undo.digest))
                        .await?,
                ),
                Kind::Crash(crash) => {
                    ensure!(self.programs()?.trial().is_none(), "it is being upgraded");
                    ensure!(
                        !matches!(self.role, Role::LoadBalancer),
                        "load balancers do not take part in drills"
                    );
                    CommandOutcome::Crash(within(crash.seconds, MAX_FAULT_DURATION)?)
                }
                Kind::KillTask(kill) => {
                    warn!(task = kill.task_id, "a drill kills a task");
                    Box::pin(roadstead_agent::diagnostics::kill_task(
                        self.agent()?,
                        &kill.task_id,
                    ))
                    .await
                    .map_err(|error| anyhow!(error))?;
                    CommandOutcome::Nothing
                }
                Kind::RunHostCommand(order) => {
                    let config = self.agent()?.clone();
                    CommandOutcome::HostCommand(
                        roadstead_client::spawn_blocking(move || {
                            host_command::run(&config, &order)
                        })
                        .await?,
                    )
                }
                Kind::DescribeHostTasks(_) => {
                    let config = self.agent()?.clone();
                    let read = move || roadstead_agent::diagnostics::task_details(&config);
                    let tasks = roadstead_client::spawn_blocking(read).await?;
                    CommandOutcome::Tasks(tasks.map_err(|error| anyhow!(error))?)
                }
                Kind::StoreBackup(part) => {
                    let directory = self.data_dir.clone();
                    roadstead_client::spawn_blocking(move || store_part(&directory, &part))
                        .await??;
                    CommandOutcome::Nothing
                }
                Kind::CutNetwork(cut) => {
                    self.agent().and(self.programs())?;
                    CommandOutcome::CutNetwork(within(cut.seconds, MAX_FAULT_DURATION)?)
                }
            },
        )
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
        roadstead_client::spawn_blocking(move || work(&programs)).await?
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
