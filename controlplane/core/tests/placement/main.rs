//! Where tasks go, in stories of a few hosts.

mod constraints;
mod daemons;
mod fleet;
mod host_pool;
mod network;
mod plans;
mod prefetch;
mod rebalancing;
mod releases;
mod running;
mod stateful;
mod stories;
mod subnets;
mod turns;
