//! Combines a project's files with its stored variables, and checks that the files are meant for the project.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::ClusterState;
use roadstead_core::id::SecretName;
use roadstead_core::release::variables::secrets;
use roadstead_core::state::document::project::sealed_hash;
use roadstead_core::state::document::project::{Project, variables_prefix};
use roadstead_core::state::release::ProjectId;
use roadstead_core::state::release::configuration::{
    Configuration, Receives, SecretChange, Variable, VariableChange,
};
use roadstead_project::variables::sealed::{Sealer, has_sealed_file};
use roadstead_project::variables::template::references;
use roadstead_project::variables::{self, Variables, container};
use roadstead_project::{Spec, source};
use roadstead_proto::console::ReleaseRequest;
use roadstead_proto::ecs::Secret;
use roadstead_proto::secretsmanager::{
    CreateSecretRequest, GetSecretValueRequest, PutSecretValueRequest, secrets_manager_rpc,
};
use tonic::Status;

use super::super::{deployed, inventory, sealed};
use super::intent::Intent;
use super::outside_clients;
use super::planning::stored_record;
use crate::api::roadstead::client::{Client, invalid};
use crate::error::ApiError;
use crate::id;

const MAX_CONFIGURATION_BYTES: usize = 4 << 20;

/// `text` is the configuration that the client has derived from the files.
pub(super) async fn configure(
    client: &Client,
    spec: &mut Spec,
    text: Option<&str>,
    request: &ReleaseRequest,
    intent: &mut Intent,
) -> Result<(), Status> {
    let state = client.api.newest();
    let id = ProjectId::new(&client.cluster, &spec.record.name);
    let record = stored_record(&state, &id.cluster, &id.name).map_err(ApiError::from)?;
    let is_strict = record.is_protected() || record.environment_of.is_some();
    let stored = state.configuration(&id);
    if text.is_none() && (is_strict || stored.is_some()) {
        return Err(invalid(format!(
            "The request has no configuration for {}. Deploy it with `ctl` 0.5.0 or later.",
            id.name
        )));
    }
    check_kind(&record, spec)?;
    if spec
        .new_secrets
        .iter()
        .any(|secret| sealed_hash(secret.name()).is_some())
    {
        return Err(invalid(sealed::RESERVED_NAME));
    }

    let mut logins = BTreeMap::new();
    if let Some(text) = text.filter(|_| !id.name.is_empty()) {
        let old = match stored {
            Some(stored) => sealed::open(&client.api, &id.name, stored).await?,
            None => Configuration::default(),
        };
        spec.record.salt = spec.record.salt.take().or(record.salt.clone());
        let mut new = merge(text, stored.map(|_| &old))?;
        revive_secrets(spec, &mut new);
        intent.problems.extend(deleted_secrets(&state, &id, &new));

        if record.preview_of.is_none()
            && deployed::services(&state, &id.cluster, &id.name)
                .next()
                .is_some()
        {
            intent.concerns = concerns(client, spec, &record, &old, &new).await?;
            intent
                .concerns
                .extend(outside_clients::concern(&client.api, &id, spec).await?);
        }
        // The file that has supplied unchanged values stays their origin, so that its next edit raises no concern.
        if source::changed_file_values(&old, &new).is_empty()
            && let Some((earlier, source)) = old.source.as_ref().zip(new.source.as_mut())
            && earlier.env_files == source.env_files
            && earlier.checkout.is_some() == source.checkout.is_some()
        {
            source.checkout.clone_from(&earlier.checkout);
        }

        // A checkout that lacks a file gets the stored copy, or a preview that of its environment. It cannot tell whether Git tracks it.
        let mut sealer = sealed::sealer(spec);
        sealer.seals_files = spec.record.preview_of.is_some()
            || stored.is_some_and(|stored| has_sealed_file(stored));
        apply_variables(
            &state,
            spec,
            sealer,
            &mut new,
            secrets(&state, &id).into_keys().collect(),
        )?;
        logins.clone_from(&old.login_secrets);
        spec.configuration = Some(new.into());
    }
    resolve_logins(client, spec, &id, &logins).await?;

    // A plan only lists the concerns, so that `ctl` can ask on a terminal.
    let is_submitted = request.client_token.is_some();
    if (is_strict || is_submitted) && !request.force() && !intent.concerns.is_empty() {
        intent.problems.append(&mut intent.concerns);
        intent.problems.push(format!(
            "to deploy this to {} anyway, pass --force",
            id.name
        ));
    }
    Ok(())
}

/// Without its environment, the files would have production's host names and data.
fn check_kind(record: &Project, spec: &Spec) -> Result<(), Status> {
    let name = &record.name;
    match &record.environment_of {
        Some(production) if spec.record.environment_of.is_none() => Err(invalid(format!(
            "{name} is an environment of {production}. Deploy it with --environment."
        ))),
        _ => Ok(()),
    }
}

