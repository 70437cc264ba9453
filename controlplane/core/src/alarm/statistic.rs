//! The statistics that alarms, scaling policies and metric queries can ask for.

use std::str::FromStr;

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Statistic {
    Average,
    Sum,
    Minimum,
    Maximum,
    SampleCount,
    /// 0 to 100.
    Percentile(f64),
}

impl FromStr for Statistic {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let percent = text
            .strip_prefix('p')
            .and_then(|number| number.parse().ok());
        match (text, percent) {
            ("Average", _) => Ok(Self::Average),
            ("Sum", _) => Ok(Self::Sum),
            ("Minimum", _) => Ok(Self::Minimum),
            ("Maximum", _) => Ok(Self::Maximum),
            ("SampleCount", _) => Ok(Self::SampleCount),
            (_, Some(percent @ 0.0..=100.0)) => Ok(Self::Percentile(percent)),
            _ => Err(format!(
                "A statistic is Average, Sum, Minimum, Maximum, SampleCount or p0 to p100, not '{text:.40}'."
            )),
        }
    }
}
