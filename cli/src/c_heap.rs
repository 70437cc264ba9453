//! Limits the memory that glibc retains for C libraries, which do not use Rust's allocator.
//!
//! glibc gives each thread its own arena, and each arena keeps the buffers that zstd has freed in it: 3 MiB after a small snapshot.
//! C code allocates rarely here, so all threads can share one arena.

#![expect(unsafe_code, reason = "neither nix nor rustix wraps glibc's allocator")]

use nix::libc;

/// Call it before the first thread starts.
pub(crate) fn share_between_threads() {
    // SAFETY: the call takes no pointer, and only sets a limit.
    unsafe { libc::mallopt(libc::M_ARENA_MAX, 1) };
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Barrier;

    use super::*;

    #[test]
    #[ignore = "needs a process of its own: `make test`"]
    fn threads_do_not_get_their_own_arenas() {
        const THREADS: usize = 8;
        const ARENA_BYTES: usize = 64 << 20;
        share_between_threads();
        let all_running = Barrier::new(THREADS);
        let arena = || {
            // SAFETY: the block is never read or written.
            let block = unsafe { libc::malloc(4096) };
            all_running.wait();
            block.addr() / ARENA_BYTES
        };
        let arenas = std::thread::scope(|scope| {
            let threads = [(); THREADS].map(|()| scope.spawn(arena));
            BTreeSet::from(threads.map(|thread| thread.join().unwrap()))
        });
        // The test's own thread already had an arena.
        assert!(arenas.len() <= 3, "{arenas:?}");
    }
}
