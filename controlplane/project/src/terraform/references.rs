//! Finds where a value comes from that Terraform does not know before the apply.
//!
//! A plan has no expressions, only the names that each one refers to. It has nothing about locals or dynamic blocks.
//! For those, a new resource of the right type takes the place of the real one, so that the handler gets to the other arguments.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{REFERENCE, UNKNOWN, types};

/// Limits the work for one value, because the variables of a damaged plan could form a cycle.
const MAX_STEPS: usize = 200;
/// The last words of the arguments that take a plain ID or ARN. Other arguments, such as a policy, may only contain one.
const IDENTIFIERS: &str = "id ids arn arns actions";

/// A resource that the apply creates.
pub(super) struct NewResource<'a> {
    pub(super) address: &'a str,
    /// Its address without indexes.
    pub(super) block: String,
    pub(super) kind: String,
    /// Its provider points to AWS.
    pub(super) is_in_aws: bool,
}

impl NewResource<'_> {
    /// Returns the number of leading characters that two addresses share, and whether their last indexes are equal.
    fn nearness(&self, address: &str) -> (usize, bool) {
        let pairs = self.address.bytes().zip(address.bytes());
        (
            pairs.take_while(|(own, other)| own == other).count(),
            self.address.rsplit('[').next() == address.rsplit('[').next(),
        )
    }

    /// A resource in AWS gets an invented ARN, because handlers reject some of those. A role there is no obstacle, so it gets none.
    fn identifier(&self, attribute: &str) -> Value {
        if self.is_in_aws && !self.kind.starts_with("iam_") {
            let kind = self.kind.replacen('_', ":us-east-1:111111111111:", 1);
            return format!("arn:aws:{kind}/{}", self.block).into();
        }
        json!({REFERENCE: format!("{}.{attribute}", self.address)})
    }
}

/// Names have their module's address as a prefix, and no indexes.
#[derive(Default)]
pub(super) struct Configuration<'a> {
    /// Each `resource` block, with its prefix.
    pub(super) blocks: BTreeMap<String, (String, &'a Value)>,
    /// The names that each variable and output of a module refers to.
    symbols: BTreeMap<String, Vec<String>>,
    pub(super) new_resources: Vec<NewResource<'a>>,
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
    ///
    /// Adds the argument to `guesses` if the apply may use another value.
    pub(super) fn stand_in(
        &self,
        address: &str,
        path: &[&str],
        guesses: &mut Vec<String>,
    ) -> Value {
        let block = self.blocks.get(&without_indexes(address));
        let block = block.filter(|(_, block)| !block["expressions"][path[0]].is_null());
        let sources = match (block, path) {
            (Some((prefix, block)), _) => self.sources(names(&block["expressions"], path, prefix)),
            (None, [own @ ("id" | "arn")]) => return json!({REFERENCE: format!("{address}.{own}")}),
            (None, [_]) => return Value::Null,
            (None, _) => None,
        };
        // Modules pass null to every argument that their caller leaves out.
        if sources.as_ref().is_some_and(BTreeSet::is_empty) {
            return Value::Null;
        }

        let argument = path.join(".");
        match self.identify(address, &argument, &sources.unwrap_or_default()) {
            Some((value, is_certain)) => {
                guesses.extend((!is_certain).then_some(argument));
                value
            }
            None => json!({UNKNOWN: argument}),
        }
    }

    /// Returns the IDs or ARNs of the new resources that an argument names, and whether the plan proves that choice.
    fn identify(
        &self,
        address: &str,
        argument: &str,
        sources: &BTreeSet<String>,
    ) -> Option<(Value, bool)> {
        let kinds = types::named_by(argument);
        let word = argument.rsplit(['_', '.']).next().unwrap_or_default();
        let suffixes: &[&str] = if !kinds.is_empty() {
            // A splat, or an index that is not a constant, refers to the whole block.
            &[".id", ".arn", ".name", ".key_id", ""]
        } else if IDENTIFIERS.split(' ').any(|own| own == word) && argument != "resource_id" {
            &[".id", ".arn"]
        } else {
            return None;
        };

        let is_source = |resource: &NewResource<'_>| {
            let mut rests = sources
                .iter()
                .filter_map(|name| name.strip_prefix(resource.block.as_str()));
            rests.any(|rest| suffixes.contains(&rest))
        };
        let (traced, mut others): (Vec<_>, Vec<_>) = self
            .new_resources
            .iter()
            .filter(|resource| kinds.is_empty() || kinds.contains(&resource.kind.as_str()))
            .partition(|resource| is_source(resource));
        others.retain(|resource| traced.is_empty() && !kinds.is_empty() && !resource.is_in_aws);

        let identifier = |resource: &NewResource<'_>| {
            let is_arn =
                word.starts_with("arn") || sources.contains(&format!("{}.arn", resource.block));
            resource.identifier(if is_arn { "arn" } else { "id" })
        };
        let blocks = BTreeSet::from_iter(traced.iter().map(|resource| &resource.block));
        let is_certain = blocks.len() == traced.len()
            && traced.iter().all(|resource| !resource.is_in_aws)
            && (!kinds.is_empty() || sources.len() == traced.len());

        let nearest = traced
            .iter()
            .chain(&others)
            .max_by_key(|resource| resource.nearness(address))?;
        Some(
            match (word.ends_with('s'), is_certain && !traced.is_empty()) {
                (true, true) => (
                    traced.iter().map(|resource| identifier(resource)).collect(),
                    true,
                ),
                (true, false) => (json!([identifier(nearest)]), false),
                (false, _) => (identifier(nearest), is_certain && traced.len() == 1),
            },
        )
    }

    /// Follows the variables and outputs of modules, and leaves out constants.
    fn sources(&self, mut pending: Vec<String>) -> Option<BTreeSet<String>> {
        let mut sources = BTreeSet::new();
        for _ in 0..MAX_STEPS {
            let Some(name) = pending.pop() else {
                return Some(sources);
            };
            match self.symbols.get(&name) {
                Some(names) => pending.extend_from_slice(names),
                None => sources.extend((!self.is_constant(&name)).then_some(name)),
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
