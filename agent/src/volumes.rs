//! The on-disk layout of task volumes, and their mounts in containers.
//!
//! ```text
//! DATA_DIR/volumes/shared/NAME/GENERATION    outlives its tasks
//! DATA_DIR/volumes/snapshots/REPOSITORY      snapshots, usually of another host's volume
//! DATA_DIR/volumes/moved/NAME/GENERATION     the name of the host that these files were moved to
//! DATA_DIR/volumes/roles                     when each copy became, or stopped being, current
//! DATA_DIR/volumes/jobs/JOB                  temporary files of a snapshot, move or restore
//! DATA_DIR/volumes/tasks/TASK/NAME           deleted with its task
//! DATA_DIR/volumes/tasks/TASK/image.C/N      the Nth `VOLUME` of container C's image; deleted with its task
//! ```

mod copies;
mod roles;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use roadstead_client::proto::agent::{CopyRecord, VolumeGeneration};
use roadstead_client::proto::ecs::{DockerVolumeConfiguration, Volume};
use roadstead_client::with_causes;
use tokio::sync::watch;
use tracing::{info, warn};

use crate::file::if_exists;
use crate::task::{ContainerId, Definition, Task, TaskId};

/// A volume mounted in a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VolumeMount {
    pub container_path: String,
    pub source: Source,
    pub read_only: bool,
    /// Whether the mount is inherited through `volumesFrom`.
    pub inherited: bool,
    /// Whether it stands in for an EBS volume, which every user of the task may write to.
    pub is_ebs: bool,
}

/// The storage that backs a volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    /// An agent-managed directory, initialized from the image's files at the mount path.
    Own(PathBuf),
    /// A host path.
    Host(PathBuf),
    /// An EFS volume, which the agent mounts at `point` before the container starts.
    Efs {
        volume: String,
        point: PathBuf,
        /// The shared volume of a local file system.
        local: Option<PathBuf>,
    },
    /// A file system that is mounted for the container, such as NFS.
    FileSystem {
        kind: String,
        device: String,
        options: Vec<String>,
    },
}

/// A container whose volumes are mounted in the one that starts: that container itself, or one named by `volumesFrom`.
#[derive(Debug, Clone, Copy)]
struct Owner {
    container: usize,
    read_only: bool,
    inherited: bool,
}

/// The extension of a directory that is not complete yet.
const DRAFT: &str = "new";

/// Contains the EFS mount points of every agent on this host.
pub(crate) const EFS_MOUNTS: &str = "/run/roadstead-efs";

/// The volumes of one agent.
#[derive(Debug, Clone)]
pub(crate) struct Volumes {
    directory: PathBuf,
    /// Volumes of different clusters that have the same name. Clones share the list.
    namesakes: watch::Sender<Vec<VolumeGeneration>>,
    disputed: watch::Sender<Vec<CopyRecord>>,
    /// The name and generation of each copy that a task on this host may still write to.
    in_use: watch::Sender<BTreeSet<(String, u64)>>,
}

impl Volumes {
    #[must_use]
    pub(crate) fn new(directory: PathBuf) -> Self {
        Self {
            directory,
            namesakes: watch::Sender::default(),
            disputed: watch::Sender::default(),
            in_use: watch::Sender::default(),
        }
    }

    pub(crate) fn set_namesakes(&self, namesakes: Vec<VolumeGeneration>) {
        self.namesakes.send_replace(namesakes);
    }

    /// Returns the directory of a task's task-scoped volumes.
    #[must_use]
    pub(crate) fn of_task(&self, task: &TaskId) -> PathBuf {
        self.directory.join("tasks").join(task.as_str())
    }

    /// Returns the directory of a volume that outlives its tasks.
    #[must_use]
    pub(crate) fn shared(&self, name: &str, generation: u64) -> PathBuf {
        let shared = self.directory.join("shared").join(name);
        shared.join(generation.to_string())
    }

    pub(crate) fn repositories(&self) -> PathBuf {
        self.directory.join("snapshots")
    }

    pub(crate) fn move_marker(&self, name: &str, generation: u64) -> PathBuf {
        self.directory
            .join("moved")
            .join(name)
            .join(generation.to_string())
    }

    pub(crate) fn jobs(&self) -> PathBuf {
        self.directory.join("jobs")
    }

    /// Removes a task's task-scoped volumes.
    pub(crate) async fn forget(&self, task: &TaskId) {
        remove(&self.of_task(task)).await;
    }

    /// Removes volumes that the control plane has deleted. Most were already removed by an earlier call.
    pub(crate) async fn remove(&self, volumes: &[VolumeGeneration]) {
        for volume in volumes {
            if !is_name(&volume.name) {
                warn!(
                    volume = volume.name,
                    "refused to remove something that is not a volume"
                );
                continue;
            }
            let directory = self.shared(&volume.name, volume.generation);
            if directory.exists() {
                remove(&directory).await;
                info!(volume = volume.name, "removed a volume");
            }
        }
    }

