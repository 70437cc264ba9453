//! Reads a project's stored configuration, and lists its variables.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::ClusterState;
use roadstead_core::id::ClusterName;
use roadstead_core::release::variables::{secret_in_any_environment, secrets};
use roadstead_core::state::document::project::Project;
use roadstead_core::state::release::ProjectId;
use roadstead_core::state::release::configuration::{Configuration, Origin, Variable};
use roadstead_project::variables::sealed::{hashes, mask, open};
use roadstead_project::variables::template::references;
use roadstead_project::variables::{PROJECT_ENV_FILE, container, key};
use roadstead_proto::console as wire;
use serde_json::json;
use tonic::Status;

use super::release::stored_record;
use super::{deployed, sealed};
use crate::api::Api;
use crate::api::roadstead::client::Client;
use crate::convert::{given, name};
use crate::error::ApiError;
use crate::launch::resolve;

const STORED: &str = "cluster";

pub(super) fn require(api: &Api, action: &str, cluster: &ClusterName) -> Result<(), ApiError> {
    api.require(action, &json!({"cluster": cluster.as_str()}))
}

pub(super) async fn get(
    api: &Api,
    request: wire::GetConfigurationRequest,
) -> Result<wire::GetConfigurationResponse, ApiError> {
    let (state, name) = (api.read().await?, given(request.name.as_deref(), "name")?);
    let readable = state
        .find_project(name)
        .filter(|id| require(api, "roadstead:GetProject", &id.cluster).is_ok());
    if readable.is_none() {
        require(
            api,
            "roadstead:GetProject",
            &name::cluster(request.cluster.as_deref()),
        )?;
    }

    // A preview in another cluster needs these names, so that it takes none of the values from the shell.
    let secrets = secret_in_any_environment(&state, request.production.as_deref().unwrap_or(name));
    let mut response = wire::GetConfigurationResponse {
        secret_variables: secrets.into_iter().collect(),
        ..Default::default()
    };
    let Some(id) = readable else {
        return Ok(response);
    };

    let may_write = require(api, "roadstead:PutProject", &id.cluster).is_ok();
    if let Some(stored) = state.configuration(&id) {
        let shown = match may_write {
            true => sealed::open(api, name, stored).await?,
            false => Configuration {
                source: stored.source.clone(),
                ..Configuration::default()
            },
        };
        response.configuration = Some(json!(shown).to_string());
    }
    response.images = images(
        &state,
        &id.cluster,
        &stored_record(&state, &id.cluster, name)?,
    );
    response.release = state
        .current_release(&id.cluster, name)
        .map(|release| release.id.number);
    response.unfinished = state.unfinished_release(&id.cluster, name).map(|_| true);
    response.cluster = Some(id.cluster.to_string());
    Ok(response)
}

/// Services come first, because a job may have run an older image.
fn images(
    state: &ClusterState,
    cluster: &ClusterName,
    record: &Project,
) -> Vec<wire::ProjectImage> {
    let resolved = deployed::services(state, cluster, &record.name)
        .flat_map(|service| &service.primary().images);
    let mut digests = BTreeMap::<_, BTreeSet<_>>::new();
    for image in resolved {
        digests
            .entry(&image.container)
            .or_default()
            .insert(&image.digest);
    }

    let running = deployed::revisions(state, cluster, record)
        .into_iter()
        .map(|(_, revision)| revision);
    let mut images = BTreeMap::new();
    for revision in running.chain(record.completed_jobs.values().cloned()) {
        let definition = resolve(state, Some(&revision))
            .ok()
            .and_then(|id| state.task_definitions.get(&id));
        for container in definition
            .into_iter()
            .flat_map(|definition| &definition.content.containers)
        {
            // Hosts of different architectures may have resolved a tag differently.
            let digest = digests.get(&container.name).filter(|all| all.len() == 1);
            images
                .entry(container.name.clone())
                .or_insert_with(|| wire::ProjectImage {
                    container: Some(container.name.clone()),
                    image: Some(container.image.clone()),
                    digest: digest.and_then(BTreeSet::first).map(ToString::to_string),
                });
        }
    }
    images.into_values().collect()
}

