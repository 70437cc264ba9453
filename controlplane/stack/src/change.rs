//! The API calls that create, update or delete one resource.
//!
//! A resource type is a plain function that makes calls. A call whose response is not known yet stops the function with
//! [`Stop::Call`]. The server makes the call, and runs the function again with one more response.
//!
//! A request is written as a list of fields, separated by spaces:
//!
//! | Field | Value |
//! |---|---|
//! | `Port` | The property `Port`, if it is set |
//! | `Name=Rule.Name` | Another property. Both sides can be paths. |
//! | `Port\|80` | The property, or else a default |
//! | `Policy=~PolicyDocument` | The property as JSON text |
//! | `VpcId=$`, `Arn=$Arn` | The resource's ID, or one of its attributes |
//! | `Overwrite='true` | A constant |
//! | `Ids[]=$` | A list of one |
//! | `*`, `-Tags` | All properties; removes one again |

mod dynamic;
mod request;

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::definition::Place;
use crate::limits::MAX_CALLS;
use crate::resource::{Instance, Wait};
use crate::value::{at, is_same, items, text};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub action: &'static str,
    pub input: Value,
}

/// An error of the API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    pub code: String,
    pub message: String,
}

pub type Response = Result<Value, Failure>;

#[derive(Debug)]
pub(crate) enum Stop {
    Call(Call),
    Failed(Failure),
}

pub(crate) type Progress<T = ()> = Result<T, Stop>;

impl Failure {
    pub(crate) fn is_not_found(&self) -> bool {
        ["NotFound", "NoSuch", "NotActive", "Nonexistent"]
            .iter()
            .any(|part| self.code.contains(part))
    }

    /// Returns whether a deletion may succeed once other resources have gone.
    pub(crate) fn is_in_use(&self) -> bool {
        [
            "DependencyViolation",
            "InUse",
            "ClusterContains",
            "AssociatedItem",
        ]
        .iter()
        .any(|part| self.code.contains(part))
    }
}

pub(crate) fn failure(message: impl Into<String>) -> Stop {
    Stop::Failed(Failure {
        code: "InvalidRequest".to_owned(),
        message: message.into(),
    })
}

/// Turns the error for a missing resource into a null response.
pub(crate) fn unless_missing(result: Progress<Value>) -> Progress<Value> {
    match result {
        Err(Stop::Failed(failure)) if failure.is_not_found() => Ok(Value::Null),
        other => other,
    }
}

/// The circumstances of a change.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) place: &'a Place,
    pub(crate) logical_id: &'a str,
    pub(crate) capabilities: &'a [String],
    /// Random, for generated names and tokens.
    pub(crate) nonce: &'a str,
    pub(crate) is_rollback: bool,
    /// The resource never became ready, so all of its properties are sent again.
    pub(crate) is_repeated: bool,
    pub(crate) responses: &'a [Response],
}

#[derive(Debug)]
pub(crate) struct Change<'a> {
    pub(crate) context: Context<'a>,
    /// In a deletion, the resource's last properties.
    pub(crate) new: Value,
    /// Null in a creation.
    pub(crate) old: Value,
    pub(crate) id: String,
    pub(crate) attributes: BTreeMap<String, Value>,
    pub(crate) wait: Option<Wait>,
    /// The secrets that the change has read, which its errors must not show.
    pub(crate) secrets: Vec<String>,
    calls: usize,
}

impl<'a> Change<'a> {
    pub(crate) fn new(context: Context<'a>, new: Value, old: Option<&Instance>) -> Self {
        Self {
            context,
            new,
            old: old.map_or(Value::Null, |old| old.sent().clone()),
            id: old.map(|old| old.id.clone()).unwrap_or_default(),
            attributes: old.map(|old| old.attributes.clone()).unwrap_or_default(),
            wait: None,
            secrets: old.map(|old| old.secrets.clone()).unwrap_or_default(),
            calls: 0,
        }
    }

    pub(crate) fn is_new(&self) -> bool {
        self.old.is_null()
    }

    pub(crate) fn has(&self, property: &str) -> bool {
        !at(&self.new, property).is_null()
    }

    /// Returns an empty string for a property that is not set.
    pub(crate) fn text(&self, property: &str) -> String {
        text(at(&self.new, property)).unwrap_or_default()
    }

    /// Returns whether any of these properties differs. In a creation, that is whether one is set.
    pub(crate) fn changed(&self, properties: &str) -> bool {
        properties.split_whitespace().any(|property| {
            !is_same(at(&self.old, property), at(&self.new, property))
                || (self.context.is_repeated && self.has(property))
        })
    }

