//! A lenient JSON parser that accepts comments and trailing commas, like the YAML parser in the official deploy action.
//!
//! Numbers keep their source text, so `1.10` does not become `1.1` in a string field. Objects keep their field order
//! and duplicates, so a repeated field can be detected.

/// Deeper than any request, and shallow enough for the stack.
pub const MAX_NESTING_DEPTH: usize = 64;

/// One value, as it was written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    Null,
    Bool(bool),
    Number(String),
    Text(String),
    List(Vec<Value>),
    Members(Vec<(String, Value)>),
}

impl Value {
    /// Returns whether the value is recursively empty, as unfilled templates are.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        match self {
            Self::Null => true,
            Self::Bool(_) | Self::Number(_) => false,
            Self::Text(text) => text.is_empty(),
            Self::List(values) => values.iter().all(Self::is_empty),
            Self::Members(members) => members.iter().all(|(_, value)| value.is_empty()),
        }
    }

    /// Looks up a field case-insensitively.
    #[must_use]
    pub fn member(&self, name: &str) -> Option<&Self> {
        let Self::Members(members) = self else {
            return None;
        };
        let mut members = members.iter();
        let found = members.find(|(other, _)| other.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value)
    }

    /// Coerces a scalar to a string. An all-digit name, for example, may be written as a number.
    #[must_use]
    pub fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) | Self::Number(text) => Some(text),
            Self::Bool(true) => Some("true"),
            Self::Bool(false) => Some("false"),
            Self::Null | Self::List(_) | Self::Members(_) => None,
        }
    }

    /// Returns whether the value contains only `false` and empty values, which is equivalent to ignoring the field.
    pub(crate) fn is_off(&self) -> bool {
        match self {
            Self::Bool(flag) => !flag,
            Self::Text(text) if text.eq_ignore_ascii_case("false") => true,
            Self::Members(members) => members.iter().all(|(_, value)| value.is_off()),
            other => other.is_empty(),
        }
    }
}

/// Converts a value that the program has built.
///
/// # Errors
/// Fails if the value is nested more deeply than [`parse`] allows.
pub fn from_serde(value: &serde_json::Value) -> Result<Value, String> {
    convert(value, 0)
}

fn convert(value: &serde_json::Value, depth: usize) -> Result<Value, String> {
    use serde_json::Value as Json;

    if depth > MAX_NESTING_DEPTH {
        return Err(format!("more than {MAX_NESTING_DEPTH} levels of nesting"));
    }
    Ok(match value {
        Json::Null => Value::Null,
        Json::Bool(flag) => Value::Bool(*flag),
        Json::Number(number) => Value::Number(number.to_string()),
        Json::String(text) => Value::Text(text.clone()),
        Json::Array(items) => {
            let items = items.iter().map(|item| convert(item, depth + 1));
            Value::List(items.collect::<Result<_, _>>()?)
        }
        Json::Object(fields) => {
            let fields = fields
                .iter()
                .map(|(name, field)| Ok((name.clone(), convert(field, depth + 1)?)));
            Value::Members(fields.collect::<Result<_, String>>()?)
        }
    })
}

/// Returns whether the text looks like JSON rather than YAML, which starts with a field name.
#[must_use]
pub fn begins(text: &str) -> bool {
    let mut parser = Parser { text, at: 0 };
    match parser.next_character() {
        Ok(first) => first.is_none_or(|first| "{[\"".contains(first)),
        Err(_) => true,
    }
}

/// Parses a file that contains one value.
///
/// # Errors
/// Reports a syntax error with its line, column and expected token.
pub fn parse(text: &str) -> Result<Value, String> {
    let mut parser = Parser { text, at: 0 };
    let value = parser.value(0)?;
    match parser.next_character()? {
        None => Ok(value),
        Some(_) => Err(parser.expected("the end of the file")),
    }
}

struct Parser<'a> {
    text: &'a str,
    /// How many bytes have been read.
    at: usize,
}

