//! A target group of a table: its targets, how they are picked, and how they are probed.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU32;
use std::time::Duration;

use roadstead_proto::lb;

use super::{QueuePolicy, Stickiness, TableError, instant_of, port};
use crate::balance::Algorithm;
use crate::health::{HealthCheck, ProbeKind};
use crate::protocol::{Protocol, Transport};
use crate::proxy_protocol::ProxyProtocol;

#[derive(Debug)]
pub(crate) struct GroupDraft {
    pub(crate) arn: String,
    /// `None`: every target counts as healthy.
    pub(crate) health_check: Option<HealthCheck>,
    pub(crate) deployment: String,
    pub(crate) targets: Vec<TargetDraft>,
    pub(crate) algorithm: Algorithm,
    pub(crate) slow_start: Option<Duration>,
    pub(crate) stickiness: Option<Stickiness>,
    /// How many requests each target gets at once; `None`: any number.
    pub(crate) requests_per_target: Option<NonZeroU32>,
    pub(crate) prefers_own_zone: bool,
    pub(crate) remote: bool,
    pub(crate) failover: Option<String>,
    pub(crate) waiting: QueuePolicy,
    pub(crate) protocol_version: ProtocolVersion,
    pub(crate) transport: Transport,
    pub(crate) proxy_protocol: Option<ProxyProtocol>,
    pub(crate) rollout: Option<Box<Rollout>>,
    pub(crate) is_watched: bool,
}

/// How a group divides its clients between two versions of its service.
#[derive(Debug)]
pub(crate) struct Rollout {
    pub(crate) settings: lb::Rollout,
    /// Whether each of the group's targets has the new version.
    pub(crate) is_new: Vec<bool>,
    pub(crate) health_path: Option<String>,
}

/// The application protocol of a group's targets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProtocolVersion {
    Http1,
    Http2,
    /// gRPC calls over HTTP/2.
    Grpc,
}

impl ProtocolVersion {
    pub(crate) fn protocol(self) -> Protocol {
        match self {
            Self::Http1 => Protocol::Http1,
            Self::Http2 | Self::Grpc => Protocol::Http2,
        }
    }
}

#[derive(Debug)]
pub(crate) struct TargetDraft {
    pub(crate) id: String,
    pub(crate) address: SocketAddr,
    pub(crate) health_check_port: Option<u16>,
    /// Milliseconds since the epoch by which a draining target's requests must have ended.
    pub(crate) draining_until: Option<i64>,
    /// The agent on the target's host is unresponsive.
    pub(crate) suspect: bool,
    pub(crate) udp_port: Option<u16>,
    /// Empty when it is not known.
    pub(crate) zone: String,
    /// The deployment of its task; empty when that is not known.
    pub(crate) deployment: String,
    /// Replaces the group's check.
    pub(crate) health_check: Option<HealthCheck>,
}

pub(super) fn read(group: &lb::TargetGroup) -> Result<GroupDraft, TableError> {
    let arn = &group.target_group_arn;
    let mut ids = BTreeSet::new();
    let mut targets = Vec::with_capacity(group.targets.len());
    for target in &group.targets {
        if !ids.insert(&target.target_id) {
            return Err(TableError::TargetTwice {
                group: arn.clone(),
                target: target.target_id.clone(),
            });
        }
        let address = target.address.parse::<IpAddr>().ok().zip(port(target.port));
        let address = address.ok_or_else(|| TableError::Address {
            group: arn.clone(),
            target: target.target_id.clone(),
            address: target.address.clone(),
            port: target.port,
        })?;
        let own_check = target.health_check.as_ref();
        targets.push(TargetDraft {
            health_check: own_check
                .map(|check| read_check(group, check))
                .transpose()?,
            id: target.target_id.clone(),
            address: address.into(),
            health_check_port: port(target.health_check_port),
            draining_until: target.draining.then_some(target.drain_deadline),
            suspect: target.suspect,
            udp_port: super::port(target.udp_port),
            zone: target.zone.clone(),
            deployment: target.deployment.clone(),
        });
    }
    let check = group.health_check.as_ref();
    let health_check = check.map(|check| read_check(group, check)).transpose()?;
    let rollout = group.rollout.clone().map(|settings| Rollout {
        settings,
        is_new: targets
            .iter()
            .map(|target| target.deployment == group.deployment)
            .collect(),
        health_path: health_check
            .as_ref()
            .and_then(|check| Some(check.path.split('?').next()?.to_owned())),
    });
    Ok(GroupDraft {
        arn: arn.clone(),
        health_check,
        rollout: rollout.map(Box::new),
        is_watched: group.is_watched,
        deployment: group.deployment.clone(),
        targets,
        algorithm: read_algorithm(group)?,
        slow_start: seconds(group.slow_start_seconds),
        stickiness: group.stickiness.as_ref().and_then(read_stickiness),
        protocol_version: read_protocol_version(group)?,
        transport: read_transport(group)?,
        proxy_protocol: match group.proxy_protocol_version {
            0 => None,
            1 => Some(ProxyProtocol::V1),
            2 => Some(ProxyProtocol::V2),
            version => {
                return Err(TableError::ProxyProtocol {
                    group: arn.clone(),
                    version,
                });
            }
        },
        requests_per_target: NonZeroU32::new(group.requests_per_target),
        prefers_own_zone: group.prefers_own_zone,
        remote: group.remote,
        failover: Some(group.failover_arn.clone()).filter(|arn| !arn.is_empty()),
        waiting: QueuePolicy {
            max: usize::try_from(group.waiting).unwrap_or(usize::MAX),
            max_wait: seconds(group.waiting_seconds),
            paused_until: (group.paused_until > 0).then(|| instant_of(group.paused_until)),
        },
    })
}

