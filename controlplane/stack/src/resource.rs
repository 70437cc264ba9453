//! The stored state of one logical ID. These types are a disk format.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::value::strings;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Resource {
    pub current: Option<Instance>,
    /// Kept until the clean-up, so that a rollback can return to one.
    pub replaced: Vec<Instance>,
    /// Set until `current` is ready.
    pub waiting: Option<Waiting>,
    #[serde(default)]
    pub undo: Option<Undo>,
}

/// The values that a rollback restores, where the previous template does not have them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Undo {
    /// The name of the definition that the rollback returns to. The record has no meaning for any other.
    pub definition: String,
    /// The resource before the update, with the values that its dynamic references had.
    pub original: Instance,
    /// The live values of properties that also change outside the stack. Null for one that the update has not sent.
    pub overwritten: BTreeMap<String, Value>,
    /// The rollback has made its change.
    pub is_applied: bool,
}

/// One physical resource.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Instance {
    pub type_name: String,
    pub ownership: Ownership,
    /// The result of `Ref`.
    pub id: String,
    pub attributes: BTreeMap<String, Value>,
    /// Evaluated, but with dynamic references as they are written.
    pub properties: Value,
    /// The properties as they were sent, if they have dynamic references.
    pub resolved: Option<Value>,
    /// The values of its dynamic references to SSM parameters.
    #[serde(default)]
    pub parameters: BTreeMap<String, String>,
    /// The secrets in its properties, which no message may show.
    pub secrets: Vec<String>,
    pub depends_on: BTreeSet<String>,
    pub retention: Retention,
    /// The operation that created it.
    pub created_in: String,
    /// The last operation that has compared it with its template.
    #[serde(default)]
    pub checked_in: String,
    pub deletion: Option<Waiting>,
    /// The operation that has given up deleting it, and the cause.
    pub undeletable: Option<(String, String)>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Ownership {
    #[default]
    Managed,
    /// It has no effect, like the function behind a custom resource that Roadstead implements itself.
    Inert,
    /// It stays in AWS.
    Bound,
}

/// `DeletionPolicy` and `UpdateReplacePolicy`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Retention {
    pub on_deletion: bool,
    pub on_failed_creation: bool,
    pub on_replacement: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Waiting {
    pub wait: Wait,
    pub since: Timestamp,
    /// The operation that began the wait. A later one repeats the change.
    pub operation: String,
    /// The last cause that an event has reported, and when.
    pub reported: Option<(Timestamp, String)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Wait {
    Deployment {
        service: String,
        deployment: String,
    },
    ServiceDeletion {
        service: String,
    },
    /// The newest release of the Express service with this ARN.
    Release(String),
    Port(u16),
    Certificate(String),
    NestedStack(String),
    NestedDeletion(String),
    /// The resource is still in use, so its deletion is tried again.
    Unused,
}

impl Instance {
    pub(crate) fn sent(&self) -> &Value {
        self.resolved.as_ref().unwrap_or(&self.properties)
    }
}

impl Resource {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.current.is_none() && self.replaced.is_empty()
    }
}

pub(crate) fn current_instances(
    resources: &BTreeMap<String, Resource>,
) -> impl Iterator<Item = &Instance> {
    resources.values().flat_map(|resource| &resource.current)
}

/// Returns a target group's `LoadBalancerArns`. A group is created before its listeners, so the value cannot be stored with it.
pub(crate) fn load_balancers_of(resources: &BTreeMap<String, Resource>, group: &Instance) -> Value {
    let users = current_instances(resources)
        .filter(|instance| strings(instance.sent()).any(|text| text == group.id));

    // The ARN of a listener or a rule continues the path `TYPE/NAME/ID` of its load balancer.
    let arns = users.filter_map(|user| {
        let (prefix, resource) = user.id.split_once(":listener")?;
        let path = Vec::from_iter(resource.split('/').skip(1).take(3)).join("/");
        Some(format!("{prefix}:loadbalancer/{path}"))
    });
    BTreeSet::from_iter(arns).into_iter().collect()
}
