use proptest::prelude::*;

use super::*;

/// Requests per second, errors per thousand requests, and typical latency in microseconds.
type Revision = (u64, u64, u64);

fn second((requests, errors, usual): Revision, seed: &mut u64) -> ResponseStats {
    let mut draw = || {
        *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (*seed >> 33) % 1000
    };
    let mut answers = ResponseStats {
        requests,
        ..ResponseStats::default()
    };
    for _ in 0..requests {
        answers.errors += u64::from(draw() < errors);
        let from = usual * (500 + draw()) / 1_000_000 * 1000;
        *answers.latencies.entry((from, from + 1000)).or_default() += 1;
    }
    answers
}

/// Compares once a second, after a minute of healthy baseline traffic. Returns the first bad verdict.
fn watch(
    new: Revision,
    old: Revision,
    seconds: i64,
    analysis: TrafficAnalysis,
    mut seed: u64,
) -> Option<Verdict> {
    let (mut ours, mut theirs) = (Window::default(), Window::default());
    for at in -60..0 {
        theirs.add(&second((100, 0, 10_000), &mut seed), Timestamp(at * 1000));
    }
    (0..seconds).find_map(|at| {
        ours.add(&second(new, &mut seed), Timestamp(at * 1000));
        theirs.add(&second(old, &mut seed), Timestamp(at * 1000));
        let verdict = compare(&ours, &theirs, analysis)?.verdict;
        verdict.is_worse().then_some(verdict)
    })
}

fn verdicts(new: Revision, old: Revision, seconds: i64) -> Vec<Option<Verdict>> {
    (0..20)
        .map(|seed| watch(new, old, seconds, TrafficAnalysis::default(), seed))
        .collect()
}

#[test]
fn a_canary_with_five_percent_of_errors_is_found_within_30_seconds() {
    assert_eq!(
        verdicts((15, 50, 10_000), (285, 0, 10_000), 30),
        [Some(Verdict::MoreErrors); 20]
    );
}

#[test]
fn a_canary_that_is_three_times_slower_is_found_within_30_seconds() {
    assert_eq!(
        verdicts((15, 0, 30_000), (285, 0, 10_000), 30),
        [Some(Verdict::Slower); 20]
    );
}

#[test]
fn trouble_that_both_revisions_have_blames_neither() {
    assert_eq!(
        verdicts((15, 200, 50_000), (285, 200, 50_000), 120),
        [None; 20]
    );
}

#[test]
fn an_old_revision_without_requests_is_judged_by_its_last_ones() {
    assert_eq!(
        verdicts((300, 50, 10_000), (0, 0, 0), 30),
        [Some(Verdict::MoreErrors); 20]
    );
    assert_eq!(verdicts((300, 0, 10_000), (0, 0, 0), 30), [None; 20]);
}

#[test]
fn thresholds_are_settings() {
    let lenient = TrafficAnalysis {
        error_permille: Some(200),
        latency_percent: Some(500),
        rollback: None,
    };
    assert_eq!(
        watch((100, 50, 30_000), (100, 0, 10_000), 60, lenient, 1),
        None
    );
}

proptest! {
    #[test]
    fn the_same_answers_are_never_worse(revision in (1_u64..300, 0_u64..1001, 1_u64..1_000_000), mut seed in any::<u64>()) {
        let mut window = Window::default();
        for at in [0, 20_000] {
            window.add(&second(revision, &mut seed), Timestamp(at));
        }
        let verdict = compare(&window, &window, TrafficAnalysis::default()).unwrap().verdict;
        prop_assert!(matches!(verdict, Verdict::NotWorse | Verdict::TooFewRequests));
    }
}
