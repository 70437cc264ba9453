//! Renders a plan as text or JSON.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_base::input::Problem;
use roadstead_base::output::terminal;
use roadstead_client::proto::console::{
    Release, ReleasePlan, ReleaseRequest, ReleaseSource, ReleaseStep, VariableChange,
};
use roadstead_client::proto::ecs::RegisterTaskDefinitionRequest;
use roadstead_compose::project::Project;
use roadstead_core::state::release::Difference;
use roadstead_core::state::task_definition::extensions::TEMPLATE_SECRET;
use roadstead_project::variables::sealed::{self, Sealer};
use roadstead_project::variables::{self, Variables};
use serde::Serialize;

const MAX_LISTED_PATHS: usize = 8;

/// A change in the form that `-o json` prints.
#[derive(Debug, Serialize)]
pub(super) struct View<'a> {
    kind: &'a str,
    name: &'a str,
    /// `create`, `register`, `run`, `change`, `delete`, `keep` or `impossible`.
    action: &'a str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    differences: Vec<Difference>,
}

impl<'a> From<&'a ReleaseStep> for View<'a> {
    fn from(change: &'a ReleaseStep) -> Self {
        Self {
            kind: change.kind(),
            name: change.name(),
            action: change.action(),
            differences: Vec::from_iter(change.differences.iter().map(|field| Difference {
                path: field.path().to_owned(),
                from: field.from.clone(),
                to: field.to.clone(),
            })),
        }
    }
}

/// Names the target of a rollback.
pub(super) fn restored(number: u32) -> String {
    match number {
        0 => "the state before release 1".to_owned(),
        _ => format!("release {number}"),
    }
}

/// Lists images once each. One with a digest is shortened to `REPOSITORY@DIGEST`.
pub(super) fn images<'a>(images: impl IntoIterator<Item = &'a String>) -> String {
    let short = |image: &String| match image.split_once("@sha256:") {
        Some((name, digest)) => {
            let path = name
                .split_once('/')
                .filter(|(registry, _)| registry.contains(['.', ':']));
            format!("{}@{digest:.12}", path.map_or(name, |(_, path)| path))
        }
        None => image.clone(),
    };
    Vec::from_iter(BTreeSet::from_iter(images.into_iter().map(short))).join(", ")
}

/// Sums up a release in one line, such as `change web, worker; run migrate`.
pub(super) fn summary(release: &Release) -> String {
    let is_workload = |step: &ReleaseStep| ["service", "job", "schedule"].contains(&step.kind());
    let has_workloads = release.steps.iter().any(is_workload);
    let prefix = format!("{}-", release.project());
    let mut by_action = BTreeMap::<_, Vec<_>>::new();
    for step in release
        .steps
        .iter()
        .filter(|step| is_workload(step) == has_workloads)
    {
        let name = step.name().strip_prefix(&prefix).unwrap_or(step.name());
        by_action
            .entry(step.action())
            .or_default()
            .push(if has_workloads {
                name.to_owned()
            } else {
                format!("{} {name}", step.kind())
            });
    }
    let actions = by_action
        .into_iter()
        .map(|(action, names)| format!("{action} {}", names.join(", ")));
    let rollback = release
        .restores
        .map(|number| format!("return to {}", restored(number)));
    let promotion = release
        .source
        .as_ref()
        .and_then(|source| source.promoted_from.as_ref());
    let promotion = promotion.filter(|_| rollback.is_none() && release.variables.is_empty());
    let causes = rollback
        .into_iter()
        .chain(promotion.map(|title| format!("promote {title}")));
    Vec::from_iter(causes.chain(variables(&release.variables)).chain(actions)).join("; ")
}

