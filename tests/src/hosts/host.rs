//! A test host and the lifecycle of its processes.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use roadstead_client::Endpoint;
use roadstead_client::join::Token;

use super::endpoint;
use crate::cluster::Role;
use crate::image::Image;
use crate::leftovers::processes;
use crate::{Process, binaries};

/// The timeout(1) argument for `ctl` commands, long enough for those that use containerd or act on all hosts.
const COMMAND_SECONDS: &str = "240";
const SERVER_FLAGS: [&str; 2] = ["--aws-bind", "0.0.0.0:7480"];

/// One host.
#[derive(Debug)]
pub struct Host {
    /// Also used as the agent's name.
    namespace: String,
    address: Ipv4Addr,
    directory: PathBuf,
    roles: BTreeMap<Role, Process>,
    /// The `ctl` binary for processes started on this host from now on.
    pub program: PathBuf,
    /// The flags of a server that is started from now on.
    pub server_flags: Vec<&'static str>,
    /// The output of `ctl server init`, which has the recovery key.
    pub init_output: String,
}

impl Host {
    pub(super) fn new(
        namespace: String,
        address: Ipv4Addr,
        directory: &Path,
    ) -> anyhow::Result<Self> {
        let directory = directory.join(&namespace);
        fs::create_dir(&directory)?;
        Ok(Self {
            namespace,
            address,
            directory,
            roles: BTreeMap::new(),
            program: binaries::ctl(),
            server_flags: SERVER_FLAGS.to_vec(),
            init_output: String::new(),
        })
    }

    /// Returns the host's address.
    #[must_use]
    pub fn address(&self) -> Ipv4Addr {
        self.address
    }

    /// Returns the TLS endpoint that a server on this host listens on.
    #[must_use]
    pub fn endpoint(&self) -> Endpoint {
        endpoint(self.address)
    }

    /// Returns a role, to kill it or to start it again.
    ///
    /// # Errors
    /// Fails when the host has none.
    pub fn role(&mut self, role: Role) -> anyhow::Result<&mut Process> {
        let process = self.roles.get_mut(&role);
        process.with_context(|| format!("{} has no {role:?}", self.namespace))
    }

    /// Returns the name of the host's network namespace, which is also the name of its agent and its veth interface.
    #[must_use]
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns the directory for `roadstead_client::faults`. If it exists when a role starts, the role uses it, logs to it, and
    /// has the namespace as its host name.
    #[must_use]
    pub fn fault_directory(&self) -> PathBuf {
        self.directory.with_extension("faults")
    }

    /// Returns the processes of all its roles.
    pub fn processes(&mut self) -> impl Iterator<Item = &mut Process> {
        self.roles.values_mut()
    }

    pub(super) fn has(&self, role: Role) -> bool {
        self.roles.contains_key(&role)
    }

    pub(super) fn start_first_server(&mut self) -> anyhow::Result<()> {
        let (address, data) = (self.address.to_string(), self.data("controlplane"));
        let place = ["--address", address.as_str(), "--data-dir", data.as_str()];
        self.init_output = self.ctl(&[["server", "init"].as_slice(), &place].concat(), "")?;
        self.start_server()
    }

    /// Starts a server on an initialized data directory, replacing one that has exited.
    ///
    /// # Errors
    /// Fails if the server cannot be started.
    pub fn start_server(&mut self) -> anyhow::Result<()> {
        self.start(Role::Server, "controlplane", &self.server_flags.clone())
    }

    /// Kills the host's server and deletes its data.
    ///
    /// # Errors
    /// Fails if no server is running.
    pub fn lose_server(&mut self) -> anyhow::Result<()> {
        self.role(Role::Server)?.kill()?;
        self.roles.remove(&Role::Server);
        Ok(fs::remove_dir_all(self.data_directory("controlplane"))?)
    }

    /// Waits until the server has noticed its revocation, and then deletes its data.
    ///
    /// # Errors
    /// Fails unless it exits with the code after which systemd does not restart it.
    pub async fn expect_revoked_server(&mut self) -> anyhow::Result<()> {
        let server = self.role(Role::Server)?;
        let status = server.ended(std::time::Duration::from_secs(30)).await?;
        anyhow::ensure!(status.code() == Some(64), "{status}: {}", server.log_tail());
        self.roles.remove(&Role::Server);
        Ok(fs::remove_dir_all(self.data_directory("controlplane"))?)
    }

