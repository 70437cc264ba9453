//! Stores and opens the [sealed values](roadstead_project::variables::sealed) of a project.

use roadstead_core::ClusterState;
use roadstead_core::id::SecretName;
use roadstead_core::state::release::configuration::Configuration;
use roadstead_core::state::secret::CURRENT;
use roadstead_project::Spec;
use roadstead_project::variables::container::secret_name;
use roadstead_project::variables::sealed::{self, Sealer, Values};
use roadstead_proto::secretsmanager::CreateSecretRequest;

use crate::api::Api;
use crate::error::ApiError;
use crate::{id, sealing};

pub(in crate::api) const RESERVED_NAME: &str =
    "This name is reserved for the sealed values of a project. Choose another one.";

pub(super) fn sealer(spec: &mut Spec) -> Sealer {
    Sealer::new(spec.record.salt.get_or_insert_with(id::hex32))
}

/// Makes the release create the secrets that are missing.
pub(super) fn store(state: &ClusterState, spec: &mut Spec, sealer: Sealer) {
    for (hash, value) in sealer.values {
        let name = secret_name(&spec.record.name, &hash);
        let stored = state.secrets.get(&SecretName::new(&name));
        if stored.is_none_or(|secret| secret.delete_at.is_some()) {
            spec.new_secrets.push(CreateSecretRequest {
                name: Some(name),
                secret_string: Some(value),
                ..CreateSecretRequest::default()
            });
        }
    }
}

/// Leaves out a value whose secret was deleted, so that the next release can supply it again.
pub(super) async fn read(api: &Api, project: &str, hashes: Vec<&str>) -> Result<Values, ApiError> {
    let state = api.newest();
    let mut values = Values::new();
    for hash in hashes {
        let name = SecretName::new(secret_name(project, hash));
        let Some(version) = state
            .secrets
            .get(&name)
            .and_then(|secret| secret.staged(CURRENT))
        else {
            continue;
        };
        let sealed_as = sealing::secret(&name, &version.id);
        let value = api.services.sealing.open_text(&sealed_as, &version.value);
        values.insert(hash.to_owned(), value.await?);
    }
    Ok(values)
}

/// Show the result only to those who may change the project.
pub(super) async fn open(
    api: &Api,
    project: &str,
    stored: &Configuration,
) -> Result<Configuration, ApiError> {
    let values = read(api, project, stored.sealed_values().collect()).await?;
    Ok(sealed::open_configuration(stored, &values))
}
