//! A project's record: the resources that `ctl up` created, and state for its next run.

pub mod express;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{ClusterName, ContainerInstanceId};
use crate::state::document::DocumentKind;
use crate::state::keys::{ReleaseKey, SecretKey, ServiceKey};
use crate::state::service::{Service, ServiceStatus};
use crate::{ClusterState, Command, Timestamp};

/// The tag that marks a project's services.
pub const TAG: &str = "roadstead:project";
/// The `startedBy` of a project's jobs.
pub const JOB_STARTED_BY: &str = "release";
/// Container ports that usually serve HTTP. They decide only which port `--host` picks, and how a URL is printed.
pub const WEB_PORTS: [u16; 6] = [80, 3000, 4000, 5000, 8000, 8080];
/// The environment that is the project itself.
pub const PRODUCTION: &str = "production";
const REVISIONS_WITH_UPLOADS: usize = 10;

/// Stored as `CLUSTER:NAME`. The field names equal those of the API's JSON.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Project {
    pub name: String,
    pub preview_of: Option<String>,
    /// The name that the user gave a preview, before it became a DNS label.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub preview_source: Option<String>,
    /// See [`crate::delegation`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delegated: Option<bool>,
    /// For an environment: the project that is its production.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub environment_of: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protected: Option<bool>,
    pub expires_at_ms: Option<i64>,
    pub site: Option<Site>,
    /// Services are found by their tag, and uploaded files by their prefix.
    pub resources: BTreeSet<Resource>,
    pub completed_jobs: BTreeMap<String, String>,
    pub hosts: BTreeMap<String, String>,
    pub salt: Option<String>,
    pub host_folder: Option<String>,
    /// As the newest file declares them. See [`crate::volumes::writers`].
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub writers: BTreeSet<Writers>,
    /// As earlier files declared them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub known_writers: BTreeSet<Writers>,
}

/// Services that one version of a project's file declares together, and that all write to the same data.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Writers {
    /// The name of a volume, or an absolute host path.
    pub data: String,
    pub services: BTreeSet<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Site {
    pub host: Option<String>,
    pub service: Option<String>,
    pub container_port: Option<u16>,
    pub http_port: Option<u16>,
    pub https_port: Option<u16>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Resource {
    pub kind: ResourceKind,
    pub name: String,
}

/// In the order of deletion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ResourceKind {
    Schedule,
    #[serde(rename = "scaling alarm")]
    ScalingAlarm,
    #[serde(rename = "scalable target")]
    ScalableTarget,
    Service,
    Task,
    /// `LOAD-BALANCER:PORT:PRIORITY`
    Rule,
    /// `LOAD-BALANCER:PORT`
    Listener,
    #[serde(rename = "load balancer")]
    LoadBalancer,
    #[serde(rename = "target group")]
    TargetGroup,
    /// By its domain.
    Certificate,
    /// A whole family.
    #[serde(rename = "task definition")]
    TaskDefinition,
    Repository,
    /// A secret with uploaded files.
    Files,
    Secret,
    Volume,
}

#[must_use]
pub fn key(cluster: &ClusterName, project: &str) -> String {
    format!("{cluster}:{project}")
}

/// The prefix of the secrets that hold a project's uploaded files.
#[must_use]
pub fn files_prefix(project: &str) -> String {
    format!("{}/files/", slug(project))
}

