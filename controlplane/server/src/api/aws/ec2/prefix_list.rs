//! Managed prefix lists. AWS's own lists exist so that rules can name them, but are empty.

use ipnet::IpNet;
use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_core::state::document::security_group::{Peer, SecurityGroup};
use roadstead_core::state::document::vpc::PrefixList;
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::resource::{self, Context, Resource, describe_handler, invalid, parse_range};
use super::tag::{self, TagSpecification};
use super::{endpoint, required};
use crate::api::Api;
use crate::error::{ApiError, fault, limit_exceeded};
use crate::id;
use crate::store::document;

const CLOUDFRONT: &str = "com.amazonaws.global.cloudfront.origin-facing";
/// AWS's quota.
const MAX_ENTRIES: u32 = 1000;

impl Resource for PrefixList {
    const NOT_FOUND: (&str, &str) = ("InvalidPrefixListID.NotFound", "prefix list");
    const FILTERS: FilterPaths = &[
        ("prefix-list-id", "prefixListId"),
        ("prefix-list-name", "prefixListName"),
        ("owner-id", "ownerId"),
    ];

    fn implicit(state: &ClusterState) -> Result<Vec<Self>, ApiError> {
        let names = endpoint::services(state)?
            .into_iter()
            .chain([CLOUDFRONT.to_owned()]);
        let list = |name: String| Self {
            id: format!("pl-{}", name_id(&name)),
            name,
            ..Self::default()
        };
        Ok(names.map(list).collect())
    }

    fn fields(&self, Context { state, .. }: &Context<'_>) -> Value {
        json!({
            "prefixListId": self.id,
            "prefixListName": self.name,
            "prefixListArn": state.arns().of("ec2", &format!("prefix-list/{}", self.id)),
            "ownerId": if self.max_entries == 0 { "AWS" } else { &state.identity.account },
            "addressFamily": if self.is_ipv6 { "IPv6" } else { "IPv4" },
            "state": if self.is_modified { "modify-complete" } else { "create-complete" },
            "maxEntries": self.max_entries,
            "version": self.version,
        })
    }
}

describe_handler!(describe, PrefixList, prefix_list_id, "prefixListSet");

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Entry {
    cidr: String,
    description: Option<String>,
}

/// Adds entries, and checks the list against its limits.
fn add(list: &mut PrefixList, entries: &[Entry]) -> Result<(), ApiError> {
    for entry in entries {
        let range: IpNet = parse_range(&entry.cidr)?;
        if matches!(range, IpNet::V6(_)) != list.is_ipv6 {
            return Err(invalid(format!(
                "{range} is not in the address family of the prefix list"
            )));
        }
        list.entries
            .insert(range.trunc(), entry.description.clone());
    }

    if !(1..=MAX_ENTRIES).contains(&list.max_entries) {
        return Err(invalid(format!(
            "MaxEntries must be between 1 and {MAX_ENTRIES}"
        )));
    }
    if list.entries.len() > list.max_entries as usize {
        let message = format!(
            "The prefix list can have at most {} entries",
            list.max_entries
        );
        return Err(limit_exceeded("PrefixListMaxEntriesExceeded", message));
    }
    Ok(())
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreatePrefixListRequest {
    prefix_list_name: String,
    address_family: String,
    max_entries: u32,
    entry: Vec<Entry>,
    client_token: Option<String>,
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn create(api: &Api, request: CreatePrefixListRequest) -> Result<Value, ApiError> {
    required(&request.prefix_list_name, "PrefixListName")?;
    let is_ipv6 = request.address_family.eq_ignore_ascii_case("IPv6");
    if !is_ipv6 && !request.address_family.eq_ignore_ascii_case("IPv4") {
        return Err(invalid("AddressFamily must be IPv4 or IPv6"));
    }

    let mut list = PrefixList {
        id: id::ec2("pl", request.client_token.as_deref()),
        tags: tag::initial(request.tag_specification)?,
        name: request.prefix_list_name,
        is_ipv6,
        max_entries: request.max_entries,
        version: 1,
        ..PrefixList::default()
    };
    add(&mut list, &request.entry)?;
    Ok(json!({"prefixList": resource::create(api, list).await?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ModifyPrefixListRequest {
    prefix_list_id: String,
    current_version: Option<u32>,
    prefix_list_name: Option<String>,
    max_entries: Option<u32>,
    add_entry: Vec<Entry>,
    remove_entry: Vec<Entry>,
}

pub(super) async fn modify(api: &Api, request: ModifyPrefixListRequest) -> Result<Value, ApiError> {
    let id = &request.prefix_list_id;
    resource::change::<PrefixList>(api, id, &|_, list| {
        if list.max_entries == 0 {
            return Err(fault(
                "UnsupportedOperation",
                format!("{id} belongs to AWS, and cannot be changed"),
            ));
        }
        if request
            .current_version
            .is_some_and(|version| version != list.version)
        {
            let message = format!("The current version of {id} is {}", list.version);
            return Err(fault("PrefixListVersionMismatch", message));
        }

        for entry in &request.remove_entry {
            list.entries
                .remove(&parse_range::<IpNet>(&entry.cidr)?.trunc());
        }
        if let Some(name) = &request.prefix_list_name {
            list.name.clone_from(name);
        }
        list.max_entries = request.max_entries.unwrap_or(list.max_entries);
        list.version +=
            u32::from(!request.add_entry.is_empty() || !request.remove_entry.is_empty());
        list.is_modified = true;
        add(list, &request.add_entry)
    })
    .await?;
    Ok(json!({"prefixList": resource::describe_one::<PrefixList>(&api.newest(), id)?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PrefixListRequest {
    prefix_list_id: String,
}

pub(super) async fn entries(api: &Api, request: PrefixListRequest) -> Result<Value, ApiError> {
    let list: PrefixList = resource::find(&*api.read().await?, &request.prefix_list_id)?;
    let entries = list
        .entries
        .iter()
        .map(|(range, description)| json!({"cidr": range, "description": description}));
    Ok(json!({"entrySet": Vec::from_iter(entries)}))
}

pub(super) async fn delete(api: &Api, request: PrefixListRequest) -> Result<Value, ApiError> {
    let id = &request.prefix_list_id;
    let mut description = resource::describe_one::<PrefixList>(&*api.read().await?, id)?;
    resource::delete::<PrefixList>(api, id, |state, list| {
        let names_list = |group: &SecurityGroup| {
            let mut rules = group.rules.iter();
            rules.any(|rule| matches!(&rule.peer, Peer::PrefixList(id) if *id == list.id))
        };
        Ok(document::readable(state)
            .into_iter()
            .find(names_list)
            .map(|group| group.id))
    })
    .await?;

    description["state"] = "delete-complete".into();
    Ok(json!({"prefixList": description}))
}
