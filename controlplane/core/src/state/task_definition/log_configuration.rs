//! Container log drivers and their options.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::validate::refuse;
use crate::Rejection;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogDriver {
    Awslogs,
    JsonFile,
    Firelens,
}

impl LogDriver {
    /// Returns the name that Docker and ECS use.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Awslogs => "awslogs",
            Self::JsonFile => "json-file",
            Self::Firelens => "awsfirelens",
        }
    }

    /// Returns the instance attribute that advertises support for this driver.
    #[must_use]
    pub fn capability(self) -> &'static str {
        match self {
            Self::Awslogs => "com.amazonaws.ecs.capability.logging-driver.awslogs",
            Self::JsonFile => "com.amazonaws.ecs.capability.logging-driver.json-file",
            Self::Firelens => "com.amazonaws.ecs.capability.logging-driver.awsfirelens",
        }
    }

    /// The driver's supported options. Any other option is assumed to be a typo.
    fn options(self) -> &'static [&'static str] {
        match self {
            Self::Firelens => &[],
            Self::Awslogs => &[
                "awslogs-group",
                "awslogs-region",
                "awslogs-stream-prefix",
                "awslogs-create-group",
                "awslogs-datetime-format",
                "awslogs-multiline-pattern",
                "awslogs-endpoint",
                "mode",
                "max-buffer-size",
            ],
            Self::JsonFile => &[
                "max-size",
                "max-file",
                "compress",
                "labels",
                "labels-regex",
                "env",
                "env-regex",
                "tag",
                "mode",
                "max-buffer-size",
            ],
        }
    }
}

/// A log driver with its options.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogConfiguration {
    pub driver: LogDriver,
    pub options: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secret_options: Vec<super::Secret>,
}

impl LogConfiguration {
    pub(super) fn check(&self, container: &str) -> Result<(), Rejection> {
        let invalid = |what: String| {
            refuse(format!(
                "Invalid setting for container '{container}'. {what}"
            ))
        };
        // Its options belong to the router's plugins.
        if self.driver == LogDriver::Firelens {
            return Ok(());
        }
        if !self.secret_options.is_empty() {
            return invalid(
                "logConfiguration.secretOptions needs the log driver awsfirelens.".to_owned(),
            );
        }
        let (driver, known) = (self.driver.name(), self.driver.options());
        if let Some(other) = self
            .options
            .keys()
            .find(|option| !known.contains(&option.as_str()))
        {
            return invalid(format!(
                "Log driver {driver} has no option '{other}'; it supports {}.",
                known.join(", ")
            ));
        }
        if self.driver == LogDriver::Awslogs && !self.options.contains_key("awslogs-group") {
            return invalid("Log driver awslogs requires options: awslogs-group.".to_owned());
        }
        Ok(())
    }
}
