//! Changes and removes every property of every resource type, and generates the table in docs/reference/cloudformation.md.
//!
//! `types.yaml` has a minimal example of each type, and changes to it. A change must show in the type's `read` calls, and undoing it
//! must restore them. A property that no change covers fails the test. Spelling out the defaults must change nothing, and a new value
//! for an unchangeable property must fail the update.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use regex_lite::Regex;
use roadstead_core::state::document::stack::{Stack, Status};
use roadstead_proto::console::{PutSettingRequest, settings_rpc};
use roadstead_stack::types::{self, Property, ResourceType, Update};
use roadstead_wire::json::Value as Parsed;
use serde_json::{Value, json};

use super::{Server, merged, request};

fn to_json(parsed: Parsed) -> Value {
    match parsed {
        Parsed::Null => Value::Null,
        Parsed::Bool(flag) => flag.into(),
        Parsed::Number(number) => serde_json::from_str(&number).unwrap(),
        Parsed::Text(text) => text.into(),
        Parsed::List(items) => items.into_iter().map(to_json).collect(),
        Parsed::Members(fields) => fields
            .into_iter()
            .map(|(name, value)| (name, to_json(value)))
            .collect(),
    }
}

fn examples() -> Value {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/api/tests/stacks/types.yaml");
    to_json(roadstead_wire::yaml::parse_template(&fs::read_to_string(path).unwrap()).unwrap())
}

/// Replaces each `<Name>`.
fn expand(value: &Value, values: &BTreeMap<String, String>) -> Value {
    let text = values
        .iter()
        .fold(value.to_string(), |text, (name, value)| {
            text.replace(&format!("<{name}>"), value)
        });
    serde_json::from_str(&text).unwrap()
}

fn outputs(stack: &Stack) -> BTreeMap<String, String> {
    stack
        .outputs
        .iter()
        .map(|output| (output.output_key.clone(), output.output_value.clone()))
        .collect()
}

fn logical_id(example: &Value) -> &str {
    example["logicalId"].as_str().unwrap_or("Tested")
}

fn unchangeable(resource_type: &ResourceType) -> Vec<&'static str> {
    let properties = resource_type.properties.iter();
    properties
        .filter(|property| property.update == Update::Unchangeable)
        .map(|property| property.name)
        .collect()
}

/// Returns the field at a path such as `DnsConfig.RoutingPolicy`, and adds it if it is missing.
fn field<'a>(properties: &'a mut Value, path: &str) -> &'a mut Value {
    path.split('.')
        .fold(properties, |value, name| &mut value[name])
}

struct Tester {
    server: Server,
    /// The outputs of the stack that the examples refer to.
    shared: BTreeMap<String, String>,
    noise: Regex,
    generated: Regex,
}

impl Tester {
    fn normalize(&self, value: Value) -> Value {
        match value {
            Value::String(text) => match self.shared.iter().find(|(_, id)| text.contains(*id)) {
                Some((name, id)) => self
                    .generated
                    .replace_all(&text.replace(id, name), "ID")
                    .into(),
                None => self.generated.replace_all(&text, "ID").into(),
            },
            Value::Array(items) => {
                let mut items = Vec::from_iter(items.into_iter().map(|item| self.normalize(item)));
                items.sort_by_key(Value::to_string);
                items.into()
            }
            Value::Object(fields) => {
                let fields = fields
                    .into_iter()
                    .filter(|(name, _)| !self.noise.is_match(name));
                let fields = fields.map(|(name, value)| (name, self.normalize(value)));
                fields
                    .filter(|(_, value)| {
                        ![Value::Null, json!(""), json!([]), json!({})].contains(value)
                    })
                    .collect()
            }
            other => other,
        }
    }

    /// Deploys the properties, and returns the API's description of the resource.
    async fn observe(
        &self,
        resource_type: &ResourceType,
        example: &Value,
        properties: &Value,
    ) -> Result<(Stack, Value), String> {
        let lists = example["lists"].as_str().unwrap_or_default();
        let tested = logical_id(example);
        let mut outputs_of_template = json!({"Ref": {"Value": {"Ref": tested}}});
        for name in resource_type
            .attributes()
            .filter(|name| !lists.split(' ').any(|list| list == *name))
        {
            outputs_of_template[name] = json!({"Value": {"Fn::GetAtt": [tested, name]}});
        }

        let mut resources = example["beside"].clone();
        resources[tested] =
            json!({"Type": resource_type.name, "Properties": expand(properties, &self.shared)});
        let template = json!({"Resources": resources, "Outputs": outputs_of_template});
        let stack = self
            .server
            .submit(request("t", &template))
            .await
            .map_err(|fault| fault.message)?;
        if let Some(reason) = &stack.reason {
            return Err(reason.clone());
        }

        let (mut values, mut responses) = (self.shared.clone(), Vec::new());
        values.append(&mut outputs(&stack));
        for (action, input) in example["read"].as_object().into_iter().flatten() {
            let response = self
                .server
                .aws(action.trim_end_matches('+'), expand(input, &values))
                .await;
            responses.push(self.normalize(response.unwrap_or_else(|fault| fault.code.into())));
        }
        Ok((stack, responses.into()))
    }

