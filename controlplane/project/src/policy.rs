//! The rules that a front end chooses for its projects. The planner reads these, and never asks which front end called.

use roadstead_proto::console::ProjectSpec;

use crate::defaults::MIN_READY_SECONDS;

/// The default of Compose's `update_config.monitor`.
const UP_MIN_READY_SECONDS: i32 = 5;

/// Compose has no keys for these fields.
const DERIVED_FROM_COMPOSE: &[&str] = &[
    "health_check_grace_period_seconds",
    "health_check_protocol",
    "health_check_interval_seconds",
    "health_check_timeout_seconds",
    "healthy_threshold_count",
    "matcher",
    "attributes.deregistration_delay.timeout_seconds",
];

#[derive(Debug, Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the rules are independent")]
pub struct Policy {
    /// A field that the file no longer has returns to its default. Otherwise it keeps its value.
    pub resets_omitted_fields: bool,
    /// The front end chooses these values, so an operator's change lasts until the front end chooses another.
    pub derived_fields: &'static [&'static str],
    /// A request that has one of these replaces all of it, whoever has set its parts.
    pub replaced_fields: &'static [&'static str],
    /// The resources are named after the project, and belong to it even if they already exist.
    pub names_resources: bool,
    /// Its services can join a target group before a listener forwards to it.
    pub deploys_before_routing: bool,
    /// A service that exists without the project's tag is an error.
    pub rejects_foreign_services: bool,
    /// Listeners and rules that the file no longer has are deleted without `--prune`.
    pub deletes_removed_routes: bool,
    /// A release fails if its user may not write the project's record.
    pub needs_record: bool,
    /// Every release replaces the tasks.
    pub always_deploys: bool,
    /// No tag is resolved again.
    pub keeps_images: bool,
    /// The steps are written together with the release, because the client reads their result at once.
    pub applies_at_once: bool,
    pub min_ready_seconds: i32,
}

impl Policy {
    /// Returns the rules of `ctl up` or `ctl apply`.
    #[must_use]
    pub fn for_file(spec: &ProjectSpec) -> Self {
        let (compose, up) = (spec.from_compose(), spec.up());
        Self {
            resets_omitted_fields: compose,
            derived_fields: if compose { DERIVED_FROM_COMPOSE } else { &[] },
            names_resources: compose,
            deploys_before_routing: compose,
            rejects_foreign_services: compose && up,
            deletes_removed_routes: up,
            needs_record: up,
            min_ready_seconds: if up {
                UP_MIN_READY_SECONDS
            } else {
                MIN_READY_SECONDS
            },
            ..Self::default()
        }
    }

    /// An update of an Express service names only the settings that it changes.
    #[must_use]
    pub fn for_express() -> Self {
        Self {
            names_resources: true,
            deploys_before_routing: true,
            replaced_fields: &["network_configuration"],
            always_deploys: true,
            applies_at_once: true,
            ..Self::for_rollback()
        }
    }

    /// A change of variables names only each service's revision.
    #[must_use]
    pub fn for_variables() -> Self {
        Self {
            deploys_before_routing: true,
            keeps_images: true,
            ..Self::for_rollback()
        }
    }

    pub(crate) fn for_rollback() -> Self {
        Self {
            needs_record: true,
            min_ready_seconds: MIN_READY_SECONDS,
            ..Self::default()
        }
    }
}
