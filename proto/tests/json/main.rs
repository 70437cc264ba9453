//! Checks that one message of each kind exactly matches the AWS CLI's JSON.
//!
//! The shapes come from ECS model 2014-11-13 and ELBv2 model 2015-12-01. Absent values are omitted, and lists that ECS
//! always sends are present even when empty. Timestamps are fractional seconds. `cpu` and `memory` are strings in a
//! task and numbers in a container definition.

mod acm;
mod ecs;
mod elb;
mod secretsmanager;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

fn some(text: &str) -> Option<String> {
    Some(text.to_owned())
}

/// Asserts that `message` is written as `expected`, and read back from it unchanged.
fn is_written_as<T>(message: &T, expected: &Value)
where
    T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug,
{
    assert_eq!(
        &serde_json::to_value(message).expect("a message is JSON"),
        expected
    );
    assert_eq!(
        &serde_json::from_value::<T>(expected.clone()).expect("the JSON is a message"),
        message
    );
}

#[test]
fn an_unknown_repeated_or_mistyped_field_is_an_error() {
    let error = |json| {
        let read = serde_json::from_str::<roadstead_proto::ecs::Tag>(json);
        read.unwrap_err().to_string()
    };
    let unknown = error(r#"{"name": "a"}"#);
    assert!(unknown.starts_with("unknown field `name`, expected `key` or `value`"));
    assert!(error(r#"{"key": "a", "key": "b"}"#).starts_with("duplicate field `key`"));
    assert!(error(r#"{"key": 1}"#).starts_with("invalid type: integer `1`, expected a string"));
    assert!(error("1").starts_with("invalid type: integer `1`, expected struct Tag"));
}