/// Such as `4f1c20a main: Fix the cart`, with a plus sign after the ID if the checkout had uncommitted changes.
pub(super) fn commit(source: Option<&ReleaseSource>) -> String {
    let Some(source) = source.filter(|source| source.commit.is_some()) else {
        return String::new();
    };
    let changes = if source.clean() { "" } else { "+" };
    let branch = source
        .branch
        .as_ref()
        .map(|branch| format!(" {branch:.24}"))
        .unwrap_or_default();
    format!(
        "{:.7}{changes}{branch}: {:.40}",
        source.commit(),
        source.subject()
    )
}

/// Returns a phrase for each kind of change, such as `set LEVEL, API_KEY (secret)`.
fn variables(changes: &[VariableChange]) -> impl Iterator<Item = String> {
    ["set", "unset"].into_iter().filter_map(|action| {
        let own = changes.iter().filter(|change| change.action() == action);
        let names = own.map(|change| {
            format!(
                "{}{}",
                change.name(),
                if change.secret() { " (secret)" } else { "" }
            )
        });
        Some(format!("{action} {}", some_of(Vec::from_iter(names))?))
    })
}

/// Joins the first names. Returns `None` if there are none.
fn some_of(mut names: Vec<String>) -> Option<String> {
    if names.len() > MAX_LISTED_PATHS {
        let more = names.split_off(MAX_LISTED_PATHS - 1).len();
        names.push(format!("{more} more"));
    }
    Some(names.join(", ")).filter(|text| !text.is_empty())
}

pub(super) fn plan(plan: &ReleasePlan, request: &ReleaseRequest, is_brief: bool) -> String {
    let mut lines = Vec::from_iter(variables(&plan.variables));
    let has_changes = plan.changes.iter().any(|change| change.action() != "keep");
    match (has_changes, is_brief && plan.problems.is_empty()) {
        (true, true) => {
            lines.extend(brief(&plan.changes));
            lines.extend(lines.is_empty().then(|| "no service changes".to_owned()));
        }
        (false, _) if !lines.is_empty() || !plan.problems.is_empty() && request.spec.is_none() => {}
        (false, _) if request.variables.is_some() => {
            lines.push("no changes: the variables have these values already".to_owned());
        }
        _ => lines.push(text(&plan.changes)),
    }
    lines.join("\n")
}

/// Returns one line for all workloads with the same change. A change to an existing route keeps its details, because it can affect
/// who has access.
fn brief(changes: &[ReleaseStep]) -> Vec<String> {
    let revisions = changes
        .iter()
        .filter(|change| change.kind() == "task definition");
    let revisions =
        BTreeMap::from_iter(revisions.map(|change| (change.name(), &change.differences)));
    let (mut groups, mut details) = (Vec::<((&str, String), Vec<String>)>::new(), Vec::new());

    for change in changes.iter().filter(|change| change.action() != "keep") {
        let (kind, name) = (change.kind(), change.name());
        let (key, name) = match (kind, change.action()) {
            ("task definition" | "files", _)
            | ("secret", "change")
            | ("target group" | "load balancer" | "rule", "create") => continue,
            ("service" | "schedule", "change") => {
                let fields = change
                    .differences
                    .iter()
                    .chain(revisions.get(name).copied().into_iter().flatten());
                let labels = BTreeSet::from_iter(fields.filter_map(label));
                (
                    (
                        "change",
                        some_of(labels.into_iter().collect()).unwrap_or_default(),
                    ),
                    name.to_owned(),
                )
            }
            ("service" | "schedule" | "job", action) => ((action, String::new()), name.to_owned()),
            (_, "change") => {
                details.push(change.clone());
                continue;
            }
            (_, action) => ((action, String::new()), format!("{kind} {name}")),
        };
        match groups.iter_mut().find(|(own, _)| *own == key) {
            Some((_, names)) => names.push(name),
            None => groups.push((key, vec![name])),
        }
    }

    let lines = groups
        .into_iter()
        .map(|((action, fields), names)| match fields.as_str() {
            "" => format!("{action} {}", names.join(", ")),
            _ => format!("{action} {}: {fields}", names.join(", ")),
        });
    lines
        .chain((!details.is_empty()).then(|| text(&details)))
        .collect()
}

