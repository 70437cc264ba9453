//! Lists the stored settings that have no effect here, for `ctl doctor`.

mod accepted;
mod listeners;

use crate::ClusterState;
use crate::alarm::Action;
use crate::difference::{self, Difference};
use crate::event_bus::Pattern;
use crate::network::vpc::SubnetPlacement;
use crate::scaling::alarm_rule;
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
use crate::state::document::vpc::{PrefixList, Subnet, Vpc};
use crate::state::document::waf::WebAcl;
use crate::state::document::zone::Zone;
use crate::state::document::{Document, DocumentKind, find, readable};
use crate::state::service::Service;
use crate::state::settings::efs::Assumption;

#[derive(Debug, PartialEq, Eq)]
pub struct Note {
    pub difference: &'static Difference,
    pub resources: Vec<String>,
}

fn note(difference: &'static Difference, resources: impl Iterator<Item = String>) -> Note {
    Note {
        difference,
        resources: resources.collect(),
    }
}

/// Returns the readable documents that meet a condition.
fn matching<T: Document>(
    state: &ClusterState,
    condition: impl Fn(&T) -> bool,
) -> std::vec::IntoIter<T> {
    let mut all = readable::<T>(state);
    all.retain(condition);
    all.into_iter()
}

#[must_use]
pub fn notes(state: &ClusterState) -> Vec<Note> {
    let all = whole_resources(state)
        .into_iter()
        .chain(document_settings(state))
        .chain([unused_keys(state), listeners::fips_policies(state)])
        .chain(capacity_providers(state))
        .chain(notifications(state))
        .chain(file_systems(state))
        .chain(accepted::notes(state))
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
            &difference::ROUTES,
            names(&[
                Kind::RouteTable,
                Kind::InternetGateway,
                Kind::EgressOnlyGateway,
                Kind::NatGateway,
                Kind::VpcEndpoint,
            ]),
        ),
        note(&difference::ELASTIC_IPS, names(&[Kind::ElasticIp])),
        note(
            &difference::AUTO_SCALING_GROUPS,
            names(&[
                Kind::AutoScalingGroup,
                Kind::LaunchTemplate,
                Kind::LaunchConfiguration,
                Kind::InstanceProfile,
                Kind::KeyPair,
            ]),
        ),
        note(&difference::FLOW_LOGS, names(&[Kind::FlowLog])),
        note(&difference::DASHBOARDS, names(&[Kind::Dashboard])),
        note(&difference::DHCP_OPTIONS, names(&[Kind::DhcpOptions])),
        note(
            &difference::SUBSCRIPTION_FILTERS,
            names(&[Kind::SubscriptionFilter]),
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
            &difference::UNEVALUATED_ALARMS,
            broken.map(|alarm| alarm.name),
        ),
        note(
            &difference::LOG_RESOURCE_POLICIES,
            state
                .documents_of(DocumentKind::LogPolicy)
                .map(|(name, _)| name.to_owned()),
        ),
        note(
            &difference::ALARM_RECIPIENTS,
            unheard.map(|alarm| alarm.name),
        ),
        note(
            &difference::FOREIGN_EVENT_RULES,
            foreign.map(|rule| rule.name.clone()),
        ),
        note(
            &difference::EVENT_TARGET_OPTIONS,
            retrying.chain(schedules.map(|schedule| schedule.name)),
        ),
        note(
            &difference::TOPIC_OPTIONS,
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
    let hosts = state.registered_hosts().count();
    let trusts_users = state
        .settings
        .efs
        .assumptions
        .contains(&Assumption::TrustedUsers);
    [
        note(
            &difference::LOCAL_EFS,
            ids(&|system| hosts > 1 && system.storage == Storage::Local),
        ),
        note(
            &difference::EFS_PERFORMANCE,
            ids(&|system| {
                system.performance_mode != "generalPurpose"
                    || system.throughput_mode != "bursting"
                    || system.zone.is_some()
                    || !system.lifecycle.is_empty()
            }),
        ),
        note(
            &difference::EFS_POSIX_USERS,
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
            &difference::MANAGED_SCALING,
            manual.into_iter().map(|provider| provider.name),
        ),
        note(
            &difference::MANAGED_INSTANCES,
            readable::<CapacityProvider>(state)
                .into_iter()
                .filter_map(|provider| provider.managed_instances.map(|_| provider.name)),
        ),
        note(
            &difference::MANAGED_DRAINING,
            driven.into_iter().map(|provider| provider.name),
        ),
    ]
}

