//! Checks permissions where a request has its effect, and not only where it arrives.
//!
//! Every command that a user's request writes passes through here, whichever operation has produced it. [`authorize`] checks the
//! launches and the `traffic` in the command. [`attribute`] records the user as the author of the automations that it defines, and
//! `automation` checks that author each time the leader acts.

pub(crate) mod automation;
mod delegation;
mod traffic;
pub(crate) mod upgrade;

use roadstead_core::automation::services_changed_by;
use roadstead_core::id::SecretName;
use roadstead_core::id::{ClusterName, ServiceId, TaskDefinitionId};
use roadstead_core::policy::Context;
use roadstead_core::state::author::{Author, Automation};
use roadstead_core::state::document::Document as _;
use roadstead_core::state::document::event_rule::EventRule;
use roadstead_core::state::document::user::OperatorRole::Operator;
use roadstead_core::state::load_balancer::Condition;
use roadstead_core::state::service::{Service, ServiceSpec};
use roadstead_core::state::task_definition::NewTaskDefinition;
use roadstead_core::{ClusterState, Command};
use serde_json::Value;

use crate::access::container::{self, Overrides};
use crate::access::grant::MinimumRole::Owner;
use crate::access::grant::MinimumRole::{Global, InCluster};
use crate::access::permission::{Actor, Permission};
use crate::error::ApiError;
use crate::launch::scheduled;
use traffic::Routes;

/// Checks that a user may cause everything that a command does, now or later.
pub(crate) fn authorize(
    state: &ClusterState,
    caller: Actor<'_>,
    command: &Command,
) -> Result<(), ApiError> {
    if let Command::Atomic(parts) = command {
        return parts
            .iter()
            .try_for_each(|part| authorize(state, caller, part));
    }
    let (Actor::Caller(user) | Actor::Author(user)) = caller;
    if !user.has_full_access() {
        check(state, caller, command.unwrapped())?;
    }
    delegation::check(state, caller, command.unwrapped())?;
    let automations = match command {
        // The handler has kept the author of an automation that the user has only moved.
        Command::Authored { author, .. } if **author != *user => Vec::new(),
        Command::Authored { automations, .. } => automations.clone(),
        command => Automation::defined_by(state, command),
    };
    if automations.is_empty() {
        return Ok(());
    }
    let mut after = state.clone();
    // If the command fails here but succeeds in the log, its author is still checked when the automation acts.
    if after.apply(command.clone()).is_err() {
        return Ok(());
    }
    automations
        .iter()
        .try_for_each(|automation| automation::check(&after, caller, automation))
}

/// Returns the command with a record of its user, if anything that it defines acts later.
pub(crate) fn attribute(state: &ClusterState, caller: Actor<'_>, command: Command) -> Command {
    let (Actor::Caller(user) | Actor::Author(user)) = caller;
    if let Command::RegisterTaskDefinition { definition, at } = &command
        && let Some(clusters) = only_clusters(state, caller, definition)
    {
        let (definition, at) = (definition.clone(), *at);
        return Command::RegisterForClusters {
            definition,
            clusters,
            at,
        };
    }
    match Automation::defined_by(state, &command) {
        none if none.is_empty() => command,
        automations => authored(user.clone(), automations, command),
    }
}

/// Returns a user's clusters, if nothing but the user's role in them allows the registration of this revision.
pub(crate) fn only_clusters(
    state: &ClusterState,
    user: Actor<'_>,
    definition: &NewTaskDefinition,
) -> Option<Vec<ClusterName>> {
    let (action, kind) = if definition.for_daemons {
        ("ecs:RegisterDaemonTaskDefinition", "daemon-task-definition")
    } else {
        ("ecs:RegisterTaskDefinition", "task-definition")
    };
    let family = state
        .arns()
        .of("ecs", &format!("{kind}/{}:*", definition.family));
    let everywhere = [Permission::new(action, family, Global(Operator))];
    user.check(state, &everywhere, Context::new()).err()?;
    Some(Vec::from_iter(user.operated_clusters(state))).filter(|clusters| !clusters.is_empty())
}

pub(crate) fn authored(author: Author, automations: Vec<Automation>, command: Command) -> Command {
    Command::Authored {
        author: Box::new(author),
        automations,
        command: Box::new(command),
    }
}

