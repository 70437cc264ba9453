//! Compares the values of a release's secret variables with those that are in use.

use std::collections::BTreeMap;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::Volume;
use roadstead_client::proto::ecs::TaskDefinition;
use roadstead_client::proto::secretsmanager::{GetSecretValueRequest, secrets_manager_rpc};
use roadstead_compose::load::Sources;
use roadstead_compose::project::Project;
use roadstead_compose::project::record::Record;
use roadstead_compose::variables::in_use;
use roadstead_project::variables::container::{self, secret_name};
use roadstead_project::variables::sealed;

use super::{deployed, record};
use crate::command::data::volume;

/// Rejects `--secret` with a new value. A stale value in a pipeline must not undo a rotation, so the flag never replaces one.
pub(super) async fn check_unchanged(
    connection: &Connection,
    project: &str,
    local: &BTreeMap<String, Vec<String>>,
) -> Result<(), Error> {
    for (variable, values) in local.iter().filter(|(_, values)| !values.is_empty()) {
        if !values.contains(&read(connection, project, variable).await?) {
            return Err(Error::InvalidInput(format!(
                "--secret {variable}: your value differs from the stored one\n\
                 hint: change it with `ctl env set --secret {variable}`, or omit the flag to keep the stored value"
            )));
        }
    }
    Ok(())
}

/// Keeps the deployed values of the variables that this run would generate. `named` are those in `--secret`.
pub(super) async fn keep_in_use(
    connection: &Connection,
    sources: &Sources,
    record: &Record,
    named: &[String],
    project: &mut Project,
) -> Result<(), Error> {
    let secret = |variable: &str| secret_name(record.project.name(), variable);
    let mut generated = Vec::from_iter(sources.generated.iter().filter(|variable| {
        project.new_secrets.contains_key(&secret(variable)) && !named.contains(variable)
    }));
    if generated.is_empty() {
        return Ok(());
    }

    // After a restore, a project that is newer than the backup has its volumes, but neither its services nor its secrets.
    let mut deployed = Box::pin(deployed::definitions(connection, record)).await?;
    if deployed.is_empty() {
        let volumes = record::or_warn(
            volume::list(connection).await,
            "generated secrets may not fit existing volumes",
        )?
        .volumes;
        for variable in &generated {
            if let Some(volume) = volumes
                .iter()
                .map(Volume::name)
                .find(|volume| in_use::is_for_volume(project, &secret(variable), volume))
            {
                return Err(Error::InvalidInput(format!(
                    "{variable} would be generated, but the data in the existing volume {volume} may need its earlier value\n\
                     hint: set {variable} to that value, or to a new one, and pass --secret {variable}"
                )));
            }
        }
    }

    // A recipe's passwords are for a new server, even if its variables replace plain ones.
    generated.retain(|variable| !sources.is_read_by_recipe(variable));
    if generated.is_empty() {
        return Ok(());
    }

    open(connection, record.project.name(), &mut deployed).await?;
    let has_data = record.names("volume").next().is_some() || record.project.host_folder.is_some();
    for variable in generated {
        let secret = secret(variable);
        if in_use::adopt(project, &secret, &deployed)? {
            eprintln!(
                "note: {variable} keeps its deployed value as the secret {secret}; change it with `ctl env set --secret {variable}`"
            );
        } else if has_data && sources.environment.contains_key(variable) {
            return Err(Error::InvalidInput(format!(
                "{variable} would be generated, but the project's data may need your local value\n\
                 hint: pass --secret {variable} to keep that value, or unset the variable to get a new one"
            )));
        }
    }
    Ok(())
}

/// Replaces the sealed values in deployed containers with their text.
async fn open(
    connection: &Connection,
    project: &str,
    definitions: &mut [TaskDefinition],
) -> Result<(), Error> {
    let mut values = sealed::Values::new();
    for own in definitions
        .iter_mut()
        .flat_map(|definition| &mut definition.container_definitions)
    {
        for text in container::read(project, own).values() {
            for hash in Vec::from_iter(sealed::hashes(text)) {
                values.insert(hash.to_owned(), read(connection, project, hash).await?);
            }
        }
        sealed::open_container(project, own, &values);
    }
    Ok(())
}

async fn read(connection: &Connection, project: &str, variable: &str) -> Result<String, Error> {
    let request = GetSecretValueRequest {
        secret_id: Some(secret_name(project, variable)),
        ..GetSecretValueRequest::default()
    };
    let response = connection
        .call(secrets_manager_rpc::GetSecretValue, &request)
        .await?;
    let binary = response.secret_binary.unwrap_or_default();
    Ok(response
        .secret_string
        .unwrap_or_else(|| String::from_utf8_lossy(&binary).into_owned()))
}
