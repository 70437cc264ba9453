//! AWS API objects that are opaque to `apply`, such as security groups, repositories, scaling policies and users. Each
//! is stored as text serialized by its service. The exception is `limits`, which reads whether a project is a preview.

use serde::{Deserialize, Serialize};

use super::ClusterState;
use crate::Exception;

pub(crate) const LONGEST: usize = 64 * 1024;

/// The type of object that a document stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum DocumentKind {
    SecurityGroup,
    Repository,
    ScalableTarget,
    ScalingPolicy,
    MetricAlarm,
    User,
    ManagedPolicy,
    IdentityProvider,
    CapacityProvider,
    AccountSetting,
    ScheduledAction,
    /// A Cloud Map namespace or service.
    CloudMap,
    AcmeAccount,
    CertificateOrder,
    HostedZone,
    ConsoleSession,
    LoginProvider,
    BackupSchedule,
    DrillReceipt,
    // Since format 12. `format` relies on this order.
    Vpc,
    Subnet,
    RouteTable,
    NetworkAcl,
    InternetGateway,
    EgressOnlyGateway,
    NatGateway,
    ElasticIp,
    VpcEndpoint,
    KeyPair,
    LaunchTemplate,
    LaunchConfiguration,
    AutoScalingGroup,
    InstanceProfile,
    LogStream,
    Dashboard,
    ExecLogging,
    CodeDeployApplication,
    DeploymentGroup,
    IpSet,
    WebAcl,
    KmsKey,
    KmsAlias,
    PrivateAuthority,
    FlowLog,
    HostGroup,
    Ec2Join,
    RoleFailure,
    MetricFilter,
    LogArchive,
    LogDestination,
    NotificationChannel,
    Silence,
    Incident,
    Topic,
    TopicMessage,
    EventRule,
    EventSchedule,
    ScheduleGroup,
    QueryDefinition,
    LogPolicy,
    Project,
    FileSystem,
}

/// Identifies a document by kind and name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DocumentId {
    pub kind: DocumentKind,
    pub name: String,
}

impl ClusterState {
    /// Returns the names and the texts of all documents of this kind.
    pub fn documents_of(&self, kind: DocumentKind) -> impl Iterator<Item = (&str, &str)> {
        let name = String::new();
        let all = self.documents.range(DocumentId { kind, name }..);
        all.take_while(move |(id, _)| id.kind == kind)
            .map(|(id, text)| (id.name.as_str(), text.as_ref()))
    }

    /// Returns the names and texts of the documents that are stored as `OWNER:NAME`.
    pub fn documents_in(
        &self,
        kind: DocumentKind,
        owner: &str,
    ) -> impl Iterator<Item = (&str, &str)> + use<'_> {
        // The semicolon follows the colon in ASCII.
        let id = |separator| DocumentId {
            kind,
            name: format!("{owner}{separator}"),
        };
        self.documents
            .range(id(':')..id(';'))
            .map(|(id, text)| (id.name.as_str(), text.as_ref()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;

    #[test]
    fn a_document_changes_only_from_what_its_writer_has_seen() {
        let mut state = ClusterState::default();
        let id = |name: &str| DocumentId {
            kind: DocumentKind::Repository,
            name: name.to_owned(),
        };
        let mut change = |name: &str, before: Option<&str>, after: Option<&str>| {
            state.apply(Command::ChangeDocument {
                id: id(name),
                before: before.map(str::to_owned),
                after: after.map(str::to_owned),
            })
        };
        assert_eq!(change("web", None, Some("1")).unwrap().len(), 1);
        let late = change("web", None, Some("2")).unwrap_err();
        assert_eq!(late.exception, Exception::Stale);
        assert!(change("web", Some("1"), Some("1")).unwrap().is_empty());
        let long = "x".repeat(LONGEST + 1);
        let refused = change("api", None, Some(&long)).unwrap_err();
        assert_eq!(refused.exception, Exception::LimitExceeded);
        change("web", Some("1"), None).unwrap();
        assert!(state.documents.is_empty());
    }
}
