//! Checks the author of an automation against the current state: the same permissions as the direct call, at the time that it acts.

use std::sync::Arc;

use roadstead_core::ClusterState;
use roadstead_core::automation::services_changed_by;
use roadstead_core::id::{ServiceId, VolumeId};
use roadstead_core::policy::Context;
use roadstead_core::state::author::{Author, Automation};
use roadstead_core::state::document::alarm::Alarm;
use roadstead_core::state::document::code_deploy::DeploymentGroup;
use roadstead_core::state::document::event_rule::{EventRule, Target};
use roadstead_core::state::document::user::OperatorRole::Operator;
use roadstead_core::state::document::{self, DocumentKind};
use roadstead_proto::ecs::RunTaskRequest;
use serde_json::Value;

use super::to_update;
use super::traffic::{self, Routes};
use crate::access::audit::{self, Audit};
use crate::access::container::{self, Overrides};
use crate::access::grant::MinimumRole::{Global, InCluster};
use crate::access::permission::{Actor, Denial, Permission, tag_keys};
use crate::actions::trail::Outcome;
use crate::convert::name;
use crate::convert::tag::Tags;
use crate::error::ApiError;
use crate::launch::scheduled;
use crate::launch::target::{self, Kind};
use crate::raft::Node;

/// Fails with the reason and the next step if the author of an automation may not run it now.
pub(crate) fn authorize(state: &ClusterState, automation: &Automation) -> Result<(), String> {
    authorize_with(state, automation, &|author| {
        check(state, Actor::Author(author), automation)
    })
}

/// Like [`authorize`], with the caller's own check of this run.
pub(crate) fn authorize_with(
    state: &ClusterState,
    automation: &Automation,
    check: &dyn Fn(&Author) -> Result<(), ApiError>,
) -> Result<(), String> {
    let Some(author) = state.authors.get(automation) else {
        return check_without_author(state);
    };
    let name = author.identity();
    let cause = if author.is_deleted(state) {
        format!("its author {name} was deleted")
    } else if let Err(refusal) = check(author) {
        format!(
            "its author {name} may not run it. {}",
            refusal.into_message().trim_end_matches('.')
        )
    } else {
        return Ok(());
    };
    Err(format!(
        "{cause}. An admin can give it another author with `ctl operator take-over {}`",
        roadstead_core::state::document::user::shell_word(&name)
    ))
}

/// Versions before 0.4.0 recorded no author. It was an admin only if there are no other users.
fn check_without_author(state: &ClusterState) -> Result<(), String> {
    if state.documents_of(DocumentKind::User).next().is_none() {
        return Ok(());
    }
    Err(
        "it has no author. An admin can give it one with `ctl operator take-over --unowned`"
            .to_owned(),
    )
}

/// Checks that an actor has the permissions that an automation needs. An automation that cannot be read does nothing.
pub(crate) fn check(
    state: &ClusterState,
    actor: Actor<'_>,
    automation: &Automation,
) -> Result<(), ApiError> {
    let allows = |needs: &[Permission]| actor.check(state, needs, Context::new());
    match automation {
        Automation::Schedule(id) => check_run(
            state,
            actor,
            &scheduled::read(&state.schedule(id)?.request)?,
        )?,
        Automation::RuleTarget { rule, target } => {
            let targets = document::find::<EventRule>(state, rule)?
                .map_or_else(Vec::new, |rule| rule.targets);
            for target in targets.iter().filter(|other| other.id == *target) {
                check_target(state, actor, rule, target, &Value::Null)?;
            }
        }
        Automation::Hooks(service) => check_hooks(state, actor, service)?,
        Automation::DeploymentGroup(key) => {
            if let Some(group) = document::find::<DeploymentGroup>(state, key)? {
                allows(&[to_update(state, &group.service)])?;
                traffic::check(state, actor, &group.service, &Routes::from_group(&group))?;
            }
        }
        Automation::Scaling(service) => allows(&[to_update(state, service)])?,
        Automation::AlarmActions(name) => {
            let services = document::find::<Alarm>(state, name)?
                .map_or_else(Vec::new, |alarm| services_changed_by(&alarm));
            allows(&Vec::from_iter(
                services.iter().map(|service| to_update(state, service)),
            ))?;
        }
        Automation::SnapshotCommand(volume, _) => check_commands(state, actor, volume)?,
        // Its handler checks each deletion as the call that it is.
        Automation::PreviewExpiry(_) => {}
    }
    Ok(())
}