pub(super) async fn list_variables(
    api: &Api,
    request: wire::GetProjectRequest,
) -> Result<wire::ListVariablesResponse, Status> {
    let client = Client::new(
        api.dry_run().await?,
        &name::cluster(request.cluster.as_deref()),
    );
    let (state, cluster) = (client.api.newest(), &client.cluster);
    let record = given(request.name.as_deref(), "name")
        .and_then(|name| stored_record(&state, cluster, name))
        .map_err(ApiError::from)?;
    let id = ProjectId::new(cluster, &record.name);
    let configuration = state.configuration(&id).cloned().unwrap_or_default();

    // By name, value and origin: the services.
    let mut rows = BTreeMap::<_, BTreeSet<_>>::new();
    // By variable: the services that have it inside another value.
    let mut users = BTreeMap::<_, BTreeSet<_>>::new();
    for (workload, definition) in deployed::definitions(&client, &record).await? {
        for own in &definition.container_definitions {
            let templates = configuration
                .containers
                .get(&key(definition.family(), own.name()));
            for (name, value) in container::read(&record.name, own) {
                let template = templates.and_then(|container| container.templates.get(&name));
                let parts = template
                    .into_iter()
                    .flat_map(|template| references(template));
                for part in parts.chain(container::secrets_in(&value)) {
                    users
                        .entry(part.to_owned())
                        .or_default()
                        .insert(workload.clone());
                }

                let is_secret = container::only_secret(&value) == Some(&name);
                let origin = if is_secret {
                    STORED.to_owned()
                } else {
                    origin(&configuration, &name, template)
                };
                let value = (!is_secret).then(|| container::with_references(&value));
                rows.entry((name, value, origin))
                    .or_default()
                    .insert(workload.clone());
            }
        }
    }

    // These reach no container under their own names.
    let may_write = require(api, "roadstead:PutProject", cluster).is_ok();
    let plain = configuration
        .variables
        .iter()
        .filter_map(|(name, variable)| match variable {
            Variable::Plain(value) => Some((name.clone(), Some(value.clone()), STORED.to_owned())),
            Variable::Secret(_) => None,
        });
    let inputs = configuration
        .inputs
        .iter()
        .filter(|(_, input)| input.origin == Origin::EnvFile);
    let inputs = inputs.filter_map(|(name, input)| {
        Some((
            name.clone(),
            Some(input.template.as_ref()?.replace("$$", "$")),
            origin(&configuration, name, None),
        ))
    });
    let secret = secrets(&state, &id)
        .into_keys()
        .map(|name| (name, None, STORED.to_owned()));
    let mut listed = BTreeSet::from_iter(rows.keys().map(|(name, ..)| name.clone()));
    for (name, value, origin) in secret.chain(plain).chain(inputs) {
        if listed.insert(name.clone()) {
            let value = value.map(|value| if may_write { value } else { "***".to_owned() });
            let services = users.remove(&name).unwrap_or_default();
            rows.insert((name, value, origin), services);
        }
    }

    let hidden = secret_in_any_environment(
        &state,
        record.environment_of.as_ref().unwrap_or(&record.name),
    );
    let texts = rows.keys().filter_map(|(_, value, _)| value.as_deref());
    let readable = texts.flat_map(hashes).filter(|_| may_write).collect();
    let values = sealed::read(api, &record.name, readable).await?;
    let variables = rows.into_iter().map(|((name, value, origin), services)| {
        let value = value.filter(|_| !hidden.contains(&name));
        let value = value.map(|text| mask(&open(&text, &values)));
        wire::ProjectVariable {
            name: Some(name),
            secret: Some(value.is_none()),
            value,
            origin: Some(origin),
            services: services.into_iter().collect(),
        }
    });
    Ok(wire::ListVariablesResponse {
        variables: variables.collect(),
    })
}

fn origin(configuration: &Configuration, name: &str, template: Option<&String>) -> String {
    if configuration.variables.contains_key(name) {
        return STORED.to_owned();
    }
    let has_own_value = template.is_some_and(|template| {
        references(template).next().is_some() && references(template).all(|other| other != name)
    });
    let input = configuration.inputs.get(name).filter(|_| !has_own_value);
    let mut files = configuration.env_files.iter();
    let file = files.find(|(path, entries)| {
        *path != PROJECT_ENV_FILE && entries.iter().any(|(other, _)| other == name)
    });

    match (
        input
            .or(configuration.provided.get(name))
            .map(|input| &input.origin),
        file,
    ) {
        (Some(Origin::Shell), _) => "shell".to_owned(),
        (Some(Origin::EnvFile), _) => {
            let files = configuration
                .source
                .iter()
                .flat_map(|source| source.env_files.clone());
            Vec::from_iter(files).join(", ")
        }
        (_, Some((path, _))) => path.clone(),
        (Some(Origin::Service(service)), None) => format!("service {service}"),
        (None, None) => "file".to_owned(),
    }
}
