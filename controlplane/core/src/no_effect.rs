//! Lists the stored settings that have no effect here, for `ctl doctor`.

mod listeners;

use crate::ClusterState;
use crate::alarm::Action;
use crate::event_bus::Pattern;
use crate::network::vpc::SubnetPlacement;
use crate::scaling::alarm_rule;
use crate::state::container_instance::InstanceStatus;
use crate::state::document::acme::{KEY_ALGORITHM, Order};
use crate::state::document::capacity_provider::{CapacityProvider, ManagedScaling};
use crate::state::document::code_deploy::DeploymentGroup;
use crate::state::document::event_rule::{EventRule, EventSchedule, Target};
use crate::state::document::file_system::{FileSystem, Storage};
use crate::state::document::host_group::HostGroup;
use crate::state::document::monitoring::ExecLogging;
use crate::state::document::repository::Repository;
use crate::state::document::security_group::{Peer, SecurityGroup};
use crate::state::document::sns::{Topic, topic_name};
use crate::state::document::vpc::{Subnet, Vpc};
use crate::state::document::waf::WebAcl;
use crate::state::document::zone::Zone;
use crate::state::document::{DocumentKind, kms, readable};
use crate::state::service::{Service, ServiceStatus};
use crate::state::settings::efs::Assumption;

#[derive(Debug, PartialEq, Eq)]
pub struct Note {
    pub setting: &'static str,
    /// The actual behaviour.
    pub behaviour: &'static str,
    pub resources: Vec<String>,
}

fn note(
    setting: &'static str,
    behaviour: &'static str,
    resources: impl Iterator<Item = String>,
) -> Note {
    Note {
        setting,
        behaviour,
        resources: resources.collect(),
    }
}

#[must_use]
pub fn notes(state: &ClusterState) -> Vec<Note> {
    let all = whole_resources(state)
        .into_iter()
        .chain(document_settings(state))
        .chain(unused_keys(state))
        .chain(capacity_providers(state))
        .chain(notifications(state))
        .chain(file_systems(state))
        .chain(listeners::security_policies(state))
        .chain(other_settings(state));
    all.filter(|note| !note.resources.is_empty()).collect()
}

fn whole_resources(state: &ClusterState) -> Vec<Note> {
    use DocumentKind as Kind;
    let names = |kinds: &'static [Kind]| {
        kinds
            .iter()
            .flat_map(|kind| state.documents_of(*kind))
            .map(|(name, _)| name.to_owned())
    };
    vec![
        note(
            "route tables, gateways and VPC endpoints",
            "Tasks in every subnet reach other networks through their host. Use egress rules in security groups to restrict that.",
            names(&[
                Kind::RouteTable,
                Kind::InternetGateway,
                Kind::EgressOnlyGateway,
                Kind::NatGateway,
                Kind::VpcEndpoint,
            ]),
        ),
        note(
            "elastic IPs",
            "Their addresses are placeholders. Outbound connections come from the task's host.",
            names(&[Kind::ElasticIp]),
        ),
        note(
            "Auto Scaling groups and their launch settings",
            "No instances are launched, so their security groups, scaling policies, schedules and hooks do not apply. Tasks run on the hosts that you have joined.",
            names(&[
                Kind::AutoScalingGroup,
                Kind::LaunchTemplate,
                Kind::LaunchConfiguration,
                Kind::InstanceProfile,
                Kind::KeyPair,
            ]),
        ),
        note(
            "VPC flow logs",
            "No traffic is recorded.",
            names(&[Kind::FlowLog]),
        ),
        note(
            "CloudWatch dashboards",
            "They are not displayed. Use the console or Grafana.",
            names(&[Kind::Dashboard]),
        ),
    ]
}

