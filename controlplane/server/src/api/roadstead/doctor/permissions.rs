//! The findings about permissions: the grants of the upgrade to 0.6.0, automations without an author, and hidden host access.

use std::collections::BTreeSet;

use roadstead_core::state::author::Automation;
use roadstead_core::state::document;
use roadstead_core::state::document::user::User;
use roadstead_core::state::task_definition::Reach;
use roadstead_core::{ClusterState, arn};
use serde_json::Value;

use super::findings::{Finding, Severity};
use super::shortened;
use crate::api::roadstead::automation::of_author;
use crate::effects::upgrade;

const CHECK: &str = "permissions";

pub(super) fn findings(state: &ClusterState) -> Vec<Finding> {
    let unowned = of_author(state, None);
    let mut findings = Vec::from_iter(note(
        "automations",
        "have no author, so they do not run on a control plane that has users",
        unowned.iter().map(Automation::to_string).collect(),
        "Review them with `ctl operator take-over --unowned --dry-run`, then give them an author with `--to USER`.",
    ));
    findings.extend(note(
        "task definitions",
        "reach their host through mount options",
        host_mounts(state),
        "Versions before 0.4.0 let any operator register these. Deregister those that you do not expect.",
    ));

    for user in document::readable::<User>(state) {
        let policy = user.inline_policies.get(upgrade::POLICY);
        findings.extend(policy.and_then(|policy| upgrade_grants("user", &user.name, policy)));
    }
    for role in state.roles.values() {
        let policy = role.inline_policies.get(upgrade::POLICY);
        findings
            .extend(policy.and_then(|policy| upgrade_grants("role", role.name.as_str(), policy)));
    }
    findings
}

fn upgrade_grants(kind: &str, name: &str, policy: &str) -> Option<Finding> {
    let policy: Value = serde_json::from_str(policy).ok()?;
    let mut grants = BTreeSet::new();
    for statement in policy["Statement"].as_array()? {
        let action = statement["Action"].as_str()?;
        for resource in statement["Resource"].as_array()? {
            grants.insert(format!(
                "{action} on {}",
                arn::short_name(resource.as_str()?)
            ));
        }
    }

    let advice = format!(
        "To withdraw them, run `aws iam delete-{kind}-policy --{kind}-name {} --policy-name {}`.",
        document::user::shell_word(name),
        upgrade::POLICY
    );
    note(
        &format!("{kind} {name}"),
        "got these permissions in the upgrade to 0.6.0",
        Vec::from_iter(grants),
        &advice,
    )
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