impl Parser<'_> {
    fn value(&mut self, depth: usize) -> Result<Value, String> {
        if depth > MAX_NESTING_DEPTH {
            return Err(self.malformed(&format!("more than {MAX_NESTING_DEPTH} levels of nesting")));
        }
        match self.next_character()? {
            Some('{') => self.members(depth),
            Some('[') => self.list(depth),
            Some('"') => self.text().map(Value::Text),
            Some(letter) if letter.is_ascii_alphanumeric() || letter == '-' => self.word(),
            Some(_) | None => Err(self.expected("a value")),
        }
    }

    fn members(&mut self, depth: usize) -> Result<Value, String> {
        let mut members = Vec::new();
        self.at += 1;
        loop {
            match self.next_character()? {
                Some('}') => break,
                Some('"') => {}
                Some(_) | None => return Err(self.expected("a field name in \"\", or }")),
            }
            let name = self.text()?;
            if self.next_character()? != Some(':') {
                return Err(self.expected("a colon"));
            }
            self.at += 1;
            members.push((name, self.value(depth + 1)?));
            self.comma_before('}')?;
        }
        self.at += 1;
        Ok(Value::Members(members))
    }

    fn list(&mut self, depth: usize) -> Result<Value, String> {
        let mut values = Vec::new();
        self.at += 1;
        while self.next_character()? != Some(']') {
            values.push(self.value(depth + 1)?);
            self.comma_before(']')?;
        }
        self.at += 1;
        Ok(Value::List(values))
    }

    /// Consumes a separator. A trailing comma is allowed.
    fn comma_before(&mut self, end: char) -> Result<(), String> {
        match self.next_character()? {
            Some(',') => self.at += 1,
            Some(other) if other == end => {}
            Some(_) | None => return Err(self.expected(&format!("a comma or {end}"))),
        }
        Ok(())
    }

    fn text(&mut self) -> Result<String, String> {
        let rest = &self.text[self.at..];
        let mut escaped = false;
        let closing = rest.char_indices().skip(1).find(|(_, character)| {
            let closes = *character == '"' && !escaped;
            escaped = *character == '\\' && !escaped;
            closes
        });
        let written = closing.map(|(last, _)| &rest[..=last]);
        let text = written.and_then(|written| Some((written, serde_json::from_str(written).ok()?)));
        let Some((written, text)) = text else {
            return Err(self.malformed(
                "this string is not closed on its line, or has a \\ or a tab that must be written as \\\\ or \\t",
            ));
        };
        self.at += written.len();
        Ok(text)
    }

    /// Parses a number, `true`, `false` or `null`. Also accepts the capitalized forms from YAML and Python.
    fn word(&mut self) -> Result<Value, String> {
        let rest = &self.text[self.at..];
        let belongs = |character: char| character.is_alphanumeric() || "+-._".contains(character);
        let written = &rest[..rest
            .find(|character| !belongs(character))
            .unwrap_or(rest.len())];
        let value = match written {
            "null" | "Null" | "NULL" => Value::Null,
            "true" | "True" | "TRUE" => Value::Bool(true),
            "false" | "False" | "FALSE" => Value::Bool(false),
            number if serde_json::from_str::<f64>(number).is_ok() => {
                Value::Number(number.to_owned())
            }
            other => {
                return Err(self.malformed(&format!(
                    "{other} is not a valid value; enclose strings in \"\""
                )));
            }
        };
        self.at += written.len();
        Ok(value)
    }

    /// Skips whitespace and comments, and peeks at the next character.
    fn next_character(&mut self) -> Result<Option<char>, String> {
        loop {
            let rest = &self.text[self.at..];
            let trimmed = rest.trim_start();
            self.at += rest.len() - trimmed.len();
            let comment = if trimmed.starts_with('#') || trimmed.starts_with("//") {
                Some(trimmed.find('\n').unwrap_or(trimmed.len()))
            } else if trimmed.starts_with("/*") {
                let end = trimmed.find("*/").map(|end| end + 2);
                Some(end.ok_or_else(|| self.malformed("this comment is not closed"))?)
            } else {
                None
            };
            match comment {
                Some(length) => self.at += length,
                None => return Ok(trimmed.chars().next()),
            }
        }
    }

    fn expected(&self, what: &str) -> String {
        match self.text[self.at..].chars().next() {
            None => self.malformed(&format!("the file ends where {what} was expected")),
            Some(found) => self.malformed(&format!("expected {what}, found {found}")),
        }
    }

    fn malformed(&self, what: &str) -> String {
        let before = &self.text[..self.at];
        let line = 1 + before.matches('\n').count();
        let column = 1 + before
            .chars()
            .rev()
            .take_while(|character| *character != '\n')
            .count();
        format!("line {line}, column {column}: {what}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(text: &str) -> Value {
        Value::Number(text.to_owned())
    }

    #[test]
    fn a_converted_value_equals_the_parsed_one_and_has_the_same_depth_limit() {
        let mut value = serde_json::json!({"a": [1.5, -2, null, true], "b": "\"c\""});
        for _ in 0..2 * MAX_NESTING_DEPTH {
            assert_eq!(from_serde(&value).ok(), parse(&value.to_string()).ok());
            value = serde_json::json!([value]);
        }
        assert!(from_serde(&value).is_err());
    }

    #[test]
    fn comments_and_trailing_commas_are_passed_over() {
        let text = "# one\r\n{\"a\": [1.10, -2,], // two\n /* {three} */ \"a\": null,}\n";
        let list = Value::List(vec![number("1.10"), number("-2")]);
        let members = vec![("a".to_owned(), list), ("a".to_owned(), Value::Null)];
        assert_eq!(parse(text), Ok(Value::Members(members)));
        let text = r#""a \"b\" \\ // \u00e9""#;
        assert_eq!(parse(text), Ok(Value::Text("a \"b\" \\ // é".to_owned())));
    }

    #[test]
    fn what_is_no_json_is_refused_with_its_line_and_column() {
        for (text, message) in [
            (
                "{\n  “a”: 1}",
                "line 2, column 3: expected a field name in \"\", or }, found “",
            ),
            ("{\"a\" 1}", "line 1, column 6: expected a colon, found 1"),
            ("[1 2]", "line 1, column 4: expected a comma or ], found 2"),
            ("[,]", "line 1, column 2: expected a value, found ,"),
            (
                "[012]",
                "line 1, column 2: 012 is not a valid value; enclose strings in \"\"",
            ),
            (
                "[NaN]",
                "line 1, column 2: NaN is not a valid value; enclose strings in \"\"",
            ),
            (
                "{\"a\": 1",
                "line 1, column 8: the file ends where a comma or } was expected",
            ),
            (
                "",
                "line 1, column 1: the file ends where a value was expected",
            ),
            (
                "{} {}",
                "line 1, column 4: expected the end of the file, found {",
            ),
            ("/* 1", "line 1, column 1: this comment is not closed"),
        ] {
            assert_eq!(parse(text).unwrap_err(), message);
        }
        let broken = parse("{\"a\": \"b\n\"}").unwrap_err();
        assert!(broken.starts_with("line 1, column 7: this string is not closed on its line"));
        assert!(
            parse(&"[".repeat(100_000))
                .unwrap_err()
                .contains("more than 64")
        );
    }
}
