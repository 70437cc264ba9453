//! The test harness: real `ctl` processes on a real containerd, and a load generator that counts failed requests.
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! script                       Python scripts on several hosts
//! hosts  registry              several hosts in network namespaces; an image registry
//! cluster  front  web          the roles on one host; a load balancer alone; the service that most tests deploy
//! client  browser  load        calls to the control plane; Chromium; requests at a constant rate
//! process  sample              child processes; the sample service
//! image  debian  binaries      container images; images of real programs; the binaries under test
//! certificate  http  ledger    test certificates; an HTTP client; a writer that reports each synced write
//! leftovers                    checks that nothing is left on the host
//! eventually                   waits with a deadline
//! ```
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
pub mod script;
pub mod web;

pub use client::Client;
pub use cluster::Cluster;
pub use eventually::eventually;
pub use hosts::{Host, Hosts};
pub use process::Process;
pub use roadstead_client::proto;
