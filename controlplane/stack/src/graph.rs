//! The resources that a definition declares, in the order of their dependencies.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::definition::{Definition, Place};
use crate::evaluate::{Evaluator, Reference};
use crate::mixed::{Inventory, Reason, intended_type};
use crate::resource::{Ownership, Resource, Retention};
use crate::template::Template;
use crate::value::{Invalid, invalid, items, text};

#[derive(Debug)]
pub struct Graph {
    pub definition: Definition,
    pub(crate) template: Template,
    pub(crate) place: Place,
    /// Each comes after its dependencies.
    pub(crate) nodes: Vec<Node>,
    /// Of the properties and the outputs.
    pub(crate) references: BTreeSet<Reference>,
    pub(crate) to_bind: BTreeMap<String, Reason>,
}

#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) logical_id: String,
    pub(crate) type_name: String,
    pub(crate) ownership: Ownership,
    /// The properties, with unknown values in place of the references to resources.
    pub(crate) preview: Value,
    pub(crate) depends_on: BTreeSet<String>,
    pub(crate) retention: Retention,
}

impl Graph {
    /// Keeps only the imports and the bindings that the template uses.
    ///
    /// # Errors
    /// Fails if the template cannot be evaluated, or has a cycle. `review` finds the other problems.
    pub fn new(definition: Definition, place: Place) -> Result<Self, Invalid> {
        let template = Template::parse(&definition.template)?;
        let mut graph = Self {
            definition,
            template,
            place,
            nodes: Vec::new(),
            references: BTreeSet::new(),
            to_bind: BTreeMap::new(),
        };
        match graph.build() {
            Ok(()) => Ok(graph),
            Err(error) => Err(invalid!(
                "Template error: {}",
                graph.definition.mask(&error.0)
            )),
        }
    }

    fn build(&mut self) -> Result<(), Invalid> {
        let mut evaluator = Evaluator::new(&self.template, &self.definition, &self.place, None);
        evaluator.check_rules()?;

        let entries = evaluator.enabled("Resources")?;
        let enabled = BTreeSet::from_iter(entries.iter().map(|&(name, _)| name.clone()));
        let inventory = Inventory::new(&self.template, &|name| enabled.contains(name));
        let bound = BTreeSet::from_iter(self.definition.bindings.keys().cloned());
        let inert = inventory.inert();
        self.to_bind = inventory.to_bind(&bound);

        let mut nodes = Vec::new();
        for (name, entry) in entries {
            let ownership = match (bound.contains(name), inert.contains(name)) {
                (true, _) => Ownership::Bound,
                (false, true) => Ownership::Inert,
                (false, false) => Ownership::Managed,
            };
            let mut node = Node::new(&mut evaluator, name, entry, ownership)
                .map_err(|error| error.within(name))?;

            if let Some(missing) = node
                .depends_on
                .iter()
                .find(|name| self.template.entry("Resources", name).is_none())
            {
                return Err(invalid!(
                    "{name}: Unresolved resource dependencies [{missing:.255}]"
                ));
            }
            let references = std::mem::take(&mut evaluator.references);
            node.depends_on
                .extend(references.iter().map(|(target, _)| target.clone()));
            node.depends_on.retain(|target| enabled.contains(target));

            // The properties of a resource in AWS are never evaluated here.
            if self.creates(&node) {
                self.references.extend(references);
            }
            nodes.push(node);
        }

        for (name, output) in evaluator.enabled("Outputs")? {
            let evaluated = evaluator.evaluate(output);
            evaluated.map_err(|error| error.within(name))?;
        }
        self.references.append(&mut evaluator.references);
        if let Some((name, _)) = self
            .references
            .iter()
            .find(|(name, _)| !enabled.contains(name))
        {
            return Err(invalid!(
                "Unresolved resource dependencies [{name}]: its condition is false"
            ));
        }

        let imports = evaluator.imports;
        self.definition
            .imports
            .retain(|name, _| imports.contains(name));
        self.definition.bindings.retain(|name, _| {
            name.split('/')
                .next()
                .is_some_and(|first| enabled.contains(first))
        });
        self.nodes = sorted(nodes)?;
        Ok(())
    }

