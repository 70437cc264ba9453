//! Simulated releases. Each ends as a real one does: when the trial passes after the minimum ready time, or fails.

use super::*;

const RELEASES: usize = 20_000;
const MIN_READY_SECONDS: i64 = 5;
/// The old tasks may drain for this long, and the new version is judged until they have stopped.
const DRAIN_SECONDS: i64 = 90;
const SOURCES: [Source; 2] = [Source::LoadBalancers, Source::Agents];

struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }

    fn index(&mut self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).unwrap()
    }

    fn errors(&mut self, requests: u64, percent: u64) -> Rate {
        Rate {
            count: (0..requests)
                .map(|_| u64::from(self.below(100) < percent))
                .sum(),
            of: requests,
        }
    }
}

/// Returns the requests whose route had already failed, as a load balancer counts them.
fn on_suspect_routes(mut left: Rate, failed_routes: &mut [bool], random: &mut Random) -> Rate {
    let mut suspect = Rate::default();
    while left.of > 0 {
        let count = u64::from(random.below(left.of) < left.count);
        left = Rate {
            count: left.count - count,
            of: left.of - 1,
        };

        let has_failed = &mut failed_routes[random.index(failed_routes.len())];
        if *has_failed {
            suspect = suspect + Rate { count, of: 1 };
        }
        *has_failed |= count > 0;
    }
    suspect
}

struct Release<'a> {
    source: Source,
    requests_per_second: u64,
    stops_first: bool,
    /// The error percentages of the new and the old version, by second. The new version gets its first request at 0.
    errors: &'a dyn Fn(i64) -> (u64, u64),
}

impl Release<'_> {
    /// Returns the second at which the release fails, and whether the old tasks still ran.
    fn failure(&self, random: &mut Random) -> Option<(i64, bool)> {
        let (source, requests) = (self.source, self.requests_per_second);
        let history = if source == Source::Agents { 0 } else { 100 };
        let mut trial = Trial {
            source,
            baseline: random.errors(history, (self.errors)(-60).1),
            ..Trial::default()
        };

        let (mut has_old_tasks, mut end) = (!self.stops_first, MIN_READY_SECONDS);
        let mut failed_routes = vec![false; 1 << random.below(7)];
        for second in 0.. {
            let ((new_percent, old_percent), now) =
                ((self.errors)(second), Timestamp(second * 1000));
            let to_old = if has_old_tasks && source == Source::Agents {
                random.errors(requests, 50).count
            } else {
                0
            };
            let new = random.errors(requests - to_old, new_percent);
            let (repeated, suspect) = if has_old_tasks && source == Source::LoadBalancers {
                (
                    new.count,
                    on_suspect_routes(new, &mut failed_routes, random),
                )
            } else {
                Default::default()
            };
            trial.add(
                Sample {
                    new,
                    suspect,
                    control: random.errors(to_old + repeated, old_percent),
                },
                now,
            );

            match trial.judge(has_old_tasks, TrafficAnalysis::default(), now) {
                Outcome::Failed(_) => return Some((second, has_old_tasks)),
                Outcome::Passing if second >= end && has_old_tasks => {
                    (has_old_tasks, end) = (false, second + DRAIN_SECONDS);
                }
                Outcome::Passing if second >= end => break,
                Outcome::Passing | Outcome::Undecided => {}
            }
        }
        None
    }
}

/// Counts the failures among releases in which both versions have the same errors. `errors` gets the second and two random numbers.
fn false_alarms(source: Source, stops_first: bool, errors: fn(i64, i64, u64) -> u64) -> usize {
    let mut random = Random(84);
    let failures = (0..RELEASES).filter_map(|_| {
        let (time, severity) = (
            random.below(1000).cast_signed(),
            [10, 30, 60, 100][random.index(4)],
        );
        let both = |second| {
            (
                errors(second, time, severity),
                errors(second, time, severity),
            )
        };
        let requests_per_second = [2, 10, 50][random.index(3)];
        Release {
            source,
            requests_per_second,
            stops_first,
            errors: &both,
        }
        .failure(&mut random)
    });
    failures.count()
}

