//! Integration tests that run the core in a simulated cluster.

mod actions;
mod circuit_breaker;
mod deletions;
mod documents;
mod formats;
mod images;
mod invariants;
mod limits;
mod lost_hosts;
mod notifications;
mod older_servers;
mod pauses;
mod ports;
mod probe;
mod properties;
mod registry;
mod retirement;
mod retries;
mod scaling;
mod schedules;
mod settings;
mod strategies;
mod stuck_rollouts;
mod traffic;
mod volumes;
mod world;