fn notifications(state: &ClusterState) -> [Note; 6] {
    let (rules, topics) = (readable::<EventRule>(state), readable::<Topic>(state));
    let is_heard = |arn: &str| {
        topics
            .iter()
            .any(|topic| topic_name(arn) == Some(&topic.name) && !topic.subscriptions.is_empty())
    };
    let alarms = alarm_rule::rules(state).into_iter().flatten();
    let broken = alarms.clone().filter(|alarm| alarm.condition.is_err());
    let unheard = alarms.filter(|alarm| alarm.actions.iter().any(|(_, action)| matches!(action, Action::Call(arn) if arn.starts_with("arn:") && !is_heard(arn))));
    let foreign = rules.iter().filter(|rule| {
        rule.pattern
            .iter()
            .flat_map(|text| Pattern::parse(text))
            .any(|pattern| !pattern.can_match())
    });
    let has_inert_setting =
        |target: &Target| target.retry_policy.is_some() || target.role_arn.is_some();
    let retrying = rules
        .iter()
        .filter(|rule| rule.targets.iter().any(has_inert_setting))
        .map(|rule| rule.name.clone());
    let schedules = readable::<EventSchedule>(state)
        .into_iter()
        .map(|schedule| schedule.definition)
        .filter(|schedule| has_inert_setting(&schedule.target));
    let is_inert = |name: &String| {
        [
            "DeliveryPolicy",
            "DisplayName",
            "FeedbackRoleArn",
            "SignatureVersion",
            "TracingConfig",
        ]
        .iter()
        .any(|end| name.ends_with(end))
    };
    let tuned = topics.iter().filter(|topic| {
        topic
            .attributes
            .keys()
            .chain(
                topic
                    .subscriptions
                    .iter()
                    .flat_map(|subscription| subscription.attributes.keys()),
            )
            .any(is_inert)
    });
    [
        note(
            "alarms that cannot be evaluated",
            "They never fire. `ctl alarm describe` shows the reason.",
            broken.map(|alarm| alarm.name),
        ),
        note(
            "resource policies of CloudWatch Logs",
            "They grant nothing. A rule writes to a log group if the author of its target may.",
            state
                .documents_of(DocumentKind::LogPolicy)
                .map(|(name, _)| name.to_owned()),
        ),
        note(
            "alarm actions without a recipient",
            "They name a resource in AWS, an Auto Scaling group's policy, or an SNS topic without subscriptions. Subscribe to the topic, or run `ctl notify add`.",
            unheard.map(|alarm| alarm.name),
        ),
        note(
            "EventBridge rules for other services",
            "Only ECS's task, instance, deployment and service events are sent.",
            foreign.map(|rule| rule.name.clone()),
        ),
        note(
            "roles and retry policies of rules and schedules",
            "The permissions of the target's author are checked instead of its role. A scheduled run waits for room for an hour. An event is offered to its target once.",
            retrying.chain(schedules.map(|schedule| schedule.name)),
        ),
        note(
            "delivery policies, display names, logging and signatures of SNS topics",
            "Messages are unsigned, and are retried for 6 hours. Failures appear in `ctl status`.",
            tuned.map(|topic| topic.name.clone()),
        ),
    ]
}

fn file_systems(state: &ClusterState) -> [Note; 3] {
    let systems = readable::<FileSystem>(state);
    let ids = |condition: &dyn Fn(&FileSystem) -> bool| {
        let matching = systems.iter().filter(|system| condition(system));
        Vec::from_iter(matching.map(|system| system.id.clone())).into_iter()
    };
    let hosts = state
        .container_instances
        .values()
        .filter(|host| host.status != InstanceStatus::Inactive)
        .count();
    let trusts_users = state
        .settings
        .efs
        .assumptions
        .contains(&Assumption::TrustedUsers);
    [
        note(
            "sharing of local EFS file systems between hosts",
            "All tasks that use one run on the same host. To spread them, run `ctl setting set efs-export HOST:/PATH` and create a new file system.",
            ids(&|system| hosts > 1 && system.storage == Storage::Local),
        ),
        note(
            "performance, throughput, zone and lifecycle of EFS file systems",
            "Speed and availability are those of the disk or NFS server.",
            ids(&|system| {
                system.performance_mode != "generalPurpose"
                    || system.throughput_mode != "bursting"
                    || system.zone.is_some()
                    || !system.lifecycle.is_empty()
            }),
        ),
        note(
            "POSIX users of EFS access points",
            "Containers access files as their own user, because efs-assume includes trusted-users.",
            ids(&|system| {
                trusts_users
                    && system
                        .access_points
                        .values()
                        .any(|point| point.user.is_some())
            }),
        ),
    ]
}

