//! Changes stored variables, and deploys the running revisions with the new values.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::ClusterState;
use roadstead_core::id::SecretName;
use roadstead_core::release::variables::{secret_in_any_environment, secrets};
use roadstead_core::state::document::project::variables_prefix;
use roadstead_core::state::release::configuration::{
    Configuration, Origin, SecretChange, Variable, VariableChange,
};
use roadstead_core::state::release::{ProjectId, Status as ReleaseStatus};
use roadstead_core::state::service::Scheduling;
use roadstead_core::state::task_definition::extensions::TEMPLATE_SECRET;
use roadstead_project::defaults::DAEMON;
use roadstead_project::variables::sealed::{Sealer, open};
use roadstead_project::variables::template::{INHERITED, references};
use roadstead_project::variables::{self, Variables};
use roadstead_project::{Policy, Spec};
use roadstead_proto::console::{PutScheduleRequest, VariableChanges, VariableValue};
use roadstead_proto::ecs::{CreateServiceRequest, RunTaskRequest};
use roadstead_proto::secretsmanager::CreateSecretRequest;
use tonic::Status;

use super::super::{delegation, deployed, sealed};
use super::files::write_secret;
use super::intent::Intent;
use super::planning::stored_record;
use crate::api::roadstead::client::{Client, invalid};
use crate::convert::given;
use crate::error::ApiError;
use crate::id;

const MAX_VARIABLES: usize = 500;
const MAX_NAME_BYTES: usize = 255;
/// For the names and values of all plain variables together. A task definition can have no more.
const MAX_BYTES: usize = 64 << 10;

pub(super) async fn spec(
    client: &Client,
    changes: VariableChanges,
    intent: &mut Intent,
) -> Result<Spec, Status> {
    let (state, cluster) = (client.api.newest(), &client.cluster);
    check_names(&changes)?;
    let mut record = given(changes.project.as_deref(), "project")
        .and_then(|name| {
            state
                .active_cluster(cluster)
                .and(stored_record(&state, cluster, name))
        })
        .map_err(ApiError::from)?;
    record.environment_of = changes.environment_of.clone().or(record.environment_of);
    let id = ProjectId::new(cluster, &record.name);
    if state.find_project(&id.name).is_none() {
        intent.remarks.push(format!(
            "note: {0} is new; if you have mistyped its name, run `ctl down -p {0} --volumes`",
            id.name
        ));
    }
    check_releases(&state, &id, intent)?;

    let (workloads, mut definitions): (Vec<_>, Vec<_>) = deployed::definitions(client, &record)
        .await?
        .into_iter()
        .unzip();
    let mut old = state
        .configuration(&id)
        .map(|stored| Configuration::clone(stored))
        .unwrap_or_default();
    let replaced = old.variables.keys().cloned().collect();
    variables::add_constants(&id.name, &mut old, &definitions, &replaced);

    let mut spec = Spec {
        policy: Policy::for_variables(),
        record,
        ..Spec::default()
    };
    let old_secrets = secrets(&state, &id);
    let mut edit = Edit {
        sealer: sealed::sealer(&mut spec),
        state: &state,
        configuration: old.clone(),
        secrets: old_secrets.clone(),
        spec: &mut spec,
    };
    edit.apply(changes)?;
    let Edit {
        configuration: mut new,
        secrets: new_secrets,
        sealer,
        ..
    } = edit;
    sealed::store(&state, &mut spec, sealer);

    check_file_variables(client, &spec, &new)?;

    let [old_secrets, new_secrets] =
        [old_secrets, new_secrets].map(|all| BTreeSet::from_iter(all.into_keys()));
    let [before, after] =
        [(&old, &old_secrets), (&new, &new_secrets)].map(|(configuration, secrets)| Variables {
            project: &id.name,
            configuration,
            secrets,
        });
    for change in spec
        .variable_changes
        .iter()
        .filter(|change| change.is_unset)
    {
        check_unused(&after, change)?;
    }
    let running = definitions.clone();
    after
        .apply(&mut definitions, Some(&before))
        .map_err(invalid)?;

    intent
        .remarks
        .extend(remarks(&spec, &new, !workloads.is_empty()));
    intent.needs_release = !workloads.is_empty() && !spec.variable_changes.is_empty();
    variables::remove_constants(&mut new);
    spec.configuration = Some(new.into());

    // The plan must not mistake the other workloads for ones that a file has dropped.
    spec.only = workloads.iter().cloned().collect();
    for ((workload, definition), running) in workloads.into_iter().zip(definitions).zip(running) {
        if definition != running && !intent.only_stores {
            add_workload(&state, &id, &mut spec, workload, definition.family());
            spec.task_definitions
                .retain(|other| other.family != definition.family);
            spec.task_definitions.push(definition);
        }
    }
    order(&state, &id, &mut spec);
    Ok(spec)
}

