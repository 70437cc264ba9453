//! The load balancer's raw settings, and their conversion to its configuration.

use std::net::{Ipv4Addr, Ipv6Addr, UdpSocket};
use std::path::{Path, PathBuf};

use roadstead_base::config::{self, ConfigError};
use roadstead_lb::{AccessLogFormat, Config, Traces};
use serde::{Deserialize, Serialize};

use crate::{absolute, invalid, socket_address};

pub(super) const DEFAULT_DATA_DIR: &str = "/var/lib/roadstead/lb";

/// The settings, as written.
#[derive(Debug, Default, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// Servers of the control plane; on the command line --endpoint.
    #[arg(skip)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) endpoints: Vec<String>,
    /// Serve from this table file instead of a control plane.
    ///
    /// Send SIGHUP to reload the file.
    #[arg(long, env = "ROADSTEAD_TABLE", value_name = "FILE")]
    pub(super) table: Option<PathBuf>,
    /// Data directory [default: /var/lib/roadstead/lb].
    ///
    /// Holds the node's identity and its last known good routing table.
    #[arg(long, env = "ROADSTEAD_DATA_DIR")]
    pub(super) data_dir: Option<PathBuf>,
    /// Address that all listeners bind to, or `::` for IPv4 and IPv6 [default: 0.0.0.0].
    #[arg(long, env = "ROADSTEAD_BIND", value_name = "ADDRESS")]
    pub(super) bind: Option<String>,
    /// Number of worker threads, or 0 for one per core [default: 0].
    #[arg(long, env = "ROADSTEAD_WORKERS")]
    pub(super) workers: Option<usize>,
    /// Availability zone of this load balancer.
    ///
    /// Target groups with `--cross-zone false` match it against each instance's ecs.availability-zone attribute.
    #[arg(long, env = "ROADSTEAD_ZONE")]
    pub(super) zone: Option<String>,
    /// Write an access log to this file [default: off].
    #[arg(long, env = "ROADSTEAD_ACCESS_LOG", value_name = "FILE")]
    pub(super) access_log: Option<PathBuf>,
    /// Access log format: `json` or `alb` [default: json].
    #[arg(long, env = "ROADSTEAD_ACCESS_LOG_FORMAT", value_name = "FORMAT")]
    pub(super) access_log_format: Option<String>,
    /// Serve Prometheus metrics on this address [default: off].
    ///
    /// For example, 127.0.0.1:9464. The endpoint has no authentication.
    #[arg(long, env = "ROADSTEAD_METRICS", value_name = "ADDRESS:PORT")]
    pub(super) metrics: Option<String>,
    /// Serve the zones from `ctl dns` on this address [default: off].
    ///
    /// Use a specific address of this host, such as 192.0.2.1:53.
    #[arg(long, env = "ROADSTEAD_DNS", value_name = "ADDRESS:PORT")]
    pub(super) dns: Option<String>,
    /// Enable tracing, and sample this percentage of new traces (0 to 100).
    ///
    /// Every request gets `traceparent` and `X-Amzn-Trace-Id` headers. Defaults to 100 with --otlp-endpoint. With neither flag, tracing is
    /// off.
    #[arg(long, env = "ROADSTEAD_TRACE_PERCENT", value_name = "PERCENT")]
    pub(super) trace_percent: Option<f64>,
    /// Export spans of sampled requests to this OTLP/HTTP collector [default: off].
    ///
    /// For example, `http://127.0.0.1:4318`. The path defaults to /v1/traces.
    #[arg(
        long,
        env = "ROADSTEAD_OTLP_ENDPOINT",
        hide_env_values = true,
        value_name = "URL"
    )]
    pub(super) otlp_endpoint: Option<String>,
    /// Maximum size of a request line and its headers [default: 64KiB].
    #[arg(long, env = "ROADSTEAD_MAX_HEADER", value_name = "SIZE")]
    pub(super) max_header: Option<String>,
    /// Maximum number of concurrent client connections [default: 65536].
    #[arg(long, env = "ROADSTEAD_MAX_CONNECTIONS")]
    pub(super) max_connections: Option<usize>,
    /// Maximum concurrent connections from one client address [default: 16384].
    ///
    /// Further connections are closed immediately. An IPv6 /64 prefix counts as one address.
    #[arg(long, env = "ROADSTEAD_MAX_CONNECTIONS_PER_ADDRESS")]
    pub(super) max_connections_per_address: Option<usize>,
    /// Maximum number of concurrent requests [default: 65536].
    ///
    /// Further requests get status 503.
    #[arg(long, env = "ROADSTEAD_MAX_REQUESTS")]
    pub(super) max_requests: Option<usize>,
    /// Close a client connection gracefully after this many requests [default: 10000].
    #[arg(long, env = "ROADSTEAD_MAX_REQUESTS_PER_CONNECTION")]
    pub(super) max_requests_per_connection: Option<u64>,
    /// Close a client connection gracefully at this age [default: 1h].
    #[arg(long, env = "ROADSTEAD_MAX_CONNECTION_AGE", value_name = "DURATION")]
    pub(super) max_connection_age: Option<String>,
    /// Minimum client transfer rate in bytes per second [default: 240].
    ///
    /// A request is aborted if its client falls behind this rate by more than --target-timeout. 0 allows any rate.
    #[arg(long, env = "ROADSTEAD_MIN_CLIENT_RATE", value_name = "BYTES")]
    pub(super) min_client_rate: Option<u32>,
    /// Timeout for an idle client, and for receiving request headers [default: 60s].
    #[arg(long, env = "ROADSTEAD_CLIENT_TIMEOUT", value_name = "DURATION")]
    pub(super) client_timeout: Option<String>,
    /// Timeout for connecting to a target, including TLS [default: 10s].
    #[arg(long, env = "ROADSTEAD_CONNECT_TIMEOUT", value_name = "DURATION")]
    pub(super) connect_timeout: Option<String>,
    /// Idle timeout while a target handles a request [default: 60s].
    #[arg(long, env = "ROADSTEAD_TARGET_TIMEOUT", value_name = "DURATION")]
    pub(super) target_timeout: Option<String>,
    /// Idle timeout for connections on TCP listeners [default: 350s].
    #[arg(long, env = "ROADSTEAD_TCP_TIMEOUT", value_name = "DURATION")]
    pub(super) tcp_timeout: Option<String>,
    /// How long to keep an idle connection to a target for reuse [default: 3s].
    #[arg(long, env = "ROADSTEAD_POOL_TIMEOUT", value_name = "DURATION")]
    pub(super) pool_timeout: Option<String>,
    /// Maximum idle connections per worker and target [default: 512].
    #[arg(long, env = "ROADSTEAD_POOL_SIZE")]
    pub(super) pool_size: Option<usize>,
    /// Time for requests to finish when the process is stopped [default: 30s].
    #[arg(long, env = "ROADSTEAD_STOP_TIMEOUT", value_name = "DURATION")]
    pub(super) stop_timeout: Option<String>,
    /// Time for the old process to finish requests after a handover [default: 5m].
    ///
    /// Also applies to tunnels and WebSocket connections.
    #[arg(long, env = "ROADSTEAD_HANDOVER_TIMEOUT", value_name = "DURATION")]
    pub(super) handover_timeout: Option<String>,
}

