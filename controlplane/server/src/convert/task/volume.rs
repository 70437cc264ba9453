//! `volumeConfigurations`: a directory on the task's host stands in for an EBS volume.

use roadstead_core::difference::OVERSIZED_VOLUMES;
use roadstead_core::state::service::LaunchVolume;
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::ecs::VolumeConfiguration;

const MAX_SIZE_GIB: u32 = 65_536;
const MAX_JSON_BYTES: usize = 8192;

/// Parses the list of a request. A single empty entry means an empty list.
pub(crate) fn from_proto(given: &[VolumeConfiguration]) -> Result<Vec<LaunchVolume>, Rejection> {
    let invalid = |text: &str| Err(Rejection::invalid(format!("volumeConfigurations {text}.")));
    let volume = match given {
        [volume] if *volume != VolumeConfiguration::default() => volume,
        [] | [_] => return Ok(Vec::new()),
        _ => return invalid("can have only one entry"),
    };
    let ebs = volume.managed_ebs_volume.clone().unwrap_or_default();
    let Ok(size_gib @ 1..=MAX_SIZE_GIB) = u32::try_from(ebs.size_in_gi_b()) else {
        return invalid("needs a managedEBSVolume.sizeInGiB of 1 to 65536");
    };
    let policy = ebs.termination_policy.unwrap_or_default();
    if policy.delete_on_termination == Some(false) {
        return invalid(
            "cannot set deleteOnTermination to false, because the volume is deleted with its task. To keep the data, use a dockerVolumeConfiguration with the scope shared",
        );
    }
    let request = serde_json::json!(volume).to_string();
    if request.len() > MAX_JSON_BYTES {
        return invalid("can have at most 8192 characters");
    }
    Ok(vec![LaunchVolume { size_gib, request }])
}

/// Rejects encryption or a size that the hosts do not provide, and a volume that the task definition lacks.
pub(crate) fn check(
    state: &ClusterState,
    given: &[VolumeConfiguration],
    definition: Option<&TaskDefinition>,
) -> Result<(), Rejection> {
    let Some(ebs) = given
        .first()
        .and_then(|volume| volume.managed_ebs_volume.as_ref())
    else {
        return Ok(());
    };
    let settings = &state.settings;
    settings.check_storage_key("managedEBSVolume.kmsKeyId", ebs.kms_key_id.as_deref())?;
    if ebs.encrypted() {
        settings.require_encrypted_disks("managedEBSVolume.encrypted")?;
    }
    let size = ebs.size_in_gi_b().unsigned_abs();
    if state.exceeds_every_disk(size) {
        let option =
            format!("A managedEBSVolume.sizeInGiB of {size}, which is more than any host's disk,");
        settings
            .require_accepted(&OVERSIZED_VOLUMES, &option)
            .map_err(Rejection::invalid)?;
    }

    let name = given[0].name();
    match definition.filter(|definition| definition.content.launch_volume() != Some(name)) {
        Some(TaskDefinition { id, .. }) => Err(Rejection::invalid(format!(
            "volumeConfigurations names '{name}', but task definition {id} has no such volume with configuredAtLaunch."
        ))),
        None => Ok(()),
    }
}

pub(crate) fn to_proto(volumes: &[LaunchVolume]) -> Vec<VolumeConfiguration> {
    let parse = |volume: &LaunchVolume| serde_json::from_str(&volume.request).ok();
    volumes.iter().filter_map(parse).collect()
}
