//! The base score of a vector of CVSS 3.0 or 3.1. OSV gives only the vector.

use crate::Severity;

pub(super) fn severity(vector: &str) -> Option<Severity> {
    Some(match base_score(vector)? {
        9.0.. => Severity::Critical,
        7.0.. => Severity::High,
        4.0.. => Severity::Medium,
        0.1.. => Severity::Low,
        _ => Severity::Informational,
    })
}

/// The weights and formulas are those of the specification.
fn base_score(vector: &str) -> Option<f64> {
    let metrics = vector.strip_prefix("CVSS:3.")?;
    let value = |metric: &str| {
        metrics
            .split('/')
            .find_map(|part| part.strip_prefix(metric)?.strip_prefix(':'))
    };
    let weight = |metric, weights: &[(&str, f64)]| {
        Some(
            weights
                .iter()
                .find(|(letter, _)| Some(*letter) == value(metric))?
                .1,
        )
    };
    let scope_changes = value("S")? == "C";
    let (low, high) = if scope_changes {
        (0.68, 0.5)
    } else {
        (0.62, 0.27)
    };
    let exploitability = 8.22
        * weight("AV", &[("N", 0.85), ("A", 0.62), ("L", 0.55), ("P", 0.2)])?
        * weight("AC", &[("L", 0.77), ("H", 0.44)])?
        * weight("PR", &[("N", 0.85), ("L", low), ("H", high)])?
        * weight("UI", &[("N", 0.85), ("R", 0.62)])?;
    let intact = |metric| Some(1.0 - weight(metric, &[("H", 0.56), ("L", 0.22), ("N", 0.0)])?);
    let loss: f64 = 1.0 - intact("C")? * intact("I")? * intact("A")?;
    let score = if loss <= 0.0 {
        0.0
    } else if scope_changes {
        1.08 * (7.52 * (loss - 0.029) - 3.25 * (loss - 0.02).powi(15) + exploitability)
    } else {
        6.42 * loss + exploitability
    };
    // Round up to one decimal place, ignoring floating-point error.
    Some(((score.min(10.0) * 100_000.0).round() / 10_000.0).ceil() / 10.0)
}

#[cfg(test)]
mod tests {
    use super::base_score;

    #[test]
    fn common_vectors_have_their_known_scores() {
        for (metrics, score) in [
            ("AV:N/AC:L/PR:N/UI:N/S:C/C:H/I:H/A:H", Some(10.0)),
            ("AV:N/AC:L/PR:L/UI:N/S:C/C:H/I:H/A:H", Some(9.9)),
            ("AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H", Some(9.8)),
            ("AV:L/AC:H/PR:L/UI:N/S:U/C:H/I:H/A:H", Some(7.0)),
            ("AV:N/AC:L/PR:N/UI:R/S:C/C:L/I:L/A:N", Some(6.1)),
            ("AV:N/AC:H/PR:N/UI:N/S:U/C:L/I:N/A:N", Some(3.7)),
            ("AV:N/AC:L/PR:N/UI:N/S:C/C:N/I:N/A:N", Some(0.0)),
            ("AV:N/AC:L", None),
        ] {
            assert_eq!(base_score(&format!("CVSS:3.1/{metrics}")), score);
        }
    }
}
