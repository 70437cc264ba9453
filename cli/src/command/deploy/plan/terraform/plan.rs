//! Reads Terraform's JSON representation of a plan.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;

const HOW: &str =
    "Run `terraform plan -out plan.bin`, and pass the output of `terraform show -json plan.bin`.";

/// A resource of the AWS provider that the apply creates, changes or reads.
#[derive(Debug)]
pub(super) struct Resource {
    pub(super) address: String,
    /// Its type without `aws_`. `alb` is replaced by `lb`, which is the same resource.
    pub(super) kind: String,
    pub(super) is_data_source: bool,
    /// Null unless the resource is changed in place.
    pub(super) before: Value,
    pub(super) after: Value,
    /// Has the shape of `after`, with `true` for each value that the apply computes.
    pub(super) unknown: Value,
    /// The top-level arguments that the configuration derives from other resources. Terraform leaves out dynamic blocks.
    pub(super) derived: BTreeSet<String>,
}

#[derive(Deserialize)]
struct Plan {
    planned_values: Option<IgnoredAny>,
    #[serde(default)]
    errored: bool,
    #[serde(default)]
    resource_changes: Vec<ResourceChange>,
    #[serde(default)]
    configuration: Configuration,
}

#[derive(Deserialize)]
struct ResourceChange {
    address: String,
    mode: String,
    r#type: String,
    change: Change,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Change {
    actions: Vec<String>,
    before: Value,
    after: Value,
    after_unknown: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Configuration {
    root_module: Module,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Module {
    resources: Vec<Block>,
    module_calls: BTreeMap<String, ModuleCall>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ModuleCall {
    expressions: BTreeMap<String, Value>,
    module: Module,
}

/// A `resource` or `data` block.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Block {
    address: String,
    provider_config_key: String,
    expressions: BTreeMap<String, Value>,
}

impl Module {
    /// Adds the blocks of this module and its children, by their addresses without indexes.
    ///
    /// Keeps only the derived expressions. `inputs` has those of the module's call.
    fn collect(
        self,
        prefix: &str,
        inputs: &BTreeMap<String, Value>,
        blocks: &mut BTreeMap<String, Block>,
    ) {
        for mut block in self.resources {
            block
                .expressions
                .retain(|_, expression| is_derived(expression, inputs));
            blocks.insert(format!("{prefix}{}", block.address), block);
        }
        for (name, mut call) in self.module_calls {
            call.expressions
                .retain(|_, expression| is_derived(expression, inputs));
            call.module.collect(
                &format!("{prefix}module.{name}."),
                &call.expressions,
                blocks,
            );
        }
    }
}

/// Returns whether an expression, or one in a nested block, may depend on another resource.
///
/// Modules pass null to every argument that their caller leaves out, usually from `each.value`. The provider computes some of those
/// arguments, so the plan marks them as unknown too.
fn is_derived(expression: &Value, inputs: &BTreeMap<String, Value>) -> bool {
    let is_dependency = |reference: &str| match reference.split_once('.') {
        Some(("var", name)) => inputs.contains_key(name),
        Some(("each" | "count" | "path" | "terraform", _)) => false,
        Some(_) | None => true,
    };
    let is_nested = |nested| is_derived(nested, inputs);

    if let Some(references) = expression["references"].as_array() {
        references
            .iter()
            .filter_map(Value::as_str)
            .any(is_dependency)
    } else if let Some(fields) = expression.as_object() {
        fields.values().any(is_nested)
    } else {
        expression
            .as_array()
            .is_some_and(|blocks| blocks.iter().any(is_nested))
    }
}

/// The error continues a sentence that starts with the file's name.
pub(super) fn parse(text: &str, skipped_providers: &[String]) -> Result<Vec<Resource>, String> {
    let plan: Plan = serde_json::from_str(text)
        .map_err(|error| format!("is not a plan in JSON: {error}. {HOW}"))?;
    if plan.planned_values.is_none() {
        return Err(format!("is not a plan. {HOW}"));
    }
    if plan.errored {
        return Err(
            "is an incomplete plan, because `terraform plan` failed. Fix its errors first."
                .to_owned(),
        );
    }

    let mut blocks = BTreeMap::new();
    plan.configuration
        .root_module
        .collect("", &BTreeMap::new(), &mut blocks);
    let providers = BTreeSet::from_iter(blocks.values().map(provider));
    if let Some(unused) = skipped_providers
        .iter()
        .find(|name| !providers.contains(name.as_str()))
    {
        let providers = Vec::from_iter(providers).join(", ");
        return Err(format!(
            "uses no provider {unused}. Its providers are: {providers}."
        ));
    }

    let to_resource = |ResourceChange {
                           address,
                           mode,
                           r#type,
                           change,
                       }| {
        let kind = r#type.strip_prefix("aws_")?;
        let block = blocks.get(&without_indexes(&address));
        let is_skipped =
            block.is_some_and(|block| skipped_providers.iter().any(|name| name == provider(block)));
        let is_applied = change
            .actions
            .iter()
            .any(|action| ["create", "update", "read"].contains(&action.as_str()));

        (is_applied && !is_skipped).then(|| Resource {
            address,
            kind: kind
                .strip_prefix("alb")
                .map_or_else(|| kind.to_owned(), |rest| format!("lb{rest}")),
            is_data_source: mode == "data",
            before: if change.actions == ["update"] {
                change.before
            } else {
                Value::Null
            },
            after: change.after,
            unknown: change.after_unknown,
            derived: block
                .iter()
                .flat_map(|block| block.expressions.keys().cloned())
                .collect(),
        })
    };
    Ok(plan
        .resource_changes
        .into_iter()
        .filter_map(to_resource)
        .collect())
}

/// Returns the name of a block's provider configuration, without the module that declares it.
fn provider(block: &Block) -> &str {
    let key = &block.provider_config_key;
    key.rsplit_once(':').map_or(key, |(_, name)| name)
}

/// Removes each `[0]` and `["key"]`. A key can contain brackets and escaped quotes.
fn without_indexes(address: &str) -> String {
    let (mut plain, mut letters) = (String::new(), address.chars());
    let (mut is_index, mut is_quoted) = (false, false);
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => drop(letters.next()),
            '"' => is_quoted = !is_quoted,
            '[' | ']' if !is_quoted => is_index = letter == '[',
            _ if !is_index => plain.push(letter),
            _ => {}
        }
    }
    plain
}
