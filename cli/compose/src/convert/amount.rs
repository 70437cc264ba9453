//! Parses Compose sizes, durations and CPU counts.

/// Returns MiB, rounded up: `64m`, `1.5gb`, or a number of bytes.
pub(super) fn mebibytes(text: &str) -> Option<i32> {
    let text = text.trim().to_ascii_lowercase();
    let digits = text.trim_end_matches(|character: char| character.is_ascii_alphabetic());
    let unit = match &text[digits.len()..] {
        "" | "b" => 1.0,
        "k" | "kb" | "kib" => 1024.0,
        "m" | "mb" | "mib" => 1024.0 * 1024.0,
        "g" | "gb" | "gib" => 1024.0 * 1024.0 * 1024.0,
        _ => return None,
    };
    let bytes = digits.trim().parse::<f64>().ok()? * unit;
    whole((bytes / (1024.0 * 1024.0)).ceil())
}

/// Returns ECS CPU units (1024 per CPU).
pub(super) fn cpu_units(text: &str) -> Option<i32> {
    whole((text.trim().parse::<f64>().ok()? * 1024.0).round())
}

/// Returns seconds, rounded up: `1m30s`, `500ms`, `1.5s`.
pub(super) fn seconds(text: &str) -> Option<i32> {
    let mut rest = text.trim();
    let mut seconds = 0.0;
    while !rest.is_empty() && text != "0" {
        let number =
            rest.find(|character: char| !character.is_ascii_digit() && character != '.')?;
        let (amount, behind) = rest.split_at(number);
        let length = behind.find(|character: char| character.is_ascii_digit());
        let (unit, behind) = behind.split_at(length.unwrap_or(behind.len()));
        let unit = match unit {
            "us" => 0.000_001,
            "ms" => 0.001,
            "s" => 1.0,
            "m" => 60.0,
            "h" => 3600.0,
            "d" => 86_400.0,
            _ => return None,
        };
        seconds += amount.parse::<f64>().ok()? * unit;
        rest = behind;
    }
    whole(seconds.ceil())
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "it is whole and within the range"
)]
fn whole(number: f64) -> Option<i32> {
    (0.0..=f64::from(i32::MAX))
        .contains(&number)
        .then_some(number as i32)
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
        assert_eq!(seconds("500ms"), Some(1));
        for unfit in ["much", "-1m", "1t", "NaN"] {
            assert_eq!(mebibytes(unfit), None, "{unfit}");
        }
        for unfit in ["10", "soon", "1y", "s"] {
            assert_eq!(seconds(unfit), None, "{unfit}");
        }
    }
}
