//! Launches a container: creates its containerd record, writable layer, network and task, then starts it.
//!
//! The record comes first because it references the snapshot, which protects the snapshot from garbage collection
//! without a lease. Leftovers from an interrupted launch are removed and recreated. A container whose process has
//! started is left alone, because a task runs at most once.

mod attempt;
mod labels;
pub(crate) mod open_files;
mod process;

use containerd_client::services::v1::container::Runtime as RuntimeName;
use containerd_client::services::v1::{
    Container, CreateContainerRequest, DeleteContainerRequest, UpdateContainerRequest,
};
use prost_types::{Any, FieldMask};
use roadstead_client::proto::ecs::ContainerDefinition;
use tonic::Code;

use super::client::{ContainerdError, Tolerate, answer};
use super::files::{self, Names};
use super::image::Ready;
use super::snapshot::{SNAPSHOTTER, layers};
use super::spec::{Network, Shared, SpecInputs, spec};
use super::tmpfs::{self, Underlay};
use super::user::{self, User};
use super::{Containerd, capability, device, efs, volume};
use crate::runtime::{Cause, Launch, RuntimeError, gpu};
use crate::task::{ContainerId, ContainerProgress, NetworkMode, Sharing};
use attempt::{Attempt, Step};
pub(super) use process::Crun;

pub(super) const RUNTIME: &str = "io.containerd.runc.v2";
const SPEC_TYPE: &str = "types.containerd.io/opencontainers/runtime-spec/1/Spec";