fn document_settings(state: &ClusterState) -> Vec<Note> {
    let vpcs = matching::<Vpc>(state, |vpc| vpc.ipv6_range.is_some() || !vpc.dns_support);
    let subnets = matching::<Subnet>(state, |subnet| {
        subnet.launch.public_ip || subnet.launch.dns64
    });
    let clusters = matching::<ExecLogging>(state, |exec| {
        !exec.only_storage && exec.logging.as_deref() != Some("NONE")
    });
    let groups = matching::<DeploymentGroup>(state, DeploymentGroup::has_triggers);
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
    let is_own_list = |id: &str| find::<PrefixList>(state, id).is_ok_and(|list| list.is_some());
    vec![
        note(
            &difference::VPC_OPTIONS,
            vpcs.map(|vpc| vpc.id)
                .chain(subnets.map(|subnet| subnet.id)),
        ),
        note(
            &difference::DEPLOYMENT_TRIGGERS,
            groups.map(|group| group.key()),
        ),
        note(
            &difference::WAF_METRICS,
            matching::<WebAcl>(state, |acl| acl.content.observes_requests()).map(|acl| acl.name),
        ),
        note(
            &difference::WAF_LOGGING,
            matching::<WebAcl>(state, |acl| acl.content.logging.is_some()).map(|acl| acl.name),
        ),
        note(
            &difference::AWS_PREFIX_LISTS,
            matching::<SecurityGroup>(state, |group| {
                group
                    .rules
                    .iter()
                    .any(|rule| matches!(&rule.peer, Peer::PrefixList(id) if !is_own_list(id)))
            })
            .map(|group| group.id),
        ),
        note(&difference::EXEC_LOGGING, clusters.map(|exec| exec.cluster)),
        note(
            &difference::ALIAS_TARGET_HEALTH,
            aliases.map(|record| record.name),
        ),
        note(&difference::CERTIFICATE_KEY_ALGORITHM, certificates),
    ]
}

/// Versions before 0.6.0 accepted the keys of repositories. The others remain after `encrypted-disks` is switched off.
fn unused_keys(state: &ClusterState) -> Note {
    let groups = state.log_groups.iter();
    let groups = groups.filter(|(_, group)| group.kms_key_id.is_some());
    let assumptions = &state.settings.efs.assumptions;
    let systems = matching::<FileSystem>(state, |system| {
        system.encrypted && !assumptions.contains(&Assumption::EncryptedStorage)
    });
    let clusters = matching::<ExecLogging>(state, |stored| {
        stored.storage_key.is_some() || stored.ephemeral_storage_key.is_some()
    });
    let repositories = matching::<Repository>(state, |repository| {
        repository.encryption.encryption_type.starts_with("KMS")
    });
    note(
        &difference::ENCRYPTION_AT_REST,
        repositories
            .map(|repository| repository.name)
            .chain(groups.map(|(name, _)| name.clone()))
            .chain(systems.map(|system| system.id))
            .chain(clusters.map(|stored| stored.cluster))
            .filter(|_| !state.settings.encrypted_disks),
    )
}

fn other_settings(state: &ClusterState) -> Vec<Note> {
    let services = |condition: &dyn Fn(&Service) -> bool| {
        let matching = state.active_services().filter(|service| condition(service));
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
            &difference::SUBNET_ZONES,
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
            &difference::PUBLIC_IPS,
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
            &difference::EBS_OPTIONS,
            services(&|service| !service.spec.settings.volumes.is_empty()),
        ),
        note(
            &difference::SERVICE_ROLES,
            services(&|service| service.spec.settings.role.is_some()),
        ),
        note(
            &difference::UDP_OPTIONS,
            state
                .target_groups
                .values()
                .filter(|group| group.spec.has_settings_that_udp_ignores())
                .map(|group| group.name.to_string()),
        ),
        note(&difference::LOAD_BALANCER_ATTRIBUTES, attributes),
    ]
}
