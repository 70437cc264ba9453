//! The containerd runtime, accessed over gRPC.
//!
//! `client` is the connection. `image` pulls images and stores them through `content`, `snapshot` and `lease`. `spec`
//! builds the OCI spec, and `launch`, `process` and `sweep` manage the container lifecycle. `probe` runs health checks,
//! and `exec` runs clients' commands. `managed` manages the agent's own containerd daemon.

mod apparmor;
mod capability;
mod cgroup;
mod client;
mod content;
mod device;
mod efs;
mod exec;
mod files;
mod freezer;
pub(crate) mod image;
pub(crate) mod launch;
mod lease;
mod managed;
mod platform;
mod probe;
mod process;
mod shims;
mod snapshot;
mod spec;
mod sweep;
mod tmpfs;
mod user;
mod volume;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use containerd_client::services::v1::ListTasksRequest;
use containerd_client::types::v1::Status;
use roadstead_client::proto::ecs::ContainerDefinition;
use tracing::warn;

pub use self::managed::{ManagedContainerd, ManagedContainerdError};
use crate::config::{self, Config};
use crate::network::Network;
use crate::runtime::cluster_registry::ClusterRegistry;
use crate::runtime::secrets::Secrets;
use crate::runtime::{Launch, Runtime, RuntimeError, Usage};
use crate::task::health::{Probe, ProbeResult};
use crate::task::{Attachment, ContainerId, ContainerProgress, Image, TaskId};
pub(crate) use cgroup::{Cgroups, Totals};
pub use client::ContainerdError;
use client::{Client, answer};
pub(crate) use freezer::Freezer;
use image::Registries;
pub(crate) use image::complete_name;
pub use image::{ImageError, Images, StoredImage};
use shims::Shims;

/// Happens after a reboot, for example. The secrets arrive with the next desired task set.
const NOT_SENT: &str = "the control plane has not sent the secrets of this container yet";

/// A [`Runtime`] backed by containerd.
#[derive(Debug)]
pub struct Containerd {
    client: Client,
    socket: PathBuf,
    /// Absent if the operator runs containerd.
    own: Option<ManagedContainerd>,
    images: Arc<Images>,
    network: Arc<Network>,
    pub(crate) cgroups: Cgroups,
    pub(crate) freezer: Arc<Freezer>,
    /// Absent if the kernel cannot enforce one.
    process_limit: Option<u32>,
    shims: Shims,
    /// The directory for health check output.
    probes: PathBuf,
    /// The directory for the input and output of exec commands.
    commands: PathBuf,
    oci_runtime: PathBuf,
    /// Tried before `oci_runtime`, unless the operator has set that.
    crun: Option<launch::Crun>,
    apparmor: apparmor::AppArmor,
    secrets: Secrets,
    denies_host_network: bool,
    cdi_spec_dirs: Vec<PathBuf>,
    /// The agent's binary, which is also the init process and the fallback for the logger.
    program: PathBuf,
    logger: Option<PathBuf>,
}

impl Containerd {
    /// Connects to the configured containerd. A managed containerd must already be running.
    ///
    /// # Errors
    /// Fails if containerd is unreachable.
    pub(crate) async fn connect(
        config: &Config,
        network: Arc<Network>,
        registry: Option<Arc<ClusterRegistry>>,
    ) -> Result<Self, ContainerdError> {
        let client = connect(config).await?;
        let images = Images::new(client.clone(), registries(config), registry);
        let cgroups = Cgroups::new(&config.name);
        let process_limit = cgroups.limits_processes().then_some(config.process_limit);
        if process_limit.is_none() {
            warn!("process_limit is not enforced, because this host has no pids cgroup controller");
        }
        let crun = match config.oci_runtime {
            Some(_) => None,
            None => launch::Crun::find(cgroups.is_unified()).await,
        };
        Ok(Self {
            client,
            socket: socket(config),
            own: (config.containerd == config::Containerd::Own)
                .then(|| ManagedContainerd::from_config(config)),
            images: Arc::new(images),
            network,
            freezer: Arc::new(cgroups.freezer()),
            cgroups,
            process_limit,
            shims: Shims::new(&socket(config), &config.name),
            probes: config.run_dir().join("probes"),
            commands: config.run_dir().join("commands"),
            oci_runtime: config.oci_runtime.clone().unwrap_or("runc".into()),
            crun,
            apparmor: apparmor::AppArmor::default(),
            secrets: Secrets::new(config),
            denies_host_network: config.metadata_access == crate::MetadataAccess::None,
            cdi_spec_dirs: config.cdi_spec_dirs.clone(),
            program: config.logger.clone(),
            logger: crate::logs::logger::install(&config.data_dir),
        })
    }

    pub(crate) fn images(&self) -> Arc<Images> {
        Arc::clone(&self.images)
    }

