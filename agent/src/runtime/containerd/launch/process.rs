//! Creates and starts a container's process: with crun where that works, and otherwise with the configured OCI runtime.
//!
//! Creating a process runs none of the container's code, so a failure of crun can safely be retried with runc.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;
use std::{env, io};

use containerd_client::services::v1::{CreateTaskRequest, StartRequest};
use containerd_client::types::Mount;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use prost::Message;
use prost_types::Any;
use tokio::process::Command;
use tracing::{info, warn};

use super::super::client::{ContainerdError, answer};
use super::super::snapshot::layers;
use super::super::{Containerd, files, spec};
use super::attempt::{Attempt, Step};
use super::{has_secrets, open_files};
use crate::host::apparmor;
use crate::runtime::{Launch, RuntimeError};

/// ecs-agent: container create timeout 4 minutes, start timeout 3 minutes.
const CREATE_DEADLINE: Duration = Duration::from_secs(240);
const START_DEADLINE: Duration = Duration::from_secs(180);
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);
/// Earlier versions differ from runc in `HOME`, the sessions of commands, tmpfs modes or the OOM score.
const MIN_CRUN: (u32, u32) = (1, 21);
/// The bytes of a path that the logger's URI escapes.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'/')
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~');

/// The options of the runc shim that we use (containerd.runc.v1.Options). Empty fields have containerd's defaults.
#[derive(Clone, PartialEq, Message)]
struct ShimOptions {
    #[prost(string, tag = "6")]
    binary_name: String,
    #[prost(string, tag = "7")]
    root: String,
}

#[derive(Debug)]
pub(in crate::runtime::containerd) struct Crun {
    path: PathBuf,
    /// Decided by the first container that either runtime can create.
    works: OnceLock<bool>,
}

impl Crun {
    pub(in crate::runtime::containerd) async fn find(has_cgroup_v2: bool) -> Option<Self> {
        let path = env::split_paths(&env::var_os("PATH")?)
            .map(|directory| directory.join("crun"))
            .find(|path| path.is_absolute() && path.is_file())?;
        let version = Command::new(&path)
            .arg("--version")
            .kill_on_drop(true)
            .output();
        let version = tokio::time::timeout(VERSION_TIMEOUT, version).await;
        if !matches!(version, Ok(Ok(output)) if is_suitable(&String::from_utf8_lossy(&output.stdout), has_cgroup_v2))
        {
            info!(path = %path.display(), "using runc, because crun is too old or lacks a security feature");
            return None;
        }
        Some(Self {
            path,
            works: OnceLock::new(),
        })
    }
}

/// Checks the output of `crun --version`. A build without one of these features would not enforce the container's restrictions.
fn is_suitable(output: &str, has_cgroup_v2: bool) -> bool {
    let words = Vec::from_iter(output.split_whitespace());
    let ["crun", "version", version, ..] = words[..] else {
        return false;
    };
    let mut numbers = version.split('.').map_while(|number| number.parse().ok());
    numbers.next().zip(numbers.next()) >= Some(MIN_CRUN)
        && words.contains(&"+SECCOMP")
        && words.contains(&"+CAP")
        && (words.contains(&"+EBPF") || !has_cgroup_v2)
}

impl Containerd {
    /// Returns the options that select an OCI runtime. Containers with secrets use the wrapper that injects them.
    pub(super) fn shim_options(&self, launch: &Launch, runtime: &Path) -> io::Result<Any> {
        let (binary, root) = if has_secrets(&launch.container.definition) {
            (
                self.secrets.wrapper(runtime)?,
                self.secrets.runtime_state()?,
            )
        } else {
            (runtime.to_owned(), PathBuf::new())
        };
        let options = ShimOptions {
            binary_name: binary.display().to_string(),
            root: root.display().to_string(),
        };
        Ok(Any {
            type_url: "containerd.runc.v1.Options".to_owned(),
            value: options.encode_to_vec(),
        })
    }