    /// Joins the control plane with an empty data directory, and starts the server.
    ///
    /// # Errors
    /// Fails if `ctl server join` does.
    pub fn join_as_server(&mut self, to: &Endpoint, token: &Token) -> anyhow::Result<()> {
        let address = self.address.to_string();
        self.join(Role::Server, to, token, &["--address", &address])?;
        self.start_server()
    }

    /// Joins the control plane with an empty data directory, and starts the agent.
    ///
    /// # Errors
    /// Fails if `ctl agent join` does.
    pub fn join_as_agent(
        &mut self,
        to: &Endpoint,
        token: &Token,
        more: &[&str],
    ) -> anyhow::Result<()> {
        self.join(Role::Agent, to, token, &[])?;
        let (name, address) = (self.namespace.clone(), self.address.to_string());
        let flags = ["--name", name.as_str(), "--address", address.as_str()];
        self.start(Role::Agent, "agent", &[&flags, more].concat())
    }

    pub(super) fn join_as_load_balancer(
        &mut self,
        to: &Endpoint,
        token: &Token,
        flags: &[&str],
    ) -> anyhow::Result<()> {
        self.join(Role::LoadBalancer, to, token, &[])?;
        self.start(Role::LoadBalancer, "lb", flags)
    }

    /// Creates a join token on this host's server.
    pub(super) fn token(&self, role: &str) -> anyhow::Result<Token> {
        let text = self.ctl(&["token", "create", "--role", role], "")?;
        Ok(text.trim().parse()?)
    }

    /// Returns the id of its container instance.
    ///
    /// # Errors
    /// Fails when it has none.
    pub fn container_instance_id(&self) -> anyhow::Result<String> {
        let path = Path::new(&self.data("agent")).join("container-instance-id");
        let text = fs::read_to_string(&path);
        let text = text.with_context(|| format!("cannot read {}", path.display()))?;
        Ok(text.trim().to_owned())
    }

    /// Imports an image into the agent's containerd.
    ///
    /// # Errors
    /// Fails if `ctl image import` does.
    pub fn import(&self, image: &Image) -> anyhow::Result<()> {
        let archive = self.directory.join("image.tar");
        fs::write(&archive, image.archive()?)?;
        self.import_archive(&archive)
    }

    /// Imports the images of an archive into the agent's containerd.
    ///
    /// # Errors
    /// Fails if `ctl image import` does.
    pub fn import_archive(&self, archive: &Path) -> anyhow::Result<()> {
        let (archive, data) = (archive.display().to_string(), self.data("agent"));
        self.ctl(&["image", "import", &archive, "--data-dir", &data], "")?;
        Ok(())
    }

