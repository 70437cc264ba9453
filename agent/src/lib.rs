//! Containers on one container instance.
//!
//! `session` brings the tasks that the control plane wants and takes reports back; `engine` owns the
//! tasks and loops over `plan`, which decides; `runtime` carries out, with containerd or a fake. `task`
//! is a task's state and its transitions, `records` keeps it, `report` tells it. `network`, `allocation`,
//! `health`, `volumes` and `image_retention` do what their names say, and `names` and `resolver` let tasks find each other.
//! `logger` is the process beside each container, and `init` the first one in those that ask for it.
//! `secrets` and `oci_runtime` give containers what no disk may have. `streams` brings commands, files and
//! connections of clients to containers, `usage` tells what they use, and `task_endpoint` tells containers who they are.
//! `end_notice` finds out that the host is about to end, and `cluster_registry` gets images from the servers and from neighbours.
//! `logs` reads and writes log files, and `forwarding` sends them to other log systems and to `firelens` routers.
//! `volume_jobs` snapshots, moves and restores volumes, and `fencing` stops tasks whose volumes may have failed over.
//! `peers` connects agents to each other.
//! `gpu` discovers GPUs in CDI specifications and adds them to containers.
//! `host` looks at this host and causes the faults of a drill, beside an agent that runs.

mod agent;
mod config;
pub mod diagnostics;
mod engine;
mod host;
mod image_name;
mod logs;
mod network;
mod records;
pub mod runtime;
mod session;
mod subnet;
mod task;
mod volume_jobs;
mod volumes;

pub use agent::{
    AgentError, import_image, kept_volumes, list_images, remove, remove_image, run, run_on,
};
pub use config::EndNotice;
pub use config::MetadataAccess;
pub use config::{Config, ConfigError, Containerd};
pub use host::identity::{IdentityError, container_instance_id};
pub use host::name::NameError;
pub use logs::logger::{LoggerError, container_logger};
pub use network::resolver::resolver;
pub use runtime::containerd::StoredImage;
pub use runtime::init::container_init;
pub use runtime::oci_runtime::{OciRuntimeError, is_oci_runtime, oci_runtime};
pub use subnet::{Subnet, SubnetError, SubnetTaken};