fn check_names(changes: &VariableChanges) -> Result<(), Status> {
    let names = Vec::from_iter(
        changes
            .set
            .iter()
            .map(VariableValue::name)
            .chain(changes.unset.iter().map(String::as_str)),
    );
    if !(1..=MAX_VARIABLES).contains(&names.len()) {
        return Err(invalid(format!(
            "A release can change 1 to {MAX_VARIABLES} variables."
        )));
    }

    let mut seen = BTreeSet::new();
    for name in names {
        let is_valid = (1..=MAX_NAME_BYTES).contains(&name.len())
            && !name.starts_with(|first: char| first.is_ascii_digit())
            && !name.starts_with(TEMPLATE_SECRET)
            && name
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte));
        if !is_valid {
            return Err(invalid(format!(
                "A variable's name must have 1 to {MAX_NAME_BYTES} letters, digits or `_.-`, and cannot start with a digit or {TEMPLATE_SECRET}."
            )));
        }
        if !seen.insert(name) {
            return Err(invalid(format!("{name} is named twice.")));
        }
    }
    match changes
        .set
        .iter()
        .find(|variable| variable.value().contains('\0'))
    {
        Some(variable) => Err(invalid(format!(
            "The value of {} contains a NUL byte.",
            variable.name()
        ))),
        None => Ok(()),
    }
}

/// The next `ctl up` puts such a value into a mount or a route, with the permissions of whoever runs it.
fn check_file_variables(
    client: &Client,
    spec: &Spec,
    configuration: &Configuration,
) -> Result<(), Status> {
    let mut plain = spec
        .variable_changes
        .iter()
        .filter(|change| change.secret.is_none() || change.is_unset);
    if spec.record.is_delegated()
        || !plain.any(|change| configuration.file_variables.contains(&change.name))
    {
        return Ok(());
    }
    Ok(delegation::require_global_operator(
        &client.api,
        &client.api.newest(),
        &client.cluster,
        "roadstead:PutProject",
    )?)
}

/// Without its password, a database's URL would be deployed with an empty one.
fn check_unused(variables: &Variables<'_>, unset: &VariableChange) -> Result<(), Status> {
    let (name, configuration) = (unset.name.as_str(), variables.configuration);
    if variables.value(name).map_err(invalid)?.is_some() {
        return Ok(());
    }

    let in_files = configuration
        .containers
        .values()
        .flat_map(|container| &container.templates);
    let in_files = in_files.filter(|(own, _)| unset.secret.is_some() || *own != name);
    let stored = configuration
        .variables
        .iter()
        .filter_map(|(own, variable)| match variable {
            Variable::Plain(text) if unset.secret.is_some() => Some((own, text)),
            _ => None,
        });
    let has_default = |template: &str| {
        [":-", "-", ":+", "+"]
            .iter()
            .any(|operator| template.contains(&format!("${{{name}{operator}")))
    };
    let users = in_files.chain(stored).filter(|(_, template)| {
        references(template).any(|other| other == name) && !has_default(template)
    });

    let mut users = BTreeSet::from_iter(users.map(|(own, _)| own.as_str()));
    users.extend(
        (unset.secret.is_some() && configuration.file_variables.contains(name))
            .then_some("the Compose file"),
    );
    if users.is_empty() {
        return Ok(());
    }
    Err(invalid(format!(
        "Nothing was changed, because ${{{name}}} is still used in {}. Remove it there, or give it a default, and deploy that first.",
        Vec::from_iter(users).join(", ")
    )))
}

