//! The API calls that create, update or delete one resource.
//!
//! A resource type is a plain function that makes calls. A call whose response is not known yet stops the function with
//! [`Stop::Call`]. The server makes the call, and runs the function again with one more response.

mod calls;
mod dynamic;
mod request;

use std::collections::BTreeMap;
use std::ops::Index;

use roadstead_wire::{ErrorKind, Fault};
use serde::Serialize;
use serde_json::{Value, json};

use crate::definition::Place;
use crate::resource::{Instance, Resource, Wait};
use crate::value::{at, flag, is_same, items, text};
pub(crate) use dynamic::reads_parameters;
pub(crate) use request::{Fields, filter, json_text};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub action: &'static str,
    pub input: Value,
}

pub type Response = Result<Value, Fault>;

#[derive(Debug)]
pub(crate) enum Stop {
    Call(Call),
    Failed(Fault),
}

pub(crate) type Progress<T = ()> = Result<T, Stop>;

pub(crate) fn failure(message: impl Into<String>) -> Stop {
    Stop::Failed(Fault::new("InvalidRequest", message))
}

/// Turns an error of this kind into a null response.
pub(crate) fn tolerate(kind: ErrorKind, result: Progress<Value>) -> Progress<Value> {
    match result {
        Err(Stop::Failed(failure)) if failure.kind == kind => Ok(Value::Null),
        other => other,
    }
}

/// The circumstances of a change.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) place: &'a Place,
    pub(crate) logical_id: &'a str,
    pub(crate) resources: &'a BTreeMap<String, Resource>,
    pub(crate) capabilities: &'a [String],
    /// Random, for generated names and tokens.
    pub(crate) nonce: &'a str,
    pub(crate) is_rollback: bool,
    /// The resource never became ready, so the change is made again.
    pub(crate) is_repeated: bool,
    pub(crate) responses: &'a [Response],
}

/// `change["Port"]` is the new value of a property, or else its default. The name can be a path such as `DnsConfig.NamespaceId`.
#[derive(Debug)]
pub(crate) struct Change<'a> {
    pub(crate) context: Context<'a>,
    /// The properties that the template sets. In a deletion, the resource's last properties.
    pub(crate) new: Value,
    /// Null in a creation.
    pub(crate) old: Value,
    pub(crate) defaults: Value,
    pub(crate) id: String,
    pub(crate) attributes: BTreeMap<String, Value>,
    /// See [`Self::overwrite`].
    pub(crate) overwritten: BTreeMap<String, Value>,
    pub(crate) wait: Option<Wait>,
    /// The secrets that the change has read, which its errors must not show.
    pub(crate) secrets: Vec<String>,
    calls: usize,
}

impl Index<&str> for Change<'_> {
    type Output = Value;

    fn index(&self, property: &str) -> &Value {
        value_of(&self.new, &self.defaults, property)
    }
}

impl<'a> Change<'a> {
    /// Begins a creation.
    pub(crate) fn new(context: Context<'a>, new: Value) -> Self {
        Self {
            context,
            new,
            old: Value::Null,
            defaults: Value::Null,
            id: String::new(),
            attributes: BTreeMap::new(),
            overwritten: BTreeMap::new(),
            wait: None,
            secrets: Vec::new(),
            calls: 0,
        }
    }

    /// Turns the creation into a change of an existing resource.
    pub(crate) fn start_from(&mut self, old: &Instance) {
        self.old.clone_from(old.sent());
        self.id.clone_from(&old.id);
        self.attributes.clone_from(&old.attributes);
        self.secrets.extend_from_slice(&old.secrets);
    }

    pub(crate) fn is_new(&self) -> bool {
        self.old.is_null()
    }

    /// Returns whether the template sets the property.
    pub(crate) fn has(&self, property: &str) -> bool {
        is_set(&self.new, property)
    }

    /// Returns an empty string for a property without a value.
    pub(crate) fn text(&self, property: &str) -> String {
        text(&self[property]).unwrap_or_default()
    }

    /// Returns a request with these properties. An update must send the default of a property that the template has removed.
    pub(crate) fn values(&self, properties: &[&str]) -> Value {
        let values = properties.iter().map(|name| (*name, self[*name].clone()));
        values.collect()
    }

    /// Returns whether any of these properties must be sent. In a creation, that is whether one differs from its default.
    pub(crate) fn changed(&self, properties: &[&str]) -> bool {
        let is_retry = self.context.is_repeated && !self.context.is_rollback;
        properties.iter().any(|property| {
            differs(&self.old, &self.new, &self.defaults, property)
                || (is_retry && self.has(property))
        })
    }

    /// Like [`Self::changed`], but false in a creation.
    pub(crate) fn updated(&self, properties: &[&str]) -> bool {
        !self.is_new() && self.changed(properties)
    }

