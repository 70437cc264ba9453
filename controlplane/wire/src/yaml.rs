//! Parses YAML into the same `Value` type as JSON, with the anchors and merge keys that Compose files use.
//!
//! Numbers keep their source text. Scalars that are special only in YAML 1.1, such as `yes` and `22:22`, are strings.

pub mod compose;
mod events;

use std::collections::{BTreeMap, BTreeSet};

use self::events::{Event, Node};
use crate::json::{MAX_NESTING_DEPTH, Value};

/// Maximum number of bytes that aliases may add. Without a limit, a small file could expand enormously.
const MAX_REPEATED: usize = 8 << 20;
/// The per-value overhead in bytes, in addition to its text.
const VALUE: usize = 32;
/// The prefix of tags such as `!!str`.
const STANDARD_TAGS: &str = "tag:yaml.org,2002:";

/// Parses a single-document file.
///
/// # Errors
/// Reports an error with its line and column.
pub fn parse(text: &str) -> Result<Value, String> {
    let mut documents = parse_documents(text, Dialect::Standard)?;
    Ok(documents.pop().unwrap_or(Value::Null))
}

/// Like [`parse`], and expands CloudFormation's short tags: `!Ref x` becomes `{"Ref": "x"}`.
///
/// # Errors
/// Reports an error with its line and column.
pub fn parse_template(text: &str) -> Result<Value, String> {
    let mut documents = parse_documents(text, Dialect::Template)?;
    Ok(documents.pop().unwrap_or(Value::Null))
}

/// Reads a string where a boolean is expected. AWS's tools follow YAML 1.1, in which `yes` and `on` are booleans too.
#[must_use]
pub fn boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" => Some(true),
        "false" | "no" | "off" => Some(false),
        _ => None,
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Dialect {
    #[default]
    Standard,
    Compose,
    Template,
}

/// The functions that have a short tag.
const FUNCTIONS: &str = "Ref Condition Fn::And Fn::Base64 Fn::Cidr Fn::Equals Fn::FindInMap Fn::GetAtt Fn::GetAZs Fn::If \
    Fn::ImportValue Fn::Join Fn::Not Fn::Or Fn::Select Fn::Split Fn::Sub Fn::Transform Fn::Contains Fn::EachMemberEquals \
    Fn::EachMemberIn Fn::GetStackOutput Fn::Length Fn::ToJsonString";

impl Dialect {
    /// Returns the key of the mapping in which a value with this tag is wrapped.
    fn tag_key(self, tag: &str) -> Option<&'static str> {
        match self {
            Self::Standard => None,
            Self::Compose => compose::tag_key(tag),
            Self::Template => FUNCTIONS
                .split(' ')
                .find(|name| tag.strip_prefix('!') == Some(name.trim_start_matches("Fn::"))),
        }
    }
}

fn parse_documents(text: &str, dialect: Dialect) -> Result<Vec<Value>, String> {
    let mut builder = Builder {
        dialect,
        ..Builder::default()
    };
    events::parse(text, |event| builder.take(event))?;
    Ok(builder.documents)
}

/// A sequence or mapping that is still being parsed.
enum Open {
    List(Vec<Value>),
    /// The entries so far, and the key whose value comes next.
    Members(Vec<(String, Value)>, Option<String>),
}

#[derive(Default)]
struct Builder {
    dialect: Dialect,
    documents: Vec<Value>,
    /// The outermost first, each with its anchor and its tag.
    open: Vec<(Option<String>, Option<&'static str>, Open)>,
    anchors: BTreeMap<String, Value>,
    repeated: usize,
}

impl Builder {
    fn take(&mut self, event: Event) -> Result<(), String> {
        match event {
            Event::Scalar {
                text,
                is_plain,
                node,
            } => {
                let tag = node.tag.as_deref();
                let value = match (self.dialect, tag.and_then(|tag| self.dialect.tag_key(tag))) {
                    (Dialect::Compose, _) => compose::scalar(&text, is_plain, tag)?,
                    (_, None) => scalar(&text, is_plain, tag)?,
                    (_, key) => compose::wrap(key, Value::Text(text)),
                };
                self.add(node.anchor, value)
            }
            Event::SequenceStart(node) => self.begin(node, Open::List(Vec::new())),
            Event::MappingStart(node) => self.begin(node, Open::Members(Vec::new(), None)),
            Event::End => {
                let (anchor, tag, open) = self.open.pop().expect("each end has a start");
                let value = match open {
                    Open::List(values) => Value::List(values),
                    Open::Members(members, _) => Value::Members(merged(members)?),
                };
                self.add(anchor, compose::wrap(tag, value))
            }
            Event::Alias(name) => {
                let value = self.anchors.get(&name);
                let value =
                    value.ok_or_else(|| format!("no earlier value has the anchor &{name:.100}"))?;
                self.repeated += weight(value);
                if self.repeated > MAX_REPEATED {
                    return Err("its aliases expand to more than 8 MiB".to_owned());
                }
                self.check_depth(depth(value))?;
                let value = value.clone();
                self.add(None, value)
            }
        }
    }

