//! The ways in which AWS's services tag a resource.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::change::{Change, Fields, Progress};
use crate::value::{at, fields, items, text};

#[derive(Debug, Clone, Copy)]
pub(crate) struct Tags {
    pub(super) property: &'static str,
    /// Returns the request fields that name the resource.
    pub(super) resource: fn(&Change<'_>) -> Value,
    /// An action, and its field for the tags.
    pub(super) add: (&'static str, &'static str),
    pub(super) remove: (&'static str, &'static str),
    pub(super) form: Form,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Form {
    Pairs,
    Map,
    /// A removal takes pairs too.
    Keyed,
    Kms,
    /// The type sends its tags itself.
    Inline,
}

/// Returns the most common style.
pub(super) const fn style(
    add: &'static str,
    remove: &'static str,
    resource: fn(&Change<'_>) -> Value,
) -> Tags {
    Tags {
        property: "Tags",
        resource,
        add: (add, "Tags"),
        remove: (remove, "TagKeys"),
        form: Form::Pairs,
    }
}

pub(super) const EC2: Tags = Tags {
    add: ("ec2:CreateTags", "Tag"),
    remove: ("ec2:DeleteTags", "Tag"),
    form: Form::Keyed,
    ..style("", "", |change| json!({"ResourceId": [change.id]}))
};

/// Reads a list of pairs, or a map.
pub(super) fn read(tags: &Value) -> BTreeMap<String, String> {
    let value = |value| text(value).unwrap_or_default();
    if tags.is_object() {
        return fields(tags)
            .map(|(key, tag)| (key.clone(), value(tag)))
            .collect();
    }
    items(tags)
        .iter()
        .map(|tag| (value(at(tag, "Key")), value(at(tag, "Value"))))
        .collect()
}

fn pairs(tags: &BTreeMap<String, String>, key_field: &str, value_field: &str) -> Value {
    let pair = |(key, value): (&String, &String)| json!({key_field: key, value_field: value});
    tags.iter().map(pair).collect()
}

impl Tags {
    pub(super) const INLINE: Self = Self {
        form: Form::Inline,
        ..EC2
    };

    /// Adds the stack's tags to a resource's own, which win.
    pub(crate) fn merge(self, properties: &mut Value, inherited: &BTreeMap<String, String>) {
        let mut tags = inherited.clone();
        tags.append(&mut read(&properties[self.property]));
        if !tags.is_empty() {
            properties[self.property] = pairs(&tags, "Key", "Value");
        }
    }

    pub(super) fn sync(self, change: &mut Change<'_>) -> Progress {
        if self.form == Form::Inline {
            return Ok(());
        }
        let (old, mut new) = (
            read(at(&change.old, self.property)),
            read(at(&change.new, self.property)),
        );

        let removed = old.keys().filter(|key| !new.contains_key(*key));
        let removed = Vec::from_iter(removed.map(|key| {
            if self.form == Form::Keyed {
                json!({"Key": key})
            } else {
                json!(key)
            }
        }));
        let resource = (self.resource)(change);
        change.send_list(self.remove.0, &resource, self.remove.1, &removed)?;

        new.retain(|key, value| old.get(key) != Some(value));
        if !new.is_empty() {
            let added = match self.form {
                Form::Map => json!(new),
                Form::Kms => pairs(&new, "TagKey", "TagValue"),
                Form::Pairs | Form::Keyed | Form::Inline => pairs(&new, "Key", "Value"),
            };
            change.send(self.add.0, resource.with(self.add.1, added))?;
        }
        Ok(())
    }
}
