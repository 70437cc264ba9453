//! Compares three values of each field: the one that the last release declared, the declared one, and the live one.
//!
//! A field belongs to the file while it has the value that a file gave it. See docs/design/0046-planning.md.

use std::collections::BTreeSet;

use roadstead_core::arn::name_id;
use roadstead_core::state::release::{DeclaredFields, FieldChanges, Kind};
use serde_json::json;

use super::Change;
use super::restrictions::{is_safeguard, restricts};
use crate::action::Retag;
use crate::fields::{self, Fields, Value, Values, root};
use crate::{Action, Current, Spec, difference};

/// A project file that has one of these also removes the parts that it has dropped from it.
const DECLARED_WHOLE: [&str; 5] = [
    "load_balancers",
    "placement_constraints",
    "network_configuration",
    "default_actions",
    "tags",
];

/// These decide where tasks run and who reaches them.
const NOTED_IF_KEPT: [&str; 5] = [
    "placement_constraints",
    "network_configuration.awsvpc_configuration.security_groups",
    "conditions",
    "actions",
    "default_actions",
];

/// A file must not seem to set these when it cannot, even if it has always had its value.
const ALWAYS_COMPARED: [&str; 3] = ["scheduling_strategy", "scheme", "security_groups"];

/// The inputs of one resource's merge, apart from its requests.
pub(super) struct Resource<'a> {
    pub(super) project: &'a Spec,
    pub(super) current: &'a Current,
    pub(super) kind: Kind,
    pub(super) name: &'a str,
    /// The values of the fields that return to their defaults. The others are removed.
    pub(super) defaults: Values,
    /// The fields that count as declared if no release has recorded any: those that version 0.4.0 would have removed.
    pub(super) adopted: &'a dyn Fn(&str) -> bool,
    /// The fields that stay when the file drops them.
    pub(super) retained: &'a dyn Fn(&str) -> bool,
}

pub(super) struct Merge<T> {
    pub(super) live: T,
    pub(super) desired: T,
    /// The fields of `desired` that are declared or changed. An update that sends only these overwrites no concurrent change.
    pub(super) patch: T,
    change: Change,
}

/// Identifies a value without storing it, because it may be a secret.
pub(crate) fn digest(path: &str, value: &Value) -> String {
    // Adding an alternate target group does not take a registration over.
    if root(path) == "load_balancers" {
        String::new()
    } else {
        name_id(&value.json.to_string())
    }
}

impl<'a> Resource<'a> {
    pub(super) fn new(project: &'a Spec, current: &'a Current, kind: Kind, name: &'a str) -> Self {
        Self {
            project,
            current,
            kind,
            name,
            defaults: Values::new(),
            adopted: &|_| false,
            retained: &|_| false,
        }
    }

