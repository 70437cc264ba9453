//! The front ends: each one speaks a protocol, identifies the caller, and calls operations of the table in `api`.
//!
//! `grpc` serves `ctl` and the other roles. `http` listens on one port for `aws`, `console`, `discovery`, `oci`, `prometheus` and `terminal`.
//! Containers reach `task_metadata` through their agent. `credentials`, `json_call`, `response` and `websocket` are shared.

mod aws;
mod console;
mod credentials;
mod discovery;
#[cfg(test)]
mod golden;
pub(crate) mod grpc;
pub(crate) mod http;
pub(crate) mod json_call;
mod oci;
mod prometheus;
mod response;
mod task_metadata;
mod terminal;
mod websocket;
