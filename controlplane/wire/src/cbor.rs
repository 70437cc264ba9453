//! The CBOR encoding of newer AWS clients: JSON's data model plus tagged timestamps.

use ciborium::Value as Cbor;
use serde_json::Value as Answer;

use crate::json::{MAX_NESTING_DEPTH, Value};
use crate::xml::is_time;

/// The CBOR tag for seconds since the epoch.
const TIME: u64 = 1;

/// Parses a request body. An empty body is an empty object.
///
/// # Errors
/// Fails if the body is not a single valid CBOR value.
pub(crate) fn parse(body: &[u8]) -> Result<Value, String> {
    if body.is_empty() {
        return Ok(Value::Members(Vec::new()));
    }
    let mut rest = body;
    let read = ciborium::de::from_reader_with_recursion_limit(&mut rest, MAX_NESTING_DEPTH);
    let value: Cbor = read.map_err(|error| format!("it is not valid CBOR: {error}"))?;
    if !rest.is_empty() {
        return Err("it has trailing data".to_owned());
    }
    given(value)
}

fn given(value: Cbor) -> Result<Value, String> {
    Ok(match value {
        Cbor::Null => Value::Null,
        Cbor::Bool(flag) => Value::Bool(flag),
        Cbor::Integer(number) => Value::Number(i128::from(number).to_string()),
        Cbor::Float(number) => Value::Number(number.to_string()),
        Cbor::Text(text) => Value::Text(text),
        Cbor::Tag(_, inner) => given(*inner)?,
        Cbor::Array(values) => {
            let values = values.into_iter().map(given);
            Value::List(values.collect::<Result<_, _>>()?)
        }
        Cbor::Map(members) => {
            let member = |(name, value): (Cbor, Cbor)| match name {
                Cbor::Text(name) => Ok((name, given(value)?)),
                _ => Err("a field name is not a string".to_owned()),
            };
            let members = members.into_iter().map(member);
            Value::Members(members.collect::<Result<_, _>>()?)
        }
        _ => return Err("it has a value of an unsupported type".to_owned()),
    })
}

/// Encodes a response.
pub(crate) fn write(value: &Answer) -> Vec<u8> {
    let mut body = Vec::new();
    ciborium::into_writer(&to_cbor("", value), &mut body)
        .expect("memory takes everything that is written to it");
    body
}

fn to_cbor(name: &str, value: &Answer) -> Cbor {
    match value {
        Answer::Null => Cbor::Null,
        Answer::Bool(flag) => Cbor::Bool(*flag),
        Answer::Number(number) => {
            let float = || Cbor::Float(number.as_f64().unwrap_or_default());
            if is_time(name) {
                return Cbor::Tag(TIME, Box::new(float()));
            }
            let whole = number.as_i64().map(|number| Cbor::Integer(number.into()));
            whole.unwrap_or_else(float)
        }
        Answer::String(text) => Cbor::Text(text.clone()),
        Answer::Array(values) => {
            Cbor::Array(values.iter().map(|value| to_cbor(name, value)).collect())
        }
        Answer::Object(members) => {
            // Omit null fields.
            let there = members.iter().filter(|(_, value)| !value.is_null());
            let member = |(name, value): (&String, &Answer)| {
                (Cbor::Text(name.clone()), to_cbor(name, value))
            };
            Cbor::Map(there.map(member).collect())
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn written_values_round_trip() {
        let body = write(&json!({"Names": ["a", "ü"], "Count": 3, "Threshold": 1.5, "None": null}));
        let number = |text: &str| Value::Number(text.to_owned());
        let text = |text: &str| Value::Text(text.to_owned());
        let member = |name: &str, value| (name.to_owned(), value);
        let mut expected = vec![
            member("Count", number("3")),
            member("Names", Value::List(vec![text("a"), text("ü")])),
            member("Threshold", number("1.5")),
        ];
        let Ok(Value::Members(mut read)) = parse(&body) else {
            panic!("members were written");
        };
        expected.sort_by(|one, other| one.0.cmp(&other.0));
        read.sort_by(|one, other| one.0.cmp(&other.0));
        assert_eq!(read, expected);
    }

    #[test]
    fn times_have_their_tag_and_broken_bodies_a_reason() {
        // {"StartTime": 1(2.0)}
        let body = write(&json!({"StartTime": 2}));
        assert_eq!(body[..12], *b"\xa1\x69StartTime\xc1");
        assert!(parse(&[0xa1]).unwrap_err().contains("not valid CBOR"));
        assert!(parse(&[0xf6, 0xf6]).unwrap_err().contains("trailing data"));
        assert!(parse(&[0x81; 1000]).is_err());
    }
}
