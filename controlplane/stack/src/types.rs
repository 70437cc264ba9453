//! The table of resource types. Replacement and attributes follow AWS's resource schemas.
//!
//! One function both creates and updates a resource: in a creation, every property that differs from its default counts as changed.
//! A property that a template removes must return to its default.

mod cdk;
mod code_deploy;
mod ecr;
mod ecs;
mod efs;
mod elb;
mod iam;
mod instances;
mod messaging;
mod monitoring;
mod names;
mod property;
mod routing;
mod scaling;
mod secrets;
mod security_groups;
mod services;
mod tags;
mod vpc;
mod waf;

use std::collections::BTreeSet;

use serde_json::Value;

use crate::change::{Change, Fields, Progress, differs, failure};
use crate::resource::{Instance, Ownership};
use crate::value::fields;
pub use cdk::NO_UPDATES;
use property::properties;
pub use property::{Property, Update};
use tags::Tags;
pub(crate) use vpc::allows_everything;

pub const NESTED_STACK: &str = "AWS::CloudFormation::Stack";

#[derive(Debug, Clone, Copy)]
pub struct ResourceType {
    pub name: &'static str,
    /// Without the tags.
    pub properties: &'static [Property],
    /// Given the old and the new properties, returns whether the change of a [conditional](Update::Conditional) one replaces it.
    replaces_if: fn(&Value, &Value) -> bool,
    /// For `Fn::GetAtt`.
    attributes: &'static [&'static str],
    /// An attribute whose value is the resource's ID.
    id_attribute: Option<&'static str>,
    /// The properties that tell two resources with the same ID apart.
    scope: &'static [&'static str],
    pub(crate) tags: Option<Tags>,
    put: fn(&mut Change<'_>) -> Progress,
    delete: fn(&mut Change<'_>) -> Progress,
}

/// The fields that an entry leaves out.
const BASE: ResourceType = ResourceType {
    name: "",
    properties: &[],
    replaces_if: |_, _| true,
    attributes: &[],
    id_attribute: None,
    scope: &[],
    tags: None,
    put: |_| Ok(()),
    delete: |_| Ok(()),
};

pub fn all() -> impl Iterator<Item = &'static ResourceType> {
    let modules = [
        cdk::TYPES,
        code_deploy::TYPES,
        ecr::TYPES,
        ecs::TYPES,
        efs::TYPES,
        elb::TYPES,
        iam::TYPES,
        instances::TYPES,
        messaging::TYPES,
        monitoring::TYPES,
        names::TYPES,
        routing::TYPES,
        scaling::TYPES,
        secrets::TYPES,
        security_groups::TYPES,
        services::TYPES,
        vpc::TYPES,
        waf::TYPES,
    ];
    modules.into_iter().flatten()
}

#[must_use]
pub fn find(name: &str) -> Option<&'static ResourceType> {
    all().find(|resource_type| resource_type.name == name)
}

