//! Network ACLs. An ACL allows or blocks all traffic; an entry that would filter part of it is rejected.

use roadstead_core::ClusterState;
use roadstead_core::state::document::vpc::{
    AclEntry, NetworkAcl, Subnet, Vpc, default_vpc_id, derived_id,
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::resource::{
    self, Context, CreateInVpcRequest, Resource, association_id, describe_handler, first, invalid,
};
use super::{not_found, tag};
use crate::api::Api;
use crate::error::{ApiError, fault};
use crate::id;

/// The number of the final entry, which denies everything.
const DENY_ALL: u32 = 32767;

fn both_directions(number: u32) -> [AclEntry; 2] {
    [true, false].map(|egress| AclEntry {
        number,
        egress,
        ipv6: false,
    })
}

impl Resource for NetworkAcl {
    const NOT_FOUND: (&str, &str) = ("InvalidNetworkAclID.NotFound", "network ACL");
    const FILTERS: FilterPaths = &[
        ("vpc-id", "vpcId"),
        ("network-acl-id", "networkAclId"),
        ("default", "default"),
        ("association.subnet-id", "associationSet.subnetId"),
        (
            "association.association-id",
            "associationSet.networkAclAssociationId",
        ),
        ("entry.egress", "entrySet.egress"),
        ("entry.rule-number", "entrySet.ruleNumber"),
    ];

    fn implicit(state: &ClusterState) -> Result<Vec<Self>, ApiError> {
        let default = |vpc: Vpc| Self {
            id: derived_id("acl", &vpc.id),
            vpc: vpc.id,
            entries: both_directions(100).into(),
            tags: Vec::new(),
        };
        Ok(resource::all(state)?.into_iter().map(default).collect())
    }

    fn fields(&self, Context { state, subnets, .. }: &Context<'_>) -> Value {
        let entries = self.entries.iter().cloned().chain(both_directions(DENY_ALL)).map(|entry| {
            let (field, range) = if entry.ipv6 { ("ipv6CidrBlock", "::/0") } else { ("cidrBlock", "0.0.0.0/0") };
            let action = if entry.number == DENY_ALL { "deny" } else { "allow" };
            json!({"ruleNumber": entry.number, "egress": entry.egress, "protocol": "-1", "ruleAction": action, field: range})
        });
        let subnets = subnets
            .iter()
            .filter(|subnet| subnet.vpc == self.vpc && subnet.network_acl_id() == self.id);
        let associations = subnets.map(|subnet| json!({"networkAclAssociationId": association(subnet), "networkAclId": self.id, "subnetId": subnet.id}));
        json!({
            "networkAclId": self.id,
            "vpcId": self.vpc,
            "ownerId": state.identity.account,
            "default": self.id == derived_id("acl", &self.vpc),
            "entrySet": Vec::from_iter(entries),
            "associationSet": Vec::from_iter(associations),
        })
    }
}

fn association(subnet: &Subnet) -> String {
    association_id("acl", &subnet.id, subnet.network_acl_id())
}

/// Tasks in the default VPC need no subnet, so an ACL could not be enforced on them.
fn check_enforceable(state: &ClusterState, vpc: &str) -> Result<(), ApiError> {
    if vpc == default_vpc_id(state) {
        return Err(fault(
            "UnsupportedOperation",
            "Network ACLs cannot restrict the default VPC. Use security groups, or create a VPC.",
        ));
    }
    Ok(())
}

describe_handler!(
    describe,
    DescribeNetworkAclsRequest,
    NetworkAcl,
    network_acl_id,
    "networkAclSet"
);

pub(super) async fn create(api: &Api, request: CreateInVpcRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    check_enforceable(&state, &request.vpc_id)?;
    let acl = NetworkAcl {
        id: id::ec2("acl", request.client_token.as_deref()),
        vpc: resource::find::<Vpc>(&state, &request.vpc_id)?.id,
        tags: tag::initial(request.tag_specification),
        entries: Vec::new(),
    };
    Ok(json!({"networkAcl": resource::create(api, acl).await?}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct EntryRequest {
    network_acl_id: String,
    rule_number: u32,
    egress: bool,
    protocol: String,
    rule_action: String,
    cidr_block: Option<String>,
    ipv6_cidr_block: Option<String>,
    /// AWS also ignores the ports of an entry for all protocols.
    #[serde(rename = "PortRange")]
    _port_range: Option<Value>,
    #[serde(rename = "Icmp")]
    _icmp: Option<Value>,
}

impl EntryRequest {
    fn position(&self, acl: &NetworkAcl) -> Option<usize> {
        acl.entries
            .iter()
            .position(|entry| entry.number == self.rule_number && entry.egress == self.egress)
    }
}

pub(super) async fn create_entry(api: &Api, request: EntryRequest) -> Result<Value, ApiError> {
    let number = request.rule_number;
    let ranges = (
        request.cidr_block.as_deref(),
        request.ipv6_cidr_block.as_deref(),
    );
    let is_everyone = matches!(ranges, (Some("0.0.0.0/0"), None) | (None, Some("::/0")));
    if !is_everyone
        || request.protocol != "-1"
        || !request.rule_action.eq_ignore_ascii_case("allow")
    {
        let message = format!(
            "Network ACL entry {number} cannot be enforced. An entry must allow all protocols for 0.0.0.0/0 or ::/0. \
             Use security groups to filter by address or port."
        );
        return Err(fault("UnsupportedOperation", message));
    }
    if !(1..DENY_ALL).contains(&number) {
        return Err(invalid("RuleNumber must be between 1 and 32766"));
    }
    resource::change(api, &request.network_acl_id, &|_, acl| {
        if request.position(acl).is_some() {
            return Err(fault(
                "NetworkAclEntryAlreadyExists",
                format!("Network ACL entry {number} already exists"),
            ));
        }
        acl.entries.push(AclEntry {
            number,
            egress: request.egress,
            ipv6: ranges.1.is_some(),
        });
        Ok(())
    })
    .await
}

pub(super) async fn delete_entry(api: &Api, request: EntryRequest) -> Result<Value, ApiError> {
    resource::change::<NetworkAcl>(api, &request.network_acl_id, &|state, acl| {
        check_enforceable(state, &acl.vpc)?;
        let missing = || {
            not_found(
                "InvalidNetworkAclEntry.NotFound",
                "network ACL entry",
                &request.rule_number.to_string(),
            )
        };
        acl.entries
            .remove(request.position(acl).ok_or_else(missing)?);
        Ok(())
    })
    .await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct NetworkAclRequest {
    network_acl_id: String,
    association_id: String,
}

pub(super) async fn replace_association(
    api: &Api,
    request: NetworkAclRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let acl: NetworkAcl = resource::find(&state, &request.network_acl_id)?;
    let subnet = first(&state, |subnet: &Subnet| {
        subnet.vpc == acl.vpc && association(subnet) == request.association_id
    })?;
    let subnet = subnet.ok_or_else(|| {
        not_found(
            "InvalidAssociationID.NotFound",
            "association",
            &request.association_id,
        )
    })?;
    resource::change::<Subnet>(api, &subnet, &|_, subnet| {
        subnet.network_acl = Some(acl.id.clone());
        Ok(())
    })
    .await?;
    Ok(json!({"newAssociationId": association_id("acl", &subnet, &acl.id)}))
}

pub(super) async fn delete(api: &Api, request: NetworkAclRequest) -> Result<Value, ApiError> {
    resource::delete::<NetworkAcl>(api, &request.network_acl_id, |state, acl| {
        first(state, |subnet: &Subnet| subnet.network_acl_id() == acl.id)
    })
    .await
}
