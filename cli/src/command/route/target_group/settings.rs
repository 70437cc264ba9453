//! Command-line flags for a target group's health checks, balancing and draining.

use clap::ValueEnum;
use roadstead_base::config;
use roadstead_base::error::Error;
use roadstead_client::proto::elb::{
    CreateTargetGroupRequest, Matcher, ModifyTargetGroupRequest, TargetGroupAttribute,
};

/// Target group settings; omitted ones keep ELB's default or their current value.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Settings {
    /// Path, or gRPC method, that health checks request.
    ///
    /// The default is `/`, or `/AWS.ALB/healthcheck` for a GRPC group.
    #[arg(long, value_name = "PATH")]
    health_check_path: Option<String>,
    /// Seconds between health checks, from 5 to 300 [default: 30].
    #[arg(long, value_name = "SECONDS", value_parser = config::seconds)]
    health_check_interval: Option<i32>,
    /// Seconds to wait for a health check response, from 2 to 120.
    ///
    /// The default is 5, or 10 for a TCP group.
    #[arg(long, value_name = "SECONDS", value_parser = config::seconds)]
    health_check_timeout: Option<i32>,
    /// Consecutive successes that make a target healthy, from 2 to 10 [default: 5].
    ///
    /// This applies to unhealthy targets. A new target is healthy after one success.
    #[arg(long, value_name = "COUNT")]
    healthy_threshold: Option<i32>,
    /// Consecutive failures that make a target unhealthy, from 2 to 10 [default: 2].
    #[arg(long, value_name = "COUNT")]
    unhealthy_threshold: Option<i32>,
    /// HTTP status codes that pass a health check [default: 200].
    ///
    /// Use one code, a list such as 200,202 or a range such as 200-299. Codes must be from 200 to 499.
    #[arg(long, value_name = "CODES")]
    matcher: Option<String>,
    /// Status codes that pass a gRPC health check [default: 12].
    ///
    /// Use one code, a list such as 0,12 or a range such as 0-99. Code 12 means that the method is not implemented.
    #[arg(long, value_name = "CODES", conflicts_with = "matcher")]
    grpc_matcher: Option<String>,
    /// Health check protocol: HTTP, HTTPS or TCP [default: same as requests].
    ///
    /// A TCP check only opens a connection.
    #[arg(long, value_name = "PROTOCOL")]
    health_check_protocol: Option<String>,
    /// Seconds that a draining target has to finish its requests [default: 300].
    ///
    /// The maximum is 3600.
    #[arg(long, value_name = "SECONDS", value_parser = config::seconds)]
    deregistration_delay: Option<i32>,
    /// Balancing algorithm [default: round_robin].
    ///
    /// Use round_robin, least_outstanding_requests or weighted_random.
    #[arg(long, value_name = "NAME")]
    algorithm: Option<String>,
    /// Seconds over which a new target ramps up to its full share [default: 0].
    ///
    /// Use 30 to 900, or 0 to turn slow start off. Slow start requires the round_robin algorithm.
    #[arg(long, value_name = "SECONDS", value_parser = config::seconds)]
    slow_start: Option<i32>,
    /// Keep each client on the same target for this long, such as 1h [default: off].
    ///
    /// The maximum is 7d. Use `off` to turn stickiness off.
    #[arg(long, value_name = "DURATION")]
    stickiness: Option<String>,
    /// Keep a client on its target only while it sends this application cookie.
    #[arg(long, value_name = "NAME", requires = "stickiness")]
    stickiness_cookie: Option<String>,
    /// Maximum concurrent requests to each target [default: 0, unlimited].
    ///
    /// Each load balancer process enforces the limit independently.
    #[arg(long, value_name = "COUNT")]
    requests_per_target: Option<u32>,
    /// How long a request waits for a ready target with capacity [default: 0s].
    ///
    /// Use a duration such as 10s, up to 300s. With 0s, requests do not wait.
    #[arg(long, value_name = "DURATION")]
    wait: Option<String>,
    /// Maximum queued requests per load balancer process [default: 1000].
    ///
    /// Further requests get status 503.
    #[arg(long, value_name = "COUNT")]
    max_waiting: Option<u32>,
    /// Route requests to targets in all availability zones [default: true].
    ///
    /// With `false`, a load balancer uses only the targets in its own zone, unless that zone has no healthy target.
    #[arg(long, value_name = "BOOL")]
    cross_zone: Option<bool>,
    /// PROXY protocol header to send to the targets of a TCP group [default: off].
    #[arg(long, value_name = "VERSION")]
    proxy_protocol: Option<ProxyProtocol>,
    /// Use another region's listeners as targets (comma-separated).
    ///
    /// Pass '' to remove all remote targets.
    #[arg(long, value_name = "ADDRESS:PORT")]
    remote: Option<String>,
    /// Host header for health checks [default: the target's address].
    #[arg(long, value_name = "NAME")]
    health_check_host: Option<String>,
    /// Name of the group to fail over to when this group has no healthy target.
    ///
    /// Pass '' to turn failover off.
    #[arg(long, value_name = "TARGET_GROUP")]
    failover: Option<String>,
}