/// Returns the slug of the project that uploaded this secret, if it is an upload.
#[must_use]
pub fn uploader(secret: &str) -> Option<&str> {
    let (slug, hash) = secret.split_once("/files/")?;
    (hash.len() == 24 && hash.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(slug)
}

/// Starts the hash in the name of an upload that holds the value of a variable.
pub const SEALED_VALUE: &str = "5ea1ed";

/// Returns whether the last part of an upload's name is that of a sealed value.
#[must_use]
pub fn is_sealed_value(hash: &str) -> bool {
    hash.starts_with(SEALED_VALUE) && uploader(&format!("/files/{hash}")).is_some()
}

/// Returns the hash in the name of a secret that holds a sealed value.
#[must_use]
pub fn sealed_hash(secret: &str) -> Option<&str> {
    let (_, hash) = secret.split_once("/files/")?;
    is_sealed_value(hash).then_some(hash)
}

/// Deletes the uploads that are a day old, and that no recent revision, schedule, service, variable or stored release needs.
#[must_use]
pub fn unused_uploads(state: &ClusterState, now: Timestamp) -> Vec<Command> {
    let slugs = BTreeSet::from_iter(
        state
            .documents_of(DocumentKind::Project)
            .filter_map(|(key, _)| Some(slug(key.split_once(':')?.1))),
    );
    if slugs.is_empty() || !state.secrets.has(SecretKey::Upload) {
        return Vec::new();
    }
    let recent = state
        .families
        .keys()
        .flat_map(|family| state.revisions(family).rev().take(REVISIONS_WITH_UPLOADS));
    let deployed = state.services.values().flat_map(|service| {
        service
            .deployments
            .iter()
            .map(|deployment| &deployment.task_definition)
            .chain(&service.completed)
    });
    let scheduled = BTreeSet::from_iter(state.schedules.values().filter_map(|schedule| {
        let request: serde_json::Value = schedule.request.parse().ok()?;
        Some(crate::arn::short_name(request["taskDefinition"].as_str()?).to_owned())
    }));
    let pinned = state.task_definitions.values().filter(|definition| {
        state
            .releases
            .has(ReleaseKey::Revision(definition.id.clone()))
            || !scheduled.is_empty() && scheduled.contains(&definition.id.to_string())
    });
    let containers = recent
        .chain(pinned)
        .chain(deployed.filter_map(|id| state.task_definitions.get(id)))
        .flat_map(|definition| &definition.content.containers);
    let used = BTreeSet::from_iter(
        containers
            .flat_map(|container| &container.advanced.secrets)
            .map(|secret| secret.value_from.as_str()),
    );
    let declared = state
        .declarations
        .values()
        .flat_map(|declared| &declared.configuration);
    let baselines = state
        .releases
        .values()
        .flat_map(|release| &release.baseline);
    let configurations = declared.chain(baselines.flat_map(|baseline| &baseline.configuration));
    let values = BTreeSet::from_iter(configurations.flat_map(|stored| stored.sealed_values()));

    let old = state
        .secrets
        .find(SecretKey::Upload)
        .filter(|secret| now.since(secret.created_at) > Duration::from_hours(24))
        .map(|secret| &secret.name);
    old.filter(|name| {
        uploader(name.as_str()).is_some_and(|slug| slugs.contains(slug))
            && !used.contains(name.as_str())
            && !sealed_hash(name.as_str()).is_some_and(|hash| values.contains(hash))
    })
    .map(|name| Command::DeleteSecret {
        name: name.clone(),
        due: None,
    })
    .collect()
}

/// Returns the placement expression that keeps a task on one container instance.
#[must_use]
pub fn host_pin(instance: &str) -> String {
    format!("attribute:roadstead.instance-id == '{instance}'")
}

/// Returns a project whose bind mounts or volumes are on this host. An unreadable project counts if it mentions the host.
pub(crate) fn with_data_on(state: &ClusterState, host: &ContainerInstanceId) -> Option<String> {
    let mut mentioning = state
        .documents_of(DocumentKind::Project)
        .filter(|(_, text)| text.contains(host.as_str()));
    mentioning.find_map(|(key, text)| match serde_json::from_str::<Project>(text) {
        Ok(project) => {
            let is_on_host = project.hosts.values().any(|id| id == host.as_str());
            is_on_host.then_some(project.name)
        }
        Err(_) => Some(key.to_owned()),
    })
}

/// The prefix of the secrets that a project uses as variables.
#[must_use]
pub fn variables_prefix(project: &str) -> String {
    format!("{}/env/", slug(project))
}

/// The prefix that Compose gives the names of a project's secrets.
#[must_use]
pub fn compose_prefix(project: &str) -> String {
    format!("{}_", slug(project))
}

/// Converts a name to the characters that every kind of resource allows.
#[must_use]
pub fn slug(name: &str) -> String {
    slug_characters(name).collect()
}

/// Compares without allocating, because some searches compare the name of every project.
#[must_use]
pub fn has_slug(name: &str, slug: &str) -> bool {
    slug_characters(name).eq(slug.chars())
}

fn slug_characters(name: &str) -> impl Iterator<Item = char> {
    let is_other = |character: char| !character.is_ascii_alphanumeric();
    let characters = name.trim_matches(is_other).chars();
    characters.map(move |one| if is_other(one) { '-' } else { one }.to_ascii_lowercase())
}

/// Returns the project in a service's tag.
#[must_use]
pub fn owner(service: &Service) -> Option<&str> {
    service
        .spec
        .settings
        .tags
        .iter()
        .find(|(key, _)| key == TAG)
        .map(|(_, project)| project.as_str())
}

/// Returns a project's services, including those that are being deleted.
pub fn services<'a>(
    state: &'a ClusterState,
    cluster: &'a ClusterName,
    project: &'a str,
) -> impl Iterator<Item = &'a Service> {
    let services = state.services.find(ServiceKey::Project(project.to_owned()));
    services
        .map(AsRef::as_ref)
        .filter(move |service: &&Service| {
            service.id.cluster == *cluster && service.status != ServiceStatus::Inactive
        })
}

impl Project {
    #[must_use]
    pub fn is_delegated(&self) -> bool {
        self.delegated == Some(true)
    }

    #[must_use]
    pub fn is_protected(&self) -> bool {
        self.protected == Some(true)
    }

    pub fn names(&self, kind: ResourceKind) -> impl Iterator<Item = &str> {
        self.resources
            .iter()
            .filter(move |resource| resource.kind == kind)
            .map(|resource| resource.name.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slug_has_lower_case_letters_digits_and_inner_hyphens() {
        for (name, expected) in [
            ("My_Shop.2", "my-shop-2"),
            ("_a__é-b-", "a----b"),
            ("__", ""),
        ] {
            assert_eq!(slug(name), expected);
            assert!(has_slug(name, expected), "{name}");
        }
        assert!(!has_slug("shop-2", "shop"));
    }
}