    /// Like [`Self::changed`], but false in a creation.
    pub(crate) fn updated(&self, properties: &str) -> bool {
        !self.is_new() && self.changed(properties)
    }

    /// Returns the items that a list has lost and gained.
    pub(crate) fn difference(&self, property: &str) -> (Vec<Value>, Vec<Value>) {
        let (old, new) = (
            items(at(&self.old, property)),
            items(at(&self.new, property)),
        );
        (without(old, new), without(new, old))
    }

    pub(crate) fn call(&mut self, action: &'static str, fields: &str) -> Progress<Value> {
        self.call_with(action, fields, Value::Null)
    }

    /// `extra` has more fields, which replace those of the same name.
    pub(crate) fn call_with(
        &mut self,
        action: &'static str,
        fields: &str,
        extra: Value,
    ) -> Progress<Value> {
        self.calls += 1;
        if self.calls > MAX_CALLS {
            return Err(failure(format!(
                "the resource needs more than {MAX_CALLS} calls"
            )));
        }
        if let Some(response) = self.context.responses.get(self.calls - 1) {
            return response.clone().map_err(Stop::Failed);
        }

        let mut input = self.request(fields, &self.new);
        if let (Some(input), Value::Object(extra)) = (input.as_object_mut(), extra) {
            input.extend(extra);
        }
        Err(Stop::Call(Call { action, input }))
    }

    /// Makes a call whose response is not needed.
    pub(crate) fn send(&mut self, action: &'static str, fields: &str) -> Progress {
        self.call(action, fields).map(drop)
    }

    /// Makes a call if one of the properties has changed.
    pub(crate) fn sync(
        &mut self,
        properties: &str,
        action: &'static str,
        fields: &str,
    ) -> Progress {
        if self.changed(properties) {
            self.send(action, fields)
        } else {
            Ok(())
        }
    }

    /// Like [`Self::sync`], for a property that has its own call for removal.
    pub(crate) fn put_or_remove(
        &mut self,
        property: &str,
        put: (&'static str, &str),
        remove: (&'static str, &str),
    ) -> Progress {
        let (action, fields) = if self.has(property) { put } else { remove };
        self.sync(property, action, fields)
    }

    /// In a creation, makes the call and takes the ID from its response. Returns the response, or else null.
    pub(crate) fn create(
        &mut self,
        action: &'static str,
        fields: &str,
        id: &str,
    ) -> Progress<Value> {
        if !self.is_new() {
            return Ok(Value::Null);
        }
        let response = self.call(action, fields)?;
        self.take_id(&response, id)?;
        Ok(response)
    }

    pub(crate) fn take_id(&mut self, response: &Value, path: &str) -> Progress {
        self.id = text(at(response, path))
            .ok_or_else(|| failure(format!("the response has no {path}")))?;
        Ok(())
    }

    /// Stores attributes from a response, given as `Name=path`.
    pub(crate) fn keep(&mut self, response: &Value, attributes: &str) {
        for (name, path) in attributes
            .split_whitespace()
            .filter_map(|pair| pair.split_once('='))
        {
            if !at(response, path).is_null() {
                self.set(name, at(response, path).clone());
            }
        }
    }

    pub(crate) fn set(&mut self, attribute: &str, value: impl Into<Value>) {
        self.attributes.insert(attribute.to_owned(), value.into());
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

    /// Fails if the resource exists. Some calls would take it over, and a rollback would then delete it.
    pub(crate) fn require_absent(
        &mut self,
        action: &'static str,
        fields: &str,
        path: &str,
    ) -> Progress {
        if !self.is_new() {
            return Ok(());
        }
        let response = unless_missing(self.call(action, fields))?;
        let found = at(&response, path);
        if found.is_null() || found == "INACTIVE" {
            return Ok(());
        }
        Err(failure(format!(
            "{} already exists. A stack cannot take over a resource, or replace one without changing its name.",
            self.id
        )))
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
/// Another one, which tells two resources with the same ID apart.
pub(crate) const SCOPE: &str = "scope of the ID";

/// Returns the distinct items of `list` that `other` lacks.
pub(crate) fn without(list: &[Value], other: &[Value]) -> Vec<Value> {
    let mut seen = std::collections::BTreeSet::from_iter(other.iter().map(Value::to_string));
    list.iter()
        .filter(|item| seen.insert(item.to_string()))
        .cloned()
        .collect()
}

/// Returns EC2's `Filter` field.
pub(crate) fn filter(pairs: &[(&str, &str)]) -> Value {
    let filters = pairs
        .iter()
        .map(|(name, value)| json!({"Name": name, "Value": [value]}));
    json!({"Filter": Vec::from_iter(filters)})
}
