//! IP sets.

use ipnet::IpNet;
use roadstead_core::state::document;
use roadstead_core::state::document::waf::{Addresses, IpSet, WebAcl};
use serde::Deserialize;
use serde_json::{Value, json};

use super::invalid;
use super::resource::{self, ListRequest, Reference};
use crate::api::Api;
use crate::convert::tag::Tags;
use crate::convert::web_acl::CompiledAcl;
use crate::error::ApiError;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct IpSetRequest {
    name: String,
    scope: String,
    id: String,
    lock_token: String,
    description: String,
    ip_address_version: String,
    addresses: Vec<String>,
    tags: Tags,
}

pub(super) async fn create(api: &Api, request: IpSetRequest) -> Result<Value, ApiError> {
    resource::check_scope(&request.scope)?;
    let is_ipv6 = match request.ip_address_version.as_str() {
        "IPV4" => false,
        "IPV6" => true,
        _ => return Err(invalid("IPAddressVersion must be IPV4 or IPV6.")),
    };
    let addresses = Addresses {
        is_ipv6,
        ranges: request.addresses,
    };
    check(&addresses)?;
    let tags = request.tags.checked()?;
    let set = resource::new(request.name, request.description, tags, addresses);
    resource::create(api, set).await
}

fn check(addresses: &Addresses) -> Result<(), ApiError> {
    let is_invalid = |text: &&String| {
        !text
            .parse()
            .is_ok_and(|range: IpNet| range.addr().is_ipv6() == addresses.is_ipv6)
    };
    match addresses.ranges.iter().find(is_invalid) {
        Some(text) => Err(invalid(format!(
            "'{text:.64}' is not an {} range in CIDR notation.",
            version(addresses)
        ))),
        None => Ok(()),
    }
}

fn version(addresses: &Addresses) -> &'static str {
    if addresses.is_ipv6 { "IPV6" } else { "IPV4" }
}

pub(super) async fn get(api: &Api, request: Reference) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let set: IpSet = request.resolve(&state)?;
    let mut description = resource::summary(&state, &set);
    description["IPAddressVersion"] = version(&set.content).into();
    description["Addresses"] = set.content.ranges.into();
    Ok(json!({"IPSet": description, "LockToken": set.lock_token}))
}

pub(super) async fn list(api: &Api, request: ListRequest) -> Result<Value, ApiError> {
    resource::list::<Addresses>(&*api.read().await?, &request, "IPSets")
}

pub(super) async fn update(api: &Api, request: IpSetRequest) -> Result<Value, ApiError> {
    let reference = Reference {
        name: request.name,
        scope: request.scope,
        id: request.id,
        lock_token: request.lock_token,
    };
    reference
        .change(api, |_, mut set: IpSet| {
            set.description.clone_from(&request.description);
            set.content.ranges.clone_from(&request.addresses);
            check(&set.content)?;
            Ok(Some(set))
        })
        .await
}

pub(super) async fn delete(api: &Api, request: Reference) -> Result<Value, ApiError> {
    request
        .change(api, |state, set: IpSet| {
            let uses_set = |acl: &&WebAcl| {
                CompiledAcl::new(state, acl).is_ok_and(|acl| acl.ip_sets.contains_key(&set.id))
            };
            match document::readable(state).iter().find(uses_set) {
                Some(acl) => Err(resource::in_use(format!(
                    "Web ACL {} uses IP set {}.",
                    acl.name, set.name
                ))),
                None => Ok(None),
            }
        })
        .await
}
