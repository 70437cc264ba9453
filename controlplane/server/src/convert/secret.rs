//! Secrets for the wire, without their values.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::state::secret::Secret;
use roadstead_proto::secretsmanager::{DescribeSecretResponse, SecretListEntry, VersionStages};

use super::seconds;
use super::tag::Tags;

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
        tags: Tags::print(&secret.tags),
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
        tags: Tags::print(&secret.tags),
    }
}

fn versions(secret: &Secret) -> BTreeMap<String, VersionStages> {
    let versions = secret.versions.iter().map(|version| {
        let stages = secret.stages_of(&version.id);
        (version.id.clone(), VersionStages { stages })
    });
    versions.collect()
}
