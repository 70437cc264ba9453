//! A cluster's `configuration`, which is stored as a document.

use roadstead_core::id::ClusterName;
use roadstead_core::state::document;
use roadstead_core::state::document::monitoring::ExecLogging;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::ecs::{
    ClusterConfiguration, ExecuteCommandConfiguration, ExecuteCommandLogConfiguration,
};

/// Returns the command that replaces or removes the configuration, if one is needed.
pub(super) fn set(
    state: &ClusterState,
    cluster: &ClusterName,
    configuration: Option<ClusterConfiguration>,
) -> Result<Option<Command>, Rejection> {
    let name = cluster.as_str();
    let Some(exec) =
        configuration.and_then(|configuration| configuration.execute_command_configuration)
    else {
        return Ok(document::is_stored::<ExecLogging>(state, name)
            .then(|| document::removal::<ExecLogging>(state, name)));
    };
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
    Some(ClusterConfiguration {
        execute_command_configuration: Some(ExecuteCommandConfiguration {
            logging: stored.logging,
            log_configuration: (destination != ExecuteCommandLogConfiguration::default())
                .then_some(destination),
        }),
    })
}
