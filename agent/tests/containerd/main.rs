//! The agent on a real containerd, with real containers, as a process that can be killed.
//!
//! Needs root, containerd, runc, nft and a static busybox (`tests/setup.sh run test extended`).
//! A test that lacks one fails and says so. `oci_runtimes` also needs crun.

#![allow(clippy::unwrap_used, reason = "helpers of tests may panic as tests do")]

mod adoption;
mod awsvpc;
mod control_plane;
mod docker;
mod fencing;
mod firewall;
mod health;
mod image;
mod instance;
mod leftovers;
mod lifecycle;
mod loopback;
mod oci_runtimes;
mod pull;
mod registry;
mod released;
mod tasks;
mod volumes;