fn read_algorithm(group: &lb::TargetGroup) -> Result<Algorithm, TableError> {
    match group.algorithm.as_str() {
        "" | "round_robin" => Ok(Algorithm::RoundRobin),
        "least_outstanding_requests" => Ok(Algorithm::LeastOutstandingRequests),
        "weighted_random" => Ok(Algorithm::WeightedRandom),
        other => Err(TableError::Algorithm {
            group: group.target_group_arn.clone(),
            algorithm: other.to_owned(),
        }),
    }
}

fn read_protocol_version(group: &lb::TargetGroup) -> Result<ProtocolVersion, TableError> {
    match group.protocol_version.as_str() {
        "" | "HTTP1" => Ok(ProtocolVersion::Http1),
        "HTTP2" => Ok(ProtocolVersion::Http2),
        "GRPC" => Ok(ProtocolVersion::Grpc),
        other => Err(TableError::ProtocolVersion {
            group: group.target_group_arn.clone(),
            version: other.to_owned(),
        }),
    }
}

fn read_transport(group: &lb::TargetGroup) -> Result<Transport, TableError> {
    match group.protocol.as_str() {
        "" | "HTTP" | "TCP" => Ok(Transport::Plain),
        "HTTPS" => Ok(Transport::Tls),
        other => Err(TableError::TargetProtocol {
            group: group.target_group_arn.clone(),
            protocol: other.to_owned(),
        }),
    }
}

fn read_stickiness(stickiness: &lb::Stickiness) -> Option<Stickiness> {
    let duration = seconds(stickiness.seconds)?;
    Some(match stickiness.application_cookie.as_str() {
        "" => Stickiness::LoadBalancer(duration),
        name => Stickiness::Application {
            name: name.to_owned(),
            duration,
        },
    })
}

fn seconds(seconds: u32) -> Option<Duration> {
    (seconds > 0).then(|| Duration::from_secs(seconds.into()))
}

/// Returns the probe kind and transport, which default to those used for requests.
fn read_probe_kind(
    group: &lb::TargetGroup,
    check: &lb::HealthCheck,
) -> Result<(ProbeKind, Transport), TableError> {
    let of_group = read_transport(group)?;
    let transport = match (check.protocol.as_str(), group.protocol.as_str()) {
        ("TCP", _) | ("", "TCP") => return Ok((ProbeKind::Connection, Transport::Plain)),
        ("", _) => of_group,
        ("HTTP", _) => Transport::Plain,
        ("HTTPS", _) => Transport::Tls,
        (other, _) => {
            return Err(TableError::CheckProtocol {
                group: group.target_group_arn.clone(),
                protocol: other.to_owned(),
            });
        }
    };
    // If requests use plaintext, the TLS endpoint is a different server, so assume HTTP/1.1.
    if transport == Transport::Tls && transport != of_group {
        return Ok((ProbeKind::Http1, transport));
    }
    let question = match read_protocol_version(group)? {
        ProtocolVersion::Http1 => ProbeKind::Http1,
        ProtocolVersion::Http2 => ProbeKind::Http2,
        ProtocolVersion::Grpc => ProbeKind::Grpc,
    };
    Ok((question, transport))
}

/// Zero and empty values stand for ELB's defaults.
fn read_check(group: &lb::TargetGroup, check: &lb::HealthCheck) -> Result<HealthCheck, TableError> {
    let arn = &group.target_group_arn;
    let (question, transport) = read_probe_kind(group, check)?;
    let is_call = question == ProbeKind::Grpc;
    let (codes, usual) = if is_call {
        (0..=99, 12)
    } else {
        (100..=999, 200)
    };
    // The defaults of NLB and ALB.
    let usual_timeout = if question == ProbeKind::Connection {
        10
    } else {
        5
    };
    let or = |value: u32, default: u32| if value == 0 { default } else { value };
    let code = |code: u32| match u16::try_from(code) {
        Ok(valid) if codes.contains(&valid) => Ok(valid),
        Ok(_) | Err(_) => Err(TableError::SuccessCode {
            group: arn.clone(),
            code,
        }),
    };
    let mut success_codes = Vec::with_capacity(check.success_codes.len());
    for range in &check.success_codes {
        success_codes.push(code(range.from)?..=code(range.to)?);
    }
    if success_codes.is_empty() {
        success_codes.push(usual..=usual);
    }
    let path = match check.path.as_str() {
        "" if is_call => "/AWS.ALB/healthcheck",
        "" => "/",
        path => path,
    };
    Ok(HealthCheck {
        question,
        transport,
        path: path.to_owned(),
        host: Some(check.host.clone()).filter(|host| !host.is_empty()),
        interval: Duration::from_secs(or(check.interval_seconds, 30).into()),
        timeout: Duration::from_secs(or(check.timeout_seconds, usual_timeout).into()),
        healthy_threshold: or(check.healthy_threshold, 5),
        unhealthy_threshold: or(check.unhealthy_threshold, 2),
        success_codes,
        suspect: false,
        port: None,
    })
}
