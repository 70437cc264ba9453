//! Writes a project as YAML, in the field order of its types.

use roadstead_wire::json::{self, Value};
use serde::Serialize;

use super::camel_case;

/// These sections serialise in PascalCase, and contain no user-defined keys.
const PASCAL_CASE: [&str; 3] = ["targetGroups", "loadBalancers", "scaling"];

pub(super) fn render(project: &impl Serialize, notes: &[String]) -> anyhow::Result<String> {
    let value = json::parse(&serde_json::to_string(project)?).map_err(anyhow::Error::msg)?;
    let mut all = vec!["# Imported from ECS. Review these differences:".to_owned()];
    all.extend(notes.iter().map(|note| format!("# - {note}")));
    all.extend(lines(&value, false));
    Ok(all.join("\n") + "\n")
}

/// Returns no lines for null, or for a list or object without content.
fn lines(value: &Value, is_pascal_case: bool) -> Vec<String> {
    let mut all = Vec::new();
    match value {
        Value::Null => {}
        Value::Bool(flag) => all.push(flag.to_string()),
        Value::Number(number) => all.push(number.clone()),
        Value::Text(text) => all.push(string(text)),
        Value::List(values) => {
            for (index, line) in values
                .iter()
                .flat_map(|value| lines(value, is_pascal_case).into_iter().enumerate())
            {
                all.push(format!("{} {line}", if index == 0 { '-' } else { ' ' }));
            }
        }
        Value::Members(fields) => {
            for (name, value) in fields {
                let nested = lines(
                    value,
                    is_pascal_case || PASCAL_CASE.contains(&name.as_str()),
                );
                let name = if is_pascal_case {
                    camel_case(name)
                } else {
                    string(name)
                };
                if value.text().is_some() {
                    all.push(format!("{name}: {}", nested.concat()));
                } else if !nested.is_empty() {
                    all.push(format!("{name}:"));
                    all.extend(nested.iter().map(|line| format!("  {line}")));
                }
            }
        }
    }
    all
}

fn string(text: &str) -> String {
    let is_keyword =
        ["true", "false", "null", "yes", "no", "on", "off"].contains(&text.to_lowercase().as_str());
    let starts_plain = text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '/');
    let is_plain = text
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"_-./:".contains(&byte));
    if starts_plain && is_plain && !is_keyword && !text.ends_with(':') {
        text.to_owned()
    } else {
        serde_json::Value::from(text).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn awkward_strings_survive_a_round_trip() {
        let command = [
            "",
            "null",
            "1.10",
            "a: b # c",
            "two\nlines",
            "key::",
            "*",
            "é\"\\",
        ];
        let value = serde_json::json!({"list": [{"command": command, "labels": {"A b": "True", "Team": ""}}], "port": 80});
        let rendered = render(&value, &["a note".to_owned()]).unwrap();
        assert_eq!(
            roadstead_wire::yaml::parse(&rendered),
            json::parse(&value.to_string())
        );
    }
}
