//! Parses YAML into the same `Value` type as JSON, with the anchors and merge keys that Compose files use.
//!
//! Numbers keep their source text. Scalars that are special only in YAML 1.1, such as `yes` and `22:22`, are strings.
//! As in libyaml, which AWS's tools and Compose follow, indentation does not matter inside brackets and quotes. JSON is valid YAML.

pub mod compose;

use std::collections::{BTreeMap, BTreeSet};

use granit_parser::{Event, Marker, Parser, ScalarStyle, Tag};

use crate::json::{MAX_NESTING_DEPTH, Value};

/// Maximum number of bytes that aliases may add. Without a limit, a small file could expand enormously.
const MAX_REPEATED: usize = 8 << 20;
/// The per-value overhead in bytes, in addition to its text.
const VALUE: usize = 32;
/// The handle of tags such as `!!str`.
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
    fn tag_key(self, tag: &Tag) -> Option<&'static str> {
        match self {
            Self::Standard => None,
            Self::Compose => compose::tag_key(tag),
            Self::Template => FUNCTIONS.split(' ').find(|name| {
                tag.handle() == "!" && name.trim_start_matches("Fn::") == tag.suffix()
            }),
        }
    }
}

fn parse_documents(text: &str, dialect: Dialect) -> Result<Vec<Value>, String> {
    let mut builder = Builder {
        dialect,
        ..Builder::default()
    };
    for event in Parser::new_from_str(text) {
        let (event, span) = event.map_err(|error| at(error.marker(), &error.info()))?;
        builder.take(event).map_err(|what| at(&span.start, &what))?;
    }
    Ok(builder.documents)
}

fn at(marker: &Marker, what: &str) -> String {
    let (line, column) = (marker.line().max(1), marker.col() + 1);
    format!("line {line}, column {column}: {what}")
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
    open: Vec<(usize, Option<&'static str>, Open)>,
    anchors: BTreeMap<usize, Value>,
    repeated: usize,
}

impl Builder {
    fn take(&mut self, event: Event<'_>) -> Result<(), String> {
        match event {
            Event::Scalar {
                value: text,
                style,
                anchor_id,
                tag,
                ..
            } => {
                let value = match self.dialect {
                    Dialect::Standard => scalar(&text, style, tag.as_deref())?,
                    Dialect::Compose => compose::scalar(&text, style, tag.as_deref())?,
                    Dialect::Template => {
                        match tag.as_deref().and_then(|tag| self.dialect.tag_key(tag)) {
                            None => scalar(&text, style, tag.as_deref())?,
                            key => compose::wrap(key, Value::Text(text.into_owned())),
                        }
                    }
                };
                self.add(anchor_id, value)
            }
            Event::SequenceStart { anchor_id, tag, .. } => {
                self.begin(anchor_id, tag.as_deref(), Open::List(Vec::new()))
            }
            Event::MappingStart { anchor_id, tag, .. } => {
                self.begin(anchor_id, tag.as_deref(), Open::Members(Vec::new(), None))
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => match self.open.pop() {
                Some((anchor, tag, Open::List(values))) => {
                    self.add(anchor, compose::wrap(tag, Value::List(values)))
                }
                Some((anchor, tag, Open::Members(members, _))) => {
                    self.add(anchor, compose::wrap(tag, Value::Members(merged(members)?)))
                }
                None => Ok(()),
            },
            Event::Alias { anchor_id, .. } => {
                let value = self.anchors.get(&anchor_id);
                let value = value.ok_or("this alias refers to a value that contains it")?;
                self.repeated += weight(value);
                if self.repeated > MAX_REPEATED {
                    return Err("its aliases expand to more than 8 MiB".to_owned());
                }
                let value = value.clone();
                self.add(0, value)
            }
            // The starts and ends of the stream and of its documents.
            _ => Ok(()),
        }
    }

    fn begin(&mut self, anchor: usize, tag: Option<&Tag>, open: Open) -> Result<(), String> {
        let key = tag.and_then(|tag| self.dialect.tag_key(tag));
        if let Some(tag) = tag
            && key.is_none()
            && tag.handle() != STANDARD_TAGS
        {
            return Err(format!("the tag {tag} is not supported"));
        }
        if self.open.len() >= MAX_NESTING_DEPTH {
            return Err(format!(
                "values are nested more than {MAX_NESTING_DEPTH} levels deep"
            ));
        }
        self.open.push((anchor, key, open));
        Ok(())
    }

    /// Anchors count from 1.
    fn add(&mut self, anchor: usize, value: Value) -> Result<(), String> {
        if anchor > 0 {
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
fn scalar(text: &str, style: ScalarStyle, tag: Option<&Tag>) -> Result<Value, String> {
    let is_text = match tag {
        Some(tag) if tag.handle() == STANDARD_TAGS => tag.suffix() == "str",
        Some(tag) if tag.handle().is_empty() && tag.suffix() == "!" => true,
        Some(tag) => return Err(format!("the tag {tag} is not supported")),
        None => false,
    };
    if is_text || !style.is_plain() {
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
    fn indentation_does_not_matter_inside_brackets_and_quotes() {
        let script = "script: |\n  [ it's\n      \"a\"#b\n";
        for (relaxed, strict) in [
            ("[\n  \"a\", # it's\nb\n]", "[a, b]"),
            ("[\n      a,\n      b\n  ]", "[a, b]"),
            ("{a: b,\nc: d}", "{a: b, c: d}"),
            ("\"a\nb\"", "a b"),
        ] {
            let file = |value: &str| format!("{script}web:\n  test: {value}\n");
            let expected = parse(&file(strict)).unwrap();

            assert_eq!(parse_template(&file(relaxed)).unwrap(), expected);
            assert_eq!(compose::parse(&file(relaxed)).unwrap(), [expected]);
        }
    }

    #[test]
    fn json_is_read_as_yaml() {
        let text = "\u{feff}{\r\n\t\"a\":\t1.10,\r\n\t\"b\":[\r\n\t\t\"\\/\\ud83d\\ude00\",\r\n\t\ttrue\r\n\t],\"c\" :null\r\n}";
        let expected = json::parse(r#"{"a": 1.10, "b": ["/😀", true], "c": null}"#).unwrap();
        assert_eq!(parse_template(text).unwrap(), expected);
    }

    #[test]
    fn a_merge_gives_way_to_what_is_said_itself() {
        let yaml = "x: &base {a: 1, b: 2}\ny:\n  <<: *base\n  b: 3\n";
        let merged = json::parse(r#"{"b": 3, "a": 1}"#).unwrap();
        assert_eq!(parse(yaml).unwrap().member("y"), Some(&merged));
    }

    #[test]
    fn what_cannot_be_read_is_refused_with_its_line() {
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
    fn aliases_do_not_make_a_file_grow_without_end() {
        let mut yaml = "a0: &a0 [xxxxxxxxxx]\n".to_owned();
        for level in 1..12 {
            let below = format!("*a{}, ", level - 1).repeat(10);
            yaml.push_str(&format!("a{level}: &a{level} [{below}]\n"));
        }
        assert!(parse(&yaml).unwrap_err().contains("more than 8 MiB"));
    }
}
