//! Decides which secret variables a project has, and which values a rollback or a starting task gets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::ClusterState;
use crate::id::SecretName;
use crate::state::document;
use crate::state::document::DocumentKind;
use crate::state::document::project::{self, Project, variables_prefix};
use crate::state::release::configuration::{Configuration, SecretChange, Variable, VariableChange};
use crate::state::release::{ProjectId, Release, Status};
use crate::state::secret::{CURRENT, Secret, SecretVersion};
use crate::state::task::Task;

impl ClusterState {
    #[must_use]
    pub fn configuration(&self, project: &ProjectId) -> Option<&Arc<Configuration>> {
        self.declarations.get(project)?.configuration.as_ref()
    }

    /// Finds a project by its name, which is unique across clusters.
    #[must_use]
    pub fn find_project(&self, name: &str) -> Option<ProjectId> {
        self.document_owners(DocumentKind::Project)
            .map(|cluster| format!("{cluster}:{name}"))
            .find(|key| document::is_stored::<Project>(self, key))
            .and_then(|key| ProjectId::from_key(&key))
    }
}

/// Returns the current version of each secret variable that a project uses.
#[must_use]
pub fn secrets(state: &ClusterState, project: &ProjectId) -> BTreeMap<String, String> {
    let prefix = variables_prefix(&project.name);
    let retired = state
        .configuration(project)
        .map(|configuration| &configuration.retired_secrets);

    let own = state
        .secrets
        .range(SecretName::new(&prefix)..)
        .map_while(|(name, secret)| Some((name.as_str().strip_prefix(&prefix)?, secret)));
    own.filter(|(_, secret)| secret.delete_at.is_none())
        .filter_map(|(name, secret)| {
            let version = secret.stages.get(CURRENT).cloned().unwrap_or_default();
            (retired.and_then(|retired| retired.get(name)) != Some(&version))
                .then(|| (name.to_owned(), version))
        })
        .collect()
}

/// Returns the variables that are secret in a project or in any of its environments.
#[must_use]
pub fn secret_in_any_environment(state: &ClusterState, production: &str) -> BTreeSet<String> {
    let prefix = format!("{}-", project::slug(production));
    let environments = state
        .document_owners(DocumentKind::Project)
        .flat_map(|cluster| {
            state.documents_under(DocumentKind::Project, format!("{cluster}:{prefix}"))
        })
        .filter(|(_, text)| {
            serde_json::from_str::<Project>(text)
                .is_ok_and(|record| record.environment_of.as_deref() == Some(production))
        })
        .filter_map(|(key, _)| ProjectId::from_key(key));
    environments
        .chain(state.find_project(production))
        .flat_map(|id| secrets(state, &id).into_keys())
        .collect()
}

/// What a rollback does to a project's variables.
#[derive(Debug, Default)]
pub struct Undo {
    pub configuration: Configuration,
    pub changes: Vec<VariableChange>,
    /// The secrets that keep a value which the undone releases have set.
    pub kept_secrets: Vec<String>,
}

/// `releases` are the ones to undo, oldest first. Returns `None` if the project has no configuration.
///
/// A secret that someone has changed without a release always keeps its value.
#[must_use]
pub fn undo(state: &ClusterState, releases: &[&Release], restores_secrets: bool) -> Option<Undo> {
    let first = releases.first()?;
    let id = ProjectId::new(&first.id.cluster, &first.id.project);
    let current = state.configuration(&id)?;
    let earlier = first
        .baseline
        .as_ref()
        .and_then(|baseline| baseline.configuration.as_deref());
    let earlier = earlier.cloned().unwrap_or_default();

    let mut undo = Undo {
        configuration: Configuration {
            variables: current.variables.clone(),
            retired_secrets: current.retired_secrets.clone(),
            login_secrets: current.login_secrets.clone(),
            ..earlier.clone()
        },
        ..Undo::default()
    };
    let in_use = secrets(state, &id);
    for (name, secret) in combined_changes(releases) {
        let mut variable = earlier.variables.get(name).cloned();
        if let Some(SecretChange { before, after }) = &secret {
            let stored = SecretName::new(format!("{}{name}", variables_prefix(&id.name)));
            let is_stored = |version: &String| {
                let secret = state.secrets.get(&stored);
                // An unset secret returns only with the version that it had.
                secret.is_some_and(|secret| {
                    secret.version(version).is_some()
                        && (after.is_some() || secret.stages.get(CURRENT) == Some(version))
                })
            };
            if before == after
                || in_use.get(name) != after.as_ref()
                || !before.iter().all(is_stored)
            {
                continue;
            }
            if !restores_secrets && before.is_some() && after.is_some() {
                undo.kept_secrets.push(name.to_owned());
                continue;
            }

            let retired = after.clone().filter(|_| before.is_none());
            set(&mut undo.configuration.retired_secrets, name, retired);
            // The earlier entry may name a version that someone has replaced without a release.
            if let Some((Variable::Secret(version), before)) =
                variable.as_mut().zip(before.as_ref())
            {
                version.clone_from(before);
            }
        } else if variable.as_ref() == current.variables.get(name) {
            continue;
        }

        undo.changes.push(VariableChange {
            name: name.to_owned(),
            is_unset: variable.is_none() && secret.iter().all(|change| change.before.is_none()),
            secret: secret.map(|SecretChange { before, after }| SecretChange {
                before: after,
                after: before,
            }),
        });
        set(&mut undo.configuration.variables, name, variable);
    }
    Some(undo)
}

/// Returns the changed variables, each secret with its first and its last version.
fn combined_changes<'a>(releases: &[&'a Release]) -> BTreeMap<&'a str, Option<SecretChange>> {
    let mut combined = BTreeMap::<_, Option<SecretChange>>::new();
    let in_effect = releases
        .iter()
        .filter(|release| release.rollback_start.is_none());

    for change in in_effect.flat_map(|release| &release.variables) {
        match (
            combined.entry(change.name.as_str()).or_default(),
            &change.secret,
        ) {
            (Some(earlier), Some(later)) => earlier.after.clone_from(&later.after),
            (first @ None, secret) => first.clone_from(secret),
            (Some(_), None) => {}
        }
    }
    combined
}

/// Inserts an entry, or removes it.
pub fn set<T>(map: &mut BTreeMap<String, T>, name: &str, value: Option<T>) {
    match value {
        Some(value) => map.insert(name.to_owned(), value),
        None => map.remove(name),
    };
}

/// Returns the earlier value of a secret for a task of the revision that a release is replacing.
///
/// A failed deployment starts such tasks before the release has restored the secret.
#[must_use]
pub fn earlier_version<'a>(
    state: &ClusterState,
    task: &Task,
    secret: &'a Secret,
) -> Option<&'a SecretVersion> {
    let service = state.service_of(task)?;
    let name = project::owner(service)?;
    let variable = secret.name.as_str().strip_prefix(&variables_prefix(name))?;
    let release = state.releases_of(&service.id.cluster, name).pop()?;

    let is_replaced = release.status == Status::Running
        && release
            .steps
            .iter()
            .any(|step| step.previous_revision.as_ref() == Some(&task.task_definition));
    let change = release
        .variables
        .iter()
        .find(|change| is_replaced && change.name == variable)?;
    let SecretChange { before, after } = change.secret.as_ref()?;
    secret
        .version(before.as_ref()?)
        .filter(|_| after.as_ref() == secret.stages.get(CURRENT))
}