fn merge(text: &str, stored: Option<&Configuration>) -> Result<Configuration, Status> {
    if text.len() > MAX_CONFIGURATION_BYTES {
        return Err(invalid("A project's variables can have at most 4 MiB."));
    }
    let sent: Configuration = serde_json::from_str(text)
        .map_err(|error| invalid(format!("configuration is invalid: {error}.")))?;

    // A new preview starts with the variables that its client has copied.
    let Some(stored) = stored else {
        return Ok(sent);
    };
    let mut merged = Configuration {
        variables: stored.variables.clone(),
        retired_secrets: stored.retired_secrets.clone(),
        ..sent
    };

    // When the files stop using a secret, such as a route's password, it must not reach the whole application instead.
    let secrets = stored
        .variables
        .iter()
        .filter(|(_, variable)| matches!(variable, Variable::Secret(_)));
    let names = secrets
        .map(|(name, _)| name)
        .filter(|name| stored.mentioned.contains(*name) || stored.file_variables.contains(*name));
    merged.mentioned.extend(names.cloned());
    Ok(merged)
}

/// The files would use an empty string in place of these secrets.
fn deleted_secrets(state: &ClusterState, id: &ProjectId, new: &Configuration) -> Vec<String> {
    let unset = new.source.iter().flat_map(|source| &source.unset);
    let names = unset.map(|name| SecretName::new(variables_prefix(&id.name) + name));
    let deleted = names.filter(|name| {
        state
            .secrets
            .get(name)
            .is_some_and(|secret| secret.delete_at.is_some())
    });
    deleted.map(|name| format!("the files use the deleted secret {name}; run `ctl secret restore {name}`, or give the variable a value")).collect()
}

/// A client cannot see a secret that was unset, so it asks to create it.
fn revive_secrets(spec: &mut Spec, configuration: &mut Configuration) {
    let prefix = variables_prefix(&spec.record.name);
    for request in std::mem::take(&mut spec.new_secrets) {
        let name = request
            .name()
            .strip_prefix(&prefix)
            .unwrap_or_default()
            .to_owned();
        let is_retired = configuration.retired_secrets.remove(&name).is_some();
        if !is_retired && !configuration.variables.contains_key(&name) {
            spec.new_secrets.push(request);
            continue;
        }

        let version = id::hex32();
        configuration
            .variables
            .insert(name.clone(), Variable::Secret(version.clone()));
        spec.variable_changes.push(VariableChange {
            name,
            is_unset: false,
            secret: Some(SecretChange {
                before: None,
                after: Some(version.clone()),
            }),
        });
        write_secret(spec, request, version, is_retired);
    }
}

pub(super) fn write_secret(
    spec: &mut Spec,
    mut request: CreateSecretRequest,
    version: String,
    exists: bool,
) {
    request.client_request_token = Some(version);
    if !exists {
        return spec.new_secrets.push(request);
    }
    spec.secret_values.push(PutSecretValueRequest {
        secret_id: request.name,
        client_request_token: request.client_request_token,
        secret_binary: request.secret_binary,
        secret_string: request.secret_string,
        version_stages: Vec::new(),
    });
}

/// Gives the containers their values, and seals those that are not in Git.
fn apply_variables(
    state: &ClusterState,
    spec: &mut Spec,
    mut sealer: Sealer,
    configuration: &mut Configuration,
    mut secrets: BTreeSet<String>,
) -> Result<(), Status> {
    let (project, prefix) = (&spec.record.name, variables_prefix(&spec.record.name));
    let containers = spec
        .task_definitions
        .iter()
        .flat_map(|definition| &definition.container_definitions);
    let used = containers
        .flat_map(|container| &container.secrets)
        .map(Secret::value_from);
    let written = spec.new_secrets.iter().map(CreateSecretRequest::name);
    let written = written.chain(
        spec.secret_values
            .iter()
            .map(PutSecretValueRequest::secret_id),
    );
    secrets.extend(
        used.chain(written)
            .filter_map(|name| Some(name.strip_prefix(&prefix)?.to_owned())),
    );

    variables::add_constants(
        project,
        configuration,
        &spec.task_definitions,
        &BTreeSet::new(),
    );
    let variables = Variables {
        project,
        configuration,
        secrets: &secrets,
    };
    variables
        .apply(&mut spec.task_definitions, None)
        .map_err(invalid)?;

    *configuration = sealer
        .seal(&variables, &mut spec.task_definitions)
        .map_err(invalid)?;
    sealed::store(state, spec, sealer);
    variables::remove_constants(configuration);
    Ok(())
}