    /// Returns the `VOLUME` paths of an image without fetching its layers.
    pub(crate) async fn image_volumes(&self, image: &str) -> Result<Vec<String>, super::Cause> {
        Ok(volume::of_image(
            &self.images.inspect(&image.parse()?).await?,
        ))
    }

    /// Returns the digest that a pull of an image would get now.
    pub(crate) async fn resolve_tag(
        &self,
        image: &str,
    ) -> Result<roadstead_client::proto::stream::TagStatus, super::Cause> {
        Ok(self.images.resolve_tag(&image.parse()?).await?)
    }

    /// Reads a container's resource usage, or `None` if it is not running. May block on file I/O.
    pub(crate) fn usage(&self, id: &ContainerId) -> Option<Usage> {
        self.cgroups.usage(id)
    }

    /// Returns the directory of a container's writable layer, or `None` if it has none or the runtime does not answer.
    pub(crate) async fn writable_layer(&self, id: &ContainerId) -> Option<PathBuf> {
        let mounts = self.client.rootfs(&id.to_string()).await.ok()?;
        snapshot::layers(&mounts).into_iter().next()
    }

    /// Returns the directory that holds the writable layers, if the runtime reports it.
    pub(crate) async fn layer_directory(&self) -> Option<PathBuf> {
        self.images.directory().await
    }

    /// Removes the agent's cgroup. Call this after all tasks have been removed.
    pub(crate) fn remove_cgroups(&self) {
        self.cgroups.remove_all();
    }

    /// Postpones a launch while containerd is about to be restarted.
    async fn check_daemon(&self) -> Result<(), RuntimeError> {
        if let Some(own) = &self.own
            && let Some(reason) = own.restart_reason().await
        {
            let cause = format!("containerd is restarting because {reason}");
            return Err(RuntimeError::Unavailable(cause.into()));
        }
        Ok(())
    }

    async fn check_capabilities(&self, launch: &Launch) -> Result<(), RuntimeError> {
        let required = capability::required(&launch.container.definition);
        if required.is_empty() {
            return Ok(());
        }
        let daemon = managed::listener(&self.socket).await;
        let Some(available) = daemon.and_then(capability::of_process) else {
            return Ok(());
        };
        let unit = match self.own {
            Some(_) => "roadstead-agent",
            None => "containerd",
        };
        capability::check(required, &available, unit).map_err(|cause| RuntimeError::Create {
            container: launch.id.clone(),
            cause: cause.into(),
        })
    }

    async fn states(&self) -> Result<BTreeMap<ContainerId, Status>, ContainerdError> {
        let list = ListTasksRequest::default();
        let mut tasks = self.client.tasks();
        let listed = answer(tasks.list(self.client.request(list)).await)?;
        let tasks = listed.tasks.iter();
        Ok(tasks
            .filter_map(|task| {
                // Tasks are listed with the container's id in one field or the other.
                let id = ContainerId::parse(&task.id);
                let id = id.or_else(|| ContainerId::parse(&task.container_id));
                id.map(|id| (id, task.status()))
            })
            .collect())
    }
}

/// Connects to containerd for image operations only.
pub(crate) async fn images(config: &Config) -> Result<Images, ContainerdError> {
    let client = connect(config).await?;
    Ok(Images::new(client, registries(config), None))
}

fn registries(config: &Config) -> Registries {
    Registries {
        credentials: config.registry_auth.clone(),
        insecure: config.insecure_registries.clone(),
        ecr: roadstead_aws::ecr::Logins::new(roadstead_aws::Client::new(config.aws.clone())),
    }
}

async fn connect(config: &Config) -> Result<Client, ContainerdError> {
    Client::connect(&socket(config), &config.name).await
}

fn socket(config: &Config) -> PathBuf {
    match &config.containerd {
        config::Containerd::Socket(path) => path.clone(),
        config::Containerd::Own => ManagedContainerd::from_config(config).socket(),
    }
}

impl Runtime for Containerd {
    async fn restore(
        &self,
        kept: &BTreeMap<ContainerId, Attachment>,
    ) -> Result<BTreeMap<ContainerId, ContainerProgress>, RuntimeError> {
        let error = |error: ContainerdError| {
            if error.is_absence() || error.is_timeout() {
                RuntimeError::Unavailable(error.into())
            } else {
                RuntimeError::Restore(error.into())
            }
        };
        probe::forget(&self.probes);
        self.kill_leftover_commands().await;
        let ids = self.container_ids().await.map_err(error)?;
        let states = self.states().await.map_err(error)?;
        let known = states.keys().cloned().collect();
        self.shims.kill_strays(&known);
        let mut found = BTreeMap::new();
        let mut places = kept.clone();
        for id in ids {
            // Preserve the namespaces of unexpected containers too.
            places.entry(id.clone()).or_default();
            let state = process::progress(states.get(&id).copied());
            found.insert(id, state);
        }
        let restored = self.network.restore(&places).await;
        restored.map_err(|error| RuntimeError::Restore(error.into()))?;
        Ok(found)
    }