impl ResourceType {
    /// Includes the tags, but no nested field.
    pub fn property_names(&self) -> impl Iterator<Item = &'static str> {
        let names = self.properties.iter().map(|property| property.name);
        names
            .filter(|name| !name.contains('.'))
            .chain(self.tags.map(|tags| tags.property))
    }

    pub fn attributes(&self) -> impl Iterator<Item = &'static str> {
        self.attributes.iter().copied().chain(self.id_attribute)
    }

    /// Returns the properties that have a default, with its value.
    #[must_use]
    pub fn defaults(&self) -> Value {
        self.properties
            .iter()
            .map(|property| (property.name, (property.default)()))
            .filter(|(_, default)| !default.is_null())
            .collect()
    }

    pub(crate) fn has_property(&self, name: &str) -> bool {
        self.property_names().any(|property| property == name)
    }

    pub(crate) fn has_attribute(&self, name: &str) -> bool {
        self.attributes()
            .any(|pattern| roadstead_core::wildcard::matches(pattern, name))
    }

    /// Returns the top-level properties whose change needs a new resource.
    pub(crate) fn replacing(&self, old: &Value, new: &Value) -> Vec<&'static str> {
        let defaults = self.defaults();
        self.properties
            .iter()
            .filter(|property| match property.update {
                Update::Replacing => true,
                Update::Conditional => (self.replaces_if)(old, new),
                Update::Updatable | Update::Unchangeable => false,
            })
            .filter(|property| differs(old, new, &defaults, property.name))
            .filter_map(|property| property.name.split('.').next())
            .collect()
    }

    pub(crate) fn put(&self, change: &mut Change<'_>) -> Progress {
        change.defaults = self.defaults();
        let forbidden = self.properties.iter().find(|property| {
            property.update == Update::Unchangeable
                && !change.is_new()
                && differs(&change.old, &change.new, &change.defaults, property.name)
        });
        if let Some(Property { name, .. }) = forbidden {
            return Err(failure(format!(
                "{name} cannot be changed. Restore its value, or declare a new resource with another logical ID."
            )));
        }

        (self.put)(change)?;
        if let Some(attribute) = self.id_attribute {
            change.set(attribute, change.id.clone());
        }
        self.tags.map_or(Ok(()), |tags| tags.sync(change))
    }

    pub(crate) fn delete(&self, change: &mut Change<'_>) -> Progress {
        change.defaults = self.defaults();
        (self.delete)(change)
    }
}

/// Returns the top-level properties whose value differs, once the defaults of the type are filled in.
pub(crate) fn changed_properties<'a>(
    type_name: &str,
    old: &'a Value,
    new: &'a Value,
) -> BTreeSet<&'a str> {
    let defaults = find(type_name).map_or(Value::Null, ResourceType::defaults);
    let names = fields(old)
        .chain(fields(new))
        .map(|(name, _)| name.as_str());
    let [old, new] = [old, new].map(|properties| with_nested_defaults(properties, &defaults));
    names
        .filter(|name| differs(&old, &new, &defaults, name))
        .collect()
}

fn with_nested_defaults(properties: &Value, defaults: &Value) -> Value {
    let mut properties = properties.clone();
    for (path, default) in fields(defaults) {
        if let Some((name, field)) = path.split_once('.')
            && let Some(parent) = properties.get_mut(name)
        {
            *parent = parent.take().with_default(field, default);
        }
    }
    properties
}

/// Returns whether the creation of an instance would also have succeeded for a resource that exists.
#[must_use]
pub fn can_take_over(instance: &Instance) -> bool {
    const TYPES: [&str; 8] = [
        "AWS::ApplicationAutoScaling::ScalingPolicy",
        "AWS::AutoScaling::LifecycleHook",
        "AWS::ECS::ClusterCapacityProviderAssociations",
        "AWS::ECS::Service",
        "AWS::Logs::MetricFilter",
        "AWS::Logs::SubscriptionFilter",
        "AWS::SNS::Subscription",
        "AWS::WAFv2::WebACLAssociation",
    ];
    instance.ownership == Ownership::Managed && TYPES.contains(&instance.type_name.as_str())
}

/// Returns whether two instances are one physical resource. That happens if a type's creation overwrites an existing resource.
pub(crate) fn is_same_resource(left: &Instance, right: &Instance) -> bool {
    let differs_in = |name: &&str| differs(left.sent(), right.sent(), &Value::Null, name);
    (&left.type_name, &left.id) == (&right.type_name, &right.id)
        && find(&left.type_name).is_none_or(|found| !found.scope.iter().any(differs_in))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn another_spelling_of_a_boolean_replaces_nothing() {
        let file_system = super::find("AWS::EFS::FileSystem").unwrap();
        for (old, new, is_replaced) in [
            (json!(null), "False", false),
            (json!(false), "no", false),
            (json!(true), "yes", false),
            (json!(null), "yes", true),
        ] {
            let (old, new) = (json!({"Encrypted": old}), json!({"Encrypted": new}));
            let replacing = file_system.replacing(&old, &new);
            assert_eq!(!replacing.is_empty(), is_replaced, "{old} to {new}");
        }
    }
}