macro_rules! any_of {
    ($($variant:ident)+) => { $(Command::$variant { .. })|+ };
}

/// Checks the permissions for a command's launches, routes and rollbacks. A new command does not compile until it is listed.
#[warn(clippy::wildcard_enum_match_arm)]
fn check(state: &ClusterState, caller: Actor<'_>, command: &Command) -> Result<(), ApiError> {
    let needs = match command {
        Command::Atomic(parts) => {
            return parts.iter().try_for_each(|part| check(state, caller, part));
        }
        Command::Authored { command, .. } => return check(state, caller, command),
        Command::RegisterTaskDefinition { definition, .. }
        | Command::RegisterForClusters { definition, .. } => {
            // It includes the extensions that the handler has copied from an earlier revision.
            let needs = container::to_launch(state, definition, Overrides::default());
            Vec::from_iter(
                needs
                    .into_iter()
                    .filter(|need| need.action == container::USE_HOST),
            )
        }
        Command::CreateRule { rule, .. } => to_match(state, &rule.conditions),
        Command::ModifyRule { conditions, .. } => {
            to_match(state, conditions.as_deref().unwrap_or_default())
        }
        Command::StartTasks { tasks, .. } => tasks
            .iter()
            .flat_map(|task| {
                let overrides = Overrides::from_task(task);
                let mut needs = to_launch(state, &task.cluster, &task.task_definition, overrides);
                let groups = &task.settings.security_groups;
                needs.extend(container::to_join_groups(state, &task.cluster, groups));
                needs
            })
            .collect(),
        Command::RunSchedule { id, .. } => {
            let request = scheduled::read(&state.schedule(id)?.request)?;
            return Ok(automation::check_run(state, caller, &request)?);
        }
        Command::CreateService { id, spec, .. } => {
            traffic::check(
                state,
                caller,
                id,
                &Routes::from_spec(state, &id.cluster, spec),
            )?;
            to_deploy(state, &id.cluster, spec)
        }
        Command::UpdateService { id, update, .. } => {
            traffic::check(
                state,
                caller,
                id,
                &Routes::from_update(state, &id.cluster, update),
            )?;
            let service = state.service(id)?;
            let mut needs = Vec::new();
            if let Some(revision) = &update.task_definition {
                needs.extend(to_change_revision(state, service, revision));
            }
            if let Some(network) = &update.network_configuration {
                let groups = &network.security_groups;
                needs.extend(container::to_join_groups(state, &id.cluster, groups));
            }
            needs
        }
        Command::SetAlarmState { name, .. } => {
            let alarms = roadstead_core::scaling::alarm_rule::all(state)?;
            let set = alarms
                .iter()
                .filter(|alarm| alarm.definition.alarm_name == *name);
            set.flat_map(services_changed_by)
                .map(|service| to_update(state, &service))
                .collect()
        }
        Command::ChangeDocument {
            id,
            before: Some(before),
            after: Some(after),
        } if id.kind == EventRule::KIND => {
            return check_trigger(state, caller, before, after);
        }
        // Otherwise a user could hand their own command to someone with more rights.
        Command::SetAuthor { automations, .. } => {
            return automations
                .iter()
                .try_for_each(|automation| automation::check(state, caller, automation));
        }
        // These start no task that the user chooses, so the permissions of their operations are enough.
        any_of! {
            RequireDocumentNames RequireNextRevision NameControlPlane ChangeSetting NameSealingKey RotateSealingKey CreateJoinToken
            DeleteJoinToken AdmitServer DismissServer ChangeTrust BeginRestore AdoptTask FinishRestore Forget CreateCluster UpdateCluster
            PutClusterCapacityProviders SetDefaultNamespace SetBorrowsHosts DeleteCluster RegisterContainerInstance SetAgentConnected
            ReportInstanceCondition MoveContainerInstance SetContainerInstanceStatus EndDaemonDrain ChangeAttributes
            DeregisterContainerInstance DeregisterTaskDefinition DeleteTaskDefinition PauseService ReportSteadyState SetDaemonCount
            ReportProblem CompleteDeployment FailDeployment ChangeDeployment RecordReceipt DeleteService FinishServiceDeletion
            AvoidArchitecture SubmitTaskStateChanges ProtectTasks StopTasks SetTargetHealth FinishDrain FinishAlarmCall ForgetAlarm
            ScaleService SetSleeping EndScalingActivity PutSchedule DeleteSchedule ChangeVolumes RestoreVolume UseVolumeCopy
            DiscardVolume RemoveVolume CreateLoadBalancer ModifyLoadBalancer DeleteLoadBalancer RegisterLoadBalancerNode
            ForgetLoadBalancerNode CreateTargetGroup ModifyTargetGroup DeleteTargetGroup CreateListener ModifyListener
            AddListenerCertificates RemoveListenerCertificates DeleteListener SetRulePriorities DeleteRule
            ImportCertificate DeleteCertificate CreateSecret DescribeSecret ProtectSecret PutSecretValue UpdateSecretVersionStage
            ScheduleSecretDeletion DeleteSecret PutParameter DeleteParameter PutEnvironmentFile DeleteEnvironmentFile ChangeNetwork
            ChangeRegistry CreateLogGroup PutRetentionPolicy ConfigureLogGroup DeleteLogGroup CreateAccessKey SwitchAccessKey
            DeleteAccessKey CreateRole ChangeRole DeleteRole ChangeReleases Tag ChangeDocument
        } => return Ok(()),
    };
    Ok(caller.check(state, &needs, Context::new())?)
}

