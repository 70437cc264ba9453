//! A plan, for people and for scripts.

use serde::Serialize;

use super::difference::Difference;
use super::plan::{Action, Change};
use super::project::Project;
use crate::input::Problem;
use crate::output::terminal;

const MAX_LISTED_PATHS: usize = 8;

/// A change in the form that `-o json` prints.
#[derive(Debug, Serialize)]
pub(super) struct View<'a> {
    kind: &'a str,
    name: &'a str,
    /// `create`, `register`, `run`, `change`, `delete`, `keep` or `impossible`.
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

pub(super) fn verb(action: &Action) -> &'static str {
    match action {
        Action::Keep => "keep",
        Action::CreateCluster
        | Action::CreateTargetGroup(_)
        | Action::CreateLoadBalancer(_)
        | Action::CreateListener(_)
        | Action::CreateRule(_)
        | Action::CreateScaling(_)
        | Action::CreateSecret(_)
        | Action::RequestCertificate(_)
        | Action::CreateSchedule(_)
        | Action::CreateService(_) => "create",
        Action::Register(_) => "register",
        Action::ModifyTargetGroup(_)
        | Action::ModifyListener(_)
        | Action::ModifyRule(_)
        | Action::ModifyScaling(_)
        | Action::SwitchProtocol(..)
        | Action::ModifySchedule(_)
        | Action::UpdateService(_) => "change",
        Action::DeleteListener(_)
        | Action::DeleteRule(_)
        | Action::DeleteService
        | Action::DeleteSchedule => "delete",
        Action::RunJob(_) => "run",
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

pub(super) fn print_notes(all: &super::compose::Notes) {
    eprint!(
        "{}{}",
        notes("left out", &all.left_out),
        notes("note", &all.remarks)
    );
}

/// Returns one line for each message, with the paths that it applies to.
fn notes(label: &str, problems: &[Problem]) -> String {
    let lines = Vec::from_iter(problems.iter().map(Problem::to_string));
    let mut paths = std::collections::BTreeMap::<_, Vec<_>>::new();
    for (path, message) in lines
        .iter()
        .map(|line| line.split_once(": ").unwrap_or(("", line)))
    {
        paths.entry(message).or_default().push(path);
    }
    let line = |(message, paths): (&str, Vec<&str>)| {
        let (listed, others) = paths.split_at(paths.len().min(MAX_LISTED_PATHS));
        let more = if others.is_empty() {
            String::new()
        } else {
            format!(" and {} more", others.len())
        };
        format!(
            "{label}: {}{more}: {}\n",
            terminal::line(&listed.join(", ")),
            terminal::line(message)
        )
    };
    paths.into_iter().map(line).collect()
}

/// Returns the requests that describe a project. `ctl apply` hides the values of variables, because pipelines log its output.
pub(super) fn definitions(project: &Project) -> serde_json::Value {
    let mut definitions = project.task_definitions.clone();
    for container in definitions
        .iter_mut()
        .flat_map(|definition| &mut definition.container_definitions)
        .filter(|_| !project.is_up)
    {
        let templates = container
            .roadstead
            .iter_mut()
            .flat_map(|extensions| extensions.secret_templates.values_mut());
        for value in container
            .environment
            .iter_mut()
            .flat_map(|variable| &mut variable.value)
            .chain(templates)
        {
            "***".clone_into(value);
        }
    }
    let mut listeners = Vec::new();
    for balancer in &project.load_balancers {
        for mut listener in balancer.listeners.iter().cloned() {
            let actions = listener
                .rules
                .iter_mut()
                .flat_map(|rule| &mut rule.actions)
                .chain(&mut listener.request.default_actions);
            for secret in actions
                .flat_map(|action| &mut action.authenticate_oidc_config)
                .flat_map(|login| &mut login.client_secret)
            {
                "***".clone_into(secret);
            }
            listeners.push(serde_json::json!({"loadBalancer": balancer.name, "listener": listener.request, "rules": listener.rules}));
        }
    }
    serde_json::json!({
        "taskDefinitions": definitions,
        "services": project.services,
        "targetGroups": project.target_groups,
        "listeners": listeners,
        "schedules": project.schedules,
    })
}
