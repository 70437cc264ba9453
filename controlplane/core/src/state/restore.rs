//! Restoring an earlier state, from a backup or from the log of a server that has lost quorum.
//!
//! Hosts have seen later revisions and may be running tasks that the restored state lacks. They receive no updates
//! until the restore finishes, so an operator can first review the tasks that will be stopped.

use std::net::Ipv4Addr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::task::{LastStatus, StopCode, TaskStateChange};
use crate::Timestamp;

pub(crate) const FORGOTTEN_STOP: &str = "Task was stopped after the restored backup was taken";

/// Returns the first version of a restored state. It must exceed every version that a host has seen, because hosts reject older ones.
///
/// Earlier restores of this or another backup count too, so the version is the time in microseconds. No cluster applies commands that fast.
pub(crate) fn version_after_restore(backup_version: u64, at: Timestamp) -> u64 {
    /// More commands than any control plane could have applied since its backup.
    const LEAP_WITHOUT_CLOCK: u64 = 1 << 32;
    const ONE_SECOND: u64 = 1_000_000;
    let microseconds = u64::try_from(at.0).unwrap_or(0).saturating_mul(1000);
    if microseconds > backup_version + ONE_SECOND {
        microseconds
    } else {
        backup_version + LEAP_WITHOUT_CLOCK
    }
}

/// The newest restore.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restore {
    pub at: Timestamp,
    /// How long unknown tasks are listed before they are stopped.
    pub grace: Duration,
    /// Load balancer addresses at restore time. The nodes soon expire from the state, but still need to be sent the
    /// server addresses.
    pub load_balancers: Vec<Ipv4Addr>,
    pub finished: bool,
}

impl Restore {
    /// Returns whether the restored state can be sent to hosts, given how long the leader has waited. `max_wait` is the
    /// timeout for `silent` hosts.
    #[must_use]
    pub fn may_finish(
        &self,
        waited: Duration,
        max_wait: Duration,
        silent: usize,
        unknown_tasks: usize,
    ) -> bool {
        waited >= self.grace || (unknown_tasks == 0 && (silent == 0 || waited >= max_wait))
    }
}

impl ClusterState {
    /// Returns whether a restore is in progress, during which hosts receive no updates.
    #[must_use]
    pub fn is_being_restored(&self) -> bool {
        self.restore
            .as_ref()
            .is_some_and(|restore| !restore.finished)
    }

    /// Adds a cause to the report of a stop that was requested after the backup. Otherwise it would count as a failure of the service.
    ///
    /// An agent reports the cause of every other stop.
    pub fn explain_forgotten_stop(&self, change: &mut TaskStateChange) {
        let known = self.tasks.get(&change.task).and_then(|task| task.stop_code);
        if self.restore.is_some()
            && change.last_status == LastStatus::Stopped
            && known.or(change.stop_code).is_none()
        {
            change.stop_code = Some(StopCode::ServiceSchedulerInitiated);
            change.stopped_reason = Some(FORGOTTEN_STOP.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(1_800_000_000_000);
    const GRACE: Duration = Duration::from_secs(300);

    #[test]
    fn each_restore_is_ahead_of_the_earlier_ones() {
        let restore = |backup: &ClusterState, minutes| {
            let mut state = backup.clone();
            state.begin_restore(&[1], GRACE, true, NOW.after(Duration::from_mins(minutes)));
            state
        };
        let original = ClusterState::default();
        let first = restore(&original, 0);
        let states = [
            &first,
            &restore(&first, 1),
            &restore(&first, 2),
            &restore(&original, 3),
        ];
        assert!(states.is_sorted_by(|a, b| a.version + 1_000_000 < b.routing_version));
        assert_eq!(first.trust.generation("1.server.roadstead"), 1);
    }

    #[test]
    fn a_restore_with_a_slow_clock_is_still_ahead_of_its_backup() {
        let backup = version_after_restore(7, NOW);
        assert!(version_after_restore(backup, Timestamp(0)) > backup + 1_000_000_000);
    }

    #[test]
    fn unknown_tasks_get_their_grace_and_silent_hosts_less() {
        let mut state = ClusterState::default();
        state.begin_restore(&[], GRACE, true, NOW);
        let restore = state.restore.unwrap();
        let may = |waited, silent, unknown| {
            let seconds = Duration::from_secs;
            restore.may_finish(seconds(waited), seconds(30), silent, unknown)
        };
        assert!(may(0, 0, 0) && may(30, 1, 0) && may(300, 0, 1));
        assert!(!may(29, 1, 0) && !may(299, 0, 1));
    }
}