/// PROXY protocol versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum ProxyProtocol {
    V1,
    V2,
    Off,
}

impl Settings {
    /// Returns the attributes that were given.
    fn attributes(&self) -> Result<Vec<TargetGroupAttribute>, Error> {
        let number = |number: Option<i32>| number.map(|number| number.to_string());
        let count = |count: Option<u32>| count.map(|count| count.to_string());
        let wait = self
            .wait
            .as_deref()
            .map(|text| config::whole_seconds("wait", text));
        let wait = wait.transpose()?.map(|seconds| seconds.to_string());
        let mut given = vec![
            (
                "deregistration_delay.timeout_seconds",
                number(self.deregistration_delay),
            ),
            ("load_balancing.algorithm.type", self.algorithm.clone()),
            ("slow_start.duration_seconds", number(self.slow_start)),
            (
                "roadstead.capacity.requests_per_target",
                count(self.requests_per_target),
            ),
            (
                "load_balancing.cross_zone.enabled",
                self.cross_zone.map(|on| on.to_string()),
            ),
            ("roadstead.capacity.waiting", count(self.max_waiting)),
            ("roadstead.capacity.waiting_seconds", wait),
            ("roadstead.remote.addresses", self.remote.clone()),
            (
                "roadstead.health_check.host",
                self.health_check_host.clone(),
            ),
            ("roadstead.failover.target_group", self.failover.clone()),
        ];
        if let Some(chosen) = self.proxy_protocol {
            let keys = [
                ("roadstead.proxy_protocol_v1.enabled", ProxyProtocol::V1),
                ("proxy_protocol_v2.enabled", ProxyProtocol::V2),
            ];
            given.extend(keys.map(|(key, version)| (key, Some((version == chosen).to_string()))));
        }
        match (self.stickiness.as_deref(), &self.stickiness_cookie) {
            (None, _) => {}
            (Some("off"), _) => given.push(("stickiness.enabled", Some("false".to_owned()))),
            (Some(text), cookie) => {
                let seconds = config::whole_seconds("stickiness", text)?.to_string();
                let (kind, duration) = match cookie {
                    Some(_) => ("app_cookie", "stickiness.app_cookie.duration_seconds"),
                    None => ("lb_cookie", "stickiness.lb_cookie.duration_seconds"),
                };
                given.extend([
                    ("stickiness.enabled", Some("true".to_owned())),
                    ("stickiness.type", Some(kind.to_owned())),
                    (duration, Some(seconds)),
                    ("stickiness.app_cookie.cookie_name", cookie.clone()),
                ]);
            }
        }
        let given = given.into_iter().filter(|(_, value)| value.is_some());
        Ok(given
            .map(|(key, value)| TargetGroupAttribute {
                key: Some(key.to_owned()),
                value,
            })
            .collect())
    }
}

