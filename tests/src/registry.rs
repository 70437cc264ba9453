//! Runs Debian's docker-registry on loopback, with basic authentication.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use oci_client::client::{ClientConfig, ClientProtocol, Config, ImageLayer};
use oci_client::secrets::RegistryAuth;
use oci_client::{Client, Reference};
use serde_json::json;

use crate::http::{Url, get};
use crate::image::Image;
use crate::web::free_port;
use crate::{Process, eventually};

pub const USER: &str = "puller";
pub const PASSWORD: &str = "secret";
/// The same credentials in the format of an ECS secret.
pub const CREDENTIALS: &str = r#"{"username": "puller", "password": "secret"}"#;
/// `puller:secret` in base64, for a Docker config file.
const USER_AND_PASSWORD: &str = "cHVsbGVyOnNlY3JldA==";
const DEADLINE: Duration = Duration::from_secs(10);

/// A running registry, killed on drop.
#[derive(Debug)]
pub struct Registry {
    /// `127.0.0.1:PORT`, the first part of the names of its images.
    pub host: String,
    /// A Docker config file with the credentials.
    pub auth_file: PathBuf,
    _process: Process,
}

impl Registry {
    /// Starts a registry with its files under `directory`, and checks that it rejects unauthenticated requests.
    ///
    /// # Errors
    /// Fails if `docker-registry` or `htpasswd` is not installed, or the registry does not start.
    pub async fn start(directory: &Path) -> anyhow::Result<Self> {
        let port = free_port()?;
        let host = format!("127.0.0.1:{port}");
        let users = directory.join("htpasswd");
        fs::write(&users, bcrypt_line()?)?;
        let auth_file = directory.join("docker-config.json");
        let credentials = json!({"auths": {(host.as_str()): {"auth": USER_AND_PASSWORD}}});
        fs::write(&auth_file, credentials.to_string())?;
        // The registry's configuration is YAML, which is a superset of JSON.
        let config = json!({
            "version": 0.1,
            "log": {"level": "warn"},
            "storage": {"filesystem": {"rootdirectory": directory.join("registry")}},
            "http": {"addr": host},
            "auth": {"htpasswd": {"realm": "roadstead", "path": users}},
        });
        let config_file = directory.join("registry.yml");
        fs::write(&config_file, config.to_string())?;
        let arguments = [OsStr::new("serve"), config_file.as_os_str()];
        let log = directory.join("registry.log");
        let program = Path::new("/usr/bin/docker-registry");
        let process = Process::start("docker-registry", program, arguments, log)
            .context("`tests/setup.sh extended` installs docker-registry")?;
        eventually(DEADLINE, "the registry to refuse the unknown", async || {
            let answer = get(&Url::local(port, "/v2/"), DEADLINE).await?;
            ensure!(answer.status == 401, "answered with {}", answer.status);
            Ok(Some(()))
        })
        .await?;
        Ok(Self {
            host,
            auth_file,
            _process: process,
        })
    }

    /// Pushes an image and returns its full name, `127.0.0.1:PORT/NAME`.
    ///
    /// # Errors
    /// Fails if the registry rejects the push.
    pub async fn push(&self, image: &Image) -> anyhow::Result<String> {
        roadstead_client::crypto::install();
        let client = Client::new(ClientConfig {
            protocol: ClientProtocol::Http,
            ..ClientConfig::default()
        });
        let name = format!("{}/{}", self.host, image.name);
        let reference: Reference = name.parse()?;
        let layers = Vec::from_iter(
            image
                .layers
                .iter()
                .map(|layer| ImageLayer::oci_v1_gzip(layer.clone(), None)),
        );
        let config = Config::oci_v1(image.config.clone(), None);
        let auth = RegistryAuth::Basic(USER.to_owned(), PASSWORD.to_owned());
        client
            .push(&reference, &layers, config, &auth, None)
            .await
            .with_context(|| format!("cannot push {name}"))?;
        Ok(name)
    }
}

/// The registry supports only bcrypt hashes.
fn bcrypt_line() -> anyhow::Result<Vec<u8>> {
    let made = Command::new("htpasswd")
        .args(["-Bbn", USER, PASSWORD])
        .output()
        .context("cannot run htpasswd; `tests/setup.sh extended` installs it")?;
    if !made.status.success() {
        bail!("htpasswd: {}", String::from_utf8_lossy(&made.stderr));
    }
    Ok(made.stdout)
}
