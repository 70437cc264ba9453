//! Finds where a value comes from that Terraform does not know before the apply.
//!
//! A plan has no expressions, only the names that each one refers to. It has nothing about locals or dynamic blocks.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{REFERENCE, UNKNOWN};

/// Limits the work for one value, because the variables of a damaged plan could form a cycle.
const MAX_STEPS: usize = 200;
/// The last words of the arguments that take a plain ID or ARN. Other arguments, such as a policy, may only contain one.
const IDENTIFIERS: &str = "id ids arn arns cluster definition role groups subnets vpc";

/// Names have their module's address as a prefix, and no indexes.
#[derive(Default)]
pub(super) struct Configuration<'a> {
    /// Each `resource` block, with its prefix.
    pub(super) blocks: BTreeMap<String, (String, &'a Value)>,
    /// The names that each variable and output of a module refers to.
    symbols: BTreeMap<String, Vec<String>>,
    /// The full addresses of each block's instances.
    pub(super) instances: BTreeMap<String, Vec<&'a str>>,
}

impl<'a> Configuration<'a> {
    pub(super) fn add(&mut self, prefix: &str, module: &'a Value) {
        for block in module["resources"].as_array().into_iter().flatten() {
            let address = format!("{prefix}{}", block["address"].as_str().unwrap_or_default());
            self.blocks.insert(address, (prefix.to_owned(), block));
        }
        for (name, output) in fields(&module["outputs"]) {
            let names = names(&output["expression"], &[], prefix);
            self.symbols.insert(format!("{prefix}{name}"), names);
        }
        for (name, call) in fields(&module["module_calls"]) {
            let inner = format!("{prefix}module.{name}.");
            for (name, input) in fields(&call["expressions"]) {
                let names = names(input, &[], prefix);
                self.symbols.insert(format!("{inner}var.{name}"), names);
            }
            self.add(&inner, &call["module"]);
        }
    }

    /// Returns the stand-in for an unknown argument, or null if the provider computes it.
    pub(super) fn stand_in(&self, address: &str, path: &[&str]) -> Value {
        let unknown = json!({UNKNOWN: path.join(".")});
        let block = self.blocks.get(&without_indexes(address));
        let block = block.filter(|(_, block)| !block["expressions"][path[0]].is_null());
        let Some((prefix, block)) = block else {
            return match path {
                [own @ ("id" | "arn")] => json!({REFERENCE: format!("{address}.{own}")}),
                [_] => Value::Null,
                _ => unknown,
            };
        };

        let Some(sources) = self.sources(names(&block["expressions"], path, prefix)) else {
            return unknown;
        };
        // Modules pass null to every argument that their caller leaves out.
        if sources.iter().all(|name| self.is_constant(name)) {
            return Value::Null;
        }

        let word = path[path.len() - 1].rsplit('_').next().unwrap_or_default();
        let is_identifier =
            IDENTIFIERS.split(' ').any(|own| own == word) && path != ["resource_id"];
        let references = sources.iter().map(|name| self.reference(name));
        match Option::<Vec<_>>::from_iter(references).filter(|_| is_identifier) {
            Some(references) if word.ends_with('s') => references.into(),
            Some(mut references) if references.len() == 1 => references.remove(0),
            Some(_) | None => unknown,
        }
    }

    /// Follows the variables and outputs of modules.
    fn sources(&self, mut pending: Vec<String>) -> Option<BTreeSet<String>> {
        let mut sources = BTreeSet::new();
        for _ in 0..MAX_STEPS {
            let Some(name) = pending.pop() else {
                return Some(sources);
            };
            match self.symbols.get(&name) {
                Some(names) => pending.extend_from_slice(names),
                None => sources.extend([name]),
            }
        }
        None
    }

    /// Returns whether a name is a variable that no expression sets, or a part of one.
    fn is_constant(&self, name: &str) -> bool {
        let is_variable = name.split('.').any(|part| part == "var");
        let mut wholes = name.match_indices('.').map(|(end, _)| &name[..end]);
        is_variable && wholes.all(|whole| self.symbols.get(whole).is_none_or(Vec::is_empty))
    }

    fn reference(&self, name: &str) -> Option<Value> {
        let (block, attribute) = name.rsplit_once('.')?;
        match (self.instances.get(block)?.as_slice(), attribute) {
            ([address], "id" | "arn") => Some(json!({REFERENCE: format!("{address}.{attribute}")})),
            _ => None,
        }
    }
}

pub(super) fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Returns the names that the expressions at a path refer to, in any of a block's repetitions.
fn names(expression: &Value, path: &[&str], prefix: &str) -> Vec<String> {
    if let Some(references) = expression["references"].as_array() {
        // Terraform lists `a.b` as well as `a.b.id`.
        let all = references.iter().filter_map(Value::as_str);
        let all =
            BTreeSet::from_iter(all.map(|name| format!("{prefix}{}.", without_indexes(name))));
        let extensions = |name: &str| all.iter().filter(|other| other.starts_with(name)).count();
        let longest = all.iter().filter(|name| extensions(name) == 1);
        return Vec::from_iter(longest.map(|name| name.trim_end_matches('.').to_owned()));
    }
    match (expression, path) {
        (Value::Array(blocks), _) => {
            Vec::from_iter(blocks.iter().flat_map(|block| names(block, path, prefix)))
        }
        (_, [first, rest @ ..]) => names(&expression[*first], rest, prefix),
        (_, []) => Vec::new(),
    }
}

/// Removes each `[0]` and `["key"]`. A key can contain brackets and escaped quotes.
pub(super) fn without_indexes(address: &str) -> String {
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
