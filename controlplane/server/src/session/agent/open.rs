//! An established agent session: sends changes and handles the agent's messages.

use std::collections::HashSet;
use std::sync::Arc;

use roadstead_core::Command;
use roadstead_core::fitness::ports::unchecked_service;
use roadstead_core::id::{ContainerInstanceId, TaskId};
use roadstead_core::plan::architecture;
use roadstead_core::state::container_instance::{
    HostLoad, InstanceCondition, InstanceStatus, Shortage,
};
use roadstead_core::state::registry::RegistrySettings;
use roadstead_core::state::task::TaskStateChange;
use roadstead_proto::agent::agent_instruction::Instruction;
use roadstead_proto::agent::agent_message::Message;
use roadstead_proto::agent::{AgentInstruction, AgentMessage, TaskReport};
use roadstead_proto::pull_failure::PullFailure;
use tokio::sync::{Notify, mpsc, watch};
use tokio_stream::{Stream, StreamExt};
use tonic::Status;

use crate::leader::LeaderTerm;
use crate::network::{self, ViewReceiver};
use crate::raft::log::{Endpoints, Log};
use crate::session::{agent_convert, agent_secrets, agent_volumes};
use crate::{actions, clock, error};

pub(super) struct Session<L> {
    pub(super) log: Arc<L>,
    pub(super) leader_term: Arc<LeaderTerm>,
    pub(super) secrets: Option<Arc<agent_secrets::SecretSources>>,
    pub(super) id: ContainerInstanceId,
    pub(super) instructions: mpsc::Sender<AgentInstruction>,
    pub(super) changed: Arc<Notify>,
    /// The version of the desired set that was sent last, with the servers and the registry's settings.
    pub(super) sent: Option<(u64, Endpoints, Arc<RegistrySettings>)>,
    /// The tasks of the agent's last set.
    pub(super) known: HashSet<TaskId>,
    pub(super) views: ViewReceiver,
    pub(super) sent_view: network::SentView,
}

impl<L: Log> Session<L> {
    pub(super) async fn run<S>(mut self, mut messages: S) -> Result<(), Status>
    where
        S: Stream<Item = Result<AgentMessage, Status>> + Unpin,
    {
        let mut servers = self.log.servers();
        // Wait for a turn, because all agents connect to a new leader at once, each with a full task report.
        self.leader_term.presence.queue_task_update(&self.id);
        let waiting = self.leader_term.presence.keep_waiting(&self.id);
        self.changed.notified().await;
        drop(waiting);
        let mut is_current = false;
        loop {
            self.send_view_if_changed().await?;
            is_current = is_current || self.send_if_changed(&mut servers).await?;
            tokio::select! {
                // Check for changes first, so that a constant stream of messages cannot starve updates.
                biased;
                () = self.changed.notified() => is_current = false,
                changed = servers.changed() => {
                    changed.map_err(|_| Status::unavailable("the server stops"))?;
                    self.leader_term.presence.queue_task_update(&self.id);
                }
                Ok(()) = self.views.changed() => self.views.mark_changed(),
                message = messages.next() => match message.transpose()? {
                    Some(message) => self.receive(message).await?,
                    None => return Ok(()),
                },
            }
        }
    }

    /// Returns whether the agent is fully up to date.
    async fn send_if_changed(
        &mut self,
        servers: &mut watch::Receiver<Endpoints>,
    ) -> Result<bool, Status> {
        let state = self.log.newest();
        let Some(instance) = state.container_instances.get(&self.id) else {
            return Err(Status::not_found("the container instance is gone"));
        };
        let named = Arc::clone(&servers.borrow_and_update());
        let current = Some((
            instance.desired_version,
            Arc::clone(&named),
            Arc::clone(&state.registry.settings),
        ));
        // A container that started before the first view would not know the resolver.
        if self.sent == current || (!self.sent_view.exists() && state.member(&self.id).is_some()) {
            return Ok(self.sent == current);
        }
        let mut desired =
            agent_convert::desired_tasks(&state, &self.id, named.to_vec(), &self.known);
        let defined = desired.tasks.iter().map(|task| &task.task_id);
        self.known = defined
            .chain(&desired.running_task_ids)
            .map(TaskId::new)
            .collect();
        let complete = match &self.secrets {
            Some(sources) => agent_secrets::add(&mut desired, &state, sources).await,
            None => true,
        };
        // If a secret was temporarily unavailable, retry on the next iteration, which the agent's heartbeat soon
        // triggers.
        self.sent = current.filter(|_| complete);
        self.send(Instruction::Desired(desired)).await?;
        Ok(complete)
    }

    async fn send_view_if_changed(&mut self) -> Result<(), Status> {
        let view = {
            let view = self.views.borrow_and_update();
            view.as_ref().filter(|_| view.has_changed()).cloned()
        };
        let Some(view) = view else { return Ok(()) };
        let view = view.into_message(&self.id, &mut self.sent_view);
        self.send(Instruction::Network(view)).await
    }

    async fn write(&self, command: Command) -> Result<(), Status> {
        let write = Box::pin(self.log.write(command));
        let outcome = self.leader_term.presence.write(&self.id, write).await?;
        outcome.map_err(|rejection| error::rejected(&rejection))
    }

    async fn send(&self, instruction: Instruction) -> Result<(), Status> {
        let instruction = AgentInstruction {
            instruction: Some(instruction),
        };
        // The channel is bounded, and an agent that stops reading only blocks its own session.
        let sent = self.instructions.send(instruction).await;
        sent.map_err(|_| Status::cancelled("the agent has hung up"))
    }