    fn begin(&mut self, Node { anchor, tag }: Node, open: Open) -> Result<(), String> {
        let key = tag.as_deref().and_then(|tag| self.dialect.tag_key(tag));
        if let Some(tag) = tag
            && key.is_none()
            && !tag.starts_with(STANDARD_TAGS)
        {
            return Err(format!("the tag {tag} is not supported"));
        }
        self.check_depth(1)?;
        self.open.push((anchor, key, open));
        Ok(())
    }

    fn check_depth(&self, added: usize) -> Result<(), String> {
        if self.open.len() + added > MAX_NESTING_DEPTH {
            return Err(format!(
                "values are nested more than {MAX_NESTING_DEPTH} levels deep"
            ));
        }
        Ok(())
    }

    fn add(&mut self, anchor: Option<String>, value: Value) -> Result<(), String> {
        if let Some(anchor) = anchor {
            self.repeated += weight(&value);
            self.anchors.insert(anchor, value.clone());
        }
        match self.open.last_mut() {
            None if self.dialect != Dialect::Compose && !self.documents.is_empty() => {
                return Err(
                    "a second document ends here; put each YAML document in its own file"
                        .to_owned(),
                );
            }
            None => self.documents.push(value),
            Some((_, _, Open::List(values))) => values.push(value),
            Some((_, _, Open::Members(members, name))) => match (name.take(), value) {
                (Some(name), value) => members.push((name, value)),
                (None, Value::Text(text) | Value::Number(text)) => *name = Some(text),
                (None, Value::Bool(flag)) => *name = Some(flag.to_string()),
                (None, Value::Null) => *name = Some("null".to_owned()),
                (None, Value::List(_) | Value::Members(_)) => {
                    return Err("a field name must be a string".to_owned());
                }
            },
        }
        Ok(())
    }
}

/// Resolves a scalar with the YAML 1.2 core schema. Only plain scalars can have a non-string type.
fn scalar(text: &str, is_plain: bool, tag: Option<&str>) -> Result<Value, String> {
    let is_text = match tag {
        Some(tag) if let Some(name) = tag.strip_prefix(STANDARD_TAGS) => name == "str",
        Some("!") => true,
        Some(tag) => return Err(format!("the tag {tag} is not supported")),
        None => false,
    };
    if is_text || !is_plain {
        return Ok(Value::Text(text.to_owned()));
    }
    Ok(match text {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "true" | "True" | "TRUE" => Value::Bool(true),
        "false" | "False" | "FALSE" => Value::Bool(false),
        number if serde_json::from_str::<f64>(number).is_ok() => Value::Number(number.to_owned()),
        other => Value::Text(other.to_owned()),
    })
}

/// Applies `<<` merge keys. Explicit keys take precedence.
fn merged(members: Vec<(String, Value)>) -> Result<Vec<(String, Value)>, String> {
    let (merges, mut members): (Vec<_>, Vec<_>) =
        members.into_iter().partition(|(name, _)| name == "<<");
    if merges.is_empty() {
        return Ok(members);
    }
    let mut names: BTreeSet<String> = members.iter().map(|(name, _)| name.clone()).collect();
    for (_, merge) in merges {
        let sources = match merge {
            Value::List(sources) => sources,
            one => vec![one],
        };
        for source in sources {
            if compose::untag(&source).0.is_some() {
                return Err("<< cannot merge a mapping tagged !reset or !override".to_owned());
            }
            let Value::Members(source) = source else {
                return Err("<< expects a mapping, or a list of mappings".to_owned());
            };
            for (name, value) in source {
                if names.insert(name.clone()) {
                    members.push((name, value));
                }
            }
        }
    }
    Ok(members)
}

fn depth(value: &Value) -> usize {
    let deepest = match value {
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Text(_) => return 0,
        Value::List(values) => values.iter().map(depth).max(),
        Value::Members(members) => members.iter().map(|(_, value)| depth(value)).max(),
    };
    1 + deepest.unwrap_or(0)
}

fn weight(value: &Value) -> usize {
    VALUE
        + match value {
            Value::Null | Value::Bool(_) => 0,
            Value::Number(text) | Value::Text(text) => text.len(),
            Value::List(values) => values.iter().map(weight).sum(),
            Value::Members(members) => {
                let member = |(name, value): &(String, Value)| name.len() + weight(value);
                members.iter().map(member).sum()
            }
        }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json;

    #[test]
    fn yaml_gives_the_values_of_json() {
        let yaml = "name: web # one\nports: [80, 8080:80]\nversion: 1.10\nnone:\non: yes\nquoted: '7'\n\
                    run: |\n  a\n  b\n";
        let json = r#"{"name": "web", "ports": [80, "8080:80"], "version": 1.10, "none": null,
                       "on": "yes", "quoted": "7", "run": "a\nb\n"}"#;
        assert_eq!(parse(yaml).unwrap(), json::parse(json).unwrap());
    }

