//! Fills in `$VAR`, `${VAR}` and what Compose has for absent ones: `:-`, `-`, `:?`, `?`, `:+`, `+`.

use std::collections::BTreeMap;

use super::Notes;
use crate::input::Value;

/// Returns a value with variables filled in, in texts at every level. `$$` is a dollar sign.
pub(super) fn filled_in(
    value: &Value,
    environment: &BTreeMap<String, String>,
    notes: &mut Notes,
) -> Value {
    walk("", value, environment, notes)
}

fn walk(
    path: &str,
    value: &Value,
    environment: &BTreeMap<String, String>,
    notes: &mut Notes,
) -> Value {
    match value {
        Value::Text(text) if text.contains('$') => {
            let mut unset = Vec::new();
            match fill_in(text, environment, &mut unset) {
                Ok(text) => {
                    for name in unset {
                        notes.leave_out(path, format!("{name} is not set; using an empty string"));
                    }
                    Value::Text(text)
                }
                Err(what) => {
                    notes.refuse(path, what);
                    Value::Null
                }
            }
        }
        Value::List(values) => {
            let values = values.iter().enumerate();
            let fill = |(at, value)| walk(&format!("{path}[{at}]"), value, environment, notes);
            Value::List(values.map(fill).collect())
        }
        Value::Members(members) => {
            let fill = |(name, value): &(String, Value)| {
                let path = match path {
                    "" => name.clone(),
                    _ => format!("{path}.{name}"),
                };
                (name.clone(), walk(&path, value, environment, notes))
            };
            Value::Members(members.iter().map(fill).collect())
        }
        other => other.clone(),
    }
}

/// Fills in one text, and notes which variables are absent without a word for that.
pub(super) fn fill_in(
    text: &str,
    environment: &BTreeMap<String, String>,
    unset: &mut Vec<String>,
) -> Result<String, String> {
    let mut filled = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find('$') {
        filled.push_str(&rest[..at]);
        rest = &rest[at + 1..];
        if let Some(after) = rest.strip_prefix('$') {
            filled.push('$');
            rest = after;
        } else if let Some(inner) = rest.strip_prefix('{') {
            let end =
                closing(inner).ok_or("${ has no closing }; write $$ for a literal dollar sign")?;
            filled.push_str(&expression(&inner[..end], environment, unset)?);
            rest = &inner[end + 1..];
        } else {
            let end = name_length(rest);
            if end == 0 {
                return Err(
                    "$ is not followed by a variable name; write $$ for a literal dollar sign"
                        .to_owned(),
                );
            }
            filled.push_str(&plain(&rest[..end], environment, unset));
            rest = &rest[end..];
        }
    }
    filled.push_str(rest);
    Ok(filled)
}

/// Returns where the brace ends that was opened before the text; what stands for absent ones may have its own.
fn closing(text: &str) -> Option<usize> {
    let mut depth = 0_usize;
    for (at, letter) in text.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => return Some(at),
            '}' => depth -= 1,
            _ => {}
        }
    }
    None
}

fn name_length(text: &str) -> usize {
    let belongs = |one: char| one.is_ascii_alphanumeric() || one == '_';
    let starts = text.starts_with(|one: char| one.is_ascii_alphabetic() || one == '_');
    if starts {
        text.find(|one| !belongs(one)).unwrap_or(text.len())
    } else {
        0
    }
}

fn plain(name: &str, environment: &BTreeMap<String, String>, unset: &mut Vec<String>) -> String {
    let value = environment.get(name).cloned();
    value.unwrap_or_else(|| {
        unset.push(name.to_owned());
        String::new()
    })
}

fn expression(
    text: &str,
    environment: &BTreeMap<String, String>,
    unset: &mut Vec<String>,
) -> Result<String, String> {
    let (name, rest) = text.split_at(name_length(text));
    let value = environment.get(name);
    let (operator, word) = ["", ":-", "-", ":?", "?", ":+", "+"]
        .into_iter()
        .skip(1)
        .find_map(|operator| Some((operator, rest.strip_prefix(operator)?)))
        .unwrap_or(("", rest));
    let given = value.filter(|value| !operator.starts_with(':') || !value.is_empty());
    match (operator.trim_start_matches(':'), given) {
        _ if name.is_empty() => Err(format!("${{{text}}} has no variable name")),
        ("", _) if !word.is_empty() => Err(format!("${{{text}}} is not a supported substitution")),
        ("", _) => Ok(plain(name, environment, unset)),
        ("-" | "?", Some(value)) => Ok(value.clone()),
        ("-", None) | ("+", Some(_)) => fill_in(word, environment, unset),
        ("+", None) => Ok(String::new()),
        _ if word.is_empty() => Err(format!("{name} must be set")),
        _ => Err(format!("{name} must be set: {word}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_filled_in_as_compose_does() {
        let environment = [("TAG", "2"), ("EMPTY", "")];
        let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let environment = environment.into();
        for (text, filled) in [
            ("web:$TAG", "web:2"),
            ("web:${TAG}-x", "web:2-x"),
            ("${NO:-a${TAG}}", "a2"),
            ("${EMPTY:-a}${EMPTY-b}", "a"),
            ("${TAG:+on}${NO+on}", "on"),
            ("$$HOME $${x}", "$HOME ${x}"),
        ] {
            let mut unset = Vec::new();
            assert_eq!(
                fill_in(text, &environment, &mut unset).as_deref(),
                Ok(filled)
            );
            assert_eq!(unset, [""; 0]);
        }
        let mut unset = Vec::new();
        assert_eq!(
            fill_in("a$NO", &environment, &mut unset).as_deref(),
            Ok("a")
        );
        assert_eq!(unset, ["NO"]);
        for (text, error) in [
            ("${NO:?give it}", "NO must be set: give it"),
            ("${NO", "${ has no closing }"),
            ("5$", "$ is not followed by a variable name"),
            ("${a b}", "${a b} is not a supported substitution"),
        ] {
            let message = fill_in(text, &environment, &mut unset).unwrap_err();
            assert!(message.starts_with(error), "{message}");
        }
    }
}
