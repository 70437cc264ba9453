//! DNS zones. Load balancers answer for public zones, which are stored by name. The hosts' resolvers answer for private zones, which
//! are stored by ID.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Document, TagPairs};
use crate::arn::name_id;
use crate::id::LoadBalancerName;
use crate::{ClusterState, Rejection};

pub const MAX_ZONES: usize = 100;
pub const MAX_RECORDS: usize = 500;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Zone {
    pub name: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub name_servers: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub records: Vec<Record>,
    /// Present once the zone has been written through the Route 53 API.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub route53: Option<Route53Settings>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Route53Settings {
    pub caller_reference: Option<String>,
    pub comment: Option<String>,
    pub tags: TagPairs,
    /// The VPCs that see a private zone, each with the region that the client named. Empty for a public zone.
    pub vpcs: BTreeMap<String, String>,
}

impl Zone {
    pub fn vpcs(&self) -> impl Iterator<Item = &String> {
        self.route53
            .iter()
            .flat_map(|settings| settings.vpcs.keys())
    }

    #[must_use]
    pub fn is_private(&self) -> bool {
        self.vpcs().next().is_some()
    }

    #[must_use]
    pub fn caller_reference(&self) -> &str {
        self.route53
            .as_ref()
            .and_then(|settings| settings.caller_reference.as_ref())
            .unwrap_or(&self.name)
    }

    #[must_use]
    pub fn id(&self) -> String {
        zone_id(&format!("{} {}", self.name, self.caller_reference()))
    }

    /// Returns the name of its document. Names are in lower case, so they never equal an ID.
    #[must_use]
    pub fn key(&self) -> String {
        if self.is_private() {
            self.id()
        } else {
            self.name.clone()
        }
    }

    pub fn public(state: &ClusterState) -> Result<Vec<Self>, Rejection> {
        let mut zones = super::readable::<Self>(state);
        zones.retain(|zone| !zone.is_private());
        Ok(zones)
    }

    /// Returns the name of the most specific public zone that contains `name`.
    #[must_use]
    pub fn hosting<'a>(state: &'a ClusterState, name: &str) -> Option<&'a str> {
        let zones = state.documents_of(Self::KIND).map(|(zone, _)| zone);
        zones
            .filter(|zone| is_in(name, zone))
            .max_by_key(|zone| zone.len())
    }
}

#[must_use]
pub fn is_in(name: &str, zone: &str) -> bool {
    let below = name.strip_suffix(zone);
    below.is_some_and(|below| below.is_empty() || below.ends_with('.'))
}

/// Each load balancer has its own `CanonicalHostedZoneId`. That identifies the target of an alias even if its `DNSName` is an address
/// that several load balancers share.
#[must_use]
pub fn load_balancer_zone_id(name: &LoadBalancerName) -> String {
    zone_id(name.as_str())
}

fn zone_id(seed: &str) -> String {
    format!("Z{}", name_id(seed).to_ascii_uppercase())
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Record {
    pub name: String,
    /// `A`, `AAAA`, `CAA`, `CNAME`, `MX`, `NS`, `SRV` or `TXT`.
    pub r#type: String,
    pub value: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub weight: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub near: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health_check: Option<String>,
    /// The value as a Route 53 client wrote it, if that differs from the usual form.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub original: Option<String>,
    /// Distinguishes the weighted record sets of one name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub set_identifier: Option<String>,
    /// If present, `value` is the name of the alias's target.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias: Option<Alias>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Alias {
    pub zone_id: String,
    /// `None` if the target is another record of the zone.
    pub load_balancer: Option<LoadBalancerName>,
    pub evaluate_target_health: bool,
}
