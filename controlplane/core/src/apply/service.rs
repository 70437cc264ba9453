//! Commands that change services and their deployments.

mod architecture;
mod change;
mod completion;
mod daemon;
mod dormancy;
mod events;
mod failure;
mod history;
mod host_path;
mod image;
mod lifecycle;
mod pause;
mod ports;
mod prefetch;
mod retry;
mod routing;
mod scaling;
mod validate;
mod versions;
