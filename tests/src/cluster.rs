//! A single-host cluster: a server, an agent with its own containerd, and a load balancer.
//!
//! Each role is a real `ctl` process, so a test can kill it. End each test with `finish`, which also checks that
//! nothing is left on the machine. Dropping a cluster without it is treated as a test failure and prints the logs.

mod installation;
pub(crate) mod power;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::Duration;

use anyhow::{Context, ensure};
use roadstead_client::proto::ecs::{ContainerInstance, CreateClusterRequest};

use self::installation::Installation;
use crate::image::Image;
use crate::leftovers::{self, processes};
use crate::{Client, Process, binaries, eventually, sample};

const START_DEADLINE: Duration = Duration::from_secs(30);
/// Differs from the default to avoid conflicts with a `ctl dev` on the same machine.
const SUBNET: &str = "172.29.0.0/16";

/// A process that a test can kill and restart. The variants are in shutdown order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    LoadBalancer,
    Agent,
    Server,
}

/// A running cluster named `default` with one container instance.
#[derive(Debug)]
pub struct Cluster {
    pub client: Client,
    roles: BTreeMap<Role, Process>,
    installation: Installation,
    finished: bool,
}

impl Cluster {
    /// Starts every role, waits until they are connected, and imports the sample images v1 and v2.
    ///
    /// # Errors
    /// Fails when a role does not come up.
    pub async fn start() -> anyhow::Result<Self> {
        Self::start_with(&[]).await
    }

    /// Like `start`, with extra flags for the load balancer.
    ///
    /// # Errors
    /// Fails when a role does not come up.
    pub async fn start_with(flags: &[&str]) -> anyhow::Result<Self> {
        Self::start_binary(&binaries::ctl(), flags).await
    }

    /// Like `start_with`, with another `ctl`.
    ///
    /// # Errors
    /// Fails when a role does not come up.
    pub async fn start_binary(ctl: &Path, flags: &[&str]) -> anyhow::Result<Self> {
        let mut cluster = Self::start_server(ctl).await?;
        cluster.add_agent(&[]).await?;
        cluster.add_load_balancer(flags).await?;
        for version in ["v1", "v2"] {
            cluster.import_archive(&sample::archive(version)?)?;
        }
        Ok(cluster)
    }

    /// Starts only the server, and creates the cluster `default`.
    ///
    /// # Errors
    /// Fails when the server does not come up.
    pub async fn control_plane_alone() -> anyhow::Result<Self> {
        Self::start_server(&binaries::ctl()).await
    }

    /// Like `control_plane_alone`, with another `ctl`.
    ///
    /// # Errors
    /// Fails when the server does not come up.
    pub async fn start_server(ctl: &Path) -> anyhow::Result<Self> {
        let mut installation = Installation::new()?;
        ctl.clone_into(&mut installation.ctl);
        let mut cluster = Self {
            client: Client::new(&installation.socket())?,
            roles: BTreeMap::new(),
            installation,
            finished: false,
        };
        let listen = cluster.installation.endpoint();
        cluster.add(
            Role::Server,
            "controlplane",
            &[
                "--id",
                "1",
                "--listen",
                &listen,
                "--aws-bind",
                "127.0.0.1:0",
            ],
        )?;
        let client = &cluster.client;
        eventually(START_DEADLINE, "the server", async || {
            let request = CreateClusterRequest::default();
            client.ecs().await?.create_cluster(request).await?;
            Ok(Some(()))
        })
        .await?;
        Ok(cluster)
    }

    /// Starts the agent, with `more` flags, and waits until its container instance is connected.
    ///
    /// # Errors
    /// Fails when it does not come up.
    pub async fn add_agent(&mut self, more: &[&str]) -> anyhow::Result<()> {
        let (name, endpoint) = (self.installation.name.clone(), self.installation.endpoint());
        let mut arguments = vec!["--name", &name, "--endpoint", &endpoint];
        arguments.extend(["--subnet", SUBNET, "--address", "127.0.0.1"]);
        arguments.extend(more);
        self.add(Role::Agent, "agent", &arguments)?;
        let client = &self.client;
        eventually(START_DEADLINE, "the container instance", async || {
            Ok(has_connected_instance(client).await?.then_some(()))
        })
        .await
    }

    /// Starts the load balancer, with `more` flags, and waits until the control plane knows it.
    ///
    /// # Errors
    /// Fails when it does not come up.
    pub async fn add_load_balancer(&mut self, more: &[&str]) -> anyhow::Result<()> {
        let endpoint = self.installation.endpoint();
        let arguments = [&["--endpoint", &endpoint], more].concat();
        self.add(Role::LoadBalancer, "lb", &arguments)?;
        let client = &self.client;
        eventually(START_DEADLINE, "the load balancer", async || {
            let connected = !client.load_balancer_nodes().await?.is_empty();
            Ok(connected.then_some(()))
        })
        .await
    }

