//! Runs the containers of one host.
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! agent                       wiring
//! session                     the connection to the control plane: desired tasks, reports, streams and task metadata
//! diagnostics                 `ctl doctor`, `ctl drill` and a restored control plane's questions about this host
//! engine                      the loop that owns the tasks, its planner, and eviction
//! volume_jobs                 snapshots, moves and fencing
//! runtime                     containerd: images, the OCI specification, secrets and GPUs
//! logs                        writes, reads and forwards container logs
//! network  volumes            links, firewall, DNS and connections between agents; volume directories
//! host  records               the machine, its identity, EC2 and shutdown; the task records on disk
//! config                      settings
//! task  image_name  subnet    a task's state, health and transitions; other plain types
//! file  route_table  thread   errors of file operations; the kernel's IPv4 routes; dedicated threads
//! ```

mod agent;
mod config;
pub mod diagnostics;
mod engine;
mod file;
mod host;
mod image_name;
mod logs;
mod network;
mod records;
mod route_table;
pub mod runtime;
mod session;
mod subnet;
mod task;
mod thread;
mod volume_jobs;
mod volumes;

pub use agent::{AgentError, import_image, kept_volumes, list_images, remove, remove_image, run};
pub use config::MetadataAccess;
pub use config::TerminationNotice;
pub use config::{Config, ConfigError, Containerd};
pub use host::identity::{IdentityError, container_instance_id};
pub use host::name::NameError;
pub use network::resolver::resolver;
pub use roadstead_logger::container_logger;
pub use runtime::containerd::StoredImage;
pub use runtime::init::container_init;
pub use runtime::oci_runtime::{OciRuntimeError, is_oci_runtime, oci_runtime};
pub use subnet::{Subnet, SubnetError, SubnetTaken};