/// Returns the load balancer's data directory.
///
/// # Errors
/// Fails if the path cannot be made absolute.
pub(super) fn data_dir(settings: &Settings) -> Result<PathBuf, ConfigError> {
    let default = Path::new(DEFAULT_DATA_DIR);
    absolute("data_dir", settings.data_dir.as_deref().unwrap_or(default))
}

/// Validates the settings and builds the configuration.
///
/// # Errors
/// Returns an error that names the invalid setting.
pub(super) fn resolve(settings: Settings) -> Result<Config, ConfigError> {
    let mut config = Config {
        data_dir: data_dir(&settings)?,
        traces: traces(&settings)?,
        ..Config::default()
    };
    if let Some(text) = &settings.bind {
        config.bind = config::parse("bind", text)?;
    }
    // `::` means every address, also on a host that has since been booted without IPv6.
    if config.bind == Ipv6Addr::UNSPECIFIED && lacks_ipv6() {
        config.bind = Ipv4Addr::UNSPECIFIED.into();
    }
    if let Some(text) = &settings.access_log_format {
        config.access_log_format = access_log_format(text)?;
    }
    if let Some(text) = &settings.metrics {
        config.metrics = Some(socket_address("metrics", text, "127.0.0.1:9464")?);
    }
    if let Some(text) = &settings.dns {
        config.dns = Some(socket_address("dns", text, "192.0.2.1:53")?);
    }
    if let Some(text) = &settings.max_header {
        config.max_header_bytes = max_header(text)?;
    }
    if let Some(text) = &settings.max_connection_age {
        config.max_connection_age = config::duration("max_connection_age", text)?;
    }
    if let Some(text) = &settings.client_timeout {
        config.client_timeout = config::duration("client_timeout", text)?;
    }
    if let Some(text) = &settings.connect_timeout {
        config.connect_timeout = config::duration("connect_timeout", text)?;
    }
    if let Some(text) = &settings.target_timeout {
        config.target_timeout = config::duration("target_timeout", text)?;
    }
    if let Some(text) = &settings.tcp_timeout {
        config.tcp_timeout = config::duration("tcp_timeout", text)?;
    }
    if let Some(text) = &settings.pool_timeout {
        config.pool_timeout = config::duration("pool_timeout", text)?;
    }
    if let Some(text) = &settings.stop_timeout {
        config.stop_timeout = config::duration("stop_timeout", text)?;
    }
    if let Some(text) = &settings.handover_timeout {
        config.handover_timeout = config::duration("handover_timeout", text)?;
    }
    set(&mut config.workers, settings.workers);
    config.access_log = settings.access_log;
    set(&mut config.zone, settings.zone);
    set(&mut config.max_connections, settings.max_connections);
    set(
        &mut config.max_connections_per_address,
        settings.max_connections_per_address,
    );
    set(&mut config.max_requests, settings.max_requests);
    set(
        &mut config.max_requests_per_connection,
        settings.max_requests_per_connection,
    );
    set(&mut config.min_client_rate, settings.min_client_rate);
    set(&mut config.pool_size, settings.pool_size);
    Ok(config)
}

