//! Security groups and their rules.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::DocumentKind;
use super::vpc::{default_vpc_id, derived_id};
use crate::ClusterState;
use crate::arn::name_id;

/// The address range of the default VPC.
pub const NETWORK: &str = "172.31.0.0/16";
pub const DEFAULT: &str = "default";

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SecurityGroup {
    pub id: String,
    pub name: String,
    pub description: String,
    pub tags: Vec<(String, String)>,
    pub rules: Vec<Rule>,
    /// `None` for the default VPC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vpc: Option<String>,
}

impl SecurityGroup {
    #[must_use]
    pub fn vpc_id(&self, state: &ClusterState) -> String {
        self.vpc.clone().unwrap_or_else(|| default_vpc_id(state))
    }
}

/// Returns the default groups that have never been changed, and so are not stored.
pub fn unchanged_defaults(state: &ClusterState) -> impl Iterator<Item = SecurityGroup> {
    let default = default_vpc_id(state);
    let created = state
        .documents_of(DocumentKind::Vpc)
        .filter(|(id, _)| *id != default);
    let vpcs = Vec::from_iter(created.map(|(id, _)| Some(id.to_owned())));
    let groups = vpcs.into_iter().chain([None]).map(move |vpc| {
        let id = derived_id("sg", vpc.as_ref().unwrap_or(&default));
        SecurityGroup {
            rules: Rule::of_default_group(&id),
            id,
            name: DEFAULT.to_owned(),
            description: "default VPC security group".to_owned(),
            tags: Vec::new(),
            vpc,
        }
    });
    groups.filter(|group| !super::is_stored::<SecurityGroup>(state, &group.id))
}

/// Returns the group with this ID, whether it is stored or not.
pub fn find(state: &ClusterState, id: &str) -> Result<Option<SecurityGroup>, crate::Rejection> {
    Ok(super::find(state, id)?.or_else(|| unchanged_defaults(state).find(|group| group.id == id)))
}

pub const ALL_PROTOCOLS: &str = "-1";

/// A rule's source or destination.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Peer {
    Ipv4(String),
    Ipv6(String),
    Group(String),
    PrefixList(String),
}

/// Allows traffic to or from one peer on a port range.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Rule {
    pub id: String,
    pub egress: bool,
    pub protocol: String,
    pub from: Option<i32>,
    pub to: Option<i32>,
    pub peer: Peer,
    pub description: Option<String>,
    #[serde(default)]
    pub tags: Vec<(String, String)>,
}

impl Rule {
    pub fn of_all_protocols(id: String, egress: bool, peer: Peer) -> Self {
        Self {
            id,
            egress,
            protocol: ALL_PROTOCOLS.to_owned(),
            from: None,
            to: None,
            peer,
            description: None,
            tags: Vec::new(),
        }
    }

    /// Returns the allow-all egress rule that every new group has.
    pub fn everywhere(id: String) -> Self {
        Self::of_all_protocols(id, true, Peer::Ipv4("0.0.0.0/0".to_owned()))
    }

    /// Returns a default group's rules. They are not stored, so their IDs are derived from the group's.
    pub fn of_default_group(group: &str) -> Vec<Self> {
        let id = |direction| format!("sgr-0{}", name_id(&format!("{group} {direction}")));
        vec![
            Self::of_all_protocols(id("ingress"), false, Peer::Group(group.to_owned())),
            Self::everywhere(id("egress")),
        ]
    }

    /// Copies another rule's permissions and description, keeping this rule's ID, tags and direction.
    pub fn copy_permissions_from(&mut self, other: &Self) {
        *self = Self {
            id: self.id.clone(),
            tags: std::mem::take(&mut self.tags),
            egress: self.egress,
            ..other.clone()
        };
    }

    pub fn allows_the_same(&self, other: &Self) -> bool {
        (self.egress, &self.protocol, self.from, self.to, &self.peer)
            == (
                other.egress,
                &other.protocol,
                other.from,
                other.to,
                &other.peer,
            )
    }

    pub fn is_from_group(&self, group: &str) -> bool {
        matches!(&self.peer, Peer::Group(name) if name == group)
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Peer::Ipv4(peer) | Peer::Ipv6(peer) | Peer::Group(peer) | Peer::PrefixList(peer)) =
            &self.peer;
        write!(formatter, "peer: {peer}, ")?;
        match (self.protocol.as_str(), self.from, self.to) {
            (ALL_PROTOCOLS, ..) => formatter.write_str("ALL, ALLOW"),
            (protocol, from, to) => write!(
                formatter,
                "{}, from port: {}, to port: {}, ALLOW",
                protocol.to_ascii_uppercase(),
                from.unwrap_or(-1),
                to.unwrap_or(-1)
            ),
        }
    }
}
