//! What is too big for raft, on the disks of the servers: the blobs of images, the logs of containers, and metrics, which `promql` queries.
//!
//! When a log is lost, its lines are missing in `ctl logs`. When metrics are lost, alarms lack data until new samples come. Tasks run
//! on in both cases. A store knows neither raft nor the orchestrator's rules.

pub mod actions;
pub mod backup;
pub mod blobs;
mod logs;
pub mod metrics;
pub mod promql;

pub use logs::{LogStore, LogStream, Part};
