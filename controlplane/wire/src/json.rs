//! Reads JSON, with optional comments, trailing commas and byte order mark.
//!
//! Numbers keep their source text, so `1.10` does not become `1.1` in a string field. Objects keep their field order
//! and duplicates, so a repeated field can be detected.

use jsonc_parser::{CollectOptions, ParseOptions, ast};

/// The parser's defaults also accept JSON5, and missing commas.
const SYNTAX: ParseOptions = ParseOptions {
    allow_comments: true,
    allow_trailing_commas: true,
    allow_loose_object_property_names: false,
    allow_missing_commas: false,
    allow_single_quoted_strings: false,
    allow_hexadecimal_numbers: false,
    allow_unary_plus_numbers: false,
    allow_bare_decimal_point_numbers: false,
    allow_non_finite_numbers: false,
    allow_extended_string_escapes: false,
};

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

/// Parses a file that contains one value.
///
/// # Errors
/// Reports a syntax error with its line and column.
pub fn parse(text: &str) -> Result<Value, String> {
    let parsed = jsonc_parser::parse_to_ast(text, &CollectOptions::default(), &SYNTAX);
    let value = parsed.map_err(|error| error.to_string())?.value;
    from_ast(value.ok_or("it contains no value")?, 0)
}

fn from_ast(value: ast::Value<'_>, depth: usize) -> Result<Value, String> {
    if depth > MAX_NESTING_DEPTH {
        return Err(format!("more than {MAX_NESTING_DEPTH} levels of nesting"));
    }
    Ok(match value {
        ast::Value::NullKeyword(_) => Value::Null,
        ast::Value::BooleanLit(flag) => Value::Bool(flag.value),
        ast::Value::NumberLit(number) => Value::Number(number.value.to_owned()),
        ast::Value::StringLit(text) => Value::Text(text.value.into_owned()),
        ast::Value::Array(array) => {
            let items = array
                .elements
                .into_iter()
                .map(|item| from_ast(item, depth + 1));
            Value::List(items.collect::<Result<_, _>>()?)
        }
        ast::Value::Object(object) => {
            let fields = object
                .properties
                .into_iter()
                .map(|field| Ok((field.name.into_string(), from_ast(field.value, depth + 1)?)));
            Value::Members(fields.collect::<Result<_, String>>()?)
        }
    })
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
    fn nesting_is_limited() {
        let nest = |levels| format!("{}1{}", "[".repeat(levels), "]".repeat(levels));
        parse(&nest(64)).unwrap();
        assert!(parse(&nest(65)).unwrap_err().contains("more than 64"));
        assert!(parse(&nest(100_000)).unwrap_err().contains("nesting"));
    }

    #[test]
    fn comments_and_trailing_commas_are_passed_over() {
        let text = "\u{feff}// one\r\n{\"a\": [1.10, -2,], // two\n /* {three} */ \"a\": null,}\n";
        let list = Value::List(vec![number("1.10"), number("-2")]);
        let members = vec![("a".to_owned(), list), ("a".to_owned(), Value::Null)];
        assert_eq!(parse(text), Ok(Value::Members(members)));
        let text = r#""a \"b\" \\ // \u00e9""#;
        assert_eq!(parse(text), Ok(Value::Text("a \"b\" \\ // é".to_owned())));
    }

    #[test]
    fn a_syntax_error_has_its_line_and_column() {
        assert!(
            parse("{\n  “a”: 1}")
                .unwrap_err()
                .ends_with("on line 2 column 3")
        );
        for text in [
            "{a: 1}",
            "['a']",
            "[1 2]",
            "[,]",
            "[012]",
            "[NaN]",
            "{\"a\": 1",
            "{} {}",
            "/* 1",
            "\"a\nb\"",
        ] {
            assert!(parse(text).unwrap_err().contains("on line 1"), "{text}");
        }
        assert!(parse("").is_err());
    }
}
