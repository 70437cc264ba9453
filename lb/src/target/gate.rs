//! A target's draining flag and in-flight request count, on which the drain handshake relies.
//!
//! A worker counts its request and checks the flag in one atomic step. Once `drain` returns, no request can start, even
//! on a worker that holds an old table, so a count that reaches zero stays zero. The tests check the interleavings with
//! loom.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{self, AcqRel, Acquire};

const DRAINING: u64 = 1 << 63;
const CUT: u64 = 1 << 62;
/// The bit mask and maximum value of the request count.
pub(super) const REQUESTS: u64 = CUT - 1;

/// Abstracts over the standard `AtomicU64` and, in tests, loom's.
pub(super) trait Atomic {
    fn zero() -> Self;
    fn read(&self, ordering: Ordering) -> u64;
    fn or(&self, bits: u64, ordering: Ordering);
    fn minus_one(&self, ordering: Ordering) -> u64;
    fn step(&self, step: impl FnMut(u64) -> Option<u64>) -> bool;
}

macro_rules! atomic {
    ($number:ty) => {
        impl Atomic for $number {
            fn zero() -> Self {
                Self::new(0)
            }

            fn read(&self, ordering: Ordering) -> u64 {
                self.load(ordering)
            }

            fn or(&self, bits: u64, ordering: Ordering) {
                self.fetch_or(bits, ordering);
            }

            fn minus_one(&self, ordering: Ordering) -> u64 {
                self.fetch_sub(1, ordering)
            }

            fn step(&self, step: impl FnMut(u64) -> Option<u64>) -> bool {
                self.try_update(AcqRel, Acquire, step).is_ok()
            }
        }
    };
}
atomic!(AtomicU64);

/// Two flags and a request count, packed into one atomic.
#[derive(Debug)]
pub(super) struct Gate<A = AtomicU64>(A);

impl<A: Atomic> Gate<A> {
    pub(super) fn new() -> Self {
        Self(A::zero())
    }

    /// Counts a new request. Returns false if the target is draining or already has `max` requests.
    pub(super) fn begin(&self, max: u64) -> bool {
        self.0
            .step(|value| (value & DRAINING == 0 && value & REQUESTS < max).then_some(value + 1))
    }

    /// Ends a request. Returns whether it was the last one of a draining target.
    pub(super) fn end(&self) -> bool {
        let before = self.0.minus_one(AcqRel);
        before & DRAINING != 0 && before & REQUESTS == 1
    }

    /// Prevents new requests from starting.
    pub(super) fn drain(&self) {
        self.0.or(DRAINING, AcqRel);
    }

    /// Signals in-flight requests to abort.
    pub(super) fn cut(&self) {
        self.0.or(DRAINING | CUT, AcqRel);
    }

    pub(super) fn is_draining(&self) -> bool {
        self.0.read(Acquire) & DRAINING != 0
    }

    pub(super) fn is_cut(&self) -> bool {
        self.0.read(Acquire) & CUT != 0
    }

    /// Returns the number of in-flight requests.
    pub(super) fn requests(&self) -> u64 {
        self.0.read(Acquire) & REQUESTS
    }
}

#[cfg(test)]
mod tests {
    use loom::sync::Arc;
    use loom::sync::atomic::AtomicU64 as Model;
    use loom::thread;

    use super::*;

    atomic!(Model);

    #[test]
    fn in_no_order_does_a_request_begin_after_the_target_was_seen_drained() {
        // Three threads have too many interleavings to explore. More preemptions add no new kind of case.
        let mut model = loom::model::Builder::new();
        model.preemption_bound = Some(3);
        model.check(|| {
            let gate = Arc::new(Gate::<Model>::new());
            let drained = Arc::new(Model::new(0));
            let cores = [(), ()].map(|()| {
                let (gate, drained) = (Arc::clone(&gate), Arc::clone(&drained));
                thread::spawn(move || {
                    let was_drained = drained.load(Acquire) == 1;
                    if gate.begin(REQUESTS) {
                        assert!(!was_drained, "it began too late");
                        gate.end();
                    }
                })
            });
            gate.drain();
            if gate.requests() == 0 {
                drained.store(1, Ordering::Release);
            }
            for core in cores {
                core.join().unwrap();
            }
            assert_eq!(gate.requests(), 0);
            assert!(!gate.begin(REQUESTS));
        });
    }

    #[test]
    fn in_every_order_exactly_one_request_is_the_last_unless_none_was_there() {
        loom::model(|| {
            let gate = Arc::new(Gate::<Model>::new());
            assert!(gate.begin(REQUESTS) && gate.begin(REQUESTS));
            let cores = [(), ()].map(|()| {
                let gate = Arc::clone(&gate);
                thread::spawn(move || u64::from(gate.end()))
            });
            gate.drain();
            let seen_empty = u64::from(gate.requests() == 0);
            let last: u64 = cores.into_iter().map(|core| core.join().unwrap()).sum();
            // The last request reports the end, or the drain itself sees that there is none.
            assert!(last + seen_empty >= 1 && last <= 1);
        });
    }

    #[test]
    fn in_no_order_has_a_target_more_requests_than_it_gets() {
        loom::model(|| {
            let gate = Arc::new(Gate::<Model>::new());
            let cores = [(), ()].map(|()| {
                let gate = Arc::clone(&gate);
                thread::spawn(move || u64::from(gate.begin(1)))
            });
            let begun: u64 = cores.into_iter().map(|core| core.join().unwrap()).sum();
            assert_eq!((begun, gate.requests()), (1, 1));
        });
    }
}
