//! Converts YAML scalars as Compose does.

use roadstead_wire::yaml::compose::{self, Number};
use serde_json::Value;

pub(super) fn boolean(text: &str) -> Result<bool, String> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "y" | "on" => Ok(true),
        "false" | "no" | "n" | "off" => Ok(false),
        _ => Err(format!("expected true or false, found {text:?}")),
    }
}

pub(super) fn number(literal: &str) -> Value {
    match compose::number(literal) {
        Some(Number::Integer(integer)) => {
            i64::try_from(integer).map_or_else(|_| Value::from(literal), Value::from)
        }
        Some(Number::Float(float)) => Value::from(float),
        None => Value::from(literal),
    }
}

/// Returns the string that a container receives for an unquoted number. Compose uses Go's default format.
pub(super) fn format_number(literal: &str) -> String {
    match compose::number(literal) {
        Some(Number::Integer(integer)) => integer.to_string(),
        Some(Number::Float(float)) => {
            let scientific = format!("{float:e}");
            if let Some((digits, exponent)) = scientific.split_once('e')
                && let Ok(exponent) = exponent.parse::<i32>()
                && !(-4..6).contains(&exponent)
            {
                return format!("{digits}e{exponent:+03}");
            }
            float.to_string()
        }
        None => literal.to_owned(),
    }
}

/// Formats a file mode in octal. A string is always octal, but the number `440` is decimal.
pub(super) fn file_mode(value: &Value) -> Result<String, String> {
    let mode = match value.as_str() {
        Some(text) => u64::from_str_radix(text.trim_start_matches("0o"), 8).ok(),
        None => value.as_u64(),
    };
    match mode {
        Some(mode @ 0..=0o7777) => Ok(format!("0{mode:o}")),
        _ => Err(format!("expected a file mode such as 0440, found {value}")),
    }
}
