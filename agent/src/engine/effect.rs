//! Turns an action into a future that executes it.
//!
//! Expensive actions have concurrency limits. Launches are limited so that runc processes do not contend for CPU.
//! Releases and removals have a separate, lower limit, so that cleanup never delays launches.

use std::future::Future;
use std::num::NonZero;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::{OptionFuture, join, join_all};
use roadstead_client::with_causes;
use tokio::sync::{Semaphore, SemaphorePermit};
use tracing::warn;

use super::{Engine, now, serving, waits};
use crate::engine::allocation::{AllocationError, Allocations};
use crate::engine::plan::Action;
use crate::engine::role::RolePrefetch;
use crate::file::FileError;
use crate::logs::firelens;
use crate::network::is_free;
use crate::network::names::{self, Names};
use crate::network::sockets::Sockets;
use crate::runtime::{Launch, Runtime, RuntimeError};
use crate::task::health::{ProbeResult, ports, status};
use crate::task::readiness::Ports;
use crate::task::{Exit, Image, NetworkMode, Now, Protocol, Task};

/// The result of an action.
#[derive(Debug)]
pub(super) enum Outcome {
    Exited(Exit),
    /// Contains the number of connections that are still in use.
    Drained(u32),
    /// Contains the time that one command took, and its failure, if there was one.
    RanPreStop(Duration, Option<String>),
    Signalled(Result<(), RuntimeError>),
    Pulled(Vec<Result<Image, RuntimeError>>),
    Launched(Result<(), RuntimeError>),
    Probed(Result<ProbeResult, RuntimeError>),
    /// Contains a warning if the ports accept no connections.
    CheckedPorts(Option<String>),
    ListedPorts(Result<Ports, RuntimeError>),
    Released(Result<(), RuntimeError>),
    Removed(Result<(), RuntimeError>),
    Forgotten(Result<(), FileError>),
}

pub(super) type Effect = Pin<Box<dyn Future<Output = Outcome> + Send>>;

/// Concurrency limits for expensive effects.
#[derive(Debug, Clone)]
pub(super) struct Limits {
    launches: Arc<Semaphore>,
    probes: Arc<Semaphore>,
    cleanups: Arc<Semaphore>,
}

impl Default for Limits {
    fn default() -> Self {
        let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
        let limit = |permits| Arc::new(Semaphore::new(permits));
        Self {
            launches: limit(2 * cores),
            probes: limit(2 * cores),
            cleanups: limit(cores),
        }
    }
}

