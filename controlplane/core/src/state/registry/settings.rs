//! Registry-wide settings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Location, Registry, Severity};
use crate::advice::DESCRIBE_REGISTRY;
use crate::state::registry::{check_address, check_repository_name, is_at_ecr};
use crate::{ClusterState, Rejection, Timestamp, bucket_url};

/// Limit on addresses and, separately, on cache rules.
const MAX_ADDRESSES_OR_RULES: usize = 50;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegistrySettings {
    /// The address advertised to clients. Defaults to the address that the client connected to.
    pub address: Option<String>,
    /// Image names that start with one of these addresses refer to this registry.
    pub addresses: BTreeSet<String>,
    /// How long an unreferenced blob is kept.
    pub grace_period: Duration,
    /// How long a server can be offline before its blobs are re-replicated.
    pub repair_after: Duration,
    /// An image with a finding of this severity or a higher one does not start.
    pub refused_severity: Option<Severity>,
    pub bucket: Option<Bucket>,
    /// Keyed by repository prefix.
    pub cache_rules: BTreeMap<String, CacheRule>,
}

/// S3-compatible storage, which takes the place of the servers' disks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bucket {
    /// `https://HOST/BUCKET`
    pub url: String,
    pub region: String,
    /// The secret that holds the access key.
    pub secret: String,
}

/// A pull-through cache rule: repositories under a prefix mirror an upstream registry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CacheRule {
    /// `HOST[:PORT]`, or a URL without a path.
    pub upstream: String,
    /// The secret that holds the upstream credentials.
    pub secret: Option<String>,
    pub created_at: Timestamp,
}

impl Default for RegistrySettings {
    fn default() -> Self {
        Self {
            address: None,
            addresses: BTreeSet::new(),
            grace_period: Duration::from_hours(1),
            repair_after: Duration::from_mins(10),
            refused_severity: None,
            bucket: None,
            cache_rules: BTreeMap::new(),
        }
    }
}

impl Bucket {
    /// Keeps the stored URL if it differs only in its credentials. Images and snapshots identify their bucket by that exact text.
    pub fn keep_url_of(&mut self, current: Option<&Self>) {
        if let Some(current) = current
            && bucket_url::public(&current.url) == self.url
        {
            self.url.clone_from(&current.url);
        }
    }
}

impl CacheRule {
    /// Returns the upstream registry's address as it appears in image names.
    #[must_use]
    pub fn address(&self) -> &str {
        let url = self.upstream.trim_end_matches('/');
        let address = url.strip_prefix("https://").or(url.strip_prefix("http://"));
        crate::state::registry::canonical_address(address.unwrap_or(url))
    }
}

impl RegistrySettings {
    /// Returns a repository's cache rule and its upstream name.
    #[must_use]
    pub fn cache_rule<'a>(&self, repository: &'a str) -> Option<(&CacheRule, &'a str)> {
        // The longest matching prefix sorts last.
        let mut rules = self.cache_rules.iter().rev();
        rules.find_map(|(prefix, rule)| {
            Some((
                rule,
                repository
                    .strip_prefix(prefix.as_str())?
                    .strip_prefix('/')?,
            ))
        })
    }

    fn check(&self) -> Result<(), Rejection> {
        if self.addresses.len().max(self.cache_rules.len()) > MAX_ADDRESSES_OR_RULES {
            return Err(Rejection::invalid(format!(
                "The registry may have {MAX_ADDRESSES_OR_RULES} addresses and {MAX_ADDRESSES_OR_RULES} cache rules; {DESCRIBE_REGISTRY}"
            )));
        }
        if self.grace_period.min(self.repair_after) < Duration::from_secs(1) {
            return Err(Rejection::invalid(
                "The grace period and the time before a repair must be 1 s at least.",
            ));
        }
        self.addresses
            .iter()
            .try_for_each(|address| check_address(address))?;
        for (prefix, rule) in &self.cache_rules {
            check_repository_name(prefix)?;
            check_address(rule.address())?;
            if self.addresses.contains(rule.address()) {
                return Err(Rejection::invalid(format!(
                    "{} cannot be both this registry and its upstream.",
                    rule.address()
                )));
            }
        }
        Ok(())
    }
}

impl ClusterState {
    /// Rejects removing an address that is in use: its images could not be pulled and would count as unused. ECR
    /// addresses are exempt, because pulls then go to ECR again.
    pub(crate) fn check_removed_addresses_unused(
        &self,
        after: &RegistrySettings,
    ) -> Result<(), Rejection> {
        let before = &self.registry.settings;
        if before.addresses.is_subset(&after.addresses) {
            return Ok(());
        }
        let services = self.active_services();
        let deployed: BTreeSet<_> = services
            .flat_map(|service| &service.deployments)
            .map(|deployment| &deployment.task_definition)
            .collect();
        for definition in self
            .task_definitions
            .values()
            .filter(|definition| definition.active() || deployed.contains(&definition.id))
        {
            let mut images = definition
                .content
                .containers
                .iter()
                .map(|container| &container.image);
            if let Some(image) = images.find(|image| {
                before.own_image(image).is_some()
                    && after.own_image(image).is_none()
                    && !is_at_ecr(image)
            }) {
                return Err(Rejection::invalid(format!(
                    "Task definition {} names {image}, so that address cannot be removed until the task definition is deregistered and no service uses it.",
                    definition.id
                )));
            }
        }
        Ok(())
    }
}

impl Registry {
    pub(crate) fn configure(
        &mut self,
        before: &RegistrySettings,
        after: Arc<RegistrySettings>,
    ) -> Result<(), Rejection> {
        if *self.settings != *before {
            return Err(Rejection::stale(
                "the settings of the registry have changed meanwhile; try again",
            ));
        }
        after.check()?;
        if let Some(bucket) = &before.bucket
            && after
                .bucket
                .as_ref()
                .is_none_or(|new| new.url != bucket.url)
            && self
                .blobs
                .values()
                .any(|blob| blob.copies.contains(&Location::Bucket))
        {
            return Err(Rejection::invalid(format!(
                "Images are stored in {}, so no other bucket can take its place.",
                bucket_url::public(&bucket.url)
            )));
        }
        for prefix in after
            .cache_rules
            .keys()
            .filter(|prefix| !before.cache_rules.contains_key(*prefix))
        {
            let mut below = self
                .repositories
                .iter()
                .filter(|(name, _)| name.starts_with(&format!("{prefix}/")));
            if let Some((name, _)) =
                below.find(|(_, contents)| contents.images.values().any(|image| !image.is_cached))
            {
                return Err(Rejection::invalid(format!(
                    "Repository {name} has pushed images; choose another prefix for the cache."
                )));
            }
        }
        self.settings = after;
        Ok(())
    }
}
