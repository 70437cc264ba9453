//! Detects commands that a server with an older format would misread. docs/reference/formats.md lists the formats.
//!
//! An older server stops at an unknown command, and silently drops unknown fields. Servers report their format from
//! format 11 on. One that reports none is treated as format 1, the only older format that was released.

mod format_13;
mod format_14;

use crate::Command;
use crate::state::document::acme::Order;
use crate::state::document::user::User;
use crate::state::document::zone::Zone;
use crate::state::document::{DocumentKind, login_provider};
use crate::state::join::Role;
use crate::state::load_balancer::{Action, Condition, ListenerAttribute, ListenerProtocol};
use crate::state::placement::Constraint;
use crate::state::role::RoleChange;
use crate::state::service::{
    CircuitBreaker, RolloutConfiguration, Scheduling, ServiceSpec, ServiceUpdate,
};
use crate::state::target_group::ExternalTargets;
use crate::state::task_definition::NewTaskDefinition;
use crate::wording::name_of;

/// The format that this version writes.
pub const FORMAT: u32 = 14;

const COMMANDS_OF_FORMAT_1: &str = "\
    NameControlPlane NameSealingKey CreateJoinToken DeleteJoinToken AdmitServer DismissServer Forget CreateCluster DeleteCluster \
    RegisterContainerInstance SetAgentConnected SetContainerInstanceStatus DeregisterContainerInstance RegisterTaskDefinition \
    DeregisterTaskDefinition CreateService UpdateService PauseService DeleteService ReportSteadyState ReportProblem CompleteDeployment \
    FinishServiceDeletion StartTasks StopTasks SubmitTaskStateChanges SetTargetHealth FinishDrain CreateLoadBalancer DeleteLoadBalancer \
    RegisterLoadBalancerNode ForgetLoadBalancerNode CreateTargetGroup ModifyTargetGroup DeleteTargetGroup CreateListener ModifyListener \
    DeleteListener AddListenerCertificates RemoveListenerCertificates CreateRule ModifyRule SetRulePriorities DeleteRule \
    ImportCertificate DeleteCertificate";

/// Names the part of `command`, if any, that a server with this format does not support.
#[must_use]
pub fn unknown_to(format: u32, command: &Command) -> Option<String> {
    if format >= FORMAT {
        return None;
    }
    let new = format_14::unknown_before(command).map(str::to_owned);
    if new.is_some() || format >= 13 {
        return new;
    }
    let new = format_13::unknown_before(command);
    if new.is_some() || format >= 12 {
        return new;
    }
    let new = new_in_format_12(command);
    if new.is_some() || format >= 11 {
        return new;
    }
    let name = name_of(command);
    let part = if let Command::ChangeDocument { id, .. } = command {
        return Some(name_of(&id.kind));
    } else if let Command::ChangeTrust { change, .. } = command {
        return Some(name_of(change));
    } else if let Command::CreateJoinToken { token, .. } = command {
        (token.role == Role::User).then_some("an operator who has a role")
    } else if let Command::RegisterTaskDefinition { definition, .. } = command {
        of_definition(definition)
    } else if let Command::CreateService { spec, .. } = command {
        of_service(spec)
    } else if let Command::UpdateService { update, .. } = command {
        of_update(update)
    } else if let Some(part) = of_load_balancing(command) {
        Some(part)
    } else {
        let is_known = COMMANDS_OF_FORMAT_1.split(' ').any(|known| known == name);
        return (!is_known).then_some(name);
    };
    part.map(|part| format!("{name} with {part}"))
}

