//! Target groups: targets that serve the same thing, and how they are probed.

mod capacity;
mod elsewhere;
mod protocol;
mod stickiness;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::id::TargetGroupName;
use crate::{Exception, Rejection};
pub use capacity::Capacity;
pub use elsewhere::ExternalTargets;
pub use protocol::{HealthCheckProtocol, ProtocolVersion, ProxyProtocol, TargetProtocol};
pub(super) use stickiness::MAX_STICKINESS;
pub use stickiness::Stickiness;
const MAX_CODE_RANGES: usize = 20;

/// How targets are probed. Times are seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetHealthCheck {
    #[serde(default)]
    pub protocol: HealthCheckProtocol,
    pub path: String,
    pub interval: u32,
    pub timeout: u32,
    pub healthy_threshold: u32,
    pub unhealthy_threshold: u32,
    /// Inclusive ranges of status codes that count as success. For gRPC health checks, these are gRPC codes.
    pub success_codes: Vec<(u16, u16)>,
}

/// How requests are spread over the targets of a group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Algorithm {
    #[default]
    RoundRobin,
    LeastOutstandingRequests,
    WeightedRandom,
}

impl Algorithm {
    pub const ALL: [Self; 3] = [
        Self::RoundRobin,
        Self::LeastOutstandingRequests,
        Self::WeightedRandom,
    ];

    /// Returns ELB's name for the algorithm.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// A target group's user-specified configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetGroupSpec {
    #[serde(default)]
    pub protocol: TargetProtocol,
    #[serde(default)]
    pub proxy_protocol: ProxyProtocol,
    #[serde(default)]
    pub protocol_version: ProtocolVersion,
    pub health_check: TargetHealthCheck,
    /// Seconds that in-flight requests have to finish after a target is deregistered.
    pub deregistration_delay: u32,
    #[serde(default)]
    pub algorithm: Algorithm,
    /// Seconds over which a new target's share of traffic ramps up. 0 disables slow start.
    #[serde(default)]
    pub slow_start: u32,
    #[serde(default)]
    pub stickiness: Stickiness,
    #[serde(default)]
    pub capacity: Capacity,
    /// A load balancer sends requests to its own availability zone as long as a target is healthy there.
    #[serde(default)]
    pub prefers_own_zone: bool,
    #[serde(default)]
    pub declared: DeclaredTargetSettings,
    #[serde(default)]
    pub elsewhere: ExternalTargets,
}

/// The ports, VPC and target type that AWS's clients declare. Traffic goes to each task's own port.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeclaredTargetSettings {
    pub port: Option<u16>,
    pub vpc: Option<String>,
    /// `instance` or `ip`.
    pub target_type: Option<String>,
    #[serde(default)]
    pub health_check_port: Option<u16>,
    /// Attribute values that behave like the default, and are stored so that they read back.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub attributes: BTreeMap<String, String>,
}

impl DeclaredTargetSettings {
    /// Returns the container port for health checks. The group's own port stands for each target's traffic port.
    #[must_use]
    pub fn separate_health_check_port(&self) -> Option<u16> {
        self.health_check_port
            .filter(|port| Some(*port) != self.port)
    }
}

/// Targets that serve the same thing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetGroup {
    pub name: TargetGroupName,
    pub spec: TargetGroupSpec,
    #[serde(default)]
    pub tags: Vec<(String, String)>,
}

impl TargetGroup {
    /// Returns how long in-flight requests have to finish after a target is deregistered.
    #[must_use]
    pub fn deregistration_delay(&self) -> Duration {
        Duration::from_secs(u64::from(self.spec.deregistration_delay))
    }
}

impl TargetGroupSpec {
    pub(crate) fn has_settings_that_udp_ignores(&self) -> bool {
        self.protocol.has_udp()
            && (self.algorithm != Algorithm::RoundRobin
                || self.slow_start > 0
                || self.prefers_own_zone
                || self.capacity != Capacity::default())
    }