impl<R: Runtime> Engine<R> {
    /// Returns the future for an action, or `None` if it cannot start, in which case the task records the reason.
    /// `pass` is the start time shared by all actions in this pass.
    pub(super) fn effect(&mut self, action: &Action, pass: Now) -> Option<Effect> {
        let runtime = Arc::clone(&self.runtime);
        let limits = self.limits.clone();
        let task = self.tasks.get_mut(action.task())?;
        Some(match action {
            Action::Watch { container, .. } => {
                let id = task.container_id(*container);
                Box::pin(async move { Outcome::Exited(runtime.wait(&id).await) })
            }
            Action::Drain { .. } => {
                serving::drain(runtime, task, task.stopping.drain.clone()?, pass)
            }
            Action::PreStop { container, .. } => {
                let timeout = task.containers[*container].stop_timeout(self.settings.stop_timeout);
                serving::pre_stop(runtime, task, *container, timeout)?
            }
            Action::Signal {
                container, signal, ..
            } => {
                let (id, signal) = (task.container_id(*container), *signal);
                let drained = firelens::drained(&self.records, task, *container);
                Box::pin(async move {
                    drained.await;
                    Outcome::Signalled(runtime.signal(&id, signal).await)
                })
            }
            Action::Kill { container, .. } => {
                let id = task.container_id(*container);
                let kill = nix::sys::signal::Signal::SIGKILL as i32;
                Box::pin(async move { Outcome::Signalled(runtime.signal(&id, kill).await) })
            }
            Action::Pull { .. } => {
                // This is saved later. An interrupted pull starts again.
                task.pull_begins(pass);
                pull(runtime, task, pass.monotonic, self.roles.as_ref())
            }
            Action::Launch { container, .. } => {
                let launch = self.prepare(action, *container)?;
                Box::pin(async move {
                    let _permit = enter(&limits.launches).await;
                    Outcome::Launched(runtime.launch(&launch).await)
                })
            }
            Action::GiveUp { container, .. } => {
                task.give_up(*container, pass);
                self.dirty.insert(task.definition.id.clone());
                return None;
            }
            Action::Probe {
                container, status, ..
            } => {
                let id = task.container_id(*container);
                let namespace = match task.network_mode(*container) {
                    NetworkMode::Host => None,
                    _ => Some(task.namespace(*container)),
                };
                let container = &task.containers[*container];
                let (probe, timeout) = match status {
                    Some(kind) => (kind.probe(&container.definition)?, status::TIMEOUT),
                    None => container
                        .check()
                        .map(|check| (check.probe, check.timeout))?,
                };
                // A failover must not wait for the slow checks of other containers.
                let is_urgent = *status == Some(status::Kind::Primary);
                Box::pin(async move {
                    let _permit = if is_urgent {
                        None
                    } else {
                        Some(enter(&limits.probes).await)
                    };
                    let probed = runtime.probe(&id, namespace.as_ref(), &probe, timeout);
                    Outcome::Probed(probed.await)
                })
            }
            Action::CheckPorts { container, .. } => {
                let (id, mapped) = (
                    task.container_id(*container),
                    task.containers[*container].mapped_ports(),
                );
                Box::pin(async move {
                    let _permit = enter(&limits.cleanups).await;
                    let process = runtime.process_id(&id).await.ok().flatten();
                    let check = move || {
                        let sockets = Sockets::of_process(process?).ok()?;
                        ports::diagnose(&mapped, &sockets.listening(Protocol::Tcp).ok()?)
                    };
                    Outcome::CheckedPorts(
                        roadstead_client::spawn_blocking(check).await.ok().flatten(),
                    )
                })
            }
            Action::ListPorts { .. } => {
                let list = serving::list_ports(runtime, task);
                Box::pin(async move {
                    let _permit = enter(&limits.probes).await;
                    list.await
                })
            }
            Action::Release { container, .. } => {
                let id = task.container_id(*container);
                let network = task.attachment(*container);
                Box::pin(async move {
                    let _permit = enter(&limits.cleanups).await;
                    Outcome::Released(runtime.release(&id, &network).await)
                })
            }
            Action::Remove { task: id } => {
                let (id, containers) = (id.clone(), task.containers.len());
                let volumes = self.volumes.clone();
                Box::pin(async move {
                    let _permit = enter(&limits.cleanups).await;
                    let removed = runtime.remove(&id, containers).await;
                    if removed.is_ok() {
                        volumes.forget(&id).await;
                    }
                    Outcome::Removed(removed)
                })
            }
            Action::Forget { task: id } => {
                let (id, records) = (id.clone(), self.records.clone());
                Box::pin(async move {
                    let _permit = enter(&limits.cleanups).await;
                    Outcome::Forgotten(records.forget(&id))
                })
            }
        })
    }

    /// Explains why a task's containers must not start yet.
    fn obstacle(&self, task: &Task) -> Option<String> {
        let is_new = task
            .containers
            .iter()
            .all(|container| container.started_at == 0);
        let mut unknown = self.unknown.iter().filter_map(|id| self.tasks.get(id));
        self.volumes.conflict(task).or_else(|| {
            let other = unknown.find_map(|other| {
                waits::for_unknown_task(task, other)
                    .filter(|_| is_new && other.definition.id != task.definition.id)
            });
            other.or_else(|| {
                self.evictions
                    .wait(&task.definition, now().monotonic)
                    .filter(|_| is_new)
            })
        })
    }

