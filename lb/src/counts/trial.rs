//! Counts the evidence about a new version. Only rollouts write it, so all workers share one lock.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use roadstead_proto::lb::TrialCounts;

/// Fewer errors are no reason to send any other request to the old version.
const ERRORS_BEFORE_DIVERTING: u64 = 3;

/// An old page may send requests that only its own version understands, so the errors of fewer such browsers are no evidence.
const MIN_OLD_PAGES: usize = 3;

/// One of 64 classes of requests, as a bit.
pub(crate) type Route = u64;
/// A hash of a client. Its size bounds the memory for clients, and a collision only moves a page early.
pub(crate) type ClientId = u16;

#[derive(Debug, Default)]
pub(crate) struct Trial(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    counts: TrialCounts,
    has_health_path_failed: bool,
    failed_routes: Route,
    /// The routes whose next request goes to the old version.
    owed_controls: Route,
    /// The browsers whose last navigation went to the new version.
    new_pages: BTreeSet<ClientId>,
    /// The other browsers that the new version has failed.
    failed_old_pages: BTreeSet<ClientId>,
}

impl Trial {
    /// Counts a request to the new version. A health path that works is no evidence, and would hide the other errors.
    pub(crate) fn count_new(&self, route: Route, has_failed: bool, is_health_path: bool) {
        let state = &mut *self.0.lock();
        state.has_health_path_failed |= is_health_path && has_failed;
        state.counts.requests += u64::from(!is_health_path || state.has_health_path_failed);
        state.counts.errors += u64::from(has_failed);

        // The error that makes a route suspect does not count, or every route would start at 100%.
        if state.failed_routes & route != 0 {
            state.counts.suspect_requests += 1;
            state.counts.suspect_errors += u64::from(has_failed);
        } else if has_failed {
            state.failed_routes |= route;
        }
    }

    pub(crate) fn count_control(&self, has_failed: bool) {
        let counts = &mut self.0.lock().counts;
        counts.control_requests += 1;
        counts.control_errors += u64::from(has_failed);
    }

    pub(crate) fn count_probe(&self, has_failed: bool) {
        let counts = &mut self.0.lock().counts;
        counts.probes += 1;
        counts.failed_probes += u64::from(has_failed);
    }

    pub(crate) fn note_navigation(&self, browser: ClientId, is_new: bool) {
        let pages = &mut self.0.lock().new_pages;
        if is_new {
            pages.insert(browser);
        } else {
            pages.remove(&browser);
        }
    }

    pub(crate) fn has_new_page(&self, browser: ClientId) -> bool {
        self.0.lock().new_pages.contains(&browser)
    }

    /// Records that the new version has failed a request of an old page. Returns whether such errors count by now.
    pub(crate) fn note_failed_old_page(&self, browser: ClientId) -> bool {
        let browsers = &mut self.0.lock().failed_old_pages;
        browsers.insert(browser);
        browsers.len() >= MIN_OLD_PAGES
    }

    pub(crate) fn count_old_script(&self) {
        self.0.lock().counts.old_scripts += 1;
    }

    /// Asks for the next request on this route as a control.
    pub(crate) fn request_control(&self, route: Route) {
        let mut state = self.0.lock();
        if state.counts.errors >= ERRORS_BEFORE_DIVERTING {
            state.owed_controls |= route;
        }
    }

    pub(crate) fn take_control(&self, route: Route) -> bool {
        let owed = &mut self.0.lock().owed_controls;
        std::mem::replace(owed, *owed & !route) & route != 0
    }

    pub(super) fn report(&self) -> Option<TrialCounts> {
        Some(self.0.lock().counts).filter(|counts| *counts != TrialCounts::default())
    }
}