impl Containerd {
    pub(super) async fn launch_container(&self, launch: &Launch) -> Result<(), RuntimeError> {
        let id = &launch.id;
        let attempt = Attempt::for_container(id);
        if has_secrets(&launch.container.definition) && !self.secrets.has(id) {
            return Err(RuntimeError::Unavailable(super::NOT_SENT.into()));
        }
        let ready = self.images.ready(&launch.image.digest).await;
        let ready = ready.map_err(attempt.at(Step::Create))?;
        let definition = &launch.container.definition;
        let path = self.network.path(&launch.namespace);
        let network = match launch.network_mode {
            NetworkMode::Host if self.denies_host_network => {
                let cause = crate::host::ec2::HOST_NETWORK_DENIED.into();
                return Err(attempt.failed(Step::Network, cause));
            }
            NetworkMode::Host => Network::Host,
            NetworkMode::None => Network::None,
            NetworkMode::Bridge | NetworkMode::Awsvpc => Network::Namespace(&path),
        };
        let hostname = definition.hostname.clone();
        let hostname = hostname.unwrap_or_else(|| hostname_of(id, network != Network::Host));
        let assigned = launch.task.assigned_address;
        let in_force = self.network.views.wait_for_applied_view(assigned).await;
        let in_force = in_force.map_err(attempt.at(Step::Network))?;
        let names = Names {
            resolver: in_force.as_ref().and_then(|view| view.resolver.as_ref()),
            cluster: &launch.task.cluster,
            hostname: &hostname,
            address: launch.network.address,
            gateway: self.network.gateway(),
            hosts: &launch.hosts,
            services: &launch.services,
            dns_servers: &definition.dns_servers,
            dns_search_domains: &definition.dns_search_domains,
        };
        files::write(&launch.directory, &names).map_err(attempt.at(Step::Create))?;
        self.cgroups
            .limit(&launch.task, launch.cpu_shares)
            .map_err(attempt.at(Step::Create))?;
        let devices = device::granted(definition).map_err(attempt.at(Step::Create))?;
        let gpus = gpu::edits_for(&self.cdi_spec_dirs, launch)
            .await
            .map_err(attempt.at(Step::Create))?;
        let first = match &launch.shares_with {
            Some(other) => self.pid(other).await.map_err(attempt.at(Step::Create))?,
            None => None,
        };
        let shared = |mode: Sharing| match (mode, first) {
            (Sharing::Host, _) => Shared::Host,
            (Sharing::Task, Some(pid)) => Shared::With(pid),
            (Sharing::Own, _) | (Sharing::Task, None) => Shared::Own,
        };
        crate::runtime::archives::unpack_all(&self.secrets, launch)
            .await
            .map_err(attempt.at(Step::Create))?;
        let underlays = self
            .underlays(launch)
            .await
            .map_err(attempt.at(Step::Create))?;
        let apparmor_profile = self.apparmor.profile(definition, &launch.volumes).await;
        let apparmor_profile = apparmor_profile.map_err(attempt.at(Step::Create))?;
        let wanted_user = wanted_user(launch, &ready);
        let ingredients = |user: &User| {
            spec(&SpecInputs {
                definition,
                image: &ready.config,
                user,
                hostname: &hostname,
                network,
                processes: shared(launch.task.pid_mode),
                memory: shared(launch.task.ipc_mode),
                volumes: &launch.volumes,
                underlays: &underlays,
                devices: &devices,
                machine_capabilities: &capability::of_machine(),
                apparmor_profile,
                init: &self.program,
                cgroup: &self.cgroups.path(id),
                unified: self.cgroups.is_unified(),
                counts_swap: self.cgroups.counts_swap(id.task()),
                open_files: open_files::default_limit(),
                process_limit: self.process_limit,
                task_cpu_units: launch.task.cpu_units,
                task_memory_mib: launch.task.memory_mib,
                files: &launch.directory,
            })
        };
        let specified = |user: &User| -> Result<Any, RuntimeError> {
            let mut spec = ingredients(user).map_err(attempt.at(Step::Create))?;
            for edits in &gpus {
                edits.apply(&mut spec);
            }
            let value = serde_json::to_vec(&spec);
            Ok(Any {
                type_url: SPEC_TYPE.to_owned(),
                value: value.map_err(attempt.at(Step::Create))?,
            })
        };
        if !self
            .create_record(attempt, launch, specified(&User::default())?)
            .await?
        {
            return Ok(());
        }
        let prepare = async {
            let key = id.to_string();
            let mounts = if launch.container.restarts {
                // Reuse the writable layer, so that the container keeps its files.
                self.client.rootfs(&key).await
            } else {
                self.client.prepare_rootfs(&key, &ready.chain_id).await
            };
            let mounts = mounts.map_err(attempt.at(Step::Create))?;
            volume::prepare(launch, &mounts)
                .await
                .map_err(attempt.at(Step::Create))?;
            let groups = definition
                .roadstead
                .as_ref()
                .map_or(&[][..], |extensions| &extensions.groups);
            let layers = layers(&mounts);
            let user = user::resolve(&wanted_user, &layers)
                .and_then(|user| user::add_groups(user, groups, &layers));
            let user = user.map_err(attempt.at(Step::Create))?;
            let user = volume::admit(launch, user).map_err(attempt.at(Step::Create))?;
            efs::mount_all(launch, &user).await?;
            if user != User::default() {
                self.respecify(attempt, specified(&user)?).await?;
            }
            Ok(mounts)
        };
        let attach = async {
            if let Some(address) = launch.network.address {
                let (network, place) = (&self.network, &launch.network);
                let attached = if launch.joins {
                    network.join(address, place).await
                } else {
                    let gateway = assigned.and(in_force.as_ref()).map(|view| view.gateway);
                    network
                        .attach(&launch.namespace, address, gateway, place)
                        .await
                };
                attached.map_err(attempt.at(Step::Network))?;
                let has_named_network = definition
                    .roadstead
                    .as_ref()
                    .is_some_and(|extensions| !extensions.own_names.is_empty());
                if let Some(resolver) = names
                    .resolver
                    .filter(|_| has_named_network && !launch.joins)
                {
                    let forwarded =
                        crate::network::docker_resolver::forward(&path, resolver.address).await;
                    forwarded.map_err(attempt.at(Step::Network))?;
                }
            }
            Ok(())
        };
        // Do not cancel one when the other fails: a partly created namespace could not be found for cleanup.
        let (mounts, attached) = tokio::join!(prepare, attach);
        let mounts = mounts?;
        attached?;
        self.start_task(attempt, launch, mounts).await
    }

    /// Creates the directories that give the container's tmpfs mounts their modes.
    async fn underlays(&self, launch: &Launch) -> Result<Vec<Underlay>, Cause> {
        let linux = launch.container.definition.linux_parameters.as_ref();
        let Some(linux) = linux.filter(|linux| !linux.tmpfs.is_empty()) else {
            return Ok(Vec::new());
        };
        let restarted = if launch.container.restarts {
            Some(self.client.rootfs(&launch.id.to_string()).await?)
        } else {
            None
        };
        Ok(tmpfs::underlays(&linux.tmpfs, &launch.directory, restarted.as_deref()).await?)
    }