    /// Allocates a container's address and ports, and persists them before any resource is created.
    fn prepare(&mut self, action: &Action, container: usize) -> Option<Launch> {
        let id = action.task();
        let places = self
            .left_alone
            .values()
            .flat_map(|task| task.places.values());
        let taken = Allocations::by(self.tasks.values()).and(places);
        let names = Names::from_tasks(&self.tasks);
        let obstacle = self.obstacle(self.tasks.get(id)?);
        let task = self.tasks.get_mut(id)?;
        // The task's volumes may have failed over while this host was down.
        if !self.is_synchronised
            && !task.definition.volume_generations.is_empty()
            && !task.containers[container].restarts
        {
            self.pause(action.clone());
            return None;
        }
        if let Some(reason) = obstacle {
            if task.containers[container].reason != reason {
                warn!(task = %id, reason, "a task is waiting");
                task.containers[container].reason = reason;
            }
            self.pause(action.clone());
            return None;
        }
        let mappings = &task.containers[container].definition.port_mappings;
        let mode = task.network_mode(container);
        let attached = match task.containers[container].network.clone() {
            // Reuse the allocation of an earlier launch attempt.
            Some(network) => Ok(network),
            None => {
                let shared = task.address().or(task.definition.assigned_address);
                let extensions = task.containers[container].definition.roadstead.as_ref();
                let host_ports = extensions.map_or(&[][..], |extensions| &extensions.host_ports);
                self.pool
                    .publish(host_ports, &taken, is_free)
                    .and_then(|published| {
                        let is_free = |protocol, port| {
                            !published.iter().any(|binding| binding.host_port == port)
                                && is_free(protocol, port)
                        };
                        let mut network =
                            self.pool.attach(mode, mappings, shared, &taken, is_free)?;
                        network.bindings.extend(published);
                        Ok(network)
                    })
            }
        };
        let network = match attached {
            Ok(network) => network,
            Err(AllocationError::Held(_)) => {
                self.pause(action.clone());
                return None;
            }
            Err(error) => {
                let reason = format!("CannotStartContainerError: {error}");
                task.launch_failed(container, reason, now());
                self.dirty.insert(id.clone());
                return None;
            }
        };
        let image = task.containers[container].image.clone()?;
        task.launch_begins(container, network.clone());
        let mut launch = Launch {
            id: task.container_id(container),
            task: task.definition.clone(),
            container: task.containers[container].clone(),
            image,
            network,
            namespace: task.namespace(container),
            joins: task.joins(container),
            directory: self.records.container(id, container),
            network_mode: mode,
            hosts: task.hosts(container),
            services: names::section(&names.lines(task, &task.containers[container])),
            volumes: self.volumes.mounts(task, container),
            cpu_shares: task.cpu_shares(),
            shares_with: task.shares_with(container),
        };
        let prepared = self
            .records
            .keep(task)
            .map_err(std::io::Error::other)
            .and_then(|()| firelens::prepare(&self.records, task, container));
        if let Err(error) = prepared.map(|mounts| launch.volumes.extend(mounts)) {
            // Without a record, the container could not be adopted after a restart. A full disk may stay full, so fail
            // the task and let its service try another host.
            let reason = with_causes(&error);
            warn!(task = %id, error = reason, "cannot launch without a record");
            let reason = format!("CannotCreateContainerError: {reason}");
            task.launch_failed(container, reason, now());
            self.dirty.insert(id.clone());
            return None;
        }
        Some(launch)
    }
}

fn pull<R: Runtime>(
    runtime: Arc<R>,
    task: &Task,
    requested_at: Instant,
    roles: Option<&RolePrefetch>,
) -> Effect {
    let role = OptionFuture::from(roles.and_then(|roles| roles.for_task(task)));
    let containers = task.containers.iter().enumerate();
    let containers: Vec<_> = containers
        .map(|(index, container)| (task.container_id(index), container.definition.clone()))
        .collect();
    Box::pin(async move {
        let pulls = containers
            .iter()
            .map(|(id, definition)| runtime.pull(id, definition, requested_at));
        Outcome::Pulled(join(join_all(pulls), role).await.0)
    })
}

/// Acquires a permit. The semaphores are never closed, so this always succeeds.
async fn enter(limit: &Semaphore) -> Option<SemaphorePermit<'_>> {
    limit.acquire().await.ok()
}