/// A listener rule that matches a secret lets its owner test guesses, and receives the value from clients.
fn to_match(state: &ClusterState, conditions: &[Condition]) -> Vec<Permission> {
    let secrets = conditions.iter().filter_map(Condition::secret);
    let arns = secrets.map(|secret| state.arns().secret(&SecretName::new(secret.name)));
    arns.map(|arn| Permission::new(container::GET_SECRET, arn, Owner(Operator)))
        .collect()
}

/// Changing a rule's schedule or event pattern needs the permissions of all its targets.
fn check_trigger(
    state: &ClusterState,
    caller: Actor<'_>,
    before: &str,
    after: &str,
) -> Result<(), ApiError> {
    let [Ok(before), Ok(after)] = [before, after].map(serde_json::from_str::<EventRule>) else {
        return Ok(());
    };
    if (&before.pattern, &before.schedule) == (&after.pattern, &after.schedule) {
        return Ok(());
    }
    after.targets.iter().try_for_each(|target| {
        automation::check_target(state, caller, &after.name, target, &Value::Null)
    })
}

/// Returns what a new service with this specification needs.
fn to_deploy(state: &ClusterState, cluster: &ClusterName, spec: &ServiceSpec) -> Vec<Permission> {
    let mut needs = to_launch(state, cluster, &spec.task_definition, Overrides::default());
    let groups = spec.settings.security_groups();
    needs.extend(container::to_join_groups(state, cluster, groups));
    needs
}

/// Permission to update a service is enough to keep its revision, or to roll back to a completed one.
fn to_change_revision(
    state: &ClusterState,
    service: &Service,
    revision: &TaskDefinitionId,
) -> Vec<Permission> {
    let needs_of = |revision| to_launch(state, &service.id.cluster, revision, Overrides::default());
    let is_known =
        service.primary().task_definition == *revision || service.completed.contains(revision);
    if !is_known || service.spec.settings.managed_daemon().is_some() {
        return needs_of(revision);
    }
    if *revision == service.spec.task_definition {
        return Vec::new();
    }

    // A rollback must not bring back host access or a priority that an admin has removed. The hint names the setting.
    let current = needs_of(service.completed.first().unwrap_or(revision));
    let mut needs = needs_of(revision);
    needs.retain(|need| {
        let is_same = |kept: &Permission| (&kept.action, &kept.hint) == (&need.action, &need.hint);
        [container::USE_HOST, container::USE_CRITICAL_PRIORITY].contains(&need.action.as_str())
            && !current.iter().any(is_same)
    });
    needs
}

fn to_launch(
    state: &ClusterState,
    cluster: &ClusterName,
    revision: &TaskDefinitionId,
    overrides: Overrides<'_>,
) -> Vec<Permission> {
    let definition = state.task_definitions.get(revision);
    definition.map_or_else(Vec::new, |found| {
        container::to_launch_in(state, cluster, found, overrides)
    })
}

fn to_update(state: &ClusterState, service: &ServiceId) -> Permission {
    let arn = state.arns().service(service);
    Permission::new("ecs:UpdateService", arn, InCluster(Operator))
        .in_cluster(state, &service.cluster)
}
