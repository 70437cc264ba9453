//! Data that is too large for raft, on the disks of the servers: the blobs of images, the action log, and metrics, which `promql` queries.
//!
//! When metrics are lost, alarms lack data until new samples arrive, and tasks keep running. A store knows neither raft nor the
//! orchestrator's rules.

pub mod actions;
pub mod blobs;
pub mod metrics;
pub mod promql;
