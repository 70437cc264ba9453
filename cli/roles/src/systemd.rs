//! Notifications for systemd units of `Type=notify` (sd_notify(3)). These are no-ops outside systemd.

mod store;

use std::os::fd::BorrowedFd;

use sd_notify::NotifyState;
pub(super) use store::Store;
use tracing::warn;

/// Reports that the role is ready, so that dependent units can start.
pub(super) fn ready() {
    notify(&[NotifyState::Ready], &[]);
}

/// Makes `pid` the unit's main process in place of this one.
pub(super) fn main_process(pid: u32) {
    notify(&[NotifyState::MainPid(pid)], &[]);
}

fn notify(state: &[NotifyState<'_>], descriptors: &[BorrowedFd<'_>]) {
    if let Err(error) = sd_notify::notify_with_fds(state, descriptors) {
        warn!(
            ?state,
            error = &error as &dyn std::error::Error,
            "cannot notify systemd"
        );
    }
}