    fn last_declared(&self) -> Option<&'a DeclaredFields> {
        self.current
            .declarations
            .fields
            .get(&(self.kind, self.name.to_owned()))
    }

    pub(super) fn is_own(&self, path: &str, live: &Value) -> bool {
        self.last_declared().map_or_else(
            || (self.adopted)(path),
            |last| last.get(path) == Some(&digest(path, live)),
        )
    }

    pub(super) fn create<T: Fields>(&self, declared: &T, action: Action) -> Change {
        let declared = declared.values();
        // A rollback restores a deleted resource with the settings of all its owners.
        let fields = self.project.rollback.is_none().then(|| FieldChanges {
            changed: declared
                .keys()
                .filter(|path| !T::IMMUTABLE.contains(&path.as_str()))
                .cloned()
                .collect(),
            declared: declared
                .iter()
                .map(|(path, value)| (path.clone(), digest(path, value)))
                .collect(),
            declared_before: BTreeSet::new(),
        });
        Change {
            fields,
            ..Change::of(self.kind, self.name, action)
        }
    }

    pub(super) fn merge<T: Fields>(&self, declared: &T, live: &T) -> Merge<T> {
        let (values, live) = (declared.values(), live.values());
        let (desired, mut change) = self.merge_values(&values, &live, T::IMMUTABLE);

        let (changed, mut patch) = (fields::changed(&live, &desired), desired.clone());
        patch.retain(|path, _| {
            changed.contains(path) || self.project.rollback.is_none() && values.contains_key(path)
        });

        let [live, desired, patch] = [live, desired, patch].map(|values| declared.with(&values));
        change.differences = difference::between(&json!(live), &json!(desired));
        Merge {
            live,
            desired,
            patch,
            change,
        }
    }

    fn merge_values(
        &self,
        declared: &Values,
        live: &Values,
        immutable: &[&str],
    ) -> (Values, Change) {
        let own = live.iter().filter(|(path, value)| self.is_own(path, value));
        let declared_before = own.map(|(path, _)| path.clone()).collect();
        let mut fields = FieldChanges {
            declared_before,
            ..FieldChanges::default()
        };
        let mut change = Change::of(self.kind, self.name, Action::Keep);

        let desired = match &self.project.rollback {
            Some(_) => self.undo(declared, live, immutable, &mut fields, &mut change.kept),
            None => self.apply(declared, live, immutable, &mut fields, &mut change.kept),
        };
        fields.changed = fields::changed(live, &desired);

        let fixed = Vec::from_iter(
            immutable
                .iter()
                .filter(|path| fields.changed.contains(**path))
                .map(|path| difference::label(path)),
        );
        if !fixed.is_empty() {
            change.action = change.rejection(&fixed.join(" and "));
        }
        change.tags = Retag::new(
            self.current.arn(self.kind, self.name),
            &fields.changed,
            &desired,
        );
        change.fields =
            (self.project.rollback.is_none() || self.last_declared().is_some()).then_some(fields);
        (desired, change)
    }

    /// Adds to `kept` the settings of other owners that the user may not expect.
    fn apply(
        &self,
        declared: &Values,
        live: &Values,
        immutable: &[&str],
        fields: &mut FieldChanges,
        kept: &mut Vec<String>,
    ) -> Values {
        let (policy, mut desired) = (self.project.policy, live.clone());

        for (path, value) in declared {
            let digest = digest(path, value);
            let is_repeated = self
                .last_declared()
                .map(|last| last.get(path) == Some(&digest));
            let yields = if immutable.contains(&path.as_str()) {
                // The file has not changed it, as far as is known.
                is_repeated != Some(false) && !ALWAYS_COMPARED.contains(&path.as_str())
            } else {
                is_repeated == Some(true) && policy.derived_fields.contains(&path.as_str())
            };

            if yields && live.get(path) != Some(value) {
                kept.push(path.clone());
            } else {
                desired.insert(path.clone(), value.clone());
            }
            fields.declared.insert(path.clone(), digest);
        }

        let whole = BTreeSet::from_iter(
            declared
                .keys()
                .map(|path| root(path))
                .filter(|field| DECLARED_WHOLE.contains(field)),
        );
        for (path, value) in live
            .iter()
            .filter(|(path, _)| !declared.contains_key(*path))
        {
            let resets = policy.resets_omitted_fields
                || self.kind == Kind::Rule
                || whole.contains(root(path));
            let is_replaced = resets && policy.replaced_fields.contains(&root(path));
            let is_own =
                is_replaced || fields.declared_before.contains(path) && !(self.retained)(path);
            if is_own && resets {
                set(&mut desired, path, self.defaults.get(path));
            } else if is_own {
                fields.declared.insert(path.clone(), digest(path, value));
            } else if resets && NOTED_IF_KEPT.iter().any(|field| path.starts_with(field)) {
                kept.push(path.clone());
            }
        }
        desired
    }

    /// Returns the fields that the releases have changed to their `earlier` values and owners.
    fn undo(
        &self,
        earlier: &Values,
        live: &Values,
        immutable: &[&str],
        fields: &mut FieldChanges,
        kept: &mut Vec<String>,
    ) -> Values {
        let mut desired = live.clone();
        fields.declared = self.last_declared().cloned().unwrap_or_default();

        for path in BTreeSet::from_iter(earlier.keys().chain(live.keys())) {
            let Some(was_declared) = self.project.undoes(self.kind, self.name, path) else {
                continue;
            };

            let is_foreign =
                !fields.declared_before.contains(path) && !self.project.record.name.is_empty();
            let is_protected = live
                .get(path)
                .is_some_and(|value| match self.last_declared() {
                    // An operator has restricted access since the release.
                    Some(_) => {
                        is_foreign && restricts(path, value) && earlier.get(path) != Some(value)
                    }
                    // A step of version 0.4.0 does not say which entry of a list it changed.
                    None => is_foreign && is_safeguard(path) && !earlier.contains_key(path),
                });
            if is_protected {
                kept.push(path.clone());
            } else if !immutable.contains(&path.as_str()) {
                set(&mut desired, path, earlier.get(path));
            }

            match earlier.get(path).filter(|_| was_declared) {
                Some(value) => fields.declared.insert(path.clone(), digest(path, value)),
                None => fields.declared.remove(path),
            };
        }
        desired
    }
}

pub(crate) fn set(values: &mut Values, path: &str, value: Option<&Value>) {
    match value {
        Some(value) => values.insert(path.to_owned(), value.clone()),
        None => values.remove(path),
    };
}

impl<T: PartialEq> Merge<T> {
    /// Returns a change with this action, unless nothing differs or an immutable field does.
    pub(super) fn update(mut self, action: Action) -> Change {
        if self.change.action == Action::Keep && self.live != self.desired {
            self.change.action = action;
        }
        self.change
    }

    /// Rejects the change of a field.
    pub(super) fn reject(mut self, field: &str) -> Change {
        self.change.action = self.change.rejection(field);
        self.change
    }
}