    /// Returns the staging directory that holds a volume's files until they are complete.
    #[must_use]
    pub(crate) fn draft(&self, name: &str, generation: u64) -> PathBuf {
        self.shared(name, generation).with_extension(DRAFT)
    }

    /// Removes, in the background, staging directories left by the previous agent process.
    pub(crate) fn remove_drafts(&self) {
        let volumes = fs::read_dir(self.directory.join("shared"));
        let volumes = volumes.into_iter().flatten().flatten();
        let entries = volumes.flat_map(|volume| fs::read_dir(volume.path()).into_iter().flatten());
        let paths = entries.flatten().map(|entry| entry.path());
        let is_draft =
            |path: &PathBuf| path.extension().is_some_and(|extension| extension == DRAFT);
        let drafts: Vec<PathBuf> = paths.filter(is_draft).collect();
        if !drafts.is_empty() {
            roadstead_client::spawn(async move {
                for draft in drafts {
                    remove(&draft).await;
                }
            });
        }
    }

    /// Returns the names of the shared volumes that have files on this host.
    pub(crate) fn kept(&self) -> Vec<String> {
        let shared = fs::read_dir(self.directory.join("shared"));
        let volumes = shared.into_iter().flatten().flatten();
        // A removed volume leaves an empty `NAME` directory.
        let kept = volumes.filter(|volume| {
            let mut generations = fs::read_dir(volume.path()).into_iter().flatten();
            generations.next().is_some()
        });
        let mut names: Vec<String> = kept
            .map(|volume| volume.file_name().to_string_lossy().into_owned())
            .collect();
        names.sort();
        names
    }

    /// Returns a container's mounts: its own, its image's, and those inherited through `volumesFrom`.
    #[must_use]
    pub(crate) fn mounts(&self, task: &Task, container: usize) -> Vec<VolumeMount> {
        let mut mounts = Vec::new();
        let archives = task.containers[container]
            .definition
            .roadstead
            .iter()
            .flat_map(|extensions| &extensions.archives);
        for (index, archive) in archives
            .enumerate()
            .filter(|(_, archive)| archive.host_path.is_none())
        {
            mounts.push(VolumeMount {
                container_path: archive.container_path().to_owned(),
                source: Source::Host(
                    self.of_task(&task.definition.id)
                        .join(format!("archive.{container}.{index}")),
                ),
                read_only: archive.read_only(),
                inherited: false,
                is_ebs: false,
            });
        }
        let own = Owner {
            container,
            read_only: false,
            inherited: false,
        };
        for owner in self.collect(task, own, &mut vec![container], &mut mounts) {
            self.add_image_volumes(task, owner, &mut mounts);
        }
        // Nested mounts must come after their parents.
        mounts.sort_by_key(|mount| mount.container_path.matches('/').count());
        mounts
    }

    /// Adds the mount points of `owner` and of its `volumesFrom` containers. Returns all those containers, each after the
    /// ones that it inherits from, because an inherited volume takes precedence over a container's own image.
    fn collect(
        &self,
        task: &Task,
        owner: Owner,
        seen: &mut Vec<usize>,
        mounts: &mut Vec<VolumeMount>,
    ) -> Vec<Owner> {
        let definition = &task.containers[owner.container].definition;
        for point in &definition.mount_points {
            let path = point.container_path.clone().unwrap_or_default();
            let mut volumes = task.definition.volumes.iter();
            let volume = volumes.find(|volume| volume.name == point.source_volume);
            let taken = mounts.iter().any(|mount| mount.container_path == path);
            if let Some(volume) = volume.filter(|_| !taken) {
                mounts.push(VolumeMount {
                    container_path: path,
                    source: self.source(&task.definition, seen[0], volume),
                    read_only: owner.read_only
                        || point.read_only == Some(true)
                        || task
                            .definition
                            .file_systems
                            .iter()
                            .any(|mount| mount.volume == volume.name && mount.read_only())
                        || options(volume).any(|option| option == "ro"),
                    inherited: owner.inherited,
                    is_ebs: volume.configured_at_launch(),
                });
            }
        }
        let mut owners = Vec::new();
        for from in &definition.volumes_from {
            let name = from.source_container.as_deref().unwrap_or_default();
            let other = task
                .containers
                .iter()
                .position(|container| container.name() == name);
            if let Some(container) = other.filter(|other| !seen.contains(other)) {
                let other = Owner {
                    container,
                    read_only: owner.read_only || from.read_only == Some(true),
                    inherited: true,
                };
                seen.push(container);
                owners.extend(self.collect(task, other, seen, mounts));
            }
        }
        owners.push(owner);
        owners
    }

