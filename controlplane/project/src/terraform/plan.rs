//! Reads Terraform's JSON representation of a plan.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::references::{Configuration, NewResource, fields, without_indexes};

const HOW: &str =
    "Run `terraform plan -out plan.bin`, and pass the output of `terraform show -json plan.bin`.";

/// A resource of the AWS provider that the apply creates, changes or reads, or an AppSpec that it writes.
#[derive(Default)]
pub(super) struct Resource {
    pub(super) address: String,
    /// Its type without `aws_`. `alb` is replaced by `lb`, which is the same resource.
    pub(super) kind: String,
    /// The values that it has now, if it is changed in place.
    pub(super) before: Option<Value>,
    /// Has a stand-in for each value that comes from another new resource.
    pub(super) after: Value,
    /// The arguments whose stand-ins may be wrong.
    pub(super) guesses: Vec<String>,
    pub(super) is_data_source: bool,
    /// The apply deletes a resource of this type, which may free a name or an address.
    pub(super) may_collide: bool,
}

impl Resource {
    /// The provider's own region is rarely in the plan, but handlers compare it only with these arguments.
    pub(super) fn region(&self) -> Option<String> {
        let text = |name: &str| self.after[name].as_str();
        let zone = text("availability_zone").map(|zone| zone.trim_end_matches(char::is_alphabetic));
        let service = text("service_name").and_then(|name| name.split('.').nth(2));
        let region = text("region").or(zone).or(service)?;
        region.contains('-').then(|| region.to_owned())
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Plan {
    planned_values: Option<IgnoredAny>,
    errored: bool,
    resource_changes: Vec<Value>,
    configuration: Value,
}

/// The error continues a sentence that starts with the file's name.
pub(super) fn parse(text: &str, skipped_providers: &[String]) -> Result<Vec<Resource>, String> {
    let plan: Plan = serde_json::from_str(text)
        .map_err(|error| format!("is not a plan in JSON: {error}. {HOW}"))?;
    if plan.planned_values.is_none() {
        return Err(format!("is not a plan. {HOW}"));
    }
    if plan.errored {
        let problem =
            "is an incomplete plan, because `terraform plan` failed. Fix its errors first.";
        return Err(problem.to_owned());
    }

    let mut configuration = Configuration::default();
    configuration.add("", &plan.configuration["root_module"]);

    let blocks = configuration.blocks.values();
    let providers = BTreeSet::from_iter(blocks.map(|(_, block)| provider(block)));
    let mut skipped = skipped_providers.iter();
    if let Some(unused) = skipped.find(|name| !providers.contains(name.as_str())) {
        let providers = Vec::from_iter(providers).join(", ");
        return Err(format!(
            "uses no provider {unused}. Its providers are: {providers}."
        ));
    }

    let mut applied = Vec::new();
    let mut deleted = BTreeSet::<String>::new();
    for planned in &plan.resource_changes {
        let Some(kind) = text_of(planned, "type").strip_prefix("aws_") else {
            continue;
        };
        let kind = kind
            .strip_prefix("alb")
            .map_or_else(|| kind.to_owned(), |rest| format!("lb{rest}"));
        let address = text_of(planned, "address");
        let block = without_indexes(address);
        let provider = configuration
            .blocks
            .get(&block)
            .map_or("", |(_, block)| provider(block));
        let is_in_aws = skipped_providers.iter().any(|name| name == provider);

        deleted.extend(has_action(planned, "delete").then(|| kind.clone()));
        // The provider computes a policy document by itself.
        let is_read = has_action(planned, "read") && kind != "iam_policy_document";
        if !is_in_aws && (is_read || has_action(planned, "create") || has_action(planned, "update"))
        {
            applied.push((planned, kind.clone()));
        }
        if has_action(planned, "create") {
            configuration.new_resources.push(NewResource {
                address,
                block,
                kind,
                is_in_aws,
            });
        }
    }
    // A new revision never collides with an old one.
    deleted.remove("ecs_task_definition");

    let resources = applied.into_iter().map(|(planned, kind)| {
        let (address, change) = (text_of(planned, "address"), &planned["change"]);
        let mut guesses = Vec::new();
        let mut stand_in = |path: &[&str]| match path {
            ["name"] if change["after"]["name_prefix"].is_string() => Value::Null,
            _ => configuration.stand_in(address, path, &mut guesses),
        };
        let after = merge(
            &change["after"],
            &change["after_unknown"],
            &[],
            &mut stand_in,
        );
        Resource {
            address: address.to_owned(),
            before: has_action(planned, "update").then(|| change["before"].clone()),
            after,
            guesses,
            is_data_source: has_action(planned, "read"),
            may_collide: deleted.contains(&kind),
            kind,
        }
    });
    let app_specs = plan.resource_changes.iter().filter_map(app_spec);
    Ok(resources.chain(app_specs).collect())
}

/// Selects the files that are AppSpecs for ECS. An unchanged file counts too, because a new one's content is rarely known.
fn app_spec(planned: &Value) -> Option<Resource> {
    let after = &planned["change"]["after"];
    let file_name = text_of(after, "filename").rsplit('/').next()?;
    let is_for_ecs = match after["content"].as_str() {
        Some(content) => content.to_lowercase().contains("aws::ecs::service"),
        None => planned["change"]["after_unknown"]["content"] == true,
    };
    let is_app_spec =
        planned["type"] == "local_file" && file_name.to_lowercase().contains("appspec");
    (is_app_spec && is_for_ecs).then(|| Resource {
        address: text_of(planned, "address").to_owned(),
        kind: "local_file".to_owned(),
        after: json!({"content": after["content"]}),
        ..Resource::default()
    })
}

/// `unknown` has the shape of `known`, with `true` for each value that the apply computes.
fn merge(
    known: &Value,
    unknown: &Value,
    path: &[&str],
    stand_in: &mut dyn FnMut(&[&str]) -> Value,
) -> Value {
    match unknown {
        Value::Bool(true) if !path.is_empty() => stand_in(path),
        // The plan does not tell which reference belongs to which item.
        Value::Array(items) if items.contains(&Value::Bool(true)) => {
            match merge(known, &Value::Bool(true), path, stand_in) {
                Value::Array(references) => {
                    let known = known.as_array().into_iter().flatten().cloned();
                    known.chain(references).collect()
                }
                other => other,
            }
        }
        Value::Array(items) if !items.is_empty() => {
            let items = items.iter().enumerate();
            items
                .map(|(index, item)| merge(&known[index], item, path, stand_in))
                .collect()
        }
        Value::Object(_) => {
            let mut merged = known.as_object().cloned().unwrap_or_default();
            for (name, field) in fields(unknown) {
                let path = [path, &[name.as_str()]].concat();
                merged.insert(name.clone(), merge(&known[name], field, &path, stand_in));
            }
            merged.into()
        }
        _ => known.clone(),
    }
}

/// Returns the name of a block's provider configuration, without the module that declares it.
fn provider(block: &Value) -> &str {
    let key = text_of(block, "provider_config_key");
    key.rsplit_once(':').map_or(key, |(_, name)| name)
}

fn has_action(planned: &Value, action: &str) -> bool {
    let actions = planned["change"]["actions"].as_array();
    actions.is_some_and(|actions| actions.iter().any(|own| own == action))
}

fn text_of<'a>(object: &'a Value, field: &str) -> &'a str {
    object[field].as_str().unwrap_or_default()
}
