//! Converts Compose's three ways to request GPUs into `resourceRequirements`.

use roadstead_client::proto::ecs::ResourceRequirement;

use super::super::{linux, members, text, texts};
use super::{Service, count};
use crate::input::Value;

/// NVIDIA's driver capabilities imply `gpu`.
const CAPABILITIES: [&str; 6] = ["gpu", "compute", "utility", "video", "graphics", "display"];
const ALL: &str = "each task gets 1 GPU instead of all of them; set `count` to reserve more";
const BY_ID: &str = "the scheduler chooses the GPUs, so each task gets one free GPU for each ID";

impl Service<'_> {
    /// Reads `gpus`.
    pub(super) fn gpus(&mut self, value: &Value) {
        let Value::List(requests) = value else {
            return self.reserve_by_count("gpus", Some(value));
        };
        for (index, request) in requests.iter().enumerate() {
            self.gpu_request(&format!("gpus[{index}]"), request);
        }
    }

    /// Reads `deploy.resources.reservations.devices`.
    pub(super) fn device_reservations(&mut self, path: &str, value: &Value) {
        let Value::List(requests) = value else {
            return self.refuse(path, "expected a list");
        };
        for (index, request) in requests.iter().enumerate() {
            let path = format!("{path}[{index}]");
            let capabilities = request
                .member("capabilities")
                .map(texts)
                .unwrap_or_default();
            if capabilities
                .iter()
                .any(|name| CAPABILITIES.contains(&name.as_str()))
            {
                self.gpu_request(&path, request);
            } else {
                self.leave_out(
                    &path,
                    "only devices with `capabilities: [gpu]` can be reserved",
                );
            }
        }
    }

    /// Reads `devices`, which may have CDI names such as `nvidia.com/gpu=0` among its paths.
    pub(super) fn devices(&mut self, value: &Value) {
        for device in linux::devices(value) {
            if device.host_path().contains("/gpu=") {
                self.leave_out("devices", BY_ID);
                self.reserve_gpus(1);
            } else {
                self.linux.devices.push(device);
            }
        }
    }

    pub(super) fn gpu_count(&self) -> i32 {
        let requirement = self.container.resource_requirements.first();
        requirement
            .and_then(|gpus| count(gpus.value()))
            .unwrap_or(0)
    }

    fn gpu_request(&mut self, path: &str, request: &Value) {
        for (name, _) in members(request) {
            if !["capabilities", "count", "device_ids", "driver"].contains(&name.as_str()) {
                self.leave_out(&format!("{path}.{name}"), "not supported");
            }
        }
        match (request.member("count"), request.member("device_ids")) {
            (Some(_), Some(_)) => self.refuse(path, "set either `count` or `device_ids`"),
            (None, Some(ids)) => {
                self.leave_out(&format!("{path}.device_ids"), BY_ID);
                self.reserve_gpus(i32::try_from(texts(ids).len()).unwrap_or(i32::MAX));
            }
            (count, None) => self.reserve_by_count(&format!("{path}.count"), count),
        }
    }

    fn reserve_by_count(&mut self, path: &str, value: Option<&Value>) {
        // `docker compose config` prints `all` as -1.
        let Some(value) =
            value.filter(|value| !matches!(text(value).as_deref(), Some("all" | "-1")))
        else {
            self.leave_out(path, ALL);
            return self.reserve_gpus(1);
        };
        if let Some(gpus) = self.amount(path, value, count, "1") {
            self.reserve_gpus(gpus);
        }
    }

    fn reserve_gpus(&mut self, gpus: i32) {
        if gpus != 0 {
            self.container.resource_requirements = vec![ResourceRequirement {
                value: Some(self.gpu_count().saturating_add(gpus).to_string()),
                r#type: Some("GPU".to_owned()),
            }];
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::command::apply::compose::tests::{convert, lines};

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