    /// Adds the defaults to the deployed `base`, and removes them again. Neither update may touch the resource.
    async fn spell_out_defaults(
        &self,
        resource_type: &ResourceType,
        example: &Value,
        base: &Value,
    ) -> Result<(), String> {
        let mut spelled = base.clone();
        for (path, default) in resource_type.defaults().as_object().unwrap() {
            let value = field(&mut spelled, path);
            if value.is_null() {
                value.clone_from(default);
            }
        }
        if spelled == *base {
            return Ok(());
        }

        for properties in [&spelled, base] {
            let (stack, _) = self.observe(resource_type, example, properties).await?;
            let request = json!({"StackName": stack.id});
            let response = self
                .server
                .ok("cloudformation:DescribeStackEvents", request)
                .await;
            let is_touched = response["StackEvents"]
                .as_array()
                .unwrap()
                .iter()
                .any(|event| {
                    event["OperationId"] == stack.operation.id
                        && event["LogicalResourceId"] == logical_id(example)
                });
            if is_touched {
                return Err(format!("the defaults in {spelled} change the resource"));
            }
        }
        Ok(())
    }

    async fn test(
        &self,
        resource_type: &ResourceType,
        example: &Value,
    ) -> Result<Vec<String>, String> {
        let (base, mut faults) = (
            example.get("base").cloned().unwrap_or(json!({})),
            Vec::new(),
        );
        let changes = example["changes"].as_array().cloned().unwrap_or_default();
        let unseen = BTreeSet::from_iter(example["unseen"].as_str().unwrap_or_default().split(' '));
        let lasting =
            BTreeSet::from_iter(example["lasting"].as_str().unwrap_or_default().split(' '));

        let covered = BTreeSet::from_iter(
            changes
                .iter()
                .flat_map(|change| change.as_object().unwrap().keys())
                .map(String::as_str)
                .chain(unchangeable(resource_type)),
        );
        faults.extend(
            resource_type
                .property_names()
                .filter(|name| !covered.contains(name))
                .map(|name| format!("no change covers {name}")),
        );

        let (_, mut before) = self.observe(resource_type, example, &base).await?;
        self.spell_out_defaults(resource_type, example, &base)
            .await?;

        for change in &changes {
            let is_listed = |list: &BTreeSet<&str>| {
                change
                    .as_object()
                    .unwrap()
                    .keys()
                    .any(|name| list.contains(name.as_str()))
            };
            match self
                .observe(resource_type, example, &merged(base.clone(), change))
                .await
            {
                Ok((_, changed)) if changed == before && !is_listed(&unseen) => {
                    faults.push(format!("{change} does not show in {changed}"));
                }
                Ok(_) => {}
                Err(error) => {
                    faults.push(format!("{change}: {error}"));
                    continue;
                }
            }

            let (_, after) = self
                .observe(resource_type, example, &base)
                .await
                .map_err(|error| format!("undoing {change}: {error}"))?;
            if after != before && !is_listed(&lasting) {
                faults.push(format!("{change} is not undone:\n  {before}\n  {after}"));
            }
            before = after;
        }

        for name in unchangeable(resource_type) {
            let mut changed = base.clone();
            *field(&mut changed, name) = "other".into();
            let result = self.observe(resource_type, example, &changed).await;
            if !result.is_err_and(|error| error.contains("cannot be changed")) {
                faults.push(format!("a change of {name} is not rejected"));
            }
        }
        Ok(faults)
    }
}