fn new_in_format_12(command: &Command) -> Option<String> {
    let of_service = |rollout: &RolloutConfiguration,
                      breaker: Option<CircuitBreaker>,
                      constraints: &[Constraint]| {
        first([
            (
                breaker.is_some_and(|breaker| breaker.retry_first_deployment),
                "retryFirstDeployment",
            ),
            (rollout.min_ready_seconds.is_some(), "minReadySeconds"),
            (
                constraints.contains(&Constraint::SameInstance),
                "sameInstance",
            ),
        ])
    };
    let part = if let Command::ChangeDocument { id, after, .. } = command {
        return is_new_document(id.kind, after.as_deref()).then(|| name_of(&id.kind));
    } else if let Command::CreateService { spec, .. } = command {
        of_service(
            &spec.rollout,
            spec.deployment_configuration.circuit_breaker,
            &spec.settings.placement_constraints,
        )
        .or(spec.settings.role.as_ref().map(|_| "role"))
        .or(spec.settings.uses_code_deploy.then_some("CODE_DEPLOY"))
    } else if let Command::UpdateService { update, .. } = command {
        let constraints = update.settings.placement_constraints.as_deref();
        of_service(
            &update.rollout,
            update.circuit_breaker,
            constraints.unwrap_or_default(),
        )
        .or((!update.images.is_empty()).then_some("the images of a rollback"))
    } else if let Command::RegisterTaskDefinition { definition, .. } = command {
        first([
            (
                definition.ephemeral_storage_gib.is_some(),
                "ephemeralStorage",
            ),
            (
                definition.overcommits_memory(),
                "container memory above the task's",
            ),
            (
                definition.efs_volumes().next().is_some(),
                "efsVolumeConfiguration",
            ),
            (definition.gpus() > 0, "GPUs"),
            (
                definition.has_volume_settings(),
                "Roadstead's volume labels",
            ),
            (definition.has_extensions(), "Roadstead's extensions"),
            (definition.log_router().is_some(), "FireLens"),
        ])
    } else if let Command::RegisterContainerInstance { instance, .. } = command {
        // A task whose overrides request GPUs can only start on such an instance.
        (instance.registered.gpus > 0).then_some("GPUs")
    } else if let Command::StartTasks { tasks, .. } = command {
        let mut hosts = tasks.iter().map(|task| &task.container_instance);
        hosts
            .any(crate::id::ContainerInstanceId::is_unplaced)
            .then_some("PROVISIONING")
    } else if let Command::PutSchedule { schedule, .. } = command {
        (!schedule.acknowledged.is_empty()).then_some("acknowledged runs")
    } else if let Command::CreateRole { role } = command {
        role.permissions_boundary
            .as_ref()
            .map(|_| "PermissionsBoundary")
    } else if let Command::ChangeRole { change, .. } = command {
        matches!(change, RoleChange::SetPermissionsBoundary(_)).then_some("PermissionsBoundary")
    } else if let Command::PutParameter { parameter, .. } = command {
        parameter.keeps_history.then_some("earlier versions")
    } else if let Some(part) = new_routing(command) {
        Some(part)
    } else if let Command::ModifyLoadBalancer { settings, .. } = command {
        first([
            (
                settings.enforces_security_groups,
                "enforced security groups",
            ),
            (settings.domain.is_some(), "a DNS name"),
            (settings.is_network, "the type network"),
            (settings.web_acl.is_some(), "a web ACL"),
            (!settings.addresses.is_empty(), "addresses"),
        ])
    } else if let Command::CreateTargetGroup { spec, .. }
    | Command::ModifyTargetGroup { spec, .. } = command
    {
        first([
            (!spec.elsewhere.registered.is_empty(), "registered targets"),
            (spec.protocol.has_udp(), "UDP"),
            (
                spec.declared.separate_health_check_port().is_some(),
                "a health check port",
            ),
        ])
    } else if let Command::CreateListener { attributes, .. }
    | Command::ModifyListener { attributes, .. } = command
    {
        attributes
            .contains(&ListenerAttribute::SharesPort)
            .then_some("a shared port")
    } else {
        let is_new = matches!(
            command,
            Command::ReportInstanceCondition { .. }
                | Command::UseVolumeCopy { .. }
                | Command::ChangeVolumes { .. }
                | Command::SetSleeping { .. }
                | Command::AvoidArchitecture { .. }
                | Command::ChangeSetting(_)
                | Command::ProtectSecret { .. }
                | Command::SetBorrowsHosts { .. }
                | Command::MoveContainerInstance { .. }
        );
        return is_new.then(|| name_of(command));
    };
    part.map(|part| format!("{} with {part}", name_of(command)))
}

