//! EventBridge's event patterns. SNS filter policies have the same syntax.

use std::cmp::Ordering;

use ipnet::IpNet;
use serde_json::Value;

use crate::wildcard;

/// EventBridge's limit.
const MAX_LENGTH: usize = 4096;

/// Every entry must hold.
#[derive(Debug)]
pub struct Pattern(Vec<(String, Rule)>);

#[derive(Debug)]
enum Rule {
    Nested(Pattern),
    AnyTest(Vec<Test>),
    /// `$or`
    AnyPattern(Vec<Pattern>),
}

#[derive(Debug)]
enum Test {
    Equals(Value),
    Text {
        holds: fn(&str, &str) -> bool,
        operand: String,
        ignores_case: bool,
    },
    Numeric(Vec<Bound>),
    Network(IpNet),
    Exists(bool),
    AnythingBut(Vec<Test>),
}

type Bound = (fn(Ordering) -> bool, f64);

impl Pattern {
    /// # Errors
    /// Names the part that is not valid.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text.len() > MAX_LENGTH {
            return Err(format!("it has more than {MAX_LENGTH} characters"));
        }
        Self::read(
            &serde_json::from_str(text.trim_start_matches('\u{feff}'))
                .map_err(|error| error.to_string())?,
        )
    }

    fn read(value: &Value) -> Result<Self, String> {
        let fields = value
            .as_object()
            .filter(|fields| !fields.is_empty())
            .ok_or_else(|| {
                format!("expected an object with fields or a list of values, found {value}")
            })?;
        let rules = fields.iter().map(|(name, value)| {
            let rule = match value.as_array().filter(|items| !items.is_empty()) {
                Some(items) if name == "$or" => {
                    Rule::AnyPattern(items.iter().map(Self::read).collect::<Result<_, _>>()?)
                }
                Some(items) => Rule::AnyTest(
                    items
                        .iter()
                        .map(|item| {
                            Test::read(item).ok_or_else(|| {
                                format!("{item} is not a valid condition for {name}")
                            })
                        })
                        .collect::<Result<_, _>>()?,
                ),
                None => Rule::Nested(Self::read(value)?),
            };
            Ok((name.clone(), rule))
        });
        rules.collect::<Result<_, _>>().map(Self)
    }

    #[must_use]
    pub fn matches(&self, event: &Value) -> bool {
        self.0.iter().all(|(name, rule)| rule.holds(event, name))
    }

    /// Returns whether its source and detail type allow any event that the control plane sends.
    pub(crate) fn can_match(&self) -> bool {
        super::DETAIL_TYPES.iter().any(|detail_type| {
            let event = serde_json::json!({"source": super::SOURCE, "detail-type": detail_type});
            self.0
                .iter()
                .all(|(name, rule)| event.get(name).is_none() || rule.holds(&event, name))
        })
    }
}

fn elements(value: &Value) -> &[Value] {
    value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice)
}

impl Rule {
    fn holds(&self, parent: &Value, name: &str) -> bool {
        let field = parent.get(name).or_else(|| {
            name.split('.')
                .try_fold(parent, |value, part| value.get(part))
        });
        let values = field.map_or(&[][..], elements);
        match self {
            Self::AnyPattern(patterns) => patterns.iter().any(|pattern| pattern.matches(parent)),
            Self::Nested(pattern) if values.is_empty() => pattern.matches(&Value::Null),
            Self::Nested(pattern) => values.iter().any(|value| pattern.matches(value)),
            Self::AnyTest(tests) if values.is_empty() => {
                tests.iter().any(|test| matches!(test, Test::Exists(false)))
            }
            Self::AnyTest(tests) => tests
                .iter()
                .any(|test| values.iter().any(|value| test.accepts(value))),
        }
    }
}

impl Test {
    fn read(value: &Value) -> Option<Self> {
        match value.as_object() {
            Some(fields) => fields
                .iter()
                .next()
                .filter(|_| fields.len() == 1)
                .and_then(|(name, operand)| Self::operator(name, operand)),
            None => (!value.is_array()).then(|| Self::Equals(value.clone())),
        }
    }