    async fn receive(&mut self, message: AgentMessage) -> Result<(), Status> {
        self.leader_term.presence.record_agent_message(&self.id);
        match message.message {
            Some(Message::Report(report)) => self.report(report).await,
            Some(Message::VolumeJobs(reports)) => {
                Box::pin(self.report_volume_jobs(reports.jobs)).await
            }
            Some(Message::Heartbeat(heartbeat)) => {
                if heartbeat.leaving {
                    self.leader_term.presence.agent_leaves(&self.id);
                }
                let report = heartbeat.network.as_ref();
                self.leader_term.network.note_report(&self.id, report);
                if let Some(report) = report {
                    self.leader_term
                        .presence
                        .note_responses(&self.log.newest(), &self.id, report);
                }
                if report.is_some()
                    && let Some(command) =
                        network::report::of_host(&self.log.newest(), &self.id, report)
                {
                    self.write(command).await?;
                }
                self.note_conditions(heartbeat.disk_pressure, heartbeat.load.unwrap_or_default())
                    .await;
                if !heartbeat.end_notice.is_empty() {
                    self.drain(heartbeat.end_notice).await?;
                }
                Ok(())
            }
            Some(Message::Register(_)) | None => Err(Status::invalid_argument(
                "a session registers once, with its first message",
            )),
        }
    }

    async fn note_conditions(&self, disk_pressure: bool, load: roadstead_proto::agent::HostLoad) {
        let shortages = [
            (load.lacks_memory, Shortage::Memory),
            (load.lacks_processes, Shortage::Processes),
            (load.lacks_connections, Shortage::Connections),
        ];
        let load = HostLoad {
            excess_memory_mib: load.excess_memory_mib,
            shortage: shortages
                .into_iter()
                .find_map(|(lacks, shortage)| lacks.then_some(shortage)),
        };

        let changes = self
            .log
            .newest()
            .container_instances
            .get(&self.id)
            .map(|known| {
                [
                    (known.disk_pressure != disk_pressure)
                        .then_some(InstanceCondition::DiskPressure(disk_pressure)),
                    (known.load != load).then_some(InstanceCondition::Load(load)),
                ]
            });
        for condition in changes.unwrap_or_default().into_iter().flatten() {
            let command = Command::ReportInstanceCondition {
                id: self.id.clone(),
                condition,
            };
            // The next heartbeat retries.
            drop(self.write(command).await);
        }
    }

    /// Drains the instance after a termination notice from its host.
    async fn drain(&self, notice: String) -> Result<(), Status> {
        let state = self.log.newest();
        let instance = state.container_instances.get(&self.id);
        // Also override a drain caused by a failed daemon, which would otherwise end automatically.
        if instance.is_none_or(|instance| !instance.is_in_service()) {
            return Ok(());
        }
        let command = Command::SetContainerInstanceStatus {
            id: self.id.clone(),
            status: InstanceStatus::Draining,
        };
        let author = format!("the host's end notice: {}", agent_convert::bounded(notice));
        actions::by(author, self.write(command)).await
    }

    /// Sends a task to another host if its image does not support the CPU architecture of this one.
    async fn correct_architecture(&self, change: &TaskStateChange, unsupported: &[String]) {
        let command =
            architecture::correction(&self.log.newest(), change, unsupported, clock::now());
        if let Some(command) = command {
            // If the write is rejected, the task fails with the agent's reason.
            drop(self.write(command).await);
        }
    }

    async fn report_volume_jobs(
        &self,
        reports: Vec<roadstead_proto::agent::VolumeJobReport>,
    ) -> Result<(), Status> {
        let state = self.log.newest();
        self.leader_term
            .volume_jobs
            .lock()
            .retain(|id, _| state.storage.jobs.contains_key(id));
        for report in reports {
            let Some(job) = state
                .storage
                .jobs
                .get(&report.id)
                .filter(|job| job.host == self.id)
            else {
                continue;
            };
            match agent_volumes::reported_change(job, &report) {
                // The agent repeats its report until the job has left its list.
                Some(change) => drop(self.write(change.at(clock::now())).await),
                None => drop(
                    self.leader_term
                        .volume_jobs
                        .lock()
                        .insert(report.id, report),
                ),
            }
        }
        Ok(())
    }

    async fn report(&mut self, report: TaskReport) -> Result<(), Status> {
        for change in agent_volumes::lifted_fences(&self.log.newest(), &self.id, &report) {
            Box::pin(self.write(change.at(clock::now()))).await?;
        }
        let mut changes = Vec::new();
        for observed in report.tasks {
            let unsupported: Vec<_> = observed
                .containers
                .iter()
                .filter(|container| {
                    container.pull_failure() == Some(PullFailure::UnsupportedArchitecture)
                })
                .map(|container| container.name.clone())
                .collect();
            let change = agent_convert::task_state_change(&self.id, observed)?;
            if !unsupported.is_empty() {
                Box::pin(self.correct_architecture(&change, &unsupported)).await;
            }
            changes.push(change);
        }
        let state = self.log.newest();
        // The agent may still report tasks that stopped long ago, or that have moved to another host.
        changes.retain_mut(|change| {
            let task = state.tasks.get(&change.task);
            // An agent that has adopted a task does not know whether load balancers check it.
            change.ports.take_if(|_| {
                task.and_then(|task| unchecked_service(&state, task))
                    .is_none()
            });
            task.is_some_and(|task| task.container_instance == self.id && task.changed_by(change))
        });
        for change in &mut changes {
            state.explain_forgotten_stop(change);
        }
        // Do not keep an outdated snapshot in memory while the write waits.
        drop(state);
        if changes.is_empty() {
            return Ok(());
        }
        let command = Command::SubmitTaskStateChanges {
            changes,
            at: clock::now(),
        };
        self.write(command).await
    }
}
