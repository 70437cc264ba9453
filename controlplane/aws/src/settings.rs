//! Resolves the region and endpoints from AWS's standard variables and shared files.
//!
//! The files are read on each use, so a rotated key takes effect without a restart.

use std::collections::BTreeMap;
use std::{env, fmt, fs};

use reqsign_aws_v4::Profile;
use reqsign_core::Context;
use reqwest::{ClientBuilder, Url};

use crate::api::Api;
use crate::{Error, Metadata, http, profile};

#[derive(Clone, Default, PartialEq, Eq)]
pub struct Settings {
    environment: BTreeMap<String, String>,
    /// The source of the instance role and the default region.
    pub metadata: Option<Metadata>,
}

impl fmt::Debug for Settings {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_list()
            .entries(self.environment.keys())
            .finish()
    }
}

impl Settings {
    /// Reads this process's environment.
    #[must_use]
    pub fn from_environment(metadata: Option<Metadata>) -> Self {
        let variables = env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        let relevant = variables.filter(|(name, value)| {
            (name.starts_with("AWS_") || name == "HOME") && !value.is_empty()
        });
        Self {
            environment: relevant.collect(),
            metadata,
        }
    }

    /// Sets a variable, such as `AWS_REGION`.
    #[must_use]
    pub fn with(mut self, name: &str, value: &str) -> Self {
        self.environment.insert(name.to_owned(), value.to_owned());
        self
    }

    /// Selects a profile, and discards the keys, region and endpoints in the environment.
    #[must_use]
    pub fn with_profile(mut self, name: &str) -> Self {
        self.environment
            .retain(|name, _| name.ends_with("_FILE") || name == "HOME" || name == "AWS_CA_BUNDLE");
        self.with("AWS_PROFILE", name)
    }

    /// Sends the calls of all services to one endpoint.
    #[must_use]
    pub fn with_endpoint(mut self, url: &str) -> Self {
        self.environment
            .retain(|name, _| !name.starts_with("AWS_ENDPOINT_URL"));
        self.with("AWS_ENDPOINT_URL", url)
    }

    /// # Errors
    /// Fails if a shared file cannot be read.
    pub fn region(&self) -> Result<Option<String>, Error> {
        self.lookup(&["AWS_REGION", "AWS_DEFAULT_REGION"], "region")
    }

    /// # Errors
    /// Fails if the region or a configured endpoint is invalid.
    pub fn url(&self, api: Api, region: &str) -> Result<Url, Error> {
        let endpoint = self.endpoint(api)?;
        // A stand-in for AWS may name its regions freely.
        let is_word = !region.is_empty()
            && region
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        if !(is_region(region) || (is_word && endpoint.is_some())) {
            return Err(Error::Invalid(format!(
                "'{region:.50}' is not an AWS region"
            )));
        }
        // IAM has one endpoint for all regions.
        if api.name == "iam" && endpoint.is_none() {
            return http::parse_endpoint("https://iam.amazonaws.com");
        }
        let prefix = if api.name == "ecr" { "api." } else { "" };
        let suffix = if region.starts_with("cn-") { ".cn" } else { "" };
        http::parse_endpoint(&endpoint.unwrap_or_else(|| {
            format!(
                "https://{prefix}{}.{region}.amazonaws.com{suffix}",
                api.name
            )
        }))
    }

    /// Returns a builder for a client of this endpoint.
    ///
    /// # Errors
    /// Fails if the configured CA bundle cannot be used.
    pub fn http_client(&self, endpoint: &Url) -> Result<ClientBuilder, Error> {
        let read = |path| {
            fs::read_to_string(&path).map_err(|error| {
                Error::Invalid(format!("cannot read the CA bundle {path}: {error}"))
            })
        };
        let bundle = self
            .lookup(&["AWS_CA_BUNDLE"], "ca_bundle")?
            .map(read)
            .transpose()?;
        let builder = http::client(bundle.as_deref())?;
        Ok(if http::is_loopback(endpoint) {
            builder.no_proxy()
        } else {
            builder
        })
    }

    /// Returns the endpoint that replaces AWS's own.
    pub(crate) fn endpoint(&self, api: Api) -> Result<Option<String>, Error> {
        let variable = format!("AWS_ENDPOINT_URL_{}", api.variable);
        self.lookup(&[&variable, "AWS_ENDPOINT_URL"], "endpoint_url")
    }

    pub(crate) fn variable(&self, name: &str) -> Option<String> {
        self.environment.get(name).cloned()
    }

    pub(crate) fn context(&self) -> Context {
        profile::context(&self.environment)
    }

    pub(crate) fn profile(&self) -> Result<Profile, Error> {
        profile::read(&self.context())
    }

    fn lookup(&self, variables: &[&str], key: &str) -> Result<Option<String>, Error> {
        match variables.iter().find_map(|name| self.variable(name)) {
            Some(value) => Ok(Some(value)),
            None => Ok(profile::get(&self.profile()?, key)),
        }
    }
}

/// Returns whether a name has the form of `eu-west-1`. Regions become part of host names, where `s3-eu-west-1` would select a bucket.
#[must_use]
pub fn is_region(name: &str) -> bool {
    let is_word =
        |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase());
    name.rsplit_once('-').is_some_and(|(words, number)| {
        let is_number = !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit());
        name.len() <= 32 && is_number && words.contains('-') && words.split('-').all(is_word)
    })
}
