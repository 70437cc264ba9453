//! Decides when volumes are snapshotted, moved and failed over: docs/design/0035-volume-snapshots.md.
//!
//! `plan` turns a request into a job, or explains why it cannot run. `schedule` makes the requests that need no user, and advances
//! running jobs. `group` finds the volumes that belong together, `placement` chooses hosts, and `writers` keeps a renamed service off its
//! predecessor's data.

mod group;
mod placement;
mod plan;
mod schedule;
pub mod writers;

use std::time::Duration;

pub use group::{User, users};
pub use placement::{CAPABILITY, off_host_store};
pub use plan::{Planner, find_snapshot};
pub use schedule::{advance_jobs, interval, start_due_jobs};
pub(crate) use schedule::{evacuation, failover_obstacle, is_outdated, will_move};

/// Formats an age with at most two units.
#[must_use]
pub fn age(age: Duration) -> String {
    let text = humantime::format_duration(Duration::from_secs(age.as_secs())).to_string();
    Vec::from_iter(text.split(' ').take(2)).join(" ")
}