    pub(crate) fn node(&self, logical_id: &str) -> Option<&Node> {
        self.nodes.iter().find(|node| node.logical_id == logical_id)
    }

    /// Returns whether Roadstead creates the resource. One that lacks its binding does not count.
    pub(crate) fn creates(&self, node: &Node) -> bool {
        node.ownership == Ownership::Managed && !self.to_bind.contains_key(&node.logical_id)
    }

    /// Returns a resource as the template has it.
    pub(crate) fn entry(&self, node: &Node) -> &Value {
        self.template
            .entry("Resources", &node.logical_id)
            .expect("every node is from the template")
    }

    pub(crate) fn evaluator<'a>(
        &'a self,
        resources: &'a BTreeMap<String, Resource>,
    ) -> Evaluator<'a> {
        Evaluator::new(
            &self.template,
            &self.definition,
            &self.place,
            Some(resources),
        )
    }
}

impl Node {
    fn new(
        evaluator: &mut Evaluator<'_>,
        name: &str,
        entry: &Value,
        ownership: Ownership,
    ) -> Result<Self, Invalid> {
        let type_name = entry["Type"].as_str().filter(|name| name.len() <= 255);
        let type_name =
            type_name.ok_or_else(|| invalid!("Type must be a string of at most 255 bytes"))?;

        if ownership == Ownership::Managed
            && crate::types::find(type_name).is_none()
            && let Some(intended) = intended_type(type_name)
        {
            return Err(invalid!(
                "unknown type {type_name}. Did you mean {intended}?"
            ));
        }

        // It may import exports that exist only in AWS.
        let preview = match evaluator.evaluate(&entry["Properties"]) {
            Err(_) if ownership == Ownership::Bound => Value::Null,
            preview => preview?,
        };
        if !(preview.is_object() || preview.is_null()) {
            return Err(invalid!("Properties must be a mapping"));
        }

        let mut policy = |field: &str| -> Result<Option<String>, Invalid> {
            match text(&evaluator.evaluate(&entry[field])?) {
                // Only resources that stay in AWS have snapshots.
                Some(policy) if policy == "Snapshot" && crate::types::find(type_name).is_none() => {
                    Ok(None)
                }
                Some(policy)
                    if !["Delete", "Retain", "RetainExceptOnCreate"].contains(&policy.as_str()) =>
                {
                    Err(invalid!(
                        "{field} must be Delete, Retain or RetainExceptOnCreate"
                    ))
                }
                policy => Ok(policy.filter(|policy| policy != "Delete")),
            }
        };
        let (on_deletion, on_replacement) =
            (policy("DeletionPolicy")?, policy("UpdateReplacePolicy")?);

        Ok(Self {
            logical_id: name.to_owned(),
            type_name: type_name.to_owned(),
            ownership,
            preview: if preview.is_null() {
                json!({})
            } else {
                preview
            },
            depends_on: items(&entry["DependsOn"])
                .iter()
                .map(|name| text(name).unwrap_or_else(|| name.to_string()))
                .collect(),
            retention: Retention {
                on_deletion: on_deletion.is_some(),
                on_failed_creation: on_deletion.is_some_and(|policy| policy == "Retain"),
                on_replacement: on_replacement.is_some(),
            },
        })
    }
}

fn sorted(mut waiting: Vec<Node>) -> Result<Vec<Node>, Invalid> {
    let (mut nodes, mut placed) = (Vec::new(), BTreeSet::new());
    while !waiting.is_empty() {
        let ready;
        (ready, waiting) = waiting
            .into_iter()
            .partition::<Vec<_>, _>(|node| node.depends_on.is_subset(&placed));
        if ready.is_empty() {
            let names = Vec::from_iter(waiting.iter().map(|node| node.logical_id.as_str()));
            return Err(invalid!(
                "Circular dependency between resources: [{}]",
                names.join(", ")
            ));
        }

        placed.extend(ready.iter().map(|node| node.logical_id.clone()));
        nodes.extend(ready);
    }
    Ok(nodes)
}
