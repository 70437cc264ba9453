//! Builds a resource's requests by matching the names of its arguments with the fields of AWS's model.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use roadstead_proto::console::{PlannedCall, PlannedResource};
use serde_json::{Map, Value, json};

use super::plan::Resource;
use super::references::fields;
use super::types::{self, Call, Occasion, Type};
use super::{AWS_MODEL, REFERENCE, UNKNOWN};

static MODEL: LazyLock<Value> = LazyLock::new(|| AWS_MODEL.parse().expect("the model is JSON"));

/// The arguments whose names differ from those of their fields in more than spelling.
const ALIASES: [(&str, &str); 12] = [
    ("arn", "TargetGroupArn"),
    ("client_alias", "clientAliases"),
    ("configure_at_launch", "configuredAtLaunch"),
    ("duration", "DurationSeconds"),
    ("elb_name", "loadBalancerName"),
    ("host_path", "host"),
    ("input_paths", "InputPathsMap"),
    ("metric", "MetricStat"),
    ("ordered_placement_strategy", "placementStrategy"),
    ("s3_bucket_encryption_enabled", "s3EncryptionEnabled"),
    ("size_in_gb", "sizeInGiB"),
    ("stickiness", "TargetGroupStickinessConfig"),
];

/// The first words of the arguments that need no request: the resource's own names, its tags, and options of the provider.
const NEVER_SENT: &str =
    "arn force id name recovery region sigint skip tags timeouts triggers wait";

/// A request, or one of its fields. Scalars and maps have no children.
#[derive(Default)]
struct Field {
    is_list: bool,
    children: BTreeMap<String, Field>,
}

impl Field {
    fn from_model(entry: &Type, action: &str) -> Self {
        let (service, name) = action.split_once(':').unwrap_or_default();
        let paths = MODEL["services"][service.replace("cloudwatch", "monitoring")][name]
            .as_array()
            .into_iter()
            .flatten();

        let mut request = Self::default();
        for path in paths
            .filter_map(Value::as_str)
            .chain(entry.extra_fields.split_whitespace())
        {
            let mut field = &mut request;
            for part in path.split(['.', ']']).filter(|part| !part.is_empty()) {
                field = field
                    .children
                    .entry(part.trim_end_matches('[').to_owned())
                    .or_default();
                field.is_list = part.ends_with('[');
            }
        }
        request
    }

    /// Ignores case, underscores and plurals.
    fn child(&self, argument: &str) -> Option<(&String, &Self)> {
        let letters = |name: &str| {
            name.replace('_', "")
                .to_lowercase()
                .trim_end_matches('s')
                .to_owned()
        };
        let alias = ALIASES
            .iter()
            .find(|(own, _)| *own == argument)
            .map_or("", |(_, field)| field);
        let names = [
            argument,
            &format!("{argument}Config"),
            &format!("{argument}List"),
            alias,
        ]
        .map(letters);
        names
            .iter()
            .find_map(|name| self.children.iter().find(|(own, _)| letters(own) == *name))
    }

    /// Drops the fields that AWS does not have, as the provider does with `container_definitions`.
    fn retain_known(&self, value: &mut Value) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(|item| self.retain_known(item)),
            Value::Object(fields) if !self.children.is_empty() => fields.retain(|name, value| {
                let child = self
                    .children
                    .iter()
                    .find(|(own, _)| own.eq_ignore_ascii_case(name));
                child.map(|(_, child)| child.retain_known(value)).is_some()
            }),
            _ => {}
        }
    }
}

