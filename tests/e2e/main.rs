//! The end-to-end tests: real binaries on a real containerd. Each module covers one topic.
//!
//! They are one binary, so that the harness is compiled and linked once. nextest runs each test in a process and a network of its own:
//! see `isolate.sh` and `.config/nextest.toml`.

mod action_log;
mod attacks;
mod aws_clients;
mod aws_model;
mod cluster_registry;
mod compose;
mod connection_floods;
mod console;
mod container_access;
mod cpu_architectures;
mod database_guide;
mod docker_parity;
mod durability;
mod ec2_hosts;
mod ecs_definitions;
mod ecs_import;
mod fault_reports;
mod firewalls;
mod five_hosts;
mod flags_only;
#[allow(
    dead_code,
    clippy::unwrap_used,
    reason = "of the load balancer's own tests, which need more of it"
)]
#[path = "../../lb/tests/lb/harness/frames.rs"]
mod frames;
mod gpus;
mod handovers;
mod host_scaling;
mod http_clients;
mod invalid_commands;
mod leader_jobs;
mod linearizability;
mod load_balancer_guide;
mod load_balancer_monitoring;
mod maintenance;
mod manual;
mod metrics;
mod mistakes;
mod on_call;
mod operators;
mod placement;
mod power_loss;
mod project_files;
mod projects;
mod real_clients;
mod recipes;
mod regions;
mod released_data;
mod remote_registries;
mod request_smuggling;
mod rollout_interruptions;
mod rollout_strategies;
mod rollouts_under_load;
mod secrets;
mod server_failover;
mod service_scaling;
mod shared_volumes;
mod stacks;
mod start_cost;
mod state_comparison;
mod stop_reasons;
mod task_adoption;
mod task_network;
mod tutorial;
mod volume_snapshots;
mod websockets;

/// Fails the test if a step takes longer than a minute. `frames` expects this function beside it.
async fn within<F: Future>(future: F) -> F::Output {
    let ended = tokio::time::timeout(std::time::Duration::from_secs(60), future).await;
    ended.expect("it ends in time")
}
