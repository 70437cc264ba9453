//! Unmaps the pages of the binary that an idle role no longer uses.
//!
//! Start-up and each burst of work map tens of megabytes of code, and the kernel protects mapped code from reclaim. Unmapped pages stay
//! in the page cache, so their next use costs only a minor fault, but a host that is short of memory can give them to its tasks.

use std::fs;
use std::time::Duration;

use nix::libc;
use nix::time::{ClockId, clock_gettime};
use roadstead_base::error::Error;
use roadstead_base::runtime;
use roadstead_client::tick;

const PERIOD: Duration = Duration::from_secs(5);
/// A period with more CPU time than this is busy.
const MAX_IDLE_CPU: Duration = Duration::from_millis(100);
/// Light work, such as a few requests, may map this much without another release.
const MAX_GROWTH_PAGES: u64 = 512;
/// A multiple of every page size.
const ALIGNMENT: usize = 64 << 10;

/// Runs a long-lived role on this thread, like [`runtime::block_on`].
pub(crate) fn run_role<T>(role: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    runtime::block_on(async {
        roadstead_client::spawn(release_when_idle());
        role.await
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mapping {
    Used,
    Released,
    /// With the pages that an idle period needs.
    Settled(u64),
}

impl Mapping {
    /// Returns the state after a period. [`Self::Released`] asks for a release.
    fn after(self, cpu_time: Duration, mapped_pages: u64) -> Self {
        match self {
            _ if cpu_time > MAX_IDLE_CPU => Self::Used,
            Self::Released => Self::Settled(mapped_pages),
            Self::Settled(needed) if mapped_pages <= needed + MAX_GROWTH_PAGES => self,
            Self::Used | Self::Settled(_) => Self::Released,
        }
    }
}

async fn release_when_idle() {
    let (mut mapping, mut cpu_before) = (Mapping::Used, cpu_time());
    loop {
        tick::wait(PERIOD).await;
        let Some(pages) = mapped_pages() else { return };
        let cpu_now = cpu_time();

        mapping = mapping.after(cpu_now.saturating_sub(cpu_before), pages);
        cpu_before = cpu_now;
        if mapping == Mapping::Released {
            release();
        }
    }
}

/// Uses the C library, because rustix's own lookup of the vDSO crashes under Valgrind, which `make bench-lb` needs.
fn cpu_time() -> Duration {
    let time = clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID);
    time.expect("Linux has this clock").into()
}

/// Returns the number of resident pages that belong to files.
fn mapped_pages() -> Option<u64> {
    let sizes = fs::read_to_string("/proc/self/statm").ok()?;
    sizes.split(' ').nth(2)?.parse().ok()
}

#[expect(unsafe_code, reason = "madvise(2) has no safe wrapper")]
fn release() {
    // The linker defines these symbols. Only headers, constants and code lie between them.
    unsafe extern "C" {
        static __executable_start: u8;
        static etext: u8;
    }
    let (start, end) = (&raw const __executable_start, &raw const etext);
    let length = (end.addr() - start.addr()) / ALIGNMENT * ALIGNMENT;

    // SAFETY: the range is a mapping of the binary that is never written, so the next access reads the same bytes. A failure changes nothing.
    unsafe { libc::madvise(start.cast_mut().cast(), length, libc::MADV_DONTNEED) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_are_released_once_after_each_burst_of_work() {
        let (busy, idle) = (Duration::from_secs(1), Duration::from_millis(5));
        let periods = [
            (busy, 9000),
            (idle, 9000),
            (idle, 2000),
            (idle, 2100),
            (idle, 4000),
            (busy, 8000),
            (idle, 8000),
        ];
        let mut mapping = Mapping::Used;
        let releases = periods.map(|(cpu_time, pages)| {
            mapping = mapping.after(cpu_time, pages);
            mapping == Mapping::Released
        });
        assert_eq!(releases, [false, true, false, false, true, false, true]);
    }

    #[test]
    #[ignore = "needs a process of its own: `make test`"]
    fn a_release_unmaps_pages_and_the_code_still_runs() {
        let before = mapped_pages().unwrap();
        release();
        assert!(mapped_pages().unwrap() < before);
    }
}