pub(super) fn translate(resource: &Resource, number: usize) -> PlannedResource {
    let mut translator = Translator {
        resource,
        number,
        unsent: settings(&resource.after, resource.before.as_ref()),
        planned: PlannedResource {
            address: Some(resource.address.clone()),
            kind: Some(resource.kind.clone()),
            is_approximate: Some(resource.may_collide),
            ..PlannedResource::default()
        },
    };
    let Some(entry) = types::find(&resource.kind).filter(|_| !resource.is_data_source) else {
        return translator.planned;
    };
    for call in &entry.calls {
        translator.add(call, &Field::from_model(entry, &call.action));
    }

    let mut planned = translator.planned;
    let mut guesses = resource.guesses.clone();
    guesses.retain(|path| !translator.unsent.contains(path));
    planned.unknown_arguments.extend(guesses);
    if !planned.calls.is_empty() {
        planned.unsent_arguments = Vec::from_iter(translator.unsent);
    }
    planned
}

/// Returns the names of the arguments that the provider sends in one request or another.
fn settings(arguments: &Value, before: Option<&Value>) -> BTreeSet<String> {
    let changed = fields(arguments).filter(|(name, value)| {
        let word = name.split('_').next();
        !is_off(value)
            && before.is_none_or(|before| before[name.as_str()] != **value)
            && !NEVER_SENT.split(' ').any(|own| Some(own) == word)
    });
    changed.map(|(name, _)| name.clone()).collect()
}

fn is_empty(value: &Value) -> bool {
    value.is_null() || *value == "" || value.as_array().is_some_and(Vec::is_empty)
}

/// The provider makes no extra request for such a value.
fn is_off(value: &Value) -> bool {
    is_empty(value) || *value == false || *value == 0
}

struct Translator<'a> {
    resource: &'a Resource,
    number: usize,
    /// The arguments that no call has used so far.
    unsent: BTreeSet<String>,
    planned: PlannedResource,
}

