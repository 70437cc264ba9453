//! The findings about permissions: automations without an author, hidden host access, and the effect of strict permissions.

use std::collections::BTreeSet;

use roadstead_core::state::author::{Author, Automation};
use roadstead_core::state::document;
use roadstead_core::state::document::user::User;
use roadstead_core::state::join::Role;
use roadstead_core::state::principal::{Principal, Session};
use roadstead_core::state::service::{Service, ServiceStatus};
use roadstead_core::state::task::DesiredStatus;
use roadstead_core::state::task_definition::Reach;
use roadstead_core::{ClusterState, Timestamp};

use super::findings::{Finding, Severity};
use super::shortened;
use crate::access::permission::{self, Actor};
use crate::api::roadstead::automation::of_author;
use crate::effects::{self, automation};

const CHECK: &str = "permissions";
/// Bounds the pairs of a user and a service that are tried.
const MAX_TRIALS: usize = 20_000;

pub(super) fn findings(state: &ClusterState, now: Timestamp) -> Vec<Finding> {
    let unowned = of_author(state, None)
        .iter()
        .map(Automation::to_string)
        .collect();
    let mut findings = Vec::from_iter(note(
        "automations",
        "run unchecked, because they have no author",
        unowned,
        "Review them with `ctl operator take-over --unowned --dry-run`, then give them an author with `--to USER`.",
    ));
    findings.extend(note(
        "task definitions",
        "reach their host through mount options",
        host_mounts(state),
        "Versions before 0.4.0 let any operator register these. Deregister those that you do not expect.",
    ));
    let users = document::readable::<User>(state);
    if !state.settings.strict_permissions && !users.is_empty() {
        let rejected = rejected_if_strict(state, &users, now);
        let effect = if rejected.is_empty() {
            "would reject nothing that exists now".to_owned()
        } else {
            format!("would reject: {}", shortened(rejected).join("; "))
        };
        findings.push(Finding {
            severity: Severity::Note,
            check: CHECK,
            about: "strict-permissions".to_owned(),
            found: format!("is off, although the cluster has several users. It {effect}"),
            advice: "Grant what is missing, then run `ctl setting set strict-permissions true`."
                .to_owned(),
        });
    }
    findings
}

fn note(about: &str, found: &str, names: Vec<String>, advice: &str) -> Option<Finding> {
    (!names.is_empty()).then(|| Finding {
        severity: Severity::Note,
        check: CHECK,
        about: about.to_owned(),
        found: format!("{found}: {}", shortened(names).join(", ")),
        advice: advice.to_owned(),
    })
}

fn host_mounts(state: &ClusterState) -> Vec<String> {
    let active = state
        .task_definitions
        .values()
        .filter(|definition| definition.active());
    let found = active.filter(|definition| {
        let mut accesses = definition.content.host_access().into_iter();
        accesses.any(|access| access.reach == Reach::Mount)
    });
    found.map(|definition| definition.id.to_string()).collect()
}

/// Lists the currently allowed actions that strict permissions would reject, using a copy of the state with the setting
/// enabled.
fn rejected_if_strict(state: &ClusterState, users: &[User], now: Timestamp) -> Vec<String> {
    let mut strict = state.clone();
    strict.settings.strict_permissions = true;
    let services = state
        .services
        .values()
        .filter(|service| service.status == ServiceStatus::Active);
    let services = Vec::from_iter(services.map(AsRef::as_ref));
    let mut rejected = Vec::new();
    for automation in Automation::all(state) {
        if automation::authorize(state, &automation).is_ok()
            && automation::authorize(&strict, &automation).is_err()
        {
            rejected.push(format!("the {automation}"));
        }
    }
    rejected.extend(rejected_deployments(state, &strict, users, &services));
    let without_exec = services
        .iter()
        .filter(|service| service.spec.settings.execute_command != Some(true));
    let mut without_exec = Vec::from_iter(without_exec.map(|service| service.id.to_string()));
    let standalone = state.tasks.values().filter(|task| {
        task.service.is_none()
            && task.desired_status == DesiredStatus::Running
            && !task.settings.execute_command
    });
    without_exec.extend(standalone.map(|task| format!("task {}", task.id)));
    if !without_exec.is_empty() {
        rejected.insert(
            0,
            format!(
                "`ctl exec`, `cp` and `port-forward` in {}",
                shortened(without_exec).join(", ")
            ),
        );
    }
    let tokens = state.join_tokens.values();
    let tokens = tokens.filter(|token| {
        token.role == Role::Agent && token.cluster.is_none() && now < token.expires_at
    });
    rejected.extend(tokens.map(|token| format!("join token {}, which has no cluster", token.id)));
    rejected
}

fn rejected_deployments(
    state: &ClusterState,
    strict: &ClusterState,
    users: &[User],
    services: &[&Service],
) -> BTreeSet<String> {
    let users = users.iter().map(|user| Principal::User(user.name.clone()));
    let roles = state
        .roles
        .values()
        .map(|role| Principal::Session(Session::new(role, String::new())));
    let principals = users
        .chain(roles)
        .map(|principal| permission::author(state, &principal, None));
    let principals: Vec<Author> = principals.collect();
    let trials = services
        .iter()
        .flat_map(|service| principals.iter().map(move |user| (service, user)));
    trials
        .take(MAX_TRIALS)
        .filter_map(|(service, user)| {
            let check = |state| {
                effects::check_redeploy(state, Actor::Author(user), &service.id, &service.spec)
            };
            check(state).ok()?;
            let missing = check(strict).err()?.action;
            Some(format!(
                "deployments of {} by {}, who lacks {missing}",
                service.id,
                user.identity()
            ))
        })
        .collect()
}
