//! Files such as `.env`: one `NAME=value` a line.

use std::collections::BTreeMap;

use super::variables;

/// Reads the variables of a file, in which later ones may use earlier ones.
///
/// # Errors
/// Says which line is none.
pub(in crate::command::apply) fn parse(
    text: &str,
    environment: &BTreeMap<String, String>,
) -> Result<Vec<(String, String)>, String> {
    let mut known = environment.clone();
    let mut variables = Vec::new();
    for (number, line) in text.lines().enumerate() {
        let line = line.trim();
        let line = line.strip_prefix("export ").unwrap_or(line).trim_start();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let refuse = |what: &str| format!("line {}: {what}", number + 1);
        let (name, value) = match line.split_once('=') {
            Some((name, value)) => (name.trim_end().to_owned(), value.trim_start()),
            None => {
                // The name alone passes on what the command itself was started with.
                if let Some(value) = environment.get(line) {
                    variables.push((line.to_owned(), value.clone()));
                }
                continue;
            }
        };
        if name.is_empty() || name.contains(char::is_whitespace) {
            return Err(refuse("expected NAME=value"));
        }
        let value = value_of(value, &known).map_err(|what| refuse(&what))?;
        known.entry(name.clone()).or_insert_with(|| value.clone());
        variables.push((name, value));
    }
    Ok(variables)
}

fn value_of(text: &str, known: &BTreeMap<String, String>) -> Result<String, String> {
    let endless =
        || "unterminated quote; to include a line break, write \\n inside double quotes".to_owned();
    if let Some(inner) = text.strip_prefix('\'') {
        let end = inner.find('\'').ok_or_else(endless)?;
        return Ok(inner[..end].to_owned());
    }
    if let Some(inner) = text.strip_prefix('"') {
        let inner = unescaped(inner).ok_or_else(endless)?;
        return variables::fill_in(&inner, known, &mut Vec::new());
    }
    // A comment begins behind a space.
    let end = text.find(" #").unwrap_or(text.len());
    variables::fill_in(text[..end].trim_end(), known, &mut Vec::new())
}

/// Returns what stands before the closing quote, without its escapes; `None` when there is none.
fn unescaped(text: &str) -> Option<String> {
    let (mut value, mut letters) = (String::new(), text.chars());
    loop {
        match letters.next()? {
            '"' => return Some(value),
            '\\' => match letters.next()? {
                'n' => value.push('\n'),
                'r' => value.push('\r'),
                't' => value.push('\t'),
                one @ ('"' | '\\') => value.push(one),
                other => value.extend(['\\', other]),
            },
            one => value.push(one),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_one_variable_a_line() {
        let text = "# one\nA=1 # two\nexport B=\"x $A\"\nC='$A'\n\nD=\nHOME\n";
        let environment = [("HOME".to_owned(), "/root".to_owned())].into();
        let variables = parse(text, &environment).unwrap();
        let pairs = variables.iter().map(|(name, value)| (&**name, &**value));
        let expected = [
            ("A", "1"),
            ("B", "x 1"),
            ("C", "$A"),
            ("D", ""),
            ("HOME", "/root"),
        ];
        assert_eq!(pairs.collect::<Vec<_>>(), expected);
        let json = parse(r#"A="{\"k\": 1}""#, &environment).unwrap();
        assert_eq!(json[0].1, r#"{"k": 1}"#);
        let key = parse("KEY=\"-----BEGIN\nabc=\n\"", &environment).unwrap_err();
        assert!(key.starts_with("line 1: unterminated quote"), "{key}");
        assert!(
            parse("A=1\na b=2", &environment)
                .unwrap_err()
                .starts_with("line 2")
        );
    }
}
