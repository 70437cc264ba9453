//! Network ACLs. An ACL allows or blocks all traffic; an entry that filters part of it needs an admin's acceptance.

use ipnet::IpNet;
use roadstead_core::ClusterState;
use roadstead_core::difference::NETWORK_ACL_FILTERS;
use roadstead_core::state::document::vpc::{
    AclEntry, AclFilter, NetworkAcl, Subnet, Vpc, default_vpc_id, derived_id,
};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::FilterPaths;
use super::resource::{
    self, Context, CreateInVpcRequest, Resource, association_id, describe_handler, first, invalid,
};
use super::{not_found, tag};
use crate::api::Api;
use crate::error::{ApiError, already_exists, fault};
use crate::id;

/// The number of the final entry, which denies everything.
const DENY_ALL: u32 = 32767;

fn both_directions(number: u32) -> [AclEntry; 2] {
    [true, false].map(|egress| AclEntry {
        number,
        egress,
        denies: number == DENY_ALL,
        ..AclEntry::default()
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
        let entries = self
            .entries
            .iter()
            .cloned()
            .chain(both_directions(DENY_ALL))
            .map(describe_entry);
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

fn describe_entry(entry: AclEntry) -> Value {
    let (field, everyone) = if entry.ipv6 {
        ("ipv6CidrBlock", "::/0")
    } else {
        ("cidrBlock", "0.0.0.0/0")
    };
    let action = if entry.denies { "deny" } else { "allow" };
    let mut fields = json!({"ruleNumber": entry.number, "egress": entry.egress, "protocol": "-1", "ruleAction": action, field: everyone});

    if let Some(filter) = entry.filter {
        fields["protocol"] = filter.protocol.into();
        fields[field] = json!(filter.range);
        fields["portRange"] = json!(
            filter
                .ports
                .map(|[from, to]| json!({"from": from, "to": to}))
        );
        fields["icmpTypeCode"] = json!(
            filter
                .icmp
                .map(|[kind, code]| json!({"type": kind, "code": code}))
        );
    }
    fields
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

describe_handler!(describe, NetworkAcl, network_acl_id, "networkAclSet");

pub(super) async fn create(api: &Api, request: CreateInVpcRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    check_enforceable(&state, &request.vpc_id)?;
    let acl = NetworkAcl {
        id: id::ec2("acl", request.client_token.as_deref()),
        vpc: resource::find::<Vpc>(&state, &request.vpc_id)?.id,
        tags: tag::initial(request.tag_specification)?,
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
    port_range: Option<PortRange>,
    icmp: Option<Icmp>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PortRange {
    from: i32,
    to: i32,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Icmp {
    r#type: i32,
    code: i32,
}

impl EntryRequest {
    fn position(&self, acl: &NetworkAcl) -> Option<usize> {
        acl.entries
            .iter()
            .position(|entry| entry.number == self.rule_number && entry.egress == self.egress)
    }

    fn missing(&self) -> ApiError {
        not_found(
            "InvalidNetworkAclEntry.NotFound",
            "network ACL entry",
            &self.rule_number.to_string(),
        )
    }

    fn to_entry(&self, state: &ClusterState, acl: &NetworkAcl) -> Result<AclEntry, ApiError> {
        let number = self.rule_number;
        if !(1..DENY_ALL).contains(&number) {
            return Err(invalid("RuleNumber must be between 1 and 32766"));
        }
        let denies = self.rule_action.eq_ignore_ascii_case("deny");
        if !denies && !self.rule_action.eq_ignore_ascii_case("allow") {
            return Err(invalid("RuleAction must be allow or deny"));
        }

        let filter = self.filter()?;
        let ipv6 = matches!(filter.range, IpNet::V6(_));
        let filter =
            Some(filter).filter(|filter| filter.protocol != "-1" || filter.range.prefix_len() > 0);
        if filter.is_some() {
            let accepted = state
                .settings
                .require_accepted(&NETWORK_ACL_FILTERS, &format!("Network ACL entry {number}"));
            accepted.map_err(|message| fault("UnsupportedOperation", message))?;
        } else if denies {
            check_enforceable(state, &acl.vpc)?;
        }

        Ok(AclEntry {
            number,
            egress: self.egress,
            ipv6,
            denies,
            filter,
        })
    }

    fn filter(&self) -> Result<AclFilter, ApiError> {
        let range = match (&self.cidr_block, &self.ipv6_cidr_block) {
            (Some(range), None) | (None, Some(range)) => resource::parse_range(range)?,
            _ => return Err(invalid("An entry needs either CidrBlock or Ipv6CidrBlock")),
        };
        let protocol = match self.protocol.to_ascii_lowercase().as_str() {
            "all" | "-1" => -1,
            "icmp" => 1,
            "tcp" => 6,
            "udp" => 17,
            other => other
                .parse::<u8>()
                .map_err(|_| invalid("Protocol must be a number, or -1 for all"))?
                .into(),
        };

        // As in AWS, the ports and types of another protocol are ignored.
        let ports = self
            .port_range
            .as_ref()
            .filter(|_| [6, 17].contains(&protocol));
        let icmp = self.icmp.as_ref().filter(|_| [1, 58].contains(&protocol));
        Ok(AclFilter {
            protocol: i16::to_string(&protocol),
            range,
            ports: ports.map(|ports| [ports.from, ports.to]),
            icmp: icmp.map(|icmp| [icmp.r#type, icmp.code]),
        })
    }
}

pub(super) async fn create_entry(api: &Api, request: EntryRequest) -> Result<Value, ApiError> {
    resource::change(api, &request.network_acl_id, &|state, acl| {
        let entry = request.to_entry(state, acl)?;
        if request.position(acl).is_some() {
            return Err(already_exists(
                "NetworkAclEntryAlreadyExists",
                format!("Network ACL entry {} already exists", entry.number),
            ));
        }
        acl.entries.push(entry);
        Ok(())
    })
    .await
}

pub(super) async fn replace_entry(api: &Api, request: EntryRequest) -> Result<Value, ApiError> {
    resource::change::<NetworkAcl>(api, &request.network_acl_id, &|state, acl| {
        check_enforceable(state, &acl.vpc)?;
        let position = request.position(acl).ok_or_else(|| request.missing())?;
        acl.entries[position] = request.to_entry(state, acl)?;
        Ok(())
    })
    .await
}

pub(super) async fn delete_entry(api: &Api, request: EntryRequest) -> Result<Value, ApiError> {
    resource::change::<NetworkAcl>(api, &request.network_acl_id, &|state, acl| {
        check_enforceable(state, &acl.vpc)?;
        acl.entries
            .remove(request.position(acl).ok_or_else(|| request.missing())?);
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
