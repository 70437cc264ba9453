//! A cluster's `configuration`, which is stored as a document.

use roadstead_core::id::ClusterName;
use roadstead_core::state::document;
use roadstead_core::state::document::monitoring::ExecLogging;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::ecs::{
    ClusterConfiguration, ExecuteCommandConfiguration, ExecuteCommandLogConfiguration,
    ManagedStorageConfiguration,
};

/// Returns the command that replaces or removes the configuration, if one is needed.
pub(super) fn set(
    state: &ClusterState,
    cluster: &ClusterName,
    configuration: Option<ClusterConfiguration>,
) -> Result<Option<Command>, Rejection> {
    let name = cluster.as_str();
    let configuration = configuration.unwrap_or_default();
    let storage = configuration
        .managed_storage_configuration
        .unwrap_or_default();
    for key in [
        &storage.kms_key_id,
        &storage.fargate_ephemeral_storage_kms_key_id,
    ] {
        state
            .settings
            .check_storage_key("A key in managedStorageConfiguration", key.as_deref())?;
    }
    let only_storage = configuration.execute_command_configuration.is_none();
    if only_storage && storage == ManagedStorageConfiguration::default() {
        return Ok(document::is_stored::<ExecLogging>(state, name)
            .then(|| document::removal::<ExecLogging>(state, name)));
    }
    let exec = configuration
        .execute_command_configuration
        .unwrap_or_default();
    if !["", "NONE", "DEFAULT", "OVERRIDE"].contains(&exec.logging()) {
        return Err(Rejection::invalid(
            "logging must be NONE, DEFAULT or OVERRIDE.",
        ));
    }
    let destination = exec.log_configuration.unwrap_or_default();
    let logging = ExecLogging {
        cluster: name.to_owned(),
        logging: exec.logging,
        log_group: destination.cloud_watch_log_group_name,
        bucket: destination.s3_bucket_name,
        key_prefix: destination.s3_key_prefix,
        storage_key: storage.kms_key_id,
        ephemeral_storage_key: storage.fargate_ephemeral_storage_kms_key_id,
        only_storage,
    };
    document::replacement(state, name, &logging).map(Some)
}

pub(super) fn describe(
    state: &ClusterState,
    cluster: &ClusterName,
) -> Option<ClusterConfiguration> {
    let stored: ExecLogging = document::find(state, cluster.as_str()).ok()??;
    let destination = ExecuteCommandLogConfiguration {
        cloud_watch_log_group_name: stored.log_group,
        s3_bucket_name: stored.bucket,
        s3_key_prefix: stored.key_prefix,
    };
    let storage = ManagedStorageConfiguration {
        kms_key_id: stored.storage_key,
        fargate_ephemeral_storage_kms_key_id: stored.ephemeral_storage_key,
    };
    Some(ClusterConfiguration {
        managed_storage_configuration: (storage != ManagedStorageConfiguration::default())
            .then_some(storage),
        execute_command_configuration: (!stored.only_storage).then_some(
            ExecuteCommandConfiguration {
                logging: stored.logging,
                log_configuration: (destination != ExecuteCommandLogConfiguration::default())
                    .then_some(destination),
            },
        ),
    })
}
