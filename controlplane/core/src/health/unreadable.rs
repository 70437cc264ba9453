//! Finds the stored documents that this version cannot parse, and reports each as a problem.
//!
//! The code that uses a document decides what happens without it, and denies access if the document is a restriction. The table here
//! only describes that effect.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::OrdMap;
use imbl::ordmap::DiffItem;

use super::{Health, Kind, Row};
use crate::ClusterState;
use crate::advice::Step;
use crate::state::document::{DocumentId, DocumentKind};

fn effect(kind: DocumentKind) -> &'static str {
    match kind {
        DocumentKind::SecurityGroup => "The group allows no traffic.",
        DocumentKind::Repository => "Its images cannot be pushed, and new tasks cannot use them.",
        DocumentKind::ScalableTarget
        | DocumentKind::ScalingPolicy
        | DocumentKind::ScheduledAction => "It does not scale its service.",
        DocumentKind::MetricAlarm => "The alarm is not evaluated.",
        DocumentKind::User => "The user has no access.",
        DocumentKind::ManagedPolicy => {
            "The users and roles that have this policy are denied access."
        }
        DocumentKind::IdentityProvider | DocumentKind::LoginProvider => {
            "Logins through this provider fail."
        }
        DocumentKind::CapacityProvider | DocumentKind::HostGroup => {
            "Its capacity provider neither adds nor removes hosts."
        }
        DocumentKind::AcmeAccount
        | DocumentKind::CertificateOrder
        | DocumentKind::PrivateAuthority => {
            "The certificates that depend on it are not issued or renewed."
        }
        DocumentKind::HostedZone => "Its DNS records are not served.",
        DocumentKind::ConsoleSession => "The session is not accepted.",
        DocumentKind::BackupSchedule => "No scheduled backups are made.",
        DocumentKind::Subnet => {
            "All traffic of the tasks and load balancers in this subnet is blocked."
        }
        DocumentKind::NetworkAcl => {
            "All traffic of the tasks and load balancers in its subnets is blocked."
        }
        DocumentKind::IpSet => "The web ACLs that use it block all requests.",
        DocumentKind::WebAcl => "Its load balancers block all requests.",
        DocumentKind::KmsKey => {
            "Its secrets and parameters cannot be decrypted. Deleting the key loses them permanently."
        }
        DocumentKind::KmsAlias => "Requests that name the alias fail.",
        DocumentKind::Ec2Join => "The instance cannot join again.",
        DocumentKind::LogArchive => "Logs are not archived.",
        DocumentKind::LogDestination => "Logs are not forwarded to it.",
        DocumentKind::NotificationChannel | DocumentKind::Topic => {
            "Its messages are not delivered."
        }
        DocumentKind::EventRule => "The rule sends no events.",
        DocumentKind::Project => "The project cannot be changed, and does not expire.",
        DocumentKind::FileSystem => "No task can mount it.",
        DocumentKind::HostPatch => "No further host is patched.",
        DocumentKind::PeeringConnection => "Its VPCs cannot reach each other.",
        DocumentKind::PrefixList => "The security group rules that name it allow no traffic.",
        DocumentKind::Stack | DocumentKind::StackDefinition | DocumentKind::StackResource => {
            "Its stack cannot be updated or deleted."
        }
        DocumentKind::AccountSetting
        | DocumentKind::CloudMap
        | DocumentKind::DrillReceipt
        | DocumentKind::Vpc
        | DocumentKind::RouteTable
        | DocumentKind::InternetGateway
        | DocumentKind::EgressOnlyGateway
        | DocumentKind::NatGateway
        | DocumentKind::ElasticIp
        | DocumentKind::VpcEndpoint
        | DocumentKind::KeyPair
        | DocumentKind::LaunchTemplate
        | DocumentKind::LaunchConfiguration
        | DocumentKind::AutoScalingGroup
        | DocumentKind::InstanceProfile
        | DocumentKind::LogStream
        | DocumentKind::Dashboard
        | DocumentKind::ExecLogging
        | DocumentKind::CodeDeployApplication
        | DocumentKind::DeploymentGroup
        | DocumentKind::FlowLog
        | DocumentKind::RoleFailure
        | DocumentKind::MetricFilter
        | DocumentKind::Silence
        | DocumentKind::Incident
        | DocumentKind::TopicMessage
        | DocumentKind::EventSchedule
        | DocumentKind::ScheduleGroup
        | DocumentKind::QueryDefinition
        | DocumentKind::LogPolicy
        | DocumentKind::DhcpOptions
        | DocumentKind::SubscriptionFilter
        | DocumentKind::StackEvent
        | DocumentKind::ChangeSet
        | DocumentKind::StackBinding
        | DocumentKind::StagingBucket
        | DocumentKind::StagedFile => "Requests for it fail, and lists omit it.",
    }
}

/// Remembers the documents that it has checked, so that each text is parsed only once.
#[derive(Debug, Default)]
pub struct Scanner {
    checked: OrdMap<DocumentId, Arc<str>>,
    unreadable: BTreeSet<DocumentId>,
}

impl Scanner {
    /// Returns the unreadable documents of a state.
    pub fn scan(&mut self, state: &ClusterState) -> Vec<DocumentId> {
        for item in self.checked.diff(&state.documents) {
            match item {
                DiffItem::Add(id, text)
                | DiffItem::Update {
                    new: (id, text), ..
                } if !id.kind.can_parse(text) => self.unreadable.insert(id.clone()),
                DiffItem::Add(id, _)
                | DiffItem::Update { new: (id, _), .. }
                | DiffItem::Remove(id, _) => self.unreadable.remove(id),
            };
        }
        self.checked = state.documents.clone();
        self.unreadable.iter().cloned().collect()
    }
}

/// Returns the name by which users refer to a document, such as `NetworkAcl/acl-0123`.
#[must_use]
pub fn label(id: &DocumentId) -> String {
    format!("{:?}/{}", id.kind, id.name)
}

/// Leaves out the parser's error, which can quote a value that a viewer may not read.
pub(super) fn row(id: &DocumentId) -> Row {
    let label = label(id);
    let remedy = Step::DeleteUnreadable(label.clone());
    let reason = format!(
        "Its stored record cannot be read. {} If a newer version wrote it, run `ctl upgrade`. Otherwise take a backup, run \
         {remedy}, and create the resource again.",
        effect(id.kind)
    );
    Row::healthy(Kind::ControlPlane, None, &label, String::new())
        .unless(Health::Degraded, Some(reason))
        .with_remedy(Some(remedy))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_document_is_listed_until_it_is_replaced_or_deleted() {
        let (mut state, mut scanner) = (ClusterState::default(), Scanner::default());
        for (name, text, expected) in [
            ("a", Some("?"), "NetworkAcl/a"),
            ("b", Some("{}"), "NetworkAcl/a"),
            ("a", Some("{}"), ""),
            ("b", Some(r#"{"entries": 1}"#), "NetworkAcl/b"),
            ("b", None, ""),
        ] {
            let id = DocumentId {
                kind: DocumentKind::NetworkAcl,
                name: name.to_owned(),
            };
            match text {
                Some(text) => state.documents.insert(id, Arc::from(text)),
                None => state.documents.remove(&id),
            };
            assert_eq!(
                String::from_iter(scanner.scan(&state).iter().map(label)),
                expected
            );
        }
    }
}
