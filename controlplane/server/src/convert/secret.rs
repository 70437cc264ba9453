//! Secrets for the wire, without their values.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::state::secret::Secret;
use roadstead_proto::secretsmanager::{
    DescribeSecretResponse, SecretListEntry, Tag, VersionStages,
};

use super::seconds;

/// Describes a secret, with all its versions.
pub(crate) fn description(state: &ClusterState, secret: &Secret) -> DescribeSecretResponse {
    DescribeSecretResponse {
        arn: Some(state.arns().secret(&secret.name)),
        name: Some(secret.name.to_string()),
        description: secret.description.clone(),
        created_date: Some(seconds(secret.created_at)),
        last_changed_date: Some(seconds(secret.changed_at)),
        version_ids_to_stages: versions(secret),
        kms_key_id: secret.kms_key_id.clone(),
        deleted_date: secret.delete_at.map(seconds),
        tags: tags(secret),
    }
}

/// Describes a secret in a list.
pub(crate) fn entry(state: &ClusterState, secret: &Secret) -> SecretListEntry {
    SecretListEntry {
        arn: Some(state.arns().secret(&secret.name)),
        name: Some(secret.name.to_string()),
        description: secret.description.clone(),
        created_date: Some(seconds(secret.created_at)),
        last_changed_date: Some(seconds(secret.changed_at)),
        secret_versions_to_stages: versions(secret),
        kms_key_id: secret.kms_key_id.clone(),
        tags: tags(secret),
    }
}

fn tags(secret: &Secret) -> Vec<Tag> {
    let tags = secret.tags.iter().map(|(key, value)| Tag {
        key: Some(key.clone()),
        value: Some(value.clone()),
    });
    tags.collect()
}

fn versions(secret: &Secret) -> BTreeMap<String, VersionStages> {
    let versions = secret.versions.iter().map(|version| {
        let stages = secret.stages_of(&version.id);
        (version.id.clone(), VersionStages { stages })
    });
    versions.collect()
}
