//! The test harness: real `ctl` processes on a real containerd, and a load generator that counts failed requests.
//!
//! - `cluster` starts and kills the roles on one host, and `hosts` does so on several.
//! - `client` calls the control plane.
//! - `web` is the service that most tests deploy, and `load` sends it requests at a constant rate.
//! - `image` builds container images, and `debian` provides images of real programs.
//!
//! Nothing here retries or waits silently. Every wait has a timeout, and every failed request is classified.

pub mod binaries;
pub mod browser;
pub mod certificate;
pub mod client;
pub mod cluster;
pub mod debian;
pub mod eventually;
pub mod front;
pub mod hosts;
pub mod http;
pub mod image;
pub mod ledger;
pub mod leftovers;
pub mod load;
pub mod process;
pub mod registry;
pub mod sample;
pub mod web;

pub use client::Client;
pub use cluster::Cluster;
pub use eventually::eventually;
pub use hosts::{Host, Hosts};
pub use process::Process;
pub use roadstead_client::proto;