/// Only the files can supply the steps that an earlier release has not applied.
fn check_releases(state: &ClusterState, id: &ProjectId, intent: &mut Intent) -> Result<(), Status> {
    let Some(release) = state.unfinished_release(&id.cluster, &id.name) else {
        return Ok(());
    };
    let is_applied = release.rollback_start.is_none()
        && release.job.is_none()
        && release.next >= release.steps.len();

    if release.status == ReleaseStatus::Failed && !is_applied {
        intent.only_stores = true;
        intent.remarks.push(format!(
            "note: {} has failed, so the change is only stored; `ctl up` deploys it",
            release.id
        ));
    } else if !is_applied {
        return Err(invalid(format!(
            "Nothing was changed, because {} has not finished. Try again when `ctl releases` shows its outcome.",
            release.id
        )));
    }
    Ok(())
}

struct Edit<'a> {
    state: &'a ClusterState,
    spec: &'a mut Spec,
    sealer: Sealer,
    configuration: Configuration,
    /// By variable: the current version.
    secrets: BTreeMap<String, String>,
}

impl Edit<'_> {
    fn apply(&mut self, changes: VariableChanges) -> Result<(), Status> {
        let record = &self.spec.record;
        let base = record
            .preview_of
            .as_ref()
            .and_then(|name| self.state.find_project(name));
        let base = base.and_then(|id| stored_record(self.state, &id.cluster, &id.name).ok());
        let member = base.as_ref().unwrap_or(record);
        let elsewhere = secret_in_any_environment(
            self.state,
            member.environment_of.as_ref().unwrap_or(&member.name),
        );

        for variable in changes.set {
            let name = variable.name().to_owned();
            if variable.secret() || elsewhere.contains(&name) || self.secrets.contains_key(&name) {
                self.set_secret(name, variable.value.unwrap_or_default())?;
            } else {
                self.set_plain(name, variable.value());
            }
        }
        changes
            .unset
            .into_iter()
            .try_for_each(|name| self.unset(name))?;

        let sizes = self
            .configuration
            .variables
            .iter()
            .map(|(name, variable)| match variable {
                Variable::Plain(text) => name.len() + open(text, &self.sealer.values).len(),
                Variable::Secret(_) => 0,
            });
        if sizes.sum::<usize>() > MAX_BYTES || self.configuration.variables.len() > MAX_VARIABLES {
            return Err(invalid(format!(
                "A project can store {MAX_VARIABLES} variables, and {} KiB outside its secrets.",
                MAX_BYTES >> 10
            )));
        }
        Ok(())
    }

    fn set_plain(&mut self, name: String, value: &str) {
        let variable = Variable::Plain(self.sealer.stored_value(value));
        if self
            .configuration
            .variables
            .insert(name.clone(), variable.clone())
            != Some(variable)
        {
            self.spec.variable_changes.push(VariableChange {
                name,
                is_unset: false,
                secret: None,
            });
        }
    }

    fn set_secret(&mut self, name: String, value: String) -> Result<(), Status> {
        if value.is_empty() {
            return Err(invalid(format!(
                "The secret {name} cannot be empty. To remove it, run `ctl env unset {name}`."
            )));
        }
        let secret = format!("{}{name}", variables_prefix(&self.spec.record.name));
        let version = id::hex32();
        let exists = self.state.secrets.contains_key(&SecretName::new(&secret));
        let request = CreateSecretRequest {
            name: Some(secret),
            secret_string: Some(value),
            ..Default::default()
        };
        write_secret(self.spec, request, version.clone(), exists);

        self.forget_file_values(&name, Some(INHERITED));
        self.configuration.retired_secrets.remove(&name);
        self.configuration
            .variables
            .insert(name.clone(), Variable::Secret(version.clone()));
        let before = self.secrets.insert(name.clone(), version.clone());
        let secret = Some(SecretChange {
            before,
            after: Some(version),
        });
        self.spec.variable_changes.push(VariableChange {
            name,
            is_unset: false,
            secret,
        });
        Ok(())
    }

    /// A secret stays stored, because the old tasks and a rollback still need it.
    fn unset(&mut self, name: String) -> Result<(), Status> {
        let before = self.secrets.remove(&name);
        self.configuration
            .retired_secrets
            .extend(before.clone().map(|version| (name.clone(), version)));
        let was_stored = self.configuration.variables.remove(&name).is_some() || before.is_some();

        if !was_stored && !self.forget_file_values(&name, None) {
            return Err(invalid(format!(
                "{name} is not stored in the cluster. `ctl env` shows where each variable comes from."
            )));
        }
        let secret = before.is_some().then_some(SecretChange {
            before,
            after: None,
        });
        self.spec.variable_changes.push(VariableChange {
            name,
            is_unset: true,
            secret,
        });
        Ok(())
    }

    /// Replaces or removes the value that env files have given a variable. Returns whether there was one.
    fn forget_file_values(&mut self, name: &str, replacement: Option<&str>) -> bool {
        let Configuration {
            inputs,
            env_files,
            containers,
            ..
        } = &mut self.configuration;
        let mut is_found = inputs
            .get(name)
            .is_some_and(|input| input.origin == Origin::EnvFile);
        if is_found || replacement.is_some() {
            inputs.remove(name);
        }

        let mut values = BTreeSet::new();
        for entries in env_files.values_mut() {
            entries.retain_mut(|(own, template)| {
                if own == name {
                    values.insert(std::mem::replace(
                        template,
                        replacement.unwrap_or_default().to_owned(),
                    ));
                }
                own != name || replacement.is_some()
            });
        }
        is_found |= !values.is_empty();

        for container in containers.values_mut().filter(|_| replacement.is_none()) {
            container
                .templates
                .retain(|own, template| own != name || !values.contains(template));
        }
        is_found
    }
}