    #[test]
    fn forms_that_only_libyaml_accepts_have_the_value_of_their_strict_form() {
        let script = "script: |\n  [ it's\n      \"a\"#b\n";
        for (relaxed, strict) in [
            ("[\n  \"a\", # it's\nb\n]", "[a, b]"),
            ("[\n      a,\n      b\n  ]", "[a, b]"),
            ("{a: b,\nc: d}", "{a: b, c: d}"),
            ("{a: b,\n\tc: d}", "{a: b, c: d}"),
            ("\"a\nb\"#c", "a b"),
            (
                "[wget, -O, -, http://a:80/b]",
                "[wget, '-O', '-', 'http://a:80/b']",
            ),
        ] {
            let file = |value: &str| format!("{script}web:\n  test: {value}\n");
            let expected = parse(&file(strict)).unwrap();

            assert_eq!(parse_template(&file(relaxed)).unwrap(), expected);
            assert_eq!(compose::parse(&file(relaxed)).unwrap(), [expected]);
        }
    }

    #[test]
    fn json_is_read_as_yaml() {
        let text = "\u{feff}{\r\n\t\"a\":\t1.10,\r\n\t\"b\":[\r\n\t\t\"\\/😀\",\r\n\t\ttrue\r\n\t],\"c\" :null\r\n}";
        let expected = json::parse(r#"{"a": 1.10, "b": ["/😀", true], "c": null}"#).unwrap();
        assert_eq!(parse_template(text).unwrap(), expected);
    }

    #[test]
    fn explicit_keys_override_merged_ones() {
        let yaml = "x: &base {a: 1, b: 2}\ny:\n  <<: *base\n  b: 3\n";
        let merged = json::parse(r#"{"b": 3, "a": 1}"#).unwrap();
        assert_eq!(parse(yaml).unwrap().member("y"), Some(&merged));
    }

    #[test]
    fn invalid_yaml_is_rejected_with_its_line() {
        for (yaml, message) in [
            ("a: b: c\n", "line 1"),
            ("a: 1\n  b: 2\n", "line 2"),
            ("a: 1\n---\na: 2\n", "a second document"),
            ("? [x]\n: 1\n", "a field name must be a string"),
            ("a: !reset []\n", "the tag !reset is not supported"),
            ("a: !secret x\n", "the tag !secret is not supported"),
        ] {
            let error = parse(yaml).unwrap_err();
            assert!(error.contains(message), "{yaml}: {error}");
        }
        assert!(
            parse(&format!("{}{}", "[".repeat(100), "]".repeat(100)))
                .unwrap_err()
                .contains("more than 64")
        );
    }

    #[test]
    fn aliases_count_towards_the_nesting_limit() {
        let nest =
            |levels, inner: &str| format!("{}{inner}{}", "[".repeat(levels), "]".repeat(levels));
        let file = |levels| format!("a: &a {}\nb: {}\n", nest(40, "x"), nest(levels, "*a"));
        parse(&file(23)).unwrap();
        assert!(parse(&file(24)).unwrap_err().contains("more than 64"));
    }

    #[test]
    fn aliases_do_not_make_a_file_grow_without_end() {
        let mut yaml = "a0: &a0 [xxxxxxxxxx]\n".to_owned();
        for level in 1..12 {
            let below = format!("*a{}, ", level - 1).repeat(10);
            yaml.push_str(&format!("a{level}: &a{level} [{below}]\n"));
        }
        assert!(parse(&yaml).unwrap_err().contains("more than 8 MiB"));
    }
}