    async fn pull(
        &self,
        id: &ContainerId,
        definition: &ContainerDefinition,
        requested_at: Instant,
    ) -> Result<Image, RuntimeError> {
        let image = definition.image.as_deref().unwrap_or_default();
        let login = self.secrets.login(id);
        if definition.repository_credentials.is_some() && login.is_none() {
            return Err(RuntimeError::Unavailable(NOT_SENT.into()));
        }
        let pulled = async {
            let ready = self
                .images
                .pull(image, login.as_ref(), requested_at.into())
                .await?;
            Box::pin(self.check_platform(&ready, definition))
                .await
                .map(|()| ready)
        };
        match pulled.await {
            Ok(ready) => {
                let config = ready.config.config().as_ref();
                let extensions = definition.roadstead.as_ref();
                let signal = extensions
                    .and_then(|extensions| extensions.stop_signal.clone())
                    .or_else(|| config?.stop_signal().clone());
                Ok(Image {
                    digest: ready.digest.clone(),
                    pull_error: ready.pull_error.clone(),
                    health_check: extensions.and(ready.health_check.clone()),
                    stop_signal: image::stop_signal(signal.as_deref()),
                    volumes: volume::of_image(&ready.config),
                })
            }
            Err(error) if error.is_absence() => Err(RuntimeError::Unavailable(error.into())),
            Err(error) => Err(RuntimeError::Pull {
                image: image.to_owned(),
                cause: error.into(),
            }),
        }
    }

    async fn launch(&self, launch: &Launch) -> Result<(), RuntimeError> {
        self.check_daemon().await?;
        self.check_capabilities(launch).await?;
        // Boxed, because the future is large and many launches wait concurrently.
        let launched = Box::pin(self.launch_container(launch)).await;
        if launched.is_err() {
            // The shim may have been upgraded during the launch.
            self.check_daemon().await?;
        }
        launched
    }

    async fn wait(&self, id: &ContainerId) -> crate::task::Exit {
        self.wait_for_exit(id).await
    }

    async fn signal(&self, id: &ContainerId, signal: i32) -> Result<(), RuntimeError> {
        self.kill(id, signal.unsigned_abs()).await
    }

    async fn probe(
        &self,
        id: &ContainerId,
        namespace: Option<&ContainerId>,
        probe: &Probe,
        timeout: Duration,
    ) -> Result<ProbeResult, RuntimeError> {
        // Ignore health checks that overlap a pause.
        let (started, paused) = (Instant::now(), || {
            RuntimeError::Unavailable("the task is paused".into())
        });
        if self.freezer.was_paused_since(id.task(), started) {
            return Err(paused());
        }
        let result = match probe {
            Probe::Running => Ok(ProbeResult::Passed),
            Probe::Command(command) => self.run_probe(id, command, timeout).await,
            Probe::Http { .. } | Probe::Tcp { .. } | Probe::Grpc { .. } => {
                let namespace = namespace.map(|id| self.network.path(id));
                Ok(probe::probe_port(probe, namespace, timeout).await)
            }
        };
        if !matches!(result, Ok(ProbeResult::Passed))
            && self.freezer.was_paused_since(id.task(), started)
        {
            return Err(paused());
        }
        result
    }

    async fn process_id(&self, id: &ContainerId) -> Result<Option<u32>, RuntimeError> {
        let process = self.first_process(id).await;
        let process = process.map_err(|error| launch::operation("find", id, error))?;
        let running = process.filter(|process| process.status() == Status::Running);
        Ok(running.map(|process| process.pid))
    }

    async fn release(&self, id: &ContainerId, network: &Attachment) -> Result<(), RuntimeError> {
        let detach = async {
            if network.address.is_some() {
                let detached = self.network.detach(id, network).await;
                detached.map_err(|error| RuntimeError::Network {
                    container: id.clone(),
                    cause: error.into(),
                })?;
            }
            Ok(())
        };
        // Attempt both, even if one fails.
        let (ended, detached) = tokio::join!(self.end_task(id), detach);
        efs::unmount_all(id).await;
        self.secrets.forget(id);
        ended.and(detached)
    }

    async fn remove(&self, task: &TaskId, containers: usize) -> Result<(), RuntimeError> {
        for index in 0..containers {
            let id = ContainerId::new(task, index);
            self.clear(&id).await?;
            self.secrets.forget(&id);
            // Already detached, unless the container had no record.
            let detached = self.network.detach(&id, &Attachment::default()).await;
            detached.map_err(|error| RuntimeError::Network {
                container: id,
                cause: error.into(),
            })?;
        }
        self.cgroups.remove(task);
        self.freezer.forget(task);
        Ok(())
    }
}
