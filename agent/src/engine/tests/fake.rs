//! A fake container runtime.
//!
//! Containers are timers whose behaviour is configured per image. By default, they run until stopped. Clones share one
//! simulated host, so a test can drop an agent and let another adopt its containers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use roadstead_client::proto::ecs::ContainerDefinition;
use tokio::sync::watch;

use crate::runtime::{Launch, Runtime, RuntimeError};
use crate::task::health::{Probe, ProbeResult};
use crate::task::{Attachment, ContainerId, ContainerProgress, Exit, Image, TaskId};

const SIGTERM: i32 = 15;
const SIGKILL: i32 = 9;

/// How the containers of an image behave.
#[derive(Debug, Clone, Default)]
pub(super) struct Behaviour {
    /// Makes pulls fail with this error.
    pub(super) pull_error: Option<String>,
    /// Makes starts fail with this error.
    pub(super) start_error: Option<String>,
    pub(super) start_takes: Duration,
    /// Makes the container exit after a delay.
    pub(super) exits: Option<(Duration, Exit)>,
    pub(super) ignores_stop_signal: bool,
    /// Simulates OOM kills of processes other than the main one.
    pub(super) had_kills_for_memory: bool,
    /// Makes health checks fail.
    pub(super) sick: bool,
}

#[derive(Debug, Default)]
struct Machine {
    reachable: bool,
    images: BTreeMap<String, Behaviour>,
    containers: BTreeMap<ContainerId, (Behaviour, watch::Sender<Option<Exit>>)>,
    launches: usize,
}

/// A simulated host.
#[derive(Debug, Clone)]
pub(super) struct Fake {
    machine: Arc<Mutex<Machine>>,
}

impl Default for Fake {
    fn default() -> Self {
        let machine = Machine {
            reachable: true,
            ..Machine::default()
        };
        Self {
            machine: Arc::new(Mutex::new(machine)),
        }
    }
}

impl Fake {
    /// Sets the behaviour of an image's future containers.
    pub(super) fn behave(&self, image: &str, behaviour: Behaviour) {
        self.machine
            .lock()
            .images
            .insert(image.to_owned(), behaviour);
    }

    /// Makes the runtime reachable or unreachable. Containers are unaffected.
    pub(super) fn reachable(&self, reachable: bool) {
        self.machine.lock().reachable = reachable;
    }

    /// Simulates the exit of a container's process.
    pub(super) fn exit(&self, id: &ContainerId, exit: Exit) {
        if let Some((_, ended)) = self.machine.lock().containers.get(id) {
            ended.send_replace(Some(exit));
        }
    }

    /// Returns the running containers.
    #[must_use]
    pub(super) fn running(&self) -> Vec<ContainerId> {
        let machine = self.machine.lock();
        let running = machine.containers.iter();
        let running = running.filter(|(_, (_, ended))| ended.borrow().is_none());
        running.map(|(id, _)| id.clone()).collect()
    }

    /// Returns how many processes have ever been started.
    #[must_use]
    pub(super) fn launches(&self) -> usize {
        self.machine.lock().launches
    }

    fn ask(&self) -> Result<MutexGuard<'_, Machine>, RuntimeError> {
        let machine = self.machine.lock();
        if machine.reachable {
            Ok(machine)
        } else {
            Err(RuntimeError::Unavailable("connection refused".into()))
        }
    }
}

impl Runtime for Fake {
    async fn restore(
        &self,
        _kept: &BTreeMap<ContainerId, Attachment>,
    ) -> Result<BTreeMap<ContainerId, ContainerProgress>, RuntimeError> {
        let machine = self.ask()?;
        let found = machine.containers.keys();
        Ok(found
            .map(|id| (id.clone(), ContainerProgress::Begun))
            .collect())
    }

    async fn pull(
        &self,
        _id: &ContainerId,
        definition: &ContainerDefinition,
        _requested_at: Instant,
    ) -> Result<Image, RuntimeError> {
        let image = definition.image.as_deref().unwrap_or_default();
        let behaviour = self.ask()?.images.get(image).cloned().unwrap_or_default();
        match behaviour.pull_error {
            Some(cause) => Err(RuntimeError::Pull {
                image: image.to_owned(),
                cause: cause.into(),
            }),
            None => Ok(Image {
                digest: format!("sha256:{image}"),
                stop_signal: SIGTERM,
                pull_error: None,
                health_check: None,
                volumes: Vec::new(),
            }),
        }
    }

    async fn launch(&self, launch: &Launch) -> Result<(), RuntimeError> {
        let image = launch.container.definition.image.clone();
        let image = image.unwrap_or_default();
        let behaviour = self.ask()?.images.get(&image).cloned().unwrap_or_default();
        tokio::time::sleep(behaviour.start_takes).await;
        if let Some(cause) = behaviour.start_error.clone() {
            return Err(RuntimeError::Start {
                container: launch.id.clone(),
                cause: cause.into(),
            });
        }
        let mut machine = self.ask()?;
        if machine.containers.contains_key(&launch.id) {
            return Ok(());
        }
        machine.launches += 1;
        let (ended, _) = watch::channel(None);
        if let Some((after, exit)) = behaviour.exits {
            let ended = ended.clone();
            tokio::spawn(async move {
                tokio::time::sleep(after).await;
                ended.send_if_modified(|last| last.is_none() && last.replace(exit).is_none());
            });
        }
        machine
            .containers
            .insert(launch.id.clone(), (behaviour, ended));
        Ok(())
    }

    async fn wait(&self, id: &ContainerId) -> Exit {
        let ended = self
            .machine
            .lock()
            .containers
            .get(id)
            .map(|(_, e)| e.subscribe());
        let Some(mut ended) = ended else {
            return Exit::Vanished;
        };
        let exit = ended.wait_for(Option::is_some).await;
        exit.ok().and_then(|exit| *exit).unwrap_or(Exit::Vanished)
    }

    async fn signal(&self, id: &ContainerId, signal: i32) -> Result<(), RuntimeError> {
        if let Some((behaviour, ended)) = self.ask()?.containers.get(id)
            && (signal == SIGKILL || !behaviour.ignores_stop_signal)
        {
            let code = 128 + signal;
            let exit = Exit::Code {
                code,
                out_of_memory: (signal == SIGKILL && behaviour.had_kills_for_memory)
                    .then_some(crate::task::OutOfMemory::OwnLimit),
            };
            ended.send_if_modified(|last| last.is_none() && last.replace(exit).is_none());
        }
        Ok(())
    }

    async fn probe(
        &self,
        id: &ContainerId,
        _namespace: Option<&ContainerId>,
        _probe: &Probe,
        _timeout: Duration,
    ) -> Result<ProbeResult, RuntimeError> {
        let machine = self.ask()?;
        let container = machine.containers.get(id);
        Ok(match container {
            Some((behaviour, _)) if !behaviour.sick => ProbeResult::Passed,
            Some(_) | None => ProbeResult::Failed("exit code 1: sick".to_owned()),
        })
    }

    async fn process_id(&self, _id: &ContainerId) -> Result<Option<u32>, RuntimeError> {
        Ok(None)
    }

    async fn release(&self, id: &ContainerId, _network: &Attachment) -> Result<(), RuntimeError> {
        self.ask()?.containers.remove(id);
        Ok(())
    }

    async fn remove(&self, task: &TaskId, containers: usize) -> Result<(), RuntimeError> {
        let mut machine = self.ask()?;
        for index in 0..containers {
            machine.containers.remove(&ContainerId::new(task, index));
        }
        Ok(())
    }
}
