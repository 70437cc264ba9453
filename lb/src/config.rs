//! Startup settings of a load balancer. All other configuration is in the routing table.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use crate::clock::Limits;

/// How a line of the access log is written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum AccessLogFormat {
    /// One JSON object.
    #[default]
    Json,
    /// The fields of ALB's access log, in its order.
    Alb,
}

/// How requests are traced.
#[derive(Debug, Clone)]
pub struct Traces {
    /// The percentage of traces started here that are sampled.
    pub sample_percent: f64,
    /// The URL to which the spans of sampled requests are posted, by OTLP/HTTP.
    pub otlp_endpoint: Option<reqwest::Url>,
}

/// The settings of one load balancer.
#[derive(Debug, Clone)]
pub struct Config {
    /// Holds the node's id and the last known good table. Not used with a table file.
    pub data_dir: PathBuf,
    /// The address that every listener binds. Default `0.0.0.0`.
    pub bind: IpAddr,
    /// How many threads serve requests; 0, the default, is one per core.
    pub workers: usize,
    /// The availability zone of the load balancer; empty, the default, when that does not matter.
    pub zone: String,
    /// The access log file. Disabled by default.
    pub access_log: Option<PathBuf>,
    /// How a line of the access log is written. Default JSON.
    pub access_log_format: AccessLogFormat,
    /// The address that serves Prometheus metrics over HTTP at `/metrics`. Disabled by default.
    pub metrics: Option<SocketAddr>,
    /// The address that serves DNS zones over UDP and TCP. Disabled by default.
    pub dns: Option<SocketAddr>,
    /// Assigns trace IDs to every request. By default, client IDs pass through and none are generated.
    pub traces: Option<Traces>,
    /// The maximum size of a request head. Larger heads get 431. Default 64 KiB, as in ALB.
    pub max_header_bytes: usize,
    /// The maximum number of concurrent client connections. Further ones wait in the kernel. Default 65,536.
    pub max_connections: usize,
    /// The maximum number of concurrent connections per IPv4 address or IPv6 /64. Further ones are closed. Default
    /// 16,384, a quarter of the total, because many clients may share a proxy.
    pub max_connections_per_address: usize,
    /// The maximum number of in-flight requests, divided evenly among workers. Further ones get 503. Default 65,536.
    pub max_requests: usize,
    /// A connection is closed gracefully after this many requests. Default 10,000.
    pub max_requests_per_connection: u64,
    /// A connection is closed gracefully at this age. Default 1 h, like ALB's client keep-alive.
    pub max_connection_age: Duration,
    /// The minimum rate, in bytes per second, at which a client must send a request body or read a pending response.
    /// Enforced once the client has lagged for the target timeout. Default 240; 0 allows any rate.
    pub min_client_rate: u32,
    /// The time allowed from the end of one response to the end of the next request head, after which the connection
    /// closes. Default 60 s, like ALB's idle timeout.
    pub client_timeout: Duration,
    /// A client's connection that is unused for this long frees its buffers until it is used again. Default 100 ms;
    /// only tests need another value.
    pub park_after: Duration,
    /// A request that fails after this long at a target may have crashed it. A target that merely closed an idle connection
    /// fails sooner. Default 100 ms; only tests need another value.
    pub crash_suspect_after: Duration,
    /// The timeout for connecting to a target, including any TLS handshake. Default 10 s, as in ALB.
    pub connect_timeout: Duration,
    /// A forwarded request gets 504 after this long without traffic in either direction. Default 60 s, like ALB's idle
    /// timeout.
    pub target_timeout: Duration,
    /// The idle timeout for connections to TCP listeners. Default 350 s, as in NLB.
    pub tcp_timeout: Duration,
    /// The idle timeout for pooled target connections. Default 3 s, below the 5 s keep-alive timeout of Node.js and
    /// Apache. It also limits how long after the loss of a host a request can still be sent there.
    pub pool_timeout: Duration,
    /// The maximum number of idle connections per worker and target. Default 512.
    pub pool_size: usize,
    /// The grace period for in-flight requests after `stop`. Default 30 s.
    pub stop_timeout: Duration,
    /// The grace period for requests and tunnels after a successor takes over. Default 5 min, like the deregistration
    /// delay.
    pub handover_timeout: Duration,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            data_dir: PathBuf::from("/var/lib/roadstead/lb"),
            bind: IpAddr::V4(Ipv4Addr::UNSPECIFIED),
            workers: 0,
            zone: String::new(),
            access_log: None,
            access_log_format: AccessLogFormat::default(),
            metrics: None,
            dns: None,
            traces: None,
            max_header_bytes: 64 * 1024,
            max_connections: 65_536,
            max_connections_per_address: 16_384,
            max_requests: 65_536,
            max_requests_per_connection: 10_000,
            max_connection_age: Duration::from_secs(3600),
            min_client_rate: 240,
            client_timeout: Duration::from_secs(60),
            park_after: Duration::from_millis(100),
            crash_suspect_after: Duration::from_millis(100),
            connect_timeout: Duration::from_secs(10),
            target_timeout: Duration::from_secs(60),
            tcp_timeout: Duration::from_secs(350),
            pool_timeout: Duration::from_secs(3),
            pool_size: 512,
            stop_timeout: Duration::from_secs(30),
            handover_timeout: Duration::from_secs(300),
        }
    }
}

impl Config {
    /// Returns the client and target timeouts.
    pub(crate) fn limits(&self) -> Limits {
        Limits {
            idle: self.client_timeout,
            silence: self.target_timeout,
            least_rate: self.min_client_rate,
        }
    }

    /// Returns how many workers to start, at least one.
    pub(crate) fn worker_count(&self) -> usize {
        match self.workers {
            0 => std::thread::available_parallelism().map_or(1, usize::from),
            workers => workers,
        }
    }
}