async fn concerns(
    client: &Client,
    spec: &Spec,
    record: &Project,
    old: &Configuration,
    new: &Configuration,
) -> Result<Vec<String>, Status> {
    let Some(checkout) = &new.source else {
        return Ok(Vec::new());
    };
    source::check_target(&record.name, old.source.as_ref(), checkout).map_err(invalid)?;

    // The server adds the mentioned variables later, but the comparison needs them now.
    let mut new = new.clone();
    variables::add_constants(
        &record.name,
        &mut new,
        &spec.task_definitions,
        &BTreeSet::new(),
    );
    let mut concerns = source::concerns(
        old,
        &new,
        record.is_protected() || spec.record.is_protected(),
    );
    if old.source.is_some() || !checkout.env_files.is_empty() || !spec.policy.names_resources {
        return Ok(concerns);
    }

    // Version 0.4.0 stored no variables, so only the running containers show what a missing `.env` has held.
    let is_unknown =
        |name: &str| !new.inputs.contains_key(name) && !new.variables.contains_key(name);
    let mut lost = BTreeSet::new();
    for (_, definition) in deployed::definitions(client, record)
        .await
        .unwrap_or_default()
    {
        for own in &definition.container_definitions {
            let Some(wanted) = new
                .containers
                .get(&variables::key(definition.family(), own.name()))
            else {
                continue;
            };
            let others = spec
                .task_definitions
                .iter()
                .filter(|other| other.family == definition.family);
            let planned = others
                .flat_map(|other| &other.container_definitions)
                .find(|other| other.name == own.name);
            let planned = planned
                .map(|other| container::read(&record.name, other))
                .unwrap_or_default();

            let mut values = container::read(&record.name, own);
            values.retain(|name, value| {
                let needs_file = match wanted.templates.get(name) {
                    Some(template) => {
                        references(template).any(is_unknown) && planned.get(name) != Some(value)
                    }
                    None => wanted.receives == Receives::All,
                };
                needs_file
                    && is_unknown(name)
                    && !value.is_empty()
                    && container::only_secret(value).is_none()
            });
            lost.extend(values.into_keys());
        }
    }
    concerns.extend(source::about_lost_values(
        lost.iter().map(String::as_str).collect(),
    ));
    Ok(concerns)
}

/// Replaces the placeholder in each login's client secret, with the submitter's permission to read it.
///
/// `known` has the versions that the rules have already. Sending one again would make every release change the rule.
async fn resolve_logins(
    client: &Client,
    spec: &mut Spec,
    id: &ProjectId,
    known: &BTreeMap<String, String>,
) -> Result<(), Status> {
    let (state, prefix) = (client.api.newest(), variables_prefix(&id.name));
    let mut used = BTreeMap::new();
    let created = spec.new_secrets.iter_mut().map(|request| {
        let version = request
            .client_request_token
            .get_or_insert_with(id::hex32)
            .clone();
        (request.name(), (version, &request.secret_string))
    });
    let changed = spec.secret_values.iter().map(|request| {
        (
            request.secret_id(),
            (
                request.client_request_token().to_owned(),
                &request.secret_string,
            ),
        )
    });
    let written = BTreeMap::from_iter(created.chain(changed));

    for balancer in &mut spec.load_balancers {
        for listener in &mut balancer.listeners {
            let name = format!("{}:{}", balancer.name, listener.request.port());
            for rule in &mut listener.rules {
                let (priority, mut actions) = (rule.priority(), rule.actions.iter_mut());
                let Some(login) =
                    actions.find_map(|action| action.authenticate_oidc_config.as_mut())
                else {
                    continue;
                };
                let Some(variable) =
                    container::only_secret(login.client_secret()).map(str::to_owned)
                else {
                    continue;
                };

                let (secret, rule) = (format!("{prefix}{variable}"), format!("{name}:{priority}"));
                let new = written.get(secret.as_str());
                let version = new
                    .map(|(version, _)| version.clone())
                    .or_else(|| secrets(&state, id).remove(&variable));
                let version = format!("{variable}:{}", version.unwrap_or_default());
                let mut live = inventory::listener(&state, &name)
                    .into_iter()
                    .flat_map(|listener| &listener.rules);
                let has_login = live.any(|(_, own)| {
                    own.priority == priority.unsigned_abs() && own.action.login().is_some()
                });

                login.client_secret = match new {
                    Some((_, value)) => (*value).clone(),
                    None if has_login && known.get(&rule) == Some(&version) => None,
                    None => {
                        let request = GetSecretValueRequest {
                            secret_id: Some(secret),
                            ..Default::default()
                        };
                        client
                            .call(secrets_manager_rpc::GetSecretValue, &request)
                            .await?
                            .secret_string
                    }
                };
                login.use_existing_client_secret = login.client_secret.is_none().then_some(true);
                used.insert(rule, version);
            }
        }
    }

    if let Some(configuration) = &mut spec.configuration {
        std::sync::Arc::make_mut(configuration).login_secrets = used;
    }
    Ok(())
}