fn capacity_providers(state: &ClusterState) -> Vec<Note> {
    let groups = readable::<HostGroup>(state);
    let (mut driven, mut manual): (Vec<_>, Vec<_>) = readable::<CapacityProvider>(state)
        .into_iter()
        .partition(|provider| groups.iter().any(|group| group.provider == provider.name));
    manual.retain(|provider| {
        provider
            .group
            .managed_scaling
            .as_ref()
            .is_some_and(ManagedScaling::is_enabled)
    });
    driven.retain(|provider| provider.group.managed_draining.as_deref() == Some("DISABLED"));
    vec![
        note(
            "managed scaling of capacity providers without a driver",
            "No hosts are added or removed. Configure a driver on the servers: see docs/guides/host-scaling.md.",
            manual.into_iter().map(|provider| provider.name),
        ),
        note(
            "managedInstancesProvider of capacity providers",
            "Its instance requirements, storage, roles, subnets and security groups do not apply. Tasks run on the hosts that you join or that a driver adds.",
            readable::<CapacityProvider>(state)
                .into_iter()
                .filter_map(|provider| provider.managed_instances.map(|_| provider.name)),
        ),
        note(
            "disabled managedDraining of capacity providers",
            "Roadstead always drains a host before it removes it.",
            driven.into_iter().map(|provider| provider.name),
        ),
    ]
}

fn document_settings(state: &ClusterState) -> Vec<Note> {
    let vpcs = readable::<Vpc>(state)
        .into_iter()
        .filter(|vpc| vpc.ipv6_range.is_some() || !vpc.dns_support);
    let subnets = readable::<Subnet>(state)
        .into_iter()
        .filter(|subnet| subnet.launch.public_ip || subnet.launch.dns64);
    let clusters = readable::<ExecLogging>(state)
        .into_iter()
        .filter(|exec| !exec.only_storage && exec.logging.as_deref() != Some("NONE"));
    let groups = readable::<DeploymentGroup>(state)
        .into_iter()
        .filter(DeploymentGroup::has_triggers);
    let records = readable::<Zone>(state)
        .into_iter()
        .flat_map(|zone| zone.records);
    let aliases = records.filter(|record| {
        record
            .alias
            .as_ref()
            .is_some_and(|alias| alias.evaluate_target_health)
    });
    let certificates = readable::<Order>(state).into_iter().filter_map(|order| {
        (order.dns?.key_algorithm? != KEY_ALGORITHM).then(|| order.domains.join(" "))
    });
    vec![
        note(
            "IPv6, public IP and DNS options of VPCs and subnets",
            "Every task has a private IPv4 address and a DNS resolver.",
            vpcs.map(|vpc| vpc.id)
                .chain(subnets.map(|subnet| subnet.id)),
        ),
        note(
            "triggers of CodeDeploy deployment groups",
            "No SNS messages are sent.",
            groups.map(|group| group.key()),
        ),
        note(
            "metrics, sampled requests and Count rules of web ACLs",
            "Only blocked requests are counted and logged, with the reason web_acl.",
            readable::<WebAcl>(state)
                .into_iter()
                .filter(|acl| acl.content.observes_requests())
                .map(|acl| acl.name),
        ),
        note(
            "security group rules for prefix lists",
            "They allow no traffic. Add rules for the address ranges.",
            readable::<SecurityGroup>(state)
                .into_iter()
                .filter(|group| {
                    group
                        .rules
                        .iter()
                        .any(|rule| matches!(rule.peer, Peer::PrefixList(_)))
                })
                .map(|group| group.id),
        ),
        note(
            "ECS Exec logging",
            "The audit log records the start of each session, but not its output.",
            clusters.map(|exec| exec.cluster),
        ),
        note(
            "EvaluateTargetHealth of alias records",
            "An alias resolves even if its target is unhealthy.",
            aliases.map(|record| record.name),
        ),
        note(
            "KeyAlgorithm of certificates",
            "Requested certificates have ECDSA P-256 keys. Import a certificate to use another key type.",
            certificates,
        ),
    ]
}