    /// Runs `ctl` on this host against its local server, with `input` on stdin, and returns stdout.
    ///
    /// # Errors
    /// Fails with the command's error message if the command fails.
    pub fn ctl(&self, arguments: &[&str], input: &str) -> anyhow::Result<String> {
        let socket = Path::new(&self.data("controlplane")).join("server.sock");
        let mut child = Command::new("timeout")
            .arg(COMMAND_SECONDS)
            .args(self.entering())
            .args(arguments)
            .env("ROADSTEAD_ENDPOINT", format!("unix:{}", socket.display()))
            .env("HOME", &self.directory)
            .env_remove("ROADSTEAD_CONTEXT")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .context("cannot run timeout")?;
        if let Some(mut stdin) = child.stdin.take() {
            stdin.write_all(input.as_bytes())?;
        }
        let output = child.wait_with_output()?;
        ensure!(
            output.status.success(),
            "`ctl {}` on {} ended with {}: {}",
            arguments.join(" "),
            self.namespace,
            output.status,
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    pub(super) async fn end(&mut self, role: Role) -> anyhow::Result<()> {
        if let Some(process) = self.roles.get_mut(&role) {
            let status = process.stop_gracefully().await?;
            ensure!(
                status.success(),
                "{role:?} of {} ended with {status}:\n{}",
                self.namespace,
                process.log_tail()
            );
        }
        Ok(())
    }

    /// Disconnects the host, and kills its roles, its containerd and its containers.
    ///
    /// # Errors
    /// Fails if a process survives.
    pub async fn power_off(&mut self) -> anyhow::Result<()> {
        self.cut_off()?;
        self.roles.values_mut().try_for_each(Process::kill)?;
        crate::cluster::power::kill_everything(&self.namespace).await
    }

    /// Undoes [`Host::power_off`].
    ///
    /// # Errors
    /// Fails if a role does not start.
    pub fn power_on(&mut self) -> anyhow::Result<()> {
        self.heal()?;
        self.roles.values_mut().try_for_each(Process::start_again)
    }

    /// Kills the host's roles, and never starts them again.
    pub fn kill_all(&mut self) {
        self.roles.clear();
    }

    /// Removes the agent's resources and the host's disk.
    pub(super) fn remove(&self) -> anyhow::Result<()> {
        self.unmount_disk()?;
        self.erase_agent()?;
        self.unmount_shared_disk()
    }

    /// Deletes the data and the containers of an agent that is not running.
    ///
    /// # Errors
    /// Fails if `ctl agent delete` does.
    pub fn erase_agent(&self) -> anyhow::Result<()> {
        let data = self.data("agent");
        if fs::exists(&data)? {
            let remove = ["agent", "delete", "--with-volumes", "--data-dir", &data];
            self.ctl(&remove, "")?;
        }
        Ok(())
    }

    pub(super) fn log_tails(&self) -> String {
        self.roles.values().map(Process::log_tail).collect()
    }

    /// Copies the whole logs of its roles to a directory.
    pub(super) fn keep_logs(&self, to: &Path) -> anyhow::Result<()> {
        for role in self.roles.values() {
            let name = role.log().file_name().unwrap_or_default();
            let name = format!("{}-{}", self.namespace, name.display());
            fs::copy(role.log(), to.join(name))?;
        }
        Ok(())
    }

    /// Kills the agent's containerd with SIGKILL.
    ///
    /// # Errors
    /// Fails if containerd is not running.
    pub fn kill_containerd(&self) -> anyhow::Result<()> {
        self.signal_containerd(Signal::SIGKILL)
    }

    /// Sends a signal to the agent's own containerd.
    ///
    /// # Errors
    /// Fails if it does not run.
    pub fn signal_containerd(&self, signal: Signal) -> anyhow::Result<()> {
        let ours = processes(&self.namespace)?.into_iter();
        let pids: Vec<i32> = ours
            .filter(|process| process.runs("containerd"))
            .map(|process| process.pid)
            .collect();
        ensure!(!pids.is_empty(), "no containerd on {}", self.namespace);
        for pid in pids {
            kill(Pid::from_raw(pid), signal)?;
        }
        Ok(())
    }

    fn join(&self, role: Role, to: &Endpoint, token: &Token, more: &[&str]) -> anyhow::Result<()> {
        let (command, directory) = match role {
            Role::Server => ("server", "controlplane"),
            Role::Agent => ("agent", "agent"),
            Role::LoadBalancer => ("load-balancer", "lb"),
        };
        let to = to.to_string();
        let data = self.data(directory);
        let arguments = [command, "join", "--server", &to, "--data-dir", &data];
        self.ctl(&[arguments.as_slice(), more].concat(), &token.to_string())?;
        Ok(())
    }

    fn start(&mut self, role: Role, command: &str, more: &[&str]) -> anyhow::Result<()> {
        let [nsenter, into, ctl] = self.entering();
        let data = self.data(command);
        let faults = Some(self.fault_directory()).filter(|directory| directory.exists());
        let mut arguments = vec![into];
        if faults.is_some() {
            let rename = [
                "unshare",
                "--uts",
                "sh",
                "-c",
                r#"hostname "$0" && exec "$@""#,
                &self.namespace,
            ];
            arguments.extend(rename.map(str::to_owned));
        }
        arguments.push(ctl);
        arguments.extend([command, "--data-dir", &data].map(str::to_owned));
        arguments.extend(more.iter().map(|&flag| flag.to_owned()));
        let log = faults
            .as_ref()
            .unwrap_or(&self.directory)
            .join(format!("{command}.log"));
        let environment =
            Vec::from_iter(faults.map(|directory| ("ROADSTEAD_TEST_FAULTS", directory)));
        let arguments = arguments.into_iter().map(Into::into).collect();
        let name = format!("{command} of {}", self.namespace);
        let process = Process::start_with_environment(
            &name,
            Path::new(&nsenter),
            arguments,
            environment,
            log,
        )?;
        self.roles.insert(role, process);
        Ok(())
    }

    /// Returns a command that executes `ctl` in the host's network namespace. `ip netns exec` would hide the cgroups.
    fn entering(&self) -> [String; 3] {
        let into = format!("--net=/run/netns/{}", self.namespace);
        let ctl = self.program.display().to_string();
        ["nsenter".to_owned(), into, ctl]
    }

    /// Returns the data directory of a role, by the command that starts it.
    #[must_use]
    pub fn data_directory(&self, command: &str) -> PathBuf {
        self.directory.join(command)
    }

    fn data(&self, command: &str) -> String {
        self.data_directory(command).display().to_string()
    }
}