#[test]
fn steady_errors_roll_back_at_most_one_release_in_a_thousand() {
    for (source, stops_first) in [
        (Source::LoadBalancers, false),
        (Source::LoadBalancers, true),
        (Source::Agents, false),
    ] {
        let alarms = false_alarms(source, stops_first, |_, _, _| 2);
        assert!(alarms <= RELEASES / 1000, "{source:?}: {alarms}");
    }
}

#[test]
fn a_shared_outage_rolls_back_at_most_one_release_in_a_thousand() {
    for source in SOURCES {
        // It begins between 5 s before and 15 s after the first request, and lasts up to 100 s.
        let alarms = false_alarms(source, false, |second, time, severity| {
            let start = time % 20 - 5;
            if (start..=start + time / 10).contains(&second) {
                severity
            } else {
                2
            }
        });
        assert!(alarms <= RELEASES / 1000, "{source:?}: {alarms}");
    }
}

#[test]
fn a_dependency_may_restart_during_a_stop_first_release() {
    let alarms = false_alarms(Source::LoadBalancers, true, |second, time, severity| {
        if (0..time % 28).contains(&second) {
            severity
        } else {
            2
        }
    });
    assert!(alarms <= RELEASES / 1000, "{alarms}");
}

#[test]
fn a_broken_version_fails_while_the_old_tasks_run() {
    let mut random = Random(1);
    for (source, requests_per_second, percent, max_seconds) in [
        (Source::LoadBalancers, 2, 100, 6),
        (Source::LoadBalancers, 20, 30, 30),
        (Source::LoadBalancers, 300, 10, 15),
        (Source::Agents, 2, 100, 35),
        (Source::Agents, 100, 20, 10),
    ] {
        let release = Release {
            source,
            requests_per_second,
            stops_first: false,
            errors: &|_| (percent, 0),
        };
        for _ in 0..100 {
            let failure = release.failure(&mut random);
            assert!(
                matches!(failure, Some((second, true)) if second <= max_seconds),
                "{source:?}, {percent} %: {failure:?}"
            );
        }
    }
}

#[test]
fn without_old_tasks_only_a_version_that_never_works_fails() {
    let failure = |errors| {
        Release {
            source: Source::LoadBalancers,
            requests_per_second: 2,
            stops_first: true,
            errors,
        }
        .failure(&mut Random(1))
    };
    assert_eq!(failure(&|_| (100, 0)), Some((30, false)));
    assert_eq!(failure(&|_| (100, 100)), None);
    assert_eq!(
        failure(&|second| (if second < 3 { 0 } else { 100 }, 0)),
        None
    );
}

#[test]
fn one_broken_route_fails_a_version_unless_it_was_already_broken() {
    let rate = |count, of| Rate { count, of };
    for (earlier_errors, expected) in [(0, Some(7)), (50, None)] {
        let mut trial = Trial {
            baseline: rate(earlier_errors, 1000),
            ..Trial::default()
        };
        let failure = (0..60).find(|second| {
            let now = Timestamp(second * 1000);
            trial.add(
                Sample {
                    new: rate(1, 15),
                    suspect: rate(1, 1),
                    control: rate(0, 1),
                },
                now,
            );
            matches!(
                trial.judge(true, TrafficAnalysis::default(), now),
                Outcome::Failed(_)
            )
        });
        assert_eq!(failure, expected);
    }
}

#[test]
fn a_burst_and_a_client_that_always_fails_prove_nothing() {
    let rate = |count, of| Rate { count, of };
    let burst = |second: i64| {
        if second == 3 {
            (rate(200, 300), rate(0, 200))
        } else {
            (rate(1, 100), rate(0, 1))
        }
    };
    let pooled = |_| (rate(5, 5), rate(5, 500));
    for (source, traffic) in SOURCES
        .into_iter()
        .zip([&burst as &dyn Fn(i64) -> _, &pooled])
    {
        let mut trial = Trial {
            source,
            ..Trial::default()
        };
        for second in 0..60 {
            let ((new, control), now) = (traffic(second), Timestamp(second * 1000));
            trial.add(
                Sample {
                    new,
                    control,
                    ..Sample::default()
                },
                now,
            );
            assert!(
                !matches!(
                    trial.judge(true, TrafficAnalysis::default(), now),
                    Outcome::Failed(_)
                ),
                "{source:?}"
            );
        }
    }
}