    /// Adds an anonymous volume for each `VOLUME` of a container's image, unless something is already mounted there.
    ///
    /// Unlike Docker, this also skips a path inside a volume that outlives the task. An anonymous volume would hide the
    /// files that are stored there, and delete new ones with the task.
    fn add_image_volumes(&self, task: &Task, owner: Owner, mounts: &mut Vec<VolumeMount>) {
        let container = &task.containers[owner.container];
        let Some(image) = &container.image else {
            return;
        };
        let of_task = self.of_task(&task.definition.id);
        // A volume's name has no dot, so this cannot collide with one.
        let directory = of_task.join(format!("image.{}", owner.container));
        let linux = container.definition.linux_parameters.as_ref();
        for (index, declared) in image.volumes.iter().enumerate() {
            let path = Path::new(declared);
            let is_mounted = mounts.iter().any(|mount| match &mount.source {
                Source::Own(source) if source.starts_with(&of_task) => {
                    path == Path::new(&mount.container_path)
                }
                Source::Own(_)
                | Source::Host(_)
                | Source::Efs { .. }
                | Source::FileSystem { .. } => path.starts_with(&mount.container_path),
            });
            let is_tmpfs = linux
                .into_iter()
                .flat_map(|linux| &linux.tmpfs)
                .any(|tmpfs| tmpfs.container_path.as_deref().map(Path::new) == Some(path));
            if !is_mounted && !is_tmpfs {
                mounts.push(VolumeMount {
                    container_path: declared.clone(),
                    source: Source::Own(directory.join(index.to_string())),
                    read_only: owner.read_only,
                    inherited: owner.inherited,
                    is_ebs: false,
                });
            }
        }
    }

    fn source(&self, task: &Definition, container: usize, volume: &Volume) -> Source {
        let name = volume.name.as_deref().unwrap_or_default();
        if let Some(efs) = &volume.efs_volume_configuration {
            let id = efs.file_system_id();
            // A Docker volume of the task can be named after a remote file system.
            let is_remote = task
                .file_systems
                .iter()
                .any(|mount| mount.volume() == name && mount.device.is_some());
            return Source::Efs {
                volume: name.to_owned(),
                point: mount_points(&ContainerId::new(&task.id, container)).join(name),
                local: task
                    .volume_generations
                    .get(id)
                    .filter(|_| !is_remote)
                    .map(|generation| self.shared(id, *generation)),
            };
        }
        let host = volume.host.as_ref();
        if let Some(path) = host.and_then(|host| host.source_path.as_ref()) {
            return Source::Host(path.into());
        }
        let docker = volume.docker_volume_configuration.as_ref();
        if let Some(source) = docker.and_then(file_system) {
            return source;
        }
        let scope = docker.and_then(|docker| docker.scope.as_deref());
        Source::Own(match scope {
            Some("shared") => {
                let generation = task.volume_generations.get(name);
                self.shared(name, generation.copied().unwrap_or(0))
            }
            Some(_) | None => self.of_task(&task.id).join(name),
        })
    }
}

/// Returns the directory of a container's EFS mounts. It is outside the data directory, so that nothing measures or deletes
/// files through a mount.
pub(crate) fn mount_points(container: &ContainerId) -> PathBuf {
    Path::new(EFS_MOUNTS).join(container.to_string())
}

/// Removes a directory only if it is empty, so it cannot delete files through a mount.
pub(crate) fn remove_if_empty(directory: &Path) {
    if let Err(error) = fs::remove_dir(directory)
        && !matches!(
            error.kind(),
            io::ErrorKind::NotFound | io::ErrorKind::DirectoryNotEmpty
        )
    {
        let path = directory.display();
        warn!(%path, error = with_causes(&error), "cannot remove a directory");
    }
}

/// Returns whether `name` is a single path component that is safe from path traversal.
pub(crate) fn is_name(name: &str) -> bool {
    let allowed = |character: char| character.is_ascii_alphanumeric() || "-_".contains(character);
    !name.is_empty() && name.chars().all(allowed)
}

pub(crate) async fn remove(directory: &Path) {
    if let Err(error) = if_exists(tokio::fs::remove_dir_all(directory).await) {
        let path = directory.display();
        warn!(%path, error = with_causes(&error), "cannot remove the files of a volume");
    }
}

/// Returns the options with which a volume is mounted.
fn options(volume: &Volume) -> impl Iterator<Item = &str> {
    let docker = volume.docker_volume_configuration.as_ref();
    let options = docker.and_then(|docker| docker.driver_opts.get("o"));
    options.into_iter().flat_map(|options| options.split(','))
}

/// Reads the options of Docker's driver `local`, which are those of mount(8).
fn file_system(docker: &DockerVolumeConfiguration) -> Option<Source> {
    let option = |name: &str| docker.driver_opts.get(name).map(String::as_str);
    let device = option("device")?;
    let options = option("o").unwrap_or_default().split(',');
    let options: Vec<String> = options
        .filter(|option| !option.is_empty())
        .map(str::to_owned)
        .collect();
    if options
        .iter()
        .any(|option| option == "bind" || option == "rbind")
    {
        return Some(Source::Host(Path::new(device).to_owned()));
    }
    Some(Source::FileSystem {
        kind: option("type").unwrap_or_default().to_owned(),
        device: device.to_owned(),
        options,
    })
}

#[cfg(test)]
mod tests;