    fn operator(name: &str, operand: &Value) -> Option<Self> {
        const ANY_CASE: &str = "equals-ignore-case";
        let holds: fn(&str, &str) -> bool = match name {
            "prefix" => |prefix, text| text.starts_with(prefix),
            "suffix" => |suffix, text| text.ends_with(suffix),
            ANY_CASE => |expected, text| expected == text,
            // Here `?` is not a wildcard.
            "wildcard" => {
                |glob, text| wildcard::matches(&glob.replace('?', "\0"), &text.replace('?', "\0"))
            }
            "exists" => return operand.as_bool().map(Self::Exists),
            "cidr" => return operand.as_str()?.parse().ok().map(Self::Network),
            "numeric" => {
                return elements(operand)
                    .chunks(2)
                    .map(bound)
                    .collect::<Option<_>>()
                    .map(Self::Numeric);
            }
            "anything-but" => {
                let inner = operand.as_object().and_then(|fields| fields.iter().next());
                let read = |item| {
                    inner.map_or_else(|| Self::read(item), |(name, _)| Self::operator(name, item))
                };
                return elements(inner.map_or(operand, |(_, items)| items))
                    .iter()
                    .map(read)
                    .collect::<Option<_>>()
                    .map(Self::AnythingBut);
            }
            _ => return None,
        };
        Some(Self::Text {
            holds,
            operand: operand
                .get(ANY_CASE)
                .unwrap_or(operand)
                .as_str()?
                .to_owned(),
            ignores_case: name == ANY_CASE || operand.is_object(),
        })
    }

    fn accepts(&self, value: &Value) -> bool {
        match self {
            Self::Equals(expected) => {
                expected == value || expected.is_number() && expected.as_f64() == value.as_f64()
            }
            Self::Text {
                holds,
                operand,
                ignores_case: true,
            } => value
                .as_str()
                .is_some_and(|text| holds(&operand.to_lowercase(), &text.to_lowercase())),
            Self::Text { holds, operand, .. } => {
                value.as_str().is_some_and(|text| holds(operand, text))
            }
            Self::Numeric(bounds) => value.as_f64().is_some_and(|number| {
                bounds
                    .iter()
                    .all(|(holds, limit)| number.partial_cmp(limit).is_some_and(holds))
            }),
            Self::Network(network) => value
                .as_str()
                .and_then(|text| text.parse::<std::net::IpAddr>().ok())
                .is_some_and(|address| network.contains(&address)),
            Self::Exists(exists) => *exists != value.is_object(),
            Self::AnythingBut(tests) => !tests.iter().any(|test| test.accepts(value)),
        }
    }
}

fn bound(pair: &[Value]) -> Option<Bound> {
    let holds = match pair.first()?.as_str()? {
        "=" => Ordering::is_eq,
        "<" => Ordering::is_lt,
        "<=" => Ordering::is_le,
        ">" => Ordering::is_gt,
        ">=" => Ordering::is_ge,
        _ => return None,
    };
    Some((holds, pair.get(1)?.as_f64()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conditions_apply_to_fields_and_to_the_elements_of_lists() {
        let event = serde_json::json!({"group": "service:Web", "ip": "10.0.0.7", "containers": [{"name": "a", "exitCode": 0}, {"name": "b", "exitCode": 137}]});
        for (pattern, expected) in [
            (
                r#"{"containers": {"exitCode": [{"anything-but": 0}]}}"#,
                true,
            ),
            (
                r#"{"containers": {"name": ["a"], "exitCode": [{"numeric": [">", 0, "<=", 255]}]}}"#,
                false,
            ),
            (
                r#"{"group": [{"suffix": {"equals-ignore-case": "WEB"}}], "ip": [{"cidr": "10.0.0.0/24"}]}"#,
                true,
            ),
            (
                r#"{"group": [{"anything-but": {"prefix": ["family:", "service:"]}}]}"#,
                false,
            ),
            (r#"{"missing": [{"anything-but": "a"}]}"#, false),
            (r#"{"missing": {"a": [{"exists": false}]}}"#, true),
            (
                r#"{"$or": [{"group": ["other"]}, {"group": [{"wildcard": "s*:W*"}]}]}"#,
                true,
            ),
        ] {
            assert_eq!(
                Pattern::parse(pattern).unwrap().matches(&event),
                expected,
                "{pattern}"
            );
        }
    }

    #[test]
    fn mistakes_are_rejected_and_other_sources_are_recognised() {
        for pattern in [
            "{}",
            r#"{"a": "b"}"#,
            r#"{"a": []}"#,
            r#"{"a": [{"regex": "b"}]}"#,
            r#"{"a": [{"numeric": [">"]}]}"#,
        ] {
            assert!(Pattern::parse(pattern).is_err(), "{pattern}");
        }
        let can_match = |source| {
            Pattern::parse(&format!(
                r#"{{"source": ["{source}"], "detail": {{"a": [1]}}}}"#
            ))
            .unwrap()
            .can_match()
        };
        assert_eq!(["aws.ecs", "aws.s3"].map(can_match), [true, false]);
    }
}