/// Names a changed field of a workload as its file does.
fn label(field: &roadstead_client::proto::console::FieldDifference) -> Option<String> {
    let path = field.path().trim_start_matches("taskDefinition.");
    let variable = [".environment.", ".secrets.", ".secretTemplates."]
        .iter()
        .find_map(|list| path.split_once(list));
    Some(
        match (variable, path.splitn(3, '.').collect::<Vec<_>>().as_slice()) {
            (Some((_, name)), _) if name.starts_with(TEMPLATE_SECRET) => return None,
            (Some((_, name)), _) => name.trim_end_matches(".valueFrom").to_owned(),
            (None, ["taskDefinition" | "revision"] | ["runTask", "taskDefinition"]) => return None,
            (None, _) if path.ends_with("secret-versions") => "secrets".to_owned(),
            (None, ["containerDefinitions", _, field]) => field
                .trim_start_matches("roadstead.")
                .split('.')
                .next()?
                .to_owned(),
            (None, _) => format!(
                "{path} {} → {}",
                field.from.as_deref().unwrap_or("nothing"),
                field.to.as_deref().unwrap_or("nothing")
            ),
        },
    )
}

/// Returns one line per changed resource, with its changed fields below it, followed by a summary.
pub(super) fn text(changes: &[ReleaseStep]) -> String {
    let mut lines = Vec::new();
    for change in changes.iter().filter(|change| change.action() != "keep") {
        lines.push(format!(
            "{:<10} {} {}",
            change.action(),
            change.kind(),
            change.name()
        ));
        for field in &change.differences {
            let [from, to] =
                [&field.from, &field.to].map(|value| value.as_deref().unwrap_or("nothing"));
            lines.push(format!("             {}: {from} → {to}", field.path()));
        }
    }
    let kept = changes
        .iter()
        .filter(|change| change.action() == "keep")
        .count();
    lines.push(match (lines.is_empty(), kept) {
        (true, _) => "no changes: the cluster already matches the file".to_owned(),
        (false, 0) => return lines.join("\n"),
        (false, 1) => "1 other resource is unchanged".to_owned(),
        (false, _) => format!("{kept} other resources are unchanged"),
    });
    lines.join("\n")
}

pub(super) fn print_notes(all: &roadstead_compose::convert::Notes) {
    eprint!(
        "{}{}",
        notes("left out", &all.left_out),
        notes("note", &all.remarks)
    );
}

/// Returns one line for each message, with the paths that it applies to.
fn notes(label: &str, problems: &[Problem]) -> String {
    let lines = Vec::from_iter(problems.iter().map(Problem::to_string));
    let mut paths = BTreeMap::<_, Vec<_>>::new();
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

/// Replaces the values that are not in Git, as the control plane will.
fn seal(
    project: &Project,
    definitions: &mut [RegisterTaskDefinitionRequest],
) -> Result<(), String> {
    let record = &project.record.project;
    let mut configuration = project.configuration.clone().unwrap_or_default();
    variables::add_constants(
        record.name(),
        &mut configuration,
        definitions,
        &BTreeSet::new(),
    );

    let plain = Variables {
        project: record.name(),
        configuration: &configuration,
        secrets: &project.record.variables().map(str::to_owned).collect(),
    };
    Sealer::new(record.salt())
        .seal(&plain, definitions)
        .map(drop)
}

/// Returns the requests that describe a project. `ctl apply` hides the values of variables, because pipelines log its output.
pub(super) fn definitions(project: &Project) -> serde_json::Value {
    let mut definitions = project.task_definitions.clone();
    let is_sealed = project.is_up && seal(project, &mut definitions).is_ok();
    for definition in &mut definitions {
        sealed::mask_commands(
            &mut definition.container_definitions,
            &mut definition.volumes,
        );
    }
    for container in definitions
        .iter_mut()
        .flat_map(|definition| &mut definition.container_definitions)
    {
        if is_sealed {
            continue;
        }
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
