//! Parses task-level CPU and memory, which requests give as strings.

use roadstead_core::Rejection;
use roadstead_wire::amount;

pub(in crate::convert) fn cpu_units(text: &str) -> Result<u32, Rejection> {
    let units = amount::cpu_units(text).and_then(amount::whole);
    units.ok_or_else(|| invalid("cpu", text, "256 or 0.25 vCPU"))
}

pub(in crate::convert) fn memory_mib(text: &str) -> Result<u32, Rejection> {
    let mebibytes = amount::mebibytes(text, "mib").and_then(amount::whole);
    mebibytes.ok_or_else(|| invalid("memory", text, "512 or 0.5 GB"))
}

fn invalid(field: &str, text: &str, example: &str) -> Rejection {
    Rejection::client(format!(
        "Invalid '{field}' setting for task. '{text}' is not an amount such as {example}."
    ))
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
            assert_eq!(cpu_units(text).unwrap(), units);
        }
        for (text, mib) in [
            ("2 GB", 2048),
            (".5 GB", 512),
            ("1GB", 1024),
            ("512 MiB", 512),
        ] {
            assert_eq!(memory_mib(text).unwrap(), mib);
        }
    }

    #[test]
    fn an_invalid_amount_is_rejected_and_quoted_in_the_error() {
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
            let message = memory_mib(text).unwrap_err().message;
            assert!(message.contains(&format!("'{text}'")), "{message}");
        }
    }
}