    async fn create_process(
        &self,
        attempt: Attempt<'_>,
        launch: &Launch,
        request: CreateTaskRequest,
    ) -> Result<(), RuntimeError> {
        let failed = |error: ContainerdError| {
            attempt.failed(
                Step::Process,
                open_files::explain(&launch.container.definition, error),
            )
        };
        let create = async |runtime: &Path| {
            let options = self.shim_options(launch, runtime);
            let request = CreateTaskRequest {
                options: Some(options.map_err(attempt.at(Step::Create))?),
                ..request.clone()
            };
            let request = self.client.long(request, CREATE_DEADLINE);
            answer(self.client.tasks().create(request).await)
                .map(drop)
                .map_err(failed)
        };
        // Before version 1.28, crun follows such a link out of the container (CVE-2026-47766).
        let links_dev = layers(&request.rootfs)
            .iter()
            .any(|layer| layer.join("dev").is_symlink());
        // With no-new-privileges, crun stacks the container's AppArmor profile on its own, through which the host's profiles attach again.
        let stacks_profiles =
            spec::has_no_new_privileges(&launch.container.definition) && apparmor::is_enabled();
        let Some(crun) = self
            .crun
            .as_ref()
            .filter(|crun| !links_dev && !stacks_profiles && crun.works.get() != Some(&false))
        else {
            return create(&self.oci_runtime).await;
        };
        match create(&crun.path).await {
            Ok(()) => {
                if crun.works.set(true).is_ok() {
                    info!(path = %crun.path.display(), "using crun");
                }
            }
            Err(RuntimeError::Start { container, cause }) => {
                // If the definition is at fault, the user gets runc's message, as on ECS.
                create(&self.oci_runtime).await?;
                let scope = match crun.works.get_or_init(|| false) {
                    true => "for this container",
                    false => "until the agent restarts",
                };
                warn!(%container, error = %cause, "crun failed; using runc {scope}");
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    pub(super) async fn start_task(
        &self,
        attempt: Attempt<'_>,
        launch: &Launch,
        rootfs: Vec<Mount>,
    ) -> Result<(), RuntimeError> {
        let id = attempt.id;
        let logger = self.logger.as_ref().filter(|logger| logger.exists());
        let logger = logger_uri(logger.unwrap_or(&self.program), &launch.directory);
        let definition = &launch.container.definition;
        let stdin = if definition.interactive == Some(true) {
            let stdin = files::standard_input(&launch.directory);
            stdin.map_err(attempt.at(Step::Create))?
        } else {
            String::new()
        };
        let create = CreateTaskRequest {
            container_id: id.to_string(),
            rootfs,
            terminal: definition.pseudo_terminal == Some(true),
            stdin,
            stdout: logger.clone(),
            stderr: logger,
            ..CreateTaskRequest::default()
        };
        let mut tasks = self.client.tasks();
        self.create_process(attempt, launch, create).await?;
        let attempt = Attempt::for_container(id);
        let start = StartRequest {
            container_id: id.to_string(),
            ..StartRequest::default()
        };
        answer(tasks.start(self.client.long(start, START_DEADLINE)).await)
            .map(drop)
            .map_err(attempt.at(Step::Start))
    }
}

/// Builds the logger's URI. The shim turns the query string into arguments.
fn logger_uri(logger: &Path, directory: &Path) -> String {
    format!(
        "binary://{}?container-logger={}",
        percent_encode(logger.as_os_str().as_encoded_bytes(), ESCAPED),
        percent_encode(directory.as_os_str().as_encoded_bytes(), ESCAPED)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_logger_with_an_odd_path_is_named_safely() {
        assert_eq!(
            logger_uri(Path::new("/opt/a b/ctl"), Path::new("/data/x&y")),
            "binary:///opt/a%20b/ctl?container-logger=/data/x%26y"
        );
    }

    #[test]
    fn crun_must_be_recent_and_able_to_restrict_containers() {
        let output = |version| {
            format!("crun version {version}\nspec: 1.0.0\n+SELINUX +CAP +SECCOMP +EBPF +YAJL\n")
        };
        for (version, expected) in [
            ("1.8.1", false),
            ("1.21", true),
            ("2.0", true),
            ("0.17", false),
            ("UNKNOWN", false),
        ] {
            assert_eq!(is_suitable(&output(version), true), expected, "{version}");
        }
        let without = |feature| output("1.27").replace(feature, "");
        assert!(!is_suitable(&without("+SECCOMP"), false));
        assert!(is_suitable(&without("+EBPF"), false) && !is_suitable(&without("+EBPF"), true));
        assert!(!is_suitable("", false));
    }
}
