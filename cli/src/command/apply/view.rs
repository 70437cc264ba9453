//! A plan, for people and for scripts.

use serde::Serialize;

use super::difference::Difference;
use super::plan::{Action, Change};

/// A change in the form that `-o json` prints.
#[derive(Debug, Serialize)]
pub(super) struct View<'a> {
    kind: &'a str,
    name: &'a str,
    /// `create`, `change`, `delete`, `keep` or `impossible`.
    action: &'a str,
    #[serde(skip_serializing_if = "<[Difference]>::is_empty")]
    differences: &'a [Difference],
}

impl<'a> From<&'a Change> for View<'a> {
    fn from(change: &'a Change) -> Self {
        Self {
            kind: change.kind,
            name: &change.name,
            action: verb(&change.action),
            differences: &change.differences,
        }
    }
}

fn verb(action: &Action) -> &'static str {
    match action {
        Action::Keep => "keep",
        Action::CreateCluster
        | Action::CreateTargetGroup(_)
        | Action::CreateLoadBalancer(_)
        | Action::CreateListener(_)
        | Action::CreateRule(_)
        | Action::CreateScaling(_)
        | Action::CreateService(_) => "create",
        Action::Register(_) => "register",
        Action::ModifyTargetGroup(_)
        | Action::ModifyListener(_)
        | Action::ModifyRule(_)
        | Action::ModifyScaling(_)
        | Action::UpdateService(_) => "change",
        Action::DeleteListener(_) | Action::DeleteRule(_) | Action::DeleteService => "delete",
        Action::Impossible(_) => "impossible",
    }
}

/// Returns one line for each resource that changes, with its fields below, and a sum.
pub(super) fn text(changes: &[Change]) -> String {
    let mut lines = Vec::new();
    for change in changes.iter().filter(|one| one.action != Action::Keep) {
        let verb = verb(&change.action);
        lines.push(format!("{verb:<10} {} {}", change.kind, change.name));
        for Difference { path, from, to } in &change.differences {
            let text =
                |value: &Option<String>| value.clone().unwrap_or_else(|| "nothing".to_owned());
            lines.push(format!(
                "             {path}: {} → {}",
                text(from),
                text(to)
            ));
        }
    }
    let kept = changes.len()
        - changes
            .iter()
            .filter(|one| one.action != Action::Keep)
            .count();
    lines.push(match (lines.is_empty(), kept) {
        (true, _) => "no changes: the cluster already matches the file".to_owned(),
        (false, 0) => return lines.join("\n"),
        (false, 1) => "1 other resource is unchanged".to_owned(),
        (false, _) => format!("{kept} other resources are unchanged"),
    });
    lines.join("\n")
}
