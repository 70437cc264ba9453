//! The table of resource types. Replacement and attributes follow AWS's resource schemas.
//!
//! `change` describes the notation of requests. One function both creates and updates a resource: in a creation, every property that
//! is set counts as changed. A property that a template removes must return to its default.

mod cdk;
mod ecs;
mod efs;
mod elb;
mod iam;
mod instances;
mod messaging;
mod monitoring;
mod names;
mod scaling;
mod secrets;
mod security_groups;
mod tags;
mod vpc;
mod waf;

use serde_json::Value;

use crate::change::{Change, Progress};
use crate::value::{fields, is_same};
pub use cdk::NO_UPDATES;
pub(crate) use tags::Tags;

pub const NESTED_STACK: &str = "AWS::CloudFormation::Stack";

#[derive(Debug, Clone, Copy)]
pub struct ResourceType {
    pub name: &'static str,
    /// The properties whose change replaces the resource.
    pub fixed: &'static str,
    pub mutable: &'static str,
    /// For `Fn::GetAtt`. `Name=$` is the resource's ID.
    attributes: &'static str,
    tags: Option<Tags>,
    put: fn(&mut Change<'_>) -> Progress,
    delete: fn(&mut Change<'_>) -> Progress,
}

/// The fields that an entry leaves out.
const BASE: ResourceType = ResourceType {
    name: "",
    fixed: "",
    mutable: "",
    attributes: "",
    tags: None,
    put: |_| Ok(()),
    delete: |_| Ok(()),
};

pub fn all() -> impl Iterator<Item = &'static ResourceType> {
    let modules = [
        cdk::TYPES,
        ecs::TYPES,
        efs::TYPES,
        elb::TYPES,
        iam::TYPES,
        instances::TYPES,
        messaging::TYPES,
        monitoring::TYPES,
        names::TYPES,
        scaling::TYPES,
        secrets::TYPES,
        security_groups::TYPES,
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
    pub fn properties(&self) -> impl Iterator<Item = &'static str> {
        let listed = self
            .fixed
            .split_whitespace()
            .chain(self.mutable.split_whitespace());
        listed.chain(self.tags.map(|tags| tags.property))
    }

    pub fn attributes(&self) -> impl Iterator<Item = &'static str> {
        self.attributes
            .split_whitespace()
            .map(|name| name.trim_end_matches("=$"))
    }

    pub(crate) fn has_property(&self, name: &str) -> bool {
        self.properties().any(|property| property == name)
    }

    pub(crate) fn has_attribute(&self, name: &str) -> bool {
        self.attributes()
            .any(|pattern| roadstead_core::wildcard::matches(pattern, name))
    }

    pub(crate) fn is_fixed(&self, property: &str) -> bool {
        self.fixed.split_whitespace().any(|fixed| fixed == property)
    }

    pub(crate) fn needs_replacement(&self, old: &Value, new: &Value) -> bool {
        changed_properties(old, new).any(|property| self.is_fixed(property))
    }

    pub(crate) fn tags(&self) -> Option<Tags> {
        self.tags
    }

    pub(crate) fn put(&self, change: &mut Change<'_>) -> Progress {
        (self.put)(change)?;

        for name in self
            .attributes
            .split_whitespace()
            .filter_map(|name| name.strip_suffix("=$"))
        {
            change.set(name, change.id.clone());
        }
        self.tags.map_or(Ok(()), |tags| tags.sync(change))
    }

    pub(crate) fn delete(&self, change: &mut Change<'_>) -> Progress {
        (self.delete)(change)
    }
}

pub(crate) fn changed_properties<'a>(
    old: &'a Value,
    new: &'a Value,
) -> impl Iterator<Item = &'a str> {
    let names = std::collections::BTreeSet::from_iter(
        fields(old)
            .chain(fields(new))
            .map(|(name, _)| name.as_str()),
    );
    names
        .into_iter()
        .filter(|name| !is_same(&old[name], &new[name]))
}
