//! The tests: two hundred seeds, the same seed twice, and a planted bug for each invariant.

mod bugs;

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::plan::{FIRST_JOB_SEED, FIRST_SCENARIO_SEED, FIRST_VOLUME_SEED, FULL_SEED_OFFSET, Plan};
use crate::run::{Outcome, run};
use crate::world::Violation;

/// How many trailing lines of a trace to print.
const LAST_LINES: usize = 60;

/// Runs all these seeds, continuing after failures. Does nothing if `ROADSTEAD_SEED` is set.
fn runs(seeds: RangeInclusive<u64>) {
    if named().is_none() {
        judge(seeds, false, Plan::from_seed);
    }
}

/// Parses `ROADSTEAD_SEED`, such as `17` or `201-1000`.
fn named() -> Option<RangeInclusive<u64>> {
    let text = std::env::var("ROADSTEAD_SEED").ok()?;
    let (first, last) = text.split_once('-').unwrap_or((&text, &text));
    let number = |text: &str| {
        text.parse()
            .expect("ROADSTEAD_SEED is a number, or a range of two")
    };
    Some(number(first)..=number(last))
}

fn judge(seeds: RangeInclusive<u64>, whole: bool, plan: impl Fn(u64) -> Plan) {
    let mut failures = Vec::new();
    for seed in seeds {
        let outcome = run(seed, plan(seed));
        if whole {
            println!("{}", outcome.trace.join("\n"));
        }
        println!("{}", outcome.summary());
        if outcome.violation.is_some() {
            failures.push(outcome);
        }
    }
    if let Some(first) = failures.first() {
        let others: Vec<u64> = failures[1..].iter().map(|failure| failure.seed).collect();
        panic!("{}\nother seeds that failed: {others:?}", first.story());
    }
}

impl Outcome {
    fn summary(&self) -> String {
        let Self { seed, requests, .. } = self;
        match &self.violation {
            Some(Violation { invariant, text }) => {
                format!("seed {seed} violated {invariant:?}: {text}")
            }
            None => format!(
                "seed {seed}: {requests} requests served, {} lines of trace, at rest {:?} after the last fault",
                self.trace.len(),
                self.rested_after.unwrap_or_default()
            ),
        }
    }

    fn story(&self) -> String {
        let first = self.trace.len().saturating_sub(LAST_LINES);
        format!(
            "{}\n\n{}\nto repeat it: ROADSTEAD_SEED={} cargo nextest run -p roadstead-tests -E \
             'binary(simulation)' --no-capture, or with `make simulate` for a case of an hour",
            self.trace[first..].join("\n"),
            self.summary(),
            self.seed
        )
    }
}

#[test]
fn seeds_001_to_025() {
    runs(1..=25);
}

#[test]
fn seeds_with_full_hosts() {
    runs(FULL_SEED_OFFSET + 1..=FULL_SEED_OFFSET + 4);
    // A pinned service's host is drained for longer than stopped tasks are retained.
    runs(FULL_SEED_OFFSET + 23..=FULL_SEED_OFFSET + 23);
    runs(FULL_SEED_OFFSET + FIRST_VOLUME_SEED..=FULL_SEED_OFFSET + FIRST_VOLUME_SEED + 1);
}

#[test]
#[ignore = "takes two minutes: `make test-long`"]
fn more_seeds_with_full_hosts() {
    runs(FULL_SEED_OFFSET + 5..=FULL_SEED_OFFSET + 30);
    runs(FULL_SEED_OFFSET + FIRST_VOLUME_SEED + 2..=FULL_SEED_OFFSET + FIRST_VOLUME_SEED + 15);
}

#[test]
fn seeds_with_jobs() {
    runs(FIRST_JOB_SEED..=FIRST_JOB_SEED + 1);
}

#[test]
#[ignore = "takes two minutes: `make test-long`"]
fn more_seeds_with_jobs() {
    runs(FIRST_JOB_SEED + 2..=FIRST_JOB_SEED + 19);
    let [first, second] = [FIRST_JOB_SEED; 2].map(|seed| run(seed, Plan::from_seed(seed)).digest);
    assert_eq!(first, second, "the driver is not deterministic");
}

#[test]
#[ignore = "takes a minute: `make test-long`"]
fn seeds_026_to_050() {
    runs(26..=50);
}

#[test]
#[ignore = "takes a minute: `make test-long`"]
fn seeds_051_to_075() {
    runs(51..=75);
}

#[test]
#[ignore = "takes a minute: `make test-long`"]
fn seeds_076_to_100() {
    runs(76..=100);
}

#[test]
#[ignore = "takes a minute: `make test-long`"]
fn seeds_101_to_125() {
    runs(101..=125);
}

#[test]
#[ignore = "takes a minute: `make test-long`"]
fn seeds_126_to_150() {
    runs(126..=150);
}

#[test]
#[ignore = "takes a minute: `make test-long`"]
fn seeds_151_to_175() {
    runs(151..=175);
}

#[test]
#[ignore = "takes a minute: `make test-long`"]
fn seeds_176_to_200() {
    runs(176..=200);
}

#[test]
fn a_volume_has_one_writer_through_moves_and_failovers() {
    if named().is_some() {
        return;
    }
    let mut missing = vec![
        "completed: manual move",
        "completed: automatic move",
        "completed: manual restore",
        "completed: manual failover",
        "completed: automatic failover",
        "the user cancels",
        "pauses task",
        "kills fenced task",
    ];

    // Any change to the product shifts what a seed does, so the seeds continue until every event has occurred.
    for (index, seed) in (FIRST_VOLUME_SEED..).take(40).enumerate() {
        if index >= 10 && missing.is_empty() {
            break;
        }
        let outcome = run(seed, Plan::from_seed(seed));
        assert!(outcome.violation.is_none(), "{}", outcome.story());
        missing.retain(|event| !outcome.trace.iter().any(|line| line.contains(event)));
    }
    assert!(missing.is_empty(), "no trace contains {missing:?}");
}

#[test]
fn a_volume_survives_clock_steps_restores_and_renames() {
    runs(FIRST_SCENARIO_SEED..=FIRST_SCENARIO_SEED + 11);
}

#[test]
fn seeds_that_the_environment_names() {
    if let Some(seeds) = named() {
        let one = seeds.start() == seeds.end();
        judge(seeds, one, Plan::from_seed);
    }
}

/// `make simulate` sets `ROADSTEAD_HOURS=278`, which is a million simulated seconds.
#[test]
#[ignore = "takes minutes: `make test-long`"]
fn hours_of_faults_break_no_invariant() {
    let hours = std::env::var("ROADSTEAD_HOURS")
        .map_or(2, |text| text.parse().expect("ROADSTEAD_HOURS is a number"));
    let seeds = named().unwrap_or(1001..=1000 + hours);
    judge(seeds, false, |seed| Plan {
        faults: Duration::from_hours(1),
        ..Plan::from_seed(seed)
    });
}

#[test]
fn a_seed_repeats_its_run_line_by_line() {
    for seed in [2, 3, 4, 5, FIRST_VOLUME_SEED] {
        let (once, again) = (
            run(seed, Plan::from_seed(seed)),
            run(seed, Plan::from_seed(seed)),
        );
        let differs = once
            .trace
            .iter()
            .zip(&again.trace)
            .position(|(one, other)| one != other);
        let at = differs.map(|line| (&once.trace[line], &again.trace[line]));
        assert_eq!(at, None, "seed {seed} went two ways");
        assert_eq!(once.digest, again.digest);
    }
}
