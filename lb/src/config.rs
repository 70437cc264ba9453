//! The settings of a load balancer at its start. Everything else is in the routing table.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use roadstead_http1::Limits;
use roadstead_http1::server::Settings;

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
    /// The share of the traces that begin here which are marked as sampled.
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
    /// The file that gets one line per request; none by default.
    pub access_log: Option<PathBuf>,
    /// How a line of the access log is written. Default JSON.
    pub access_log_format: AccessLogFormat,
    /// Where Prometheus may read metrics over HTTP, at `/metrics`; nowhere by default.
    pub metrics: Option<SocketAddr>,
    /// Where the zones are served, by UDP and TCP; nowhere by default.
    pub dns: Option<SocketAddr>,
    /// Gives every request trace ids. By default, those of clients pass through and none is made.
    pub traces: Option<Traces>,
    /// The most bytes of a request's head; a longer one is answered with 431, or 414 if its first line alone is
    /// longer. Default 64 KiB, as ALB.
    pub max_header_bytes: usize,
    /// The most client connections at once; further ones wait in the kernel. Default 65,536.
    pub max_connections: usize,
    /// The most connections at once of one client address, or of one IPv6 network of 64 bits; further ones are closed.
    /// Default 16,384, a quarter of all: many clients may have one proxy before them.
    pub max_connections_per_address: usize,
    /// The most requests under way at once, of which each worker has an equal share; further ones are answered with 503. Default 65,536.
    pub max_requests: usize,
    /// After this many requests a connection ends; its client is told before. Default 10,000.
    pub max_requests_per_connection: u64,
    /// After this time a connection ends; its client is told before. Default 1 h, as ALB's client keep-alive.
    pub max_connection_age: Duration,
    /// The least bytes a second that a client must send of a request's body, or read of an answer that waits for it, once it has lagged for
    /// the target timeout. Default 240; 0 allows any rate.
    pub min_client_rate: u32,
    /// How long a client may take from the end of one answer to the end of the next request's head,
    /// before its connection is closed. Default 60 s, as ALB's idle timeout.
    pub client_timeout: Duration,
    /// A client's connection that is unused for this long frees its buffers until it is used again. Default 100 ms;
    /// only tests need another value.
    pub park_after: Duration,
    /// How long a target may take to accept a connection and, over TLS, to shake hands. Default 10 s, as ALB.
    pub connect_timeout: Duration,
    /// How long nothing may move in either direction while a request is with a target; 504 after
    /// that. Default 60 s, as ALB's idle timeout.
    pub target_timeout: Duration,
    /// How long nothing may move on a connection of a TCP listener. Default 350 s, as NLB's idle timeout.
    pub tcp_timeout: Duration,
    /// How long a connection to a target is kept unused. Default 4 s: below the 5 s after which
    /// Node.js and Apache hang up.
    pub pool_timeout: Duration,
    /// The most unused connections that each worker keeps per target. Default 512.
    pub pool_size: usize,
    /// How long requests may go on after `stop`. Default 30 s.
    pub stop_timeout: Duration,
    /// How long requests and tunnels may go on beside a successor. Default 5 min, as the deregistration delay.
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
            connect_timeout: Duration::from_secs(10),
            target_timeout: Duration::from_secs(60),
            tcp_timeout: Duration::from_secs(350),
            pool_timeout: Duration::from_secs(4),
            pool_size: 512,
            stop_timeout: Duration::from_secs(30),
            handover_timeout: Duration::from_secs(300),
        }
    }
}

impl Config {
    /// Returns the limits of client connections.
    pub(crate) fn settings(&self) -> Settings {
        Settings {
            most_head_bytes: self.max_header_bytes,
            park_after: self.park_after,
            most_requests: self.max_requests_per_connection,
            max_age: self.max_connection_age,
        }
    }

    /// Returns how long clients and targets may take.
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
