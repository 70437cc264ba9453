//! The functions of metric math.

use std::ops::RangeInclusive;

use super::Expression;
use crate::alarm::{Read, Series, Window};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Function {
    Abs,
    Ceil,
    Floor,
    Log,
    Log10,
    If,
    Fill,
    FillRepeat,
    FillLinear,
    Diff,
    Rate,
    RunningSum,
    Period,
    TimeSeries,
    Minute,
    Hour,
    Day,
    /// Of one series: a scalar.
    OverTime(Summary),
    /// Of an array: one value for each period.
    Across(Summary),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Summary {
    Sum,
    Average,
    Minimum,
    Maximum,
    Deviation,
    Count,
}

impl Summary {
    fn apply(self, values: impl Iterator<Item = f64> + Clone) -> Option<f64> {
        let (count, sum) = (values.clone().count() as f64, values.clone().sum::<f64>());
        match self {
            Self::Sum => (count > 0.0).then_some(sum),
            Self::Average => Some(sum / count),
            Self::Minimum => values.reduce(f64::min),
            Self::Maximum => values.reduce(f64::max),
            Self::Deviation => Some(
                (values
                    .map(|value| (value - sum / count).powi(2))
                    .sum::<f64>()
                    / count)
                    .sqrt(),
            ),
            Self::Count => Some(count),
        }
    }
}

impl Function {
    /// Returns a function with its number of arguments.
    pub(super) fn named(name: &str) -> Option<(Self, RangeInclusive<usize>)> {
        let function = match name {
            "IF" => return Some((Self::If, 2..=3)),
            "FILL" => return Some((Self::Fill, 2..=2)),
            "ABS" => Self::Abs,
            "CEIL" => Self::Ceil,
            "FLOOR" => Self::Floor,
            "LOG" => Self::Log,
            "LOG10" => Self::Log10,
            "DIFF" => Self::Diff,
            "RATE" => Self::Rate,
            "RUNNING_SUM" => Self::RunningSum,
            "PERIOD" => Self::Period,
            "TIME_SERIES" => Self::TimeSeries,
            "MINUTE" => Self::Minute,
            "HOUR" => Self::Hour,
            "DAY" => Self::Day,
            "SUM" => Self::OverTime(Summary::Sum),
            "AVG" => Self::OverTime(Summary::Average),
            "MIN" => Self::OverTime(Summary::Minimum),
            "MAX" => Self::OverTime(Summary::Maximum),
            "STDDEV" => Self::OverTime(Summary::Deviation),
            "DATAPOINT_COUNT" => Self::OverTime(Summary::Count),
            _ => return None,
        };
        Some((function, 1..=1))
    }

    pub(super) fn series(
        self,
        arguments: &[Expression],
        window: Window,
        read: Read<'_>,
    ) -> Result<Series, String> {
        // The first period needs the datapoint before it.
        let extra = matches!(self, Self::Diff | Self::Rate | Self::FillRepeat);
        let window = Window {
            periods: window.periods + u32::from(extra),
            ..window
        };
        let inputs = arguments
            .iter()
            .map(|argument| argument.series(window, read))
            .collect::<Result<Vec<_>, _>>()?;
        let (first, period) = (&inputs[0], f64::from(window.period_seconds));
        let points = Vec::from_iter(
            first
                .iter()
                .enumerate()
                .filter_map(|(index, value)| Some((index, (*value)?))),
        );
        let (mut total, mut summarised) = (0.0, None);
        let value = |index: usize| {
            let (earlier, later) = points.split_at(points.partition_point(|(at, _)| *at < index));
            let (own, previous) = (first[index], earlier.last().copied());
            let seconds = (window.end.0 / 1000) as f64 - (first.len() - index) as f64 * period;
            match self {
                Self::Abs => own.map(f64::abs),
                Self::Ceil => own.map(f64::ceil),
                Self::Floor => own.map(f64::floor),
                Self::Log => own.map(f64::ln),
                Self::Log10 => own.map(f64::log10),
                Self::If if own? == 0.0 => inputs.get(2)?[index],
                Self::If => inputs[1][index].or(Some(0.0)),
                Self::Fill => own.or(inputs[1][index]),
                Self::FillRepeat => own.or(previous.map(|(_, value)| value)),
                Self::FillLinear => own.or_else(|| {
                    let ((from, start), (to, end)) = (previous?, later.first()?);
                    Some(start + (end - start) * (index - from) as f64 / (to - from) as f64)
                }),
                Self::Diff => Some(own? - previous?.1),
                Self::Rate => Some((own? - previous?.1) / ((index - previous?.0) as f64 * period)),
                Self::RunningSum => {
                    total += own?;
                    Some(total)
                }
                Self::Period => Some(period),
                Self::TimeSeries => own,
                Self::Minute => Some((seconds / 60.0).floor() % 60.0),
                Self::Hour => Some((seconds / 3600.0).floor() % 24.0),
                // Monday is 1, and the epoch was a Thursday.
                Self::Day => Some(((seconds / 86_400.0).floor() + 3.0) % 7.0 + 1.0),
                Self::OverTime(summary) => *summarised
                    .get_or_insert_with(|| summary.apply(first.iter().flatten().copied())),
                Self::Across(summary) => {
                    summary.apply(inputs.iter().filter_map(|series| series[index]))
                }
            }
        };
        Ok((usize::from(extra)..first.len()).map(value).collect())
    }
}
