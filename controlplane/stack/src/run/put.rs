//! Creates, updates or replaces one resource.

use std::collections::BTreeMap;

use roadstead_core::Timestamp;
use roadstead_core::state::document::stack::Status;
use serde_json::{Value, json};

use super::Run;
use super::outcome::{Attempt, Inputs};
use crate::change::{Change, Progress, Stop, reads_parameters};
use crate::graph::Node;
use crate::resource::{Instance, Ownership, Resource, Undo};
use crate::secrets::{self, MASK};
use crate::types::{self, NESTED_STACK, changed_properties, is_same_resource};
use crate::value::{fields, has_unknown, text};

const MAX_SHOWN_VALUE: usize = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Effect {
    /// The template's text may differ, but the values do not.
    Unchanged,
    Changed,
    Replaced,
}

impl Run {
    pub(super) fn put(&self, logical_id: &str, properties: &Value, inputs: Inputs<'_>) -> Attempt {
        let node = self
            .graph()
            .node(logical_id)
            .expect("the step is from this graph");
        let (mut outcome, [begun, complete, _]) = (self.outcome(), self.statuses(logical_id));
        self.note(&mut outcome, logical_id, begun, None, inputs.now);

        let mut resource = self.edit(&mut outcome, logical_id).clone();
        let before = resource.current.clone();
        let mut change = Change::new(self.context(logical_id, inputs), properties.clone());
        change.secrets = self.hidden_parameters(properties);

        let effect = match self.converge(node, &mut resource, &mut change, inputs.now) {
            Ok(effect) => effect,
            Err(Stop::Call(call)) => return Attempt::Call(call),
            Err(Stop::Failed(failure)) => {
                let cause = secrets::mask(&failure.message, &change.secrets);
                self.fail(&mut outcome, logical_id, &cause, inputs.now);
                return Attempt::Discard(Box::new(outcome));
            }
        };

        let (status, reason) = match (resource.waiting.is_some(), node.ownership) {
            (true, _) => (begun, Some("Waiting for the resource to become ready")),
            (false, Ownership::Managed) => (complete, None),
            (false, Ownership::Inert) => (complete, Some("Stored without effect")),
            (false, Ownership::Bound) => (complete, Some("Bound to an existing resource")),
        };
        outcome.summary = resource
            .current
            .as_ref()
            .filter(|_| effect != Effect::Unchanged)
            .map(|after| self.summary(node, before.as_ref(), after, effect));
        *self.edit(&mut outcome, logical_id) = resource;

        if effect == Effect::Unchanged {
            outcome.events.clear();
        } else {
            self.note(&mut outcome, logical_id, status, reason, inputs.now);
        }
        Attempt::Done(Box::new(outcome))
    }

    /// Returns whether a resource needs a step although its properties have the same text as before.
    pub(super) fn may_be_stale(&self, resource: &Resource, current: &Instance) -> bool {
        if self.is_rollback() {
            return self.undo_of(resource).is_some_and(|undo| !undo.is_applied);
        }

        // A nested stack can read parameters in its own template.
        self.stack.status == Status::UpdateInProgress
            && resource.waiting.is_none()
            && current.checked_in != self.stack.operation.id
            && (current.type_name == NESTED_STACK || reads_parameters(&current.properties))
    }