    /// Returns the value to send for a property that also changes outside the stack, or null to keep its `live` value.
    ///
    /// An update records the live value that it overwrites, and its rollback gets that value instead of the previous template's.
    pub(crate) fn overwrite(&mut self, property: &str, live: &Value) -> Value {
        let recorded = self.overwritten.get(property).cloned();
        let is_changed = match &recorded {
            Some(original) if self.context.is_rollback => return original.clone(),
            // A retry repeats only what the first attempt has sent.
            Some(Value::Null) => differs(&self.old, &self.new, &self.defaults, property),
            _ => self.changed(&[property]),
        };

        let is_sent = is_changed && self.has(property);
        let (original, value) = if is_sent {
            (live.clone(), self[property].clone())
        } else {
            (Value::Null, Value::Null)
        };
        if recorded.is_none_or(|recorded| recorded.is_null()) {
            self.overwritten.insert(property.to_owned(), original);
        }
        value
    }

    /// Returns the resources of the stack's other logical IDs. A change must not remove a rule or a policy that one of them declares.
    pub(crate) fn others(&self) -> impl Iterator<Item = &'a Instance> + use<'a> {
        let (resources, own) = (self.context.resources, self.context.logical_id);
        resources
            .iter()
            .filter(move |(name, _)| name.as_str() != own)
            .filter_map(|(_, resource)| resource.current.as_ref())
    }

    /// Returns the items that a list has lost and gained.
    pub(crate) fn difference(&self, property: &str) -> (Vec<Value>, Vec<Value>) {
        let (old, new) = (
            items(at(&self.old, property)),
            items(at(&self.new, property)),
        );
        (without(old, new), without(new, old))
    }

    /// Returns the values of the field `key` that no item of a list has any longer.
    pub(crate) fn removed_keys(&self, property: &str, key: &str) -> Vec<Value> {
        let [old, new] = [&self.old, &self.new].map(|properties| {
            let list = items(&properties[property]).iter();
            Vec::from_iter(list.map(|item| at(item, key).clone()))
        });
        without(&old, &new)
    }

    pub(crate) fn take_id(&mut self, response: &Value, path: &str) -> Progress {
        self.id = text(at(response, path))
            .ok_or_else(|| failure(format!("the response has no {path}")))?;
        Ok(())
    }

    /// Builds an ID for a resource that has none of its own.
    pub(crate) fn join_id(&mut self, properties: &[&str]) {
        let parts = properties.iter().filter(|property| self.has(property));
        self.id = Vec::from_iter(parts.map(|property| self.text(property))).join("|");
    }

    /// Stores an attribute, unless the value is null.
    pub(crate) fn set(&mut self, attribute: &str, value: impl Serialize) {
        let value = json!(value);
        if !value.is_null() {
            self.attributes.insert(attribute.to_owned(), value);
        }
    }

    pub(crate) fn attribute(&self, name: &str) -> &Value {
        self.attributes.get(name).unwrap_or(&Value::Null)
    }

    /// Gives the property a generated name unless it is set. The name is also the resource's first ID.
    pub(crate) fn name(&mut self, property: &str, max_length: usize) {
        let Context {
            place,
            logical_id,
            nonce,
            ..
        } = self.context;
        if !self.has(property) {
            let room = max_length - nonce.len() - 2;
            let stack_length = room.saturating_sub(logical_id.len()).max(room / 2);
            let stack = format!("{:.stack_length$}", place.stack_name);
            let stack = stack.trim_end_matches('-');
            let generated = format!("{stack}-{logical_id:.0$}-{nonce}", room - stack.len());

            let name = self
                .attributes
                .entry(GENERATED_NAME.to_owned())
                .or_insert_with(|| generated.into());
            self.new[property] = name.clone();
            if !self.is_new() {
                self.old[property] = self.new[property].clone();
            }
        }
        if self.is_new() {
            self.id = self.text(property);
        }
    }

    pub(crate) fn arn(&self, service: &str, resource: &str) -> String {
        let Place {
            region, account, ..
        } = self.context.place;
        format!("arn:aws:{service}:{region}:{account}:{resource}")
    }
}

/// An attribute that templates cannot read.
pub(crate) const GENERATED_NAME: &str = "generated name";

/// An empty string or list counts as absent. An empty mapping can choose an option, as `GenerateSecretString: {}` does.
pub(crate) fn is_set(properties: &Value, property: &str) -> bool {
    match at(properties, property) {
        Value::Null => false,
        Value::Bool(_) | Value::Number(_) | Value::Object(_) => true,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
    }
}

fn value_of<'a>(properties: &'a Value, defaults: &'a Value, property: &str) -> &'a Value {
    if is_set(properties, property) {
        at(properties, property)
    } else {
        &defaults[property]
    }
}

/// Compares the values that a property has in effect.
pub(crate) fn differs(old: &Value, new: &Value, defaults: &Value, property: &str) -> bool {
    let [old, new] = [old, new].map(|properties| value_of(properties, defaults, property));
    if defaults[property].is_boolean() {
        return flag(old) != flag(new);
    }
    !is_same(old, new)
}

/// Returns the distinct items of `list` that `other` lacks.
pub(crate) fn without(list: &[Value], other: &[Value]) -> Vec<Value> {
    let mut seen = std::collections::BTreeSet::from_iter(other.iter().map(Value::to_string));
    list.iter()
        .filter(|item| seen.insert(item.to_string()))
        .cloned()
        .collect()
}
