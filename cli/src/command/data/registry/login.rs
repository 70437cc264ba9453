//! `ctl registry login`: configures local container tools to trust the registry, and logs them in.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::Format;
use roadstead_client::proto::console::RegistryLogin;

/// Tools in the same family share a credential store.
const FAMILIES: [&[&str]; 2] = [&["docker"], &["skopeo", "buildah", "podman"]];
/// The per-registry CA directory that all of these tools read.
const SYSTEM_CERTIFICATES: &str = "/etc/docker/certs.d";
/// The per-user CA directory, read by every tool except Docker.
const USER_CERTIFICATES: &str = ".config/containers/certs.d";
/// Docker Desktop copies this directory to its virtual machine when it starts.
const DESKTOP_CERTIFICATES: &str = ".docker/certs.d";

#[derive(Debug, clap::Args)]
#[command(after_help = "\
With `--output json`, the command prints the password and the CA certificate instead of logging in.

Examples:
  registry=$(ctl registry login)
  ctl registry login --with podman")]
pub(crate) struct Login {
    /// Log in only this tool [default: the installed container tools].
    ///
    /// The tool must have a `login` command that is compatible with Docker's.
    #[arg(long, value_name = "PROGRAM")]
    with: Option<String>,
}

pub(super) async fn run(flags: &Login, connection: &Connection) -> Result<(), Error> {
    let login = super::oci::login(connection).await?;
    if connection.format == Format::Table {
        let installed = FAMILIES
            .iter()
            .filter_map(|family| family.iter().copied().find(|tool| is_installed(tool)));
        let tools = flags
            .with
            .as_deref()
            .map_or_else(|| installed.collect(), |tool| vec![tool]);
        if tools.is_empty() {
            return Err(Error::InvalidInput("none of docker, podman, buildah and skopeo is installed; `--output json` prints the password".to_owned()));
        }
        tools
            .into_iter()
            .try_for_each(|tool| with_tool(tool, &login))?;
    }
    connection.show(&login, |login| login.address().to_owned())
}

/// Logs a builder in quietly, and returns whether that worked. Only root can install the CA certificate for Docker.
pub(in crate::command) fn try_tool(tool: &str, login: &RegistryLogin) -> bool {
    let can_install = tool != "docker" || nix::unistd::geteuid().is_root();
    let has_certificate = !can_install || trust(login, USER_CERTIFICATES).is_ok();
    has_certificate && log_in(tool, login, Stdio::null).is_ok()
}

/// Installs the registry's CA certificate, and logs one tool in.
fn with_tool(tool: &str, login: &RegistryLogin) -> Result<(), Error> {
    let is_desktop = cfg!(target_os = "macos") && tool == "docker";
    let certificate = trust(
        login,
        if is_desktop {
            DESKTOP_CERTIFICATES
        } else {
            USER_CERTIFICATES
        },
    )?;
    log_in(tool, login, || io::stderr().into()).map_err(|error| {
        let (from, address) = (certificate.display(), login.address());
        let advice = if is_desktop {
            format!("; restart Docker Desktop once, so that it reads {from}")
        } else if tool == "docker" && !certificate.starts_with(SYSTEM_CERTIFICATES) {
            format!("; Docker trusts the registry after `sudo install -D -t {SYSTEM_CERTIFICATES}/{address} {from}`")
        } else {
            String::new()
        };
        Error::InvalidInput(format!("`{tool} login {address}` failed: {error}{advice}"))
    })
}

fn is_installed(tool: &str) -> bool {
    env::split_paths(&env::var_os("PATH").unwrap_or_default())
        .any(|directory| directory.join(tool).is_file())
}

/// Installs the CA certificate for the container tools and returns its path.
fn trust(login: &RegistryLogin, user_directory: &str) -> Result<PathBuf, Error> {
    let home = env::home_dir().filter(|_| !nix::unistd::geteuid().is_root());
    let name = Path::new(login.address()).file_name().unwrap_or_default();
    let directory = home
        .map_or_else(
            || SYSTEM_CERTIFICATES.into(),
            |home| home.join(user_directory),
        )
        .join(name);
    let path = directory.join("roadstead.crt");
    if fs::read_to_string(&path).ok() != login.authority {
        let written =
            fs::create_dir_all(&directory).and_then(|()| fs::write(&path, login.authority()));
        written.map_err(|error| {
            Error::InvalidInput(format!("cannot write {}: {error}", path.display()))
        })?;
        eprintln!("wrote {}", path.display());
    }
    Ok(path)
}

fn log_in(tool: &str, login: &RegistryLogin, output: fn() -> Stdio) -> io::Result<()> {
    let mut command = Command::new(tool);
    command.args([
        "login",
        "--username",
        login.username(),
        "--password-stdin",
        "--",
        login.address(),
    ]);
    command.stdout(output()).stderr(output());
    let mut child = command.stdin(Stdio::piped()).spawn()?;
    let written = child.stdin.take().map_or(Ok(()), |mut stdin| {
        stdin.write_all(login.password().as_bytes())
    });
    let status = child.wait()?;
    if status.success() {
        written
    } else {
        Err(io::Error::other(status.to_string()))
    }
}
