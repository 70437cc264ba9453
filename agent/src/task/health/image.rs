//! The `HEALTHCHECK` of an image, with Docker's defaults.

use std::time::Duration;

use roadstead_client::proto::ecs::ImageHealthCheck;
use serde::{Deserialize, Serialize};

use super::{Check, Probe};

/// As the image's configuration has it. Times are nanoseconds, and 0 means the default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ImageCheck {
    test: Vec<String>,
    interval: u64,
    timeout: u64,
    start_period: u64,
    retries: u32,
}

impl ImageCheck {
    pub(crate) fn from_config(config: &[u8]) -> Option<Self> {
        let config: serde_json::Value = serde_json::from_slice(config).ok()?;
        Self::deserialize(&config["config"]["Healthcheck"]).ok()
    }
}

impl Check {
    pub(crate) fn from_image(image: Option<&ImageCheck>, overrides: &ImageHealthCheck) -> Self {
        let image = image
            .filter(|_| !overrides.disabled())
            .cloned()
            .unwrap_or_default();
        let duration = |seconds: Option<i32>, nanoseconds: u64, default: u64| match (
            seconds.unwrap_or(0).unsigned_abs(),
            nanoseconds,
        ) {
            (0, 0) => Duration::from_secs(default),
            (0, nanoseconds) => Duration::from_nanos(nanoseconds).max(Duration::from_secs(1)),
            (seconds, _) => Duration::from_secs(seconds.into()),
        };
        Self {
            probe: Probe::from_command(&image.test).unwrap_or(Probe::Running),
            interval: duration(overrides.interval, image.interval, 30),
            timeout: duration(overrides.timeout, image.timeout, 30),
            start_interval: None,
            start_period: duration(overrides.start_period, image.start_period, 0),
            retries: [overrides.retries().unsigned_abs(), image.retries]
                .into_iter()
                .find(|retries| *retries > 0)
                .unwrap_or(3),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overrides_win_over_the_image_and_the_image_over_defaults() {
        let image = ImageCheck::from_config(br#"{"config": {"Healthcheck": {"Test": ["CMD", "ok"], "Interval": 7000000000, "Retries": 20}}}"#);
        let check = Check::from_image(
            image.as_ref(),
            &ImageHealthCheck {
                retries: Some(50),
                ..Default::default()
            },
        );
        assert_eq!(check.probe, Probe::Command(vec!["ok".to_owned()]));
        assert_eq!(
            (
                check.interval.as_secs(),
                check.timeout.as_secs(),
                check.retries
            ),
            (7, 30, 50)
        );

        let disabled = ImageHealthCheck {
            disabled: Some(true),
            ..Default::default()
        };
        assert_eq!(
            Check::from_image(image.as_ref(), &disabled).probe,
            Probe::Running
        );
    }
}
