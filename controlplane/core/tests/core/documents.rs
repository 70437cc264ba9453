//! Every stored document that a release has written must still be read without losing a field.
//!
//! `documents/FORMAT/KIND.jsonl` has one document on each line. Together the lines use every field and every variant. Never edit the
//! files of a released format: add a folder for the next one.

use std::fs;
use std::path::Path;

use roadstead_core::format::FORMAT;
use roadstead_core::state::document::{self, Document, DocumentKind};
use serde_json::Value;

/// Returns whether `new` has everything that `old` has. Added fields are allowed.
fn keeps(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => old
            .iter()
            .all(|(field, old)| new.get(field).is_some_and(|new| keeps(old, new))),
        (Value::Array(old), Value::Array(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(old, new)| keeps(old, new))
        }
        _ => old == new,
    }
}

fn check<T: Document>(kind: DocumentKind) {
    assert_eq!(T::KIND, kind);
    let (root, file) = (
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/documents"),
        format!("{kind:?}.jsonl"),
    );
    let mut examples = 0;
    for format in 1..=FORMAT {
        let path = root.join(format.to_string()).join(&file);
        for line in fs::read_to_string(&path)
            .iter()
            .flat_map(|text| text.lines())
        {
            let document: T = serde_json::from_str(line)
                .unwrap_or_else(|error| panic!("{}: {error}", path.display()));
            let (old, new) = (
                serde_json::from_str(line).expect("the line is JSON"),
                serde_json::to_value(document).expect("a document serializes"),
            );
            assert!(
                keeps(&old, &new),
                "{}:\n{old}\nbecomes\n{new}",
                path.display()
            );
            examples += 1;
        }
    }
    assert!(examples > 0, "{file} is missing");
}

/// The match fails to compile when a kind is added without a line here.
macro_rules! check_all {
    ($($kind:ident: $type:ty,)+) => {
        for kind in [$(DocumentKind::$kind),+] {
            match kind {
                $(DocumentKind::$kind => check::<$type>(kind),)+
            }
        }
    };
}

#[test]
fn released_documents_keep_every_field() {
    check_all! {
        SecurityGroup: document::security_group::SecurityGroup,
        Repository: document::repository::Repository,
        ScalableTarget: document::scalable_target::ScalableTarget,
        ScalingPolicy: document::scaling_policy::ScalingPolicy,
        MetricAlarm: document::alarm::Alarm,
        User: document::user::User,
        ManagedPolicy: document::managed_policy::ManagedPolicy,
        IdentityProvider: document::identity_provider::Provider,
        CapacityProvider: document::capacity_provider::CapacityProvider,
        AccountSetting: document::account_setting::Setting,
        ScheduledAction: document::scheduled_action::ScheduledAction,
        CloudMap: document::cloud_map::Resource,
        AcmeAccount: document::acme::Account,
        CertificateOrder: document::acme::Order,
        HostedZone: document::zone::Zone,
        ConsoleSession: document::console_session::ConsoleSession,
        LoginProvider: document::login_provider::Provider,
        BackupSchedule: document::backup_schedule::Schedule,
        DrillReceipt: document::drill::Receipt,
        Vpc: document::vpc::Vpc,
        Subnet: document::vpc::Subnet,
        RouteTable: document::vpc::RouteTable,
        NetworkAcl: document::vpc::NetworkAcl,
        InternetGateway: document::vpc::InternetGateway,
        EgressOnlyGateway: document::vpc::EgressOnlyGateway,
        NatGateway: document::vpc::NatGateway,
        ElasticIp: document::vpc::ElasticIp,
        VpcEndpoint: document::vpc::VpcEndpoint,
        KeyPair: document::compute::KeyPair,
        LaunchTemplate: document::compute::LaunchTemplate,
        LaunchConfiguration: document::compute::LaunchConfiguration,
        AutoScalingGroup: document::compute::AutoScalingGroup,
        InstanceProfile: document::compute::InstanceProfile,
        LogStream: document::monitoring::LogStream,
        Dashboard: document::monitoring::Dashboard,
        ExecLogging: document::monitoring::ExecLogging,
        CodeDeployApplication: document::code_deploy::CodeDeployApplication,
        DeploymentGroup: document::code_deploy::DeploymentGroup,
        IpSet: document::waf::IpSet,
        WebAcl: document::waf::WebAcl,
        PeeringConnection: document::vpc::PeeringConnection,
        PrefixList: document::vpc::PrefixList,
        DhcpOptions: document::vpc::DhcpOptions,
        SubscriptionFilter: document::logs::SubscriptionFilter,
        Stack: document::stack::Stack,
        StackDefinition: document::stack::StoredDefinition,
        StackResource: document::stack::StackResource,
        StackEvent: document::stack::StackEvent,
        ChangeSet: document::stack::ChangeSet,
        StackBinding: document::stack::Binding,
        StagingBucket: document::stack::StagingBucket,
        StagedFile: document::stack::StagedFile,
        FlowLog: document::vpc::FlowLog,
        HostGroup: document::host_group::HostGroup,
        KmsKey: document::kms::KmsKey,
        KmsAlias: document::kms::KmsAlias,
        PrivateAuthority: document::acme::PrivateAuthority,
        Ec2Join: document::ec2_join::Ec2Join,
        RoleFailure: document::role_failure::RoleFailure,
        MetricFilter: document::logs::MetricFilter,
        LogArchive: document::logs::LogArchive,
        LogDestination: document::logs::LogDestination,
        NotificationChannel: document::notification::Channel,
        Silence: document::notification::Silence,
        Incident: document::notification::Incident,
        Topic: document::sns::Topic,
        TopicMessage: document::sns::TopicMessage,
        EventRule: document::event_rule::EventRule,
        EventSchedule: document::event_rule::EventSchedule,
        ScheduleGroup: document::event_rule::ScheduleGroup,
        QueryDefinition: document::logs::QueryDefinition,
        LogPolicy: document::logs::LogPolicy,
        Project: document::project::Project,
        FileSystem: document::file_system::FileSystem,
        HostPatch: document::host_patch::HostPatch,
    }
}

#[test]
fn a_renamed_field_is_noticed() {
    let json = |text| serde_json::from_str::<Value>(text).unwrap();
    let old = json(r#"{"rules": [{"from": 80}]}"#);
    assert!(keeps(
        &old,
        &json(r#"{"rules": [{"from": 80, "added": 1}]}"#)
    ));
    assert!(!keeps(&old, &json(r#"{"rules": [{"from_port": null}]}"#)));
}