    /// Creates the container's record. Returns `false` if its process has already started.
    async fn create_record(
        &self,
        attempt: Attempt<'_>,
        launch: &Launch,
        spec: Any,
    ) -> Result<bool, RuntimeError> {
        let id = attempt.id;
        // The record names the default runtime. Each start chooses its own.
        let options = self.shim_options(launch, &self.oci_runtime);
        let options = options.map_err(attempt.at(Step::Create))?;
        let record = record(launch, options, spec);
        let error = |error: ContainerdError| attempt.failed(Step::Create, error.into());
        loop {
            let create = CreateContainerRequest {
                container: Some(record.clone()),
            };
            let mut containers = self.client.containers();
            match answer(containers.create(self.client.request(create)).await) {
                Ok(_) => return Ok(true),
                Err(refused) if refused.is(Code::AlreadyExists) => {}
                Err(refused) => return Err(error(refused)),
            }
            if launch.container.restarts {
                self.end_task(id).await?;
                self.respecify(attempt, record.spec.unwrap_or_default())
                    .await?;
                return Ok(true);
            }
            if self.found(id).await.map_err(error)? == ContainerProgress::Begun {
                return Ok(false);
            }
            self.clear(id).await?;
        }
    }

    /// Updates the record's spec with the user, which can only be resolved once the image is mounted.
    async fn respecify(&self, attempt: Attempt<'_>, spec: Any) -> Result<(), RuntimeError> {
        let update = UpdateContainerRequest {
            container: Some(Container {
                id: attempt.id.to_string(),
                spec: Some(spec),
                ..Container::default()
            }),
            update_mask: Some(FieldMask {
                paths: vec!["spec".to_owned()],
            }),
        };
        let mut containers = self.client.containers();
        answer(containers.update(self.client.request(update)).await)
            .map(drop)
            .map_err(attempt.at(Step::Create))
    }

    /// Removes a container's process, record and writable layer, if they exist.
    pub(super) async fn clear(&self, id: &ContainerId) -> Result<(), RuntimeError> {
        let error = |cause: ContainerdError| operation("remove", id, cause);
        self.end_task(id).await?;
        efs::unmount_all(id).await;
        let delete = DeleteContainerRequest { id: id.to_string() };
        let mut containers = self.client.containers();
        containers
            .delete(self.client.request(delete))
            .await
            .unless(Code::NotFound)
            .map_err(error)?;
        self.client
            .remove_snapshot(&id.to_string())
            .await
            .map_err(error)
    }
}

pub(super) fn operation(
    operation: &'static str,
    id: &ContainerId,
    error: ContainerdError,
) -> RuntimeError {
    if error.is_absence() {
        return RuntimeError::Unavailable(error.into());
    }
    RuntimeError::Operate {
        operation,
        container: id.clone(),
        cause: error.into(),
    }
}

/// Returns whether a container uses secrets or environment files.
fn has_secrets(definition: &ContainerDefinition) -> bool {
    !definition.secrets.is_empty() || !definition.environment_files.is_empty()
}

fn record(launch: &Launch, options: Any, spec: Any) -> Container {
    Container {
        id: launch.id.to_string(),
        labels: labels::labels(&launch.task, &launch.container),
        image: launch
            .container
            .definition
            .image
            .clone()
            .unwrap_or_default(),
        runtime: Some(RuntimeName {
            name: RUNTIME.to_owned(),
            options: Some(options),
        }),
        spec: Some(spec),
        snapshotter: SNAPSHOTTER.to_owned(),
        snapshot_key: launch.id.to_string(),
        ..Container::default()
    }
}

fn wanted_user(launch: &Launch, image: &Ready) -> String {
    let own = launch.container.definition.user.clone();
    let own = own.filter(|user| !user.is_empty());
    let config = image.config.config().as_ref();
    let user = own.or_else(|| config.and_then(|config| config.user().clone()));
    // Root needs no entry in the image's passwd file, but gets the groups that the image gives it.
    let user = user.filter(|user| !matches!(user.as_str(), "" | "root"));
    user.unwrap_or_else(|| "0".to_owned())
}

fn hostname_of(id: &ContainerId, own: bool) -> String {
    if own {
        let task: String = id.task().as_str().chars().take(12).collect();
        return format!("{task}-{}", id.index());
    }
    let name = nix::unistd::gethostname().unwrap_or_default();
    name.to_string_lossy().into_owned()
}
