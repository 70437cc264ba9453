//! Finds the source's credentials, region and endpoint. It never queries instance metadata or runs a credential process.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::{fs, io};

use anyhow::{Context as _, Result, bail, ensure};
use reqwest::{ClientBuilder, Url};

/// Does not implement `Debug`, because it contains credentials.
#[derive(Clone, Default)]
pub(in crate::command::import) struct Settings {
    pub(super) access_key: String,
    pub(super) secret_key: String,
    pub(super) session_token: Option<String>,
    pub(super) region: String,
    pub(super) endpoint: Option<Url>,
    pub(super) ca_bundle: Option<String>,
}

type Profile = BTreeMap<String, String>;

impl Settings {
    /// Combines flags with the environment and the shared files.
    pub(in crate::command::import) fn load(
        profile: Option<String>,
        region: Option<String>,
        endpoint: Option<String>,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self> {
        // The environment may point to the destination, so --profile replaces it.
        let uses_environment = profile.is_none();
        let ambient = |name: &str| variable(name).filter(|_| uses_environment);
        let name = profile
            .or_else(|| variable("AWS_PROFILE"))
            .unwrap_or_else(|| "default".to_owned());
        let profile = read_profile(&name, variable)?;
        let setting = |key: &str| profile.get(key).cloned();

        let names = [
            "AWS_ACCESS_KEY_ID",
            "AWS_SECRET_ACCESS_KEY",
            "AWS_SESSION_TOKEN",
        ];
        let mut keys = names.map(ambient);
        // The keys of a profile that assumes a role belong to another identity.
        if keys[0].is_none() && !profile.contains_key("role_arn") {
            keys = names.map(|name| setting(&name.to_lowercase()));
        }
        let [Some(access_key), Some(secret_key), session_token] = keys else {
            bail!(
                "no AWS access key found for profile {name}; for SSO, roles and credential processes, run \
                 `eval \"$(aws configure export-credentials --profile {name} --format env)\"` and omit --profile"
            );
        };
        let region = region
            .or_else(|| ambient("AWS_REGION"))
            .or_else(|| ambient("AWS_DEFAULT_REGION"))
            .or_else(|| setting("region"));
        let endpoint = endpoint
            .or_else(|| ambient("AWS_ENDPOINT_URL"))
            .or_else(|| setting("endpoint_url"));
        let ca_bundle = variable("AWS_CA_BUNDLE").or_else(|| setting("ca_bundle"));
        let read_bundle = |path: String| {
            fs::read_to_string(&path).with_context(|| format!("cannot read the CA bundle {path}"))
        };
        Ok(Self {
            access_key,
            secret_key,
            session_token,
            region: region.context("no AWS region is set; use --region")?,
            endpoint: endpoint.as_deref().map(Self::parse_endpoint).transpose()?,
            ca_bundle: ca_bundle.map(read_bundle).transpose()?,
        })
    }

    pub(in crate::command::import) fn parse_endpoint(text: &str) -> Result<Url> {
        let url = Url::parse(text).ok().filter(|url| {
            let is_secure = url.scheme() == "https" || (url.scheme() == "http" && is_loopback(url));
            is_secure && url.as_str() == format!("{}/", url.origin().ascii_serialization())
        });
        url.context(
            "the source endpoint must be https://HOST[:PORT], or http:// with a loopback address",
        )
    }

    pub(in crate::command::import) fn url(&self, service: &str) -> Result<Url> {
        let region = &self.region;
        let is_valid = region
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        ensure!(
            is_valid && !region.is_empty(),
            "{region:?} is not an AWS region"
        );
        if let Some(endpoint) = &self.endpoint {
            return Ok(endpoint.clone());
        }
        let prefix = if service == "ecr" { "api." } else { "" };
        let suffix = if region.starts_with("cn-") { ".cn" } else { "" };
        Ok(Url::parse(&format!(
            "https://{prefix}{service}.{region}.amazonaws.com{suffix}"
        ))?)
    }

    pub(in crate::command::import) fn client(&self) -> Result<ClientBuilder> {
        let builder = super::client(self.ca_bundle.as_deref())?;
        Ok(if self.endpoint.as_ref().is_some_and(is_loopback) {
            builder.no_proxy()
        } else {
            builder
        })
    }
}

fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost"
        || host
            .parse::<IpAddr>()
            .is_ok_and(|address| address.is_loopback())
}

fn read_profile(name: &str, variable: &dyn Fn(&str) -> Option<String>) -> Result<Profile> {
    let mut profile = Profile::new();
    for (setting, file) in [
        ("AWS_CONFIG_FILE", "config"),
        ("AWS_SHARED_CREDENTIALS_FILE", "credentials"),
    ] {
        let in_home = || variable("HOME").map(|home| format!("{home}/.aws/{file}"));
        let Some(path) = variable(setting).or_else(in_home) else {
            continue;
        };
        match fs::read_to_string(&path) {
            Ok(content) => profile.extend(section(&content, name)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => bail!("cannot read {path}: {error}"),
        }
    }
    Ok(profile)
}

fn section(content: &str, name: &str) -> Profile {
    let (mut profile, mut is_selected, mut is_nested) = (Profile::new(), false, false);
    for line in content.lines() {
        if let Some((header, _)) = line
            .trim()
            .strip_prefix('[')
            .and_then(|rest| rest.split_once(']'))
        {
            is_selected = header
                .trim_start_matches("profile ")
                .trim_matches([' ', '"'])
                == name;
            is_nested = false;
        } else if let Some((key, value)) = line.split_once('=') {
            // Indented lines below `s3 =` configure that service only.
            is_nested = value.trim().is_empty() || (is_nested && line.starts_with([' ', '\t']));
            if is_selected && !is_nested {
                profile.insert(key.trim().to_lowercase(), value.trim().to_owned());
            }
        }
    }
    profile
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_replaces_the_environment() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let content = "[profile old]\nregion = eu-west-1\ns3 =\n  region = other\naws_access_key_id=file\naws_secret_access_key=s\n\
            [profile sso]\nsso_session = work\n";
        fs::write(file.path(), content).unwrap();
        let variable = |name: &str| match name {
            "AWS_CONFIG_FILE" => Some(file.path().display().to_string()),
            "AWS_ACCESS_KEY_ID" | "AWS_SECRET_ACCESS_KEY" | "AWS_SESSION_TOKEN" | "AWS_REGION" => {
                Some("env".to_owned())
            }
            _ => None,
        };
        let load = |profile: Option<&str>| {
            Settings::load(profile.map(str::to_owned), None, None, &variable)
        };
        assert_eq!(load(None).unwrap().access_key, "env");
        let old = load(Some("old")).unwrap();
        assert_eq!(
            old.url("ecr").unwrap().as_str(),
            "https://api.ecr.eu-west-1.amazonaws.com/"
        );
        assert_eq!(old.access_key, "file");
        assert!(old.session_token.is_none());
        assert!(
            load(Some("sso")).is_err_and(|error| error.to_string().contains("export-credentials"))
        );
    }

    #[test]
    fn only_a_loopback_endpoint_can_omit_tls() {
        for valid in [
            "https://old.example:7480",
            "http://127.0.0.1:5000/",
            "http://[::1]",
        ] {
            assert!(Settings::parse_endpoint(valid).is_ok(), "{valid}");
        }
        for invalid in [
            "http://old.example",
            "old.example:7480",
            "https://old.example/path",
        ] {
            assert!(Settings::parse_endpoint(invalid).is_err(), "{invalid}");
        }
    }
}
