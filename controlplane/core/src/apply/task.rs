//! Commands that start, update and stop tasks.

mod host_names;
mod protection;
mod provisioning;
mod relocate;
mod start;
mod status;
mod stop;
