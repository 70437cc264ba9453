//! Pushes a built image to the cluster's registry: with the builder if it can trust the registry, and otherwise from an export.

use std::fs;
use std::process::Stdio;

use anyhow::{Context as _, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::RegistryLogin;

use super::builder::{Builder, private_directory};
use super::{export, known_layers};
use crate::command::data::registry::{login, oci};

#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) connection: &'a Connection,
    pub(super) login: &'a RegistryLogin,
    /// The repositories that may have some of the layers.
    pub(super) sources: &'a [String],
    pub(super) repository: &'a str,
    pub(super) tag: &'a str,
}

impl Builder {
    pub(super) async fn push(
        self,
        id: &str,
        target: Target<'_>,
        is_verbose: bool,
    ) -> Result<(), Error> {
        let login = target.login;
        let name = &format!("{}/{}:{}", login.address(), target.repository, target.tag);
        eprintln!("pushing {name}");

        let pushed = match self {
            Self::Docker if login::try_docker(login) => self
                .run(self.command("tag").args([id, name]), is_verbose)
                .and_then(|()| self.run(self.command("push").arg(name), is_verbose)),
            // Only root can add a certificate for Docker, and a remote Podman ignores `--cert-dir`.
            Self::Docker => self.push_export(id, target, is_verbose).await,
            Self::Podman if self.is_remote() => self.push_export(id, target, is_verbose).await,
            Self::Podman | Self::Buildah => self.push_with_own_login(id, name, login, is_verbose),
        };

        let hint = "this machine must reach that address; for a remote cluster, set `aws_bind = \"0.0.0.0:7480\"` on the servers";
        pushed.map_err(|error| {
            Error::InvalidInput(format!(
                "cannot push to {}: {error:#}\nhint: {hint}",
                login.address()
            ))
        })
    }

    fn is_remote(self) -> bool {
        let mut command = self.command("info");
        command.arg("--format={{.Host.ServiceIsRemote}}");
        let output = command.stdout(Stdio::piped()).output();
        output.is_ok_and(|output| output.stdout.trim_ascii() == b"true")
    }

    async fn push_export(self, id: &str, target: Target<'_>, is_verbose: bool) -> Result<()> {
        let scratch = private_directory()?;
        let (archive, directory) = (
            scratch.path().join("image.tar"),
            scratch.path().join("image"),
        );
        let mut command = self.command("save");
        command.arg("--output").arg(&archive);
        self.run(command.arg(id), is_verbose)?;

        tar::Archive::new(fs::File::open(&archive)?)
            .unpack(&directory)
            .context("cannot unpack the exported image")?;
        fs::remove_file(archive)?;

        let repository = oci::repository(target.login, target.repository)?;
        let known = known_layers::find(target.connection, target.login, target.sources);
        export::push(&directory, &repository, target.tag, &Box::pin(known).await).await
    }

    /// Leaves the user's logins and certificates alone.
    fn push_with_own_login(
        self,
        id: &str,
        name: &str,
        login: &RegistryLogin,
        is_verbose: bool,
    ) -> Result<()> {
        let scratch = private_directory()?;
        let (credentials, auth) = (
            scratch.path().join("auth.json"),
            STANDARD.encode(format!("{}:{}", login.username(), login.password())),
        );
        fs::write(
            &credentials,
            serde_json::json!({"auths": {login.address(): {"auth": auth}}}).to_string(),
        )?;
        fs::write(scratch.path().join("ca.crt"), login.authority())?;
        let mut command = self.command("push");
        command
            .arg("--authfile")
            .arg(credentials)
            .arg("--cert-dir")
            .arg(scratch.path());
        self.run(
            command
                .arg(id.trim_start_matches("sha256:"))
                .arg(format!("docker://{name}")),
            is_verbose,
        )
    }
}
