//! Grants what users and roles did before 0.6.0 without a permission, so that their deployments and schedules keep working.
//!
//! The leader does this until no server of 0.5.0 remains. It only adds policies, so those servers can still take over.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::policy::Context;
use roadstead_core::state::author::{Author, Automation};
use roadstead_core::state::document::event_rule::EventRule;
use roadstead_core::state::document::file_system::{FileSystem, Storage};
use roadstead_core::state::document::user::{OperatorRole, User};
use roadstead_core::state::document::{self, DocumentKind};
use roadstead_core::state::principal::{Principal, Session};
use roadstead_core::state::role::RoleChange;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::ecs::RunTaskRequest;
use serde_json::{Value, json};

use super::{automation, to_deploy, to_update};
use crate::access::container::{PASS_ROLE, PULL_IMAGE, USE_HOST};
use crate::access::permission::{self, Actor, Permission};
use crate::launch::{scheduled, target};

/// The name of the inline policy.
pub(crate) const POLICY: &str = "granted-by-upgrade";

/// Resources by action and cluster.
type Grants = BTreeMap<(String, Option<String>), BTreeSet<String>>;

/// Something that runs now, with everything that it needs.
struct Use<'a> {
    needs: Vec<Permission>,
    /// The author of an automation. A service is in use by everyone who may update it.
    only_by: Option<&'a Principal>,
}

pub(crate) fn decide(state: &ClusterState) -> Vec<Command> {
    if state.settings.has_safe_defaults {
        return Vec::new();
    }
    let uses = uses(state);
    let policy_for = |principal, policies: &BTreeMap<String, String>| {
        let author = permission::author(state, &principal, None);
        extended(policies.get(POLICY), grants(state, &author, &uses))
    };

    let mut commands = Vec::new();
    for mut user in document::readable::<User>(state) {
        if let Some(policy) = policy_for(Principal::User(user.name.clone()), &user.inline_policies)
        {
            user.inline_policies.insert(POLICY.to_owned(), policy);
            commands.extend(document::replacement(state, &user.name, &user));
        }
    }
    for role in state.roles.values() {
        if let Some(document) = policy_for(
            Principal::Session(Session::new(role, String::new())),
            &role.inline_policies,
        ) {
            commands.push(Command::ChangeRole {
                name: role.name.clone(),
                change: RoleChange::PutPolicy {
                    name: POLICY.to_owned(),
                    document,
                },
            });
        }
    }
    commands
}

fn uses(state: &ClusterState) -> Vec<Use<'_>> {
    let mut uses = Vec::from_iter(state.active_services().map(|service| {
        let mut needs = vec![to_update(state, &service.id)];
        needs.extend(to_deploy(state, &service.id.cluster, &service.spec));
        Use {
            needs,
            only_by: None,
        }
    }));

    for (automation, author) in &state.authors {
        uses.extend(launch_of(state, automation).map(|request| Use {
            needs: automation::to_run(state, &request),
            only_by: Some(&author.principal),
        }));
    }
    uses
}

fn launch_of(state: &ClusterState, automation: &Automation) -> Option<RunTaskRequest> {
    match automation {
        Automation::Schedule(id) => scheduled::read(&state.schedules.get(id)?.request).ok(),
        Automation::RuleTarget { rule, target } => {
            let targets = document::find::<EventRule>(state, rule).ok()??.targets;
            let target = targets.iter().find(|other| other.id == *target)?;
            target::run_task(target, &Value::Null, rule).ok()
        }
        _ => None,
    }
}

/// Returns the missing permissions of those uses that were allowed before.
fn grants(state: &ClusterState, author: &Author, uses: &[Use<'_>]) -> Grants {
    let actor = Actor::Author(author);
    let own_grants = actor.rights(state).map(|rights| rights.grants);
    let is_operator = own_grants
        .iter()
        .flatten()
        .any(|grant| grant.role >= OperatorRole::Operator);
    let is_same = |other: &Principal| match (other, &author.principal) {
        (Principal::Session(first), Principal::Session(second)) => first.role_id == second.role_id,
        (first, second) => first == second,
    };

    let mut grants = Grants::new();
    for Use { needs, .. } in uses
        .iter()
        .filter(|found| found.only_by.is_none_or(is_same))
    {
        let missing = needs.iter().filter_map(|need| {
            let denial = actor
                .check(state, std::slice::from_ref(need), Context::new())
                .err()?;
            Some((!denial.is_explicit && was_free(state, need, is_operator)).then_some(need))
        });
        for need in Option::<Vec<_>>::from_iter(missing).into_iter().flatten() {
            let key = (need.action.clone(), need.cluster.clone());
            grants
                .entry(key)
                .or_default()
                .insert(granted_resource(need));
        }
    }
    grants
}

/// Returns whether 0.5.0 did not ask for this permission, or gave it to every operator.
fn was_free(state: &ClusterState, need: &Permission, is_operator: bool) -> bool {
    match need.action.as_str() {
        _ if state.settings.had_strict_permissions => need.is_cluster_boundary,
        PASS_ROLE => is_operator,
        PULL_IMAGE => true,
        USE_HOST if need.resource.ends_with(":host/nfs") => !stores_file_systems_on_nfs(state),
        USE_HOST => need.resource.ends_with(":host/network"),
        _ => need.is_cluster_boundary,
    }
}

/// A direct mount of their export would bypass their policies.
fn stores_file_systems_on_nfs(state: &ClusterState) -> bool {
    let systems = document::readable::<FileSystem>(state);
    let local = systems
        .iter()
        .filter(|system| system.storage == Storage::Local);
    state.settings.efs.export.is_some()
        || local.count() < state.documents_of(DocumentKind::FileSystem).count()
}

/// A schedule follows its family, so it needs the later revisions too.
fn granted_resource(need: &Permission) -> String {
    match need.resource.rsplit_once(':') {
        Some((family, _)) if family.contains(":task-definition/") => format!("{family}:*"),
        _ => need.resource.clone(),
    }
}

/// Returns the policy with the grants added, or `None` if it has them all.
fn extended(policy: Option<&String>, grants: Grants) -> Option<String> {
    let earlier = policy
        .and_then(|text| serde_json::from_str::<Value>(text).ok())
        .unwrap_or_default();
    let earlier = earlier["Statement"]
        .as_array()
        .map_or(&[][..], Vec::as_slice);

    let statements = grants.into_iter().map(|((action, cluster), resources)| {
        // A registration names no cluster, and starts nothing.
        let condition =
            json!({"ArnEqualsIfExists": {"ecs:cluster": cluster.as_deref().unwrap_or("*")}});
        json!({"Effect": "Allow", "Action": action, "Resource": resources, "Condition": condition})
    });
    let added = Vec::from_iter(statements.filter(|statement| !earlier.contains(statement)));
    let all = [earlier, &added].concat();
    (!added.is_empty()).then(|| json!({"Version": "2012-10-17", "Statement": all}).to_string())
}
