//! Selectors in JSON events, such as `$.users[0].id`, `$.*` and `$.['log.level']`.

use std::borrow::Cow;

use serde_json::Value;

use super::MAX_LENGTH;
use super::condition::Test;
use crate::scanner::{Parsed, Scanner};

/// Returns the first JSON object of a message. As in CloudWatch, a timestamp or other text can come before it.
pub(crate) fn parse(message: &str) -> Option<Value> {
    let is_object = |(at, _): &(usize, &str)| message[at + 1..].trim_start().starts_with('"');
    let (start, _) = message
        .match_indices('{')
        .find(is_object)
        .or_else(|| message.match_indices('{').next())?;
    serde_json::Deserializer::from_str(&message[start..])
        .into_iter()
        .next()?
        .ok()
}

#[derive(Debug, Clone)]
pub(crate) struct Path(Vec<Step>);

#[derive(Debug, Clone)]
enum Step {
    Field(String),
    Index(usize),
    Every,
}

impl Path {
    pub(super) fn from_selector(selector: &str) -> Option<Self> {
        let scanner = &mut Scanner::new(selector, MAX_LENGTH).ok()?;
        Self::parse(scanner)
            .ok()
            .filter(|_| scanner.peek().is_none())
    }

    pub(super) fn parse(scanner: &mut Scanner<'_>) -> Parsed<Self> {
        if !scanner.eat("$") || !scanner.rest.starts_with(['.', '[']) {
            return scanner.expected("a selector such as $.level");
        }
        let mut steps = Vec::new();
        loop {
            if scanner.eat(".*") || scanner.eat("[*]") {
                steps.push(Step::Every);
            } else if scanner.eat(".[") || scanner.eat("[") {
                steps.push(match scanner.delimited("'\"")? {
                    Some(name) => Step::Field(name),
                    None => Step::Index(
                        scanner
                            .take_while(|digit| digit.is_ascii_digit())
                            .parse()
                            .or_else(|_| scanner.expected("an index"))?,
                    ),
                });
                scanner.require("]")?;
            } else if scanner.eat(".") {
                match scanner.take_while(|character| {
                    character.is_alphanumeric() || "_-@:/#".contains(character)
                }) {
                    "" => return scanner.expected("a field name"),
                    name => steps.push(Step::Field(name.to_owned())),
                }
            } else {
                return Ok(Self(steps));
            }
        }
    }

    pub(super) fn satisfies(&self, event: &Value, test: &Test) -> bool {
        let values = self.select(event);
        match test {
            Test::NotExists => values.is_empty(),
            Test::Is(expected) => values.contains(&expected),
            _ => values
                .into_iter()
                .filter_map(scalar)
                .any(|value| test.accepts(&value)),
        }
    }

    pub(super) fn first(&self, event: &Value) -> Option<String> {
        self.select(event)
            .into_iter()
            .find_map(scalar)
            .map(Cow::into_owned)
    }

    fn select<'a>(&self, event: &'a Value) -> Vec<&'a Value> {
        let mut values = vec![event];
        for step in &self.0 {
            for value in std::mem::take(&mut values) {
                match (step, value) {
                    (Step::Field(name), _) => values.extend(value.get(name)),
                    (Step::Index(index), _) => values.extend(value.get(index)),
                    (Step::Every, Value::Array(items)) => values.extend(items),
                    (Step::Every, Value::Object(fields)) => values.extend(fields.values()),
                    (Step::Every, _) => {}
                }
            }
        }
        values
    }
}

fn scalar(value: &Value) -> Option<Cow<'_, str>> {
    match value {
        Value::String(text) => Some(text.into()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string().into()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}
