//! Builds a target's input from an event: the whole event, `Input`, `InputPath`, or the result of an
//! `InputTransformer`.

use serde_json::Value;

use crate::state::document::event_rule::{InputTransformer, Target};

impl Target {
    #[must_use]
    pub fn input_for(&self, event: &Value, rule: &str) -> String {
        match (&self.input, &self.input_path, &self.input_transformer) {
            (Some(input), ..) => input.clone(),
            (_, Some(path), _) => select(event, path).to_string(),
            (.., Some(transformer)) => transformer.apply(event, rule),
            (None, None, None) => event.to_string(),
        }
    }
}

impl InputTransformer {
    /// Values are escaped for their place, so an event's text cannot change the template's structure.
    fn apply(&self, event: &Value, rule: &str) -> String {
        let variable = |name: &str| match name {
            "aws.events.event" | "aws.events.event.json" => Some(event.clone()),
            "aws.events.event.ingestion-time" => Some(event["time"].clone()),
            "aws.events.rule-name" => Some(rule.into()),
            _ => Some(select(event, self.input_paths_map.get(name)?)),
        };
        let (mut output, mut characters, mut is_in_string) =
            (String::new(), self.input_template.chars(), false);
        while let Some(character) = characters.next() {
            if character == '<'
                && let Some((name, rest)) = characters.as_str().split_once('>')
                && let Some(value) = variable(name)
            {
                characters = rest.chars();
                let json = if is_in_string && !value.is_string() {
                    Value::from(value.to_string())
                } else {
                    value
                }
                .to_string();
                output += if is_in_string {
                    &json[1..json.len() - 1]
                } else {
                    &json
                };
                continue;
            }
            output.push(character);
            match character {
                '"' => is_in_string = !is_in_string,
                '\\' => output.extend(characters.next()),
                _ => {}
            }
        }
        output
    }
}

/// Reads a path such as `$.detail.containers[0].name` or `$.resources[*]`. A missing value is empty text.
fn select(value: &Value, path: &str) -> Value {
    let path = path.trim_start_matches(['$', '.', '[', ']']);
    let (step, rest) = path.split_once(['.', '[', ']']).unwrap_or((path, ""));
    match (step, value.as_array()) {
        ("", _) => value.clone(),
        ("*", Some(items)) => items.iter().map(|item| select(item, rest)).collect(),
        _ => value
            .get(step)
            .or_else(|| value.get(step.parse::<usize>().ok()?))
            .map_or_else(|| "".into(), |child| select(child, rest)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_events_text_stays_text_in_a_template() {
        let transformer = InputTransformer {
            input_paths_map: [
                ("why", "$.list[0].why"),
                ("codes", "$.list[*].code"),
                ("none", "$.a.b"),
            ]
            .map(|(name, path)| (name.into(), path.into()))
            .into(),
            input_template:
                r#"{"text": "\"<why>\" <codes><none> <b>", "why": <why>, "codes": <codes>}"#.into(),
        };
        let why = "a\", \"x\": \"<codes>\n";
        let output = transformer.apply(&json!({"list": [{"why": why, "code": 1}]}), "rule");
        assert_eq!(
            serde_json::from_str::<Value>(&output).unwrap(),
            json!({"text": format!("\"{why}\" [1] <b>"), "why": why, "codes": [1]})
        );
    }
}
