//! Cloud Map namespaces and services.

use serde::{Deserialize, Serialize};

use crate::{ClusterState, Rejection, Timestamp};

/// A namespace or a service.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Resource {
    pub id: String,
    pub name: String,
    pub description: Option<String>,
    /// Idempotency token that lets a retried request find the resource it created.
    pub creator_request_id: Option<String>,
    pub created_at: Timestamp,
    pub tags: Vec<(String, String)>,
    pub kind: Kind,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    HttpNamespace,
    DnsNamespace,
    Service(Settings),
}

impl Resource {
    pub fn service(&self) -> Option<&Settings> {
        match &self.kind {
            Kind::Service(settings) => Some(settings),
            Kind::HttpNamespace | Kind::DnsNamespace => None,
        }
    }

    pub fn namespace_id(&self) -> Option<&str> {
        self.service().map(|service| service.namespace_id.as_str())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Settings {
    pub namespace_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dns_config: Option<DnsConfig>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health_check_custom_config: Option<HealthCheckCustomConfig>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct DnsConfig {
    pub namespace_id: String,
    pub routing_policy: Option<String>,
    pub dns_records: Vec<DnsRecord>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct DnsRecord {
    pub r#type: String,
    #[serde(rename = "TTL")]
    pub ttl: i64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct HealthCheckCustomConfig {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure_threshold: Option<i32>,
}

/// A service's DNS name and record types.
#[derive(Debug)]
pub struct DnsName {
    pub name: String,
    pub has_a: bool,
    pub has_srv: bool,
}

pub fn id_of(named: &str) -> &str {
    named.rsplit('/').next().unwrap_or(named)
}

pub fn find(state: &ClusterState, named: &str) -> Result<Option<Resource>, Rejection> {
    super::find(state, id_of(named))
}

/// Returns the DNS name and record types of the service with this ARN, or `None` if it does not exist.
pub fn dns_name(state: &ClusterState, arn: &str) -> Result<Option<DnsName>, Rejection> {
    let Some(Resource {
        name,
        kind: Kind::Service(settings),
        ..
    }) = find(state, arn)?
    else {
        return Ok(None);
    };
    let has = |kind| {
        settings
            .dns_config
            .iter()
            .flat_map(|config| &config.dns_records)
            .any(|record| record.r#type == kind)
    };
    let namespace = find(state, &settings.namespace_id)?;
    Ok(namespace.map(|namespace| DnsName {
        name: format!("{name}.{}", namespace.name),
        has_a: has("A"),
        has_srv: has("SRV"),
    }))
}

/// Looks up a namespace by the name or ARN in an ECS request.
pub fn namespace_named(state: &ClusterState, text: &str) -> Result<Option<Resource>, Rejection> {
    let mut all = super::readable::<Resource>(state).into_iter();
    Ok(all.find(|resource| {
        resource.service().is_none()
            && (resource.id == id_of(text) || resource.name.eq_ignore_ascii_case(text))
    }))
}

/// Returns the names of all DNS namespaces.
pub fn zones(state: &ClusterState) -> Result<Vec<String>, Rejection> {
    let all = super::readable::<Resource>(state).into_iter();
    Ok(all
        .filter(|resource| resource.kind == Kind::DnsNamespace)
        .map(|namespace| namespace.name.to_ascii_lowercase())
        .collect())
}
