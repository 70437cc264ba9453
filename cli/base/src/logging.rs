//! Logging setup. Logs go to standard error, leaving standard output for command results.

use std::io::{self, IsTerminal as _};

use tracing_subscriber::filter::{FilterExt as _, LevelFilter, Targets, filter_fn};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{Layer as _, fmt};

use crate::config::{self, ConfigError};
pub use tracing_subscriber::filter::LevelFilter as Level;

/// Starts logging at `level`, or as `ROADSTEAD_LOG` says (`debug`, `warn,roadstead_agent=trace`).
///
/// # Errors
/// Fails when `ROADSTEAD_LOG` is not of that form.
pub fn start(level: LevelFilter) -> Result<(), ConfigError> {
    let custom = std::env::var("ROADSTEAD_LOG")
        .ok()
        .filter(|text| !text.is_empty());
    let is_custom = custom.is_some();
    let filter = match custom {
        Some(text) => config::parse::<Targets>("ROADSTEAD_LOG", &text)?,
        // openraft logs every vote and heartbeat at `info` and every failed one as an error, 14 times a second while a
        // member is down. Hide these by default. The server itself logs an unreachable member once.
        None => Targets::new()
            .with_default(level)
            // h2 warns about frames that any load balancer client can send, such as unsolicited acknowledgements.
            .with_target("h2", level.min(LevelFilter::ERROR))
            .with_target("openraft", level.min(LevelFilter::WARN))
            .with_target("openraft::replication", LevelFilter::OFF)
            .with_target(
                "openraft::engine::handler::replication_handler",
                LevelFilter::OFF,
            ),
    };
    let filter = filter.and(filter_fn(move |event| {
        is_custom || !is_failed_raft_call(event)
    }));
    let layer = fmt::layer()
        .with_writer(io::stderr)
        .with_ansi(io::stderr().is_terminal());
    tracing_subscriber::registry()
        .with(layer.with_filter(filter))
        .init();
    Ok(())
}

/// openraft logs such an error for every read while a server is down. Its fatal errors come from the same module, but name no peer.
fn is_failed_raft_call(event: &tracing::Metadata<'_>) -> bool {
    let has = |name| event.fields().field(name).is_some();
    event.target() == "openraft::core::raft_core" && has("target") && has("error")
}