/// Checks a stored `RunTask` request, with the revision that it would run now.
pub(crate) fn check_run(
    state: &ClusterState,
    actor: Actor<'_>,
    request: &RunTaskRequest,
) -> Result<(), Denial> {
    actor.check(
        state,
        &to_run(state, request),
        tag_keys(Tags::new(&request.tags).into_pairs()),
    )
}

pub(super) fn to_run(state: &ClusterState, request: &RunTaskRequest) -> Vec<Permission> {
    let cluster = name::cluster(request.cluster.as_deref());
    // Without a revision nothing starts, and the run reports that.
    let Ok(definition) = scheduled::revision(state, &cluster, request.task_definition.as_deref())
    else {
        return Vec::new();
    };

    let own = Permission::new(
        "ecs:RunTask",
        state.arns().task_definition(&definition.id),
        InCluster(Operator),
    );
    let overrides = Overrides::from_request(request.overrides.as_ref());
    let network = request.network_configuration.as_ref();
    let network = network.and_then(|network| network.awsvpc_configuration.as_ref());
    let groups = network.map_or(&[][..], |network| &network.security_groups);

    let mut needs = vec![own.in_cluster(state, &cluster)];
    needs.extend(container::to_launch_in(
        state, &cluster, definition, overrides,
    ));
    needs.extend(container::to_join_groups(state, &cluster, groups));
    needs
}

/// Checks the delivery of one event to a rule's target.
pub(crate) fn check_target(
    state: &ClusterState,
    actor: Actor<'_>,
    rule: &str,
    target: &Target,
    event: &Value,
) -> Result<(), ApiError> {
    let (action, resource) = match target::kind(target)? {
        Kind::Task => {
            return Ok(check_run(
                state,
                actor,
                &target::run_task(target, event, rule)?,
            )?);
        }
        Kind::Topic => {
            let name = document::sns::topic_name(&target.arn).unwrap_or(&target.arn);
            ("sns:Publish", state.arns().of("sns", name))
        }
        Kind::LogGroup(group) => (
            "logs:PutLogEvents",
            format!("{}:log-stream:{rule}", state.arns().log_group(group)),
        ),
    };
    Ok(actor.check(
        state,
        &[Permission::new(action, resource, Global(Operator))],
        Context::new(),
    )?)
}

/// Hooks are set by either of two operations.
fn check_hooks(state: &ClusterState, actor: Actor<'_>, service: &ServiceId) -> Result<(), Denial> {
    let update = to_update(state, service);
    let create = Permission {
        action: "ecs:CreateService".to_owned(),
        ..update.clone()
    };
    let allows = |need| actor.check(state, &[need], Context::new());
    allows(create).or_else(|_| allows(update))
}

/// A snapshot command can run in any task that has the volume.
fn check_commands(
    state: &ClusterState,
    actor: Actor<'_>,
    volume: &VolumeId,
) -> Result<(), ApiError> {
    let mut needs = Vec::new();
    for task in state.tasks_with_volume(volume).map(|id| &state.tasks[id]) {
        container::check_execute_is_enabled(state, task)?;
        needs.extend(container::to_execute(state, task));
    }
    if needs.is_empty() {
        needs.push(container::to_execute_in_any_task(state, &volume.cluster));
    }
    Ok(actor.check(state, &needs, Context::new())?)
}

/// Checks both snapshot commands of a volume. They run together or not at all, because the second may release a lock.
pub(crate) fn authorize_snapshot(state: &ClusterState, volume: &VolumeId) -> Result<(), String> {
    Automation::of_volume(state, volume)
        .iter()
        .try_for_each(|command| {
            authorize(state, command).map_err(|reason| format!("{command} cannot run: {reason}"))
        })
}

/// Writes an audit event for everything that this server does for an author.
pub(crate) async fn audit_runs(node: Arc<Node>, audit: Arc<Audit>) {
    loop {
        node.trail.has_runs.notified().await;
        let state = node.newest();
        for run in node.trail.take() {
            let automation = run.automation.as_ref();
            let is_refused =
                || automation.is_some_and(|automation| authorize(&state, automation).is_err());
            let entry = audit.begin_for(&state, automation, run.action);
            *entry.changes().lock() = run.changes;
            entry.end(match run.outcome {
                Outcome::Failed | Outcome::DoneIfAllowed if is_refused() => audit::DENIED,
                Outcome::Failed => "failed",
                Outcome::Done | Outcome::DoneIfAllowed => audit::DONE,
            });
        }
    }
}
