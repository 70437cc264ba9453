//! A test container instance: an agent process, its own containerd and a fake control plane.

use std::net::{IpAddr, Ipv4Addr};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use containerd_client::services::v1::container::Runtime;
use containerd_client::services::v1::containers_client::ContainersClient;
use containerd_client::services::v1::{Container, CreateContainerRequest};
use roadstead_agent::Config;

use crate::control_plane::ControlPlane;
use crate::{image, tasks};

pub(crate) struct Instance {
    pub control_plane: Arc<ControlPlane>,
    pub config: Config,
    pub first_port: u16,
    /// Registries that may be used without TLS. Takes effect when the agent next starts.
    pub insecure_registry: String,
    agent: Option<Child>,
    directory: tempfile::TempDir,
}

impl Instance {
    /// Starts an instance with the test image imported.
    pub(crate) async fn start() -> Self {
        Self::start_with(None).await
    }

    /// Starts an instance with optional registry credentials.
    pub(crate) async fn start_with(credentials: Option<&str>) -> Self {
        let mut instance = Self::prepare();
        if let Some(credentials) = credentials {
            instance.log_in(credentials);
        }
        let archive = instance.directory.path().join("box.tar");
        image::archive(&archive, tasks::IMAGE);
        let names = roadstead_agent::import_image(&instance.config, &archive).await;
        assert_eq!(names.unwrap(), ["docker.io/library/box:v1"]);
        instance.start_agent();
        instance
    }

    /// Writes registry credentials for the agent's next start.
    pub(crate) fn log_in(&self, credentials: &str) {
        let path = self.directory.path().join("config.json");
        std::fs::write(path, credentials).unwrap();
    }

    pub(crate) fn prepare() -> Self {
        assert!(
            std::env::var_os("ROADSTEAD_HOST_NETWORK").is_some(),
            "this test must run in tests/tools/isolate.sh: use `make test`"
        );
        for program in ["containerd", "runc", "nft"] {
            let found = Command::new(program).arg("--version").output();
            assert!(found.is_ok(), "{program} is not installed");
        }
        let directory = tempfile::Builder::new().prefix("rs").tempdir().unwrap();
        let number: u16 = rand::random();
        let [a, b] = number.to_be_bytes();
        let address = IpAddr::V4(Ipv4Addr::LOCALHOST);
        let config = Config {
            name: format!("rst{number:04x}"),
            subnet: Some(format!("10.{a}.{b}.0/24").parse().unwrap()),
            ..Config::new(
                "default".into(),
                directory.path().join("data"),
                address,
                program(),
            )
        };
        Self {
            control_plane: ControlPlane::start(&directory.path().join("sock")),
            config,
            first_port: 20_000 + number % 100 * 100,
            insecure_registry: String::new(),
            agent: None,
            directory,
        }
    }

    pub(crate) fn start_agent(&mut self) {
        let agent = self.agent_in(&self.config.data_dir).spawn();
        self.agent = Some(agent.expect("the agent can be started"));
    }

    /// Returns the command for an agent with this one's name and another directory.
    pub(crate) fn agent_in(&self, data_dir: &Path) -> Command {
        let mut agent = Command::new(program());
        agent
            .args(["run", &self.config.name])
            .arg(data_dir)
            .arg(self.directory.path().join("sock"))
            .args([
                self.config.subnet.unwrap().to_string(),
                self.first_port.to_string(),
            ])
            .env(
                "PATH",
                format!(
                    "{}:{}",
                    self.directory.path().display(),
                    std::env::var("PATH").unwrap()
                ),
            )
            .env("RUST_LOG", "warn,roadstead_agent=info")
            .env("INSECURE_REGISTRY", &self.insecure_registry)
            .stdin(Stdio::null());
        agent
    }

    /// Starts this instance's agent from another `ctl` binary.
    pub(crate) fn start_released_agent(&mut self, ctl: &Path) {
        let ports = format!("{}-{}", self.first_port, self.first_port + 99);
        let agent = Command::new(ctl)
            .args(["agent", "--name", &self.config.name])
            .arg("--data-dir")
            .arg(&self.config.data_dir)
            .args(["--subnet", &self.config.subnet.unwrap().to_string()])
            .args(["--dynamic-ports", &ports])
            .arg("--endpoint")
            .arg(format!("unix:{}/sock", self.directory.path().display()))
            .stdin(Stdio::null())
            .spawn();
        self.agent = Some(agent.expect("the released agent can be started"));
    }

    /// Kills the agent with SIGKILL.
    pub(crate) fn kill_agent(&mut self) {
        if let Some(mut agent) = self.agent.take() {
            agent.kill().unwrap();
            agent.wait().unwrap();
        }
    }

    /// Installs a shell script as `containerd`, in the first directory of the agent's `PATH`.
    pub(crate) fn install_containerd(&self, script: &str) {
        self.install_script("containerd", script);
    }

