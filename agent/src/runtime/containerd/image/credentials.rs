//! Reads registry credentials from a `config.json` written by `docker login`.
//!
//! The file contains credentials inline or names a credential helper, either per registry (`credHelpers`) or for all
//! registries (`credsStore`).

mod helper;

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use oci_client::secrets::RegistryAuth;
use roadstead_aws::ecr;
use roadstead_client::registry::IDENTITY_TOKEN;
use serde::Deserialize;
use tracing::warn;

use helper::HelperError;

const DOCKER_HUB: &str = "docker.io";
/// Docker Hub's key in credential stores.
const DOCKER_HUB_SERVER: &str = "https://index.docker.io/v1/";

type AnyError = Box<dyn Error + Send + Sync>;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct DockerConfig {
    #[serde(default)]
    auths: BTreeMap<String, Auth>,
    #[serde(default)]
    cred_helpers: BTreeMap<String, String>,
    #[serde(default)]
    creds_store: String,
}

#[derive(Debug, Default, Deserialize)]
struct Auth {
    /// `user:password` in base64.
    auth: Option<String>,
    username: Option<String>,
    password: Option<String>,
    identitytoken: Option<String>,
    registrytoken: Option<String>,
}

/// Returns a registry's credentials, from the file or from a helper that it names.
pub(super) async fn find(path: &Path, registry: &str) -> Result<RegistryAuth, AnyError> {
    let config: DockerConfig = serde_json::from_slice(&std::fs::read(path)?)?;
    let written = config.written(registry)?;
    let from_helper = match config.helper(registry, written.is_some()) {
        Some(name) => ask(name, registry).await?,
        None => None,
    };
    Ok(from_helper.or(written).unwrap_or(RegistryAuth::Anonymous))
}

/// Logs in to Amazon ECR with the agent's AWS credentials, unless the task or the file has a login.
pub(super) async fn or_ecr(
    auth: RegistryAuth,
    registry: &str,
    logins: &ecr::Logins,
) -> Result<RegistryAuth, roadstead_aws::Error> {
    Ok(
        match ecr::region(registry).filter(|_| auth == RegistryAuth::Anonymous) {
            Some(region) => {
                RegistryAuth::Basic(ecr::USER.to_owned(), logins.password(region).await?)
            }
            None => auth,
        },
    )
}

/// Queries a credential helper. A missing helper is not an error, because the file is often copied from another machine
/// and many images are public.
async fn ask(name: &str, registry: &str) -> Result<Option<RegistryAuth>, HelperError> {
    let program = format!("docker-credential-{name}");
    let server = match registry {
        DOCKER_HUB => DOCKER_HUB_SERVER,
        other => other,
    };
    match helper::ask(program.as_ref(), server).await {
        Err(HelperError::Run { cause, .. }) if cause.kind() == io::ErrorKind::NotFound => {
            warn!(program, registry, "this credential helper is not installed");
            Ok(None)
        }
        answer => answer,
    }
}

/// Returns the keys under which the file may list a registry.
fn names(registry: &str) -> impl Iterator<Item = String> {
    let hub = (registry == DOCKER_HUB).then(|| DOCKER_HUB_SERVER.to_owned());
    let schemes = ["", "https://", "http://"].map(|scheme| format!("{scheme}{registry}"));
    schemes.into_iter().chain(hub)
}

impl DockerConfig {
    /// Returns the helper to query. As in Docker, a per-registry helper overrides inline credentials.
    fn helper(&self, registry: &str, is_written: bool) -> Option<&str> {
        let own = names(registry).find_map(|name| self.cred_helpers.get(&name));
        let all = (!is_written).then_some(&self.creds_store);
        let helper = own.or(all).map(String::as_str);
        helper.filter(|name| !name.is_empty())
    }

    /// Returns the file's inline credentials for a registry.
    fn written(&self, registry: &str) -> Result<Option<RegistryAuth>, AnyError> {
        let Some(auth) = names(registry).find_map(|name| self.auths.get(&name)) else {
            return Ok(None);
        };
        if let Some(token) = &auth.registrytoken {
            return Ok(Some(RegistryAuth::Bearer(token.clone())));
        }
        if let Some(token) = &auth.identitytoken {
            return Ok(Some(RegistryAuth::Basic(
                IDENTITY_TOKEN.into(),
                token.clone(),
            )));
        }
        if let (Some(username), Some(password)) = (&auth.username, &auth.password) {
            let (username, password) = (username.clone(), password.clone());
            return Ok(Some(RegistryAuth::Basic(username, password)));
        }
        let Some(encoded) = &auth.auth else {
            return Ok(None);
        };
        let decoded = String::from_utf8(STANDARD.decode(encoded)?)?;
        let (username, password) = decoded
            .split_once(':')
            .ok_or("an entry of `auths` is not `user:password`")?;
        Ok(Some(RegistryAuth::Basic(username.into(), password.into())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn basic(user: &str, password: &str) -> RegistryAuth {
        RegistryAuth::Basic(user.into(), password.into())
    }

    #[test]
    fn credentials_are_found_by_registry() {
        let json = r#"{"auths":{"r:5000":{"auth":"dTpwOnE="}, "azure":{"auth":"dTo=","identitytoken":"t"},
            "https://index.docker.io/v1/":{"username":"u","password":"p"}},"credsStore":"x"}"#;
        let config: DockerConfig = serde_json::from_str(json).unwrap();
        let written = |registry| config.written(registry).unwrap();
        assert_eq!(written("r:5000"), Some(basic("u", "p:q")));
        assert_eq!(written("docker.io"), Some(basic("u", "p")));
        assert_eq!(written("azure"), Some(basic(IDENTITY_TOKEN, "t")));
        assert_eq!(written("other"), None);
    }

    #[test]
    fn a_helper_for_a_registry_comes_before_the_one_for_all() {
        let json = r#"{"credHelpers":{"gcr.io":"gcloud","https://index.docker.io/v1/":"hub","off":""},"credsStore":"pass"}"#;
        let config: DockerConfig = serde_json::from_str(json).unwrap();
        for (registry, is_written, expected) in [
            ("gcr.io", false, Some("gcloud")),
            ("gcr.io", true, Some("gcloud")),
            ("docker.io", false, Some("hub")),
            ("other", false, Some("pass")),
            ("other", true, None),
            ("off", false, None),
        ] {
            assert_eq!(config.helper(registry, is_written), expected, "{registry}");
        }
        assert_eq!(DockerConfig::default().helper("other", false), None);
    }

    #[tokio::test]
    async fn a_helper_that_is_not_installed_does_not_keep_images_away() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("config.json");
        let json = r#"{"auths":{"r":{"auth":"dTpw"}},"credHelpers":{"r":"not-installed"},"credsStore":"not-installed"}"#;
        std::fs::write(&path, json).unwrap();
        assert_eq!(find(&path, "r").await.unwrap(), basic("u", "p"));
        let public = find(&path, "docker.io").await.unwrap();
        assert_eq!(public, RegistryAuth::Anonymous);
    }
}