    /// Returns the record that belongs to this update or to its rollback. Updates that fail without a rollback share one.
    fn undo_of<'a>(&self, resource: &'a Resource) -> Option<&'a Undo> {
        resource.undo.as_ref().filter(|undo| {
            if self.is_rollback() {
                self.stack.definition.as_ref() == Some(&undo.definition)
            } else {
                self.stack.previous.as_ref() == Some(&undo.definition) && !undo.is_applied
            }
        })
    }

    /// Makes the calls, and records their result in `resource`.
    fn converge(
        &self,
        node: &Node,
        resource: &mut Resource,
        change: &mut Change<'_>,
        now: Timestamp,
    ) -> Progress<Effect> {
        let operation = &self.stack.operation.id;
        let resource_type =
            types::find(&node.type_name).filter(|_| node.ownership == Ownership::Managed);
        let undo = self.undo_of(resource).cloned().or_else(|| {
            Some(Undo {
                definition: self.stack.previous.clone()?,
                original: resource.current.clone()?,
                overwritten: BTreeMap::new(),
                is_applied: false,
            })
        });
        let mut instance = Instance {
            type_name: node.type_name.clone(),
            ownership: node.ownership,
            properties: change.new.clone(),
            depends_on: node.depends_on.clone(),
            retention: node.retention,
            created_in: operation.clone(),
            checked_in: operation.clone(),
            ..Instance::default()
        };

        // A nested stack resolves its own references, so that its parameters do not show them.
        let is_nested = node.type_name == NESTED_STACK;
        if resource_type.is_some() && !is_nested {
            instance.parameters = change.resolve(match &undo {
                Some(undo) if self.is_rollback() => Some(&undo.original),
                _ => resource.current.as_ref(),
            })?;
            instance.resolved = Some(change.new.clone()).filter(|new| *new != instance.properties);
        }

        let old = take_updatable(resource, &instance);
        let displaced = resource.current.take();
        change.context.is_repeated = resource.waiting.is_some() && displaced.is_none();
        if let Some(old) = &old {
            change.start_from(old);
            instance.created_in.clone_from(&old.created_in);
        }
        if let Some(undo) = &undo {
            change.overwritten.clone_from(&undo.overwritten);
        }

        let needs_calls = old.is_none()
            || change.context.is_repeated
            || !changed_properties(&node.type_name, &change.old, &change.new).is_empty();
        match resource_type {
            Some(resource_type) if needs_calls || is_nested => resource_type.put(change)?,
            None if needs_calls => describe_unmanaged(node, change),
            _ => {}
        }

        change.secrets.sort();
        change.secrets.dedup();
        instance.id.clone_from(&change.id);
        instance.attributes.clone_from(&change.attributes);
        instance.secrets.clone_from(&change.secrets);

        // A call that overwrites its resource has left nothing to clean up.
        let replaced = displaced.filter(|displaced| !is_same_resource(displaced, &instance));
        let effect = match &replaced {
            Some(_) => Effect::Replaced,
            None if needs_calls || change.wait.is_some() => Effect::Changed,
            None => Effect::Unchanged,
        };

        resource.replaced.extend(replaced);
        resource.current = Some(instance);
        // Either template can keep a replaced instance.
        for replaced in &mut resource.replaced {
            replaced.retention.on_replacement |= node.retention.on_replacement;
        }
        resource.waiting = change.wait.take().map(|wait| self.waiting(wait, now));
        resource.undo = undo.map(|undo| Undo {
            overwritten: change.overwritten.clone(),
            is_applied: self.is_rollback(),
            ..undo
        });
        Ok(effect)
    }

    /// Returns the `NoEcho` values in a resource's properties. They must stay hidden after the parameter has changed.
    fn hidden_parameters(&self, properties: &Value) -> Vec<String> {
        let mut secrets = self.graph().definition.secrets();
        secrets.retain(|secret| {
            crate::value::strings(properties).any(|text| text.contains(secret.as_str()))
        });
        secrets
    }

    /// Describes a change as `DescribeChangeSet` does.
    fn summary(
        &self,
        node: &Node,
        before: Option<&Instance>,
        after: &Instance,
        effect: Effect,
    ) -> Value {
        let mut summary = json!({"Action": "Add", "LogicalResourceId": node.logical_id, "ResourceType": node.type_name});
        let Some(before) = before else {
            return summary;
        };

        // A function may have encoded a secret, so masking its text is not enough.
        let is_hidden = !(before.secrets.is_empty()
            && after.secrets.is_empty()
            && self.graph().definition.secrets().is_empty());
        let show = |value: &Value| {
            let shown = text(value).unwrap_or_else(|| value.to_string());
            (!value.is_null()).then(|| {
                if is_hidden {
                    MASK.to_owned()
                } else {
                    format!("{shown:.MAX_SHOWN_VALUE$}")
                }
            })
        };

        let (old, new) = (before.sent(), after.sent());
        let replacing =
            types::find(&node.type_name).map_or(Vec::new(), |found| found.replacing(old, new));
        let details = changed_properties(&node.type_name, old, new).into_iter().map(|name| {
            let is_dynamic = has_unknown(&node.preview[name]);
            json!({
                "Target": {
                    "Attribute": "Properties",
                    "Name": name,
                    "Path": format!("/Properties/{name}"),
                    "RequiresRecreation": if replacing.contains(&name) { "Always" } else { "Never" },
                    "BeforeValue": show(&old[name]),
                    "AfterValue": if is_dynamic { Some("{{changeSet:KNOWN_AFTER_APPLY}}".to_owned()) } else { show(&new[name]) },
                },
                "Evaluation": "Static",
                "ChangeSource": "DirectModification",
            })
        });

        summary["Action"] = "Modify".into();
        summary["PhysicalResourceId"] = self.mask_id(&before.id).into();
        summary["Replacement"] = "False".into();
        summary["Scope"] = json!(["Properties"]);
        summary["Details"] = details.collect();

        if effect == Effect::Replaced {
            let is_kept = before.retention.on_replacement
                || after.retention.on_replacement
                || before.ownership == Ownership::Bound;
            summary["Replacement"] = "True".into();
            summary["PolicyAction"] = if is_kept {
                "ReplaceAndRetain"
            } else {
                "ReplaceAndDelete"
            }
            .into();
        }
        summary
    }

    /// Describes the resources that the definition no longer has, as `DescribeChangeSet` does.
    #[must_use]
    pub fn removals(&self) -> Vec<Value> {
        let removed = self
            .resources
            .iter()
            .filter(|(name, _)| self.graph().node(name).is_none());
        let removed =
            removed.filter_map(|(name, resource)| Some((name, resource.current.as_ref()?)));
        let describe = |(name, instance): (&String, &Instance)| {
            let is_kept = instance.retention.on_deletion
                || instance.ownership == Ownership::Bound
                || self.other_owner(name, instance).is_some();
            json!({
                "Action": "Remove",
                "PolicyAction": if is_kept { "Retain" } else { "Delete" },
                "LogicalResourceId": name,
                "PhysicalResourceId": self.mask_id(&instance.id),
                "ResourceType": instance.type_name,
            })
        };
        removed.map(describe).collect()
    }
}

