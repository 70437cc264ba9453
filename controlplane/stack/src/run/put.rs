//! Creates, updates or replaces one resource.

use serde_json::{Value, json};

use super::Run;
use super::outcome::{Attempt, Inputs};
use crate::change::{Change, Context, SCOPE, Stop};
use crate::graph::Node;
use crate::resource::{Instance, Ownership, Wait, Waiting};
use crate::secrets::{self, MASK};
use crate::types::{self, ResourceType, changed_properties};
use crate::value::{fields, has_unknown, is_same, text};

const MAX_SHOWN_VALUE: usize = 4096;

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
        let is_repeated = resource.waiting.take().is_some();

        // A rollback returns to the resource that was replaced. It may need an update too, for a dependency that was replaced.
        let resource_type =
            types::find(&node.type_name).filter(|_| node.ownership == Ownership::Managed);
        let fits = |instance: &Instance| {
            instance.ownership == node.ownership
                && instance.type_name == node.type_name
                && !resource_type.is_some_and(|resource_type| {
                    resource_type.needs_replacement(&instance.properties, properties)
                })
        };
        let old = match resource.replaced.iter().rposition(fits) {
            Some(index) if !before.as_ref().is_some_and(fits) => {
                Some(resource.replaced.remove(index))
            }
            _ => resource.current.take_if(|current| fits(current)),
        };
        let is_repeated = is_repeated && resource.current.is_none();

        let mut instance = Instance {
            type_name: node.type_name.clone(),
            ownership: node.ownership,
            properties: properties.clone(),
            depends_on: node.depends_on.clone(),
            retention: node.retention,
            created_in: old
                .as_ref()
                .map_or(&self.stack.operation.id, |old| &old.created_in)
                .clone(),
            ..Instance::default()
        };
        let context = Context {
            is_repeated,
            ..self.context(logical_id, inputs)
        };
        let wait = match resource_type {
            Some(resource_type) => self.send(resource_type, context, old.as_ref(), &mut instance),
            None => Ok(describe_unmanaged(&mut instance, context)),
        };
        let wait = match wait {
            Ok(wait) => wait,
            Err(Stop::Call(call)) => return Attempt::Call(call),
            Err(Stop::Failed(failure)) => {
                self.fail(&mut outcome, logical_id, &failure.message, inputs.now);
                return Attempt::Discard(Box::new(outcome));
            }
        };

        // A call that overwrites its resource has left nothing to clean up.
        let replaced = resource.current.take().filter(|replaced| {
            (&replaced.id, replaced.attributes.get(SCOPE))
                != (&instance.id, instance.attributes.get(SCOPE))
        });
        resource.replaced.extend(replaced);
        outcome.summary = Some(self.summary(node, before.as_ref(), &instance, old.is_none()));
        resource.current = Some(instance);
        resource.waiting = wait.map(|wait| Waiting {
            wait,
            since: inputs.now,
            operation: self.stack.operation.id.clone(),
            reported: None,
        });

        let (status, reason) = match (resource.waiting.is_some(), node.ownership) {
            (true, _) => (begun, Some("Waiting for the resource to become ready")),
            (false, Ownership::Managed) => (complete, None),
            (false, Ownership::Inert) => (complete, Some("Stored without effect")),
            (false, Ownership::Bound) => (complete, Some("Bound to an existing resource")),
        };
        *self.edit(&mut outcome, logical_id) = resource;
        self.note(&mut outcome, logical_id, status, reason, inputs.now);
        Attempt::Done(Box::new(outcome))
    }

    /// Makes the calls, and fills in the instance's ID and attributes.
    fn send(
        &self,
        resource_type: &ResourceType,
        context: Context<'_>,
        old: Option<&Instance>,
        instance: &mut Instance,
    ) -> Result<Option<Wait>, Stop> {
        if let Some(old) =
            old.filter(|old| !context.is_repeated && is_same(&old.properties, &instance.properties))
        {
            *instance = Instance {
                deletion: None,
                undeletable: None,
                ..old.clone()
            };
            return Ok(None);
        }

        let mut change = Change::new(context, instance.properties.clone(), old);
        change
            .secrets
            .extend(self.hidden_parameters(&instance.properties));
        let mut calls = || {
            // A nested stack resolves its own references, so that its parameters do not show them.
            if resource_type.name != types::NESTED_STACK {
                change.resolve(old)?;
            }
            instance.resolved =
                Some(change.new.clone()).filter(|resolved| *resolved != instance.properties);
            resource_type.put(&mut change)
        };
        if let Err(mut stop) = calls() {
            if let Stop::Failed(failure) = &mut stop {
                failure.message = secrets::mask(&failure.message, &change.secrets);
            }
            return Err(stop);
        }

        change.secrets.sort();
        change.secrets.dedup();
        (instance.id, instance.attributes, instance.secrets) =
            (change.id, change.attributes, change.secrets);
        Ok(change.wait)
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
        is_replaced: bool,
    ) -> Value {
        let mut summary = json!({"Action": "Add", "LogicalResourceId": node.logical_id, "ResourceType": node.type_name});
        let Some(before) = before else {
            return summary;
        };

        // A function may have encoded a secret, so masking its text is not enough.
        let is_hidden =
            !(before.secrets.is_empty() && self.graph().definition.secrets().is_empty());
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

        let details = changed_properties(&before.properties, &after.properties).map(|name| {
            let is_fixed = types::find(&node.type_name).is_some_and(|resource_type| resource_type.is_fixed(name));
            let is_dynamic = has_unknown(&node.preview[name]);
            json!({
                "Target": {
                    "Attribute": "Properties",
                    "Name": name,
                    "Path": format!("/Properties/{name}"),
                    "RequiresRecreation": if is_fixed { "Always" } else { "Never" },
                    "BeforeValue": show(&before.properties[name]),
                    "AfterValue": if is_dynamic { Some("{{changeSet:KNOWN_AFTER_APPLY}}".to_owned()) } else { show(&after.properties[name]) },
                },
                "Evaluation": "Static",
                "ChangeSource": "DirectModification",
            })
        });

        summary["Action"] = "Modify".into();
        summary["PhysicalResourceId"] = self.mask_id(&before.id).into();
        summary["Replacement"] = if is_replaced { "True" } else { "False" }.into();
        summary["Scope"] = json!(["Properties"]);
        summary["Details"] = details.collect();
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
            let is_kept = instance.retention.on_deletion || instance.ownership == Ownership::Bound;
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

/// Fills in the ID and the attributes of a resource that needs no call.
fn describe_unmanaged(instance: &mut Instance, context: Context<'_>) -> Option<Wait> {
    if instance.ownership == Ownership::Bound {
        instance.id = text(&instance.properties["Ref"]).unwrap_or_default();
        instance.attributes = fields(&instance.properties["Attributes"])
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        return None;
    }

    let (place, name) = (context.place, context.logical_id);
    let name = format!("{:.24}-{name:.24}-{}", place.stack_name, context.nonce);
    let (id, arn) = if instance.type_name == "AWS::SNS::Topic" {
        let arn = format!("arn:aws:sns:{}:{}:{name}", place.region, place.account);
        (arn.clone(), arn)
    } else {
        (
            name.clone(),
            format!(
                "arn:aws:lambda:{}:{}:function:{name}",
                place.region, place.account
            ),
        )
    };
    instance.id = id;
    instance.attributes.insert("Arn".to_owned(), arn.into());
    None
}
