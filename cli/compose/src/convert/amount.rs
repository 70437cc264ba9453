//! Parses Compose sizes, durations and CPU counts.

use roadstead_wire::amount::{self, whole};

/// Returns MiB, rounded up: `64m`, `1.5gb`, or a number of bytes.
pub(super) fn mebibytes(text: &str) -> Option<i32> {
    whole(amount::mebibytes(text, "b")?.ceil())
}

/// Returns ECS CPU units (1024 per CPU).
pub(super) fn cpu_units(text: &str) -> Option<i32> {
    whole((text.trim().parse::<f64>().ok()? * 1024.0).round())
}

/// Returns seconds, rounded up: `1m30s`, `500ms`, `1.5s`.
pub(super) fn seconds(text: &str) -> Option<i32> {
    // Compose has no such unit, and humantime would read a mistyped `5M` as five months.
    if text.contains('M') {
        return None;
    }

    // Compose accepts `.5s`, and an unset variable leaves an empty string.
    let zero = if text.is_empty() || text.starts_with('.') {
        "0"
    } else {
        ""
    };
    let duration = humantime::parse_duration(&format!("{zero}{text}")).ok()?;
    whole(duration.as_secs_f64().ceil())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_those_of_docker() {
        assert_eq!(mebibytes("64m"), Some(64));
        assert_eq!(mebibytes("1.5GB"), Some(1536));
        assert_eq!(mebibytes("1048577"), Some(2));
        assert_eq!(cpu_units("0.25"), Some(256));
        assert_eq!(seconds("1m30s"), Some(90));
        for (text, expected) in [
            ("500ms", 1),
            ("1.5s", 2),
            (".5m", 30),
            ("1d", 86_400),
            ("10us", 1),
            ("0", 0),
            ("", 0),
        ] {
            assert_eq!(seconds(text), Some(expected), "{text}");
        }
        for unfit in ["much", "-1m", "1t", "NaN"] {
            assert_eq!(mebibytes(unfit), None, "{unfit}");
        }
        for unfit in ["10", "soon", "100y", "s", "5M"] {
            assert_eq!(seconds(unfit), None, "{unfit}");
        }
    }
}
