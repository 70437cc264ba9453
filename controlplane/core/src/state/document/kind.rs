//! The kinds of documents, and the key under which the state stores one.

use serde::{Deserialize, Serialize};

use crate::state::ClusterState;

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
    HostPatch,
    PeeringConnection,
    PrefixList,
    DhcpOptions,
    SubscriptionFilter,
    Stack,
    StackDefinition,
    StackResource,
    StackEvent,
    ChangeSet,
    StackBinding,
    StagingBucket,
    StagedFile,
}

impl DocumentKind {
    pub(crate) fn belongs_to_stacks(self) -> bool {
        (Self::Stack..=Self::StagedFile).contains(&self)
    }
}

/// Identifies a document by kind and name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct DocumentId {
    pub kind: DocumentKind,
    pub name: String,
}

impl DocumentId {
    pub(crate) fn new(kind: DocumentKind, name: impl Into<String>) -> Self {
        let name = name.into();
        Self { kind, name }
    }
}

impl ClusterState {
    /// Returns the names and the texts of all documents of this kind.
    pub fn documents_of(&self, kind: DocumentKind) -> impl Iterator<Item = (&str, &str)> {
        self.documents_under(kind, String::new())
    }

    /// Returns the names and texts of the documents that are stored as `OWNER:NAME`.
    pub fn documents_in(
        &self,
        kind: DocumentKind,
        owner: &str,
    ) -> impl Iterator<Item = (&str, &str)> + use<'_> {
        self.documents_under(kind, format!("{owner}:"))
    }

    /// Returns the names and texts of the documents whose names start with `prefix`.
    pub fn documents_under(
        &self,
        kind: DocumentKind,
        prefix: String,
    ) -> impl Iterator<Item = (&str, &str)> {
        let name = prefix.clone();
        let all = self.documents.range(DocumentId { kind, name }..);
        all.take_while(move |(id, _)| id.kind == kind && id.name.starts_with(&prefix))
            .inspect(|_| crate::state::table::count_rows(1))
            .map(|(id, text)| (id.name.as_str(), text.as_ref()))
    }

    /// Returns each `OWNER` of the documents that are stored as `OWNER:NAME`, and reads only one document of each.
    pub fn document_owners(&self, kind: DocumentKind) -> impl Iterator<Item = &str> {
        let first_from = move |name| {
            let (id, _) = self.documents.range(DocumentId { kind, name }..).next()?;
            let (owner, _) = id.name.split_once(':').unwrap_or((&id.name, ""));
            (id.kind == kind).then_some(owner)
        };
        // The semicolon follows the colon in ASCII.
        std::iter::successors(first_from(String::new()), move |owner| {
            first_from(format!("{owner};"))
        })
    }
}
