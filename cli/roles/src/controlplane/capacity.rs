//! The `[capacity_providers.NAME]` tables of a server's configuration file.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::PathBuf;
use std::time::Duration;

use roadstead_base::config::{self, ConfigError};
use roadstead_core::host_scaling::{MAX_HOSTS, Policy};
use roadstead_core::id::ClusterName;
use roadstead_server::{HostDriver, ManagedProvider};
use serde::{Deserialize, Serialize};

type Cause = Box<dyn Error + Send + Sync>;

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ProviderSettings {
    pub(super) program: Option<PathBuf>,
    url: Option<String>,
    auto_scaling_group: Option<String>,
    lifecycle_hook: Option<String>,
    cluster: Option<String>,
    #[serde(default)]
    min_hosts: usize,
    max_hosts: usize,
    join_timeout: Option<String>,
    scale_in_after: Option<String>,
    poll_interval: Option<String>,
}

pub(super) fn resolve(
    tables: &BTreeMap<String, ProviderSettings>,
) -> Result<Vec<ManagedProvider>, ConfigError> {
    let mut providers = Vec::new();
    for (name, settings) in tables {
        let invalid = |cause: Cause| crate::invalid("capacity_providers", name, cause);
        let group = &settings.auto_scaling_group;
        if group.is_some()
            && tables
                .values()
                .filter(|other| other.auto_scaling_group == *group)
                .count()
                > 1
        {
            return Err(invalid(
                "another provider has the same auto_scaling_group".into(),
            ));
        }
        providers.push(settings.resolve(name).map_err(invalid)?);
    }
    Ok(providers)
}

impl ProviderSettings {
    fn resolve(&self, name: &str) -> Result<ManagedProvider, Cause> {
        let cluster = self.cluster.as_deref().unwrap_or("default");
        if !is_name(name) || !is_name(cluster) {
            return Err("provider and cluster names must start with a letter or digit, and have at most 128 letters, digits, hyphens and underscores".into());
        }
        if !(1..=MAX_HOSTS).contains(&self.max_hosts) || self.min_hosts > self.max_hosts {
            return Err(
                format!("max_hosts must be 1 to {MAX_HOSTS}, and at least min_hosts").into(),
            );
        }
        Ok(ManagedProvider {
            driver: self.driver()?,
            poll_interval: duration(
                "poll_interval",
                self.poll_interval.as_deref().unwrap_or("10s"),
            )?,
            policy: Policy {
                provider: name.to_owned(),
                cluster: ClusterName::new(cluster),
                min_hosts: self.min_hosts,
                max_hosts: self.max_hosts,
                join_timeout: duration(
                    "join_timeout",
                    self.join_timeout.as_deref().unwrap_or("10m"),
                )?,
                scale_in_after: duration(
                    "scale_in_after",
                    self.scale_in_after.as_deref().unwrap_or("10m"),
                )?,
                driver_assigns_ids: self.auto_scaling_group.is_some(),
            },
        })
    }

    fn driver(&self) -> Result<HostDriver, Cause> {
        match (&self.program, &self.url, &self.auto_scaling_group) {
            (_, _, None) if self.lifecycle_hook.is_some() => {
                Err("lifecycle_hook requires auto_scaling_group".into())
            }
            (Some(path), None, None) if path.is_absolute() => Ok(HostDriver::Program(path.clone())),
            (Some(_), None, None) => Err("program must be an absolute path".into()),
            (None, Some(url), None) => Ok(HostDriver::Url(url.parse()?)),
            (None, None, Some(group)) => Ok(HostDriver::AutoScaling {
                group: group.clone(),
                lifecycle_hook: self.lifecycle_hook.clone(),
            }),
            _ => Err("set exactly one of program, url and auto_scaling_group".into()),
        }
    }
}

fn is_name(text: &str) -> bool {
    text.len() <= 128
        && text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

fn duration(key: &'static str, text: &str) -> Result<Duration, Cause> {
    let duration = config::duration(key, text)?;
    if !(Duration::from_secs(1)..=Duration::from_hours(24)).contains(&duration) {
        return Err(format!("{key} must be 1s to 24h").into());
    }
    Ok(duration)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_drivers_are_rejected_with_their_cause() {
        let parse = |keys: &str| {
            resolve(&toml::from_str(&format!("[pool]\nmax_hosts = 3\n{keys}")).unwrap())
        };
        assert!(
            parse("auto_scaling_group = 'agents'").unwrap()[0]
                .policy
                .driver_assigns_ids
        );
        for (keys, cause) in [
            ("", "exactly one"),
            (
                "program = '/a'\nurl = 'https://hosts.example'",
                "exactly one",
            ),
            ("program = 'a'", "absolute"),
            ("url = 'http://hosts.example'", "must use https"),
            (
                "program = '/a'\nlifecycle_hook = 'drain'",
                "requires auto_scaling_group",
            ),
            ("program = '/a'\nmin_hosts = 4", "at least min_hosts"),
            (
                "program = '/a'\npoll_interval = '0s'",
                "poll_interval must be",
            ),
            ("program = '/a'\ncluster = 'a/b'", "cluster names"),
            (
                "auto_scaling_group = 'a'\n[spot]\nmax_hosts = 1\nauto_scaling_group = 'a'",
                "the same",
            ),
        ] {
            let error = roadstead_client::with_causes(&parse(keys).unwrap_err());
            assert!(
                error.contains("`pool`") && error.contains(cause),
                "{keys}: {error}"
            );
        }
    }
}
