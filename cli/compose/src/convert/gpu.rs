//! Converts Compose's ways to request GPUs into `resourceRequirements`.

use roadstead_client::proto::ecs::ResourceRequirement;

use super::fields::Fields;
use super::workload::Workload;

/// NVIDIA's driver capabilities imply `gpu`.
const CAPABILITIES: [&str; 6] = ["gpu", "compute", "utility", "video", "graphics", "display"];
const ALL: &str = "each task gets 1 GPU instead of all of them; set `count` to reserve more";

/// `reservations` are the entries of `deploy.resources.reservations.devices`.
pub(super) fn convert(
    fields: &mut Fields<'_>,
    reservations: Vec<Fields<'_>>,
    workload: &mut Workload,
) {
    if fields
        .remaining()
        .get("gpus")
        .is_some_and(|gpus| !gpus.is_array())
    {
        reserve_by_count(fields, "gpus", workload);
    }
    for request in fields.children("gpus") {
        reserve_request(request, workload);
    }
    for mut request in reservations {
        if request
            .texts("capabilities")
            .iter()
            .any(|name| CAPABILITIES.contains(&name.as_str()))
        {
            reserve_request(request, workload);
        } else {
            request.leave_out(
                "",
                "only devices with `capabilities: [gpu]` can be reserved",
            );
            request.discard();
        }
    }
    if fields.one_of("runtime", &["nvidia"]).is_some()
        && workload.container.resource_requirements.is_empty()
    {
        fields.leave_out("runtime", "set `gpus` to reserve a GPU");
    }
}

fn reserve_request(mut request: Fields<'_>, workload: &mut Workload) {
    request.skip(&["capabilities", "driver"]);
    match request.texts("device_ids").len() {
        0 => reserve_by_count(&mut request, "count", workload),
        _ if request.take("count").is_some() => {
            request.reject("", "set either `count` or `device_ids`");
        }
        ids => reserve_by_id(
            &request,
            "device_ids",
            i32::try_from(ids).unwrap_or(i32::MAX),
            workload,
        ),
    }
}

fn reserve_by_count(fields: &mut Fields<'_>, key: &str, workload: &mut Workload) {
    fields.one_of(key, &["all", "-1"]);
    let gpus = fields.count(key).unwrap_or_else(|| {
        fields.leave_out(key, ALL);
        1
    });
    reserve(gpus, workload);
}

pub(super) fn reserve_by_id(fields: &Fields<'_>, key: &str, gpus: i32, workload: &mut Workload) {
    fields.leave_out(
        key,
        "the scheduler chooses the GPUs, so each task gets one free GPU for each ID",
    );
    reserve(gpus, workload);
}

fn reserve(gpus: i32, workload: &mut Workload) {
    let requirements = &mut workload.container.resource_requirements;
    let total = requirements
        .pop()
        .and_then(|reserved| reserved.value().parse().ok())
        .map_or(gpus, |reserved| gpus.saturating_add(reserved));
    requirements.extend((total > 0).then(|| ResourceRequirement {
        value: Some(total.to_string()),
        r#type: Some("GPU".to_owned()),
    }));
}

#[cfg(test)]
mod tests {
    use crate::fixture::{convert, lines};

    fn file(fields: &str) -> String {
        format!("services:\n  llm: {{image: llm, {fields}}}")
    }

    #[test]
    fn gpu_requests_become_resource_requirements() {
        let reservation = |fields| {
            format!("deploy: {{resources: {{reservations: {{devices: [{{{fields}}}]}}}}}}")
        };
        for (fields, gpus, note) in [
            (
                reservation("driver: nvidia, count: 2, capabilities: [gpu]"),
                Some("2"),
                "",
            ),
            (
                reservation("capabilities: [gpu]"),
                Some("1"),
                "instead of all",
            ),
            (
                reservation("device_ids: ['0', '3'], capabilities: [gpu]"),
                Some("2"),
                "scheduler chooses",
            ),
            (
                reservation("capabilities: [tpu]"),
                None,
                "only devices with",
            ),
            ("gpus: all".to_owned(), Some("1"), "instead of all"),
            ("gpus: [{count: 1}, {count: 2}]".to_owned(), Some("3"), ""),
            (
                "devices: [nvidia.com/gpu=0]".to_owned(),
                Some("1"),
                "scheduler chooses",
            ),
        ] {
            let (project, notes) = convert(&file(&fields)).unwrap();
            let requirements =
                &project.task_definitions[0].container_definitions[0].resource_requirements;
            assert_eq!(
                requirements
                    .first()
                    .and_then(|entry| entry.value.as_deref()),
                gpus,
                "{fields}"
            );
            assert!(
                lines(&notes).contains(note) && notes.is_empty() == note.is_empty(),
                "{fields}"
            );
            let rollout = project.services[0].deployment_configuration.as_ref();
            let stops_first =
                rollout.is_some_and(|rollout| rollout.minimum_healthy_percent == Some(0));
            assert_eq!(stops_first, gpus.is_some(), "{fields}");
        }
        let problems = convert(&file("gpus: [{count: many}]")).unwrap_err();
        assert!(lines(&problems).contains("gpus[0].count: expected"));
    }
}
