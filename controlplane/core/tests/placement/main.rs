//! Where tasks go, in stories of a few hosts.

mod architectures;
mod cloud;
mod constraints;
mod daemons;
mod dormancy;
mod fleet;
mod gpus;
mod host_pool;
mod network;
mod plans;
mod prefetch;
mod properties;
mod rebalancing;
mod releases;
mod replicas;
mod running;
mod scale_in;
mod scale_out;
mod stateful;
mod stories;
mod subnets;
mod turns;
mod volume_fleet;
mod volume_moves;
mod volume_snapshots;