/// Tests every `count`th type, so that the parts run in parallel.
async fn test_types(part: usize, count: usize) {
    let (server, examples) = (Server::start().await, examples());
    for (name, value) in examples["settings"].as_object().unwrap() {
        let request = PutSettingRequest {
            name: Some(name.clone()),
            value: value.as_str().map(str::to_owned),
        };
        server
            .grpc(&settings_rpc::PutSetting.0, &request)
            .await
            .unwrap();
    }
    server
        .ok("iam:CreateUser", json!({"UserName": "alice"}))
        .await;

    let listening = &server.api.services.registry.listening;
    listening.set("127.0.0.1:7480".parse().unwrap()).unwrap();

    let mut template = examples["shared"].clone();
    for name in examples["shared"]["Resources"].as_object().unwrap().keys() {
        template["Outputs"][name] = json!({"Value": {"Ref": name}});
    }
    let mut shared = outputs(
        &server
            .deploy("shared", &template, Status::CreateComplete)
            .await,
    );
    for (name, template) in examples["staged"].as_object().unwrap() {
        shared.insert(name.clone(), server.stage(template).await);
    }
    let pattern = |name: &str| Regex::new(examples[name].as_str().unwrap()).unwrap();
    let tester = Tester {
        server,
        shared,
        noise: pattern("noise"),
        generated: pattern("generated"),
    };

    let (only, mut faults) = (std::env::var("TYPE").unwrap_or_default(), Vec::new());
    for resource_type in types::all()
        .skip(part)
        .step_by(count)
        .filter(|resource_type| resource_type.name.contains(&only))
    {
        let example = &examples["types"][resource_type.name];
        assert!(example.is_object(), "{} has no example", resource_type.name);
        let mut found = tester
            .test(resource_type, example)
            .await
            .unwrap_or_else(|error| vec![error]);

        if let Some(stack) =
            roadstead_stack::lookup::stack(&tester.server.api.newest(), "t").unwrap()
        {
            let deleted = tester.server.destroy(&stack).await;
            assert_eq!(
                deleted.status,
                Status::DeleteComplete,
                "{}: {:?} {found:?}",
                resource_type.name,
                deleted.reason
            );
        }
        faults.extend(
            found
                .drain(..)
                .map(|fault| format!("{}: {fault}", resource_type.name)),
        );
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[tokio::test]
#[ignore = "takes half a minute: `make test-long`"]
async fn every_property_of_the_even_types_changes_and_returns() {
    test_types(0, 2).await;
}

#[tokio::test]
#[ignore = "takes half a minute: `make test-long`"]
async fn every_property_of_the_odd_types_changes_and_returns() {
    test_types(1, 2).await;
}

/// Returns one cell of the reference. A conditional property is marked with a dagger.
fn cell(resource_type: &ResourceType, updates: &[Update]) -> String {
    let defaults = resource_type.defaults();
    let describe = |property: &Property| {
        let mark = if property.update == Update::Conditional {
            "†"
        } else {
            ""
        };
        match &defaults[property.name] {
            Value::Null => format!("{}{mark}", property.name),
            default => format!("{}{mark} `{default}`", property.name),
        }
    };
    let listed = resource_type.properties.iter();
    let mut names = Vec::from_iter(
        listed
            .filter(|property| updates.contains(&property.update))
            .map(describe),
    );

    // The tags are not in the table of properties.
    if updates.contains(&Update::Updatable) {
        let is_listed = |name: &str| {
            resource_type
                .properties
                .iter()
                .any(|property| property.name == name)
        };
        let tags = resource_type
            .property_names()
            .filter(|name| !is_listed(name));
        names.extend(tags.map(str::to_owned));
    }
    names.sort();
    names.join(", ")
}

#[test]
fn the_reference_lists_every_type() {
    const HEADER: &str =
        "| Type | Replacing | Unchangeable | Updatable | Attributes |\n|---|---|---|---|---|\n";
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/cloudformation.md");
    let written = fs::read_to_string(&path).unwrap();

    let mut page = written.split_once(HEADER).unwrap().0.to_owned() + HEADER;
    for resource_type in
        BTreeMap::from_iter(types::all().map(|resource_type| (resource_type.name, resource_type)))
            .values()
    {
        let replacing = cell(resource_type, &[Update::Replacing, Update::Conditional]);
        let unchangeable = cell(resource_type, &[Update::Unchangeable]);
        let updatable = cell(resource_type, &[Update::Updatable]);
        let attributes = Vec::from_iter(BTreeSet::from_iter(resource_type.attributes())).join(", ");
        writeln!(
            page,
            "| `{}` | {replacing} | {unchangeable} | {updatable} | {attributes} |",
            resource_type.name
        )
        .unwrap();
    }

    if std::env::var_os("UPDATE").is_some() {
        fs::write(&path, &page).unwrap();
    } else {
        assert!(
            written == page,
            "docs/reference/cloudformation.md is out of date: run this test with UPDATE=1"
        );
    }
}