impl Translator<'_> {
    fn add(&mut self, call: &Call, request: &Field) {
        let Resource { before, after, .. } = self.resource;
        let is_unchanged = |name: &str| before.as_ref().is_some_and(|old| old[name] == after[name]);
        let blocks = match (&call.on, before, &call.each) {
            (Occasion::Create, Some(_), _) | (Occasion::Update, None, _) => return,
            (_, _, Some(name)) if is_unchanged(name) || is_off(&after[name]) => return,
            // An unknown value cannot affect the other calls, so it only remains unsent.
            (_, _, Some(name)) if !after[name][UNKNOWN].is_null() => return,
            (_, _, Some(name)) => after[name].as_array().cloned(),
            (_, _, None) => None,
        };
        // The plan of an update also has the values that the provider has read, but does not send.
        if before.is_some() && call.each.is_none() {
            self.planned.is_approximate = Some(true);
        }

        self.unsent.retain(|name| Some(name) != call.each.as_ref());
        for block in blocks.unwrap_or(vec![Value::Null]) {
            self.unsent.extend(settings(&block, None));
            let arguments = Map::from_iter(
                fields(after)
                    .chain(fields(&block))
                    .map(|(name, value)| (name.clone(), value.clone())),
            );
            let mut input = arguments.clone();
            // The provider leaves out a top-level `false`.
            input.retain(|name, value| {
                let is_sent =
                    *value != false && !(call.on == Occasion::Update && is_unchanged(name));
                is_sent
                    && request
                        .child(name)
                        .is_some_and(|(field, _)| !call.set.contains_key(field))
            });
            self.unsent.retain(|name| !input.contains_key(name));
            for (name, template) in &call.set {
                input.insert(name.clone(), self.expand(template, &arguments));
            }

            let input = self.block(&input.into(), request);
            self.planned.calls.push(PlannedCall {
                action: Some(call.action.clone()),
                input: Some(input.to_string()),
            });
        }
    }

    /// Fills in the arguments in a part of a call's `set`.
    fn expand(&mut self, template: &Value, arguments: &Map<String, Value>) -> Value {
        if let Some(name) = template["argument"].as_str() {
            self.unsent.remove(name);
            if let Some(value) = arguments.get(name).filter(|value| self.is_set(value)) {
                return value.clone();
            }
            if template["isGuess"] == true {
                self.planned.is_approximate = Some(true);
            }
            return match template["numbered"].as_str() {
                Some(prefix) => format!("{prefix}{}", self.number).into(),
                None => template["default"].clone(),
            };
        }
        match template {
            Value::Array(items) => items
                .iter()
                .map(|item| self.expand(item, arguments))
                .collect(),
            Value::Object(set) => set
                .iter()
                .map(|(name, field)| (name.clone(), self.expand(field, arguments)))
                .collect(),
            literal => literal.clone(),
        }
    }

    /// Also records an unknown value.
    fn is_set(&mut self, value: &Value) -> bool {
        let unknown = value[UNKNOWN].as_str();
        self.planned
            .unknown_arguments
            .extend(unknown.map(str::to_owned));
        unknown.is_none() && !is_empty(value)
    }

    fn convert(&mut self, value: &Value, field: &Field) -> Value {
        // Terraform has no block for these two levels.
        if let Some((name, inner)) = field.children.first_key_value()
            && ["awsvpcConfiguration", "Values"].contains(&name.as_str())
            && !inner.children.is_empty()
        {
            return json!({name: self.convert(value, inner)});
        }

        let is_message = !field.children.is_empty();
        match value {
            Value::Array(items) if field.is_list => {
                items.iter().map(|item| self.item(item, field)).collect()
            }
            Value::Array(blocks) => self.item(&blocks[0], field),
            _ if !field.is_list => self.item(value, field),
            // Tags are a map in Terraform, and a list of keys and values in AWS.
            Value::Object(tags) if is_message && !tags.contains_key(REFERENCE) => {
                let tag = |(key, value): (&String, &Value)| {
                    let values = [key.as_str().into(), self.item(value, &Field::default())];
                    Value::from_iter(field.children.keys().cloned().zip(values))
                };
                tags.iter().map(tag).collect()
            }
            Value::String(text) if is_message && text.trim_start().starts_with('[') => {
                let mut list = text.parse().unwrap_or_else(|_| value.clone());
                field.retain_known(&mut list);
                list
            }
            _ => json!([self.item(value, field)]),
        }
    }

    /// Converts a value that is not a list.
    fn item(&mut self, value: &Value, field: &Field) -> Value {
        match field.children.keys().next() {
            _ if !self.is_set(value) => Value::Null,
            None => value.clone(),
            Some(_) if value.is_object() && value[REFERENCE].is_null() => self.block(value, field),
            // A `certificate_arn` stands for `{"CertificateArn": ...}`.
            Some(first) => json!({first: value}),
        }
    }

    fn block(&mut self, block: &Value, field: &Field) -> Value {
        let mut message = Map::new();
        for (name, value) in fields(block) {
            // Terraform's state has 0 for an absent number, and so has a plan for some ports.
            let is_default =
                *value == 0 && (self.resource.before.is_some() || name.ends_with("_port"));
            if is_default || !self.is_set(value) {
                continue;
            }
            let Some((own, child)) = field.child(name) else {
                self.planned
                    .unknown_arguments
                    .extend((*value != false).then(|| name.clone()));
                continue;
            };

            let value = match (name.as_str(), value) {
                ("assign_public_ip", Value::Bool(true)) => "ENABLED".into(),
                ("assign_public_ip", Value::Bool(false)) => "DISABLED".into(),
                // Terraform has one block for a metric and its statistic.
                ("metric", _) if own == "MetricStat" => {
                    let block = &value[0];
                    let metric = json!({"namespace": block["namespace"], "metric_name": block["metric_name"], "dimensions": block["dimensions"]});
                    let statistic = json!({"metric": metric, "period": block["period"], "stat": block["stat"], "unit": block["unit"]});
                    self.block(&statistic, child)
                }
                _ => self.convert(value, child),
            };
            message.insert(own.clone(), value);
            // A listener rule's condition also names its block.
            if field.children.contains_key("HostHeaderConfig") {
                message.insert("Field".to_owned(), name.replace('_', "-").into());
            }
        }
        message.into()
    }
}
