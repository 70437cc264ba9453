//! Stores containers' secrets and registry credentials without writing them to disk.
//!
//! Secrets arrive with the desired tasks and are stored in a tmpfs, in one directory per container, until the container
//! is released. They survive an agent restart. They are never sent to containerd, which persists container specs in its
//! database. Instead, `oci_runtime` injects them when the container is created.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fmt;
use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, symlink};
use std::path::{Path, PathBuf};

use nix::mount::{MsFlags, mount};
use roadstead_client::proto::agent::{ContainerSecrets, DesiredTask};
use roadstead_client::proto::ecs::ContainerDefinition;
use sha2::{Digest as _, Sha256};
use tracing::warn;

use crate::config::Config;
use crate::file::if_exists;
use crate::task::{ContainerId, TaskId};

/// When invoked under this name, the agent's binary acts as the OCI runtime wrapper.
pub(crate) const STAND_IN: &str = "roadstead-oci-runtime";
/// A symlink to the real OCI runtime, which the wrapper executes.
pub(crate) const RUNTIME: &str = "oci-runtime";
const DIRECTORY: &str = "secrets";
/// Per-container file: NUL-terminated environment variables.
const VARIABLES: &str = "variables";
/// Per-container file: the NUL-terminated mount paths of the secret files. Each secret file is named after its index in
/// this list.
const PATHS: &str = "paths";
/// Per-container file: the registry user name and password, separated by NUL.
const LOGIN: &str = "login";

/// Registry credentials.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Login {
    pub(crate) username: String,
    pub(crate) password: String,
}

impl fmt::Debug for Login {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Login").finish_non_exhaustive()
    }
}

/// The secrets of this container instance's tasks.
#[derive(Debug, Clone)]
pub(crate) struct Secrets {
    run_dir: PathBuf,
    program: PathBuf,
}

impl Secrets {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            run_dir: config.run_dir(),
            program: config.logger.clone(),
        }
    }

    /// Moves the secret values from a complete desired set into the store, and deletes the secrets of all other tasks.
    pub(crate) fn take(&self, tasks: &mut [DesiredTask]) {
        self.forget_others(tasks);
        for task in tasks {
            let secrets = std::mem::take(&mut task.secrets);
            let Some(id) = TaskId::parse(&task.task_id) else {
                continue;
            };
            for one in secrets {
                let mut containers = task.containers.iter();
                let index = containers.position(|c| c.name.as_ref() == Some(&one.container));
                let Some(index) = index else { continue };
                if let Err(error) = self.keep(&ContainerId::new(&id, index), &one) {
                    task.secrets_error = format!(
                        "ResourceInitializationError: the agent cannot keep secrets in memory: {error}"
                    );
                }
            }
            // Ignore a secrets error if all values were stored when the task was first sent.
            let named = |(_, container): &(usize, &ContainerDefinition)| {
                !container.secrets.is_empty() || !container.environment_files.is_empty()
            };
            let mut named = task.containers.iter().enumerate().filter(named).peekable();
            if named.peek().is_some()
                && named.all(|(index, _)| self.has(&ContainerId::new(&id, index)))
            {
                task.secrets_error.clear();
            }
        }
    }

    /// Returns whether a container's secrets are stored.
    pub(crate) fn has(&self, container: &ContainerId) -> bool {
        self.directory_of(container).join(VARIABLES).exists()
    }

    /// Returns the registry credentials for a container's image.
    pub(crate) fn login(&self, container: &ContainerId) -> Option<Login> {
        let text = fs::read_to_string(self.directory_of(container).join(LOGIN)).ok()?;
        let (username, password) = text.split_once('\0')?;
        Some(Login {
            username: username.to_owned(),
            password: password.to_owned(),
        })
    }

    /// Deletes a container's secrets.
    pub(crate) fn forget(&self, container: &ContainerId) {
        remove(&self.directory_of(container));
    }

    /// Returns the path of the wrapper that containerd must run instead of an OCI runtime.
    ///
    /// A container needs the same runtime until it is removed, so each runtime has its own directory. The wrapper of every version
    /// looks for the runtime and the secrets beside itself.
    pub(crate) fn wrapper(&self, runtime: &Path) -> io::Result<PathBuf> {
        let name = hex::encode(&Sha256::digest(runtime.as_os_str().as_encoded_bytes())[..8]);
        let directory = self.run_dir.join("runtimes").join(name);
        private().recursive(true).create(&directory)?;
        lead(&directory.join(DIRECTORY), &self.run_dir.join(DIRECTORY))?;
        lead(&directory.join(RUNTIME), runtime)?;
        lead(&directory.join(STAND_IN), &self.program)?;
        Ok(directory.join(STAND_IN))
    }

    /// Returns the state directory of the OCI runtime for containers with secrets. crun copies their environment there.
    pub(crate) fn runtime_state(&self) -> io::Result<PathBuf> {
        // runc executes a copy of itself in this directory.
        self.mount_tmpfs("runtime-state", MsFlags::empty())
    }

    /// Stores a container's secrets. Never overwrites them, because the container may already have started with them.
    fn keep(&self, container: &ContainerId, secrets: &ContainerSecrets) -> io::Result<()> {
        if self.has(container) {
            return Ok(());
        }
        self.mount_tmpfs(DIRECTORY, MsFlags::MS_NOEXEC)?;
        let directory = self.directory_of(container);
        remove(&directory);
        private().create(&directory)?;
        let mut paths = String::new();
        for (number, (path, content)) in secrets.files.iter().enumerate() {
            // Readable by any container user. On the host, only root can enter the directory.
            write(&directory.join(number.to_string()), content, 0o444)?;
            paths.push_str(path);
            paths.push('\0');
        }
        write(&directory.join(PATHS), paths.as_bytes(), 0o600)?;
        if let Some(login) = &secrets.registry_credentials {
            let login = format!("{}\0{}", login.username, login.password);
            write(&directory.join(LOGIN), login.as_bytes(), 0o600)?;
        }
        // Written last, because its presence marks the directory as complete.
        let variables = encode(&secrets.variables);
        write(&directory.join(VARIABLES), variables.as_bytes(), 0o600)
    }

    /// Mounts a dedicated tmpfs, because `/run` may be on disk or swapped out.
    fn mount_tmpfs(&self, name: &str, flags: MsFlags) -> io::Result<PathBuf> {
        let directory = self.run_dir.join(name);
        private().recursive(true).create(&directory)?;
        if fs::metadata(&directory)?.dev() != fs::metadata(&self.run_dir)?.dev() {
            return Ok(directory);
        }
        let flags = flags | MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
        let mount = |options: &str| {
            let tmpfs = Some("tmpfs");
            mount(tmpfs, &directory, tmpfs, flags, Some(options))
        };
        // `noswap` requires Linux 6.4.
        mount("mode=0700,noswap").or_else(|_| mount("mode=0700"))?;
        Ok(directory)
    }

    fn forget_others(&self, tasks: &[DesiredTask]) {
        // The directory is created with the first secret.
        let Ok(kept) = fs::read_dir(self.run_dir.join(DIRECTORY)) else {
            return;
        };
        let desired: BTreeSet<&str> = tasks.iter().map(|task| task.task_id.as_str()).collect();
        for entry in kept.flatten() {
            let name = entry.file_name();
            let container = name.to_str().and_then(ContainerId::parse);
            if !container.is_some_and(|id| desired.contains(id.task().as_str())) {
                remove(&entry.path());
            }
        }
    }

    pub(crate) fn directory_of(&self, container: &ContainerId) -> PathBuf {
        directory_of(&self.run_dir, OsStr::new(&container.to_string()))
    }
}