    pub(crate) fn install_script(&self, name: &str, script: &str) {
        let draft = self.directory.path().join("script.new");
        std::fs::write(&draft, format!("#!/bin/sh\n{script}\n")).unwrap();
        std::fs::set_permissions(&draft, std::fs::Permissions::from_mode(0o755)).unwrap();
        std::fs::rename(&draft, draft.with_file_name(name)).unwrap();
    }

    pub(crate) fn containerd_pid(&self) -> i32 {
        let path = self.config.data_dir.join("containerd/pid");
        std::fs::read_to_string(path).unwrap().parse().unwrap()
    }

    pub(crate) fn kill_containerd(&self) {
        let pid = nix::unistd::Pid::from_raw(self.containerd_pid());
        nix::sys::signal::kill(pid, nix::sys::signal::Signal::SIGKILL).unwrap();
    }

    /// Adds the records of `count` containers, each with a specification of `size` bytes.
    pub(crate) async fn add_records(&self, count: usize, size: usize) {
        let name = &self.config.name;
        let socket = format!("/run/{name}-agent/containerd.sock");
        let channel = containerd_client::connect(socket).await.unwrap();
        let mut containers = ContainersClient::new(channel);
        for number in 0..count {
            let container = Container {
                id: format!("{number:032x}-9"),
                runtime: Some(Runtime {
                    name: "io.containerd.runc.v2".into(),
                    options: None,
                }),
                spec: Some(prost_types::Any {
                    type_url: "types.containerd.io/opencontainers/runtime-spec/1/Spec".into(),
                    value: vec![b' '; size],
                }),
                ..Container::default()
            };
            let mut request = tonic::Request::new(CreateContainerRequest {
                container: Some(container),
            });
            let namespace = name.parse().unwrap();
            let metadata = request.metadata_mut();
            metadata.insert("containerd-namespace", namespace);
            containers.create(request).await.unwrap();
        }
    }

    /// Removes everything and checks that nothing is left.
    pub(crate) async fn remove(mut self) {
        self.kill_agent();
        roadstead_agent::remove(&self.config).await.unwrap();
        crate::leftovers::assert_none(&self.config);
    }

    /// Returns the process ids of a container's first process and its children.
    pub(crate) fn pids(&self, container: &str) -> Vec<String> {
        let task = &container[..32];
        let name = &self.config.name;
        let v1 = format!("/sys/fs/cgroup/memory/{name}/{task}/{container}/cgroup.procs");
        let v2 = format!("/sys/fs/cgroup/{name}/{task}/{container}/cgroup.procs");
        let text = std::fs::read_to_string(v1).or_else(|_| std::fs::read_to_string(v2));
        text.unwrap_or_default()
            .lines()
            .map(str::to_owned)
            .collect()
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        // Clean up after a failed test so that it cannot affect the next. The data is deleted with the temporary
        // directory.
        if let Some(mut agent) = self.agent.take() {
            agent.kill().ok();
            agent.wait().ok();
        }
        if self.config.data_dir.exists() {
            let config = self.config.clone();
            let removal = std::thread::spawn(move || {
                let runtime = tokio::runtime::Builder::new_current_thread()
                    .enable_all()
                    .build()
                    .unwrap();
                runtime.block_on(roadstead_agent::remove(&config)).ok();
            });
            removal.join().ok();
        }
    }
}

/// Returns the path of the agent binary, which `cargo test` builds as an example.
fn program() -> PathBuf {
    let test = std::env::current_exe().unwrap();
    test.ancestors()
        .map(|directory| directory.join("examples/agent"))
        .find(|program| program.is_file())
        .expect("the agent is built: cargo build -p roadstead-agent --examples")
}

/// Polls `condition` until it is true.
pub(crate) async fn until(what: &str, mut condition: impl FnMut() -> bool) {
    let began = Instant::now();
    let mut look = tokio::time::interval(Duration::from_millis(20));
    while !condition() {
        assert!(began.elapsed() < Duration::from_secs(30), "not {what}");
        look.tick().await;
    }
}

/// Fetches a page. Returns `None` unless the status is 200.
pub(crate) fn get(address: &str, port: u32) -> Option<String> {
    use std::io::{Read, Write};
    let port = u16::try_from(port).unwrap();
    let address: IpAddr = address.parse().unwrap();
    let deadline = Duration::from_secs(2);
    let mut stream =
        std::net::TcpStream::connect_timeout(&(address, port).into(), deadline).ok()?;
    stream.set_read_timeout(Some(deadline)).ok()?;
    stream.write_all(b"GET / HTTP/1.0\r\n\r\n").ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).ok()?;
    let (head, body) = answer.split_once("\r\n\r\n")?;
    head.contains("200 OK").then(|| body.trim().to_owned())
}
