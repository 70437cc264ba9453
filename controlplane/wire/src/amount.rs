//! Parses amounts of CPU and memory in the dialect of ECS and Docker, in which a GB is 1024 MiB.

/// Returns the MiB in `1.5 GB` or `64m`. A plain number is in `default_unit`.
#[must_use]
pub fn mebibytes(text: &str, default_unit: &str) -> Option<f64> {
    let (number, unit) = split(text)?;
    let power = match if unit.is_empty() {
        default_unit
    } else {
        unit.as_str()
    } {
        "b" => -2,
        "k" | "kb" | "kib" => -1,
        "m" | "mb" | "mib" => 0,
        "g" | "gb" | "gib" => 1,
        _ => return None,
    };
    Some(number * 1024_f64.powi(power))
}

/// Returns the CPU units in `512` or `.5 vCPU`.
#[must_use]
pub fn cpu_units(text: &str) -> Option<f64> {
    let (number, unit) = split(text)?;
    match unit.as_str() {
        "" => Some(number),
        "vcpu" => Some(number * 1024.0),
        _ => None,
    }
}

/// Returns `None` if the number is negative, has a fraction, or does not fit.
#[must_use]
pub fn whole<T: TryFrom<u64>>(number: f64) -> Option<T> {
    #[expect(
        clippy::cast_possible_truncation,
        reason = "the result is compared with the number"
    )]
    let whole = number as u64;
    T::try_from(whole).ok().filter(|_| whole as f64 == number)
}

fn split(text: &str) -> Option<(f64, String)> {
    let text = text.trim();
    let digits = text.trim_end_matches(|character: char| character.is_ascii_alphabetic());
    let number: f64 = digits.trim().parse().ok()?;
    (number >= 0.0).then(|| (number, text[digits.len()..].to_ascii_lowercase()))
}
