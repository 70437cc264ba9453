//! Compose's merge rules, for documents in the long syntax.
//!
//! Mappings merge by key and lists are appended. Duplicates in lists are removed once, after the last file.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::EXTENSION;

/// A hidden entry of a mapping, which lists its keys that were tagged `!reset` or `!override`.
pub(super) const RESETS: &str = "\0resets";

/// Merges `overlay` into `base`, which is at `path` in its document.
///
/// The result keeps the overlay's resets: after `extends`, they still apply to earlier files.
pub(super) fn merge(base: &mut Value, overlay: Value, path: &[&str]) {
    let changes_log_driver = matches!(path, ["services", _, "logging"])
        && base
            .get("driver")
            .zip(overlay.get("driver"))
            .is_some_and(|(old, new)| old != new);
    match (base, overlay) {
        (Value::Object(base), Value::Object(overlay)) if !changes_log_driver => {
            base.remove(RESETS);
            for key in overlay.get(RESETS).into_iter().flat_map(strings) {
                base.remove(key);
            }
            for (key, value) in overlay {
                let mut path = path.to_vec();
                path.push(&key);
                merge(base.entry(key.clone()).or_insert(Value::Null), value, &path);
            }
        }
        (Value::Array(base), Value::Array(overlay)) if !is_atomic(path) => base.extend(overlay),
        (base, overlay) => *base = overlay,
    }
}

/// Returns whether a list is one value, such as a command, rather than a collection.
fn is_atomic(path: &[&str]) -> bool {
    path.contains(&EXTENSION) || matches!(path.last(), Some(&("command" | "entrypoint" | "test")))
}

pub(super) fn clear_resets(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.remove(RESETS);
            fields.values_mut().for_each(clear_resets);
        }
        Value::Array(items) => items.iter_mut().for_each(clear_resets),
        _ => {}
    }
}

/// Replaces each list entry with the last one that has the same identity.
pub(super) fn deduplicate(value: &mut Value, path: &[&str]) {
    match value {
        Value::Object(fields) => {
            for (key, value) in fields {
                let mut path = path.to_vec();
                path.push(key);
                deduplicate(value, &path);
            }
        }
        Value::Array(items) if !is_atomic(path) && !matches!(path, ["models", ..]) => {
            let mut positions = BTreeMap::new();
            for item in std::mem::take(items) {
                let position = *positions
                    .entry(identity(&item, path))
                    .or_insert(items.len());
                match items.get_mut(position) {
                    Some(earlier) if path.ends_with(&["ipam", "config"]) => {
                        merge(earlier, item, path);
                    }
                    Some(earlier) => *earlier = item,
                    None => items.push(item),
                }
            }
        }
        _ => {}
    }
}

fn identity(item: &Value, path: &[&str]) -> String {
    let target = |folder: &str| match (item["target"].as_str(), item["source"].as_str()) {
        (Some(target), _) => target.to_owned(),
        (None, Some(source)) => format!("{folder}/{source}"),
        (None, None) => item.to_string(),
    };
    match (path, item.as_str()) {
        (["services", _, "volumes" | "devices" | "configs"], _) => target(""),
        (["services", _, "secrets"], _) => target("/run/secrets"),
        (["services", _, "env_file"], _) => item["path"].to_string(),
        (["services", _, "ports"], _) => {
            let address = item["host_ip"].as_str().unwrap_or("0.0.0.0");
            json!([address, item["published"], item["target"], item["protocol"]]).to_string()
        }
        (["services", _, "tmpfs"], Some(text)) => text
            .split_once(':')
            .map_or(text, |(target, _)| target)
            .to_owned(),
        (["networks", _, "ipam", "config"], _) => item["subnet"].to_string(),
        _ => item.to_string(),
    }
}

/// Iterates over a list of strings, which may be absent.
pub(super) fn strings(list: &Value) -> impl Iterator<Item = &str> {
    list.as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
}

/// Estimates the memory that a value uses, in bytes.
pub(super) fn size(value: &Value) -> usize {
    let content: usize = match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(size).sum(),
        Value::Object(fields) => fields
            .iter()
            .map(|(key, value)| key.len() + size(value))
            .sum(),
        _ => 0,
    };
    size_of::<Value>() + content
}
