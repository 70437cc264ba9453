//! Field-by-field diff between the current and desired state.

use std::collections::BTreeSet;

use roadstead_core::state::document::project::sealed_hash;
use roadstead_core::state::release::Difference;
use roadstead_core::state::task_definition::extensions::TEMPLATE_SECRET;
use serde_json::{Map, Value as Json, json};

/// Maximum displayed length of a value.
const MAX_DISPLAY_LENGTH: usize = 60;

/// In place of a value that may be a secret.
pub(crate) const HIDDEN: &str = "***";

/// Marks a container whose commands, labels, log options or mount options contain a value that is not in Git.
pub const PRIVATE_LABEL: &str = "roadstead.private-command";

/// Compares two descriptions of a resource. List elements with names or keys are matched regardless of order.
pub(super) fn between(found: &Json, wanted: &Json) -> Vec<Difference> {
    let [mut found, mut wanted] = [found.clone(), wanted.clone()];
    remove_login_secrets(&mut found);
    remove_login_secrets(&mut wanted);
    let has_private_command =
        show_sealed_as_environment(&mut found) | show_sealed_as_environment(&mut wanted);

    let mut differences = Vec::new();
    walk("", &found, &wanted, &mut differences);

    let is_command = |path: &str| {
        [
            "command",
            "entryPoint",
            "dockerLabels",
            "preStop",
            "Check",
            "logConfiguration",
            "volumes",
        ]
        .iter()
        .any(|field| path.contains(field))
    };
    for difference in differences
        .iter_mut()
        .filter(|own| has_private_command && is_command(&own.path))
    {
        for value in difference.from.iter_mut().chain(&mut difference.to) {
            HIDDEN.clone_into(value);
        }
    }
    differences
}

/// To the user, a sealed value is an ordinary variable. Returns whether a container's command may contain one.
fn show_sealed_as_environment(value: &mut Json) -> bool {
    let is_sealed = |secret: &Json| {
        let name = secret["valueFrom"].as_str().unwrap_or_default();
        sealed_hash(name).is_some()
    };
    if let Some(Json::Array(secrets)) = value.get_mut("secrets") {
        let sealed = Vec::from_iter(secrets.extract_if(.., |secret| is_sealed(secret)));
        let variables = sealed
            .iter()
            .filter(|secret| {
                !secret["name"]
                    .as_str()
                    .unwrap_or_default()
                    .starts_with(TEMPLATE_SECRET)
            })
            .map(|secret| json!({"name": secret["name"], "value": secret["valueFrom"]}));
        let plain = value["environment"]
            .as_array()
            .into_iter()
            .flatten()
            .cloned();
        value["environment"] = plain.chain(variables).collect();
    }

    let is_marked = value.get(PRIVATE_LABEL).is_some();
    let children = match value {
        Json::Object(fields) => Vec::from_iter(fields.values_mut()),
        Json::Array(items) => Vec::from_iter(items),
        Json::Null | Json::Bool(_) | Json::Number(_) | Json::String(_) => Vec::new(),
    };
    children.into_iter().fold(is_marked, |found, child| {
        show_sealed_as_environment(child) || found
    })
}

fn remove_login_secrets(value: &mut Json) {
    if let Some(Json::Object(login)) = value.get_mut("AuthenticateOidcConfig") {
        login.retain(|name, _| !name.ends_with("ClientSecret"));
    } else if let Json::Object(fields) = value {
        fields.values_mut().for_each(remove_login_secrets);
    } else if let Json::Array(items) = value {
        items.iter_mut().for_each(remove_login_secrets);
    }
}

/// Converts the path of a field to the spelling of project files.
pub(crate) fn label(path: &str) -> String {
    let (field, key) = path.split_at(path.find('.').unwrap_or(path.len()));
    let mut words = field.trim_start_matches("r#").split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |text, word| {
        text + &word[..1].to_uppercase() + &word[1..]
    }) + key
}

fn walk(path: &str, found: &Json, wanted: &Json, differences: &mut Vec<Difference>) {
    if found == wanted || (is_empty(found) && is_empty(wanted)) {
        return;
    }
    if let (Some(found), Some(wanted)) = (members(found), members(wanted)) {
        let names: BTreeSet<&String> = found.keys().chain(wanted.keys()).collect();
        for name in names {
            let path = joined(path, name);
            let member = |of: &Map<String, Json>| of.get(name).cloned().unwrap_or_default();
            walk(&path, &member(&found), &member(&wanted), differences);
        }
        return;
    }
    // Environment variables often hold passwords, and this output ends up in CI logs.
    let hidden = |value: &Json| (!is_empty(value)).then(|| HIDDEN.to_owned());
    let show = if path.contains("environment.") || path.contains("secretTemplates") {
        hidden
    } else {
        shown
    };
    differences.push(Difference {
        path: path.to_owned(),
        from: show(found),
        to: show(wanted),
    });
}