/// Names a listener or rule feature in `command` that requires format 12.
fn new_routing(command: &Command) -> Option<&'static str> {
    let login =
        |action: Option<&Action>| action.and_then(Action::login).map(|_| "authenticate-oidc");
    let protocol_name = |protocol: &ListenerProtocol| {
        first([
            (
                matches!(protocol, ListenerProtocol::Tls(_)),
                "the protocol TLS",
            ),
            (protocol.has_udp(), "UDP"),
        ])
    };
    let regex = |conditions: &[Condition]| {
        conditions
            .iter()
            .any(|condition| matches!(condition, Condition::Regex { .. }))
            .then_some("RegexValues")
    };
    if let Command::CreateListener {
        protocol, default, ..
    } = command
    {
        protocol_name(protocol).or(login(Some(default)))
    } else if let Command::ModifyListener {
        protocol, default, ..
    } = command
    {
        protocol
            .as_ref()
            .and_then(|(protocol, _)| protocol_name(protocol))
            .or(login(default.as_ref()))
    } else if let Command::CreateRule { rule, .. } = command {
        regex(&rule.conditions)
            .or(login(Some(&rule.action)))
            .or(rule.transforms.first().map(|_| "Transforms"))
    } else if let Command::ModifyRule {
        conditions,
        action,
        transforms,
        ..
    } = command
    {
        conditions
            .as_deref()
            .and_then(regex)
            .or(login(action.as_ref()))
            .or(transforms.iter().flatten().next().map(|_| "Transforms"))
    } else {
        None
    }
}

fn is_new_document(kind: DocumentKind, text: Option<&str>) -> bool {
    let text = text.unwrap_or_default();
    if kind == DocumentKind::HostedZone {
        serde_json::from_str(text).is_ok_and(|zone: Zone| zone.route53.is_some())
    } else if kind == DocumentKind::User {
        serde_json::from_str(text).is_ok_and(|user: User| {
            user.permissions_boundary.is_some() || user.membership.is_some()
        })
    } else if kind == DocumentKind::LoginProvider {
        serde_json::from_str(text)
            .is_ok_and(|provider: login_provider::Provider| provider.needs_format_12())
    } else if kind == DocumentKind::CertificateOrder {
        serde_json::from_str(text).is_ok_and(|order: Order| order.dns.is_some())
    } else {
        kind >= DocumentKind::Vpc
    }
}

fn first<const N: usize>(parts: [(bool, &'static str); N]) -> Option<&'static str> {
    parts
        .into_iter()
        .find_map(|(is_stored, name)| is_stored.then_some(name))
}

fn of_definition(definition: &NewTaskDefinition) -> Option<&'static str> {
    let mut containers = definition.containers.iter();
    let advanced = containers
        .any(|container| !container.advanced.is_empty() || container.log_configuration.is_some());
    let has_role = definition.task_role_arn.is_some() || definition.execution_role_arn.is_some();
    let shares = definition.pid_mode.is_some() || definition.ipc_mode.is_some();
    first([
        (!definition.volumes.is_empty(), "volumes"),
        (has_role, "roles"),
        (shares, "pidMode or ipcMode"),
        (
            !definition.placement_constraints.is_empty(),
            "placementConstraints",
        ),
        (
            advanced,
            "secrets, logConfiguration or other advanced parameters of a container",
        ),
    ])
}

fn of_service(spec: &ServiceSpec) -> Option<&'static str> {
    let settings = &spec.settings;
    let breaker = spec.deployment_configuration.circuit_breaker;
    first([
        (
            settings.scheduling != Scheduling::Replica,
            "schedulingStrategy",
        ),
        (
            spec.rollout != RolloutConfiguration::default(),
            "a deployment strategy, hooks or alarms",
        ),
        (
            breaker.is_some_and(|breaker| breaker.enable),
            "deploymentCircuitBreaker",
        ),
        (
            settings.network_configuration.is_some(),
            "networkConfiguration",
        ),
        (
            !settings.placement_constraints.is_empty(),
            "placementConstraints",
        ),
        (
            !settings.capacity_providers.is_empty(),
            "capacityProviderStrategy",
        ),
        (!settings.registries.is_empty(), "serviceRegistries"),
        (
            settings.service_connect.is_some(),
            "serviceConnectConfiguration",
        ),
    ])
}

fn of_update(update: &ServiceUpdate) -> Option<&'static str> {
    let settings = &update.settings;
    first([
        (
            update.rollout != RolloutConfiguration::default(),
            "a deployment strategy, hooks or alarms",
        ),
        (update.circuit_breaker.is_some(), "deploymentCircuitBreaker"),
        (
            update.network_configuration.is_some(),
            "networkConfiguration",
        ),
        (update.load_balancers.is_some(), "loadBalancers"),
        (update.placement_strategy.is_some(), "placementStrategy"),
        (
            settings.placement_constraints.is_some(),
            "placementConstraints",
        ),
        (
            settings.capacity_providers.is_some(),
            "capacityProviderStrategy",
        ),
        (settings.registries.is_some(), "serviceRegistries"),
        (
            settings.service_connect.is_some(),
            "serviceConnectConfiguration",
        ),
    ])
}

