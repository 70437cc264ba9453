use super::*;
use crate::metrics::{Batch, Point, Series};

const START: u64 = 1_800_000_000;

/// Evaluates queries 30 s after the first sample.
fn asker() -> impl Fn(&str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let store = MetricStore::new(directory.path().to_owned(), u64::MAX, |_| true);
    let series: [(_, _, &[f64]); 6] = [
        ("hits", ("task", "a"), &[0.0, 10.0, 20.0, 30.0]),
        ("hits", ("task", "restarted"), &[50.0, 70.0, 20.0, 40.0]),
        ("hits", ("task", "stopped"), &[5.0]),
        ("took", ("le", "1"), &[0.0, 2.0]),
        ("took", ("le", "3"), &[0.0, 6.0]),
        ("took", ("le", "+Inf"), &[0.0, 8.0]),
    ];
    let points = series.iter().flat_map(|(name, label, values)| {
        let samples = (START..).step_by(10).zip(*values);
        samples.map(|(at, value)| (Series::new(name, &[*label]), Point::from_value(at, *value)))
    });
    store
        .record(&Batch::from_points(&points.collect::<Vec<_>>()))
        .unwrap();
    let now = (START + 30) * 1000;
    move |text| {
        let _kept = &directory;
        match query(
            &store,
            text,
            Steps {
                start: now,
                end: now,
                step: 1,
                now,
            },
        ) {
            Ok(answer) => format!(
                "{:?}",
                answer
                    .series
                    .iter()
                    .map(|(_, samples)| samples[0].1)
                    .collect::<Vec<_>>()
            ),
            Err(error) => error.to_string(),
        }
    }
}

#[test]
fn expressions_are_evaluated() {
    let ask = asker();
    for (text, expected) in [
        ("1 + 2 * -3 - 1e1", "[-15.0]"),
        ("hits", "[30.0, 40.0]"),
        ("hits{task=~'a|stop.*'} offset 20s", "[10.0, 5.0]"),
        ("rate(hits[30s])", "[1.0, 2.0]"),
        ("sum(hits) / count(hits)", "[35.0]"),
        ("35 < max by (task) (hits)", "[40.0]"),
        ("histogram_quantile(0.5, took)", "[2.0]"),
        ("histogram_quantile(0.99, took)", "[3.0]"),
    ] {
        assert_eq!(ask(text), expected, "{text}");
    }
}

#[test]
fn mistakes_are_named() {
    let ask = asker();
    for (text, expected) in [
        ("", "expected a metric"),
        ("hits{task='é' x}", "expected } at character 15"),
        ("hits{task='a}", "closing quote"),
        ("hits{task=~'('}", "pattern of label task"),
        ("hits[99999999999y]", "a duration"),
        ("rate(hits)", "rate(metric[1m])"),
        ("sum(hits[1m])", "needs a function"),
        ("topk(1, hits)", "topk is not supported"),
        ("hits or took", "at character 6"),
        (&"(".repeat(5000), "at most 100 operands"),
        (&"a".repeat(9000), "at most 8192 bytes"),
    ] {
        assert!(ask(text).contains(expected), "{}", ask(text));
    }
}
