//! Returns the empty fields of container definitions as a client sent them, such as `"linuxParameters": {}`.
//!
//! They mean nothing, and the request reader drops them. But Terraform compares the JSON, and would replace the task definition in
//! every plan.

use roadstead_core::id::TaskDefinitionId;
use roadstead_wire::Fault;
use roadstead_wire::json::Value as Input;
use serde_json::{Map, Value};

use crate::api::Api;
use crate::convert::name;

const MAX_BYTES: usize = 64 * 1024;
const CONTAINERS: &str = "containerDefinitions";

pub(super) fn collect(request: &Input) -> Result<Option<String>, Fault> {
    match request
        .member(CONTAINERS)
        .and_then(skeleton)
        .map(|fields| fields.to_string())
    {
        Some(text) if text.len() > MAX_BYTES => Err(Fault::new(
            "ClientException",
            format!("{CONTAINERS} has more than {MAX_BYTES} bytes of empty fields."),
        )),
        text => Ok(text),
    }
}

/// Removes everything except the empty values and the paths to them.
fn skeleton(input: &Input) -> Option<Value> {
    match input {
        Input::Text(text) if text.is_empty() => Some("".into()),
        Input::List(items) => {
            // The reader drops empty items, so they have no position in the response.
            let kept = Vec::from_iter(items.iter().filter(|item| !item.is_empty()).map(skeleton));
            (items.is_empty() || kept.iter().any(Option::is_some)).then(|| kept.into())
        }
        Input::Members(fields) => {
            let kept: Map<_, _> = fields
                .iter()
                .filter_map(|(name, value)| Some((name.clone(), skeleton(value)?)))
                .collect();
            (fields.is_empty() || !kept.is_empty()).then(|| kept.into())
        }
        Input::Null | Input::Bool(_) | Input::Number(_) | Input::Text(_) => None,
    }
}

/// Returns `None` if the response needs no change.
pub(super) fn restore(api: &Api, operation: &str, response: &str) -> Option<String> {
    if !["RegisterTaskDefinition", "DescribeTaskDefinition"].contains(&operation) {
        return None;
    }
    let mut response: Value = serde_json::from_str(response).ok()?;
    let definition = &mut response["taskDefinition"];
    let (family, revision) =
        name::task_definition(definition["taskDefinitionArn"].as_str()).ok()?;
    let state = api.newest();
    let stored = state.task_definitions.get(&TaskDefinitionId {
        family,
        revision: revision?,
    })?;
    merge(
        &mut definition[CONTAINERS],
        serde_json::from_str(stored.content.empty_fields.as_ref()?).ok()?,
    );
    Some(response.to_string())
}

fn merge(target: &mut Value, skeleton: Value) {
    match (target, skeleton) {
        (Value::Array(items), Value::Array(skeletons)) => items
            .iter_mut()
            .zip(skeletons)
            .for_each(|(item, skeleton)| merge(item, skeleton)),
        (Value::Object(fields), Value::Object(skeletons)) => {
            for (name, skeleton) in skeletons {
                merge(fields.entry(name).or_insert(Value::Null), skeleton);
            }
        }
        (absent @ Value::Null, skeleton) => *absent = skeleton,
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn empty_fields_return_and_replace_nothing() {
        let sent = json!([{"name": "a"}, {"name": "b", "user": "", "dockerLabels": {}, "linuxParameters": {"capabilities": {"add": [], "drop": ["ALL"]}}}]);
        let fields = skeleton(&roadstead_wire::json::parse(&sent.to_string()).unwrap()).unwrap();
        let mut described = json!([{"name": "a"}, {"name": "b", "linuxParameters": {"capabilities": {"drop": ["ALL"]}}}]);
        merge(&mut described, fields);
        assert_eq!(described, sent);
    }
}
