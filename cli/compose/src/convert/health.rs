//! `healthcheck`, with Docker's defaults and without ECS's limits.

use roadstead_client::proto::ecs::{HealthCheck, ImageHealthCheck};

use super::fields::Fields;
use super::workload::Workload;

const DEFAULT_TIMEOUT_SECONDS: i32 = 30;

pub(super) fn convert(mut fields: Fields<'_>, workload: &mut Workload) {
    let mut command = fields.texts("test");
    let is_set = |value: &i32| *value > 0;
    let [interval, timeout, start_period] =
        ["interval", "timeout", "start_period"].map(|key| fields.seconds(key).filter(is_set));
    workload.extensions().health_start_interval = fields
        .seconds("start_interval")
        .filter(is_set)
        .map(i32::unsigned_abs);
    let retries = fields.count("retries").filter(is_set);
    let is_disabled =
        fields.flag("disable") == Some(true) || command.first().is_some_and(|kind| kind == "NONE");
    if is_disabled || command.is_empty() {
        workload.extensions().image_health_check = Some(ImageHealthCheck {
            disabled: is_disabled.then_some(true),
            interval,
            timeout,
            retries,
            start_period,
        });
        return;
    }
    if command[0] == "CMD-SHELL" && command.len() > 2 {
        // Docker passes the other words to the shell as its arguments.
        command.splice(..1, ["CMD", "/bin/sh", "-c"].map(str::to_owned));
    }
    workload.container.health_check = Some(HealthCheck {
        command,
        interval,
        timeout: timeout.or(Some(DEFAULT_TIMEOUT_SECONDS)),
        retries,
        start_period,
    });
}
