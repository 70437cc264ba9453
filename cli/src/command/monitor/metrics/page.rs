//! Renders time series as table rows with sparklines.

use roadstead_base::output::grid::grid;
use roadstead_client::proto::console::{MetricSeries, QueryMetricsResponse};
use serde::Serialize;

const WIDTH: u64 = 45;
const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// A query and its result.
#[derive(Debug, Serialize)]
pub(super) struct Curves {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) title: Option<&'static str>,
    pub(super) query: String,
    #[serde(flatten)]
    pub(super) answer: QueryMetricsResponse,
}

pub(super) fn curves(metrics: &[Curves], since: &str) -> String {
    if metrics.iter().all(|curves| curves.answer.series.is_empty()) {
        return format!(
            "no samples in the last {since}; samples are taken every 10s, and `ctl metrics list` shows the available metrics"
        );
    }
    let rows = metrics.iter().flat_map(|curves| {
        curves
            .answer
            .series
            .iter()
            .map(|series| row(curves, series))
    });
    grid(
        [
            "METRIC",
            "LAST",
            "MIN",
            "MEAN",
            "MAX",
            &format!("{since} AGO TO NOW"),
        ],
        rows,
    )
}

fn row(curves: &Curves, series: &MetricSeries) -> [String; 6] {
    let values = || series.values.iter().copied();
    let min = values().fold(f64::NAN, f64::min);
    let max = values().fold(f64::NAN, f64::max);
    // The scale runs from zero (or a negative minimum) to the maximum. Each bar shows the peak of its interval.
    let (floor, start) = (min.min(0.0), curves.answer.start());
    let span = curves.answer.end().saturating_sub(start) + 1;
    let width = WIDTH.min(span.div_ceil(10));
    let bars = (0..width).map(|column| {
        let own = series
            .timestamps
            .iter()
            .zip(values())
            .filter(|(at, _)| at.saturating_sub(start) * width / span == column);
        own.map(|(_, value)| value)
            .reduce(f64::max)
            .map_or(' ', |value| {
                let height = (value - floor) / (max - floor) * 8.0;
                BARS[(1..8).filter(|level| height > f64::from(*level)).count()]
            })
    });
    [
        name(curves.title, series),
        number(values().next_back().unwrap_or_default()),
        number(min),
        number(values().sum::<f64>() / series.values.len() as f64),
        number(max),
        bars.collect(),
    ]
}

fn name(title: Option<&str>, series: &MetricSeries) -> String {
    if let Some(title) = title {
        return series
            .labels
            .values()
            .fold(title.to_owned(), |name, value| format!("{name} of {value}"));
    }
    let mut labels = series.labels.clone();
    let name = labels.remove("__name__").unwrap_or_default();
    let labels: Vec<_> = labels
        .iter()
        .map(|(label, value)| format!("{label}={value:?}"))
        .collect();
    format!("{name}{{{}}}", labels.join(","))
}

/// Formats a number to about three significant digits.
fn number(value: f64) -> String {
    let mut units = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")].into_iter();
    let (size, unit) = units
        .find(|(size, _)| value.abs() >= *size)
        .unwrap_or((1.0, ""));
    let value = value / size;
    let decimals = [100.0, 10.0, 1.0, 0.1, 0.01]
        .iter()
        .filter(|bound| value.abs() < **bound)
        .fold(1.0, |scale, _| scale * 10.0);
    format!("{}{unit}", (value * decimals).round() / decimals)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_gap_stays_empty_in_the_curve() {
        let series = MetricSeries {
            labels: [("revision".to_owned(), "web:2".to_owned())].into(),
            timestamps: vec![0, 10, 30, 40],
            values: vec![0.0, 1000.0, 2000.0, 12.345],
        };
        let answer = QueryMetricsResponse {
            series: vec![series],
            start: Some(0),
            end: Some(40),
        };
        let metrics = [Curves {
            title: Some("requests/s"),
            query: String::new(),
            answer,
        }];
        expect![[r"
            METRIC               LAST  MIN  MEAN  MAX  40s AGO TO NOW
            requests/s of web:2  12.3  0    753   2k   ▁▄ █▁"]]
        .assert_eq(&curves(&metrics, "40s"));
    }
}
