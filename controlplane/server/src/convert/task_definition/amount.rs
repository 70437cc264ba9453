//! Parses task-level CPU and memory, which requests give as strings.

use roadstead_core::Rejection;

/// Lowercase unit suffixes and their multipliers.
pub(in crate::convert) type Units = &'static [(&'static str, u64)];

/// 1024 units are one vCPU.
pub(in crate::convert) const CPU: Units = &[("vcpu", 1024)];
/// ECS's GB are 1024 MiB.
pub(in crate::convert) const MEMORY: Units = &[("gb", 1024), ("gib", 1024), ("mb", 1), ("mib", 1)];

/// Reads `512`, or a decimal number with a unit such as `.5 vCPU` or `1GB`, as ECS does.
pub(in crate::convert) fn amount(
    text: Option<&str>,
    field: &str,
    units: Units,
) -> Result<Option<u32>, Rejection> {
    let Some(text) = text else { return Ok(None) };
    let lower = text.trim().to_ascii_lowercase();
    let with_unit = units.iter().find_map(|(unit, size)| {
        let number = lower.strip_suffix(unit)?;
        Some((number.trim_end(), *size))
    });
    let (number, size) = with_unit.unwrap_or((&lower, 1));
    let amount = thousandths(number)
        .and_then(|thousandths| thousandths.checked_mul(size))
        // The result must be a whole number of CPU units or MiB.
        .filter(|amount| amount.is_multiple_of(1000))
        .and_then(|amount| u32::try_from(amount / 1000).ok());
    let refuse = || {
        let example = match field {
            "cpu" => "256 or 0.25 vCPU",
            _ => "512 or 0.5 GB",
        };
        Rejection::client(format!(
            "Invalid '{field}' setting for task. '{text}' is not an amount such as {example}."
        ))
    };
    amount.map(Some).ok_or_else(refuse)
}

/// Parses a number with up to three decimal places into thousandths.
fn thousandths(text: &str) -> Option<u64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if fraction.len() > 3
        || !digits(whole)
        || !digits(fraction)
        || whole.len() + fraction.len() == 0
    {
        return None;
    }
    let whole: u64 = format!("0{whole}").parse().ok()?;
    let fraction: u64 = format!("{fraction:0<3}").parse().ok()?;
    whole.checked_mul(1000)?.checked_add(fraction)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_read_as_ecs_reads_them() {
        for (text, units) in [
            ("512", 512),
            ("1 vCPU", 1024),
            ("0.25 vcpu", 256),
            (".5vCPU", 512),
        ] {
            assert_eq!(amount(Some(text), "cpu", CPU).unwrap(), Some(units));
        }
        for (text, mib) in [
            ("2 GB", 2048),
            (".5 GB", 512),
            ("1GB", 1024),
            ("512 MiB", 512),
        ] {
            assert_eq!(amount(Some(text), "memory", MEMORY).unwrap(), Some(mib));
        }
        assert_eq!(amount(None, "cpu", CPU).unwrap(), None);
    }

    #[test]
    fn what_is_no_amount_is_refused_as_it_was_written() {
        for text in [
            "much",
            "0,5 GB",
            "-1",
            "",
            ".",
            "GB",
            "1.5",
            "1 TB",
            "9999999999",
        ] {
            let message = amount(Some(text), "memory", MEMORY).unwrap_err().message;
            assert!(message.contains(&format!("'{text}'")), "{message}");
        }
    }
}
