//! A deterministic, single-threaded simulation of a whole cluster. The core, control loops and sessions are real.
//! Agents, load balancers, the network, the clock and the log are simulated.
//!
//! The seed determines the entire run. `ROADSTEAD_SEED=17` runs one seed and prints its full trace.
//! `ROADSTEAD_SEED=201-1000` runs a range that CI does not cover. See docs/design/0009-a-simulation-below-the-loops.md
//! for the design.

mod agent;
mod balancer;
mod cases;
mod faults;
mod host;
mod invariants;
mod jobs;
mod log;
mod network;
mod plan;
mod planted;
mod random;
mod run;
mod scaling;
mod scenarios;
mod server;
mod trace;
mod user;
mod world;
