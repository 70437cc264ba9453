//! Makes the calls of a change, and the sequences that many resource types share.

use roadstead_wire::ErrorKind;
use serde_json::{Value, json};

use super::{Call, Change, Fields, Progress, Stop, failure, json_text, tolerate};
use crate::limits::MAX_CALLS;
use crate::value::at;

impl Change<'_> {
    pub(crate) fn call(&mut self, action: &'static str, mut input: Value) -> Progress<Value> {
        self.calls += 1;
        if self.calls > MAX_CALLS {
            return Err(failure(format!(
                "the resource needs more than {MAX_CALLS} calls"
            )));
        }
        if let Some(response) = self.context.responses.get(self.calls - 1) {
            return response.clone().map_err(Stop::Failed);
        }

        if let Some(fields) = input.as_object_mut() {
            fields.retain(|_, value| !value.is_null());
        }
        Err(Stop::Call(Call { action, input }))
    }

    /// Makes a call whose response is not needed.
    pub(crate) fn send(&mut self, action: &'static str, input: Value) -> Progress {
        self.call(action, input).map(drop)
    }

    /// Makes a call whose only field is the resource's ID.
    pub(crate) fn send_id(&mut self, action: &'static str, field: &str) -> Progress {
        self.send(action, json!({field: self.id}))
    }

    /// Like [`Self::send_id`], for a call that takes a list of IDs.
    pub(crate) fn send_ids(&mut self, action: &'static str, field: &str) -> Progress {
        self.send(action, json!({field: [self.id]}))
    }

    /// Sends a list in `field`, unless it is empty. `resource` has the request's other fields.
    pub(crate) fn send_list(
        &mut self,
        action: &'static str,
        resource: &Value,
        field: &str,
        list: &[Value],
    ) -> Progress {
        if list.is_empty() {
            return Ok(());
        }
        self.send(action, resource.clone().with(field, list))
    }

    /// Makes a call that removes something, which may have been removed already.
    pub(crate) fn remove(&mut self, action: &'static str, input: Value) -> Progress {
        tolerate(ErrorKind::NotFound, self.call(action, input)).map(drop)
    }

    /// Sends the properties if one of them has changed. `resource` has the request's other fields.
    pub(crate) fn sync(
        &mut self,
        properties: &[&str],
        action: &'static str,
        resource: &Value,
    ) -> Progress {
        if !self.changed(properties) {
            return Ok(());
        }
        self.send(action, self.values(properties).merged(resource))
    }

    /// Like [`Self::sync`], for a property that has its own call for removal. `field` is its name in the request.
    pub(crate) fn put_or_remove(
        &mut self,
        property: &str,
        [put, remove]: [&'static str; 2],
        resource: &Value,
        field: &str,
    ) -> Progress {
        match (self.changed(&[property]), self.has(property)) {
            (false, _) => Ok(()),
            (true, false) => self.send(remove, resource.clone()),
            (true, true) => {
                let value = json_text(&self[property]);
                self.send(put, resource.clone().with(field, value))
            }
        }
    }

    /// In a creation, makes the call and takes the ID from its response. Returns the response, or else null.
    pub(crate) fn create(
        &mut self,
        action: &'static str,
        input: Value,
        id: &str,
    ) -> Progress<Value> {
        if !self.is_new() {
            return Ok(Value::Null);
        }
        let response = self.call(action, input)?;
        self.take_id(&response, id)?;
        Ok(response)
    }

    /// Makes one of two calls that take the same request.
    pub(crate) fn create_or_update(
        &mut self,
        [create, update]: [&'static str; 2],
        input: Value,
    ) -> Progress<Value> {
        self.call(if self.is_new() { create } else { update }, input)
    }

    /// Fails if the resource exists. Some calls would take it over, and a rollback would then delete it.
    pub(crate) fn require_absent(
        &mut self,
        action: &'static str,
        input: Value,
        path: &str,
    ) -> Progress {
        if !self.is_new() {
            return Ok(());
        }
        let response = tolerate(ErrorKind::NotFound, self.call(action, input))?;
        let found = at(&response, path);
        if found.is_null() || found == "INACTIVE" {
            return Ok(());
        }
        Err(failure(format!(
            "{} already exists. A stack cannot take over a resource, or replace one without changing its name.",
            self.id
        )))
    }
}
