//! Deterministic time and randomness for the simulation thread.

use std::cell::RefCell;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use roadstead_core::Timestamp;
use tokio::time::Instant;

/// Where simulated time begins: a day in September 2001.
const BEGIN: Timestamp = Timestamp(1_000_000_000_000);

thread_local! {
    static SOURCE: RefCell<Option<Source>> = const { RefCell::new(None) };
}

#[derive(Debug)]
struct Source {
    begin: Instant,
    stepped: Duration,
    random: StdRng,
}

pub(crate) fn begin(seed: u64) {
    let source = Source {
        begin: Instant::now(),
        stepped: Duration::ZERO,
        random: StdRng::seed_from_u64(seed),
    };
    SOURCE.set(Some(source));
}

pub(crate) fn end() {
    SOURCE.set(None);
}

/// Returns the simulated wall-clock time, or `None` outside a simulation.
pub(crate) fn now() -> Option<Timestamp> {
    SOURCE.with_borrow(|source| {
        let source = source.as_ref()?;
        Some(BEGIN.after(source.begin.elapsed() + source.stepped))
    })
}

pub(crate) fn step_clock(step: Duration) {
    SOURCE.with_borrow_mut(|source| source.iter_mut().for_each(|source| source.stepped += step));
}

/// Returns 128 seeded random bits, or `None` outside a simulation.
pub(crate) fn draw() -> Option<u128> {
    SOURCE.with_borrow_mut(|source| Some(source.as_mut()?.random.random()))
}