fn of_load_balancing(command: &Command) -> Option<&'static str> {
    let has_ssl_policy = |attributes: &[ListenerAttribute]| {
        let mut attributes = attributes.iter();
        attributes.any(|attribute| matches!(attribute, ListenerAttribute::SslPolicy(_)))
    };
    let new_listener = matches!(command,
        Command::CreateListener { attributes, .. } | Command::ModifyListener { attributes, .. } if has_ssl_policy(attributes));
    let new_group = matches!(command,
        Command::CreateTargetGroup { spec, .. } | Command::ModifyTargetGroup { spec, .. } if spec.elsewhere != ExternalTargets::default());
    let is_forced = matches!(
        command,
        Command::DeleteLoadBalancer { force: true, .. }
            | Command::ModifyListener { force: true, .. }
            | Command::DeleteListener { force: true, .. }
            | Command::ModifyRule { force: true, .. }
            | Command::DeleteRule { force: true, .. }
    );
    first([
        (new_listener, "SslPolicy"),
        (new_group, "remote targets or a failover"),
        (
            matches!(command, Command::ModifyListener { port: Some(_), .. }),
            "Port",
        ),
        (
            matches!(command, Command::CreateRule { rule, .. } if !rule.tags.is_empty()),
            "Tags",
        ),
        (is_forced, "AWS's API"),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{ListenerId, ListenerRef, LoadBalancerName};

    #[test]
    fn a_listener_changes_only_as_an_older_server_would_change_it() {
        let unknown = |attribute, port, force| {
            let id = ListenerRef {
                load_balancer: LoadBalancerName::new("web"),
                listener: ListenerId::new("1"),
            };
            let command = Command::ModifyListener {
                id,
                protocol: None,
                attributes: vec![attribute],
                default: None,
                port,
                force,
            };
            unknown_to(1, &command).unwrap_or_default()
        };
        let old = || ListenerAttribute::ProxyProtocol(true);
        assert_eq!(unknown(old(), None, false), "");
        assert_eq!(unknown(old(), Some(81), false), "ModifyListener with Port");
        assert_eq!(unknown(old(), None, true), "ModifyListener with AWS's API");
        let new = ListenerAttribute::SslPolicy("any".to_owned());
        assert_eq!(unknown(new, None, false), "ModifyListener with SslPolicy");
    }

    #[test]
    fn only_what_an_older_server_does_not_know_is_named() {
        assert_eq!(unknown_to(1, &Command::DismissServer { id: 2 }), None);
        let new = Command::FinishRestore;
        assert_eq!(unknown_to(1, &new).as_deref(), Some("FinishRestore"));
        assert_eq!(unknown_to(11, &new), None);
        let newer = Command::ReportInstanceCondition {
            id: crate::id::ContainerInstanceId::new("a"),
            condition: crate::state::container_instance::InstanceCondition::DiskPressure(true),
        };
        assert_eq!(
            unknown_to(11, &newer).as_deref(),
            Some("ReportInstanceCondition")
        );
        assert_eq!(unknown_to(FORMAT, &newer), None);
    }
}
