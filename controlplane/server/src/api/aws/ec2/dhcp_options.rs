//! DHCP option sets. They are stored, and tasks use Roadstead's resolver.

use roadstead_core::state::document::vpc::{DhcpOptions, Vpc};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::resource::{self, Context, Resource, describe_handler, first, invalid};
use super::tag::{self, TagSpecification};
use crate::api::Api;
use crate::error::ApiError;
use crate::id;

const KEYS: [&str; 6] = [
    "domain-name",
    "domain-name-servers",
    "ipv6-address-preferred-lease-time",
    "netbios-name-servers",
    "netbios-node-type",
    "ntp-servers",
];

impl Resource for DhcpOptions {
    const NOT_FOUND: (&str, &str) = ("InvalidDhcpOptionID.NotFound", "dhcpOption ID");
    const FILTERS: FilterPaths = &[
        ("dhcp-options-id", "dhcpOptionsId"),
        ("key", "dhcpConfigurationSet.key"),
        ("value", "dhcpConfigurationSet.valueSet.value"),
    ];

    fn fields(&self, Context { state, .. }: &Context<'_>) -> Value {
        let options = self.options.iter().map(|(key, values)| {
            let values = values.iter().map(|value| json!({"value": value}));
            json!({"key": key, "valueSet": Vec::from_iter(values)})
        });
        json!({
            "dhcpOptionsId": self.id,
            "ownerId": state.identity.account,
            "dhcpConfigurationSet": Vec::from_iter(options),
        })
    }
}

describe_handler!(describe, DhcpOptions, dhcp_options_id, "dhcpOptionsSet");

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateDhcpOptionsRequest {
    dhcp_configuration: Vec<DhcpOption>,
    tag_specification: Vec<TagSpecification>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DhcpOption {
    key: String,
    value: Vec<String>,
}

pub(super) async fn create(
    api: &Api,
    request: CreateDhcpOptionsRequest,
) -> Result<Value, ApiError> {
    let options = request.dhcp_configuration;
    if let Some(DhcpOption { key, .. }) = options
        .iter()
        .find(|option| !KEYS.contains(&option.key.as_str()))
    {
        return Err(invalid(format!(
            "'{key:.100}' is not a DHCP option; use {}",
            KEYS.join(", ")
        )));
    }

    let set = DhcpOptions {
        id: id::ec2("dopt", None),
        tags: tag::initial(request.tag_specification)?,
        options: options
            .into_iter()
            .map(|option| (option.key, option.value))
            .collect(),
    };
    Ok(json!({"dhcpOptions": resource::create(api, set).await?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DhcpOptionsRequest {
    dhcp_options_id: String,
    vpc_id: String,
}

pub(super) async fn associate(api: &Api, request: DhcpOptionsRequest) -> Result<Value, ApiError> {
    resource::change::<Vpc>(api, &request.vpc_id, &|state, vpc| {
        vpc.dhcp_options = match request.dhcp_options_id.as_str() {
            "default" => None,
            id => Some(resource::find::<DhcpOptions>(state, id)?.id),
        };
        Ok(())
    })
    .await
}

pub(super) async fn delete(api: &Api, request: DhcpOptionsRequest) -> Result<Value, ApiError> {
    resource::delete::<DhcpOptions>(api, &request.dhcp_options_id, |state, set| {
        first(state, |vpc: &Vpc| {
            vpc.dhcp_options.as_ref() == Some(&set.id)
        })
    })
    .await
}