fn is_empty(value: &Json) -> bool {
    match value {
        Json::Null => true,
        Json::Array(values) => values.is_empty(),
        Json::Object(members) => members.is_empty(),
        Json::Bool(_) | Json::Number(_) | Json::String(_) => false,
    }
}

/// Returns an object's fields, or a list's elements keyed by name or index. A list of strings, such as a command,
/// counts as a single value.
fn members(value: &Json) -> Option<Map<String, Json>> {
    match value {
        Json::Object(members) => Some(members.clone()),
        Json::Array(values) if values.iter().all(Json::is_object) => {
            Some(named(values).unwrap_or_else(|| {
                let places = values.iter().enumerate();
                places
                    .map(|(at, value)| (format!("[{at}]"), value.clone()))
                    .collect()
            }))
        }
        _ => None,
    }
}

fn named(values: &[Json]) -> Option<Map<String, Json>> {
    let mut elements = Map::new();
    for value in values {
        let mut members = value.as_object()?.clone();
        let names = ["name", "key", "Key"];
        let name = names.iter().find_map(|name| members.remove(*name))?;
        let name = name.as_str()?.to_owned();
        // `environment.VERSION` rather than `environment.VERSION.value`.
        let value = match (members.len(), members.get("value").or(members.get("Value"))) {
            (0, _) => Json::from(name.as_str()),
            (1, Some(only)) => only.clone(),
            _ => Json::Object(members),
        };
        if elements.insert(name, value).is_some() {
            return None;
        }
    }
    Some(elements)
}

/// Appends `name` to `path`. ELB fields are capitalized in JSON but not in project files, so the first letter is
/// lowercased, except in user-defined names.
fn joined(path: &str, name: &str) -> String {
    let given = [
        "environment",
        "secrets",
        "secretTemplates",
        "dockerLabels",
        "options",
    ];
    let given = given.iter().any(|list| path.ends_with(list));
    let mut letters = name.chars();
    let small = match letters.next() {
        Some(first) if !given => first.to_lowercase().chain(letters).collect(),
        _ => name.to_owned(),
    };
    match path {
        "" => small,
        _ if name.starts_with('[') => format!("{path}{name}"),
        _ => format!("{path}.{small}"),
    }
}

fn shown(value: &Json) -> Option<String> {
    if is_empty(value) {
        return None;
    }
    let text = match value {
        Json::String(text) if !text.is_empty() && !text.contains(char::is_control) => text.clone(),
        other => other.to_string(),
    };
    if text.chars().count() <= MAX_DISPLAY_LENGTH {
        return Some(text);
    }
    let start: String = text.chars().take(MAX_DISPLAY_LENGTH).collect();
    Some(format!("{start}…"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn lines(found: &Json, wanted: &Json) -> Vec<String> {
        let differences = between(found, wanted).into_iter();
        let text = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        differences
            .map(|difference| {
                format!(
                    "{}: {} > {}",
                    difference.path,
                    text(difference.from),
                    text(difference.to)
                )
            })
            .collect()
    }

    #[test]
    fn elements_are_compared_by_their_names() {
        let found = json!({"containerDefinitions": [{"name": "app", "cpu": 0, "command": ["a"],
            "environment": [{"name": "A", "value": "1"}, {"name": "B", "value": "2"}],
            "secrets": [{"name": "KEY", "valueFrom": "old"}]}]});
        let wanted = json!({"containerDefinitions": [{"name": "app", "cpu": 0, "command": ["a", "b"],
            "environment": [{"name": "B", "value": "2"}, {"name": "A", "value": "3"}],
            "secrets": [{"name": "KEY", "valueFrom": "new"}]}, {"name": "log"}]});
        assert_eq!(
            lines(&found, &wanted),
            [
                "containerDefinitions.app.command: [\"a\"] > [\"a\",\"b\"]",
                "containerDefinitions.app.environment.A: *** > ***",
                "containerDefinitions.app.secrets.KEY.valueFrom: old > new",
                "containerDefinitions.log: - > log",
            ]
        );
    }

    #[test]
    fn a_missing_field_counts_as_removed() {
        let found = json!({"Port": 80, "Matcher": {"HttpCode": "200"}, "Rules": []});
        let wanted = json!({"Port": 81});
        let all = lines(&found, &wanted);
        assert_eq!(
            all,
            ["matcher: {\"HttpCode\":\"200\"} > -", "port: 80 > 81"]
        );
    }
}