fn remarks(spec: &Spec, configuration: &Configuration, is_deployed: bool) -> Vec<String> {
    if !is_deployed {
        return vec![format!(
            "note: {} is not running; `ctl up` deploys it with these variables",
            spec.record.name
        )];
    }
    if configuration.source.is_none() {
        let note = "warning: the files' references to a variable, such as ${NAME}, keep the old value until a current `ctl up` has recorded them";
        return vec![note.to_owned()];
    }

    // Tasks and load balancers get a secret's new value by themselves, but a login has a copy.
    let has_copy = |name: &str| {
        configuration
            .login_secrets
            .values()
            .any(|version| version.split(':').next() == Some(name))
    };
    let late = spec
        .variable_changes
        .iter()
        .filter(|change| match change.secret {
            Some(SecretChange {
                before: Some(_),
                after: Some(_),
            }) => has_copy(&change.name),
            _ => configuration.file_variables.contains(&change.name),
        });
    let late = Vec::from_iter(late.map(|change| change.name.as_str()));
    Vec::from_iter((!late.is_empty()).then(|| {
        format!(
            "warning: the files also use {} outside `environment`; run `ctl up` to apply it there",
            late.join(", ")
        )
    }))
}

/// Declares only the revision, so that every other field keeps its value and its owner.
fn add_workload(state: &ClusterState, id: &ProjectId, spec: &mut Spec, name: String, family: &str) {
    let task_definition = Some(family.to_owned());
    match deployed::services(state, &id.cluster, &id.name)
        .find(|service| service.id.service.as_str() == name)
    {
        Some(service) => spec.services.push(CreateServiceRequest {
            service_name: Some(name),
            task_definition,
            scheduling_strategy: (service.spec.settings.scheduling == Scheduling::Daemon)
                .then(|| DAEMON.to_owned()),
            ..Default::default()
        }),
        None => spec.schedules.push(PutScheduleRequest {
            name: Some(name),
            run_task: Some(RunTaskRequest {
                task_definition,
                ..Default::default()
            }),
            ..Default::default()
        }),
    }
}

/// A database gets its new password before its clients do.
fn order(state: &ClusterState, id: &ProjectId, spec: &mut Spec) {
    let declared = state
        .declarations
        .get(id)
        .into_iter()
        .flat_map(|declarations| &declarations.depends_on);
    spec.depends_on = declared
        .map(|(name, others)| (name.clone(), others.clone()))
        .collect();

    let mut pending = std::mem::take(&mut spec.services);
    while !pending.is_empty() {
        let needs = |service: &CreateServiceRequest, others: &[CreateServiceRequest]| {
            let names = spec.depends_on.get(service.service_name());
            let others = others.iter().map(|other| other.service_name().to_owned());
            BTreeSet::from_iter(
                others.filter(|other| names.is_some_and(|names| names.contains(other))),
            )
        };
        let ready = pending
            .iter()
            .position(|service| needs(service, &pending).is_empty());
        let service = pending.remove(ready.unwrap_or(0));
        let awaited = needs(&service, &spec.services);
        spec.waits_for
            .insert(service.service_name().to_owned(), awaited);
        spec.services.push(service);
    }
}