/// Takes the instance that can become `wanted` without a replacement. A rollback thereby returns to the one that was replaced.
fn take_updatable(resource: &mut Resource, wanted: &Instance) -> Option<Instance> {
    let resource_type =
        types::find(&wanted.type_name).filter(|_| wanted.ownership == Ownership::Managed);
    let fits = |instance: &Instance| {
        (instance.ownership, &instance.type_name) == (wanted.ownership, &wanted.type_name)
            && resource_type
                .is_none_or(|found| found.replacing(instance.sent(), wanted.sent()).is_empty())
    };

    // The original has the data, so it comes before a replacement from this operation.
    let keeps_current = resource
        .current
        .as_ref()
        .is_some_and(|current| fits(current) && current.created_in != wanted.created_in);
    match resource.replaced.iter().rposition(fits) {
        Some(index) if !keeps_current => Some(resource.replaced.remove(index)),
        _ => resource.current.take_if(|current| fits(current)),
    }
}

/// Fills in the ID and the attributes of a resource that needs no call.
fn describe_unmanaged(node: &Node, change: &mut Change<'_>) {
    if node.ownership == Ownership::Bound {
        change.id = change.text("Ref");
        change.attributes = fields(&change.new["Attributes"])
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        return;
    }

    let (stack, name) = (&change.context.place.stack_name, &node.logical_id);
    let name = format!("{stack:.24}-{name:.24}-{}", change.context.nonce);
    if node.type_name == "AWS::SNS::Topic" {
        change.id = change.arn("sns", &name);
        change.set("Arn", change.id.clone());
    } else {
        change.set("Arn", change.arn("lambda", &format!("function:{name}")));
        change.id = name;
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::{Instance, Resource, take_updatable};

    fn key(id: &str, created_in: &str, properties: Value) -> Instance {
        Instance {
            type_name: "AWS::KMS::Key".to_owned(),
            id: id.to_owned(),
            created_in: created_in.to_owned(),
            properties,
            ..Instance::default()
        }
    }

    /// Version 0.5.0 replaced a key for this change, and can have stored the stack before the rollback.
    #[test]
    fn a_rollback_returns_to_the_original_although_its_replacement_fits() {
        let spelled = json!({"KeySpec": "SYMMETRIC_DEFAULT"});
        let resource = Resource {
            current: Some(key("replacement", "update", spelled)),
            replaced: vec![key("original", "creation", json!({}))],
            ..Resource::default()
        };

        for (operation, expected) in [("update", "original"), ("later", "replacement")] {
            let taken = take_updatable(&mut resource.clone(), &key("", operation, json!({})));
            assert_eq!(taken.unwrap().id, expected);
        }
    }
}
