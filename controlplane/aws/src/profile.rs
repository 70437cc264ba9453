//! Reads a profile from AWS's shared `config` and `credentials` files.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;

use futures_util::FutureExt as _;
use reqsign_aws_v4::{Profile, SharedConfig};
use reqsign_core::{Context, FileRead, StaticEnv};
use reqsign_crypto_rustcrypto::RustCryptoProvider;

use crate::Error;

const CONFIG_FILE: &str = "AWS_CONFIG_FILE";
const CREDENTIALS_FILE: &str = "AWS_SHARED_CREDENTIALS_FILE";

#[derive(Debug)]
struct Files;

impl FileRead for Files {
    async fn file_read(&self, path: &str) -> reqsign_core::Result<Vec<u8>> {
        Ok(fs::read(path)?)
    }
}

/// Returns a context in which the library can read files, but has no network. It sees no variable that could select another source.
pub(crate) fn context(environment: &BTreeMap<String, String>) -> Context {
    let variables = ["AWS_PROFILE", "AWS_REGION", CONFIG_FILE, CREDENTIALS_FILE]
        .into_iter()
        .filter_map(|name| Some((name.to_owned(), environment.get(name)?.clone())));
    let environment = StaticEnv {
        home_dir: environment.get("HOME").map(PathBuf::from),
        envs: variables.collect(),
    };
    Context::new()
        .with_env(environment)
        .with_file_read(Files)
        .with_crypto(RustCryptoProvider::new())
}

pub(crate) fn read(context: &Context) -> Result<Profile, Error> {
    // The library takes an unreadable file for an empty one, but a mistyped path must not fall back to the instance role.
    for (variable, default) in [
        (CONFIG_FILE, "~/.aws/config"),
        (CREDENTIALS_FILE, "~/.aws/credentials"),
    ] {
        let given = context.env_var(variable);
        let path = given.clone().unwrap_or_else(|| default.to_owned());
        let path = context.expand_home_dir(&path).unwrap_or(path);
        let is_optional = given.is_none() || variable == CONFIG_FILE;
        match fs::read(&path) {
            Ok(_) => {}
            Err(error) if error.kind() == ErrorKind::NotFound && is_optional => {}
            // systemd hides the home directories from a service.
            Err(error) if error.kind() == ErrorKind::PermissionDenied && given.is_none() => {}
            Err(error) => return Err(Error::Invalid(format!("cannot read {path}: {error}"))),
        }
    }

    let profile = SharedConfig::new().load(context).now_or_never();
    Ok(profile.expect("`Files` never waits")?)
}

/// Returns a setting, unless it is empty.
pub(crate) fn get(profile: &Profile, key: &str) -> Option<String> {
    let value = profile.get(key).filter(|value| !value.is_empty());
    value.map(str::to_owned)
}
