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
use crate::state::document::{
    Document, DocumentId, DocumentKind, account_setting, acme, alarm, backup_schedule,
    capacity_provider, cloud_map, code_deploy, compute, console_session, drill, ec2_join,
    event_rule, file_system, host_group, host_patch, identity_provider, kms, login_provider, logs,
    managed_policy, monitoring, notification, project, repository, role_failure, scalable_target,
    scaling_policy, scheduled_action, security_group, sns, stack, user, vpc, waf, zone,
};

const UNAVAILABLE: &str = "Requests for it fail, and lists omit it.";
const SCALING: &str = "It does not scale its service.";
const HOSTS: &str = "Its capacity provider neither adds nor removes hosts.";
const LOGIN: &str = "Logins through this provider fail.";
const CERTIFICATES: &str = "The certificates that depend on it are not issued or renewed.";
const STACK: &str = "Its stack cannot be updated or deleted.";
const MESSAGES: &str = "Its messages are not delivered.";

/// The matches fail to compile when a kind is added without a line in the table.
macro_rules! kinds {
    ($($kind:ident: $type:ty => $effect:expr,)+) => {
        fn is_readable(kind: DocumentKind, text: &str) -> bool {
            match kind {
                $(DocumentKind::$kind => parses::<$type>(text),)+
            }
        }

        fn effect(kind: DocumentKind) -> &'static str {
            match kind {
                $(DocumentKind::$kind => $effect,)+
            }
        }
    };
}

kinds! {
    SecurityGroup: security_group::SecurityGroup => "The group allows no traffic.",
    Repository: repository::Repository => "Its images cannot be pushed, and new tasks cannot use them.",
    ScalableTarget: scalable_target::ScalableTarget => SCALING,
    ScalingPolicy: scaling_policy::ScalingPolicy => SCALING,
    MetricAlarm: alarm::Alarm => "The alarm is not evaluated.",
    User: user::User => "The user has no access.",
    ManagedPolicy: managed_policy::ManagedPolicy => "The users and roles that have this policy are denied access.",
    IdentityProvider: identity_provider::Provider => LOGIN,
    CapacityProvider: capacity_provider::CapacityProvider => HOSTS,
    AccountSetting: account_setting::Setting => UNAVAILABLE,
    ScheduledAction: scheduled_action::ScheduledAction => SCALING,
    CloudMap: cloud_map::Resource => UNAVAILABLE,
    AcmeAccount: acme::Account => CERTIFICATES,
    CertificateOrder: acme::Order => CERTIFICATES,
    HostedZone: zone::Zone => "Its DNS records are not served.",
    ConsoleSession: console_session::ConsoleSession => "The session is not accepted.",
    LoginProvider: login_provider::Provider => LOGIN,
    BackupSchedule: backup_schedule::Schedule => "No scheduled backups are made.",
    DrillReceipt: drill::Receipt => UNAVAILABLE,
    Vpc: vpc::Vpc => UNAVAILABLE,
    Subnet: vpc::Subnet => "All traffic of the tasks and load balancers in this subnet is blocked.",
    RouteTable: vpc::RouteTable => UNAVAILABLE,
    NetworkAcl: vpc::NetworkAcl => "All traffic of the tasks and load balancers in its subnets is blocked.",
    InternetGateway: vpc::InternetGateway => UNAVAILABLE,
    EgressOnlyGateway: vpc::EgressOnlyGateway => UNAVAILABLE,
    NatGateway: vpc::NatGateway => UNAVAILABLE,
    ElasticIp: vpc::ElasticIp => UNAVAILABLE,
    VpcEndpoint: vpc::VpcEndpoint => UNAVAILABLE,
    KeyPair: compute::KeyPair => UNAVAILABLE,
    LaunchTemplate: compute::LaunchTemplate => UNAVAILABLE,
    LaunchConfiguration: compute::LaunchConfiguration => UNAVAILABLE,
    AutoScalingGroup: compute::AutoScalingGroup => UNAVAILABLE,
    InstanceProfile: compute::InstanceProfile => UNAVAILABLE,
    LogStream: monitoring::LogStream => UNAVAILABLE,
    Dashboard: monitoring::Dashboard => UNAVAILABLE,
    ExecLogging: monitoring::ExecLogging => UNAVAILABLE,
    CodeDeployApplication: code_deploy::CodeDeployApplication => UNAVAILABLE,
    DeploymentGroup: code_deploy::DeploymentGroup => UNAVAILABLE,
    IpSet: waf::IpSet => "The web ACLs that use it block all requests.",
    WebAcl: waf::WebAcl => "Its load balancers block all requests.",
    FlowLog: vpc::FlowLog => UNAVAILABLE,
    HostGroup: host_group::HostGroup => HOSTS,
    KmsKey: kms::KmsKey => "Its secrets and parameters cannot be decrypted. Deleting the key loses them permanently.",
    KmsAlias: kms::KmsAlias => "Requests that name the alias fail.",
    PrivateAuthority: acme::PrivateAuthority => CERTIFICATES,
    Ec2Join: ec2_join::Ec2Join => "The instance cannot join again.",
    RoleFailure: role_failure::RoleFailure => UNAVAILABLE,
    MetricFilter: logs::MetricFilter => UNAVAILABLE,
    LogArchive: logs::LogArchive => "Logs are not archived.",
    LogDestination: logs::LogDestination => "Logs are not forwarded to it.",
    NotificationChannel: notification::Channel => MESSAGES,
    Silence: notification::Silence => UNAVAILABLE,
    Incident: notification::Incident => UNAVAILABLE,
    Topic: sns::Topic => MESSAGES,
    TopicMessage: sns::TopicMessage => UNAVAILABLE,
    EventRule: event_rule::EventRule => "The rule sends no events.",
    EventSchedule: event_rule::EventSchedule => UNAVAILABLE,
    ScheduleGroup: event_rule::ScheduleGroup => UNAVAILABLE,
    QueryDefinition: logs::QueryDefinition => UNAVAILABLE,
    LogPolicy: logs::LogPolicy => UNAVAILABLE,
    Project: project::Project => "The project cannot be changed, and does not expire.",
    FileSystem: file_system::FileSystem => "No task can mount it.",
    HostPatch: host_patch::HostPatch => "No further host is patched.",
    PeeringConnection: vpc::PeeringConnection => "Its VPCs cannot reach each other.",
    PrefixList: vpc::PrefixList => "The security group rules that name it allow no traffic.",
    DhcpOptions: vpc::DhcpOptions => UNAVAILABLE,
    SubscriptionFilter: logs::SubscriptionFilter => UNAVAILABLE,
    Stack: stack::Stack => STACK,
    StackDefinition: stack::StoredDefinition => STACK,
    StackResource: stack::StackResource => STACK,
    StackEvent: stack::StackEvent => UNAVAILABLE,
    ChangeSet: stack::ChangeSet => UNAVAILABLE,
    StackBinding: stack::Binding => UNAVAILABLE,
    StagingBucket: stack::StagingBucket => UNAVAILABLE,
    StagedFile: stack::StagedFile => UNAVAILABLE,
}

fn parses<T: Document>(text: &str) -> bool {
    serde_json::from_str::<T>(text).is_ok()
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
                } if !is_readable(id.kind, text) => self.unreadable.insert(id.clone()),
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