    /// Imports an image into the agent's containerd.
    ///
    /// # Errors
    /// Fails if `ctl image import` fails.
    pub fn import(&self, image: &Image) -> anyhow::Result<()> {
        let archive = self.installation.directory.join("image.tar");
        fs::write(&archive, image.archive()?)?;
        self.import_archive(&archive)
    }

    /// Imports an image archive into the agent's containerd.
    ///
    /// # Errors
    /// Fails if `ctl image import` fails.
    pub fn import_archive(&self, archive: &Path) -> anyhow::Result<()> {
        let archive = archive.display().to_string();
        self.installation.on_agent(&["image", "import", &archive])
    }

    /// Returns a role, to kill it or to start it again.
    ///
    /// # Errors
    /// Fails when this cluster was started without it.
    pub fn role(&mut self, role: Role) -> anyhow::Result<&mut Process> {
        let process = self.roles.get_mut(&role);
        process.with_context(|| format!("this cluster has no {role:?}"))
    }

    /// Simulates a power loss, and then restarts every role as systemd would.
    ///
    /// # Errors
    /// Fails if a process survives or a role does not start.
    pub async fn lose_power(&mut self) -> anyhow::Result<()> {
        for process in self.roles.values_mut() {
            process.kill()?;
        }
        power::kill_everything(&self.installation.name).await?;
        power::forget_memory(&self.installation.name)?;
        for process in self.roles.values_mut().rev() {
            process.start_again()?;
        }
        Ok(())
    }

    /// Returns the process ids of the agent's own containerd, without its shims.
    ///
    /// # Errors
    /// Fails when /proc cannot be read.
    pub fn containerd(&self) -> anyhow::Result<Vec<i32>> {
        let ours = processes(&self.installation.name)?.into_iter();
        let containerd = ours.filter(|process| process.runs("containerd"));
        Ok(containerd.map(|process| process.pid).collect())
    }

    /// Returns the agent's name, which is in the command line of each process of this cluster.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.installation.name
    }

    /// Returns the server's socket.
    #[must_use]
    pub fn socket(&self) -> PathBuf {
        self.installation.socket()
    }

    /// Returns the socket of the agent's own containerd.
    #[must_use]
    pub fn containerd_socket(&self) -> PathBuf {
        PathBuf::from(format!(
            "/run/{}-agent/containerd.sock",
            self.installation.name
        ))
    }

    /// Returns a directory for the test's own files. It is deleted with the cluster.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.installation.directory
    }

    /// Runs `ctl` against this cluster's control plane.
    ///
    /// # Errors
    /// Fails if `ctl` cannot be run. A non-zero exit code is not an error.
    pub fn ctl(&self, arguments: &[&str]) -> anyhow::Result<Output> {
        self.installation.ctl(arguments)
    }

    /// Stops the roles gracefully, removes everything, and checks that nothing is left.
    ///
    /// # Errors
    /// Fails if a role exits unsuccessfully or something is left on the machine.
    pub async fn finish(mut self) -> anyhow::Result<()> {
        for (role, process) in &mut self.roles {
            let status = process.stop_gracefully().await?;
            ensure!(status.success(), "{role:?} ended with {status}");
        }
        self.installation.remove()?;
        leftovers::wait_for_none(&self.installation.name).await?;
        self.finished = true;
        Ok(())
    }

    fn add(&mut self, role: Role, command: &str, more: &[&str]) -> anyhow::Result<()> {
        let data = self.installation.data(command);
        let mut arguments = vec![command, "--data-dir", &data];
        arguments.extend(more);
        let log = self.installation.directory.join(format!("{command}.log"));
        let process = Process::start(command, &self.installation.ctl, arguments, log)?;
        self.roles.insert(role, process);
        Ok(())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if self.finished {
            return;
        }
        for process in self.roles.values() {
            eprint!("{}", process.log_tail());
        }
        self.roles.clear();
        // After a `finish` that found something left, the directory is gone already.
        if self.installation.directory.exists()
            && let Err(error) = self.installation.remove()
        {
            eprintln!("cannot clean up: {error:#}");
        }
    }
}

async fn has_connected_instance(client: &Client) -> anyhow::Result<bool> {
    let instances = client.container_instances().await?;
    let connected = |instance: &ContainerInstance| instance.agent_connected == Some(true);
    Ok(!instances.is_empty() && instances.iter().all(connected))
}
