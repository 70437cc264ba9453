//! The kinds of documents, and the key under which the state stores one.

use serde::{Deserialize, Serialize};

use super::Document;
use crate::state::ClusterState;

/// Declares each kind together with the type that its documents have.
macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident: $module:ident::$type:ident,)+) => {
        /// The type of object that a document stores.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub enum DocumentKind {
            $($(#[$doc])* $kind,)+
        }

        $(impl Document for super::$module::$type {
            const KIND: DocumentKind = DocumentKind::$kind;
        })+

        impl DocumentKind {
            /// Returns whether this version can parse `text` as a document of this kind.
            pub(crate) fn can_parse(self, text: &str) -> bool {
                match self {
                    $(Self::$kind => serde_json::from_str::<super::$module::$type>(text).is_ok(),)+
                }
            }
        }
    };
}

kinds! {
    SecurityGroup: security_group::SecurityGroup,
    Repository: repository::Repository,
    ScalableTarget: scalable_target::ScalableTarget,
    ScalingPolicy: scaling_policy::ScalingPolicy,
    MetricAlarm: alarm::Alarm,
    User: user::User,
    ManagedPolicy: managed_policy::ManagedPolicy,
    IdentityProvider: identity_provider::Provider,
    CapacityProvider: capacity_provider::CapacityProvider,
    AccountSetting: account_setting::Setting,
    ScheduledAction: scheduled_action::ScheduledAction,
    /// A Cloud Map namespace or service.
    CloudMap: cloud_map::Resource,
    AcmeAccount: acme::Account,
    CertificateOrder: acme::Order,
    HostedZone: zone::Zone,
    ConsoleSession: console_session::ConsoleSession,
    LoginProvider: login_provider::Provider,
    BackupSchedule: backup_schedule::Schedule,
    DrillReceipt: drill::Receipt,
    Vpc: vpc::Vpc,
    Subnet: vpc::Subnet,
    RouteTable: vpc::RouteTable,
    NetworkAcl: vpc::NetworkAcl,
    InternetGateway: vpc::InternetGateway,
    EgressOnlyGateway: vpc::EgressOnlyGateway,
    NatGateway: vpc::NatGateway,
    ElasticIp: vpc::ElasticIp,
    VpcEndpoint: vpc::VpcEndpoint,
    KeyPair: compute::KeyPair,
    LaunchTemplate: compute::LaunchTemplate,
    LaunchConfiguration: compute::LaunchConfiguration,
    AutoScalingGroup: compute::AutoScalingGroup,
    InstanceProfile: compute::InstanceProfile,
    LogStream: monitoring::LogStream,
    Dashboard: monitoring::Dashboard,
    ExecLogging: monitoring::ExecLogging,
    CodeDeployApplication: code_deploy::CodeDeployApplication,
    DeploymentGroup: code_deploy::DeploymentGroup,
    IpSet: waf::IpSet,
    WebAcl: waf::WebAcl,
    KmsKey: kms::KmsKey,
    KmsAlias: kms::KmsAlias,
    PrivateAuthority: acme::PrivateAuthority,
    FlowLog: vpc::FlowLog,
    HostGroup: host_group::HostGroup,
    Ec2Join: ec2_join::Ec2Join,
    RoleFailure: role_failure::RoleFailure,
    MetricFilter: logs::MetricFilter,
    LogArchive: logs::LogArchive,
    LogDestination: logs::LogDestination,
    NotificationChannel: notification::Channel,
    Silence: notification::Silence,
    Incident: notification::Incident,
    Topic: sns::Topic,
    TopicMessage: sns::TopicMessage,
    EventRule: event_rule::EventRule,
    EventSchedule: event_rule::EventSchedule,
    ScheduleGroup: event_rule::ScheduleGroup,
    QueryDefinition: logs::QueryDefinition,
    LogPolicy: logs::LogPolicy,
    Project: project::Project,
    FileSystem: file_system::FileSystem,
    HostPatch: host_patch::HostPatch,
    PeeringConnection: vpc::PeeringConnection,
    PrefixList: vpc::PrefixList,
    DhcpOptions: vpc::DhcpOptions,
    SubscriptionFilter: logs::SubscriptionFilter,
    Stack: stack::Stack,
    StackDefinition: stack::StoredDefinition,
    StackResource: stack::StackResource,
    StackEvent: stack::StackEvent,
    ChangeSet: stack::ChangeSet,
    StackBinding: stack::Binding,
    StagingBucket: stack::StagingBucket,
    StagedFile: stack::StagedFile,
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