pub(super) fn create_request(
    name: String,
    protocol: &str,
    protocol_version: Option<String>,
    settings: Settings,
) -> Result<CreateTargetGroupRequest, Error> {
    let attributes = settings.attributes()?;
    Ok(CreateTargetGroupRequest {
        name: Some(name),
        protocol: Some(protocol.to_owned()),
        health_check_path: settings.health_check_path,
        health_check_interval_seconds: settings.health_check_interval,
        health_check_timeout_seconds: settings.health_check_timeout,
        healthy_threshold_count: settings.healthy_threshold,
        unhealthy_threshold_count: settings.unhealthy_threshold,
        matcher: matcher(settings.matcher, settings.grpc_matcher),
        health_check_protocol: settings.health_check_protocol,
        attributes,
        protocol_version,
        ..CreateTargetGroupRequest::default()
    })
}

/// Builds a modify request. The caller must set the target group's ARN.
pub(super) fn modify_request(settings: Settings) -> Result<ModifyTargetGroupRequest, Error> {
    let attributes = settings.attributes()?;
    let request = ModifyTargetGroupRequest {
        target_group_arn: None,
        health_check_path: settings.health_check_path,
        health_check_interval_seconds: settings.health_check_interval,
        health_check_timeout_seconds: settings.health_check_timeout,
        healthy_threshold_count: settings.healthy_threshold,
        unhealthy_threshold_count: settings.unhealthy_threshold,
        matcher: matcher(settings.matcher, settings.grpc_matcher),
        health_check_protocol: settings.health_check_protocol,
        attributes,
        ..ModifyTargetGroupRequest::default()
    };
    if request == ModifyTargetGroupRequest::default() {
        return Err(Error::InvalidInput(
            "nothing to update: specify an option such as --health-check-path, --algorithm, --stickiness or --wait"
                .to_owned(),
        ));
    }
    Ok(request)
}

fn matcher(http_code: Option<String>, grpc_code: Option<String>) -> Option<Matcher> {
    let given = http_code.is_some() || grpc_code.is_some();
    given.then_some(Matcher {
        http_code,
        grpc_code,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn given(settings: &Settings) -> Vec<(String, String)> {
        let attributes = settings.attributes().unwrap().into_iter();
        let pairs = attributes.filter_map(|attribute| Some((attribute.key?, attribute.value?)));
        pairs.collect()
    }

    #[test]
    fn only_attributes_that_were_given_are_sent() {
        assert_eq!(given(&Settings::default()), []);
        let settings = Settings {
            algorithm: Some("weighted_random".into()),
            slow_start: Some(0),
            ..Settings::default()
        };
        let keys = given(&settings).into_iter().map(|(key, _)| key);
        let expected = [
            "load_balancing.algorithm.type",
            "slow_start.duration_seconds",
        ];
        assert!(keys.eq(expected));
    }

    #[test]
    fn a_change_of_nothing_is_refused() {
        let nothing = modify_request(Settings::default());
        let error = nothing.unwrap_err().to_string();
        assert!(error.starts_with("nothing to update"), "{error}");
        let changes = [
            Settings {
                grpc_matcher: Some("0".into()),
                ..Settings::default()
            },
            Settings {
                max_waiting: Some(0),
                ..Settings::default()
            },
        ];
        for settings in changes {
            modify_request(settings).unwrap();
        }
    }

    #[test]
    fn stickiness_is_a_duration_by_either_cookie_or_off() {
        let sticky = |text: &str, cookie: Option<&str>| {
            given(&Settings {
                stickiness: Some(text.into()),
                stickiness_cookie: cookie.map(str::to_owned),
                ..Settings::default()
            })
        };
        let pair = |key: &str, value: &str| (key.to_owned(), value.to_owned());
        assert_eq!(sticky("off", None), [pair("stickiness.enabled", "false")]);
        let own = pair("stickiness.lb_cookie.duration_seconds", "3600");
        assert!(sticky("1h", None).contains(&own));
        let application = sticky("30s", Some("SESSION"));
        let cookie = pair("stickiness.app_cookie.cookie_name", "SESSION");
        assert!(application.contains(&pair("stickiness.type", "app_cookie")));
        assert!(application.contains(&cookie));
        let settings = Settings {
            stickiness: Some("long".into()),
            ..Settings::default()
        };
        assert!(settings.attributes().is_err());
    }
}