    /// Validates the spec.
    ///
    /// # Errors
    /// Reports the first invalid value.
    pub fn check(&self) -> Result<(), Rejection> {
        let check = &self.health_check;
        let within = |name: &str, value: u32, min: u32, max: u32| {
            if (min..=max).contains(&value) {
                return Ok(());
            }
            Err(Rejection::validation(format!(
                "{name} must be {min} to {max}, not {value}"
            )))
        };
        if !check.path.starts_with('/')
            || check.path.len() > 1024
            || check.path.contains(char::is_whitespace)
        {
            return Err(Rejection::validation(
                "healthCheckPath must begin with / and have at most 1024 characters",
            ));
        }
        within("healthCheckIntervalSeconds", check.interval, 5, 300)?;
        within("healthCheckTimeoutSeconds", check.timeout, 2, 120)?;
        within("healthyThresholdCount", check.healthy_threshold, 2, 10)?;
        within("unhealthyThresholdCount", check.unhealthy_threshold, 2, 10)?;
        within(
            "deregistration_delay.timeout_seconds",
            self.deregistration_delay,
            0,
            3600,
        )?;
        self.check_slow_start()?;
        if !self.protocol.is_http() && self.stickiness.enabled {
            return Err(Rejection::validation(
                "stickiness.enabled applies only to target groups of protocol HTTP or HTTPS: there are no cookies in TCP",
            ));
        }
        if self.proxy_protocol != ProxyProtocol::Off && self.protocol != TargetProtocol::Tcp {
            return Err(Rejection::validation(
                "proxy_protocol_v2.enabled and roadstead.proxy_protocol_v1.enabled apply only to target groups of protocol TCP",
            ));
        }
        self.stickiness.check()?;
        self.capacity.check()?;
        let (matcher, min, max) = if self.uses_grpc_health_check() {
            ("grpcCode", 0, 99)
        } else {
            ("httpCode", 200, 499)
        };
        let ordered =
            |(from, to): &(u16, u16)| (min..=max).contains(from) && from <= to && *to <= max;
        if check.success_codes.len() > MAX_CODE_RANGES {
            return Err(Rejection::validation(format!(
                "matcher.{matcher} must name at most {MAX_CODE_RANGES} codes or ranges"
            )));
        }
        if check.success_codes.is_empty() || !check.success_codes.iter().all(ordered) {
            return Err(Rejection::validation(format!(
                "matcher.{matcher} must name codes from {min} to {max}"
            )));
        }
        Ok(())
    }

    /// Returns whether health checks use gRPC.
    #[must_use]
    pub fn uses_grpc_health_check(&self) -> bool {
        self.protocol_version == ProtocolVersion::Grpc
            && match self.health_check.protocol {
                HealthCheckProtocol::Http => true,
                // If targets serve gRPC in plaintext, their HTTPS endpoint is something else.
                HealthCheckProtocol::Https => self.protocol == TargetProtocol::Https,
                HealthCheckProtocol::Tcp => false,
            }
    }
}

impl TargetGroupSpec {
    fn check_slow_start(&self) -> Result<(), Rejection> {
        if !matches!(self.slow_start, 0 | 30..=900) {
            return Err(Rejection::validation(format!(
                "slow_start.duration_seconds must be 0 or 30 to 900, not {}",
                self.slow_start
            )));
        }
        if self.slow_start > 0 && self.algorithm != Algorithm::RoundRobin {
            return Err(Rejection::validation(format!(
                "slow_start.duration_seconds works only with the algorithm round_robin, not with {}",
                self.algorithm.name()
            )));
        }
        Ok(())
    }
}

pub(crate) fn group_not_found(name: &TargetGroupName) -> Rejection {
    Rejection::new(
        Exception::TargetGroupNotFound,
        format!("Target group '{name}' not found"),
    )
}