/// Version 0.2.0 accepted the keys of parameters and repositories. The others remain after `encrypted-disks` is switched off.
fn unused_keys(state: &ClusterState) -> [Note; 2] {
    let groups = state.log_groups.iter();
    let groups = groups.filter(|(_, group)| group.kms_key_id.is_some());
    let assumptions = &state.settings.efs.assumptions;
    let systems = readable::<FileSystem>(state)
        .into_iter()
        .filter(|system| system.encrypted && !assumptions.contains(&Assumption::EncryptedStorage));
    let clusters = readable::<ExecLogging>(state)
        .into_iter()
        .filter(|stored| stored.storage_key.is_some() || stored.ephemeral_storage_key.is_some());
    let parameters = state.parameters.values().filter(|parameter| {
        parameter.value.kms_key.is_none()
            && parameter
                .declared
                .key_id
                .as_deref()
                .is_some_and(|key| !kms::is_aws_managed(key))
    });
    let repositories = readable::<Repository>(state)
        .into_iter()
        .filter(|repository| repository.encryption.encryption_type.starts_with("KMS"));
    [
        note(
            "KeyId of parameters",
            "They are encrypted with the control plane's key. Create the KMS key here, and store them again as SecureString.",
            parameters.map(|parameter| parameter.written.clone()),
        ),
        note(
            "KMS encryption of repositories and other storage",
            "The data is not encrypted. Encrypt the disks and buckets, and run `ctl setting set encrypted-disks true`.",
            repositories
                .map(|repository| repository.name)
                .chain(groups.map(|(name, _)| name.clone()))
                .chain(systems.map(|system| system.id))
                .chain(clusters.map(|stored| stored.cluster))
                .filter(|_| !state.settings.encrypted_disks),
        ),
    ]
}

fn other_settings(state: &ClusterState) -> Vec<Note> {
    let services = |condition: &dyn Fn(&Service) -> bool| {
        let matching = state
            .services
            .values()
            .filter(|service| service.status == ServiceStatus::Active && condition(service));
        Vec::from_iter(matching.map(|service| service.id.to_string())).into_iter()
    };
    let attributes = state.load_balancers.iter().flat_map(|(name, balancer)| {
        balancer
            .settings
            .attributes_without_effect()
            .map(move |key| format!("{name} ({key})"))
    });
    vec![
        note(
            "availability zones of subnets",
            "No host is in these zones, so the tasks run on any host. Set the hosts' ecs.availability-zone attribute.",
            services(&|service| {
                let placement = SubnetPlacement::new(
                    state,
                    &service.id.cluster,
                    service.spec.settings.subnets(),
                );
                placement.names_created_subnet && placement.zones.is_empty()
            }),
        ),
        note(
            "assignPublicIp of services",
            "Tasks have no public address. Clients reach them through a load balancer.",
            services(&|service| {
                service
                    .spec
                    .settings
                    .network_configuration
                    .as_ref()
                    .is_some_and(|network| network.assign_public_ip == Some(true))
            }),
        ),
        note(
            "type, performance, role and tags of EBS volumes",
            "Each task gets a directory on its host's disk. Its size is a limit, and reserves no space.",
            services(&|service| !service.spec.settings.volumes.is_empty()),
        ),
        note(
            "role of services",
            "Targets are registered without a role.",
            services(&|service| service.spec.settings.role.is_some()),
        ),
        note(
            "algorithm, slow start, zone preference and capacity of UDP target groups",
            "New UDP flows are assigned to all healthy targets in turn, and never wait in a queue.",
            state
                .target_groups
                .values()
                .filter(|group| group.spec.has_settings_that_udp_ignores())
                .map(|group| group.name.to_string()),
        ),
        note(
            "load balancer attributes",
            "Logs are not delivered to S3, and HTTP handling is fixed. See docs/guides/load-balancer/differences.md.",
            attributes,
        ),
    ]
}
