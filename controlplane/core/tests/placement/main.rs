//! Where tasks go, in stories of a few hosts.

mod constraints;
mod daemons;
mod fleet;
mod plans;
mod rebalancing;
mod stories;
