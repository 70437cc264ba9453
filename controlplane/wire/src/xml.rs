//! Writes values as the XML of AWS's older services, and reads their documents.

mod read;

use std::time::{Duration, UNIX_EPOCH};

use quick_xml::escape::partial_escape;
use serde_json::{Value, json};

pub use read::{Element, read};

/// The fields of responses that are maps, unless they are lists.
const MAPS: [&str; 3] = [
    "Attributes",
    "AuthenticationRequestExtraParams",
    "ExtendedStatistics",
];

/// The naming style for list elements.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Lists {
    Members,
    /// In Amazon EC2.
    Items,
    /// In Route 53, a list `Tags` has elements `Tag`.
    Singular,
    /// In S3, a list has no element of its own.
    Repeated,
}

/// Writes an element, unless the value is null.
pub(crate) fn element(name: &str, value: &Value, lists: Lists, out: &mut String) {
    if value.is_null() {
        return;
    }
    if let (Lists::Repeated, Value::Array(values)) = (lists, value) {
        for value in values {
            element(name, value, lists, out);
        }
        return;
    }
    *out += &format!("<{name}>");
    match value {
        Value::Null => {}
        Value::Bool(flag) => *out += if *flag { "true" } else { "false" },
        Value::Number(number) => match number.as_f64().filter(|_| is_time(name)) {
            Some(seconds) => *out += &date(seconds),
            None => *out += &number.to_string(),
        },
        Value::String(text) => escape(text, out),
        Value::Array(values) => {
            let has_times = is_time(name);
            let name = match lists {
                Lists::Members | Lists::Repeated => "member",
                // The security groups of a launch template's network interface.
                Lists::Items if name == "groupSet" && values.iter().all(Value::is_string) => {
                    "groupId"
                }
                Lists::Items => "item",
                Lists::Singular => name.strip_suffix('s').unwrap_or(name),
            };
            for value in values {
                let time = value
                    .as_f64()
                    .filter(|_| has_times)
                    .map(|seconds| date(seconds).into());
                element(name, time.as_ref().unwrap_or(value), lists, out);
            }
        }
        Value::Object(entries) if MAPS.contains(&name) => {
            for (key, value) in entries {
                element("entry", &json!({"key": key, "value": value}), lists, out);
            }
        }
        // Auto Scaling has one list of `item` elements, which is stored as the request named it.
        Value::Object(_) if name == "Reference" && value["item"].is_array() => {
            for item in value["item"].as_array().into_iter().flatten() {
                element("item", item, lists, out);
            }
        }
        Value::Object(members) => {
            for (name, value) in members {
                element(name, value, lists, out);
            }
        }
    }
    *out += &format!("</{name}>");
}

/// Returns whether a field is a timestamp, which is epoch seconds in JSON and a date string in XML.
pub(crate) fn is_time(name: &str) -> bool {
    ["Time", "Date", "Timestamp", "Timestamps"]
        .iter()
        .any(|end| name.ends_with(end))
}

fn date(seconds: f64) -> String {
    let since = Duration::try_from_secs_f64(seconds).unwrap_or_default();
    humantime::format_rfc3339_seconds(UNIX_EPOCH + since).to_string()
}

fn escape(text: &str, out: &mut String) {
    // XML cannot represent these characters.
    let is_illegal = |letter: char| matches!(letter, '\0'..='\u{8}' | '\u{b}' | '\u{c}' | '\u{e}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}');
    *out += &partial_escape(text.replace(is_illegal, "\u{fffd}"));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_stay_texts() {
        let mut written = String::new();
        let value = json!({"Name": "<a>&\"\u{1}\r", "Tags": [{"Key": "b"}, {"Key": "c"}], "None": null, "CreatedTime": 1.5});
        element("Role", &value, Lists::Members, &mut written);
        assert_eq!(
            written,
            "<Role><CreatedTime>1970-01-01T00:00:01Z</CreatedTime><Name>&lt;a&gt;&amp;\"\u{fffd}&#13;</Name><Tags><member><Key>b</Key></member><member><Key>c</Key></member></Tags></Role>"
        );
    }
}
