//! Generates values for every key of a Compose service, for the planner's tests.

use serde_json::{Value, json};

use super::schema::{SERVICE, Shape};

/// Each key accepts only some of these.
const WORDS: [&str; 19] = [
    "a",
    "/a",
    "81",
    "host",
    "global",
    "replicated-job",
    "on-failure",
    "pause",
    "continue",
    "dnsrr",
    "http",
    "grpc",
    "udp",
    "127.0.0.1",
    "SIGINT",
    "NET_ADMIN",
    "node.hostname == a",
    "node.labels.zone == b",
    "node.labels.zone",
];

/// Returns each key's path, with fragments of a service that set it to different values.
#[must_use]
pub fn for_service() -> Vec<(String, Vec<Value>)> {
    samples(&SERVICE)
}

fn samples(shape: &Shape) -> Vec<(String, Vec<Value>)> {
    let values = match shape {
        Shape::Any | Shape::ComposeFile | Shape::Context => return Vec::new(),
        Shape::Text => WORDS.map(Value::from).into(),
        Shape::Bool => vec![json!(true), json!(false)],
        Shape::Number | Shape::Mode => vec![
            json!(1),
            json!(2),
            json!("100s"),
            json!("200s"),
            json!("64m"),
        ],
        Shape::Choice(words) => words.split(' ').map(Value::from).collect(),
        Shape::Label | Shape::Inherited => vec![json!("1"), json!("2")],
        Shape::Path => vec![json!("web.env")],
        Shape::Hosts => vec![json!(["a=192.0.2.1"])],
        Shape::List(inner) | Shape::OneOrMore(inner) => {
            return wrapped(inner, "", &|value| json!([value]));
        }
        Shape::Map(inner)
        | Shape::Pairs(inner)
        | Shape::Names(inner)
        | Shape::Dependencies(inner) => return wrapped(inner, "", &|value| json!({"a": value})),
        Shape::Required(_, inner)
        | Shape::Keyed(_, inner)
        | Shape::Short(_, inner)
        | Shape::NumberOr(inner) => return samples(inner),
        Shape::Fields(table) => {
            let keys = table
                .iter()
                .flat_map(|(keys, inner)| keys.split(' ').map(move |key| (key, inner)));
            return keys
                .flat_map(|(key, inner)| {
                    wrapped(inner, &format!("/{key}"), &|value| json!({key: value}))
                })
                .collect();
        }
    };
    vec![(String::new(), values)]
}

fn wrapped(
    inner: &Shape,
    prefix: &str,
    wrap: &dyn Fn(Value) -> Value,
) -> Vec<(String, Vec<Value>)> {
    let all = samples(inner).into_iter();
    all.map(|(path, values)| {
        (
            format!("{prefix}{path}"),
            values.into_iter().map(wrap).collect(),
        )
    })
    .collect()
}