/// Returns the directory of a container's secrets.
pub(crate) fn directory_of(run_dir: &Path, container: &OsStr) -> PathBuf {
    run_dir.join(DIRECTORY).join(container)
}

/// Reads the variables of a container, as `NAME=VALUE`.
pub(crate) fn variables(directory: &Path) -> io::Result<Vec<String>> {
    texts(&directory.join(VARIABLES))
}

/// Returns a container's secret files as (host path, container path).
pub(crate) fn files(directory: &Path) -> io::Result<Vec<(PathBuf, String)>> {
    let paths = texts(&directory.join(PATHS))?.into_iter().enumerate();
    Ok(paths
        .map(|(number, path)| (directory.join(number.to_string()), path))
        .collect())
}

fn texts(path: &Path) -> io::Result<Vec<String>> {
    let text = fs::read_to_string(path)?;
    let texts = text.split_terminator('\0');
    Ok(texts.map(str::to_owned).collect())
}

fn encode(variables: &BTreeMap<String, String>) -> String {
    let variables = variables.iter();
    variables
        .map(|(name, value)| format!("{name}={value}\0"))
        .collect()
}

/// Writes a file, creating it with the permissions `mode`.
pub(crate) fn write(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(mode);
    options.open(path)?.write_all(content)
}

fn private() -> DirBuilder {
    let mut builder = DirBuilder::new();
    builder.mode(0o700);
    builder
}

/// Creates a symlink, or atomically replaces one with a different target.
pub(crate) fn lead(link: &Path, target: &Path) -> io::Result<()> {
    if fs::read_link(link).is_ok_and(|there| there == target) {
        return Ok(());
    }
    let new = link.with_extension("new");
    let _ = fs::remove_file(&new);
    symlink(target, &new)?;
    fs::rename(&new, link)
}

fn remove(directory: &Path) {
    if let Err(error) = if_exists(fs::remove_dir_all(directory)) {
        let error = &error as &dyn std::error::Error;
        warn!(directory = %directory.display(), error, "cannot remove secrets from memory");
    }
}