fn lacks_ipv6() -> bool {
    UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0))
        .is_err_and(|error| error.raw_os_error() == Some(nix::libc::EAFNOSUPPORT))
}

fn set<T>(setting: &mut T, given: Option<T>) {
    if let Some(given) = given {
        *setting = given;
    }
}

fn traces(settings: &Settings) -> Result<Option<Traces>, ConfigError> {
    if settings.trace_percent.is_none() && settings.otlp_endpoint.is_none() {
        return Ok(None);
    }
    let sample_percent = settings.trace_percent.unwrap_or(100.0);
    if !(0.0..=100.0).contains(&sample_percent) {
        let cause = "it must be between 0 and 100";
        return Err(invalid("trace_percent", sample_percent, cause));
    }
    let mut traces = Traces {
        sample_percent,
        otlp_endpoint: None,
    };
    if let Some(text) = &settings.otlp_endpoint {
        if !text.starts_with("http://") && !text.starts_with("https://") {
            let cause = "it must begin with http:// or https://";
            return Err(invalid("otlp_endpoint", text, cause));
        }
        let url = traces
            .otlp_endpoint
            .insert(config::parse("otlp_endpoint", text)?);
        if url.path() == "/" {
            url.set_path("/v1/traces");
        }
    }
    Ok(Some(traces))
}

fn access_log_format(text: &str) -> Result<AccessLogFormat, ConfigError> {
    match text {
        "json" => Ok(AccessLogFormat::Json),
        "alb" => Ok(AccessLogFormat::Alb),
        _ => Err(invalid("access_log_format", text, "it must be json or alb")),
    }
}

fn max_header(text: &str) -> Result<usize, ConfigError> {
    let bytes = config::bytes("max_header", text)?;
    usize::try_from(bytes).map_err(|cause| invalid("max_header", text, cause))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_collector_gets_the_usual_path_and_wrong_trace_settings_are_refused() {
        let resolved = |trace_percent, url: &str| {
            let settings = Settings {
                trace_percent,
                otlp_endpoint: Some(url.to_owned()),
                ..Settings::default()
            };
            match traces(&settings) {
                Ok(traces) => traces.unwrap().otlp_endpoint.unwrap().to_string(),
                Err(error) => error.to_string(),
            }
        };
        assert_eq!(resolved(None, "http://c:4318"), "http://c:4318/v1/traces");
        assert_eq!(resolved(None, "https://c/own"), "https://c/own");
        assert_eq!(
            resolved(None, "c:4318"),
            "otlp_endpoint: `c:4318` is not valid"
        );
        assert_eq!(
            resolved(Some(101.0), "http://c"),
            "trace_percent: `101` is not valid"
        );
    }

    #[test]
    fn settings_are_resolved_to_types() {
        let settings = Settings {
            bind: Some("127.0.0.1".into()),
            max_header: Some("16KiB".into()),
            pool_timeout: Some("2s".into()),
            ..Settings::default()
        };
        let config = resolve(settings).unwrap();
        assert!(config.bind.is_loopback());
        assert_eq!(config.max_header_bytes, 16 << 10);
        assert_eq!(config.pool_timeout, Duration::from_secs(2));
        assert_eq!(config.max_connections, Config::default().max_connections);
    }
}
